"""Executes the user's network fault commands, such as `partition w1 | redis`, during an incident run.

Each command adds a `FaultStep`. A command must select at least one link that supports the requested fault:
- A link with an RPC proxy supports every fault.
- A link with a TCP proxy cannot lose messages, or drop or hold responses.
- A link between two servers that faultline implements itself cannot drop or hold responses.

Invariant: faults can overlap, including those that the incident spec schedules. Each fault ends independently.
"""

from collections.abc import Callable, Iterable

import msgspec

from cluster.commands.model import (
    Command,
    DropResponse,
    HoldResponse,
    Isolate,
    Latency,
    Links,
    Partition,
    RandomLinkFault,
)
from cluster.core.errors import UsageError
from scenarios.faults.links import LinkFaults
from scenarios.faults.steps import CreateManualStep, FaultStep
from scenarios.records import MANUAL_TRIGGER
from scenarios.spec.fault_types import FaultType
from scenarios.spec.faults import Fault
from scenarios.spec.link_targets import DirectedLink, LinkTarget, selected_links

LINKS_LISTED_MAX = 4  # how many supported links an error message lists


class _LinkFaultRequest(msgspec.Struct, frozen=True):
    """A requested fault and the links that it applies to."""

    fault_type: FaultType
    target: str
    links: frozenset[DirectedLink]
    duration_us: int  # 0 for no time limit
    delay_us: int = 0
    jitter_us: int = 0
    loss_probability: float = 0.0  # per message, from 0 to 1
    response_count: int = 1  # how many RPC responses to drop or hold
    request_filter: dict[str, tuple[str, ...]] = {}  # request field -> the values whose responses are dropped or held


class ManualLinkFaults:
    """Starts the network faults that the user enters, and remembers them for `heal`.

    Args:
        resolve_target: Resolves a name, or a role such as `kv.leader`, to processes.
        stream_links: The links that have a TCP proxy.
        rpc_links: The (client, server) links that have an RPC proxy.
    """

    def __init__(
        self,
        link_faults: LinkFaults,
        create_step: CreateManualStep,
        resolve_target: Callable[[str], Iterable[str]],
        stream_links: frozenset[DirectedLink],
        rpc_links: frozenset[DirectedLink],
    ) -> None:
        self._link_faults = link_faults
        self._create_step = create_step
        self._rpc_links = rpc_links
        self._resolve_target = resolve_target
        self._stream_links = stream_links
        self._active: list[tuple[FaultStep, frozenset[DirectedLink]]] = []

    def _format_supported_links(self) -> str:
        """List the first few links of this run that support faults, as a suffix for an error message."""
        links = sorted({tuple(sorted(link)) for link in self._link_faults.links})
        listed = [" | ".join(link) for link in links[:LINKS_LISTED_MAX]]
        return (
            f"; supported links: {', '.join(listed)}{', …' if len(links) > LINKS_LISTED_MAX else ''}" if listed else ""
        )

    def execute(self, command: Command) -> str:
        """Execute a link fault command and return the response text. Return "" for any other command.

        Raise `UsageError` if the links do not support the fault.
        """
        request = self._build_request(command)
        if request is None:
            return ""
        described = f"{request.fault_type.replace('_', '-')} {request.target}"
        if request.links.isdisjoint(self._link_faults.links):
            raise UsageError(f"{described}: faults cannot be injected on these links{self._format_supported_links()}")
        if request.loss_probability and request.links & self._link_faults.links & self._stream_links:
            raise UsageError(f"{described}: loss is not supported on a TCP connection; use 'partition' or 'latency'")
        step = self._build_step(request)
        self._active.append((step, request.links))
        self._link_faults.begin(step, request.links)
        return described

    def _build_request(self, command: Command) -> _LinkFaultRequest | None:
        match command:
            case Partition(sides=sides, one_way=one_way, for_us=for_us):
                joined = (" > " if one_way else " | ").join(" ".join(side) for side in sides)
                return _LinkFaultRequest(
                    "partition", joined, selected_links(LinkTarget(sides, one_way), self._resolve_target), for_us
                )
            case Isolate(targets=targets, for_us=for_us):
                return _LinkFaultRequest(
                    "partition", f"{' '.join(targets)} | all others", self._links_touching(targets), for_us
                )
            case Latency(links=selector, for_us=for_us, delay_us=delay_us, jitter_us=jitter_us):
                return _LinkFaultRequest(
                    "latency", _format_selector(selector), self._selected_by(selector), for_us, delay_us, jitter_us
                )
            case DropResponse(caller=caller, callee=callee):
                return self._build_response_fault_request(command, "drop_response", caller, callee)
            case HoldResponse(caller=caller, callee=callee, hold_us=hold_us):
                return self._build_response_fault_request(command, "hold_response", caller, callee, hold_us)
            case RandomLinkFault(verb="loss", links=selector, for_us=for_us, chance=chance):
                return _LinkFaultRequest(
                    "loss", _format_selector(selector), self._selected_by(selector), for_us, loss_probability=chance
                )
        return None

    def _build_response_fault_request(
        self, command: DropResponse | HoldResponse, fault_type: FaultType, caller: str, callee: str, hold_us: int = 0
    ) -> _LinkFaultRequest:
        if (caller, callee) not in self._rpc_links:
            known = ", ".join(f"{a} > {b}" for a, b in sorted(self._rpc_links)) or "none"
            raise UsageError(
                f"{fault_type.replace('_', '-')} {caller} > {callee}: this fault is not supported on this link; "
                f"supported links: {known}"
            )
        where = {command.field: command.values} if command.field else {}
        target = f"{caller} > {callee}"
        return _LinkFaultRequest(
            fault_type,
            target,
            frozenset({(caller, callee)}),
            hold_us,
            response_count=command.hits,
            request_filter=where,
        )

    def _selected_by(self, selector: Links) -> frozenset[DirectedLink]:
        if not selector.target:
            return self._links_touching(selector.source)
        return selected_links(LinkTarget((selector.source, selector.target), one_way=True), self._resolve_target)

    def _links_touching(self, targets: Iterable[str]) -> frozenset[DirectedLink]:
        """Return every link from or to the named processes."""
        names = {name for target in targets for name in self._resolve_target(target)}
        return frozenset(link for link in self._link_faults.links if names & {*link})

    def _build_step(self, request: _LinkFaultRequest) -> FaultStep:
        fault = Fault(
            type=request.fault_type,
            target=request.target,
            on=MANUAL_TRIGGER,
            percent=request.loss_probability * 100,
            times_per_value=request.response_count,
            where=request.request_filter,
        )
        ms = request.duration_us / 1_000 if request.duration_us else None
        return self._create_step(
            fault, duration_ms=ms, delay_ms=request.delay_us / 1_000, jitter_ms=request.jitter_us / 1_000
        )

    def heal(self, targets: tuple[str, ...]) -> str:
        """End the manual faults on the links of `targets`, or on all links if `targets` is empty.

        Return the response text, or "" if there were no such faults.
        """
        names = {name for target in targets for name in self._resolve_target(target)}
        matching = [step for step, links in self._active if not names or any(names & {*link} for link in links)]
        healed = [step for step in matching if self._link_faults.end(step)]
        self._active = [(step, links) for step, links in self._active if step not in matching]
        return f"heal {', '.join(step.fault.target for step in healed)}" if healed else ""


def _format_selector(selector: Links) -> str:
    return " > ".join(" ".join(side) for side in (selector.source, selector.target) if side)
