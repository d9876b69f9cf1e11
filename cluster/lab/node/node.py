"""Assembles a node from a replica, a clock, storage, sockets and the control connection.

The *driver* runs the replica on the event loop. The *control connection* leads to the supervisor.

Invariants:
- The control connection is opened before the disk is read, so that every failure reaches the supervisor.
- Nothing is served until the log has been recovered and the port is bound.
- `stop` releases all resources, so the node can be restarted from its directory in this process or another.
"""

import asyncio
import gc
import os
import random
import sys
import traceback
from collections.abc import Callable
from pathlib import Path

import msgspec

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us as true_us
from cluster.commands.places import Places
from cluster.commands.tuning import Tuning
from cluster.core.errors import CorruptLog, NewerFormat
from cluster.core.policy import Policy
from cluster.core.replica import Replica
from cluster.core.types import NodeId
from cluster.debugger.built_in.breakpoints import parse_breakpoints
from cluster.faults.plan import FaultPlan
from cluster.lab.node.control import ControlLink, MessageToNode, connect
from cluster.lab.node.driver import Driver
from cluster.lab.node.errors import PortUnavailable, StorageFailed, SupervisorUnreachable
from cluster.lab.node.fault_shim import FaultShim
from cluster.lab.node.listener import Identity
from cluster.lab.node.recovered_state import RecoveredState
from cluster.lab.node.segments import SegmentedLog
from cluster.lab.node.storage import Storage
from cluster.lab.node.transport import Transport
from cluster.lab.node.warning_log import WarningLog
from cluster.processes.scheduling_delay import report_delays
from cluster.telemetry.control import (
    MembersChanged,
    ResumeNodes,
    SetBreakpoints,
    SetFaultPlan,
    SetPlaces,
    SetRaftPolicy,
    SetTracing,
    SetTuning,
)
from cluster.telemetry.event_types.exits import EXIT_DEFECT as EXIT_DEFECT
from cluster.telemetry.events import NodeReady, NodeWarning
from cluster.telemetry.node_reports.heartbeat_log import HeartbeatLog
from cluster.telemetry.specs import NodeSpec

EXIT_OK = 0
EXIT_ENVIRONMENT = 4  # disk, port or supervisor cannot be used


class Node:
    """A node running in this process. `on_disconnect(reason)` is called when the control connection closes."""

    def __init__(self, spec: NodeSpec, on_disconnect: Callable[[str], None]) -> None:
        self.spec = spec
        self.ended: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._control = ControlLink(spec.node, self._handle_supervisor_message, on_disconnect)
        self._warnings = WarningLog(self._report_line, true_us)
        # Seeded, so that election timeouts and gossip partners are reproducible. Never used for secrets.
        self._rng = random.Random(f"{spec.seed}/{spec.node}/{spec.epoch}")
        self._plan = spec.plan
        self._shared_policy = spec.policy
        self._places = spec.places
        self._policy = spec.places.policy_of(spec.node, spec.policy)
        self._shim = FaultShim(spec.node, self._rng)
        self._shim.set_zones(spec.places.zones)
        self._members = dict(spec.ports)
        self._forgotten = spec.forgotten
        self._is_recording = spec.tracing
        self._breakpoints = SetBreakpoints(())
        self._lab_clock: LabClock
        self._driver: Driver | None = None
        self._storage: Storage | None = None
        self._transport: Transport | None = None

    async def run(self) -> int:
        """Run until `end()` is called, the node fails or the task is cancelled. Clean up, and return the exit code."""
        try:
            await self.start()
            async with asyncio.TaskGroup() as tasks:
                assert self._transport is not None
                voters = self.spec.voters if self.spec.node in self.spec.voters else ()
                self._transport.dial(tasks, (voter for voter in voters if voter != self.spec.node))
                states = tasks.create_task(self._report_states(), name="states")
                delays = tasks.create_task(report_delays(self.spec.node, self._lab_clock, self._control.queue_event))
                code = await self.ended
                delays.cancel()
                states.cancel()
                self._transport.stop_dialing()
                if code == EXIT_OK and self._storage is not None and self._driver is not None:
                    self._storage.record_commit(self._driver.commit_index)
            return code
        except (PortUnavailable, StorageFailed, CorruptLog, NewerFormat, SupervisorUnreachable) as error:
            self.fail(str(error))
            return EXIT_ENVIRONMENT
        finally:
            self.stop()

    async def start(self) -> None:
        """Connect to the supervisor, recover the log, bind the port and start the driver.

        Raises `SupervisorUnreachable`, `StorageFailed`, `CorruptLog`, `NewerFormat` or `PortUnavailable`.
        """
        spec = self.spec
        await connect(self._control, spec.control_path, spec.epoch)
        self._lab_clock = lab_clock = _open_lab_clock(spec)
        segments = SegmentedLog(Path(spec.data_dir))
        recovered = segments.recovered
        shim = self._shim
        shim.on_effect = self._control.report_fault_applied
        replica = self._build_replica(recovered)
        self._driver = driver = Driver(
            replica,
            epoch=spec.epoch,
            pause_gap_us=spec.policy.freeze_gap_us,
            lab_clock=lab_clock,
            shim=shim,
            warnings=self._warnings,
            control=self._control,
            on_internal_error=self.fail_internally,
            heartbeat_log=HeartbeatLog(Tuning.from_policy(self._policy)) if spec.reports_heartbeats else None,
        )
        self._storage = Storage(
            segments,
            on_durable=driver.inbox.mark_durable,
            warn=lambda text: self.warn("disk", text),
            on_failure=lambda reason: self.fail(f"{spec.data_dir}: {reason}"),
            lab_clock=lab_clock,
        )
        identity = Identity(spec.node, spec.epoch, self._members, spec.secret)
        self._transport = Transport(identity, shim, driver.inbox, driver.clients.open, self._warnings, self._rng)
        await self._transport.listen()
        driver.start(self._transport, self._storage, self._plan)
        if self._is_recording:
            driver.start_tracing(self._control.send_turn_reports, is_process_start=True)
            driver.set_breakpoints(parse_breakpoints(self._breakpoints.patterns), self._breakpoints.version)
        self._report_ready(recovered, replica)

    def end(self, code: int = EXIT_OK) -> None:
        """Make `run` return `code`."""
        if not self.ended.done():
            self.ended.set_result(code)

    def warn(self, kind: str, text: str) -> None:
        """Count a warning, and report it. At most one warning per second is reported."""
        self._warnings.add(kind, text)

    def fail(self, text: str) -> None:
        """Report an environment failure in one line, stop serving, and end the node."""
        if self.ended.done():
            return  # an error during shutdown would hide the original cause
        if self._driver is not None:
            self._driver.stop()
        self._report_fatal_error(text)
        self.end(EXIT_ENVIRONMENT)

    def fail_internally(self, error: BaseException) -> None:
        """Log the traceback of an internal error, report it in one line, and end the node."""
        traceback.print_exception(error, file=sys.stderr)
        self._report_fatal_error(f"internal error: {type(error).__name__}: {error}")
        self.end(EXIT_DEFECT)

    def stop(self) -> None:
        """Release sockets, threads and files."""
        if self._driver is not None:
            self._driver.stop()
        if self._transport is not None:
            self._transport.close()
        if self._storage is not None:
            self._storage.close()
        self._control.close()
        self._driver = self._storage = self._transport = None

    def _build_replica(self, recovered: RecoveredState) -> Replica:
        spec = self.spec
        replica = Replica(
            node=spec.node,
            members=self._gossip_members(),
            voters=spec.voters,
            policy=self._policy,
            dice=self._rng,
            generation=spec.epoch,
            hard=recovered.hard,
            entries=recovered.entries,
            snapshot=recovered.snapshot,
            base=recovered.base,
        )
        # A long log is many small, long-lived objects. Keep the garbage collector from scanning them repeatedly.
        gc.freeze()
        return replica

    def _gossip_members(self) -> tuple[NodeId, ...]:
        return tuple(node for node in self._members if node not in self._forgotten)

    def _set_members(self, message: MembersChanged) -> None:
        newly_forgotten = [node for node in message.forgotten if node not in self._forgotten]
        self._members.update(message.ports)
        self._forgotten = message.forgotten
        if self._driver is not None:
            self._driver.inbox.add_known_nodes(self._gossip_members(), newly_forgotten)

    def _handle_supervisor_message(self, message: MessageToNode) -> None:
        if isinstance(message, SetFaultPlan):
            self._set_plan(message.plan)
        elif isinstance(message, SetRaftPolicy):
            self._set_shared_policy(msgspec.structs.replace(self._shared_policy, raft=message.raft))
        elif isinstance(message, SetTuning):
            self._set_shared_policy(message.apply_to(self._shared_policy))
        elif isinstance(message, SetPlaces):
            self._set_places(message.places)
        elif isinstance(message, SetTracing):
            self._set_recording(on=message.on)
        elif isinstance(message, SetBreakpoints):
            self._breakpoints = message
            if self._driver is not None:
                self._driver.set_breakpoints(parse_breakpoints(message.patterns), message.version)
        elif isinstance(message, ResumeNodes):
            if self._driver is not None:
                self._driver.resume_from_breakpoint(drop_message=self.spec.node in message.nodes_dropping_message)
        elif isinstance(message, MembersChanged):
            self._set_members(message)
        elif self._driver is not None:
            self._driver.inbox.add_operator_command(message.verb, message.argument, message.request)

    def _set_plan(self, plan: FaultPlan) -> None:
        """Store the newest plan of faults to inject. During startup, it is applied only once the driver starts."""
        if plan.version >= self._plan.version:
            self._plan = plan
        if self._driver is not None and self._driver.started:
            self._driver.apply_fault_plan(plan)

    def _set_shared_policy(self, policy: Policy) -> None:
        self._shared_policy = policy
        self._update_policy()

    def _set_places(self, places: Places) -> None:
        self._places = places
        self._shim.set_zones(places.zones)
        self._update_policy()

    def _update_policy(self) -> None:
        """Apply the shared and the node's own settings. A node that is still starting builds its replica with them."""
        old = self._policy
        self._policy = new = self._places.policy_of(self.spec.node, self._shared_policy)
        if self._driver is None:
            return
        if new.raft != old.raft:
            self._driver.set_raft_policy(new.raft)
        if (new.gossip, new.detect) != (old.gossip, old.detect):
            self._driver.set_gossip_and_detector_policies(new)

    def _set_recording(self, *, on: bool) -> None:
        """Start or stop recording the debugger's trace. Repeating the current setting has no effect."""
        if self._driver is not None and on != self._is_recording:
            if on:
                self._driver.start_tracing(self._control.send_turn_reports)
            else:
                self._driver.stop_tracing()
        self._is_recording = on

    def _report_ready(self, recovered: RecoveredState, replica: Replica) -> None:
        spec = self.spec
        if recovered.torn_bytes:
            self.warn("torn", f"disk: discarded a torn write of {recovered.torn_bytes} bytes")
        membership = None if replica.raft is None else replica.raft.config_at(recovered.committed[0])
        last_index, last_term = recovered.last
        ready = NodeReady(
            spec.node,
            true_us(),
            spec.epoch,
            os.getpid(),
            recovered.hard.term,
            last_index,
            last_term,
            *recovered.committed,
            membership,
        )
        self._control.queue_event(ready)

    async def _report_states(self) -> None:
        """Report the state periodically, with a random phase so that nodes started together do not report at once."""
        loop = asyncio.get_running_loop()
        interval_s = self.spec.state_interval_us / 1e6
        due = loop.time() + interval_s * self._rng.random()
        while self._driver is not None:
            self._control.queue_state(self._driver.build_state_report())
            self._control.flush()
            due = max(due + interval_s, loop.time())
            await asyncio.sleep(due - loop.time())

    def _report_line(self, text: str) -> None:
        """Send a line to the supervisor, then to stderr. Stderr comes last because it can fail on a full disk."""
        self._control.queue_event(NodeWarning(self.spec.node, true_us(), text))
        self._control.flush()
        sys.stderr.write(f"{self.spec.node}: {text}\n")
        sys.stderr.flush()

    def _report_fatal_error(self, text: str) -> None:
        """Report a fatal error, bypassing the rate limit so that it cannot be suppressed."""
        self._report_line(text)


def _open_lab_clock(spec: NodeSpec) -> LabClock:
    """Open the shared lab clock file. Raises `SupervisorUnreachable`, because the supervisor provides the file."""
    try:
        return LabClock(spec.clock_path)
    except OSError as error:
        raise SupervisorUnreachable(f"{spec.clock_path}: {error.strerror or error}") from error
