"""The checker benchmark and its generated histories."""

import json

import pytest

from cluster.check.formats import read
from cluster.check.formats.entry import SkipReasons
from cluster.check.operations import build_operations
from cluster.check.workloads.loading import detect_workload, load_operations
from cluster.check.workloads.registry import check_workload
from cluster.telemetry.verdict import Verdict
from tui.tools.bench.histories import (
    APPEND_OPERATIONS,
    REGISTER_OPERATIONS,
    HistorySpec,
    generate_concurrent_history,
    generate_history,
)
from tui.tools.bench.suites import check
from tui.tools.bench.transactions import generate_single_cycle

pytestmark = pytest.mark.exhaustive

SMALL = (
    HistorySpec("small register", 200, 4, 5, REGISTER_OPERATIONS, unknown_probability=0.05),
    HistorySpec("small growing", 200, 4, 2, APPEND_OPERATIONS, unknown_probability=0.05),
)


@pytest.mark.parametrize("load", SMALL)
def test_history_has_requested_size_and_is_reproducible(load: HistorySpec) -> None:
    operations = build_operations(read(generate_history(load, 1)))
    assert (operations.count, len(operations.by_key)) == (load.operations, load.keys)
    assert generate_history(load, 1) == generate_history(load, 1) != generate_history(load, 2)
    assert any(o.outcome == "info" for own in operations.by_key.values() for o in own)


def test_concurrent_history_operations_all_overlap() -> None:
    (own,) = build_operations(read(generate_concurrent_history(20, 1))).by_key.values()
    assert max(o.invoked_at for o in own) < min(o.effective_by for o in own)


def test_report_has_original_and_corrupted_verdicts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(check, "HISTORY_SPECS", SMALL)
    monkeypatch.setattr(check, "OVERLAPPING_OPERATIONS", 20)
    report = check.measure(lambda line: None, rounds=2)
    assert json.loads(json.dumps(report.document)) == report.document
    assert len(report.document["histories"]) == 3
    assert all(row["verdicts"] == ["linearizable, not-linearizable"] for row in report.document["histories"].values())
    assert "linearizable, not-linearizable" in "\n".join(report.lines)


def test_long_history_is_checked_through_the_cli(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(check, "HISTORY_SPECS", SMALL[:1])
    monkeypatch.setattr(check, "OVERLAPPING_OPERATIONS", 20)
    report = check.measure(lambda line: None, rounds=1, long=500)
    assert [one["verdict"] for one in report.document["long"]] == ["linearizable", "not-linearizable"]
    assert all(0 < one["verdict_s"] <= one["whole_s"] and one["memory_mb"] > 10 for one in report.document["long"])


@pytest.mark.parametrize("label", check.TRANSACTION_WORKLOADS)
def test_transaction_history_has_the_intended_verdict(label: str) -> None:
    generate, model = check.TRANSACTION_WORKLOADS[label]
    operations = load_operations(read("".join(generate(500))), SkipReasons())
    result = check_workload(detect_workload(operations), operations, [model])
    is_faulty = label in ("list-append, stale reads", "list-append, one cycle", "rw-register, stale reads")
    assert (len(operations), result.verdict) == (500, Verdict.VIOLATION if is_faulty else Verdict.PASS)


def test_transactions_are_checked_through_the_cli(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(check, "HISTORY_SPECS", ())
    monkeypatch.setattr(check, "OVERLAPPING_OPERATIONS", 20)
    monkeypatch.setattr(check, "TRANSACTION_WORKLOADS", {"ring": (generate_single_cycle, "serializable")})
    monkeypatch.setattr(check, "TARGET_TRANSACTIONS", 100)
    report = check.measure(lambda line: None, rounds=1, transactions=100)
    measured = [(one["transactions"], one["verdict"]) for one in report.document["transactions"]["ring"]]
    assert measured == [(10, "invalid"), (100, "invalid")]
    assert len(report.targets) == 4
