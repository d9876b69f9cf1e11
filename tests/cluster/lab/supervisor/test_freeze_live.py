"""Freezing a live cluster causes no election, clock gap, suspicion or client timeout."""

import pytest
from msgspec.structs import replace

from cluster.core.policy import Policy
from cluster.core.types import SECOND
from cluster.lab.supervisor.profiles import PROFILES
from cluster.telemetry.events import ClockGap, FreezeChanged, RoleReported, SuspicionChanged
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.specs import LabSpec
from tests.cluster.lab.supervisor.labs import Labs, Listener
from tui.widgets.drawing.node_glyphs import display_states

pytestmark = pytest.mark.processes

# Every component notices one second of silence. Shorter delays can come from a busy machine.
STEADY = Policy(raft=PROFILES["lan"].raft, detect=PROFILES["wan"].detect, freeze_gap_us=SECOND)


def assert_no_gap_includes_the_freeze(lab: Listener) -> None:
    """Assert that each clock gap since the freeze began after the thaw, as a stall of the host does."""
    frozen_us, thawed_us = (event.at_us for event in lab.all_of(FreezeChanged)[-2:])
    for gap in lab.all_of(ClockGap):
        if gap.at_us > frozen_us:
            # The node last read its clock less than `freeze_gap_us` before the freeze.
            assert gap.gap_us < gap.at_us - thawed_us + STEADY.freeze_gap_us


@pytest.mark.parametrize(
    "cut",
    [pytest.param("", marks=pytest.mark.slow), "cut followers.1,followers.2 | rest"],
    ids=["under load", "under a cut"],
)
@pytest.mark.exhaustive
async def test_freeze_and_thaw_do_not_disturb_the_cluster(labs: Labs, cut: str) -> None:
    lab = await labs.open(LabSpec(nodes=5, seed=11, workload_rate=200, policy=STEADY))
    if cut:
        await lab.order(cut)
        # Each node convicts every node on the other side of the partition.
        await lab.until(lambda view: sum(verdict.is_suspected for verdict in view.verdicts) >= 12)
    running = await lab.until(lambda view: view.ops and view.ops.ok > 100)
    assert running.ops
    before = len(lab.heard)
    await lab.order("freeze")
    stood = await lab.until(lambda view: view.freeze_duration_us > 4 * SECOND)
    assert stood.ops
    await lab.order("thaw")
    ok = stood.ops.ok
    after = await lab.until(lambda view: view.ops and view.ops.ok > ok + 200)
    assert {light.state for light in after.checks.values()} == {"ok"}
    assert_no_gap_includes_the_freeze(lab)
    if any(isinstance(event, ClockGap) for event in lab.heard[before:]):
        return  # the host stalled for over a second, which rightly causes elections and timeouts
    happened = [event for event in lab.heard[before:] if isinstance(event, RoleReported | SuspicionChanged)]
    assert happened == []
    assert after.ops
    assert after.ops.unknown == stood.ops.unknown
    # The freeze would be one long gap. `unavailable_us` also sums the short ones, which a busy machine causes.
    assert after.ops.longest_gap_us <= max(running.ops.longest_gap_us, SECOND)


@pytest.mark.exhaustive
async def test_freeze_on_election_shows_the_stale_and_the_new_leader(labs: Labs) -> None:
    # With CheckQuorum, the old leader would step down first whenever the election takes a second round.
    policy = replace(STEADY, raft=replace(STEADY.raft, check_quorum=False))
    lab = await labs.open(LabSpec(nodes=5, seed=13, policy=policy))
    old = find_running_leader(lab.view)
    await lab.order("to role leader")
    await lab.order("cut leader,followers.1 | rest")
    view = await lab.until(lambda view: view.freeze_duration_us > 2 * SECOND)
    new = find_running_leader(view)
    assert new != old
    assert new is not None
    leader = view.nodes[new].state
    assert leader is not None
    assert len(leader.progress) == 4, "the new leader reported its followers' progress before the freeze"
    assert {node: state for node, state in display_states(view).items() if state in ("leader", "stale")} == {
        new: "leader",
        old: "stale",
    }
    before = len(lab.heard)
    await lab.order("thaw")
    await lab.order("heal")
    await lab.until(lambda view: old not in [node for node, state in display_states(view).items() if state == "stale"])
    assert [event.role for event in lab.heard[before:] if isinstance(event, RoleReported) and event.node == old][
        :1
    ] == ["follower"]
    assert_no_gap_includes_the_freeze(lab)


@pytest.mark.exhaustive
async def test_clock_gap_of_a_pause_excludes_the_frozen_time(labs: Labs) -> None:
    lab = await labs.open(LabSpec(nodes=3, seed=12, policy=STEADY))
    running_us = (await lab.until(lambda view: view.nodes["n1"].state)).nodes["n1"].state.at_us
    await lab.order("pause n1 1h")
    await lab.until(lambda view: view.nodes["n1"].process == "paused")
    await lab.order("freeze")
    await lab.until(lambda view: view.freeze_duration_us > 2.5 * SECOND)
    thawed_us = (await lab.order("thaw")).at_us
    await lab.until(lambda view: view.now_us > thawed_us + 1.5 * SECOND)
    await lab.order("resume n1")

    def gaps() -> list[ClockGap]:
        return [gap for gap in lab.all_of(ClockGap) if gap.node == "n1" and gap.at_us > thawed_us]

    await lab.until(lambda _: gaps())
    gap = gaps()[0]
    unfrozen_us = gap.at_us - running_us - 2.5 * SECOND
    # The node last read its clock less than `freeze_gap_us` before it reported its state.
    assert 1.5 * SECOND < gap.gap_us < unfrozen_us + STEADY.freeze_gap_us, "the pause, without the frozen time"
