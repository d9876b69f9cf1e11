"""Skipped input is counted, and input that resembles an operation but does not parse is rejected."""

import pytest

from cluster.check.formats import detect_format, read
from cluster.check.formats.entry import Malformed, SkipReasons

WRITTEN = "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n1\t:invoke\t:read\tnil\n"
SEEN = "1\t:ok\t:read\t2"


def told(text: str, name: str = "") -> tuple[list[tuple[str, str | None, object]], dict[str, int]]:
    passed = SkipReasons()
    return [(entry.kind, entry.process, entry.value) for entry in read(text, name, passed)], dict(passed)


@pytest.mark.parametrize(
    "line",
    [
        f"    {SEEN}",
        f"\u00a0{SEEN}",
        f"\u200b{SEEN}",
        f"\t{SEEN}  ",
        SEEN.replace("\t", "\u00a0 "),
        SEEN.replace(":", ""),
        SEEN.upper(),
    ],
)
def test_whitespace_and_case_do_not_hide_a_line(line: str) -> None:
    found, passed = told(WRITTEN + line)
    assert (found[-1], passed) == (("ok", "1", 2), {})


@pytest.mark.parametrize(
    "line",
    [
        "1;:ok;:read;2",
        "1 :okay :read 2",
        "1:ok :read 2",
        ":ok :read 2",
        "1 :ok",
        "the end",
        "1 :ok :read 1 000",
        "1 :ok :read",
    ],
)
def test_operation_list_rejects_other_lines(line: str) -> None:
    with pytest.raises(Malformed) as refused:
        read(WRITTEN + line + "\n") if line != "1 :ok :read" else _judged(WRITTEN + line)
    assert refused.value.line == 4


def _judged(text: str) -> None:
    from cluster.check.operations import build_operations

    build_operations(read(text))


def test_error_text_may_span_lines() -> None:
    error = (
        "1\t:fail\t:read\tnil\tclj-http: status 500\t{:status 500}\n\n  at n2:\n  no leader\n2\t:invoke\t:read\tnil\n"
    )
    passed = SkipReasons()
    entries = read(WRITTEN + error, "", passed)
    assert [entry.error for entry in entries[-2:]] == ["clj-http: status 500\t{:status 500}", ""]
    assert passed == {"lines of errors": 2}
    with pytest.raises(Malformed, match="invalid operation"):
        read(WRITTEN + error.replace("  no leader", "1;:ok;:read;2"))


def test_comments_and_colour_codes_are_skipped() -> None:
    listed = "# run 7\n\x1b[32m1\t:invoke\t:read\tnil\x1b[0m\n; half time\n1\t:ok\t:read\t2\n"
    lines = (
        '# run 7\n{"type":"invoke","process":1,"f":"read"}\n// half time\n'
        '{"type":"ok","process":1,"f":"read","value":2}'
    )
    maps = "; run 7\n{:type :invoke, :process 1, :f :read}\n ; half time\n{:type :ok, :process 1, :f :read, :value 2}"
    for text in (maps, listed, listed.replace("# run 7\n", "; run 7\n"), lines):
        assert told(text) == ([("invoke", "1", None), ("ok", "1", 2)], {"lines of comment": 2})
    assert told(maps + "\n#_{:type :info}")[1] == {"lines of comment": 2, "values behind #_": 1}
    assert told("process\ttype\tf\tvalue\n1\tinvoke\tread\tnil") == (
        [("invoke", "1", None)],
        {"lines of column names": 1},
    )


def test_colourized_input_is_parsed() -> None:
    """Colour codes as written by `jq -C` or a pager."""
    record = (
        '\x1b[1;39m{\x1b[0m\x1b[34;1m"type"\x1b[0m\x1b[1;39m:\x1b[0;32m"invoke"\x1b[1;39m,'
        '"process":1,"f":"read"}\x1b[0m\x1b[K'
    )
    for text in (record, "\x1b[36m{:type :invoke, \x1b[0m:process 1, :f :read}"):
        assert told(text) == ([("invoke", "1", None)], {})


def test_continuation_line_requires_an_error() -> None:
    failed = "1\t:fail\t:read\tnil\n"
    with pytest.raises(Malformed, match="invalid operation") as refused:
        read(f"{WRITTEN}{failed}1;ok;read;2\n")
    assert refused.value.line == 5


LOG = """\
2026-01-05 10:00:00,100{GMT}\tINFO\t[jepsen test runner] jepsen.core: Running test:
{:concurrency 2
 :generator ({:type :invoke, :f :read, :value nil})
 :name "register"}

2026-01-05 10:00:01,000{GMT}\tINFO\t[jepsen test runner] jepsen.util: Relative time begins now
2026-01-05 10:00:01,100{GMT}\tINFO\t[jepsen worker 0] jepsen.LOGGER: 0\t:invoke\t:write\t1
2026-01-05 10:00:01,200{GMT}\tWARN\t[jepsen worker 0] jepsen.generator.interpreter: Process 0 crashed
java.lang.IllegalStateException: 7
2026-01-05 10:00:01,200{GMT}\tINFO\t[jepsen worker 0] jepsen.LOGGER: 0\t:info\t:write\t1\tindeterminate: 7
2026-01-05 10:00:01,250{GMT}\tINFO\t[jepsen worker nemesis] jepsen.LOGGER: :nemesis\t:info\t:kill\t#<Atom@1: {>
2026-01-05 10:00:01,300{GMT}\tINFO\t[jepsen worker 1] jepsen.LOGGER: 1\t:invoke\t:read\tnil
2026-01-05 10:00:01,400{GMT}\tINFO\t[jepsen worker 1] jepsen.LOGGER: 1\t:ok\t:read\t1
2026-01-05 10:00:02,000{GMT}\tINFO\t[jepsen test runner] jepsen.core: {:valid? true, :op \
{:process 1, :type :ok, :f :read, :value 1}}
"""
OLD = "INFO [2018-11-06 13:46:47,969] jepsen worker 1 - jepsen.util 1\t:ok\t:read\t1"


@pytest.mark.parametrize("logger", ["util", "print"])
@pytest.mark.parametrize("between", ["", "[ 2327886777 ] "])
def test_full_log_is_parsed(logger: str, between: str) -> None:
    """Releases differ in the logger name, and one fork writes the time before the process."""
    text = LOG.replace("jepsen.LOGGER: ", f"jepsen.{logger}: {between}")
    found, passed = told(text)
    assert detect_format(text) == "jepsen-log"
    assert found == [("invoke", "0", 1), ("info", "0", 1), ("invoke", "1", None), ("ok", "1", 1)]
    assert passed == {"lines without an operation": 8, "records of the nemesis": 1}


def test_logger_format_of_2018_is_parsed() -> None:
    assert told(OLD) == ([("ok", "1", 1)], {})


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("2026 INFO [worker 1] jepsen.util: 1;:ok;:read;1", "expected the columns"),
        ("2026 INFO [worker 1] jepsen.util: 1 :ok", "expected the columns"),
        ("2026 INFO [worker 1] jepsen.util: 1\t: ok\t:read\t1", "expected the columns"),
        ("2026 INFO [worker 1] jepsen.util: 1\t", "expected the columns"),
        ("1\t:ok\t:read\t1", "logger is not jepsen.util"),
        ("2026 INFO [runner] jepsen.core: Running test:", "another test starts"),
    ],
)
def test_malformed_operation_in_a_log_is_rejected(line: str, reason: str) -> None:
    text = LOG.replace("LOGGER", "util")
    with pytest.raises(Malformed, match=reason) as refused:
        read(text + line)
    assert refused.value.line == text.count("\n") + 1


RECORDS = '{"type":"invoke","process":0,"f":"read"}\n'


@pytest.mark.parametrize(
    ("record", "counted"),
    [
        ('{"type":"ok","process":0,"f":"read","ts":3}', {"fields called ts, so that the lines' order counts": 1}),
        ('{"type":"ok","process":0,"f":"read","ts":3,"time":3}', {"fields called ts": 1}),
        ('{"type":"info","event":"phase","phase":"WARMUP"}', {"records without a process": 1}),
        ('{"type":"info","process":"Nemesis","f":"start","why":1}', {"records of the nemesis": 1}),
        (
            '{"type":"ok","process":0,"f":"read","value":1,"latency":3,"link":"x"}',
            {"fields called latency": 1, "fields called link": 1},
        ),
    ],
)
def test_markers_nemesis_records_and_unknown_fields_are_counted(record: str, counted: dict[str, int]) -> None:
    assert told(RECORDS + record)[1] == counted


@pytest.mark.parametrize(
    ("record", "reason"),
    [
        ('{"type":"ok","f":"read","value":1}', "no `process`"),
        ('{"f":"read","value":1}', "no `process`"),
        ('{"type":"ok","process":0,"F":"read","f":"write"}', "duplicate field f"),
        ('{"type":"ok","process":0,"f":"read","f":"write"}', "duplicate field 'f'"),
        ('{"type":"ok","process":[0],"f":"read"}', "a number or a name"),
        ('{"type":"ok","process":0,"f":"read","value":1e999}', "out of range"),
        ('{"type":"ok","process":0,"f":"read","value":NaN}', "NaN is not a valid number"),
        ('{"type":"ok","process":0,"f":"read","value":"\\\\ud83d"}', "surrogate"),
        ("{'type':'ok','process':0,'f':'read'}", "strings need double quotes, not '"),
        ('{"type":"ok","process":0,"f":"read","value":1,}', "trailing comma before }"),
        ('{"type":"ok","process":0,"f":"cas","value":[1,2, ]}', "trailing comma before ]"),
        ('{"type":"ok","process":0,"f":",}" "value":1}', "Expecting ',' delimiter"),
        ('{"event":"Heartbeat","at_us":5,"cpu_us":7}', "--to history"),
    ],
)
def test_possible_operation_is_not_skipped(record: str, reason: str) -> None:
    with pytest.raises(Malformed, match=reason) as refused:
        read(RECORDS + record.replace("\\\\u", "\\u"))
    assert refused.value.line == 2


def test_text_without_operations_is_rejected() -> None:
    with pytest.raises(Malformed, match="not a history"):
        read('{"version": 1, "seed": 7}')
    assert told('{"type":"info","process":"nemesis","f":"start"}') == ([], {"records of the nemesis": 1})


@pytest.mark.parametrize(("process", "name"), [('"w1"', "w1"), (":w1", "w1"), ("3", "3"), ("3.0", "3")])
def test_only_the_nemesis_is_excluded_from_clients(process: str, name: str) -> None:
    assert told(f"{{:type :invoke, :f :read, :process {process}}}") == ([("invoke", name, None)], {})
    assert told(f"{process.replace('3.0', '3')}\t:invoke\t:read\tnil") == ([("invoke", name, None)], {})


def test_positions_inside_an_array_are_line_numbers() -> None:
    pretty = (
        '[\n {\n  "type": "invoke",\n  "process": 0,\n  "f": "read"\n },\n\n'
        ' {"type": "ok", "process": 0, "f": "read", "value": 1}\n]\n'
    )
    assert [entry.line for entry in read(pretty)] == [2, 8]
    with pytest.raises(Malformed) as refused:
        read(pretty.replace('"invoke",', '"invoke"'))
    assert refused.value.line == 3, "after which the comma is missing"


def test_reset_clears_the_store_only_in_faultline_histories() -> None:
    """Jepsen's nemesis uses `reset` for clocks, with the nodes as its value."""
    ours = '{"type":"info","process":"nemesis","f":"reset","value":null}'
    assert told(ours) == ([("info", None, None)], {})
    assert told(ours.replace("null", '["n1"]')) == ([], {"records of the nemesis": 1})
    assert told("{:type :info, :process :nemesis, :f :reset, :value nil}") == ([], {"records of the nemesis": 1})
