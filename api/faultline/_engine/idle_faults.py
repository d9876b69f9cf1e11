"""Finds the network faults on servers that affected no traffic, while the lab runs.

The lab's final checks cover a whole run. A test may never call `finish`, and may share its lab with other tests.
"""

from cluster.commands import display_command
from cluster.commands.targets import CLIENT, without_port
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.messages import InterceptionChanged
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.telemetry.events import Event, FaultBegan, FaultPlanChanged
from cluster.telemetry.view import ClusterView
from cluster.user_systems.checking.idle_faults import CLIENT_ADVICE, suggest_client_fault
from cluster.user_systems.checking.missed_clients import MissedClients


class IdleServerFaults:
    """The faults since the last `take_descriptions`. Faults with the same text, as from a loop, count as one."""

    def __init__(self) -> None:
        self._faults: dict[int, FaultBegan] = {}
        self._on_links: set[int] = set()
        self._effective: set[int] = set()
        self._aimed: set[str] = set()
        self._missed_clients = MissedClients()

    def record(self, event: Event) -> None:
        self._missed_clients.record(event)
        match event:
            case FaultBegan():
                self._faults.setdefault(event.id, event)
            case InterceptionChanged():
                self._aimed.update(event.rules)
            case FaultPlanChanged():
                self._on_links.update(link.fault_id for link in event.plan.links)
            case TrafficCounted():
                self._effective.update(event.effective_faults)
                self._effective.update(fault_id for fault_id, drops in event.drops_by_fault.items() if drops)

    def needs_counters(self) -> bool:
        """Return whether newer traffic counters could change the descriptions."""
        return bool(self._find() or self._find_misses()) or self._missed_clients.needs_counters()

    def _find(self) -> list[FaultBegan]:
        faults = [fault for fault in self._faults.values() if fault.id in self._on_links]
        effective = {fault.text for fault in faults if fault.id in self._effective}
        return list({fault.text: fault for fault in faults if fault.text not in effective}.values())

    def _find_misses(self) -> list[str]:
        return sorted(self._aimed - {fault.requested_text for fault in self._faults.values()})

    def take_descriptions(self, view: ClusterView) -> tuple[list[str], list[str]]:
        """Describe the faults that affected no traffic, and those that seem to have missed the application."""
        idle = [_describe(fault, view) for fault in self._find()]
        idle += [name_servers(view, f"'{text}' never struck: no request matched") for text in self._find_misses()]
        self._aimed.clear()
        missed = [name_servers(view, text) for text in self._missed_clients.describe()]
        self._faults.clear()
        self._missed_clients.reset()
        return idle, missed


def _describe(fault: FaultBegan, view: ClusterView) -> str:
    problem = f"fault #{fault.id} ({display_command(fault.text)}) affected no traffic"
    if CLIENT not in fault.targets:
        return name_servers(view, f"{problem} between servers; {suggest_client_fault(fault.text, fault.targets)}")
    nodes = set(map(without_port, fault.targets))
    ports = [
        f'lab.endpoints["{server.name}"].proxy_port is {port.proxy_port}'
        if server.client_address.endswith((f":{port.port}", f":{port.proxy_port}"))
        else f'lab.endpoints["{server.name}"].proxy_ports["{port.name}"] is {port.proxy_port}'
        for server in view.servers
        for port in server.ports
        if port.proxy_port and (server.node in nodes or nodes == {CLIENT})
    ]
    return "; ".join([name_servers(view, problem), CLIENT_ADVICE, *ports])
