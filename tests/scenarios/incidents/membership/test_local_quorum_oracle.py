"""Unit tests of the local-quorum-divergence oracle on synthetic records."""

from pathlib import Path

import pytest

from tests.scenarios.synthetic_runs import judged, run_dir

PARTITION = [
    {"step": 0, "do": "cut", "target": "db1 db2 db3 | db4 db5 db6", "mono_ns": 1_000},
    {"step": 0, "do": "cut", "target": "db1 db2 db3 | db4 db5 db6", "mono_ns": 9_000, "phase": "ended"},
]
KEYS = [f"k{number}" for number in range(150)]


def puts(keys: list[str]) -> list[dict]:
    return [
        {"index": i, "time": 2_000 + i, "type": kind, "f": "put", "value": {"key": key, "value": "x"}}
        for i, key in enumerate(keys, 1)
        for kind in ("invoke", "ok")
    ]


def build_dumps(
    eu: dict[str, tuple[int, str]], us: dict[str, tuple[int, str]], nodes: int = 6, from_ns: int = 10**11
) -> list[dict]:
    sides = [[[key, "v", *cell] for key, cell in side.items()] for side in (eu, us)]
    return [{"kind": "held", "node": f"db{i + 1}", "from_ns": from_ns, "cells": sides[i // 3]} for i in range(nodes)]


def run(root: Path, dumps: list[dict], keys: list[str] = KEYS, **toggles: str):
    records = {"faults": PARTITION, "history_weu": puts(keys), "history_wus": puts(keys), "ledger_auditor": dumps}
    return judged(run_dir(root, "local-quorum-divergence", "broken", toggles, [], **records))


def test_key_whose_newest_cell_differs_is_diverged(tmp_path: Path) -> None:
    outcome = run(tmp_path, build_dumps({"a": (5, "x"), "b": (5, "x"), "c": (5, "x")}, {"a": (5, "x"), "b": (6, "y")}))
    assert (outcome.verdict, outcome.violations.count) == ("FAIL", 2)
    assert "b: x in eu, y in us" in str(outcome.violations)
    assert "c: x in eu, missing in us" in str(outcome.violations)


def test_lagging_replica_within_a_datacenter_is_not_divergence(tmp_path: Path) -> None:
    dumps = build_dumps({"a": (6, "y")}, {"a": (6, "y")})
    dumps[1]["cells"] = [["a", "v", 5, "x"]]
    assert run(tmp_path, dumps).verdict == "PASS"


def test_few_writes_during_the_partition_are_inconclusive(tmp_path: Path) -> None:
    assert run(tmp_path, build_dumps({}, {}), KEYS[:139]).verdict == "VACUOUS"


def test_missing_dump_is_inconclusive(tmp_path: Path) -> None:
    assert run(tmp_path, build_dumps({"a": (5, "x")}, {"a": (5, "x")}, nodes=5)).verdict == "VACUOUS"


@pytest.mark.parametrize("changes", [{"from_ns": 10**9}, {"nodes": 3}], ids=["written just now", "one side unread"])
def test_key_that_may_still_be_repaired_is_not_diverged(tmp_path: Path, changes: dict[str, int]) -> None:
    outcome = run(tmp_path, build_dumps(dict.fromkeys(KEYS, (5, "x")), {}, **changes))
    assert (outcome.verdict, outcome.violations.count) == ("VACUOUS", 0)


def test_metric_that_reported_nothing_does_not_confirm_the_fix(tmp_path: Path) -> None:
    assert run(tmp_path, build_dumps({}, {}), inconsistency_metric="on").verdict == "VACUOUS"
