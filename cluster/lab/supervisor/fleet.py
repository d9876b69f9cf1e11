"""Starts, pauses, resumes and kills the processes of one lab, so that each matches its desired state.

A *member* is a node or a workload client. Each start of a member creates a new process. The zygote forks these
processes and reports when they stop, continue or exit (see `cluster.processes.zygote`).

Invariants:
- Every change of the desired state goes through `_reconcile`, which sends one signal or starts one process.
- `ProcessChanged` is emitted when the kernel reports a change, never when a signal is sent.
- A node that exits by itself stays down until an operator restarts it. An automatic restart would hide the failure.
"""

import asyncio
import signal
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from cluster.clock.monotonic import now_us
from cluster.core.types import NodeId
from cluster.lab.supervisor.event_hub import EventHub
from cluster.processes.exits import FROM_OUTSIDE, Exit
from cluster.processes.owner import ZYGOTE_GONE, ProcessOwner
from cluster.processes.zygote import Continued, Exited, Refused, Report, Started, Stopped
from cluster.telemetry.events import NodeReady, NodeWarning, ProcessChanged, UnexpectedExit

CONTINUED_FROM_OUTSIDE = f"SIGCONT {FROM_OUTSIDE}"
STOP_GRACE_S = 30.0  # a process that has not shut down after this long is killed, as in Kubernetes


class Launch(NamedTuple):
    """The parameters with which a process is started."""

    entry_point: str  # "module:function"
    payload: bytes  # the encoded argument of that function
    log_path: Path


# Builds the `Launch` of a process's next start. The argument is the epoch, which increases with each start.
LaunchBuilder = Callable[[int], Launch]


@dataclass(slots=True)
class ManagedProcess:
    """The desired and actual state of one node or workload client."""

    name: str
    build_launch: LaunchBuilder
    is_node: bool
    is_external: bool = False  # runs a program that is not part of faultline, in its own process group
    can_pause: bool = True
    # Desired state.
    should_run: bool = False
    should_pause: bool = False
    reason: str = "started"  # reported with the next change
    # Actual state.
    epoch: int = 0  # incremented on every start
    process_name: str = ""  # the current process's name in the zygote; empty if there is none
    pid: int = 0
    is_stopped: bool = False  # SIGSTOP was sent, and no SIGCONT since
    is_killed: bool = False  # SIGKILL was sent
    is_stopping: bool = False  # a shutdown signal was sent
    state: str = "down"  # as last reported in `ProcessChanged`
    is_ready: bool = False  # the node has reported that it is serving
    log_path: Path = Path()  # shared by all epochs
    # Whether the fleet has sent a SIGSTOP or SIGCONT whose effect has not been reported yet. If a process stops or
    # continues while the matching flag is false, the signal came from outside the lab.
    is_stop_pending: bool = False
    is_continue_pending: bool = False


class Fleet:
    """Nodes and workload clients by name. Callers set the desired state with `set_running` and `set_paused`."""

    def __init__(self, process_owner: ProcessOwner, event_hub: EventHub, first_epoch: int = 0) -> None:
        self._children = process_owner
        self._event_hub = event_hub
        self._first_epoch = first_epoch
        self._members: dict[str, ManagedProcess] = {}
        self._by_process: dict[str, ManagedProcess] = {}
        self._exits: list[asyncio.Future[None]] = []

    def register(
        self,
        name: str,
        build_launch: LaunchBuilder,
        *,
        is_node: bool,
        is_external: bool = False,
        can_pause: bool = True,
    ) -> None:
        """Add a member without starting it."""
        self._members[name] = ManagedProcess(
            name, build_launch, is_node, is_external, can_pause, epoch=self._first_epoch
        )

    # ---- queries ------------------------------------------------------------------------------------------------

    @property
    def nodes(self) -> tuple[NodeId, ...]:
        return tuple(member.name for member in self._members.values() if member.is_node)

    @property
    def clients(self) -> tuple[str, ...]:
        return tuple(member.name for member in self._members.values() if not member.is_node)

    def has_process(self, name: str) -> bool:
        """Return whether a process exists: running, stopped, or about to be reaped."""
        return bool(self._members[name].process_name)

    def should_run(self, name: str) -> bool:
        return self._members[name].should_run

    def is_stopping(self, name: str) -> bool:
        return self._members[name].is_stopping

    def never_started(self, name: str) -> bool:
        """Return whether the member still awaits its first start. A lab starts its processes in stages."""
        return self._members[name].epoch == self._first_epoch

    def epoch(self, name: str) -> int:
        """Return the member's start number, which increases with every start."""
        return self._members[name].epoch

    @property
    def are_all_resumed(self) -> bool:
        """Whether no process is still paused by a SIGSTOP from this fleet."""
        return not any(member.is_stopped and member.process_name for member in self._members.values())

    async def wait_for_exit(self, names: Iterable[str]) -> None:
        """Wait until none of the members has a process."""
        awaited_names = tuple(names)
        while any(self.has_process(name) for name in awaited_names):
            exit_seen: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self._exits.append(exit_seen)
            await exit_seen

    # ---- desired state ------------------------------------------------------------------------------------------

    def set_running(self, name: str, running: bool, reason: str) -> None:
        """Start the member, or kill it with SIGKILL."""
        member = self._members[name]
        member.should_run = running
        member.is_stopping &= running
        member.reason = reason
        self._reconcile(member)

    def set_paused(self, name: str, paused: bool, reason: str) -> None:
        """Pause or resume the member. The setting also applies to processes that start later."""
        member = self._members[name]
        if member.should_pause != paused and member.can_pause:
            member.should_pause = paused
            member.reason = reason
            self._reconcile(member)

    def expect_exit(self, name: str, reason: str = "") -> None:
        """Treat the member's exit as expected, without signalling it."""
        self._members[name].should_run = False
        self._members[name].reason = reason or self._members[name].reason

    def terminate(self, name: str) -> None:
        """Ask a process to exit with SIGTERM. This is for shutdown, and is not a fault."""
        member = self._members[name]
        member.should_run = False
        member.should_pause = False
        member.reason = "the lab ended"
        if member.process_name:
            if member.is_stopped:
                self._send_sigcont(member)
            self._children.signal(member.process_name, signal.SIGTERM)

    def stop(self, name: str, signum: signal.Signals, reason: str) -> None:
        """Send a shutdown signal to the member's first process only, which is expected to stop its own children."""
        member = self._members[name]
        member.should_run = member.should_pause = False
        member.reason = reason
        if member.process_name and not member.is_stopping:
            member.is_stopping = True
            if member.is_stopped:
                self._send_sigcont(member)
            self._children.signal(member.process_name, signum, includes_descendants=False)
            asyncio.get_running_loop().call_later(STOP_GRACE_S, self._kill_if_running, member.process_name)

    def _kill_if_running(self, process_name: str) -> None:
        if member := self._by_process.get(process_name):
            member.is_killed = True
            member.reason = f"did not stop within {STOP_GRACE_S:g} s"
            self._children.signal(process_name, signal.SIGKILL)

    def _reconcile(self, member: ManagedProcess) -> None:
        """Move the member one step toward its desired state, by signalling or starting its process if necessary."""
        if member.process_name and not member.should_run and not member.is_stopping:
            if not member.is_killed:
                member.is_killed = True
                self._children.signal(member.process_name, signal.SIGKILL)
        elif member.process_name and member.should_pause and not member.is_stopped:
            self._send_sigstop(member)
        elif member.process_name and member.is_stopped and not member.should_pause:
            self._send_sigcont(member)
        elif not member.process_name and member.should_run:
            self._start(member)

    def _send_sigstop(self, member: ManagedProcess) -> None:
        member.is_stopped = member.is_stop_pending = True
        self._children.signal(member.process_name, signal.SIGSTOP)

    def _send_sigcont(self, member: ManagedProcess) -> None:
        member.is_stopped = False
        member.is_continue_pending = True
        self._children.signal(member.process_name, signal.SIGCONT)

    def _start(self, member: ManagedProcess) -> None:
        member.epoch += 1
        member.process_name = f"{member.name}.{member.epoch}"
        member.is_stopped = member.is_killed = member.is_ready = member.is_stop_pending = member.is_continue_pending = (
            False
        )
        self._by_process[member.process_name] = member
        entry, payload, member.log_path = member.build_launch(member.epoch)
        self._children.spawn(member.process_name, entry, payload, member.log_path, is_external=member.is_external)
        if member.should_pause:
            self._reconcile(member)

    # ---- actual state -------------------------------------------------------------------------------------------

    def handle_report(self, report: Report) -> None:
        member = self._by_process.get(report.name)
        if member is None or member.process_name != report.name:
            return
        match report:
            case Started(pid=pid):
                member.pid = pid
                self._report_state(member, "starting", member.reason)
            case Stopped():
                self._report_state(
                    member, "paused", member.reason if member.is_stop_pending else f"SIGSTOP {FROM_OUTSIDE}"
                )
                member.is_stop_pending = False
            case Continued():
                self._handle_continued(member)
            case Exited(status=status):
                # A node prefixes its log lines with its name, which the event already carries.
                self._handle_exit(member, self._children.describe_exit(status, member.log_path, f"{member.name}: "))
            case Refused(reason=reason):
                self._handle_exit(member, Exit(f"not started: {reason}", "", None, (), crashed=True))

    def _handle_continued(self, member: ManagedProcess) -> None:
        reason = member.reason if member.is_continue_pending else CONTINUED_FROM_OUTSIDE
        member.is_continue_pending = False
        self._report_state(member, "up" if member.is_ready else "starting", reason)
        if member.is_stopped:
            self._send_sigstop(member)  # resumed from outside while it should be paused

    def handle_zygote_lost(self) -> None:
        """Mark every process as down: the zygote's children die with it."""
        for member in list(self._by_process.values()):
            member.should_run = False
            member.reason = ZYGOTE_GONE
            self._handle_exit(member, Exit(member.reason, "", None, (), crashed=False))

    def mark_ready(self, event: NodeReady) -> None:
        """Mark a node as up. A node counts as up only after it has reported that it is serving."""
        member = self._members.get(event.node)
        if member is not None and event.epoch == member.epoch and member.process_name and not member.is_ready:
            member.is_ready = True
            if not member.is_stopped:
                self._report_state(member, "up", member.reason)

    def _handle_exit(self, member: ManagedProcess, exit: Exit) -> None:
        del self._by_process[member.process_name]
        if member.is_external and exit.code == 0:  # unlike our own programs, it needs no signal for that
            exit = replace(exit, description="exited with 0")
        expected = member.is_killed or member.is_stopping or not member.should_run
        if member.is_killed:
            reason = f"{exit.signal or exit.description} ({member.reason})"
        elif member.is_stopping:
            reason = f"shut down ({exit.description})"
        else:
            reason = exit.description if member.should_run else member.reason
        member.process_name = ""
        member.is_stopped = member.is_stopping = False
        self._report_state(member, "down", reason)
        pid = member.pid
        member.pid = 0
        if expected:
            self._reconcile(member)
        else:
            self._report_unexpected_exit(member, pid, exit)
        waiting = self._exits
        self._exits = []
        for exit_seen in waiting:
            if not exit_seen.done():
                exit_seen.set_result(None)

    def _report_unexpected_exit(self, member: ManagedProcess, pid: int, exit: Exit) -> None:
        member.should_run = False  # no automatic restart
        if not member.is_node and member.can_pause:
            self._event_hub.emit(
                NodeWarning("", now_us(), f"workload client {member.name} terminated: {exit.description}")
            )
        event = UnexpectedExit(
            now_us(), member.name, pid, exit.description, exit.signal, exit.code, exit.log_tail, exit.crashed
        )
        self._event_hub.emit(event)

    def _report_state(self, member: ManagedProcess, state: str, reason: str) -> None:
        member.state = state
        if member.is_node:
            changed = ProcessChanged(now_us(), member.name, state, member.pid, member.epoch, reason)
            self._event_hub.emit(changed)
