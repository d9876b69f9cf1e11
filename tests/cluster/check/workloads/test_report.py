"""A witness that shortens a long value keeps the part that proves the anomaly."""

import pytest

from cluster.check.workloads.registry import check_workload
from cluster.check.workloads.report import explain_anomaly
from tests.cluster.check.workloads.notation import Call, build_history
from tests.cluster.check.workloads.test_offsets import poll, send

PAIRS = [(offset, f"m{offset}") for offset in range(80)]
SENDS = [send(*pair) for pair in PAIRS]
WITH_STRANGER = [*range(40), 777, *range(40, 80)]
APPENDS = [Call("txn", [["append", 1, each]], [["append", 1, each]]) for each in range(80)]


@pytest.mark.parametrize(
    ("workload", "calls", "proof"),
    [
        ("kafka", [*SENDS, poll(*PAIRS[:40], *PAIRS[41:])], '[39, "m39"], [41, "m41"]'),
        ("kafka", [*SENDS, poll(*PAIRS[:41], *PAIRS[30:])], '[40, "m40"], [30, "m30"]'),
        ("kafka", [*SENDS[:40], *SENDS[41:], poll(*PAIRS)], '[40, "m40"]'),
        ("g-set", [*(Call("add", each) for each in range(80)), Call("read", None, WITH_STRANGER)], "39, 777"),
        ("txn-list-append", [*APPENDS, Call("txn", [["r", 1, None]], [["r", 1, WITH_STRANGER]])], "39, 777"),
    ],
)
def test_shortened_value_keeps_the_proof(workload, calls, proof):
    result = check_workload(workload, build_history(calls))
    rows = [explain_anomaly(anomaly)[-1] for anomaly in result.anomalies]
    assert rows
    assert all(proof in row and "..." in row for row in rows), rows
