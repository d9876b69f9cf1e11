"""`FaultEffects`: what the faults of a run have disturbed, and whether they had enough effect to test anything."""

from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.telemetry.events import (
    FaultBegan,
)
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.application.faults import NEMESIS
from cluster.user_systems.checking.idle_faults import CLIENT_ADVICE, IdleFaults
from cluster.user_systems.checking.partition_tracker import PartitionTracker
from cluster.user_systems.checking.vacuity import VacuityCode, VacuousRun
from cluster.user_systems.targets import kind_of

_PARTITION_COMMANDS = ("cut", "isolate")
_PROXY_ADVICE = "servers that connect to each other must use {PORT.proxy} ports"


class FaultEffects:
    """Pass `allows_idle_partitions` if partitions can strike nodes that are down or idle.

    Attributes:
        were_requests_blocked: Whether something that Maelstrom cannot do may have blocked a request.
    """

    def __init__(
        self, options: UserNodeOptions, idle_faults: IdleFaults, *, is_simulated: bool, allows_idle_partitions: bool
    ) -> None:
        self._options = options
        self._idle_faults = idle_faults
        self._is_simulated = is_simulated
        self._allows_idle_partitions = allows_idle_partitions
        self._kind = kind_of(options.servers)
        # The proxies between servers attribute a drop to every partition that blocks the link.
        self._partitions = PartitionTracker(blames_one_partition=self._kind.has_messages)
        self._traffic = TrafficCounted(0)
        self._has_nemesis_acted = False
        self.were_messages_manipulated = False
        self.were_requests_blocked = False
        self.has_clock_fault = False
        self.unused_servers: dict[str, str] = {}  # by the name of their table, with the text for the report

    def record_began(self, event: FaultBegan) -> None:
        self._has_nemesis_acted |= event.by == NEMESIS
        self.were_requests_blocked |= event.kind not in _PARTITION_COMMANDS or not self._kind.has_messages
        self.has_clock_fault |= event.kind in ("skew", "drift")
        self._partitions.record_began(event)

    def record_ended(self, fault_id: int) -> None:
        self._partitions.record_ended(fault_id)
        self._idle_faults.record_ended(fault_id)

    def record_manipulation(self) -> None:
        self.were_requests_blocked = True
        self.were_messages_manipulated = True

    def record_traffic(self, traffic: TrafficCounted) -> None:
        self._traffic = traffic
        self._idle_faults.record_traffic(traffic)

    def find_vacuity(self, bypass: str) -> VacuousRun | None:
        """Return why the faults tested nothing. `bypass` describes traffic that avoided the proxies, or is ""."""
        if self._options.nemesis and not self._has_nemesis_acted:
            reason = "the run ended before the nemesis injected a fault; use a longer --for"
            return VacuousRun(VacuityCode.IDLE_FAULTS, reason)
        if bypass:
            return VacuousRun(VacuityCode.IDLE_FAULTS, bypass)
        if vacuity := self._idle_faults.find_vacuity():
            return vacuity
        if reason := self._describe_idle_partition():
            return VacuousRun(VacuityCode.IDLE_FAULTS, reason)
        if not self._is_simulated and (reason := self._describe_idle_fault()):  # a sweep pools its seeds first
            return VacuousRun(VacuityCode.IDLE_FAULTS, reason)
        return None

    def _describe_idle_fault(self) -> str:
        reason = next(filter(None, self.index_requested().values()), "")
        file = self._options.servers
        if reason and file and not file.has_private_networks and self._idle_faults.has_idle_link:
            return f"{reason}; {_PROXY_ADVICE}"
        return reason

    def index_requested(self) -> dict[str, str]:
        """Like `IdleFaults.index_requested`, with an entry for each table of servers, so that a sweep pools those."""
        if self._kind.has_messages and not self._traffic.node_messages:  # such nodes are immune to link faults
            return {}
        tables = {f"[{each.group}]": self.unused_servers.get(each.group, "") for each in self._kind.servers}
        return self._idle_faults.index_requested() | tables

    def _describe_idle_partition(self) -> str:
        number = self._partitions.find_without_drops(self._traffic.drops_by_fault)
        if number in self._partitions.on_clients:
            return f"partition #{number} blocked no traffic; {CLIENT_ADVICE}"
        if self._traffic.node_messages:
            if number is None or self._allows_idle_partitions:
                return ""
            effect = "blocked no traffic between servers" if self._kind.servers else "dropped no message between nodes"
            return f"partition #{number} {effect}"
        if (file := self._options.servers) and self._partitions.has_partitions:
            if self._is_simulated:  # every port is reachable
                return "no server connected to another"
            if file.has_private_networks:
                return "no server connected to another; on a private network, they can reach only each other's `ports`"
            return (
                "no connection between servers passed through a proxy; to affect an application, write "
                f"'partition client | SERVER'; {_PROXY_ADVICE}"
            )
        return ""

    def list_notes(self) -> list[str]:
        notes = self._idle_faults.describe_unconfirmed()
        if self._partitions.has_partitions and not self._traffic.node_messages:
            notes.append("the nodes sent no messages to each other, so partitions had no effect")
        if corrupted := self._traffic.count_effects("corrupt"):
            notes.append(
                f"messages corrupted: {corrupted}; "
                "a system without checksums can fail because of this, even if it tolerates all other faults"
            )
        return notes
