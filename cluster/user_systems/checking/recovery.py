"""Finds a service, or some of its operation types, that worked at first and then failed until the end of the run."""

from collections import defaultdict
from dataclasses import dataclass

from cluster.core.types import SECOND, Micros
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from cluster.text.phrases import join_words
from cluster.user_systems.application.recovery import RECOVERY_MAX_US

_OUTAGE_MIN_US: Micros = 3 * SECOND  # an election without a fault is shorter
_CHANCE_MAX = 0.001


@dataclass(slots=True)
class _Outage:
    """The failures since an operation type's last success that no fault explains.

    `chance` is the probability that the results would end in so many failures if their order were random. It is high
    for a system that always rejects most requests, for example on every node but the leader.
    """

    began_us: Micros
    last_failure: HistoryLine
    chance: float = 1.0


@dataclass(slots=True)
class _Results:
    successes: int = 0
    failures: int = 0
    last_success_us: Micros = 0
    outage: _Outage | None = None


class RecoveryCheck:
    """The caller sets `healed_us`, the time at which the last fault ended, on the scale of the lines."""

    def __init__(self) -> None:
        self._results: defaultdict[str, _Results] = defaultdict(_Results)
        self._last_final: HistoryLine | None = None
        self._has_final_success = False
        self.healed_us: Micros = 0

    def feed(self, line: HistoryLine, *, is_excused: bool) -> None:
        """Count a line that is in lab time. Set `is_excused` if a current or recent fault can explain a failure."""
        if line.kind == "invoke" or line.f == "assign":  # `assign` sends no request
            return
        results = self._results[line.f]
        if line.is_final:
            self._last_final = line
        if line.kind == "ok" or line.error == NOT_SWAPPED:
            self._has_final_success |= line.is_final
            results.successes += 1
            results.last_success_us = line.at_us
            results.outage = None
            return
        results.failures += 1
        if not is_excused:
            results.outage = results.outage or _Outage(line.at_us, line)
            results.outage.last_failure = line
            results.outage.chance *= results.failures / (results.failures + results.successes)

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

    def describe(self) -> list[str]:
        """Return one warning for all the operation types that never recovered, or none."""
        failures = [
            outage.last_failure
            for outage in (results.outage for results in self._results.values())
            if outage and outage.chance < _CHANCE_MAX and outage.last_failure.at_us - outage.began_us >= _OUTAGE_MIN_US
        ]
        if not failures:
            return []
        types = sorted(line.f for line in failures)
        since_us = max(self._results[name].last_success_us for name in types)
        last = max(failures, key=lambda line: line.at_us)
        return [
            f"{join_words(types)} operations never recovered: none succeeded after {since_us / SECOND:.1f} s, "
            f"even while no fault was active ({last.error})"
        ]
