"""The dashboard's view at a step, compared with the simulated nodes themselves and with `show`."""

from contextlib import closing
from functools import cache
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.detect.events import VerdictChanged
from cluster.core.types import MS
from cluster.debugger.built_in import step_views
from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.traces.turn_queries import reports_of
from cluster.lab.session.recorded_trace import load_recorded_run
from cluster.lab.session.recording import Recording
from cluster.sim.branches.branch import Branch
from cluster.sim.run import run
from cluster.sim.stepped_run import SteppedRun
from cluster.telemetry.node_reports.node_state import build_node_state
from cluster.telemetry.reducers.heartbeat_reports import peer_samples
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate
from tests.cluster.debugger.runs import PARTITIONED

pytestmark = pytest.mark.exhaustive

# n6 is no Raft member. Any setting selects the live gossip rate, at which these faults cause suspicions.
SETUP = replace(
    PARTITIONED,
    nodes=6,
    tuning=(("detector", "akka"),),
    schedule=("at 0.5 cut leader,followers.1 | rest for 600ms", "at 1.3 crash n2 for 200ms", "at 1.6 pause n4 500ms"),
)
RAFT_FIELDS = ("role", "term", "vote", "leader", "commit", "last_index")


def finished_branch():
    branch = Branch("a", SETUP)
    branch.finish()
    return branch


shared_branch = cache(finished_branch)


def list_decisive_steps(trace):
    """Return each step that changes a role, a suspicion or a process, and the step before it."""
    steps = {turn.step for turn in trace.turns if turn.change("role") or reports_of(turn, VerdictChanged)}
    steps |= {record.step for record in trace.events}
    return sorted(steps | {step - 1 for step in steps if step})


def summarize(state):
    opinions = [(peer.node, peer.phi_tenths, peer.alive, peer.countdown_us) for peer in state.peer_statuses]
    return [getattr(state, field) for field in (*RAFT_FIELDS, "election_in_us", "membership_digest")], opinions


def test_view_has_the_state_of_the_simulated_nodes():
    branch = shared_branch()
    replay = SteppedRun(SETUP)
    for step in list_decisive_steps(branch.trace):
        replay.advance(step - replay.world.steps)
        view = branch.step_views.view_at(step)
        for name, host in replay.world.hosts.items():
            node = view.nodes[name]
            assert (node.process == "down", node.process == "paused") == (host.replica is None, host.paused)
            if node.process == "up":
                now = host.node_time_us()
                assert summarize(node.state) == summarize(build_node_state(host.replica, host.metrics(now), now, 0))
    assert view.verdicts
    assert len(view.past_faults) == len(SETUP.schedule)


def test_reports_do_not_change_the_run():
    assert shared_branch().outcome().trace_hash == run(SETUP).trace_hash


def test_each_heartbeat_up_to_the_step_is_reported_once():
    branch = shared_branch()
    turns = branch.trace.turns_of("n6", branch.steps_available)
    arrivals = [turn for turn in turns for update in reports_of(turn, DetectorUpdate) if "n3" in update.arrivals]
    samples = peer_samples(branch.step_views.view_at(arrivals[9].step), "n6", "n3")
    reported_us = [at_us for sample in samples for at_us in sample.arrivals_us]
    assert reported_us == pytest.approx([turn.at_us for turn in arrivals[:10]], abs=MS)


def test_overwritten_entries_appear_at_their_step():
    branch = shared_branch()
    turn = next(turn for turn in branch.trace.turns if turn.truncated_range)
    before, after = (branch.step_views.view_at(step).nodes[turn.node] for step in (turn.step - 1, turn.step))
    assert (before.overwrite, before.state.log[-1].term, after.state.log[-1].term) == (None, 1, 2)
    assert (after.overwrite.first_index, after.overwrite.last_index) == turn.truncated_range


def test_views_are_the_same_backwards_with_bounded_checkpoints(monkeypatch):
    steps = range(0, 3_000, 97)
    forwards = [shared_branch().step_views.view_at(step) for step in steps]
    monkeypatch.setattr(step_views, "_CHECKPOINT_INTERVAL_MIN", 1)
    views = finished_branch().step_views
    assert [views.view_at(step) for step in reversed(steps)] == forwards[::-1]
    assert len(views._checkpoints) <= step_views.CHECKPOINTS_MAX < len(views._events)


@pytest.mark.parametrize("name", ["39103c26/recording-1-messages.flt", "8989f0a1/recording-1-tune-messages.flt"])
def test_view_of_a_recording_agrees_with_show(name):
    with closing(Recording(str(Path(__file__).parents[3] / "released" / name))) as recording:
        recorded = load_recorded_run(recording)
        recorded.add_step_views(recording.events(0, recording.event_count))
    debugger = ReadOnlyDebugger(recorded, lambda name, data: None)
    turns = [turn for turn in recorded.trace.turns if turn.change("role") or turn.change("commit")]
    assert turns
    for turn in turns:
        debugger.step = turn.step
        state = recorded.step_views.view_at(turn.step).nodes[turn.node].state
        for field in RAFT_FIELDS:
            (shown,) = debugger.execute(f"show {turn.node} {field}").text
            assert shown == f"{turn.node}  {field} {getattr(state, field)}"
