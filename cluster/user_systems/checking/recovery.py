"""Finds a service, or some of its operation types, that worked at first and then failed until the end of the run."""

from collections import defaultdict
from dataclasses import dataclass

from cluster.core.types import SECOND, Micros
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from cluster.user_systems.application.recovery import RECOVERY_MAX_US

_OUTAGE_MIN_US: Micros = 3 * SECOND  # an election without a fault is shorter
_CHANCE_MAX = 0.001  # a sweep of a correct system would otherwise wait in many of its seeds


@dataclass(slots=True)
class Outage:
    """The failures of an operation type since its last success.

    Attributes:
        chance: The probability that the results would end in so many failures if their order were random. It is high
            for a system that always rejects most requests, for example on every node but the leader.
        outlasted_us: The time of the first failure that no fault explains, or that followed the end of a fault.
    """

    last_success_us: Micros
    last_failure: HistoryLine
    began_us: Micros
    failures: int = 0
    chance: float = 1.0
    outlasted_us: Micros | None = None

    @property
    def is_lasting(self) -> bool:
        """Whether it has gone on for a while after a fault, or without one."""
        return self.outlasted_us is not None and self.last_failure.at_us - self.outlasted_us >= _OUTAGE_MIN_US


@dataclass(slots=True)
class _Results:
    successes: int = 0
    failures: int = 0
    last_success_us: Micros = 0
    is_write: bool = False
    outage: Outage | None = None


class RecoveryCheck:
    """The caller sets `healed_us`, the time at which the last fault ended, on the scale of the lines."""

    def __init__(self) -> None:
        self._results: defaultdict[str, _Results] = defaultdict(_Results)
        self._last_final: HistoryLine | None = None
        self._has_final_success = False
        self.healed_us: Micros = 0

    def feed(self, line: HistoryLine, *, is_under_fault: bool) -> None:
        """Count a line that is in lab time. Set `is_under_fault` if a fault is active."""
        if line.kind == "invoke" or line.f == "assign":  # `assign` sends no request
            return
        results = self._results[line.f]
        if line.is_final:
            self._last_final = line
        if line.kind == "ok" or line.error == NOT_SWAPPED:
            self._has_final_success |= line.is_final
            results.successes += 1
            results.is_write |= line.is_write
            results.last_success_us = line.at_us
            results.outage = None
            return
        results.failures += 1
        outage = results.outage = results.outage or Outage(results.last_success_us, line, line.at_us)
        outage.last_failure = line
        outage.failures += 1
        outage.chance *= results.failures / (results.failures + results.successes)
        if outage.outlasted_us is None and (not is_under_fault or self.healed_us > outage.began_us):
            outage.outlasted_us = line.at_us

    def find_outages(self) -> dict[str, Outage]:
        """Return the operation types that have stopped working, with failures that chance does not explain."""
        outages = {name: results.outage for name, results in sorted(self._results.items())}
        return {name: outage for name, outage in outages.items() if outage and outage.chance < _CHANCE_MAX}

    def list_working(self) -> list[str]:
        """Return the other operation types that have succeeded."""
        outages = self.find_outages()
        return [name for name, results in self._results.items() if results.successes and name not in outages]

    @property
    def is_read_only(self) -> bool:
        working = self.list_working()
        return bool(working) and not any(self._results[name].is_write for name in working)

    @property
    def downtime_us(self) -> Micros:
        """The time since the last success or fault if all final reads failed, but earlier reads did not. Else 0."""
        last = self._last_final
        if last is None or self._has_final_success or not self._results[last.f].successes:
            return 0
        return max(0, last.at_us - max(self.healed_us, *(each.last_success_us for each in self._results.values())))

    def describe_downtime(self) -> str:
        """Describe a downtime that is too long for a slow recovery, or return ""."""
        if self._last_final is None or self.downtime_us < RECOVERY_MAX_US:
            return ""
        summary = "never recovered after the faults ended" if self.healed_us else "stopped working without any fault"
        wait = f"{self.downtime_us // SECOND} s without a fault or a success"
        return f"the service {summary}: after {wait}, every final read failed ({self._last_final.error})"
