"""Finds the periods in which clients sent writes, or reads, and none succeeded. All times are lab times."""

from dataclasses import dataclass

from msgspec.structs import replace

from cluster.check.availability import IDLE_US, OUTAGES_MAX
from cluster.commands import display_command
from cluster.commands.command import duration_suffix
from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.event_types.run_results import ClientOutage
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine

_OUTAGE_MIN_US: Micros = 1 * SECOND  # a busy machine causes shorter gaps
_ATTEMPTS_MIN = 4  # at a low rate, fewer requests may all have gone to a follower or to one faulty node
_SAME_US: Micros = _OUTAGE_MIN_US // 2  # reads and writes that stop and resume this close together share an outage
_FAULTS_MAX = 5  # per outage, so that all outages fit in one event


@dataclass(slots=True)
class _Gap:
    kind: str
    began_us: Micros
    ended_us: Micros = 0
    attempts: int = 0


class OutageFinder:
    """The caller adds the start of each fault to `faults`, and its end to `healed_us`, by its ID."""

    def __init__(self) -> None:
        self.faults: dict[int, FaultBegan] = {}
        self.healed_us: dict[int, Micros] = {}
        self._open: dict[str, _Gap] = {}
        self._closed: list[_Gap] = []
        self._pending: set[int] = set()
        self._failing: set[tuple[NodeId, str]] = set()  # each node and kind whose latest result was a failure
        self._last_us: Micros = 0

    def feed(self, line: HistoryLine, kind: str) -> None:
        """Count a line of the workload. `kind` is "read" or "write"."""
        if not self._pending and line.at_us - self._last_us >= IDLE_US:  # the workload was stopped
            self._close(*self._open)
        self._last_us = line.at_us
        if line.kind == "invoke":
            self._pending.add(line.process)
            self._open.setdefault(kind, _Gap(kind, line.at_us)).attempts += 1
            return
        self._pending.discard(line.process)
        gap = self._open.get(kind)
        if line.kind != "ok" and line.error != NOT_SWAPPED:
            self._failing.add((line.node, kind))
            if gap:
                gap.ended_us = 0
        elif line.kind == "ok" or (line.node, kind) not in self._failing:
            self._failing.discard((line.node, kind))
            self._close(*self._open.keys() & {kind})
        elif gap:
            # A read-only node refuses a cas too, so this refusal ends the gap only if no later write fails.
            gap.ended_us = gap.ended_us or line.at_us
            gap.attempts -= 1

    def _close(self, *kinds: str) -> None:
        for gap in map(self._open.pop, kinds):
            gap.ended_us = gap.ended_us or self._last_us
            # Clients that wait for a response make few attempts, so a longer gap needs no minimum.
            min_us = _OUTAGE_MIN_US if gap.attempts >= _ATTEMPTS_MIN else _OUTAGE_MIN_US + IDLE_US
            if gap.ended_us - gap.began_us >= min_us and len(self._closed) < OUTAGES_MAX:
                self._closed.append(gap)

    def finish(self) -> tuple[ClientOutage, ...]:
        self._close(*self._open)
        outages: list[ClientOutage] = []
        for gap in sorted(self._closed, key=lambda gap: gap.began_us):
            last = outages[-1] if outages else None
            if last and max(gap.began_us - last.began_us, abs(gap.ended_us - last.ended_us)) < _SAME_US:
                ended_us = min(gap.ended_us, last.ended_us)
                outages[-1] = replace(last, operation="operation", began_us=gap.began_us, ended_us=ended_us)
            else:
                outages.append(self._describe(gap))
        return tuple(outages)

    def _describe(self, gap: _Gap) -> ClientOutage:
        faults = [
            f"#{number} {_name_fault(fault)}"
            for number, fault in self.faults.items()
            if fault.at_us < gap.ended_us and self.healed_us.get(number, gap.ended_us) > gap.began_us
        ]
        if len(faults) > _FAULTS_MAX:
            faults[_FAULTS_MAX:] = [f"{len(faults) - _FAULTS_MAX} more"]
        return ClientOutage(gap.kind, gap.began_us, gap.ended_us, tuple(faults))


def _name_fault(fault: FaultBegan) -> str:
    """Omit the planned duration, because the fault may have been healed early."""
    return display_command(fault.text).removesuffix(duration_suffix(max(0, fault.until_us - fault.at_us)))
