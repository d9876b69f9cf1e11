"""The live debugger freezes a real cluster at breakpoints, without the nodes noticing."""

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Callable

import pytest

from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import SECOND
from cluster.debugger.claims import FaultStarted
from cluster.debugger.detector.claims import PhiReading, SuspicionStarted
from cluster.debugger.diagrams.diagram_rows import HELD
from cluster.debugger.gossip.claims import HeartbeatComparison, HeartbeatProduced
from cluster.lab.session.live_debugger import LiveDebugger, open_live_debugger
from cluster.lab.supervisor.profiles import PROFILES
from cluster.telemetry.events import ClockGap, Event, RoleReported
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.specs import LabSpec
from tests.cluster.lab.node.lab import poll_until
from tests.cluster.lab.supervisor.labs import DEADLINE_S, Labs, ProcessWatcher, children_of, state_of
from tests.marks import slow_except
from tui.modes.debugger.live_run import STATUS_FROZEN, STATUS_STOPPED, LiveDebugRun

pytestmark = pytest.mark.processes

# Every component notices one second of silence. Shorter delays can come from a busy machine.
STEADY = Policy(raft=PROFILES["lan"].raft, detect=PROFILES["wan"].detect, freeze_gap_us=SECOND)


class RecordingDebugger(LiveDebugger):
    """A live debugger that records every event."""

    def _on_event(self, event: Event) -> None:
        super()._on_event(event)
        self.__dict__.setdefault("heard", []).append(event)

    @property
    def events(self) -> list[Event]:
        heard: list[Event] = self.__dict__["heard"]
        return heard

    async def run_until(self, condition: Callable[[], object]) -> None:
        async with asyncio.timeout(DEADLINE_S):
            while not condition():
                await self.execute_live("continue 100ms")


@pytest.fixture
async def debugger(labs: Labs) -> AsyncIterator[RecordingDebugger]:
    spec = LabSpec(nodes=3, seed=5, tracing=True, policy=STEADY, run_base=str(labs.base))
    async with open_live_debugger(spec, lambda name, data: None, 10 * SECOND, RecordingDebugger) as debugger:
        assert isinstance(debugger, RecordingDebugger)
        yield debugger


@pytest.mark.exhaustive
async def test_breakpoint_stops_a_node_before_it_reads_the_message(debugger: RecordingDebugger) -> None:
    old = find_running_leader(debugger.view)
    await debugger.execute_live("break on RequestVote with term > 1")
    await debugger.execute_live("crash leader")
    (stands,) = (await debugger.execute_live("go")).text
    caught = stands.split(": ")[1].split()[0]
    assert f"{caught} stopped before reading m" in stands
    terms = dict(line.split("  term ") for line in (await debugger.execute_live("show all term")).text)
    assert terms[caught] == "1", "it has not read the request"
    assert sorted(terms.values()) == ["1", "1", "2"]
    assert "still in flight" in (await debugger.execute_live("why")).text[0]
    assert debugger.view.frozen

    await debugger.execute_live("break off")
    await debugger.run_until(lambda: find_running_leader(debugger.view) not in (None, old))
    assert (await debugger.execute_live(f"show {caught} term")).text == (f"{caught}  term 2",)


@pytest.mark.exhaustive
async def test_breakpoint_on_a_suspicion_is_explained_by_the_pause(debugger):
    await debugger.run_until(
        lambda: any(peer.node == "n3" and peer.heartbeat >= 5 for peer in debugger.view.nodes["n1"].state.peer_statuses)
    )
    await debugger.execute_live("break on n3 suspected by n1")
    await debugger.execute_live("pause n3 for 30s")
    await debugger.execute_live("continue")
    answer = {type(reason.claim): reason.claim for reason in (await debugger.execute_live("why")).reasons}
    assert (answer[SuspicionStarted].node, answer[SuspicionStarted].subject) == ("n1", "n3")
    assert answer[PhiReading].phi >= answer[PhiReading].threshold
    assert answer[HeartbeatProduced].node == "n3"
    assert answer[HeartbeatComparison].process_state == "paused"
    assert answer[FaultStarted].fault == 1


@pytest.mark.exhaustive
async def test_outage_is_explained_by_the_faults_that_leave_no_majority(debugger):
    await debugger.execute_live("dup all 5%")
    await debugger.execute_live("crash n1")
    await debugger.execute_live("crash n2")
    await debugger.run_until(lambda: find_running_leader(debugger.view) is None)
    await debugger.execute_live("continue 1s")
    answer = await debugger.execute_live("why no leader")
    assert "too few nodes were running: n1 was down (fault #2), and n2 was down" in answer.conclusion
    assert answer.faults == (2, 3)


@pytest.mark.exhaustive
async def test_held_message_can_be_dropped(debugger: RecordingDebugger) -> None:
    await debugger.execute_live("to AppendEntries")
    assert "still in flight" in (await debugger.execute_live("why")).text[0]
    await debugger.execute_live("slow followers 5ms")  # other commands do not release the breakpoint
    await debugger.execute_live("undo")
    said = (await debugger.execute_live("drop")).text[0]
    number, held = int(said.split()[0][1:]), debugger.held
    await debugger.run_until(
        lambda: all(message.lost or message.received for message in map(debugger.run.find_message, held))
    )
    letter = debugger.run.find_message(number)
    assert letter is not None
    assert letter.lost is not None
    assert letter.lost.cause == "dropped"
    others = [debugger.run.find_message(other) for other in held if other != number]
    assert all(other is not None and other.received is not None for other in others), (
        "the other held messages were delivered"
    )


@pytest.mark.exhaustive
async def test_stopping_and_continuing_cause_no_election_or_clock_gap(debugger: RecordingDebugger) -> None:
    since = len(debugger.events)
    for line in (
        "to Heartbeat",
        "to AppendResponse",
        "to commit",
        "go 200ms",
        "put colour blue",
        "to Heartbeat from leader",
        "go 1s",
    ):
        await debugger.execute_live(line)
    assert not [event for event in debugger.events[since:] if isinstance(event, ClockGap)]
    elected = [
        event for event in debugger.events[since:] if isinstance(event, RoleReported) and event.role != "follower"
    ]
    assert elected == [], "no node started an election"
    await debugger.heal()
    assert debugger.run.violation is None


@pytest.mark.exhaustive
async def test_unsupported_commands_raise_usage_errors(debugger: RecordingDebugger) -> None:
    for line, said in (
        ("back", "cannot step back"),
        ("late m1 5ms", "cannot delay"),
        ("blame", "cannot step back"),
        ("future b", "cannot step back"),
        ("break on crash", "cannot break on 'crash'"),
        ("break on RequestVot", "column 10"),
        ("drop", "'to VoteResponse'"),
        ("thaw", "'continue'"),
        ("to RequestVote from n9", "unknown node n9"),
    ):
        with pytest.raises(UsageError, match=said):
            await debugger.execute_live(line)


@pytest.mark.exhaustive
@pytest.mark.parametrize("killed", slow_except(["front", "supervisor", "zygote"], ["front", "supervisor"]))
async def test_frozen_processes_exit_when_a_parent_is_killed(killed: str, labs: Labs) -> None:
    """While `debug --live` waits for input, all nodes are stopped and cannot handle a termination signal."""
    command = [sys.executable, "-m", "tui", "debug", "--live", "-n", "3", "--do", "-"]
    front = subprocess.Popen(  # noqa: ASYNC220 - starting takes a moment, and the deadlines here are seconds
        command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, env={**os.environ, "XDG_RUNTIME_DIR": str(labs.base)}
    )
    try:
        family: list[int] = []

        def all_stopped() -> bool:
            """Collect the UI process and its descendants. Return whether all nodes and clients are stopped."""
            family[:] = [front.pid]
            while len(family) < 3:
                below = [pid for pid in children_of(family[-1]) if children_of(pid)] or children_of(family[-1])
                if not below:
                    return False
                family.append(below[0])
            family.extend(children_of(family[2]))
            return len(family) >= 3 + 3 and {state_of(pid) for pid in family[3:]} == {"T"}

        await poll_until(all_stopped)
        watched = ProcessWatcher(family[1:])
        os.kill(family[["front", "supervisor", "zygote"].index(killed)], signal.SIGKILL)
        await watched.all_gone()
        _, said = await asyncio.to_thread(front.communicate)  # closes stdin, which ends the UI process
        assert front.returncode == (-signal.SIGKILL if killed == "front" else 4), said
    finally:
        front.kill()


@pytest.mark.exhaustive
async def test_screen_shows_held_messages_in_the_last_rows(debugger: RecordingDebugger) -> None:
    run = LiveDebugRun(debugger)
    went = await run.run_command("to AppendEntries", 0)
    held = [row.messages[0] for row in run.view.branch.rows if row.kind == HELD]
    assert went is not None
    assert held, "several may have been caught at once"
    assert tuple(held) == debugger.held
    assert (went.message, run.view.branch.rows[-1].messages) == (held[0], (held[-1],))
    assert run.view.output_lines == (), "the diagram already shows it"
    await run.run_command("why leader", debugger.run.steps_available)
    assert run.view.reasons
    going = asyncio.create_task(run.run_command("go", 0))
    await poll_until(lambda: debugger.view.frozen is False)
    assert run.cancel_command(), "Esc and Space freeze the cluster again"
    went = await going
    assert went is not None
    assert went.is_newest_row
    assert debugger.view.frozen
    assert went.step == run.view.branch.step_count


async def test_screen_reports_a_lost_cluster(debugger: RecordingDebugger) -> None:
    run = LiveDebugRun(debugger)
    playing = asyncio.create_task(run.advance())
    await poll_until(lambda: run.view.description.startswith(STATUS_FROZEN))
    os.kill(debugger._session.supervisor_pid, signal.SIGKILL)
    await playing
    assert (run.view.description, run.view.command) == (STATUS_STOPPED, "the cluster stopped")
    assert run.view.output_lines == (debugger.disconnect_reason,)
