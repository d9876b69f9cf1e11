"""`faultline check` on the Maelstrom workloads: formats, detection, options and reports."""

import json
from pathlib import Path
from typing import Any

import msgspec
import pytest

from cluster.lab.session.history_files import CheckObserver, CheckOptions, check_text
from cluster.lab.session.journal import Journal
from cluster.telemetry.events import LabClosed
from cluster.telemetry.history.history_line import HistoryLine
from tests.cluster.telemetry.sample_events import opened
from tests.tui.cli.debug.test_check import GOOD, check
from tui.cli import run

Capture = pytest.CaptureFixture[str]

# Each operation is `f | invocation value | completion value`, in EDN. BAD is replaced by a correct or a wrong value.
WORKLOADS = {
    "echo": (['echo | "hi 7" | {:type "echo_ok", :in_reply_to 1, :echo BAD}'], '"hi 7"', '"hi"', "wrong-echo"),
    "unique-ids": (['generate | nil | ["n0" 1]', "generate | nil | BAD"], '["n0" "1"]', '["n0" 1]', "duplicate-id"),
    "broadcast": (["read | nil | []", "broadcast | 3 | 3", "read | nil | BAD"], "[3]", "[]", "lost"),
    "g-set": (['add | "a" | "a"', "add | 2 | 2", "read | nil | BAD"], '#{2 "a"}', "#{2}", "lost"),
    "g-counter": (["add | 3 | 3", "read | nil | BAD"], "3", "2", "wrong-total"),
    "pn-counter": (["add | 3 | 3", "add | -5 | -5", "read | nil | BAD"], "-2", "3", "wrong-total"),
    "kafka": (
        [
            'assign | ["9"] | ["9"]',
            'send | [[:send "9" 1]] | [[:send "9" [0 1]]]',
            "send | [[:send 9 2]] | [[:send 9 [4 2]]]",
            'poll | [[:poll]] | [[:poll {"9" BAD}]]',
        ],
        "[[0 1] [4 2]]",
        "[[4 2]]",
        "lost-write",
    ),
    "txn-list-append": (
        ["txn | [[:append :x 1]] | [[:append :x 1]]", "txn | [[:r :x nil]] | [[:r :x BAD]]"],
        "[1]",
        "nil",
        "G-single-realtime",
    ),
    "txn-rw-register": (
        ["txn | [[:w 8 1]] | [[:w 8 1]]", "txn | [[:r 8 nil]] | [[:r 8 BAD]]"],
        "1",
        "nil",
        "G-single-realtime",
    ),
}
LAYOUTS = {
    "history.edn": "{{:index {index}, :time {index}000, :type :{kind}, :process 0, :f :{f}, :value {value}}}\n",
    "tagged": "#jepsen.history.Op{{:index {index}, :type :{kind}, :process 0, :f :{f}, :value {value}}}\r\n",
    "history.txt": "0\t:{kind}\t:{f}\t{value}\n",
    "jepsen.log": "INFO [2026-01-05 10:00:01,100] jepsen worker 0 - jepsen.util 0\t:{kind}\t:{f}\t{value}\n",
}


def write_history(workload: str, *, is_valid: bool, layout: str = "history.edn") -> str:
    operations, correct, wrong, _ = WORKLOADS[workload]
    lines: list[str] = []
    for operation in operations:
        f, request, result = operation.replace("BAD", correct if is_valid else wrong).split(" | ")
        for kind, value in (("invoke", request), ("ok", result)):
            lines.append(LAYOUTS[layout].format(index=len(lines), kind=kind, f=f, value=value))
    return "".join(lines)


def json_history(*operations: tuple[str, Any, Any], **fields: Any) -> str:
    return "".join(
        json.dumps({"type": kind, "process": 0, "f": f, "value": value, **fields}) + "\n"
        for f, request, result in operations
        for kind, value in (("invoke", request), ("ok", result))
    )


@pytest.mark.exhaustive
@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("workload", WORKLOADS)
def test_workload_is_detected_and_checked(tmp_path: Path, capsys: Capture, workload: str, layout: str) -> None:
    for is_valid, code, names in ((True, 0, []), (False, 1, [WORKLOADS[workload][3]])):
        assert check(tmp_path, write_history(workload, is_valid=is_valid, layout=layout), "--json") == code
        report = json.loads(capsys.readouterr().out)
        assert (report["workload"], [anomaly["name"] for anomaly in report["anomalies"]]) == (workload, names)


def test_cycle_is_explained_in_text_and_json(tmp_path: Path, capsys: Capture) -> None:
    history = write_history("txn-list-append", is_valid=False)
    assert check(tmp_path, history) == 1
    lines = capsys.readouterr().out.splitlines()
    assert "INVALID  (2 operations, workload txn-list-append, strict-serializable" in lines[0]
    assert lines[3:7] == [
        '  T1  lines 1 and 2, process 0, ok: append "x" 1',
        '  T2  lines 3 and 4, process 0, ok: r "x" null',
        "  T1 -> T2 (realtime): T1 completed before T2 began",
        '  T2 -> T1 (rw): T2 read key "x" without 1, which T1 appended',
    ]
    check(tmp_path, history, "--json")
    (anomaly,) = json.loads(capsys.readouterr().out)["anomalies"]
    assert [operation["line"] for operation in anomaly["operations"]] == [1, 3]
    assert [(edge["from"], edge["kind"], edge["to"]) for edge in anomaly["cycle"]] == [(0, "realtime", 1), (1, "rw", 0)]


def test_consistency_option_selects_the_models(tmp_path: Path) -> None:
    history = json_history(*[("txn", [step], [step]) for step in (["append", 1, 1], ["r", 1, [1]], ["r", 1, None])])
    assert check(tmp_path, history, "--consistency", "Serializable") == 0
    assert check(tmp_path, history, "--consistency", "serializable,causal") == 3
    assert check(tmp_path, history, "--consistency-models", "serializable,strong-snapshot-isolation") == 1


@pytest.mark.parametrize("field", ["final", "final?"])
def test_every_nodes_final_read_counts(tmp_path: Path, capsys: Capture, field: str) -> None:
    def history(marks: dict[str, bool]) -> str:
        reads = [json_history(("read", None, seen), node=node, **marks) for node, seen in (("n0", []), ("n1", [1]))]
        return json_history(("broadcast", 1, 1)) + "".join(reads)

    assert check(tmp_path, history({field: True}), "--json") == 1
    assert json.loads(capsys.readouterr().out)["passed_over"] == {}
    assert check(tmp_path, history({})) == 0


def test_warning_is_reported_and_fails_only_a_strict_check(tmp_path: Path, capsys: Capture) -> None:
    history = json_history(("broadcast", 1, 1), ("read", None, [1, 1]))
    assert check(tmp_path, history) == 0
    assert "warning: duplicate: 1 appears more than once" in capsys.readouterr().out
    report = check_text(history, CheckOptions(strict=True), CheckObserver()).build_document()
    assert (report["verdict"], [warning["name"] for warning in report["warnings"]]) == ("invalid", ["duplicate"])


def test_vacuous_history_exits_with_3(tmp_path: Path, capsys: Capture) -> None:
    assert check(tmp_path, json_history(("broadcast", 1, 1))) == 3
    assert "no successful final read" in capsys.readouterr().out
    assert check(tmp_path, "", "--workload", "kafka") == 3


TRANSACTIONS = write_history("txn-list-append", is_valid=True)


@pytest.mark.parametrize(
    ("history", "options", "message"),
    [
        (TRANSACTIONS, ["--consistency", "eventual"], "unknown consistency model 'eventual'"),
        (TRANSACTIONS, ["--initial", "0"], "--initial applies only to registers"),
        (TRANSACTIONS, ["-w", "g-set"], ":1: workload g-set does not support operation 'txn'"),
        (TRANSACTIONS, ["-w", "txn-rw-register"], ":1: invalid transaction"),
        (TRANSACTIONS, ["-w", "lin-kv"], ":1: model kv does not support operation 'txn'"),
        (TRANSACTIONS.replace(":x [1]", ":y [1]"), [], ":4: invalid transaction result"),
        (TRANSACTIONS.replace(":type :ok", ":type :invoke"), [], ":2: process 0 invokes txn while"),
        (GOOD, ["--consistency", "serializable"], "--consistency applies only to transactions"),
        (json_history(("add", 1, 1), key="a"), [], ":1: `key` fields"),
        ("0 :invoke :add 1\n0 :ok :read 1\n", [], ":2: unexpected `ok` record for read"),
        ("0 :invoke :generate nil\n0 :ok :generate\n", [], ":2: generate returned ok without a value"),
    ],
)
def test_unusable_input_is_a_one_line_error(
    tmp_path: Path, capsys: Capture, history: str, options: list[str], message: str
) -> None:
    assert check(tmp_path, history, *options) == 2
    assert message in " ".join(capsys.readouterr().err.split())


def test_control_characters_in_a_witness_are_masked(tmp_path: Path, capsys: Capture) -> None:
    assert check(tmp_path, json_history(("echo", "{key}\x9b2J", {"echo": "\x1b[2J"}), node="\x1b]0;x\x07")) == 1
    assert not set(capsys.readouterr().out) & set("\x1b\x07\x9b")


def write_recording(path: Path, operations: list[tuple[str, Any, Any]], **run_fields: Any) -> str:
    journal = Journal(str(path), pytest.fail)
    journal.write(msgspec.structs.replace(opened(), **run_fields))
    for at_us, record in enumerate(map(json.loads, json_history(*operations).splitlines())):
        fields = {"kind": record["type"], "f": record["f"], "value": (json.dumps(record["value"]),)}
        fields["is_final"] = record["f"] == "read"
        journal.write_history(HistoryLine(at_us=at_us, process=1, key="", node="n0", is_json=True, **fields))
    journal.write(LabClosed(99, True, "over"))
    journal.close()
    return str(path)


def test_recording_names_its_workload(tmp_path: Path, capsys: Capture) -> None:
    path = write_recording(tmp_path / "own.flt", [("add", 7, 7), ("read", None, 0)], workload="pn-counter")
    assert run(["check", path, "--json"]) == 1
    assert json.loads(capsys.readouterr().out)["workload"] == "pn-counter"


def test_recording_sets_the_default_consistency_models(tmp_path: Path) -> None:
    stale_read = [("txn", [step], [step]) for step in (["w", 1, 1], ["r", 1, 1], ["r", 1, None])]
    path = write_recording(tmp_path / "own.flt", stale_read, workload="txn-rw-register", consistency=("serializable",))
    assert run(["check", path]) == 0
    assert run(["check", path, "--consistency", "strict-serializable"]) == 1
