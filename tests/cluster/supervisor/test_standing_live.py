"""Standing still costs a real cluster nothing: no election, no gap, no suspicion, and no client gives up."""

from __future__ import annotations

import pytest

from cluster.core.policy import Policy
from cluster.core.types import SECOND
from cluster.supervisor.profiles import PROFILES
from cluster.telemetry.control import LabSpec
from cluster.telemetry.events import ClockGap, RoleTaken, Verdict
from cluster.telemetry.roster import leader_of
from tests.cluster.supervisor.labs import Labs
from tui.select.drawing.signs import states_of

pytestmark = pytest.mark.processes

# A second of silence is noticed by every part of it, and less than that is a busy machine.
STEADY = Policy(raft=PROFILES["lan"].raft, detect=PROFILES["wan"].detect, freeze_gap_us=SECOND)


@pytest.mark.parametrize("cut", ["", "cut followers.1,followers.2 | rest"], ids=["under load", "under a cut"])
async def test_going_on_is_no_fault(labs: Labs, cut: str) -> None:
    lab = await labs.open(LabSpec(nodes=5, seed=11, workload_rate=200, policy=STEADY))
    if cut:
        await lab.order(cut)
        await lab.until(
            lambda view: sum(verdict.convicted for verdict in view.verdicts) >= 12
        )  # each of both sides, of the other
    await lab.until(lambda view: view.ops and view.ops.ok > 100)
    before = len(lab.heard)
    await lab.order("freeze")
    stood = await lab.until(lambda view: view.stood_us > 4 * SECOND)
    assert stood.ops
    await lab.order("thaw")
    ok = stood.ops.ok
    after = await lab.until(lambda view: view.ops and view.ops.ok > ok + 200)
    happened = [event for event in lab.heard[before:] if isinstance(event, ClockGap | RoleTaken | Verdict)]
    assert happened == []
    assert after.ops
    assert after.ops.unknown == stood.ops.unknown
    assert after.ops.unavailable_us - stood.ops.unavailable_us < SECOND
    assert {light.state for light in after.lights.values()} == {"ok"}


async def test_two_leaders_stand_for_as_long_as_one_likes(labs: Labs) -> None:
    lab = await labs.open(LabSpec(nodes=5, seed=13, policy=STEADY))
    old = leader_of(lab.view)
    await lab.order("to role leader")
    await lab.order("cut leader,followers.1 | rest")
    view = await lab.until(lambda view: view.stood_us > SECOND)
    new = leader_of(view)
    assert new != old
    assert new is not None
    leader = view.nodes[new].state
    assert leader is not None
    assert len(leader.progress) == 4, "it has told what it knows of the others, though it has led for a moment only"
    assert {node: state for node, state in states_of(view).items() if state in ("leader", "stale")} == {
        new: "leader",
        old: "stale",
    }
    before = len(lab.heard)
    await lab.order("thaw")
    await lab.until(lambda view: old not in [node for node, state in states_of(view).items() if state == "stale"])
    assert [event.role for event in lab.heard[before:] if isinstance(event, RoleTaken) and event.node == old][:1] == [
        "follower"
    ]
    assert not [event for event in lab.heard if isinstance(event, ClockGap)]


async def test_a_pause_that_outlasts_it_is_still_noticed(labs: Labs) -> None:
    lab = await labs.open(LabSpec(nodes=3, seed=12, policy=STEADY))
    await lab.order("pause n1 2s")
    await lab.order("freeze")
    await lab.until(lambda view: view.stood_us > 2.5 * SECOND)
    await lab.order("thaw")
    await lab.until(lambda view: view.nodes["n1"].process == "up" and lab.all_of(ClockGap))
    (gap,) = lab.all_of(ClockGap)
    assert gap.node == "n1"
    assert 1.5 * SECOND < gap.gap_us < 3 * SECOND, "the two seconds of the pause, and not what all have stood"
