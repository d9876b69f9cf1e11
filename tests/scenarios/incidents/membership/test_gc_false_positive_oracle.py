"""Unit tests of the gc-false-positive oracle on synthetic records."""

from pathlib import Path

import pytest

from tests.scenarios.synthetic_runs import judged, run_dir

S = 1_000_000_000
NODES = [f"db{number}" for number in range(1, 7)]
MARK_DOWN = {"on_suspect": "mark_down"}


def supervisor(pause_s: float) -> list[dict]:
    lines = [{"process": node, "event": "started", "mono_ns": 0} for node in NODES]
    for node, at in (("db3", 5), ("db5", 11)):
        lines.append({"process": node, "event": "stopped", "mono_ns": at * S})
        lines.append({"process": node, "event": "continued", "mono_ns": round((at + pause_s) * S)})
    return [*lines, {"process": "db6", "event": "exited", "status": -9, "mono_ns": 18 * S}]


def writes(count: int = 20) -> list[dict]:
    lines: list[dict] = []
    for node, at in (("db3", 5.1), ("db5", 11.1)):
        for number in range(count):
            index, key = len(lines) // 2 + 1, f"{node}-{number}"
            line = {"index": index, "f": "put", "time": round(at * S) + number}
            lines.append({**line, "type": "invoke", "value": {"key": key, "node": node}})
            lines.append({**line, "type": "ok", "value": {"key": key, "acks": [node]}})
    return lines


def run(
    root: Path,
    lost: tuple[str, ...] = (),
    removed: tuple[tuple[str, float], ...] = (),
    pause_s: float = 1.4,
    changed=MARK_DOWN,
    read_s: float = 24,
    **more,
):
    history = writes(**more)
    keys = [line["value"]["key"] for line in history if line["type"] == "ok" and line["value"]["key"] not in lost]
    audit = [
        {"kind": "held", "node": node, "from_ns": round(read_s * S), "cells": [[key, "v", 1, key] for key in keys]}
        for node in NODES
    ]
    audit += [
        {"kind": "removal", "by": "db1", "of": node, "epoch": 1, "decided_ns": round(at * S)} for node, at in removed
    ]
    detections = [{"event": "store.verdict", "of": "db6", "dead": True, "mono_ns": 19 * S}]
    traces = {f"trace_{node}": detections for node in NODES[:5]}
    records = {"supervisor": supervisor(pause_s), "history_w1": history, "ledger_auditor": audit, **traces}
    return judged(run_dir(root, "gc-false-positive", "broken", changed, [], **records))


def test_run_without_lost_writes_or_false_removals_passes(tmp_path: Path) -> None:
    assert run(tmp_path, removed=(("db6", 20),)).verdict == "PASS"


def test_false_removal_and_lost_writes_are_violations(tmp_path: Path) -> None:
    outcome = run(tmp_path, lost=("db3-1", "db5-2"), removed=(("db3", 6.1),))
    assert (outcome.verdict, outcome.metrics["false_removals"], outcome.metrics["lost_writes"]) == ("FAIL", 1, 2)
    assert "db1 removed db3" in str(outcome.violations)


def test_write_acked_after_the_dump_is_not_reported_lost(tmp_path: Path) -> None:
    outcome = run(tmp_path, lost=("db5-2",), read_s=11)
    assert (outcome.verdict, outcome.metrics["lost_writes"]) == ("VACUOUS", 0)


@pytest.mark.parametrize("changes", [{"pause_s": 1.2}, {"count": 19}])
def test_short_pause_or_few_writes_are_inconclusive(tmp_path: Path, changes: dict) -> None:
    assert run(tmp_path, **changes).verdict == "VACUOUS"


@pytest.mark.parametrize(("removed_s", "verdict"), [(6.1, "FAIL"), (6.5, "VACUOUS"), (None, "VACUOUS")])
def test_short_timeout_without_a_timely_removal_is_inconclusive(
    tmp_path: Path, removed_s: float | None, verdict: str
) -> None:
    removed = () if removed_s is None else (("db3", removed_s),)
    assert run(tmp_path, removed=removed, changed={}).verdict == verdict
