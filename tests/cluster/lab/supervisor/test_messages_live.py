"""The steps that the nodes of a live lab report are enough to explain an election."""

from contextlib import closing

import pytest

from cluster.clock.monotonic import now_us
from cluster.debugger.answers.rendering import render
from cluster.debugger.answers.why import explain_turn
from cluster.debugger.built_in.merging import TraceMerger
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.traces.trace import RunTrace
from cluster.lab.session.recorded_trace import load_recorded_run
from cluster.lab.session.recording import Recording
from cluster.telemetry.control import TraceBatch
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.tracing.input_kinds import TRACE_STARTED
from cluster.telemetry.view import ClusterView
from tests.cluster.debugger.runs import election_wins
from tests.cluster.lab.supervisor.labs import Labs

pytestmark = pytest.mark.processes


def _all_follow(view: ClusterView) -> bool:
    """Return whether all nodes know the leader. A node that never knew it would not notice its crash."""
    leader = find_running_leader(view)
    return leader is not None and all(
        node.state is not None and node.state.leader == leader for node in view.nodes.values()
    )


@pytest.mark.exhaustive
async def test_election_is_traced_back_to_the_leader_crash(labs: Labs) -> None:
    # With the default timeouts, a short stall could replace the leader just before the crash.
    lab = await labs.open(LabSpec(nodes=3, seed=7, tracing=True, profile="lan"), stand=False)
    heard: list[TraceBatch] = []
    lab.session.subscribe_to_trace(heard.append)
    view = await lab.until(lambda view: len({batch.node for batch in heard}) == 3 and _all_follow(view))
    old = find_running_leader(view)
    await lab.order(f"crash {old}")
    view = await lab.until(lambda view: find_running_leader(view) not in (None, old))
    new = find_running_leader(view)
    await lab.order("messages off")
    await lab.order("put colour blue")  # by then, every node has received the previous command
    count = len(heard)
    assert view.lab is not None

    trace = RunTrace(PROTOCOLS)
    merger = TraceMerger(trace.add, view.lab.at_us)
    for turns in heard:
        merger.add_reports(turns.node, turns.body)
    for event in lab.heard:
        merger.add_event(event)
    merger.merge_until(now_us())
    won = next(turn for turn in reversed(election_wins(trace)) if turn.node == new)
    told = "\n".join(map(render, explain_turn(trace, won)))
    assert f"{new}'s election timer expires" in told
    # On a busy machine, an election or two may fail first. The crash caused the first of them.
    crashed_us = view.nodes[old].since_us - view.lab.at_us
    later = [turn for turn in trace.turns if turn.at_us >= crashed_us]
    stood = next(turn for turn in later if (role := turn.change("role")) is not None and role.after == "precandidate")
    assert f"{old} is down: SIGKILL" in "\n".join(map(render, explain_turn(trace, stood)))
    # Earlier messages may have been sent before the subscription, because the nodes do not wait for it.
    assert not [
        turn
        for turn in later
        if turn.sender and turn.input_kind != "Gossip" and trace.find_message(turn.trigger) is None
    ]

    await lab.order("put colour red")
    assert len(heard) == count, "the nodes have stopped reporting steps"


async def test_buffered_reports_reach_a_later_subscriber(labs: Labs) -> None:
    lab = await labs.open(LabSpec(nodes=3, seed=7, tracing=True), stand=False)
    lab.session.buffer_trace()
    view = await lab.until(_all_follow)
    await lab.order("put colour blue")
    batches: list[TraceBatch] = []
    lab.session.subscribe_to_trace(batches.append)
    assert find_running_leader(view) in {batch.node for batch in batches}


@pytest.mark.exhaustive
@pytest.mark.parametrize("is_requested", [False, True])
async def test_rolling_trace_is_recorded_only_on_request(labs, tmp_path, is_requested):
    path = str(tmp_path / "lab.flt")
    lab = await labs.open(LabSpec(nodes=3, seed=7, rolling_trace=True, record=path))
    batches = []
    lab.session.subscribe_to_trace(batches.append)
    await lab.until(lambda _: len({batch.node for batch in batches}) == 3)
    if is_requested:
        await lab.order("messages on")
    count = len(batches)
    await lab.until(lambda _: len(batches) > count + 300)
    await lab.session.close(end=True)
    with closing(Recording(path)) as recording:
        assert recording.has_trace == is_requested
        if is_requested:
            trace = load_recorded_run(recording).trace
            assert {turn.node for turn in trace.turns if turn.input_kind == TRACE_STARTED} == {"n1", "n2", "n3"}
