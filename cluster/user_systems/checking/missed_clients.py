"""Finds the faults that seem meant for an application, but affected only the traffic between servers.

The intent of a command is a guess, so these findings never fail a run, even a strict one. A partition between servers,
and a fault that names a server at both ends of its links, are taken to be deliberate.
"""

import re
from collections import Counter

from cluster.commands import display_command
from cluster.commands.targets import CLIENT, without_port
from cluster.core.types import NodeId
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.telemetry.event_types.traffic import ALL_CLIENTS, TrafficCounted
from cluster.telemetry.events import Event, FaultBegan, LabOpened
from cluster.user_systems.checking.idle_faults import CLIENT_ADVICE, suggest_client_fault

_LINK_KINDS = ("slow", "throttle", "truncate")  # "slow" is the stored name of `latency`


class MissedClients:
    """Compares the effective faults with the clients' use of each server's proxies, since the last `reset`."""

    def __init__(self) -> None:
        self._servers: tuple[ServerInfo, ...] = ()
        self._has_workload = False
        self._faults: dict[int, FaultBegan] = {}
        self._effective: set[int] = set()
        self._client_traffic: Counter[NodeId] = Counter()
        self._earlier_client_traffic: Counter[NodeId] = Counter()

    def record(self, event: Event) -> None:
        match event:
            case LabOpened():
                self._servers = event.servers
                self._has_workload = bool(event.workload)
            case FaultBegan() if self._servers:
                self._faults.setdefault(event.id, event)
            case TrafficCounted() if self._servers:
                self._effective.update(event.effective_faults)
                self._effective.update(fault_id for fault_id, drops in event.drops_by_fault.items() if drops)
                self._client_traffic = Counter()
                for link in event.links:
                    if ALL_CLIENTS in (link.source, link.target):
                        server = link.target if link.source == ALL_CLIENTS else link.source
                        self._client_traffic[server] += link.sent + link.dropped

    def reset(self) -> None:
        self._faults.clear()
        self._earlier_client_traffic = self._client_traffic

    def needs_counters(self) -> bool:
        """Return whether newer traffic counters could change the result of `describe`."""
        return any(self._omits_clients(fault) or self._awaits_clients(fault) for fault in self._faults.values())

    def describe(self) -> list[str]:
        descriptions = []
        for fault in self._list_effective():
            problem = f"fault #{fault.id} ({display_command(fault.text)}) affected only traffic between servers"
            if self._omits_clients(fault) and (used := self._list_used_servers(fault)):
                advice = suggest_client_fault(fault.text, used)
                descriptions.append(f"{problem}; {advice}; to affect only servers, name both ends, as in A>B")
            elif self._awaits_clients(fault) and fault.kind != "refuse":
                descriptions.append(f"{problem}; {CLIENT_ADVICE}")
        return descriptions

    def describe_unconfirmed(self) -> list[str]:
        """Describe each `refuse` whose clients either bypassed the proxy, or tried to connect only during the fault."""
        return [
            f"fault #{fault.id} ({fault.text}) may have reached no client: none used the proxy before or after it"
            for fault in self._list_effective()
            if fault.kind == "refuse" and self._awaits_clients(fault)
        ]

    def _list_effective(self) -> list[FaultBegan]:
        """Return one effective fault for each text, because `every` or a loop repeats a fault."""
        return list({fault.text: fault for fault in self._faults.values() if fault.id in self._effective}.values())

    def _list_used_servers(self, fault: FaultBegan) -> list[NodeId]:
        used = self._client_traffic - self._earlier_client_traffic
        covers_all_clients = CLIENT in _split_words(fault) and not {"|", ">"} & _split_words(fault)
        return [node for node in used if covers_all_clients or node in map(without_port, fault.targets)]

    def _omits_clients(self, fault: FaultBegan) -> bool:
        """Return whether the fault names only a server, as in `latency db 5s`, in a lab that runs no workload."""
        has_one_end = fault.kind in _LINK_KINDS and ">" not in fault.text
        return has_one_end and CLIENT not in fault.targets and not self._has_workload

    def _awaits_clients(self, fault: FaultBegan) -> bool:
        """Return whether the fault names `client` or an applications' port, but no client has used its servers."""
        if CLIENT not in fault.targets or self._list_used_servers(fault):
            return False
        words = _split_words(fault)
        names_client_port = any(
            f"{server.node}.{port.name}" in words or (fault.kind == "refuse" and server.node in words)
            for server in self._servers
            for port in server.ports
            if port.proxy_port and port.proxy_address == server.client_proxy_address
        )
        return CLIENT in words or (names_client_port and not self._has_workload)


def _split_words(fault: FaultBegan) -> set[str]:
    return set(re.split(r"[ ,]", fault.text))
