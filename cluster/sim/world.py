"""Simulates one cluster in virtual time: its machines (*hosts*), network links, workload clients and faults.

Everything that happens is a callback in one queue. For example, sending a message schedules a callback that delivers it
after the link's latency. A *step* advances the clock to the earliest callback and runs it. Callbacks with the same time
run in the order in which they were scheduled.

Faults come from the *schedule*, a list of timed faults that is normally generated from the seed, and from a user's
commands. As in a live lab, each active fault is tracked as a *lease*, which has an issuer and an expiry time. The state
of the hosts and links is always computed from all active leases.

The *issuer* is the source of a command, such as the schedule or a user's script. Parameters named `client_name` hold
the issuer's name, which is unrelated to the workload clients.
"""

from __future__ import annotations

from collections.abc import Callable
from heapq import heappop, heappush
from typing import Any
from zlib import crc32

from cluster.check.violation import Violation
from cluster.commands import Command, display_command, model
from cluster.commands.roster import Roster
from cluster.commands.tuning import Tuning
from cluster.core.errors import CorruptLog, InvariantViolation, UsageError
from cluster.core.types import MS, SECOND, Micros, NodeId, Role
from cluster.faults.leases import Lease, LeaseTable
from cluster.faults.plan import NodeFault, partition_sides
from cluster.sim.clients import Client, SteadyWriter
from cluster.sim.gossip_checker import GossipChecker
from cluster.sim.host import Host
from cluster.sim.hot_keys import HotKeyChooser
from cluster.sim.housekeeper import HOUSEKEEPING_INTERVAL_US, Housekeeper
from cluster.sim.network import Link
from cluster.sim.rng import SeededRng
from cluster.sim.run_checker import RunChecker, RunListener, ViolationFound
from cluster.sim.schedule import TimedCommand, format_timed_command, iter_schedule
from cluster.sim.script_faults import NOTHING_TO_UNDO, SCRIPT_CLIENT
from cluster.sim.script_revision_1 import Revision1ScriptRun
from cluster.sim.script_run import ScriptRun
from cluster.sim.setup import Setup, build_policy, runs_gossip_checks, sample_environment
from cluster.sim.trace_hash import TraceHasher
from cluster.sim.tuner import Tuner
from cluster.sim.turn_recorder import TurnRecorder
from cluster.telemetry.control import HistoryLine
from cluster.telemetry.events import (
    ENDED_BY_CRASH,
    Event,
    FaultBegan,
    FaultEnded,
    LabOpened,
    PlanChanged,
    ProcessChanged,
)
from cluster.telemetry.script.leader_request import LeaderCommand, encode_order
from cluster.telemetry.script.preconditions import check_wipe, select_resume_targets

STATE_INTERVAL_US: Micros = 100 * MS  # between two samples of the nodes' states for the checkers
SCHEDULE_CLIENT = "seed"  # the issuer of the schedule's faults


class World:
    """A discrete-event simulation of one cluster. Call `begin` once, and then `run`.

    `run_listener` receives the run's telemetry events and its history of client operations.

    Attributes:
        event_queue: The scheduled callbacks, as a heap of (time, id, callback, argument).
        last_event_id: The id of the most recently scheduled callback. Increment it before every push. A message has the
            id of the callback that delivers it.
        is_in_step: Whether a step is running.
        trace_hasher: Computes a hash of all node inputs, by which two runs can be compared.
        turn_recorder: Records each node's inputs and their effects for the debugger, or is None.
        script_run: The running user script, or None.
    """

    def __init__(
        self, setup: Setup, run_listener: RunListener | None = None, turn_recorder: TurnRecorder | None = None
    ) -> None:
        self.setup = setup
        self.turn_recorder = turn_recorder
        environment = sample_environment(setup)
        self.policy = build_policy(setup, environment)
        self.now: Micros = 0
        self.last_event_id = 0
        self.is_in_step = False
        self.event_queue: list[tuple[Micros, int, Callable[[Any], None], Any]] = []
        self.steps = self.message_count = self.client_message_count = self.heartbeat_count = self.gossip_count = 0
        self.network_rng = SeededRng(setup.seed, "network")
        self.trace_hasher = TraceHasher()
        self.script_run = _build_script_run(self, setup)
        if self.script_run is not None and self.script_run.needs_events:
            run_listener = _combine_listeners(self.script_run.on_event, run_listener)
        self.checker = RunChecker(self, run_listener)
        self.gossip_checker = GossipChecker(self)
        self.tuner = Tuner(self)
        self.hot_keys = HotKeyChooser()
        self.faults_applied = bytearray()  # for each scheduled fault so far: 1 if it was applied, 0 if it was rejected
        self._tokens = 0
        self._is_schedule_cancelled = False
        self._workload_interval_us: Micros = 0  # of each client; 0 until a script sets a rate
        self.leases = LeaseTable()
        self._schedule = iter_schedule(setup, environment)
        self.hosts: dict[NodeId, Host] = {node: Host(self, node, environment) for node in setup.members}
        self._links = [
            self._create_link(a, b, environment) for a in self.hosts.values() for b in self.hosts.values() if a is not b
        ]
        self.clients = [
            Client(self, number, environment.think_us, lease_reads=environment.lease_reads)
            for number in range(1, environment.clients + 1)
        ]
        if self.script_run is not None and self.script_run.expects_writes:
            self.clients.append(SteadyWriter(self, len(self.clients) + 1))
        self.housekeeper = Housekeeper(self)
        self.user_keys: set[str] = set()  # the keys that a script or the debugger has tried to write

    def _create_link(self, source: Host, target: Host, environment: Any) -> Link:
        link = source.links[target.node] = Link(self, source, target, environment)
        return link

    # ---- time ---------------------------------------------------------------------------------------------------

    def call_later(self, delay_us: Micros, callback: Callable[[Any], None], argument: Any) -> None:
        """Schedule `callback(argument)` to run after `delay_us`."""
        self.last_event_id += 1
        heappush(self.event_queue, (self.now + delay_us, self.last_event_id, callback, argument))

    def next_token(self) -> int:
        """Return a new id for a client request, by which its response is routed."""
        self._tokens += 1
        return self._tokens

    def run(self, steps: int) -> None:
        """Run up to `steps` more steps. Raise `ViolationFound` if an invariant is violated."""
        heap = self.event_queue
        pop = heappop
        limit = self.steps + steps
        done = self.steps
        # The debugger's actions and the final heal are applied between steps, while this flag is false.
        self.is_in_step = True
        try:
            while done < limit and heap:
                self.now, _, callback, argument = pop(heap)
                done += 1
                callback(argument)
        except InvariantViolation as error:
            raise ViolationFound(Violation(error.invariant, self.now, error.evidence)) from error
        except CorruptLog as error:
            raise ViolationFound(Violation("what a disk holds can be read back", self.now, str(error))) from error
        finally:
            self.steps = done
            self.is_in_step = False

    def run_until(self, condition: Callable[[], bool], steps_max: int) -> bool:
        """Run until `condition()` is true. Return False if it is still false after `steps_max` steps."""
        for _ in range(steps_max // 20):
            if condition():
                return True
            self.run(20)
        return condition()

    # ---- startup ------------------------------------------------------------------------------------------------

    def begin(self) -> None:
        """Start the nodes, the workload clients, the fault schedule and the script."""
        raft = self.policy.raft
        detect = self.policy.detect
        setup = self.setup
        self.checker.check_event(
            LabOpened(
                self.now,
                f"seed {setup.seed}",
                setup.seed,
                setup.members,
                setup.voters,
                "sim",
                len(setup.voters) // 2 + 1,
                detect.threshold,
                detect.decider,
                raft.heartbeat_us,
                raft.election_min_us,
                self.policy.gossip.interval_us,
                self.policy.gossip.fanout,
                0.0,
                "",
                setup.mistakes,
                tuning=Tuning.from_policy(self.policy),
            )
        )
        for host in self.hosts.values():
            host.start()
        for client in self.clients:
            self.call_later(client.number * MS, client.begin, None)
        self.call_later(HOUSEKEEPING_INTERVAL_US, self.housekeeper.begin, None)
        self.call_later(STATE_INTERVAL_US, self._sample_states, None)
        self._schedule_next_fault()
        if self.script_run is not None:
            self.script_run.begin()

    def _sample_states(self, _: None) -> None:
        self.checker.check_all_states(self.hosts.values())
        self.gossip_checker.check_hosts_if_due()
        self.call_later(STATE_INTERVAL_US, self._sample_states, None)

    # ---- faults -------------------------------------------------------------------------------------------------

    def _schedule_next_fault(self) -> None:
        timed = next(self._schedule, None)
        if timed is not None:
            self.call_later(max(0, timed[0] - self.now), self._apply_scheduled_fault, timed)

    def _apply_scheduled_fault(self, timed: TimedCommand) -> None:
        """Apply one scheduled fault. Skip it if it is rejected, for example because there is no leader."""
        if self._is_schedule_cancelled:
            return
        command = timed[1]
        try:
            if self.setup.gossip_revision > 1 and isinstance(command, model.Rumour | model.Tune | model.Undo):
                self.execute_command(command, SCHEDULE_CLIENT)
            else:
                self._execute(command)
        except UsageError:
            self.faults_applied.append(0)
        else:
            self.faults_applied.append(1)
        self._schedule_next_fault()

    def applied_schedule(self) -> tuple[str, ...]:
        """Return the scheduled faults that have been applied so far, as script lines."""
        # Regenerating the schedule saves the memory of storing it.
        schedule = iter_schedule(self.setup, sample_environment(self.setup))
        return tuple(
            [
                format_timed_command(timed)
                for timed, was_applied in zip(schedule, self.faults_applied, strict=False)
                if was_applied
            ]
        )

    def execute_command(self, command: Command, client_name: str = SCRIPT_CLIENT) -> None:
        """Execute a command for the issuer `client_name`. Raise `UsageError` if the current state does not allow it."""
        roster = self.roster()
        match command.resolved(roster):
            case model.Heal() as heal:
                self._heal(heal)
            case model.Undo():
                self._undo(client_name)
            case model.Restart(targets=targets):
                self.restart(tuple(node for node in targets if node in roster.down))
            case model.Resume() as resume:
                self.resume(resume, roster)
            case model.Rumour(text=text):
                self._start_rumour(text, roster)
            case model.Tune() as tune:
                self.tuner.tune(tune, client_name)
            case model.Wipe() as wipe:
                self._wipe(wipe)
            case model.Workload(rate=rate):
                self._set_workload(rate)
            case _:
                self._execute(command, client_name)

    def _heal(self, heal: model.Heal) -> None:
        """Execute a `heal` command: end the faults that it selects."""
        leases = self.leases.matching(heal)
        if not leases and heal.targets:
            raise UsageError(f"no fault affects {', '.join(heal.targets)}")
        for lease in leases:
            self.end_lease(lease.id, "healed")

    def _undo(self, client_name: str) -> None:
        """Revert the newest fault or `tune` command of the issuer `client_name`."""
        if self.tuner.undo(client_name) is not None:
            return
        newest = self.leases.newest_of(client_name)
        if newest is None:
            raise UsageError(NOTHING_TO_UNDO)
        self.end_lease(newest.id, "healed")

    def _start_rumour(self, text: str, roster: Roster) -> None:
        """Give one running node a text to spread by gossip."""
        running = roster.running
        if not running:
            raise UsageError("no node is running to receive the rumor")
        self.hosts[running[roster.draw % len(running)]].send_command("rumour", text or "a rumour")

    def _wipe(self, wipe: model.Wipe) -> None:
        """Erase the disks of the command's targets."""
        check_wipe(wipe, [host.node for host in self.hosts.values() if host.replica is not None])
        self.trace_hasher.add((self.now, wipe.verb))
        for node in wipe.targets:
            self.hosts[node].disk.wipe()
        lease_id = self.leases.next_id()
        self.checker.check_event(
            self.record_event(
                FaultBegan(self.now, lease_id, "wipe", wipe.canonical(), "", wipe.targets, 0, SCRIPT_CLIENT)
            )
        )
        self.checker.emit(self.record_event(FaultEnded(self.now, lease_id, "done", "the data on disk is lost")))

    def _set_workload(self, rate: int | None) -> None:
        """Set the total rate in operations per second. 0 stops the clients; None resumes them at their last rate."""
        if rate:
            self._workload_interval_us = len(self.clients) * SECOND // rate
        for client in self.clients:
            client.set_pace(on=rate != 0, interval_us=self._workload_interval_us)

    def restart(self, nodes: tuple[NodeId, ...]) -> None:
        """Restart crashed nodes by removing them from every crash fault."""
        self._release_nodes(model.Crash, nodes, "undone")

    def resume(self, command: model.Resume, roster: Roster) -> tuple[NodeId, ...]:
        """Resume the command's targets and return those that were paused. Raise `UsageError` if none was."""
        nodes = select_resume_targets(
            command, command.resolved(roster), [node for node in self.hosts if self.leases.is_paused(node)]
        )
        self._release_nodes(model.Pause, nodes, "healed")
        return nodes

    def _release_nodes(
        self, kind: type[model.Pause] | type[model.Crash], nodes: tuple[NodeId, ...], reason: str
    ) -> None:
        """Remove `nodes` from all faults of one kind, and end the faults that have no targets left."""
        ended, narrowed = self.leases.release(kind, nodes)
        for lease in ended:
            self.checker.emit(self.record_event(FaultEnded(self.now, lease.id, reason, lease.residue)))
        for lease in narrowed:
            self.checker.check_event(self.record_event(_fault_began_event(lease, self.now)))
        for lease in (*ended, *narrowed):
            self._apply_leases(lease)

    def _execute(self, command: Command, client_name: str = SCHEDULE_CLIENT) -> None:
        """Execute a fault or a command for the leader. Raise `UsageError` for any other command."""
        roster = self.roster()
        resolved = command.resolved(roster)
        if isinstance(resolved, model.Fault):
            self.start_fault(resolved, roster, client_name)
        elif isinstance(resolved, LeaderCommand):
            self.send_to_leader(roster.leader, resolved)
        else:
            self.trace_hasher.add((self.now, resolved.verb))
            raise UsageError(f"{display_command(command.verb)} is not a fault")

    def start_fault(self, fault: model.Fault, roster: Roster, client_name: str) -> Lease:
        """Start a fault whose targets have been resolved to nodes. Raise `UsageError` if it would change nothing."""
        self.trace_hasher.add((self.now, fault.verb))
        lease = self.leases.grant(fault, roster, "", client_name, self.now)
        self._count_fault(fault)
        self.checker.check_event(self.record_event(_fault_began_event(lease)))
        if isinstance(fault, model.Crash):
            self._release_pauses(fault.targets)
        self.call_later(lease.until_us - self.now, self._expire_lease, lease.id)
        self._apply_leases(lease)
        return lease

    def _release_pauses(self, crashed: tuple[NodeId, ...]) -> None:
        """Remove the `crashed` nodes from all pause faults."""
        ended, narrowed = self.leases.release(model.Pause, crashed)
        for lease in ended:
            self.checker.emit(self.record_event(FaultEnded(self.now, lease.id, ENDED_BY_CRASH, "")))
        for lease in narrowed:
            self.checker.emit(self.record_event(_fault_began_event(lease, self.now)))

    def start_repetition(self, every: model.Every, roster: Roster, client_name: str) -> Lease:
        """Create a lease for an `every` command, which repeats another command, so that `heal` can stop it.

        The caller runs the repeated command, and ends the lease when it expires.
        """
        lease = self.leases.grant(every, roster, "", client_name, self.now)
        self.checker.emit(self.record_event(_fault_began_event(lease)))
        return lease

    def send_to_leader(self, leader: NodeId | None, command: LeaderCommand) -> None:
        """Send a command, such as a membership change, to the leader. Raise `UsageError` if that fails."""
        self.trace_hasher.add((self.now, command.verb))
        # The command fails if there is no leader, if it names a node that does not exist, or if the leader rejects it.
        if leader is None:
            raise UsageError("there is no leader")
        new: tuple[NodeId, ...] = ()
        if isinstance(command, model.Add):
            new = command.nodes
        elif isinstance(command, model.Replace):
            new = (command.node,)
        if not self.hosts.keys() >= set(new):
            raise UsageError(f"a simulation cannot create nodes: increase --nodes to include {', '.join(new)}")
        verb, argument = encode_order(command)
        self.hosts[leader].send_command(verb, argument)
        self.checker.counters.transfers += isinstance(command, model.Transfer)

    def _count_fault(self, command: model.Fault) -> None:
        counters = self.checker.counters
        match command:
            case model.Crash(targets=targets):
                counters.crashes += sum(self.hosts[node].replica is not None for node in targets)
            case model.Pause():
                counters.pauses += 1
            case model.Partition() | model.ShapedPartition() | model.Isolate():
                counters.cuts += 1
            case model.Disk():
                counters.disk_faults += 1
            case model.Skew() | model.Drift():
                counters.clock_faults += 1
            case _:
                counters.link_faults += 1

    def _expire_lease(self, lease_id: int) -> None:
        """End a lease at its deadline, unless it has already ended."""
        if any(lease.id == lease_id for lease in self.leases.active()):
            self.end_lease(lease_id, "expired")

    def end_lease(self, lease_id: int, reason: str) -> None:
        """End an active fault. `reason` is reported in its `FaultEnded` event."""
        lease = self.leases.end(lease_id)
        self.checker.emit(self.record_event(FaultEnded(self.now, lease_id, reason, lease.residue)))
        self._apply_leases(lease)

    def _apply_leases(self, changed: Lease) -> None:
        """Update hosts and links to match the active leases, after one of them has changed."""
        if changed.plan.links or changed.plan.nodes:
            self._apply_plan()
        down = set[NodeId]()
        stopped = set[NodeId]()
        for lease in self.leases.active():
            if isinstance(lease.command, model.Crash):
                down.update(lease.targets)
            elif isinstance(lease.command, model.Pause):
                stopped.update(lease.targets)
        for host in self.hosts.values():
            if host.node in down:
                if host.replica is not None:
                    host.crash()
                continue
            if host.replica is None:
                host.start()
            if host.node in stopped and not host.paused:
                host.pause()
            elif host.paused and host.node not in stopped:
                host.resume()

    def _apply_plan(self) -> None:
        """Apply the active link, clock and disk faults to the links and hosts."""
        plan = self.leases.plan()
        faults = {(fault.source, fault.target): fault for fault in plan.links}
        for link in self._links:
            link.fault = faults.get((link.source.node, link.target.node))
            link.cut = link.fault is not None and link.fault.cut
        node_faults = {fault.node: fault for fault in plan.nodes}
        for host in self.hosts.values():
            host.set_fault(node_faults.get(host.node, NodeFault(host.node)))
        if self.checker.has_listener:
            self.checker.emit(PlanChanged(self.now, plan, partition_sides(plan, self.hosts)))

    def record_event(self, event: FaultBegan | FaultEnded | ProcessChanged) -> Event:
        """Pass a telemetry event to `turn_recorder`, if there is one, and return the event."""
        if self.turn_recorder is not None:
            self.turn_recorder.add_event(event)
        return event

    def roster(self) -> Roster:
        """Return the current node states, against which targets such as `leader` are resolved."""
        hosts = self.hosts.values()
        return Roster(
            nodes=self.setup.members,
            voters=self.setup.voters,
            down=tuple(host.node for host in hosts if host.replica is None),
            paused=tuple(host.node for host in hosts if host.paused),
            leader=self.leader(),
            # Seeded by the time, so that `any` varies between faults but is the same in a replay.
            draw=crc32(str(self.now).encode()),
        )

    def leader(self) -> NodeId | None:
        """Return the running, unpaused leader with the highest term, or None."""
        leading = [
            (host.replica.raft.term, host.node)
            for host in self.hosts.values()
            if host.replica is not None
            and host.replica.raft is not None
            and host.replica.role is Role.LEADER
            and not host.paused
        ]
        return max(leading)[1] if leading else None

    def heal(self) -> None:
        """End the run's fault injection: end all active faults, and stop the schedule and the script."""
        self._schedule = iter(())
        # The next fault is already in the event queue. Other runs still apply it, because stored repros depend on that.
        self._is_schedule_cancelled = runs_gossip_checks(self.setup)
        if self.script_run is not None:
            self.script_run.stop()
        for lease in self.leases.active():
            self.end_lease(lease.id, "healed")


def _build_script_run(world: World, setup: Setup) -> ScriptRun | None:
    if not setup.script:
        return None
    return Revision1ScriptRun(world, setup.script) if setup.script_revision == 1 else ScriptRun(world, setup.script)


def _fault_began_event(lease: Lease, changed_us: Micros = 0) -> FaultBegan:
    return FaultBegan(
        lease.began_us,
        lease.id,
        lease.kind,
        lease.text,
        "",
        lease.targets,
        lease.until_us,
        lease.client_name,
        changed_us,
    )


def _combine_listeners(first: RunListener, second: RunListener | None) -> RunListener:
    def notify_both(event: Event | HistoryLine) -> None:
        first(event)
        if second is not None:
            second(event)

    return notify_both
