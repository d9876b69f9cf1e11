"""What a run needs from its two parts: the engine, with the network and the clients, and the nodes' processes."""

from collections.abc import Callable, Iterable
from typing import Protocol

from cluster.commands import model
from cluster.core.types import Micros, NodeId
from cluster.faults.fault_table import ActiveFault, FaultTable
from cluster.telemetry.event_types.command_outcome import CommandResult
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.user_systems.protocol.control import RunCommand
from cluster.user_systems.protocol.outbox import Outbox
from cluster.user_systems.sim.disk.machine import Machine
from cluster.user_systems.states.node_states import NodeStates


def find_earlier(first_us: Micros | None, second_us: Micros | None) -> Micros | None:
    """Return the earlier of two due times, where None means never."""
    return first_us if second_us is None or (first_us is not None and first_us < second_us) else second_us


class Scheduled(Protocol):
    @property
    def next_due_us(self) -> Micros | None: ...

    def advance(self) -> None: ...


class RunEngine(Scheduled, Protocol):
    """See `cluster.user_systems.maelstrom.engine`."""

    outbox: Outbox
    states: NodeStates
    unconfirmed_finish_request: int | None

    def set_rate(self, rate: float) -> None: ...

    def execute(self, request: RunCommand) -> None: ...

    def count_traffic(self) -> TrafficCounted: ...

    def confirm_finish(self) -> None: ...


class Nodes(Scheduled, Protocol):
    """See `cluster.user_systems.sim.messages.nodes`."""

    machines: dict[NodeId, Machine]
    is_starting: bool

    @property
    def are_ready(self) -> bool: ...

    @property
    def start_count(self) -> int: ...

    def start(self, nodes: Iterable[NodeId]) -> None: ...

    def mark_ready(self, node: NodeId) -> None: ...

    def save_log(self, node: NodeId) -> str: ...

    def apply_faults(self, faults: FaultTable) -> None: ...

    def lose_power(self, fault: model.Power) -> None: ...


class Actions(Protocol):
    """See `cluster.user_systems.sim.servers.actions`."""

    def check(self, command: model.Action, issuer: str) -> None: ...

    def begin(self, fault: ActiveFault, respond: Callable[[CommandResult], None]) -> None: ...

    def wipe(self, wipe: model.Wipe, issuer: str) -> str: ...

    async def finish(self, timeout_us: Micros) -> None: ...
