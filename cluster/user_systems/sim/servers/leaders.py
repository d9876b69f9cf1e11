"""Follows the leader of simulated servers, by their role probes or else their state lines."""

from typing import Final

from cluster.core.types import SECOND, Micros, NodeId, Role
from cluster.lab.supervisor.event_hub import EventHub
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.reported_state import StateReported
from cluster.telemetry.events import Event, RoleReported
from cluster.telemetry.queries.roster import find_running_leader
from cluster.user_systems.sim.run.reach import ReachCounter
from cluster.user_systems.sim.servers.aiming.strikes import ServerStriker
from cluster.user_systems.sim.servers.engine import ServerEngine
from cluster.user_systems.sim.servers.stated_roles import StatedRoles
from cluster.user_systems.sim.setup import ProgramSetup

_LEADERLESS_MAX_US: Final[Micros] = 40 * SECOND  # the slowest usual election timeouts are 30 s


def find_leader(events: EventHub, roles: StatedRoles) -> NodeId | None:
    """Return the running leader with the highest term."""
    view = events.view
    if leader := find_running_leader(view):
        return leader
    return roles.find_leader(lambda node: view.nodes[node].process in ("starting", "up"))


class LeaderWatch:
    """Reports each new leader to `striker` and `reach`. Call `begin` when the workload starts, and `tick` regularly.

    Call `handle_state` only if no server has a role probe.
    """

    def __init__(
        self,
        setup: ProgramSetup,
        engine: ServerEngine,
        events: EventHub,
        roles: StatedRoles,
        striker: ServerStriker,
        reach: ReachCounter,
    ) -> None:
        self._events = events
        self._roles = roles
        self._striker = striker
        self._reach = reach
        self._node_count = len(setup.nodes)
        self._probes = engine.cluster.roles
        self._clock = engine.loop.clock
        self._first_leaders: set[NodeId] = set()  # each shard has one
        self._began_us: Micros = 0
        self._led_us: Micros = 0  # when a state line last named a running leader
        self.has_changed_leader = False

    @property
    def had_leader(self) -> bool:
        return bool(self._first_leaders)

    def begin(self) -> None:
        self._began_us = self._clock.lab_us

    def tick(self) -> None:
        if self._roles.seen and find_leader(self._events, self._roles):
            self._led_us = self._clock.lab_us

    def handle_event(self, event: Event) -> None:
        if isinstance(event, RoleReported) and event.role == Role.LEADER.value:
            self._record_leader(event.node, self._probes.leaders)

    def handle_state(self, event: StateReported) -> None:
        if not self._roles.update(event.node):
            return
        pacer = self._striker.pacer
        pacer.has_roles |= self._roles.has_known_role
        # One of two is no majority.
        pacer.has_elections |= Role.CANDIDATE in self._roles.seen and self._node_count > 2
        if find_leader(self._events, self._roles) == event.node:
            self._record_leader(event.node, [event.node])

    def _record_leader(self, node: NodeId, leaders: list[NodeId]) -> None:
        self._reach.record_leader(node, self._probes.shards.get(node, ""))
        if not self._began_us or not self._first_leaders:
            self._first_leaders = set(leaders)
        self.has_changed_leader |= bool(self._began_us) and node not in self._first_leaders
        if self._events.view.traffic.phase != traffic.PHASE_FINISHING:
            elapsed_us = self._clock.lab_us - self._began_us if self._began_us else 0
            self._striker.record_leader(node, elapsed_us)

    def describe_leaderless_end(self) -> str:
        """Return a note if the state lines once named a leader, but have not done so for long. Otherwise return ""."""
        gap_us = self._clock.lab_us - self._led_us
        if self._led_us and gap_us > _LEADERLESS_MAX_US:
            return f"no running server was the leader in the last {gap_us // SECOND} s of the run"
        return ""
