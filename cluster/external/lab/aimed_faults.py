"""`AimedFaults`: the faults of a live lab that wait for a request. `proxy.request_tap` finds that request.

A waiting fault is not in the fault table, and has no ID. It becomes an ordinary fault when it strikes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from cluster.clock.monotonic import now_us
from cluster.commands import model
from cluster.commands.roster import resolve
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros
from cluster.external.application.aims import list_candidates
from cluster.external.protocol import control
from cluster.telemetry.command_outcome import AlreadySatisfied
from cluster.telemetry.roster import build_roster
from cluster.telemetry.script import preconditions
from cluster.telemetry.script.results import is_repetition
from cluster.telemetry.traffic import PHASE_RUNNING, CrashObserved, InterceptionChanged
from cluster.telemetry.view import ClusterView

if TYPE_CHECKING:
    from cluster.external.lab.lab import UserNodeLab

_WAITING_MAX: Final = 32
_SIGNAL_TIMEOUT_US: Final[Micros] = 10 * SECOND  # a process in uninterruptible I/O does not stop


class _Waiting(NamedTuple):
    command: model.Aimable
    issuer: str
    text: str


class AimedFaults:
    def __init__(self, lab: UserNodeLab) -> None:
        self._lab = lab
        self._waiting: dict[int, _Waiting] = {}  # by request ID, until the router reports its end
        self._cancelled: set[int] = set()

    def _list_armed(self) -> list[_Waiting]:
        return [each for number, each in self._waiting.items() if number not in self._cancelled]

    def _announce(self) -> None:
        self._lab.event_hub.emit(InterceptionChanged(now_us(), tuple(each.text for each in self._list_armed())))

    def arm(self, command: model.Aimable, issuer: str, text: str) -> asyncio.Future[control.Response]:
        """Return a future that is done once the proxies look for the request."""
        lab = self._lab
        if is_repetition(issuer) and any(each.issuer == issuer for each in self._list_armed()):
            raise AlreadySatisfied("the previous fault is still waiting for its request")
        if len(self._waiting) >= _WAITING_MAX:
            raise UsageError(f"too many faults are waiting for a request (maximum {_WAITING_MAX}): run 'heal' first")
        resolved = resolve(list_candidates(command), build_roster(lab.event_hub.view))
        targets = tuple(node for node in resolved if node not in lab.target.attached)
        if not targets:
            raise UsageError("'after' needs a program that faultline started, because it cannot identify other callers")

        def build_request(number: int) -> control.ArmFault:
            self._waiting[number] = _Waiting(command, issuer, text)
            return control.ArmFault(number, targets, command.after, command.verb)

        armed = lab.router.request(build_request)
        self._announce()
        return armed

    def cancel(self) -> int:
        """Cancel the waiting faults, and return their number."""
        if count := len(self._list_armed()):
            self._cancelled = set(self._waiting)
            self._lab.router.send(control.DisarmFaults())
            self._announce()
        return count

    def record_miss(self, report: control.FaultMissed) -> None:
        command = self._waiting.pop(report.request_id).command
        self._lab.checkers.idle_faults.record_aimed(command.canonical(), report.reason)

    def strike(self, report: control.FaultTriggered) -> None:
        lab = self._lab
        command, issuer, text = self._waiting.pop(report.request_id)
        aimed_text = command.canonical()
        command = replace(command, targets=(report.node,), after="")
        self._announce()
        if isinstance(command, model.LoseResponse):  # the proxy has already acted, even if this was just cancelled
            began_us = lab.injector.report_instant(command, issuer, text).at_us
        else:
            try:
                began_us = self._stop_process(command, issuer, text, report)
            except UsageError as error:
                lab.router.send(control.ReleaseResponses(report.request_id))
                lab.checkers.idle_faults.record_aimed(aimed_text, str(error))
                return
        lab.event_hub.emit(CrashObserved(began_us, report.node, report.point, request=report.request))
        lab.checkers.idle_faults.record_aimed(aimed_text, "")

    def _stop_process(
        self, command: model.Pause | model.Crash, issuer: str, text: str, report: control.FaultTriggered
    ) -> Micros:
        lab = self._lab
        if report.request_id in self._cancelled or lab.phase != PHASE_RUNNING or lab.is_shutting_down:
            raise UsageError("it was cancelled just as its request was sent")
        preconditions.omit_down_targets(command, lab.injector.down_nodes())
        epoch = lab.fleet.epoch(report.node)
        fault = lab.fault_table.add(command, build_roster(lab.event_hub.view), text, issuer, now_us())
        lab.injector.begin(fault)

        def has_stopped(view: ClusterView) -> bool:
            node = view.nodes[report.node]
            # A pause can end before the kernel reports it.
            is_paused = node.process == "paused" or fault.id not in lab.fault_table
            return node.process == "down" or node.epoch != epoch or (is_paused and isinstance(command, model.Pause))

        release = control.ReleaseResponses(report.request_id)
        lab.tasks.create_task(self._send_when(has_stopped, release))
        return fault.began_us

    async def _send_when(self, condition: Callable[[ClusterView], bool], message: control.ToRouter) -> None:
        await self._lab.event_hub.wait_until(condition, _SIGNAL_TIMEOUT_US)
        self._lab.router.send(message)
