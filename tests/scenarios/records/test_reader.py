"""Damaged records are rejected with their location."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster.text.input_limits import RUN_FILE_BYTES_MAX, RUN_FILE_LINES_MAX
from scenarios.records import Pause, Records, RecordsDamaged
from tests.scenarios.run_dirs import ORDERS, charged, stale_lock_run, write_lines

LEDGER = [charged(order, caller) for caller in ("w2", "w1") for order in ORDERS]


def _swap(lines: list[bytes]) -> list[bytes]:
    return [lines[0], lines[2], lines[1], lines[3]]


@pytest.mark.parametrize(
    ("mutate", "where"),
    [
        (lambda lines: [lines[0], lines[1].replace(b'"w2"', b'"w9"'), *lines[2:]], "payd.jsonl:3"),
        (lambda lines: [*lines[:1], *lines[2:]], "payd.jsonl:2"),
        (lambda lines: lines[1:], "payd.jsonl:1"),
        (_swap, "payd.jsonl:2"),
        (lambda lines: [*lines[:2], lines[1], *lines[2:]], "payd.jsonl:3"),
        (lambda lines: [*lines[:3], lines[3][:20]], "payd.jsonl"),
        (lambda lines: [*lines[:3], b"{nonsense\n"], "payd.jsonl:4"),
    ],
    ids=["changed", "removed", "first-removed", "reordered", "doubled", "torn", "nonsense"],
)
def test_tampered_ledger_is_rejected(tmp_path: Path, mutate: Callable[[list[bytes]], list[bytes]], where: str) -> None:
    run_dir = stale_lock_run(tmp_path, LEDGER)
    path = run_dir / "ledger" / "payd.jsonl"
    assert len(Records(run_dir).ledger("payd")) == 4
    path.write_bytes(b"".join(mutate(path.read_bytes().splitlines(keepends=True))))
    with pytest.raises(RecordsDamaged) as caught:
        Records(run_dir).ledger("payd")
    assert caught.value.where == f"ledger/{where}"


def test_a_missing_ledger_and_a_missing_field_are_broken_records(tmp_path: Path) -> None:
    records = Records(stale_lock_run(tmp_path, LEDGER))
    with pytest.raises(RecordsDamaged, match=r"ledger/other\.jsonl: file is missing"):
        records.ledger("other")
    with pytest.raises(RecordsDamaged, match=r"ledger/payd\.jsonl:1: record has no field 'amount'"):
        records.ledger("payd")[0]["amount"]


def test_process_that_never_started_has_no_records(tmp_path: Path) -> None:
    started = [{"mono_ns": 1, "event": "started", "process": "payd", "pid": 7}]
    write_lines(tmp_path / "supervisor.jsonl", started)
    assert Records(tmp_path).ledger("dump") == []
    with pytest.raises(RecordsDamaged, match=r"ledger/payd\.jsonl: file is missing"):
        Records(tmp_path).ledger("payd")


def test_unfinished_pause_has_no_end_time(tmp_path: Path) -> None:
    events = [("stopped", 1), ("continued", 5), ("stopped", 9)]
    write_lines(
        tmp_path / "supervisor.jsonl", [{"mono_ns": at, "event": event, "process": "w1"} for event, at in events]
    )
    assert Records(tmp_path).pauses("w1") == [Pause(1, 5), Pause(9, None)]
    assert Records(tmp_path).pauses("w2") == []


@pytest.mark.parametrize("name", ["truth.json", "faults.jsonl"])
@pytest.mark.parametrize(
    ("create", "cause"),
    [
        (os.mkfifo, "pipe"),
        (Path.mkdir, "directory"),
        (lambda path: path.symlink_to("/dev/zero"), "device"),
        (lambda path: path.touch() or os.truncate(path, RUN_FILE_BYTES_MAX + 1), "64 MiB"),
        (lambda path: path.write_text('{"a":' * 100 + "1" + "}" * 100 + "\n"), "nested"),
        (lambda path: path.write_text("\n" * (RUN_FILE_LINES_MAX + 1)), "lines"),
    ],
)
def test_special_or_oversized_file_is_a_broken_record(tmp_path, name, create, cause):
    create(tmp_path / name)
    records = Records(tmp_path)
    with pytest.raises(RecordsDamaged, match=cause) as caught:
        records.generated_input() if name == "truth.json" else records.fault_log()
    assert caught.value.where == name
