"""`faultline check`: limits on a history, reads without a result, and conflicting initial values."""

import gzip
import json

import pytest

from cluster.check.formats import read
from cluster.check.formats.entry import Malformed
from cluster.check.formats.line_limits import LineLimits
from cluster.text.input_limits import HISTORY_RECORD_CHARS_MAX, MIB
from tests.tui.cli.debug.test_check import check
from tui.cli import run
from tui.cli.exits import ENVIRONMENT, GOOD, USAGE, VIOLATION

pytestmark = pytest.mark.exhaustive

OMITTED = object()


def as_jsonl(records):
    return "".join(json.dumps(record) + "\n" for record in records)


def as_edn(records):
    fields = (
        " ".join(f":{name} {json.dumps(value).replace('null', 'nil')}" for name, value in record.items())
        for record in records
    )
    return "".join(f"{{{line}}}\n" for line in fields)


FORMS = pytest.mark.parametrize("form", [as_jsonl, as_edn, json.dumps])


def record(kind, process, f, value=OMITTED):
    return {"type": kind, "process": process, "f": f} | ({} if value is OMITTED else {"value": value})


def operation(process, f, value):
    return [record("invoke", process, f, None if f in ("read", "get") else value), record("ok", process, f, value)]


@FORMS
@pytest.mark.parametrize("f", ["read", "get"])
def test_history_without_any_read_result_is_malformed(tmp_path, capsys, form, f):
    assert check(tmp_path, form([*operation(1, "write", 1), *operation(2, f, OMITTED)])) == USAGE
    assert "`value`" in capsys.readouterr().err


@FORMS
def test_explicit_null_is_a_nil_read(tmp_path, form):
    assert check(tmp_path, form([*operation(1, "write", 1), *operation(2, "read", None)])) == VIOLATION


@FORMS
@pytest.mark.parametrize("padding", [0, 2_000], ids=["short", "long enough for the fast parser"])
def test_omitted_value_is_nil_when_another_read_has_one(tmp_path, form, padding):
    records = operation(1, "read", None) + operation(1, "write", 1) * padding
    assert check(tmp_path, form(operation(1, "read", OMITTED) + records)) == GOOD
    records = operation(1, "write", 1) + operation(1, "read", 1) + operation(1, "write", 1) * padding
    assert check(tmp_path, form(records + operation(1, "read", OMITTED))) == VIOLATION


def witness_of(tmp_path, capsys, records):
    assert check(tmp_path, as_jsonl(records), "--json") == VIOLATION
    return json.loads(capsys.readouterr().out)["witness"]


def read_around(seen, inner):
    return [record("invoke", 1, "read", None), *inner, record("ok", 1, "read", seen)]


@pytest.mark.parametrize("failed_first", [False, True])
def test_conflicting_initial_values_are_named(tmp_path, capsys, failed_first):
    prefix = [record("invoke", 3, "write", 1), record("fail", 3, "write", 1)] if failed_first else []
    records = prefix + read_around(4, operation(2, "cas", [5, 6]))
    witness = witness_of(tmp_path, capsys, records)
    assert witness["reason"] == {"kind": "initial", "value": "4", "line": len(prefix) + 2}
    assert witness["before"] == "5"
    check(tmp_path, as_jsonl(records))
    assert "initial value 4, but the cas by process 2" in " ".join(capsys.readouterr().out.split())


def test_witness_does_not_start_from_the_value_that_it_cannot_explain(tmp_path, capsys):
    """The cas that needs a different initial value never returns."""
    witness = witness_of(
        tmp_path, capsys, read_around(4, [record("invoke", 3, "cas", [3, 5]), *operation(2, "cas", [5, 6])])
    )
    assert witness["before"] == "3"


def test_written_value_is_not_called_an_initial_value(tmp_path, capsys):
    witness = witness_of(tmp_path, capsys, operation(3, "write", 5) + read_around(4, operation(2, "cas", [5, 6])))
    assert witness["reason"]["kind"] == "unwritten"


@FORMS
def test_record_length_limit(form):
    def history(length):
        return form([*operation(1, "write", 1), record("invoke", 1, "write", "x" * length), *operation(2, "write", 2)])

    assert len(read(history(HISTORY_RECORD_CHARS_MAX - 100))) == 5
    for length in (HISTORY_RECORD_CHARS_MAX, 3 * HISTORY_RECORD_CHARS_MAX):
        with pytest.raises(Malformed, match="longer than the limit"):
            read(history(length))


def test_records_are_read_across_the_decoder_window(monkeypatch):
    monkeypatch.setattr("cluster.check.formats.json_decoder.HISTORY_RECORD_CHARS_MAX", 150)
    records = [one for value in range(100) for one in operation(1, "write", "x" * (value % 40))]
    for text in (json.dumps(records), json.dumps(records, indent=1)):
        assert [entry.value for entry in read(text)] == [one["value"] for one in records]


@FORMS
@pytest.mark.parametrize("time", [10**400, "9" * 5_000, 1e300], ids=["integer", "text", "float"])
def test_huge_time_is_malformed(form, time):
    with pytest.raises(Malformed, match="digits"):
        read(
            form(
                [
                    *({**one, "time": 1} for one in operation(1, "write", 1)),
                    {**record("invoke", 1, "write", 2), "time": time},
                ]
            )
        )


@pytest.mark.parametrize("filler", [b"\n", b"\r", b" ", b"["])
def test_weakly_compressed_filler_is_rejected_early(tmp_path, capsys, monkeypatch, filler):
    inspected = []
    original = LineLimits.check
    monkeypatch.setattr(LineLimits, "check", lambda self, chunk: inspected.append(len(chunk)) or original(self, chunk))
    (tmp_path / "history.gz").write_bytes(gzip.compress(filler * (4 * MIB), 1) * 100)
    assert run(["check", str(tmp_path / "history.gz")]) == USAGE
    assert "limit" in capsys.readouterr().err
    assert 0 < sum(inspected) < 32 * MIB


def test_records_without_operations_are_rejected_before_the_end(monkeypatch):
    monkeypatch.setattr("cluster.check.formats.records.HISTORY_PREAMBLE_RECORDS_MAX", 3)
    operations = as_jsonl(operation(1, "write", 1))
    assert len(read("{}\n" * 3 + operations + "{}\n" * 10)) == 2
    with pytest.raises(Malformed, match="not a history"):
        read("{}\n" * 4 + operations)


def test_memory_exhaustion_exits_4_and_names_the_history(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("cluster.lab.session.history_input.decode_text", lambda data: bytes(1 << 62))
    assert check(tmp_path, "{}", name="large.jsonl") == ENVIRONMENT
    assert "large.jsonl" in capsys.readouterr().err
