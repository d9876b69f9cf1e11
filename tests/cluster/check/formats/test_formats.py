"""Each history format is detected and parsed, and malformed input is rejected with its line and reason."""

import pytest
from hypothesis import strategies as st

from cluster.check.formats import FORMATS, detect_format, jsonl, read
from cluster.check.formats.entry import KINDS, HistoryEntry, Malformed, SkipReasons
from cluster.telemetry.history.history_line import RESET_OPERATION, HistoryLine
from tests.cluster.examples import given_examples

# One history in three formats: p1 writes 1, the nemesis acts, p2 swaps 1 for 2, p1's read times out,
# and p3's write stays pending.
JSONL = """\
{"index": 0, "time": 10, "type": "invoke", "process": 1, "f": "write", "value": 1}
{"index": 1, "time": 20, "type": "ok", "process": 1, "f": "write", "value": 1, "node": "n2"}

{"index": 2, "time": 30, "type": "info", "process": "nemesis", "f": "start", "value": null}
{"index": 3, "time": 40, "type": "invoke", "process": 2, "f": "cas", "value": [1, 2]}
{"index": 4, "time": 50, "type": "ok", "process": 2, "f": "cas", "value": [1, 2]}
{"index": 5, "time": 60, "type": "invoke", "process": 1, "f": "read"}
{"index": 6, "time": 70, "type": "fail", "process": 1, "f": "read", "value": null, "error": "timed-out"}
{"index": 7, "time": 80, "type": "invoke", "process": 3, "f": "write", "value": 3}
"""
EDN = """\
; recorded yesterday
[{:index 0, :time 10, :type :invoke, :process 1, :f :write, :value 1}
 {:index 1, :time 20, :type :ok, :process 1, :f :write, :value 1, :node "n2"}
 {:index 2, :time 30, :type :info, :process :nemesis, :f :start, :value nil}
 #jepsen.history.Op{:index 3, :time 40, :type :invoke, :process 2, :f :cas, :value [1 2]}
 {:index 4, :time 50, :type :ok, :process 2, :f :cas, :value [1 2]}
 {:index 5, :time 60, :type :invoke, :process 1, :f :read, :value nil}
 {:index 6, :time 70, :type :fail, :process 1, :f :read, :value nil, :error :timed-out}
 #_ {:index 99, :type :nonsense}
 {:index 7, :time 80, :type :invoke, :process 3, :f :write, :value 3}]
"""
LOG = """\
2014-09-06 12:00:01 [main] starting {:a 1}
INFO  jepsen.util - 1\t:invoke\t:write\t1
INFO  jepsen.util - 1\t:ok\t:write\t1
INFO  jepsen.core - [n2] {:type :invoke} is not ours
INFO  jepsen.util - :nemesis  :info  :start  nil
INFO  jepsen.util - 2   :invoke  :cas  [1 2]
INFO  jepsen.util - 2   :ok      :cas  [1 2]
INFO  jepsen.util - 1 :invoke :read nil
WARN  clj-ssh - 7 :invoke nothing
INFO  jepsen.util - 1 :fail :read :timed-out
INFO  jepsen.util - waiting for n3
INFO  jepsen.util - 3\t:invoke\t:write\t3
"""


def facts(entry: HistoryEntry) -> tuple[object, ...]:
    return entry.kind, entry.process, entry.f, entry.value, entry.error


@pytest.mark.parametrize(("name", "text"), [("jsonl", JSONL), ("edn", EDN), ("jepsen-log", LOG)])
def test_three_formats_parse_to_the_same_history(name: str, text: str) -> None:
    assert detect_format(text) == name
    passed = SkipReasons()
    assert [facts(entry) for entry in read(text, "", passed)] == [
        ("invoke", "1", "write", 1, ""),
        ("ok", "1", "write", 1, ""),
        ("invoke", "2", "cas", (1, 2), ""),
        ("ok", "2", "cas", (1, 2), ""),
        ("invoke", "1", "read", None, ""),
        ("fail", "1", "read", None, "timed-out"),
        ("invoke", "3", "write", 3, ""),
    ]
    more = {
        "jsonl": {},
        "edn": {"lines of comment": 1, "values behind #_": 1},
        "jepsen-log": {"lines without an operation": 4},
    }
    assert passed == {"records of the nemesis": 1} | more[name]


def test_lines_times_indices_and_nodes_are_preserved() -> None:
    for text, lines in ((JSONL, [1, 2, 5, 6, 7, 8, 9]), (EDN, [2, 3, 5, 6, 7, 8, 10])):
        entries = read(text)
        assert [entry.line for entry in entries] == lines
        assert [entry.index for entry in entries] == [0, 1, 3, 4, 5, 6, 7]
        assert [entry.time_ns for entry in entries] == [10, 20, 40, 50, 60, 70, 80]
        assert entries[1].node == "n2"
    assert [entry.line for entry in read(LOG)] == [2, 3, 6, 7, 8, 10, 12]


@pytest.mark.parametrize(
    "text",
    [
        "{:type :invoke, :process 0, :f :read}\n{:type :ok, :process 0, :f :read, :value nil}",
        "\n\n [ {:type :invoke :process 0 :f :read}\n{:type :ok :process 0 :f :read :value nil}]",
        "[\n{:type :invoke :process 0 :f :read}\n{:type :ok :process 0 :f :read :value nil}\n]",
        "({:type :invoke :process 0 :f :read} {:type :ok :process 0 :f :read :value nil})",
        '{:type "invoke" :process 0 :f "read"} {:type ok :process 0 :f read :value nil}',
        '{"type": ":invoke", "process": 0, "f": ":read"}\n{"type": "ok", "process": 0, "f": "read", "value": null}',
    ],
)
def test_records_parse_in_any_layout(text: str) -> None:
    assert [(entry.kind, entry.f) for entry in read(text)] == [("invoke", "read"), ("ok", "read")]


@pytest.mark.parametrize(
    "line",
    [
        "INFO  jepsen.util - 4  :invoke  :cas  [2 4]",
        "INFO jepsen.util - 4\t:invoke\t:cas\t[2 4]\t",
        "2020-05-22 12:00:00,123{GMT}\tINFO\t[jepsen worker 0] jepsen.util: 4\t:invoke\t:cas\t[2 4]",
        "4\t:invoke\t:cas\t[2 4]",
    ],
)
def test_log_line_variants_are_parsed(line: str) -> None:
    assert [facts(entry) for entry in read(line)] == [("invoke", "4", "cas", (2, 4), "")]


def test_error_column_is_parsed() -> None:
    (entry,) = read("INFO  jepsen.util - 4\t:info\t:write\t3\t:timeout")
    assert facts(entry) == ("info", "4", "write", 3, "timeout")


MALFORMED = {
    "jsonl: no JSON": ('{"type": "invoke"\n', 1, "invalid JSON"),
    "jsonl: a name": ('{"type": "invoke",\n "value": undefined}', 2, "invalid JSON: Expecting value, not undefined"),
    "jsonl: bare names": ('{type: "invoke", process: 1}', 1, "in double quotes, not type"),
    "jsonl: a tab": ('{"type": "in\tvoke"}', 1, r"Invalid control character: '\\t'"),
    "jsonl: cut": ('{"type": "invoke"', 1, "at the end of the file"),
    "jsonl: no object": ('{"type": "info", "process": 1, "f": "r"}\n[1]\n', 2, "not a JSON object"),
    "jsonl: no process": ('{"type": "ok", "f": "read"}', 1, "no `process`"),
    "jsonl: op": ('{"type": "ok", "process": 1, "op": "read"}', 1, "no `f`.* Its other fields are op"),
    "jsonl: client": ('{"type": "ok", "client": 1, "f": "read"}', 1, "no `process`.* Its other fields are client"),
    "jsonl: k": ('{"type": "ok", "process": 1, "f": "read", "k": "x"}', 1, "`k`.* rename it to `key`"),
    "edn: register": ("{:type :ok, :process 1, :f :read, :register 3}", 1, "`register`.* rename it to `key`"),
    "jsonl: no f": ('{"type": "ok", "process": 1}', 1, "no `f`"),
    "jsonl: type": ('{"type": "done", "process": 1, "f": "read"}', 1, "unknown type 'done'"),
    "jsonl: time": (
        '{"type": "ok", "process": 1, "f": "read", "time": "noon"}',
        1,
        'is not an integer: "noon";.* omit `time`',
    ),
    "jsonl: seconds": (
        '{"type": "ok", "process": 1, "f": "read", "time": 17.25}',
        1,
        "is not an integer: 17.25;.* omit `time`",
    ),
    "jsonl: deep": ('{"type": "ok", "process": 1, "f": "w", "value": ' + "[" * 99 + "]" * 99 + "}", 1, "nested deeper"),
    "edn: not closed": ("{:type :ok, :process 1\n:f :read", 1, "never closed"),
    "edn: no map": ("{:type :ok :process 1 :f :read}\n(1)", 2, "1 is not an operation map"),
    "edn: no type": ("[{:process 1 :f :read :type :ok}\n{:process 1 :f :read}]", 2, "no `type`"),
    "edn: no process": ("{:type :ok :f :read}", 1, "no `process`"),
    "edn: index": ('{:type :ok :process 1 :f :read :index "a"}', 1, "index is not an integer"),
    "log: type": ("\nINFO  jepsen.util - 4  :invok  :cas  [2 4]", 2, "unknown type 'invok'"),
    "log: columns": ("INFO  jepsen.util - 4  :invoke", 1, "expected the columns process, :type, :f and value"),
    "log: value": ("INFO  jepsen.util - 4  :invoke  :cas  [2 4", 1, "never closed"),
    "one record an operation": (
        '{"client": 1, "op": "read", "key": "x", "end": 2}',
        1,
        "this one has key, client, op, end. Each",
    ),
    "in an envelope": ('{"run": 7, "ops": [{"type": "ok", "process": 1, "f": "read"}]}', 1, "this one has run, ops"),
    "a label": ('Jan 05 10:00:00 host app[1]: {"type": "ok"}', 1, "unexpected prefix"),
    "a label of grep": ("\n7:{:type :ok}", 2, "unexpected prefix"),
    "a label in brackets": ('[pod/client-0/main] {"type": "ok"}', 1, "unexpected prefix"),
    "nothing known": ("\n\nname,type\n1,2", 3, "unrecognized format"),
}


@pytest.mark.parametrize("name", MALFORMED)
def test_malformed_input_is_rejected_with_line_and_reason(name: str) -> None:
    text, line, reason = MALFORMED[name]
    with pytest.raises(Malformed, match=reason.replace("(", r"\(")) as refused:
        read(text)
    assert refused.value.line == line


def test_empty_text_is_an_empty_history() -> None:
    assert read("") == read("\n \n") == []


_PIECES = [
    *'{}[]()":,\n\t 1',
    ":type",
    ":invoke",
    ":process",
    ":f",
    ":read",
    ":value",
    '"type"',
    '"ok"',
    "INFO  jepsen.util - ",
    "nil",
]


@given_examples(
    ci=200,
    slow=600,
    text=st.lists(st.sampled_from(_PIECES), max_size=40).map("".join),
    name=st.sampled_from(["", *FORMATS]),
)
def test_arbitrary_text_is_parsed_or_rejected(text: str, name: str) -> None:
    entries: list[HistoryEntry] = []
    try:
        entries = read(text, name)
    except Malformed as error:
        refused = error
    else:
        refused = None
    assert refused is None or 1 <= refused.line <= text.count("\n") + 1
    assert all(entry.kind in KINDS for entry in entries)


def test_faultline_records_round_trip() -> None:
    lines = [
        HistoryLine(7, "invoke", "write", "x", ("a",), 1, "n1"),
        HistoryLine(7, "info", "write", "x", ("a",), 2, "n1", "timeout"),
        HistoryLine(8, "invoke", "cas", "x", (None, "b"), 3, "n2"),
        HistoryLine(8, "fail", "cas", "x", (None, "b"), 4, "n2", "not swapped"),
        HistoryLine(9, "ok", "read", "x", (None,), 5, "n3"),
        HistoryLine(-1, "info", RESET_OPERATION, "", (), 6, ""),
    ]
    entries = list(jsonl.entries_of_recording(lines))
    assert [facts(entry) for entry in entries] == [
        ("invoke", "7", "write", "a", ""),
        ("info", "7", "write", "a", "timeout"),
        ("invoke", "8", "cas", (None, "b"), ""),
        ("fail", "8", "cas", (None, "b"), "not swapped"),
        ("ok", "9", "read", None, ""),
        ("info", None, "reset", None, ""),
    ]
    assert [entry.time_ns for entry in entries] == [1_000, 2_000, 3_000, 4_000, 5_000, 6_000]
