"""The transaction checkers agree with a brute-force reference on small generated histories."""

from collections import Counter
from itertools import pairwise
from random import Random

import pytest

from cluster.check.workloads.history import Operation
from cluster.check.workloads.result import Anomaly, Basis, Dependency
from cluster.telemetry.verdict import Verdict
from tests.cluster.check.workloads.notation import check
from tests.cluster.check.workloads.txn_reference import RULES, generate_transactions, is_consistent

pytestmark = pytest.mark.exhaustive


def values_in(operation: Operation | None, key: object, *, is_read: bool) -> list[object]:
    assert operation is not None
    steps = operation.result or operation.value
    return [value for name, accessed, value in steps if accessed == key and (name == "r") == is_read]


def read_lists(operation: Operation | None, key: object) -> list[list[object]]:
    """Return the results of the reads of a key. A register's value is a list of one element."""
    return [value if isinstance(value, list) else [value] for value in values_in(operation, key, is_read=True)]


def verify_dependency(edge: Dependency) -> None:
    """Verify from the operations alone what the report says about a dependency."""
    if edge.kind in ("realtime", "process"):
        assert edge.before.completed_at < edge.after.invoked_at
        assert edge.kind == "realtime" or edge.before.process == edge.after.process
        return
    for operation, role, value in ((edge.before, edge.kind[0], edge.earlier), (edge.after, edge.kind[1], edge.later)):
        if role == "w":
            assert value in values_in(operation, edge.key, is_read=False)
        else:
            assert value in [read[-1] for read in read_lists(operation, edge.key)]
    if edge.basis is Basis.LIST_ORDER:
        longest = max(read_lists(edge.evidence, edge.key), key=len)
        assert longest.index(edge.earlier) < longest.index(edge.later)
    elif edge.basis is Basis.NOT_IN_LIST:
        reads = read_lists(edge.evidence or edge.before, edge.key)
        assert any(edge.earlier in read and edge.later not in read for read in reads)
    elif edge.basis is Basis.READ_THEN_WRITE:
        assert [edge.earlier] in read_lists(edge.after, edge.key)
    elif edge.basis is Basis.REALTIME:
        assert edge.evidence is not None
        assert edge.evidence.completed_at < edge.after.invoked_at
        assert [edge.key, edge.earlier] in [step[1:] for step in edge.evidence.result]


def verify_cycle(anomaly: Anomaly) -> None:
    assert len({edge.before for edge in anomaly.cycle}) == len(anomaly.cycle) > 1
    for edge, following in pairwise([*anomaly.cycle, anomaly.cycle[0]]):
        assert edge.after is following.before
        assert edge.before.outcome != "fail"
        verify_dependency(edge)


def compare(workload: str, seeds: range) -> Counter[tuple[str, Verdict]]:
    has_lists = workload == "txn-list-append"
    verdicts: Counter[tuple[str, Verdict]] = Counter()
    for seed in seeds:
        operations = generate_transactions(Random(seed), has_lists)
        is_allowed = {model: is_consistent(operations, model, has_lists) for model in RULES}
        for model in (*RULES, "consistent-view"):
            result = check(workload, operations, model)
            verdicts[model, result.verdict] += 1
            is_accepted = result.verdict is not Verdict.VIOLATION
            if model == "consistent-view":  # the reference has no rules for it, but it lies between two models
                assert is_allowed["snapshot-isolation"] <= is_accepted <= is_allowed["cursor-stability"], seed
            else:
                assert is_accepted == is_allowed[model], (seed, model, result)
            for anomaly in result.anomalies:
                if anomaly.cycle:
                    verify_cycle(anomaly)
    return verdicts


@pytest.mark.parametrize("workload", ["txn-list-append", "txn-rw-register"])
@pytest.mark.parametrize("histories", [200, pytest.param(5_000, marks=pytest.mark.slow)])
def test_verdict_matches_the_reference(workload: str, histories: int) -> None:
    verdicts = compare(workload, range(histories))
    for model in RULES:
        assert verdicts[model, Verdict.PASS] > histories / 10
        assert verdicts[model, Verdict.VIOLATION] > histories / 100
        assert verdicts[model, Verdict.UNKNOWN] == 0
