"""`faultline check`: verdicts, exit codes, reports and input errors."""

import json
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from cluster.check.reporting import registers
from cluster.lab.session.journal import HistoryFile, Journal
from cluster.telemetry.events import CheckStatusChanged, LabClosed, SupervisorTick
from cluster.telemetry.history.history_line import RESET_OPERATION, HistoryLine
from tests.cluster.check.objects import Store, text
from tests.cluster.telemetry.sample_events import opened
from tui.cli import run

pytestmark = pytest.mark.exhaustive

# In the form of Jepsen's etcd histories: five clients, small integers, timeouts, and operations open at the end.
ETCD = """\
INFO  jepsen.util - 0\t:invoke\t:read\tnil
INFO  jepsen.util - 1\t:invoke\t:write\t4
INFO  jepsen.util - 0\t:ok\t:read\tnil
INFO  jepsen.util - 1\t:ok\t:write\t4
INFO  jepsen.util - 2\t:invoke\t:write\t3
INFO  jepsen.util - :nemesis\t:info\t:start\tnil
INFO  jepsen.util - 3\t:invoke\t:read\tnil
INFO  jepsen.util - 2\t:info\t:write\t:timed-out
INFO  jepsen.util - 3\t:fail\t:read\t:timed-out
INFO  jepsen.core - waiting
INFO  jepsen.util - 0\t:invoke\t:cas\t[4 1]
INFO  jepsen.util - 0\t:ok\t:cas\t[4 1]
INFO  jepsen.util - 3\t:invoke\t:cas\t[2 0]
INFO  jepsen.util - 3\t:fail\t:cas\t[2 0]
INFO  jepsen.util - 4\t:invoke\t:write\t0
INFO  jepsen.util - 1\t:invoke\t:read\tnil
INFO  jepsen.util - 1\t:ok\t:read\t{seen}
INFO  jepsen.util - 1\t:invoke\t:cas\t[0 2]
"""
GOOD, BAD = ETCD.format(seen=3), ETCD.format(seen=4)


def check(tmp_path: Path, history: str, *options: str, name: str = "history") -> int:
    path = tmp_path / name
    path.write_text(history, encoding="utf-8")
    return run(["check", str(path), *options])


@pytest.mark.parametrize("seen", ["3", "1", "0"])
def test_linearizable(tmp_path: Path, capsys: pytest.CaptureFixture[str], seen: str) -> None:
    """The unknown write of 3, or the open write of 0, may have taken effect; or neither."""
    assert check(tmp_path, ETCD.format(seen=seen)) == 0
    assert "LINEARIZABLE  (9 operations on 1 key, model register" in capsys.readouterr().out


REFUSED = """\
{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :cas, :value [1 2]}
{:process 1, :type :fail, :f :cas, :value [1 2], :error ERROR}
"""


@pytest.mark.parametrize(
    ("error", "is_refusal"),
    [
        ('[:precondition-failed "expected 1"]', True),
        ("[:key-does-not-exist nil]", True),
        (":precondition-failed", True),
        ('"not swapped"', True),
        ('[:temporarily-unavailable "precondition-failed"]', False),
        ("nil", False),
    ],
)
def test_only_a_claimed_mismatch_is_a_violation(tmp_path, capsys, error, is_refusal):
    assert check(tmp_path, REFUSED.replace("ERROR", error), "--json") == is_refusal
    report = json.loads(capsys.readouterr().out)
    assert report["verdict"] == ("not-linearizable" if is_refusal else "linearizable")
    if is_refusal:
        assert report["witness"]["reason"] == {"kind": "refused", "value": "1", "line": 1}
        assert [each["culprit"] for each in report["witness"]["operations"]] == [False, True]


def test_wrong_refusal_is_explained(tmp_path, capsys):
    assert check(tmp_path, REFUSED.replace("ERROR", ":precondition-failed")) == 1
    out = " ".join(capsys.readouterr().out.split())
    assert "cas 1 → 2 by process 1 was refused for a wrong value, but the value had been 1 since the write on" in out
    assert "├ a write 1 ┤" in out


def test_refusal_that_may_be_a_conflict_fails_only_a_strict_check(tmp_path, capsys):
    history = "{:process 2, :type :invoke, :f :write, :value 1}\n" + REFUSED.replace("ERROR", ":precondition-failed")
    assert check(tmp_path, history) == 0
    out = " ".join(capsys.readouterr().out.split())
    assert "(line 4) was refused, although the register had held the expected value 1 since the write on line 2" in out
    assert check(tmp_path, history, "--strict") == 1
    assert ": INVALID  (" in capsys.readouterr().out
    assert check(tmp_path, GOOD, "--strict") == 0


@pytest.mark.parametrize(("attempts", "code"), [(19, 0), (20, 3)])
def test_cas_must_succeed_if_it_was_tried_often(tmp_path, attempts, code):
    records = [{"f": "write", "value": 1, "type": kind} for kind in ("invoke", "ok")]
    records += [{"f": "cas", "value": [7, 8], "type": kind} for kind in ("invoke", "fail")] * attempts
    assert check(tmp_path, "".join(f"{json.dumps({'process': 0, **each})}\n" for each in records)) == code


def test_store_that_rejects_every_write_does_not_pass(tmp_path, capsys):
    records = [(":invoke", "write", 1), (":fail", "write", 1), (":invoke", "read", "nil"), (":ok", "read", "nil")]
    history = "".join(f"{{:process 0, :type {kind}, :f :{f}, :value {value}}}\n" for kind, f, value in records)
    assert check(tmp_path, history) == 3
    assert "no write operation succeeded" in capsys.readouterr().out


def test_violation_is_reported_with_a_diagram(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert check(tmp_path, BAD) == 1
    out = capsys.readouterr().out
    assert "NOT LINEARIZABLE" in out
    assert "read 4 by process 1 cannot be linearized" in out
    assert "valid results: 0, 1 or 3" in out
    assert "├ a cas 4 → 1" in out
    assert max(map(len, out.splitlines()[1:])) <= 80


def test_observed_failed_write_suggests_recording_timeouts_as_info(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    history = (
        "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n"
        "1\t:invoke\t:write\t2\n1\t:{kind}\t:write\t2\n"
        "0\t:invoke\t:read\tnil\n0\t:ok\t:read\t2\n"
    )
    assert check(tmp_path, history.format(kind="fail")) == 1
    out = " ".join(capsys.readouterr().out.split())
    assert "that write was reported as failed (line 3) (`fail` means" in out
    assert "start of the diagram: 1" in out
    assert check(tmp_path, history.format(kind="info")) == 0


def test_json_report(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert check(tmp_path, BAD, "--json") == 1
    document = json.loads(capsys.readouterr().out)
    assert {name: document[name] for name in ("verdict", "model", "ops", "keys", "violated", "undecided")} == {
        "verdict": "not-linearizable",
        "model": "register",
        "ops": 9,
        "keys": 1,
        "violated": [""],
        "undecided": {},
    }
    assert document["ms"] > 0
    culprit = [operation for operation in document["witness"]["operations"] if operation["culprit"]]
    assert [(c["process"], c["f"], c["value"], c["could_see"], c["line"]) for c in culprit] == [
        ("1", "read", "4", ["0", "1", "3"], 16)
    ]
    assert check(tmp_path, GOOD, "--json") == 0
    assert json.loads(capsys.readouterr().out)["witness"] is None


def test_unknown(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    appends = [{"process": n, "f": "append", "key": "k", "value": "aaaa"[: 2 + 2 * (n % 2)]} for n in range(24)]
    get = {"process": 99, "f": "get", "key": "k"}
    records: list[dict[str, Any]] = [{**a, "type": kind} for kind in ("invoke", "ok") for a in appends]
    records += [{**get, "type": "invoke", "value": None}, {**get, "type": "ok", "value": 71 * "a"}]
    assert check(tmp_path, text(records), "--steps", "500") == 3
    out = capsys.readouterr().out
    assert "UNKNOWN" in out
    assert 'undecided: "k": search limit of 500 steps' in out


def test_an_empty_history_proves_nothing(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert check(tmp_path, "") == 3
    assert "no operation succeeded" in capsys.readouterr().out


def test_the_same_verdict_in_three_formats(tmp_path: Path) -> None:
    jsonl = '{"type":"invoke","process":1,"f":"read"}\n{"type":"ok","process":1,"f":"read","value":1}\n'
    edn = "{:type :invoke, :process 1, :f :read}\n{:type :ok, :process 1, :f :read, :value 1}\n"
    log = "INFO  jepsen.util - 1  :invoke  :read  nil\nINFO  jepsen.util - 1  :ok  :read  1\n"
    for history, name in ((jsonl, "jsonl"), (edn, "edn"), (log, "jepsen-log")):
        assert check(tmp_path, history, "--initial", "nil") == 1
        assert check(tmp_path, history, "--initial", "nil", "--format", name) == 1


@pytest.mark.parametrize(
    ("history", "options", "said"),
    [
        ("{:type :ok}", [], "history:1: record has no `process`"),
        ("nothing\nknown", [], "history:1: unrecognized format in 'nothing': expected one of jsonl, edn, jepsen-log"),
        (GOOD, ["--format", "edn"], "history:1: INFO is not an operation map"),
        (GOOD.replace(":cas\t[4 1]", ":cas\t[4"), [], "history:11: '[' is never closed"),
        (
            '{"type": "invoke", "process": 1, "f": "get", "key": "x"}',
            ["--model", "register"],
            "model register does not support operation 'get'",
        ),
        (
            '{"type": "ok", "process": 1, "f": "read", "value": 1}',
            [],
            "history:1: unexpected `ok` record: process 1 has no pending operation",
        ),
    ],
)
def test_malformed(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], history: str, options: list[str], said: str
) -> None:
    assert check(tmp_path, history, *options) == 2
    captured = capsys.readouterr()
    assert said in captured.err
    assert captured.out == ""


def test_invalid_encoding_is_rejected(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = tmp_path / "history"
    path.write_bytes(b"{:type :invoke}\n\xff")
    assert run(["check", str(path)]) == 2
    assert "history:2: not UTF-8 text" in capsys.readouterr().err


LOG = """\
10:00:00 INFO [test runner] jepsen.core: Running test: caf\u00e9
10:00:01 INFO [worker 0] jepsen.util: 0\t:invoke\t:write\t"a"
10:00:02 INFO [worker 0] jepsen.util: 0\t:info\t:write\t"a"\tcaf\u00e9 is closed
10:00:03 INFO [worker 1] jepsen.util: 1\t:invoke\t:read\tnil
10:00:04 INFO [worker 1] jepsen.util: 1\t:ok\t:read\t"b"
"""


def test_invalid_byte_in_a_log_matters_only_inside_an_operation(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A log can contain raw output from other programs."""
    path = tmp_path / "jepsen.log"
    for history, code, said in (
        (LOG, 3, "UNKNOWN  (2 operations"),
        (LOG.replace('read\t"b"', 'read\t"\u00e9"'), 2, "jepsen.log:5: not UTF-8 text (byte 0xe9)"),
        (LOG.replace(":ok", ":\u00e9k"), 2, "jepsen.log:5: "),
        (LOG.replace("1\t:ok", "\u00e91\t:ok"), 2, "jepsen.log:5: not UTF-8 text (byte 0xe9)"),
        (
            LOG.replace("jepsen.util: 1\t:ok", "jeps\u00e9n.util: 1\t:ok"),
            2,
            "jepsen.log:5: this line looks like an operation",
        ),
    ):
        path.write_bytes(history.encode("cp1252"))
        assert run(["check", str(path)]) == code
        out, error = capsys.readouterr()
        assert said in out + error


def test_common_encodings_and_layouts_are_accepted(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    import gzip

    path = tmp_path / "history"
    for data in (
        BAD.encode("utf-8-sig"),
        BAD.encode("utf-16"),
        BAD.replace("\n", "\r\n").encode("utf-16-le"),
        gzip.compress(BAD.encode()),
    ):
        path.write_bytes(data)
        assert run(["check", str(path)]) == 1
        assert "line 16" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("field", "label"),
    [("latency", "unknown field `latency`"), ("ts", "unknown field `ts`, so records are checked in file order")],
)
def test_unknown_fields_are_reported(tmp_path, capsys, field, label):
    records = [{"type": kind, "process": 0, "f": "write", "value": 1, field: 3} for kind in ("invoke", "ok")]
    assert check(tmp_path, "\n".join(map(json.dumps, records))) == 0
    assert f"skipped: {label} (2)" in " ".join(capsys.readouterr().out.split())


def test_skipped_records_are_reported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert check(tmp_path, GOOD) == 0
    assert "skipped: nemesis records (1), lines without an operation (1)" in capsys.readouterr().out.replace("\n", " ")
    assert check(tmp_path, GOOD, "--json") == 0
    assert json.loads(capsys.readouterr().out)["passed_over"] == {
        "records of the nemesis": 1,
        "lines without an operation": 1,
    }


def test_several_histories_exit_with_the_most_severe_code(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    paths = {name: str(tmp_path / name) for name in ("good", "empty", "broken", "bad")}
    for name, history in (("good", GOOD), ("empty", ""), ("broken", "{:type"), ("bad", BAD)):
        Path(paths[name]).write_text(history)
    codes = {("good", "good"): 0, ("good", "empty"): 3, ("empty", "broken", "good"): 2, ("broken", "bad", "good"): 1}
    for names, code in codes.items():
        assert run(["check", *(paths[name] for name in names)]) == code
    captured = capsys.readouterr()
    assert captured.err.count("broken:1: '{' is never closed") == 2
    assert captured.out.count("LINEARIZABLE  (9 operations") == 6
    assert run(["check", "--json", *paths.values()]) == 1
    document = json.loads(capsys.readouterr().out)
    assert document["verdict"] == "not-linearizable"
    assert [one["verdict"] for one in document["histories"]] == [
        "linearizable",
        "unknown",
        "malformed",
        "not-linearizable",
    ]
    assert [one["history"] for one in document["histories"]] == list(paths.values())


def test_jepsens_binary_file_is_named(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = tmp_path / "test.jepsen"
    path.write_bytes(b"JEPSEN\0\0\0\1\xff")
    assert run(["check", str(path)]) == 2
    assert "check history.edn" in capsys.readouterr().err


def test_a_directory_of_jepsens_store_names_its_history(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["check", str(tmp_path)]) == 2
    assert f"{tmp_path} is a directory, not" in capsys.readouterr().err
    (tmp_path / "jepsen.log").touch()
    (tmp_path / "history.edn").touch()
    assert run(["check", str(tmp_path)]) == 2
    assert f"{tmp_path} is a directory: check {tmp_path / 'history.edn'}" in capsys.readouterr().err


def test_a_missing_file(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["check", str(tmp_path / "none")]) == 2
    assert "cannot read" in capsys.readouterr().err


@pytest.mark.parametrize("operations", [40, 60, pytest.param(200, marks=pytest.mark.slow)])
def test_diagram_of_a_wide_history_fits_80_columns(
    operations: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    import random

    records = Store(random.Random(2), "", 0, repeats=0).run(
        operations, 9, key="a key with a rather long name" * 4, unknown=0.0
    )
    gets = [n for n, r in enumerate(records) if r["type"] == "ok" and r["f"] == "get"]
    records[gets[-1]] = {**records[gets[-1]], "value": "<nowhere>" * 30}
    assert check(tmp_path, text(records)) == 1
    assert max(map(len, capsys.readouterr().out.splitlines()[1:])) <= 80


def test_the_verdict_comes_before_the_explanation(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Building the witness can be slow."""
    said: list[str] = []
    found = registers.build_witness
    monkeypatch.setattr(
        registers, "build_witness", lambda *given: said.append(capsys.readouterr().out) or found(*given)
    )
    assert check(tmp_path, BAD) == 1
    assert said[0].splitlines()[1:] == []
    assert "NOT LINEARIZABLE" in said[0]
    assert "cannot be linearized" in capsys.readouterr().out


# ---- initial values -------------------------------------------------------------------------------------------------


def register(*steps: str) -> str:
    """Build a history of sequential operations, such as `read 0`, `write 5`, `cas [0,1]`."""
    records = []
    for step in steps:
        f, value = step.split(maxsplit=1)
        asked = "null" if f == "read" else value
        records += [
            f'{{"type":"{kind}","process":1,"f":"{f}","value":{v}}}' for kind, v in (("invoke", asked), ("ok", value))
        ]
    return "\n".join(records)


@pytest.mark.parametrize(
    ("steps", "initial", "code"),
    [
        (["read 0", "write 5", "read 5"], [], 3),
        (["read 0", "write 5", "read 5"], ["--initial", "0"], 0),
        (["read 0", "write 5", "read 5"], ["--initial", "0.0"], 0),
        (["read 0", "write 5", "read 5"], ["--initial", '"0"'], 1),
        (["read 0", "write 5", "read 5"], ["--initial", "nil"], 1),
        (["cas [3,4]", "read 4"], [], 3),
        (["cas [3,4]", "read 4"], ["--initial", "3"], 0),
        (["read 0", "write 5", "read 0"], [], 1),
        (["read 0", "read 1"], [], 1),
        (["read null", "write 5"], ["--initial", "7"], 1),
        (['read "a"', "write 5"], ["--initial", '"a"'], 0),
        (["read [1,2]", "write 5"], ["--initial", "[1, 2]"], 0),
    ],
)
def test_initial_value_is_given_or_unknown(tmp_path: Path, steps: list[str], initial: list[str], code: int) -> None:
    assert check(tmp_path, register(*steps), *initial) == code


def test_report_suggests_a_consistent_initial_value(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    history = register('read "a b"', "write 5")
    assert check(tmp_path, history) == 3
    out = " ".join(capsys.readouterr().out.split())
    assert "UNKNOWN" in out
    assert 'unknown initial value: the history is linearizable if that value was "a b"' in out
    assert """`--initial '"a b"'`""" in out
    assert check(tmp_path, history, "--json") == 3
    document = json.loads(capsys.readouterr().out)
    assert document["first_values"] == {"": ['"a b"']}
    assert document["undecided"] == {"": 'linearizable only if the initial value was "a b"'}


@pytest.mark.parametrize(
    ("value", "said"),
    [("abc", "'\"abc\"'"), ("[1", "'[' is never closed"), ("", "found 0"), ("1 2", "found 2")],
)
def test_invalid_initial_value_is_rejected(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], value: str, said: str
) -> None:
    assert check(tmp_path, GOOD, "--initial", value) == 2
    assert said in capsys.readouterr().err


def test_initial_value_must_support_append(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    appended = '{"type":"invoke","process":1,"f":"append","key":"k","value":1}'
    assert check(tmp_path, appended, "--initial", "5") == 2
    assert "value 5: expected a list" in capsys.readouterr().err


# ---- lab recordings --- ----------------------------------------------------------------------------------------------

LINES = [
    # Received out of order: by the timestamps, the read came after both writes.
    HistoryLine(2, "invoke", "read", "x", (), 50, "n2"),
    HistoryLine(1, "invoke", "write", "x", ("a",), 10, "n1"),
    HistoryLine(1, "ok", "write", "x", ("a",), 20, "n1"),
    HistoryLine(1, "invoke", "write", "x", ("b",), 30, "n1"),
    HistoryLine(1, "ok", "write", "x", ("b",), 40, "n1"),
    HistoryLine(2, "ok", "read", "x", ("b",), 60, "n2"),
    HistoryLine(-1, "info", RESET_OPERATION, "", (), 70, ""),
    HistoryLine(3, "invoke", "read", "x", (), 80, "n3"),
    HistoryLine(3, "ok", "read", "x", (None,), 90, "n3"),
]
STALE = [*LINES[:5], HistoryLine(2, "ok", "read", "x", ("a",), 60, "n2"), *LINES[6:]]


@pytest.mark.parametrize(("lines", "code"), [(LINES, 0), (STALE, 1)])
def test_a_recording_and_its_exported_history_have_one_verdict(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], lines: list[HistoryLine], code: int
) -> None:
    complaints: list[str] = []
    recording, history = tmp_path / "drill.flt", tmp_path / "history.jsonl"
    journal, file = Journal(str(recording), complaints.append), HistoryFile(str(history), complaints.append)
    journal.write(opened())
    for number, line in enumerate(lines):
        journal.write(SupervisorTick(number, 0))
        journal.write_history(line)
        file.write(line)
        if number % 4 == 0:
            journal.flush()
    journal.write(LabClosed(99, True, "over"))
    journal.close()
    file.close()
    assert complaints == []
    assert run(["check", str(recording)]) == code
    assert run(["check", str(history)]) == code
    assert ("process 2 at n2 cannot be linearized" in capsys.readouterr().out) == bool(code)
    assert run(["export", str(recording), "--to", "history"]) == 0
    exported = capsys.readouterr().out
    assert exported == history.read_text()
    assert run(["export", str(recording)]) == 0
    assert len(capsys.readouterr().out.splitlines()) == 2 + len(lines), "the events alone, as many as were written"


def test_a_compressed_recording_is_named(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    import gzip

    recording, packed = tmp_path / "drill.flt", tmp_path / "drill.flt.gz"
    journal = Journal(str(recording), [].append)
    journal.write(opened())
    journal.close()
    packed.write_bytes(gzip.compress(recording.read_bytes()))
    assert run(["check", str(packed)]) == 2
    assert "a compressed recording" in capsys.readouterr().err


def test_recording_starts_empty_and_after_each_reset(tmp_path: Path) -> None:
    """In a recording, an unwritten value cannot be explained as the initial value."""
    from_nowhere = [
        HistoryLine(1, "invoke", "read", "x", (), 10, "n1"),
        HistoryLine(1, "ok", "read", "x", ("a",), 20, "n1"),
    ]
    recording, history = tmp_path / "drill.flt", tmp_path / "history.jsonl"
    journal, file = Journal(str(recording), [].append), HistoryFile(str(history), [].append)
    journal.write(opened())
    for line in (HistoryLine(-1, "info", RESET_OPERATION, "", (), 5, ""), *from_nowhere):
        file.write(line)
    for line in from_nowhere:
        journal.write_history(line)
    journal.close()
    file.close()
    assert run(["check", str(recording)]) == 1
    assert run(["check", str(history)]) == 1


def record(tmp_path, lines, *, is_closed, workload=""):
    path = tmp_path / "run.flt"
    journal = Journal(str(path), pytest.fail)
    journal.write(replace(opened(), workload=workload))
    journal.flush()
    for line in lines:
        journal.write_history(line)
    journal.flush()
    if is_closed:
        journal.write(LabClosed(99, True, "over"))
    journal.close()
    return path


def operate(f, value, result, at_us, **fields):
    return [
        HistoryLine(1, "invoke", f, "x", value, at_us, "n1", **fields),
        HistoryLine(1, "ok", f, "x", result, at_us + 1, "n1", **fields),
    ]


@pytest.mark.parametrize(("seen", "whole_code", "cut_code"), [("a", 0, 3), ("b", 1, 1)])
def test_cut_recording_is_unknown_unless_it_shows_a_violation(tmp_path, capsys, seen, whole_code, cut_code):
    lines = operate("write", ("a",), ("a",), 10) + operate("read", (), (seen,), 20)
    assert run(["check", str(record(tmp_path, lines, is_closed=False))]) == cut_code
    assert ("the recording is incomplete" in capsys.readouterr().out) is (cut_code == 3)
    (tmp_path / "run.flt").unlink()
    path = record(tmp_path, lines, is_closed=True)
    assert run(["check", str(path)]) == whole_code
    path.write_bytes(path.read_bytes() + b"\0\0")  # a frame can follow the lab's last event
    assert run(["check", str(path)]) == cut_code


@pytest.mark.parametrize(
    ("seen", "is_final", "is_closed", "verdict", "reason"),
    [
        ("[]", True, True, "invalid", None),
        ("[]", True, False, "unknown", "incomplete-recording"),
        ("[]", False, True, "vacuous", "no-final-read"),
        ("[1]", True, False, "unknown", "incomplete-recording"),
        ("[1,7]", False, False, "invalid", None),
    ],
)
def test_element_is_lost_only_if_the_recording_has_the_last_final_reads(
    tmp_path, capsys, seen, is_final, is_closed, verdict, reason
):
    lines = operate("add", ("1",), ("1",), 10) + operate("read", ("null",), (seen,), 20, is_final=is_final)
    lines = [replace(line, key="", is_json=True) for line in lines]
    run(["check", str(record(tmp_path, lines, is_closed=is_closed, workload="g-set")), "--json"])
    report = json.loads(capsys.readouterr().out)
    assert (report["verdict"], report["reason"]) == (verdict, reason)


def test_recording_with_a_gap_is_rejected(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    recording = tmp_path / "drill.flt"
    journal = Journal(str(recording), [].append)
    journal.write(opened())
    journal.flush()
    for line in LINES:
        journal.write_history(line)
    journal.write(LabClosed(99, True, "over"))
    journal.close()
    assert run(["check", str(recording)]) == 0
    damaged = bytearray(recording.read_bytes())
    damaged[damaged.index(b"hist")] ^= 1
    recording.write_bytes(damaged)
    assert run(["check", str(recording)]) == 2
    assert "a history with gaps" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("states", "code", "headline"),
    [
        ({"paid": "ok"}, 0, "LINEARIZABLE"),
        ({"paid": "ok", "linearizable": "unknown"}, 0, "LINEARIZABLE"),
        ({"paid": "violated"}, 1, "INVALID  (the recorded check 'paid' failed)"),
        ({}, 3, "UNKNOWN  (the recorded check 'paid' has no result)"),
    ],
)
def test_verdict_of_an_application_covers_its_recorded_checks(tmp_path, capsys, states, code, headline):
    recording = tmp_path / "shop.flt"
    journal = Journal(str(recording), [].append)
    journal.write(replace(opened(), checks=("paid",)))
    for line in LINES:
        journal.write_history(line)
    for name, state in states.items():
        journal.write(CheckStatusChanged(98, name, state, "", checked_count=1))
    journal.write(LabClosed(99, True, "over"))
    journal.close()
    assert run(["check", str(recording)]) == code
    assert capsys.readouterr().out.startswith(f"{recording}: {headline}")
