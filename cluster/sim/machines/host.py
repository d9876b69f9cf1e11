"""A simulated machine: a node process that can crash or pause, and a disk and clock that outlive it.

The replica handles one input at a time, such as a message or a timer *tick*, and returns effects, such as messages to
send and data to persist.

Invariants:
- Effects are performed in the order in which the replica returns them, as in a live node.
- A paused process handles no input and fires no timer. When it resumes, the replica first receives the length of the
  pause (the *clock gap*) if the pause was long, then the queued inputs, and finally a tick.
- A crash loses everything except the disk. Clients with open requests get a lost connection.
"""

from collections.abc import Callable
from heapq import heappush
from pathlib import Path
from traceback import extract_tb
from typing import TYPE_CHECKING, Any, Final

from cluster.core.clock import NodeClock
from cluster.core.effects import (
    ClientBatch,
    EmitEvent,
    FromClient,
    NodesDiscovered,
    OperatorCommand,
    ReplicaInput,
    Retune,
    SendGossip,
    SendPeer,
    SendReply,
)
from cluster.core.errors import FaultlineError, InvariantViolation
from cluster.core.raft.ready import Persist, Persisted, ProcessResumed, Tick
from cluster.core.replica import Replica
from cluster.core.types import SECOND, Micros, NodeId
from cluster.faults.effects import DISK
from cluster.faults.plan import NodeFault
from cluster.sim.environment import SimEnvironment
from cluster.sim.machines.disk import Disk
from cluster.sim.machines.network import Link
from cluster.sim.rng import SeededRng, SteadyRng
from cluster.telemetry.events import ClockGap, NodeReady, ProcessChanged, TermRun
from cluster.telemetry.node_reports.node_state import ProcessMetrics

if TYPE_CHECKING:
    from cluster.sim.workload.clients import Client
    from cluster.sim.world import World

NEVER_US: Micros = 1 << 62
# The number of messages that the sockets of a paused process can buffer. Beyond that, connections break.
BACKLOG_MAX = 4_096
# Each machine's clock starts at a random offset, because monotonic clocks share no origin.
_CLOCK_START_MAX_US: Micros = 100_000 * SECOND
# The name of the invariant that is violated when a replica raises an unexpected exception, which would kill a real
# process.
NO_UNHANDLED_EXCEPTIONS: Final = "a node does not fail of itself"


class Host:
    """One machine and its node process.

    Attributes:
        replica: None while the process is down.
        epoch: The number of times that the process has started.
        handling_heartbeat: True while the replica handles a heartbeat. The network then counts the messages that the
            replica sends as heartbeat traffic.
    """

    __slots__ = (
        "_backlog",
        "_batch_us",
        "_clock",
        "_clock_offset_us",
        "_fault",
        "_open_requests",
        "_paused_at_us",
        "_request_batch",
        "_reseeded_with",
        "_rng",
        "_timer_node_us",
        "_timer_sim_us",
        "_world",
        "disk",
        "epoch",
        "handling_heartbeat",
        "last_checked_state",
        "links",
        "node",
        "number",
        "paused",
        "replica",
        "reported_term_runs",
    )

    def __init__(self, world: World, node: NodeId, environment: SimEnvironment) -> None:
        self._world = world
        self.node = node
        self._batch_us = environment.batch_window_us
        self.number = int(node[1:])
        disk_rng_class = SteadyRng if environment.steady_disks else SeededRng
        self.disk = Disk(
            node,
            environment.disk_write_us,
            disk_rng_class(world.setup.seed, "disk", node),
            world.call_later,
            self._on_durable,
        )
        self.links: dict[NodeId, Link] = {}
        self.replica: Replica | None = None
        self.epoch = 0
        # The last state that the monitors saw, and the term runs of the log in that state.
        self.last_checked_state: tuple[Any, ...] | None = None
        self.reported_term_runs: tuple[TermRun, ...] = ()
        self.paused = self.handling_heartbeat = False
        self._clock_offset_us = SeededRng(world.setup.seed, "clock", node).randrange(_CLOCK_START_MAX_US)
        self._fault = NodeFault(node)
        self._clock: NodeClock | None = None  # None until the first clock fault
        self._timer_sim_us: Micros = NEVER_US  # the deadline of the armed timer, in simulation time
        self._timer_node_us: Micros = NEVER_US  # the same deadline on the node's clock
        self._paused_at_us: Micros = 0
        self._backlog: list[ReplicaInput] = []
        self._request_batch: list[FromClient] = []
        self._open_requests: dict[int, Client] = {}
        self._rng: SeededRng | None = None  # of the newest process
        self._reseeded_with = 0

    def reseed(self, seed: int) -> None:
        """Give the disk, the process and all later processes other random values."""
        self._reseeded_with = seed
        self.disk.reseed(seed)
        if self._rng is not None:
            self._rng.reseed(seed)

    # ---- process lifecycle --------------------------------------------------------------------------------------

    def start(self) -> None:
        """Start a new process from the state on disk."""
        world = self._world
        setup = self._world.setup
        recovered = self.disk.recover()
        self.epoch += 1
        rng = SeededRng(setup.seed, "node", self.node, self.epoch)
        self._rng = rng
        if self._reseeded_with:
            rng.reseed(self._reseeded_with)
        hard = recovered.hard
        entries = recovered.entries
        snapshot = recovered.snapshot
        base = recovered.base
        policy = world.tuner.take_start_policy(self.node)
        self.replica = Replica(
            self.node, world.nodes, setup.voters, policy, rng, self.epoch, hard, entries, snapshot, base
        )
        last_index = base[0] + len(entries)
        world.trace_hasher.add((world.now, self.number, "starts", hard, last_index))
        self._report_process_state("up", "started")
        raft = self.replica.raft
        last_term = entries[-1].term if entries else base[1]
        membership = None if raft is None else raft.config_at(recovered.committed[0])
        world.checker.check_event(
            NodeReady(
                self.node, world.now, self.epoch, 0, hard.term, last_index, last_term, *recovered.committed, membership
            )
        )
        self.handle_input(_TICK)
        world.checker.check_state(self)  # check the recovered state before any message changes it
        world.gossip_checker.check_host(self)

    def crash(self) -> None:
        """Kill the process. SIGKILL and power loss are modelled alike: unsynced writes may be lost."""
        if self._world.turn_recorder is not None:
            self._world.turn_recorder.record_queued_inputs_lost(self)
        self.replica = None
        self.paused = False
        self._disarm_timer()
        self._backlog = []
        self._request_batch = []
        self.disk.crash()
        self._report_process_state("down", "SIGKILL")
        self._world.trace_hasher.add((self._world.now, self.number, "crashes"))
        for token, client in self._open_requests.items():
            client.on_connection_lost(token)
        self._open_requests = {}

    def pause(self) -> None:
        self.paused = True
        self._paused_at_us = self._world.now
        self._report_process_state("paused", "SIGSTOP")

    def resume(self) -> None:
        """Resume the process: report the clock gap if it is long enough, handle the queued inputs, then tick."""
        self.paused = False
        self._report_process_state("up", "SIGCONT")
        world = self._world
        world.trace_hasher.add((world.now, self.number, "wakes"))
        gap_us = world.now - self._paused_at_us
        backlog = self._backlog
        self._backlog = []
        if gap_us > world.policy.freeze_gap_us:
            world.checker.check_event(ClockGap(self.node, world.now, gap_us))
            self.handle_input(ProcessResumed(gap_us))
        for input in backlog:
            if world.turn_recorder is not None:
                world.turn_recorder.record_input_dequeued(self)
            self.handle_input(input)
        self._disarm_timer()
        self.handle_input(Tick())

    def set_fault(self, fault: NodeFault) -> None:
        """Replace the active clock and disk faults."""
        if fault == self._fault:
            return
        self._fault = fault
        if self._clock is None and (fault.skew_us or fault.drift != 1.0):
            self._clock = NodeClock(self._world.now)
        if self._clock is not None:
            self._clock.set_fault(fault.skew_us, fault.drift, self._world.now)
            self._disarm_timer()
            if self.replica is not None:
                self._arm_timer(self.replica.deadline())
        self.disk.set_fault(fault.disk, fault.disk_delay_us)

    def send_command(self, verb: str, argument: str) -> None:
        """Pass an operator command to the replica. It is ignored if the process is down or paused."""
        if self.replica is not None and not self.paused:
            self.handle_input(OperatorCommand(verb, argument))

    def _report_process_state(self, state: str, reason: str) -> None:
        world = self._world
        world.checker.notify_listener(
            world.record_event(ProcessChanged(world.now, self.node, state, 0, self.epoch, reason))
        )

    # ---- inputs -------------------------------------------------------------------------------------------------

    def deliver(self, input: ReplicaInput) -> bool:
        """Handle an input, or queue it if the process is paused. Return False if the input is lost."""
        if self.replica is None:
            return False
        if not self.paused:
            self.handle_input(input)
        elif len(self._backlog) < BACKLOG_MAX or type(input) in _NEVER_DROPPED_INPUTS:
            self._backlog.append(input)
            if self._world.turn_recorder is not None:
                self._world.turn_recorder.record_input_queued(self)
        else:
            return False
        return True

    def accept_request(self, client: Client, request: FromClient) -> bool:
        """Accept a client request. Return False if the process is down."""
        if self.replica is None:
            return False
        self._open_requests[request.token] = client
        if not self._batch_us:
            self.deliver(request)
        else:
            self._request_batch.append(request)
            if len(self._request_batch) == 1:
                self._world.call_later(self._batch_us, self._deliver_request_batch, self.epoch)
        return True

    def _deliver_request_batch(self, epoch: int) -> None:
        if epoch == self.epoch and self._request_batch:
            batch = self._request_batch
            self._request_batch = []
            self.deliver(ClientBatch(tuple(batch)))

    def _on_durable(self, token: int) -> None:
        self.deliver(Persisted(token))

    # ---- effects and timers -------------------------------------------------------------------------------------

    def handle_input(self, input: ReplicaInput) -> None:
        """Pass one input to the replica, perform the resulting effects, and arm the timer."""
        replica = self.replica
        world = self._world
        assert replica is not None
        clock = self._clock
        now = (world.now if clock is None else clock.now(world.now)) + self._clock_offset_us
        world.trace_hasher.add((world.now, self.number, input))
        turn_recorder = world.turn_recorder
        if turn_recorder is not None:
            turn_recorder.begin_turn(self, input)
        try:
            effects = replica.handle(input, now)
        except FaultlineError:
            raise  # the replica detected an invariant violation, or rejected an operator command
        except Exception as error:
            raise InvariantViolation(NO_UNHANDLED_EXCEPTIONS, f"{self.node}: {_describe_exception(error)}") from error
        if turn_recorder is not None:
            turn_recorder.record_effects(effects)
        for effect in effects:
            if type(effect) is SendPeer:
                self.links[effect.to].send(effect.message)
            else:
                _EFFECT_HANDLERS[type(effect)](self, effect)
        if world.checker.is_state_check_due:
            world.checker.check_state(self)
        if replica.due_us < self._timer_node_us:
            self._arm_timer(replica.due_us)

    def _emit_event(self, report: EmitEvent) -> None:
        self._world.checker.check_node_event(self, report.event)

    def _persist(self, persist: Persist) -> None:
        if self._fault.disk != "ok":
            self._world.fault_effects.record(self.node, DISK, self._world.now)
        self.disk.submit(persist)

    def _send_gossip(self, effect: SendGossip) -> None:
        self.links[effect.to].send_gossip(effect.message)

    def _send_reply(self, effect: SendReply) -> None:
        client = self._open_requests.pop(effect.token, None)
        if client is not None:
            client.on_reply_sent(effect.token, effect.reply, self.node)

    def node_time_us(self) -> Micros:
        """Return the time on the node's own clock, which has an offset, and possibly injected skew and drift."""
        now = self._world.now
        return (now if self._clock is None else self._clock.now(now)) + self._clock_offset_us

    def metrics(self, now: Micros) -> ProcessMetrics:
        """Return the machine's metrics at node time `now`. Metrics that are too costly to simulate are zero."""
        replica = self.replica
        world = self._world
        raft = replica.raft if replica is not None else None
        busy_us = 0 if self.disk.idle else max(1, raft.disk_busy_us(now) if raft is not None else 0)
        skew_us = 0 if self._clock is None else self._clock.offset_us(world.now)
        return ProcessMetrics(self.epoch, disk_busy_us=busy_us, skew_us=skew_us)

    def _disarm_timer(self) -> None:
        self._timer_sim_us = self._timer_node_us = NEVER_US

    def _arm_timer(self, due_us: Micros) -> None:
        """Arm the timer for `due_us` on the node's clock.

        An armed timer is not moved when its deadline becomes later. It fires early instead, and is then armed again.
        """
        world = self._world
        clock = self._clock
        self._timer_node_us = due_us
        due_us -= self._clock_offset_us
        if clock is not None:
            due_us = world.now + clock.until(due_us, world.now)
        # Wait at least 1 µs, so that a timer that is always due cannot stop simulation time.
        self._timer_sim_us = due_us = max(due_us, world.now + 1)
        world.last_callback_id += 1
        heappush(world.callback_queue, (due_us, world.last_callback_id, self._timer_fired, due_us))

    def _timer_fired(self, due_us: Micros) -> None:
        if due_us != self._timer_sim_us:
            return  # superseded by another timer
        self._disarm_timer()
        replica = self.replica
        if replica is None or self.paused:
            return
        due_us = replica.deadline()
        if due_us <= self.node_time_us():
            self.handle_input(_TICK)
        else:
            self._arm_timer(due_us)


_TICK = Tick()
_NEVER_DROPPED_INPUTS: Final = (Persisted, Retune, OperatorCommand, NodesDiscovered)
_EFFECT_HANDLERS: dict[type, Callable[[Host, Any], None]] = {
    Persist: Host._persist,
    EmitEvent: Host._emit_event,
    SendReply: Host._send_reply,
    SendGossip: Host._send_gossip,
}


def _describe_exception(error: Exception) -> str:
    """Describe an exception with the file, line and function that raised it."""
    at = extract_tb(error.__traceback__)[-1]
    return f"{type(error).__name__}: {error} ({Path(at.filename).name}:{at.lineno}, in {at.name})"
