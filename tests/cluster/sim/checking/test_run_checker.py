"""The run checker retires only keys that clients no longer use, and checks each completely before retiring it."""

import pytest

from cluster.check.register import register
from cluster.sim.checking.run_checker import HOT_KEYS_KEPT, RunChecker, ViolationFound
from cluster.sim.setup import Setup
from cluster.sim.world import World
from cluster.telemetry.history.history_line import HistoryLine
from tests.cluster.check.histories import history

# A history with an indeterminate write, and too much concurrency to track all linearizations under low limits.
CROWD = (
    "1 invoke w a\n2 invoke w b\n3 invoke c a d\n1 info w a\n2 ok w b\n"
    "5 invoke w e\n5 ok w e\n6 invoke w f\n6 ok w f\n3 fail c a d"
)
INDETERMINATE = "1 invoke w a\n1 ok w a\n2 invoke w b\n2 info w b"


def judge() -> RunChecker:
    return World(Setup(seed=0)).checker


def use(judge: RunChecker, key: str, story: str = INDETERMINATE) -> None:
    for line in history(story, key):
        judge.check_history_line(line)


def use_generations(judge: RunChecker, first: int, count: int) -> None:
    for key_generation in range(first, first + count):
        use(judge, f"{key_generation}/k0")


def test_old_keys_are_retired_despite_indeterminate_writes() -> None:
    checker = judge()
    use_generations(checker, 0, 10 * HOT_KEYS_KEPT)
    assert checker._checker.key_count == HOT_KEYS_KEPT
    assert checker._checker.checked == 2 * 10 * HOT_KEYS_KEPT


def test_key_with_an_open_operation_is_kept_and_checked() -> None:
    checker = judge()
    use(checker, "0/k0", f"{INDETERMINATE}\n7 invoke r")
    use_generations(checker, 1, 2 * HOT_KEYS_KEPT)
    assert "0/k0" in checker._checker._keys
    with pytest.raises(ViolationFound):
        checker.check_history_line(HistoryLine(7, "ok", "read", "0/k0", ("nonsense",), 9_000, "n1"))


def test_deferred_violation_is_found_when_its_key_is_retired(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(register, "HIGH_CONCURRENCY", -1)
    monkeypatch.setattr(register, "HIGH_CONCURRENCY_CONFIGS_MAX", 1)
    monkeypatch.setattr(register, "HIGH_CONCURRENCY_STEPS_MAX", 1)
    checker = judge()
    use(checker, "0/k0", f"{CROWD}\n4 invoke r\n4 ok r nonsense")
    with pytest.raises(ViolationFound, match="nonsense"):
        use_generations(checker, 1, HOT_KEYS_KEPT + 1)


def test_retired_key_cannot_be_reused() -> None:
    checker = judge()
    use_generations(checker, 0, 2 * HOT_KEYS_KEPT)
    with pytest.raises(AssertionError, match="was retired"):
        use(checker, "0/k0")


@pytest.mark.exhaustive
def test_long_run_with_faults_tracks_only_recent_keys() -> None:
    world = World(Setup(seed=0, fault_kinds=("crash", "cut"), clients=6, think_us=2_000))
    world.begin()
    world.run(200_000)
    assert world.checker.counters.unknown > 20, "some keys must have indeterminate writes"
    assert world.hot_keys.key_generation > 20
    assert world.checker._checker.key_count <= HOT_KEYS_KEPT
