"""A witness is small, proves the violation by itself, and lists the values that each read could have seen."""

import random

import pytest
from msgspec.structs import replace

from cluster.check.formats import read
from cluster.check.history_checker import check_history
from cluster.check.operations import Operation, build_operations
from cluster.check.register.excerpt import BudgetedChecker
from cluster.check.register.linearization_graph import LinearizationGraph, LinearizationSearch
from cluster.check.register.witness import Witness, build_witness
from tests.cluster.check import objects
from tests.cluster.check.histories import CorrectRegisters, history, random_history
from tests.cluster.check.objects import Store
from tests.cluster.check.test_history_checker import PUT_APPEND_GET, entries
from tests.marks import slow_except

pytestmark = pytest.mark.exhaustive


def first_witness(operations_of: object) -> Witness | None:
    operations = build_operations(operations_of)  # type: ignore[arg-type]
    found = check_history(operations).findings
    return build_witness(found[0], operations.by_key[found[0].key]) if found else None


def words(operation: Operation) -> str:
    expect = f"{operation.expect} → " if operation.f == "cas" else ""
    return f"{operation.f} {expect}{operation.value} at {operation.node}"


def test_stale_read_witness_has_two_operations() -> None:
    found = first_witness(
        entries(
            history("""
        1 invoke w a
        1 ok     w a
        4 invoke w c
        5 invoke r
        2 invoke w b
        4 ok     w c
        2 ok     w b
        5 ok     r c
        1 invoke r
        1 ok     r b
        6 invoke w open
        3 invoke r
        3 ok     r a
    """)
        )
    )
    assert found is not None
    assert [words(shown.operation) for shown in found.operations] == ['write "b" at n3', 'read "a" at n1']
    assert (found.key, found.value_before, found.omitted_count) == ('"x"', '"a"', 5)
    culprit = found.operations[-1]
    assert (culprit.is_culprit, culprit.possible_values) == (True, ('"b"', '"open"'))
    assert culprit.operation.node == "n1"


def test_witness_includes_a_failed_write_that_was_observed() -> None:
    found = first_witness(entries(history("1 invoke w a\n2 invoke r\n2 ok r a\n1 fail w a")))
    assert found is not None
    assert [(shown.operation.outcome, shown.is_culprit) for shown in found.operations] == [
        ("fail", True),
        ("ok", False),
    ]


def test_witness_starts_from_a_possible_value() -> None:
    """Only a later read determines the order of the first two writes."""
    found = first_witness(
        entries(
            history("""
        0 invoke w a
        1 invoke r
        2 invoke w b
        0 ok     w a
        1 ok     r a
        2 ok     w b
        0 invoke r
        0 ok     r b
        1 invoke w c
        1 ok     w c
        2 invoke r
        2 ok     r b
    """)
        )
    )
    assert found is not None
    assert (found.value_before, [words(shown.operation) for shown in found.operations]) == (
        '"b"',
        ['write "c" at n2', 'read "b" at n3'],
    )
    assert found.reason is not None
    assert (found.reason.kind, found.reason.operation) == ("overwritten", found.operations[0].operation)


REASONS = {
    "unwritten": "1 invoke r\n1 ok r z",
    "failed": "1 invoke r\n2 invoke w z\n2 fail w z\n1 ok r z",
    "later": "1 invoke r\n1 ok r z\n2 invoke w z\n2 ok w z",
    "overwritten": "1 invoke w z\n1 ok w z\n1 invoke w b\n1 ok w b\n1 invoke r\n1 ok r z",
}


@pytest.mark.parametrize("kind", REASONS)
def test_witness_states_its_reason(kind: str) -> None:
    found = first_witness(entries(history(REASONS[kind])))
    assert found is not None
    assert found.reason is not None
    assert (found.reason.kind, found.reason.value) == (kind, '"z"')
    shown = [entry.operation for entry in found.operations]
    assert (found.reason.operation in shown) == (kind in ("failed", "overwritten"))


def proves(found: Witness) -> bool:
    """Return whether the operations shown are non-linearizable by themselves."""
    shown = [entry.operation for entry in found.operations if entry.operation.outcome != "fail"]
    return LinearizationSearch(LinearizationGraph(shown), found.value_before).advance(100_000) is False


@pytest.mark.parametrize("seeds", [100, pytest.param(400, marks=pytest.mark.slow)])
def test_witness_is_non_linearizable_by_itself(seeds: int) -> None:
    sizes = []
    for seed in range(seeds):
        rng = random.Random(seed)
        lines = random_history(rng, 30, rng.randrange(3, 7), list("abc")[: rng.randrange(1, 4)])
        found = first_witness(entries(lines))
        if found is not None:
            assert proves(found), seed
            culprit = next(entry for entry in found.operations if entry.is_culprit).operation
            possible_values = next(entry.possible_values for entry in found.operations if entry.is_culprit)
            assert (
                possible_values is None
                or (culprit.value if culprit.f == "read" else culprit.expect) not in possible_values
            ), seed
            sizes.append(len(found.operations))
    assert len(sizes) > seeds // 2
    assert sum(sizes) / len(sizes) < 4


@pytest.mark.parametrize("clients", [5, 20])
def test_witness_from_a_long_history_is_small(clients: int) -> None:
    lines = CorrectRegisters(3, clients, 1).run(2_000)
    middle = next(n for n, line in enumerate(lines) if n > 2_500 and line.kind == "ok" and line.f == "read")
    old = next(line.value for line in lines if line.kind == "ok" and line.f == "write")
    lines[middle] = type(lines[middle])(
        lines[middle].process, "ok", "read", lines[middle].key, old, lines[middle].at_us, "n9"
    )
    found = first_witness(entries(lines))
    assert found is not None
    assert proves(found)
    assert len(found.operations) <= 4
    assert found.operations[-1].operation.node == "n9"


@pytest.mark.parametrize("seed", range(8))
def test_witness_is_proven_among_many_unknown_outcomes(seed):
    lines = CorrectRegisters(seed, 5, 1, unknown=0.3).run(300)
    reads = [n for n, line in enumerate(lines) if line.kind == "ok" and line.f == "read"]
    lines[reads[-1]] = replace(lines[reads[-1]], value=lines[reads[-20]].value)
    found = first_witness(entries(lines))
    assert (found.is_proven, proves(found)) == (True, True)


@pytest.mark.parametrize("operations", slow_except([100, 600], [100]))
def test_witness_of_an_append_history_is_small(operations: int) -> None:
    records = Store(random.Random(1), "", 0, PUT_APPEND_GET, repeats=0).run(operations, 10, unknown=0.0)
    gets = [n for n, r in enumerate(records) if r["type"] == "ok" and r["f"] == "get" and r["value"]]
    records[gets[-1]] = {**records[gets[-1]], "value": records[gets[3]]["value"]}
    found = first_witness(read(objects.text(records)))
    assert found is not None
    assert proves(found)
    assert len(found.operations) <= 8


def test_cost_is_independent_of_history_length(monkeypatch: pytest.MonkeyPatch) -> None:
    looked: list[int] = []
    explained = BudgetedChecker.is_linearizable
    monkeypatch.setattr(
        BudgetedChecker,
        "is_linearizable",
        lambda self, part: looked.append(len(part.operations)) or explained(self, part),
    )
    work = []
    for operations in (1_000, 10_000):
        looked.clear()
        lines = CorrectRegisters(3, 8, 1, unknown=0.02).run(operations)
        reads = [n for n, line in enumerate(lines) if n > 1.9 * operations and line.kind == "ok" and line.f == "read"]
        old = next(line.value for line in lines if line.kind == "ok" and line.f == "write")
        lines[reads[0]] = type(lines[0])(lines[reads[0]].process, "ok", "read", lines[reads[0]].key, old, 0, "n9")
        found = first_witness(entries(lines))
        assert found is not None
        assert (found.is_proven, proves(found)) == (True, True)
        assert len(found.operations) <= 4
        work.append(sum(looked))
    assert work[1] < 2 * work[0] + 1_000, work
