"""The fast test for distinct values agrees with the brute-force checker."""

import random

import pytest

from cluster.check.operations import build_operations
from cluster.check.register import distinct_values
from cluster.check.register.distinct_values import prove_linearizable
from cluster.telemetry.history.history_line import HistoryLine
from tests.cluster.check import histories
from tests.cluster.check.histories import CorrectRegisters, random_history, with_distinct_writes
from tests.cluster.check.test_history_checker import check_lines, entries
from tests.marks import interpreted


def looked(lines: list[HistoryLine]) -> bool:
    (operations,) = build_operations(entries(lines)).by_key.values()
    return prove_linearizable(operations, None)


def drawn(seed: int) -> list[HistoryLine]:
    rng = random.Random(seed)
    return with_distinct_writes(rng, random_history(rng, rng.randrange(2, 9), rng.randrange(2, 5), ["a"]))


@pytest.mark.exhaustive
@pytest.mark.parametrize("seeds", [1_000, pytest.param(4_000, marks=pytest.mark.slow)])
def test_fast_path_matches_brute_force(seeds: int) -> None:
    explained = 0
    for seed in range(seeds):
        lines = drawn(seed)
        truth = histories.linearizable(lines)
        explained += truth
        assert looked(lines) == truth, seed
    assert seeds // 5 < explained < seeds * 4 // 5, "both verdicts occur"


@interpreted
@pytest.mark.parametrize(
    ("broken", "planted"),
    [("_can_be_ordered", lambda blocks: True), ("_merge_spans", lambda spans: min(spans))],
    ids=["any order of blocks", "any order within a block"],
)
def test_bug_in_the_fast_path_is_detected(broken: str, planted: object, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(distinct_values, broken, planted)
    assert any(looked(lines) != histories.linearizable(lines) for lines in map(drawn, range(1_000)))


def test_fast_path_declines_duplicate_values() -> None:
    lines = histories.history("1 invoke w a\n1 ok w a\n2 invoke w a\n2 ok w a\n1 invoke r\n1 ok r a")
    assert not looked(lines)
    assert check_lines(lines).verdict == "linearizable"


def test_long_history_costs_one_step_per_operation() -> None:
    lines = CorrectRegisters(seed=3, clients=12, keys=1, unknown=0.05).run(2_000)
    judgement = check_lines(lines)
    assert (judgement.verdict, judgement.steps) == ("linearizable", sum(line.kind == "invoke" for line in lines))
