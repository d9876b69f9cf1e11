"""Simulates one cluster in virtual time: its hosts, network links and workload clients.

Everything that happens is a callback in one queue. For example, sending a message schedules a callback that delivers it
after the link's latency. A step advances the clock to the earliest callback and runs it. Callbacks with the same time
run in the order in which they were scheduled.
"""

from collections.abc import Callable
from heapq import heappop, heappush
from typing import Any
from zlib import crc32

from cluster.check.violation import Violation
from cluster.commands.places import Places
from cluster.commands.roster import Roster
from cluster.commands.tuning import Tuning
from cluster.commands.zones import Zones
from cluster.core.errors import CorruptLog, InvariantViolation
from cluster.core.types import MS, SECOND, Micros, NodeId, Role
from cluster.faults.client_links import ClientRoute, find_client_routes
from cluster.faults.fault_table import FaultTable
from cluster.scripts.stale_reads import AckedPuts
from cluster.sim.checking.gossip_checker import GossipChecker
from cluster.sim.checking.run_checker import RunChecker, RunListener, ViolationFound, combine_listeners
from cluster.sim.environment import SimEnvironment, sample_environment
from cluster.sim.faults.fault_injector import FaultInjector
from cluster.sim.faults.schedule_run import ScheduleRun
from cluster.sim.faults.tuner import Tuner
from cluster.sim.machines.host import Host
from cluster.sim.machines.network import Link
from cluster.sim.machines.steered_host import SteeredHost
from cluster.sim.machines.steered_link import SteeredLink
from cluster.sim.rng import SeededRng
from cluster.sim.run_policy import build_policy
from cluster.sim.scripting.script_revision_1 import Revision1ScriptRun
from cluster.sim.scripting.script_run import ScriptRun
from cluster.sim.scripting.steered_script import SteeredScriptRun
from cluster.sim.setup import Setup
from cluster.sim.trace_hash import TraceHasher
from cluster.sim.turn_recorder import TurnRecorder
from cluster.sim.workload.clients import Client
from cluster.sim.workload.hot_keys import HotKeyChooser
from cluster.sim.workload.housekeeper import HOUSEKEEPING_INTERVAL_US, Housekeeper
from cluster.sim.workload.lab_clients import LabClient
from cluster.sim.workload.script_clients import SteadyWriter
from cluster.telemetry.events import (
    Event,
    FaultBegan,
    FaultEnded,
    LabOpened,
    PlacesChanged,
    ProcessChanged,
)

STATE_INTERVAL_US: Micros = 100 * MS  # between two samples of the nodes' states for the checkers


class World:
    """A discrete-event simulation of one cluster. Call `begin` once, and then `run`.

    `run_listener` receives the run's telemetry events and its history of client operations.

    Attributes:
        callback_queue: The scheduled callbacks, as a heap of (time, id, callback, argument).
        last_callback_id: The id of the newest callback. Increment it before every push.
        trace_hasher: Hashes all node inputs, so that two runs can be compared.
        turn_recorder: Records the run for the debugger, or is None.
        schedule_run: Injects the faults of `Setup.schedule`, or random faults that are generated from the seed.
        script_run: Runs the user's script, or is None.
        is_steered: Whether chance follows a live run (see `reenactment`).
    """

    def __init__(
        self, setup: Setup, run_listener: RunListener | None = None, turn_recorder: TurnRecorder | None = None
    ) -> None:
        self.setup = setup
        self.turn_recorder = turn_recorder
        environment = sample_environment(setup)
        self.policy = build_policy(setup, environment)
        self.places = Places(setup.zones)
        self.request_allowance_us = setup.zones.request_allowance_us
        self._client_routes: dict[str, dict[NodeId, ClientRoute]] = {}  # by zone, built on demand
        self.acked_puts = AckedPuts()
        plan = setup.reenactment
        self.is_steered = plan is not None
        self.now: Micros = 0 if plan is None else plan.start_us
        if turn_recorder is not None:
            turn_recorder.begin_run(self.now)
        self.last_callback_id = 0
        self.is_in_step = False
        self.callback_queue: list[tuple[Micros, int, Callable[[Any], None], Any]] = []
        self.steps = self.message_count = self.client_message_count = self.heartbeat_count = self.gossip_count = 0
        self.network_rng = SeededRng(setup.seed, "network")
        self.trace_hasher = TraceHasher()
        self.script_run = _build_script_run(self, setup)
        if self.script_run is not None and self.script_run.needs_events:
            run_listener = combine_listeners(self.script_run.on_event, run_listener)
        self.checker = RunChecker(self, run_listener)
        self.gossip_checker = GossipChecker(self)
        self.tuner = Tuner(self)
        self.hot_keys = HotKeyChooser()
        self._tokens = 0
        self._workload_interval_us: Micros = 0  # of each client; 0 until a script sets a rate
        self.active_faults = FaultTable()
        self.fault_injector = FaultInjector(self)
        self.fault_effects = self.fault_injector.effects
        self.schedule_run = ScheduleRun(self, environment)
        # The hosts that `forget` has removed from the lab, or that have not been added to it yet.
        self.forgotten: tuple[NodeId, ...] = () if plan is None else plan.start.absent
        host_class = SteeredHost if self.is_steered else Host
        self.hosts: dict[NodeId, Host] = {node: host_class(self, node, environment) for node in setup.members}
        self.links = [
            self._create_link(a, b, environment) for a in self.hosts.values() for b in self.hosts.values() if a is not b
        ]
        self.clients = [self._create_client(number, environment) for number in range(1, environment.clients + 1)]
        if self.script_run is not None and self.script_run.expects_writes:
            for _ in self.zones.clients_in or ("",):  # one zone may be cut off while the others write
                self.clients.append(SteadyWriter(self, len(self.clients) + 1))
        self.housekeeper = Housekeeper(self)
        self.user_keys: set[str] = set()  # the keys that a script or the debugger has tried to write
        self.earliest_recovery_us: Micros = 0  # an override can prolong the run until this time

    def _create_client(self, number: int, environment: SimEnvironment) -> Client:
        plan = self.setup.reenactment
        if plan is not None and plan.has_lab_clients:
            return LabClient(self, number)
        return Client(self, number, environment.think_us, lease_reads=environment.lease_reads)

    def _create_link(self, source: Host, target: Host, environment: SimEnvironment) -> Link:
        link_class = SteeredLink if self.is_steered else Link
        link = source.links[target.node] = link_class(self, source, target, environment)
        return link

    # ---- time ---------------------------------------------------------------------------------------------------

    def call_later(self, delay_us: Micros, callback: Callable[[Any], None], argument: Any) -> None:
        """Schedule `callback(argument)` to run after `delay_us`."""
        self.last_callback_id += 1
        heappush(self.callback_queue, (self.now + delay_us, self.last_callback_id, callback, argument))

    def next_token(self) -> int:
        """Return a new id for a client request, by which its response is routed."""
        self._tokens += 1
        return self._tokens

    def run(self, steps: int) -> None:
        """Run up to `steps` more steps. Raise `ViolationFound` if an invariant is violated."""
        heap = self.callback_queue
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

    # ---- startup ------------------------------------------------------------------------------------------------

    def begin(self) -> None:
        """Start the nodes, the workload clients, the fault schedule and the script."""
        raft = self.policy.raft
        detect = self.policy.detect
        setup = self.setup
        self.checker.check_event(
            LabOpened(
                at_us=0,
                run=f"seed {setup.seed}",
                seed=setup.seed,
                nodes=self.nodes,
                voters=setup.voters,
                profile="sim",
                quorum=len(setup.voters) // 2 + 1,
                threshold=detect.threshold,
                detector=detect.decider,
                heartbeat_us=raft.heartbeat_us,
                election_min_us=raft.election_min_us,
                gossip_interval_us=self.policy.gossip.interval_us,
                fanout=self.policy.gossip.fanout,
                started_wall_s=0.0,
                version="",
                injected_bugs=setup.injected_bugs,
                tuning=Tuning.from_policy(self.policy),
            )
        )
        if self.zones:
            self.checker.check_event(self.record_event(PlacesChanged(0, self.places, "start")))
        for node in self.nodes:
            self.hosts[node].start()
        for client in self.clients:
            self.call_later(client.number * MS, client.start_next_operation, None)
        self.call_later(HOUSEKEEPING_INTERVAL_US, self.housekeeper.start_next_operation, None)
        self.call_later(STATE_INTERVAL_US, self._sample_states, None)
        self.schedule_run.begin()
        if self.script_run is not None:
            self.script_run.begin()

    def _sample_states(self, _: None) -> None:
        self.checker.check_all_states(self.hosts.values())
        self.gossip_checker.check_hosts_if_due()
        self.call_later(STATE_INTERVAL_US, self._sample_states, None)

    # ---- control ----------------------------------------------------------------------------------------------------

    def set_workload(self, rate: int | None) -> None:
        """Set the total rate in operations per second. 0 stops the clients; None resumes them at their last rate."""
        if rate:
            self._workload_interval_us = len(self.clients) * SECOND // rate
        for client in self.clients:
            client.set_workload(on=rate != 0, interval_us=self._workload_interval_us)

    def set_places(self, places: Places) -> None:
        """Apply new distances to the links and the clients. `Tuner` applies the nodes' settings."""
        has_moved = places.zones != self.zones
        self.places = places
        if not has_moved:
            return
        self.request_allowance_us = places.zones.request_allowance_us
        self.forget_client_routes()
        for link in self.links:
            link.update_distance()
        for client in (*self.clients, self.housekeeper):
            client.zone = places.zones.zone_of_client(client.number)

    def forget_client_routes(self) -> None:
        self._client_routes.clear()

    def end_steering(self) -> None:
        """Leave the rest of a re-enactment to chance."""
        if not self.is_steered:
            return
        self.is_steered = False
        for host in self.hosts.values():
            assert isinstance(host, SteeredHost)
            host.release_timer()

    def stop_fault_injection(self) -> None:
        """Stop the schedule and the script, and end all active faults."""
        self.schedule_run.stop()
        if self.script_run is not None:
            self.script_run.stop()
        self.fault_injector.end(self.active_faults.active(), "healed")

    def record_event(self, event: FaultBegan | FaultEnded | ProcessChanged | PlacesChanged) -> Event:
        """Pass a telemetry event to `turn_recorder`, if there is one, and return the event."""
        if self.turn_recorder is not None:
            self.turn_recorder.record_external_event(event)
        return event

    # ---- queries ----------------------------------------------------------------------------------------------------

    @property
    def nodes(self) -> tuple[NodeId, ...]:
        """The nodes that have not been forgotten."""
        return tuple([node for node in self.hosts if node not in self.forgotten])

    @property
    def zones(self) -> Zones:
        return self.places.zones

    def find_client_route(self, zone: str, node: NodeId) -> ClientRoute:
        if zone not in self._client_routes:
            self._client_routes[zone] = find_client_routes(zone, self.zones, self.active_faults.plan(), self.nodes)
        return self._client_routes[zone].get(node, ClientRoute())

    def roster(self) -> Roster:
        """Return the current node states, against which targets such as `leader` are resolved."""
        nodes = self.nodes
        hosts = [self.hosts[node] for node in nodes]
        return Roster(
            nodes=nodes,
            voters=tuple([node for node in self.setup.voters if node in nodes]),
            forgotten=self.forgotten,
            down=tuple(host.node for host in hosts if host.replica is None),
            paused=tuple(host.node for host in hosts if host.paused),
            leader=self.leader(),
            # Seeded by the time, so that `any` varies between faults but is the same in a replay.
            draw=crc32(str(self.now).encode()),
            zones=self.zones,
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


def _build_script_run(world: World, setup: Setup) -> ScriptRun | None:
    if setup.reenactment is not None:
        return SteeredScriptRun(world, setup.reenactment)
    if not setup.script:
        return None
    return Revision1ScriptRun(world, setup.script) if setup.script_revision == 1 else ScriptRun(world, setup.script)
