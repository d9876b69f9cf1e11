"""Ring store properties under random faults, and a check that each injected bug violates one.

Bugs without a policy setting are patched in by `mistakes`. Some bugs have dedicated tests instead: resurrected data
and reordered hints in `test_course`, removal by a minority and convictions after a local pause in `test_topology`, and
coordinators with a stale ring in `test_change`.
"""

from collections.abc import Callable
from typing import Any

import msgspec
import pytest

from cluster.core.policy import RingstorePolicy
from tests.cluster.core.ringstore import injected_bugs
from tests.cluster.core.ringstore.chaos import Chaos, Outcome
from tests.marks import slow_except

pytestmark = pytest.mark.exhaustive

POLICY = RingstorePolicy(repair_every_us=2_000_000)
REMOVES = msgspec.structs.replace(POLICY, removal_on_suspicion=True)
THREE: dict[str, Any] = {}
FIVE: dict[str, Any] = {"nodes": 5}
CROWDED: dict[str, Any] = {"nodes": 5, "keys": 2, "slow_disks": True}
PIECE = 50


def holds(seeds: range, policy: RingstorePolicy, how: dict[str, Any]) -> None:
    """Check every seed, and that the runs included reads, writes and, with removals, rejoins."""
    reads = acknowledged = came_back = 0
    for seed in seeds:
        chaos = Chaos(seed, policy, **how)
        outcome = chaos.run()
        assert outcome == Outcome(outcome.reads, outcome.acknowledged), seed
        reads, acknowledged = reads + outcome.reads, acknowledged + outcome.acknowledged
        came_back += len(chaos.world.traced("joined"))
    assert min(reads, acknowledged) > 50 * len(seeds)
    assert came_back >= len(seeds) * policy.removal_on_suspicion


@pytest.mark.parametrize("seeds", slow_except([2, 12], [2]))
def test_quorums_overlap_and_replicas_converge(seeds: int) -> None:
    holds(range(seeds), POLICY, THREE)


@pytest.mark.parametrize("seeds", slow_except([2, 12], [2]))
def test_quorums_overlap_while_members_are_removed_and_rejoin(seeds: int) -> None:
    holds(range(seeds), REMOVES, FIVE)


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("first", range(0, 350, PIECE))
@pytest.mark.parametrize(
    ("policy", "how"), [(POLICY, THREE), (REMOVES, FIVE), (REMOVES, CROWDED)], ids=["three", "removals", "crowded"]
)
def test_a_thousand_seeds(policy: RingstorePolicy, how: dict[str, Any], first: int) -> None:
    holds(range(first, first + PIECE), policy, how)


# ---- injected bugs ---------------------------------------------------------------------------------------------------


def removed_alive(chaos: Chaos) -> int:
    """Count the members that were removed while their process was running or paused."""
    running, count = set(), 0
    for _, node, event, fields in chaos.world.traces:
        if event in ("started", "killed"):
            (running.add if event == "started" else running.discard)(node)
        count += event == "removing" and fields["of"] in running
    return count


class InjectedBug(msgspec.Struct):
    """An injected bug. `shows` is positive when it is detected. The search starts at the known good seed `first`."""

    shows: Callable[[Chaos], int]
    policy: RingstorePolicy = POLICY
    how: dict[str, Any] = {}  # arguments of `Chaos`
    plant: Callable[[pytest.MonkeyPatch], None] | None = None
    first: int = 0


def but(policy: RingstorePolicy = POLICY, **changes: Any) -> RingstorePolicy:
    return msgspec.structs.replace(policy, **changes)


INJECTED_BUGS = {
    "consistency level ONE": InjectedBug(lambda c: c.outcome.stale, how={"levels": ("ONE", "ONE")}),
    "ack before fsync": InjectedBug(lambda c: c.outcome.lost, but(ack_before_fsync=True), {"slow_disks": True}),
    "coordinator timestamps": InjectedBug(lambda c: c.outcome.stale, but(coordinator_stamps=True), first=19),
    "new timestamp on retry": InjectedBug(lambda c: c.outcome.backwards, how={"restamp": True, "keys": 2}, first=9),
    "repair with new timestamps": InjectedBug(lambda c: c.outcome.invented, but(repair_with_new_stamps=True)),
    "no read repair": InjectedBug(lambda c: c.outcome.backwards, but(read_repair="off"), first=13),
    "neither hints nor anti-entropy": InjectedBug(lambda c: c.outcome.apart, but(hints="off", repair_every_us=0)),
    "removed on suspicion": InjectedBug(removed_alive, REMOVES, FIVE),
    "removal before streaming": InjectedBug(
        lambda c: c.outcome.stale, REMOVES, FIVE, plant=injected_bugs.removes_at_once, first=12
    ),
    "serves before streaming ends": InjectedBug(
        lambda c: c.outcome.stale, REMOVES, FIVE, plant=injected_bugs.serves_before_it_is_filled, first=4
    ),
    "reads leave out pending replicas": InjectedBug(
        lambda c: c.outcome.backwards,
        REMOVES,
        CROWDED,
        plant=injected_bugs.answers_before_pending_replicas_know,
        first=9,
    ),
    "writes skip pending replicas": InjectedBug(
        lambda c: c.outcome.stale, REMOVES, CROWDED, plant=injected_bugs.writes_to_natural_replicas_only, first=9
    ),
}


@pytest.mark.parametrize("name", INJECTED_BUGS)
def test_each_injected_bug_is_detected(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    mistake = INJECTED_BUGS[name]
    if mistake.plant is not None:
        mistake.plant(monkeypatch)
    for seed in range(mistake.first, mistake.first + 60):
        chaos = Chaos(seed, mistake.policy, **mistake.how)
        chaos.run()
        if mistake.shows(chaos):
            return
    pytest.fail("no seed exposed the bug")
