"""`AimedFaults`: the faults of a live lab that wait for a request. `proxy.request_tap` finds that request.

A waiting fault is not in the fault table, and has no ID. It becomes an ordinary fault when it strikes.
"""

import asyncio
from collections.abc import Callable, Collection
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.clock.monotonic import now_us
from cluster.commands import model
from cluster.commands.roster import resolve
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros, NodeId
from cluster.faults.fault_table import FaultTable
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.faults import FaultInjector
from cluster.lab.supervisor.fleet import Fleet
from cluster.scripts import preconditions
from cluster.scripts.results import is_repetition
from cluster.telemetry.event_types.command_outcome import AlreadySatisfied
from cluster.telemetry.event_types.messages import InterceptionChanged
from cluster.telemetry.event_types.traffic import CrashObserved
from cluster.telemetry.events import FaultBegan, FaultEnded
from cluster.telemetry.queries.roster import build_roster
from cluster.telemetry.view import ClusterView
from cluster.user_systems.application.aims import list_candidates
from cluster.user_systems.checking.idle_faults import IdleFaults
from cluster.user_systems.live.phases import Phases
from cluster.user_systems.live.router_link import RouterLink
from cluster.user_systems.protocol import control

_WAITING_MAX: Final = 32
_SIGNAL_TIMEOUT_US: Final[Micros] = 10 * SECOND  # a process in uninterruptible I/O does not stop


class _Waiting(NamedTuple):
    command: model.Aimable
    issuer: str
    text: str


class AimedFaults:
    """`attached` has the servers that faultline did not start."""

    def __init__(
        self,
        *,
        fleet: Fleet,
        router: RouterLink,
        phases: Phases,
        event_hub: EventHub,
        fault_table: FaultTable,
        injector: FaultInjector,
        idle_faults: IdleFaults,
        tasks: asyncio.TaskGroup,
        attached: Collection[NodeId],
    ) -> None:
        self._fleet = fleet
        self._router = router
        self._phases = phases
        self._event_hub = event_hub
        self._fault_table = fault_table
        self._injector = injector
        self._idle_faults = idle_faults
        self._tasks = tasks
        self._attached = attached
        self._waiting: dict[int, _Waiting] = {}  # by request ID, until the router reports its end
        self._cancelled: set[int] = set()
        self._delays: dict[int, int] = {}  # the request ID of each active `delay-response`, by fault ID

    def _list_armed(self) -> list[_Waiting]:
        return [each for number, each in self._waiting.items() if number not in self._cancelled]

    def _announce(self) -> None:
        self._event_hub.emit(InterceptionChanged(now_us(), tuple(each.text for each in self._list_armed())))

    def arm(self, command: model.Aimable, issuer: str, text: str) -> asyncio.Future[control.Response]:
        """Return a future that is done once the proxies look for the request."""
        if is_repetition(issuer) and any(each.issuer == issuer for each in self._list_armed()):
            raise AlreadySatisfied("the previous fault is still waiting for its request")
        if len(self._waiting) >= _WAITING_MAX:
            raise UsageError(f"too many faults are waiting for a request (maximum {_WAITING_MAX}): run 'heal' first")
        resolved = resolve(list_candidates(command), build_roster(self._event_hub.view))
        targets = tuple(node for node in resolved if node not in self._attached)
        if not targets:
            raise UsageError("'after' needs a program that faultline started, because it cannot identify other callers")

        def build_request(number: int) -> control.ArmFault:
            self._waiting[number] = _Waiting(command, issuer, text)
            return control.ArmFault(number, targets, command.after, command.verb)

        armed = self._router.request(build_request)
        self._announce()
        return armed

    def cancel(self) -> int:
        """Cancel the waiting faults, and return their number."""
        if count := len(self._list_armed()):
            self._cancelled = set(self._waiting)
            self._router.send(control.DisarmFaults())
            self._announce()
        return count

    def handle_report(self, report: control.FaultTriggered | control.FaultMissed | control.CallerLeft) -> None:
        match report:
            case control.FaultTriggered():
                self._strike(report)
            case control.FaultMissed():
                self._record_miss(report)
            case control.CallerLeft():
                self._end_delay(report)

    def _record_miss(self, report: control.FaultMissed) -> None:
        command = self._waiting.pop(report.request_id).command
        self._idle_faults.record_aimed(command.canonical(), report.reason)

    def _strike(self, report: control.FaultTriggered) -> None:
        command, issuer, text = self._waiting.pop(report.request_id)
        aimed_text = command.canonical()
        command = replace(command, targets=(report.node,), after="")
        self._announce()
        if isinstance(command, model.LoseResponse):  # the proxy has already acted, even if this was just cancelled
            began_us = self._injector.report_instant(command, issuer, text).at_us
        else:
            try:
                began_us = self._begin(command, issuer, text, report)
            except UsageError as error:
                self._router.send(control.ReleaseResponses(report.request_id))
                self._idle_faults.record_aimed(aimed_text, str(error))
                return
        self._event_hub.emit(CrashObserved(began_us, report.node, report.point, request=report.request))
        self._idle_faults.record_aimed(aimed_text, "")

    def _begin(self, command: model.Fault, issuer: str, text: str, report: control.FaultTriggered) -> Micros:
        if report.request_id in self._cancelled or not self._phases.is_running:
            raise UsageError("it was cancelled just as its request was sent")
        preconditions.omit_down_targets(command, self._injector.down_nodes())
        epoch = self._fleet.epoch(report.node)
        fault = self._fault_table.add(command, build_roster(self._event_hub.view), text, issuer, now_us())
        self._injector.begin(fault)
        if isinstance(command, model.DelayResponse):
            self._delays[fault.id] = report.request_id
            return fault.began_us

        def has_stopped(view: ClusterView) -> bool:
            node = view.nodes[report.node]
            # A pause can end before the kernel reports it.
            is_paused = node.process == "paused" or fault.id not in self._fault_table
            return node.process == "down" or node.epoch != epoch or (is_paused and isinstance(command, model.Pause))

        release = control.ReleaseResponses(report.request_id)
        self._tasks.create_task(self._send_when(has_stopped, release))
        return fault.began_us

    def _end_delay(self, report: control.CallerLeft) -> None:
        for fault_id, request_id in list(self._delays.items()):
            if request_id == report.request_id:
                self._injector.end(self._fault_table.find(fault_id), "done")

    def handle_fault(self, event: FaultBegan | FaultEnded) -> None:
        if isinstance(event, FaultEnded) and event.id in self._delays:
            self._router.send(control.ReleaseResponses(self._delays.pop(event.id)))

    async def _send_when(self, condition: Callable[[ClusterView], bool], message: control.ToRouter) -> None:
        await self._event_hub.wait_until(condition, _SIGNAL_TIMEOUT_US)
        self._router.send(message)
