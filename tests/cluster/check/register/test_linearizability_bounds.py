"""Limits of the online checker: lost reads, hard keys, too many keys, retired keys, memory and cost."""

import random

import pytest

from cluster.check.live_checker import LiveChecker, check
from cluster.check.register import register
from cluster.check.register.bounds import Bounds
from cluster.core.types import SECOND
from cluster.telemetry.history.history_line import HistoryLine
from tests.cluster.check.histories import CorrectRegisters, concurrent_history, history

CROWD = (
    "1 invoke w a\n2 invoke w b\n3 invoke c a d\n1 info w a\n2 ok w b\n"
    "5 invoke w e\n5 ok w e\n6 invoke w f\n6 ok w f\n3 fail c a d"
)
STALE_READ = "1 invoke w a\n1 ok w a\n1 invoke w b\n1 ok w b\n2 invoke r\n2 ok r a"


def test_lost_read_does_not_block_checking_forever() -> None:
    stale = history("1 invoke w a\n1 ok w a\n9 invoke r\n2 invoke r\n2 ok r nonsense")
    checker = LiveChecker(Bounds(read_timeout_us=SECOND))
    assert [checker.feed(line) for line in stale] == [None] * 5
    late = HistoryLine(3, "invoke", "write", "x", ("z",), 3 * SECOND, "n1")
    assert checker.feed(late) is not None
    buffered = LiveChecker()
    for line in stale:
        buffered.feed(line)
    assert [violation.at_us for violation in buffered.finish()] == [5_000]


def test_lost_read_that_returns_late_makes_the_key_unknown() -> None:
    checker = LiveChecker(Bounds(read_timeout_us=SECOND))
    for line in history("9 invoke r\n1 invoke w a\n1 ok w a"):
        checker.feed(line)
    checker.feed(HistoryLine(2, "invoke", "write", "x", ("b",), 3 * SECOND, "n1"))
    checker.feed(HistoryLine(9, "ok", "read", "x", ("a",), 4 * SECOND, "n1"))
    assert checker.state == "unknown"
    assert "after the checker's timeout" in checker.evidence


def test_hard_key_is_unknown_and_does_not_hide_other_violations() -> None:
    crowd = concurrent_history(random.Random(3), 40, (0.2, 0.2, 0.6), list("ab"))
    checker = LiveChecker(Bounds(buffered_records_max=30))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(register, "HIGH_CONCURRENCY", -1)
        patch.setattr(register, "HIGH_CONCURRENCY_CONFIGS_MAX", 1)
        patch.setattr(register, "HIGH_CONCURRENCY_STEPS_MAX", 1)
        for line in crowd:
            checker.feed(line)
        assert checker.state == "unknown"
        assert checker.violations == []
        assert list(checker.unknown) == ["x"]
        for line in history(STALE_READ, key="y"):
            checker.feed(line)
    assert checker.state == "violated"
    assert checker.violations[0].key == "y"


def test_keys_beyond_the_limit_are_unknown() -> None:
    checker = LiveChecker(Bounds(keys_max=2))
    for key in ("a", "b", "c"):
        for line in history("1 invoke w v\n1 ok w v", key):
            checker.feed(line)
    assert (checker.key_count, checker.state) == (2, "unknown")


def test_retired_key_is_restored_with_its_value() -> None:
    checker = LiveChecker()
    for line in history("1 invoke w a\n1 ok w a"):
        checker.feed(line)
    checker.compact_key("x")
    assert (checker.key_count, checker.checked) == (0, 1)
    for line in history("1 invoke r\n1 ok r a"):
        assert checker.feed(line) is None
    checker.compact_key("x")
    assert [checker.feed(line) is None for line in history("1 invoke r\n1 ok r -")] == [True, False]


@pytest.mark.parametrize("open_end", ["1 invoke w b", "1 invoke w b\n1 info w b", "1 invoke r"])
def test_unsettled_key_is_not_retired(open_end: str) -> None:
    checker = LiveChecker()
    for line in history(f"1 invoke w a\n1 ok w a\n{open_end}"):
        checker.feed(line)
    checker.compact_key("x")
    assert checker.key_count == 1


def test_evicted_retired_key_is_unknown() -> None:
    checker = LiveChecker(Bounds(compacted_keys_max=1))
    for key in ("a", "b"):
        for line in history("1 invoke w v\n1 ok w v", key):
            checker.feed(line)
        checker.compact_key(key)
    for line in history("1 invoke r\n1 ok r v", "a"):
        assert checker.feed(line) is None, "its value was forgotten: a false alarm would be worse"
    assert checker.state == "unknown"


def test_forgotten_key_is_freed_despite_an_indeterminate_write() -> None:
    checker = LiveChecker()
    for line in history("1 invoke w a\n1 ok w a\n2 invoke w b\n2 info w b"):
        checker.feed(line)
    assert checker.is_idle("x")
    assert checker.finish_key("x") is None
    assert (checker.key_count, checker.checked, checker.state) == (0, 2, "ok")


def test_key_with_a_pending_operation_is_not_idle() -> None:
    checker = LiveChecker()
    for line in history("1 invoke w a\n1 ok w a\n2 invoke w b"):
        checker.feed(line)
    assert not checker.is_idle("x")


def test_buffered_operations_are_checked_when_a_key_is_forgotten(monkeypatch: pytest.MonkeyPatch) -> None:
    """A burst with an indeterminate write, then a read of an unwritten value, stays buffered until the end."""
    monkeypatch.setattr(register, "HIGH_CONCURRENCY", -1)
    monkeypatch.setattr(register, "HIGH_CONCURRENCY_CONFIGS_MAX", 1)
    monkeypatch.setattr(register, "HIGH_CONCURRENCY_STEPS_MAX", 1)
    verdicts = []
    for answer in ("f", "nonsense"):
        checker = LiveChecker()
        lines = history(f"{CROWD}\n4 invoke r\n4 ok r {answer}")
        assert [checker.feed(line) for line in lines] == [None] * len(lines)
        verdicts.append(checker.finish_key("x"))
        assert checker.key_count == 0
    assert verdicts[0] is None
    assert verdicts[1] is not None
    assert "nonsense" in verdicts[1].evidence


def test_memory_stays_bounded_over_a_long_history() -> None:
    checker = LiveChecker()
    for line in CorrectRegisters(3, 4, 2).run(4_000):
        checker.feed(line)
    histories = checker._keys.values()
    assert all(
        len(key.buffered) < 50 and len(key._recent.operations) <= 64 and len(key.tracker.configs) < 50
        for key in histories
    )


@pytest.mark.parametrize("shares", [(1, 1, 0), (1, 1, 1), (2, 1, 4)])
@pytest.mark.parametrize("values", [[], list("01234")], ids=["unique", "few"])
@pytest.mark.parametrize("seeds", [1, pytest.param(5, marks=pytest.mark.slow)])
def test_150_concurrent_operations_take_few_steps(
    shares: tuple[float, float, float], values: list[str], seeds: int
) -> None:
    """Measured: at most 8,726 steps of about 1 µs each, although 150 operations have 10^262 orders."""
    for seed in range(seeds):
        lines = concurrent_history(random.Random(seed), 150, shares, values)
        checker = check(lines)
        assert (checker.state, checker.steps < 10_000) == ("ok", True), f"seed {seed}: {checker.steps} steps"
        read = next(n for n, line in enumerate(lines) if line.kind == "ok" and line.f == "read")
        lines[read] = HistoryLine(lines[read].process, "ok", "read", "x", ("never written",), 1_000, "n1")
        checker = check(lines)
        assert (checker.state, checker.steps < 10_000) == ("violated", True), f"seed {seed}: {checker.steps} steps"


def test_four_clients_cost_one_step_per_operation() -> None:
    checker = check(CorrectRegisters(11, 4, 6, unknown=0.01).run(3_000))
    assert 0 < checker.steps < 3_000
