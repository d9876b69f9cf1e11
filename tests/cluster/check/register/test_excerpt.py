"""Leaving operations out of a linearizable history must not create a violation."""

import random
from typing import Any

import pytest

from cluster.check.formats import read
from cluster.check.history_checker import HistoryResult, check_history
from cluster.check.operations import Operation, build_operations
from cluster.check.register.excerpt import BudgetedChecker, build_excerpt
from cluster.check.register.witness import build_witness
from tests.cluster.check import objects
from tests.cluster.check.objects import Record, Store

pytestmark = pytest.mark.exhaustive


def check_key(records: list[Record]) -> tuple[HistoryResult, list[Operation]]:
    operations = build_operations(read(objects.text(records)))
    (key_operations,) = operations.by_key.values()
    return check_history(operations), key_operations


def sequential(*operations: tuple[str, Any, str]) -> list[Record]:
    """Build a history without overlaps from (f, value, outcome) tuples."""
    return [
        {"type": kind, "process": process, "f": f, "value": value}
        for process, (f, value, outcome) in enumerate(operations)
        for kind in ("invoke", outcome)
    ]


@pytest.mark.parametrize(
    "records",
    [
        sequential(("append", 9, "info"), ("put", [1], "ok"), ("get", [1, 9], "ok")),
        sequential(("put", "x", "info"), ("put", "a", "ok"), ("append", "b", "ok"), ("get", "xb", "ok")),
    ],
    ids=["append at the end of a list", "write that is appended to"],
)
def test_excerpt_keeps_an_observed_indeterminate_mutation(records: list[Record]) -> None:
    result, operations = check_key(records)
    assert result.verdict == "linearizable"
    excerpt = build_excerpt(operations, 1, (None,))
    assert excerpt.omitted_writes == 0
    assert BudgetedChecker(has_appends=True).is_linearizable(excerpt) is True


@pytest.mark.parametrize("empty", ["", []], ids=["string", "list"])
def test_excerpts_of_a_linearizable_append_history_are_linearizable(empty: Any) -> None:
    for seed in range(100):
        result, operations = check_key(Store(random.Random(seed), empty, lies=0).run(12, 3, unknown=0.3))
        assert result.verdict != "not-linearizable"
        for start in range(len(operations)):
            excerpt = build_excerpt(operations, start, (None,))
            assert BudgetedChecker(has_appends=True).is_linearizable(excerpt) is not False, (seed, start)


def test_witness_on_a_key_with_appends_keeps_the_observed_write() -> None:
    result, operations = check_key(sequential(("put", "a", "ok"), ("append", "b", "ok"), ("get", "a", "ok")))
    witness = build_witness(result.findings[0], operations)
    assert [shown.operation.name for shown in witness.operations] == ["put", "append", "get"]
