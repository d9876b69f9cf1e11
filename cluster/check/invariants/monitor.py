"""The base class of invariant monitors.

Invariants:
- A monitor reports only what no correct cluster can produce. It never infers a violation from silence or arrival order.
- A violation is permanent. If events are lost before any violation is found, the monitor's status becomes unknown.
- Memory is bounded: the oldest terms and indexes are evicted and no longer checked.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar

from cluster.check.violation import OK, UNKNOWN, VIOLATED, CheckStatus, Observation, Violation
from cluster.core.types import SECOND, Micros
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import TelemetryLost, TermRun
from cluster.text.phrases import format_count

Handler = Callable[[Any], Violation | None]

TERMS_MAX = 1_024  # the newest Raft terms that a monitor remembers
# A running cluster has its own node limit. This one bounds memory use when a damaged recording is replayed.
NODES_KEPT_MAX = 1_000


class Monitor:
    """Checks one property. A subclass sets `name`, implements `handlers` and counts the cases it tests in `checked`."""

    name: ClassVar[str]
    # False if lost node events do not weaken the check, for example because it only samples periodic states.
    needs_every_event: ClassVar[bool] = True
    # True if the monitor needs `NodeState` only from leaders.
    reads_only_leaders: ClassVar[bool] = False

    def __init__(self) -> None:
        self.checked = 0
        self.violations = 0
        self._state = OK
        self._evidence = ""
        self._detail: ViolationDetail | None = None

    def handlers(self) -> Mapping[type, Handler]:
        """Return the handler for each event type that this monitor checks."""
        raise NotImplementedError

    def status(self) -> CheckStatus:
        return CheckStatus(self._state, self.checked, self._evidence, self._detail)

    def on_telemetry_lost(self, lost: TelemetryLost) -> None:
        """Mark the status unknown if the monitor depends on the lost events."""
        if self.needs_every_event and self._state == OK:
            self._state = UNKNOWN
            events = format_count(lost.count, "event")
            self._evidence = f"the checker missed {events} from {lost.node} at {lost.at_us / SECOND:.3f} s"

    def _violated(
        self, at_us: Micros, evidence: str, *observations: Observation, detail: ViolationDetail | None = None
    ) -> Violation:
        """Record a violation; the status keeps the first one. By default, `detail` names the observations' nodes."""
        detail = detail or ViolationDetail(tuple(dict.fromkeys(observation.node for observation in observations)))
        self.violations += 1
        if self._state != VIOLATED:
            self._state = VIOLATED
            self._evidence = evidence
            self._detail = detail
        return Violation(
            self.name, at_us, evidence, tuple(map(str, observations)), detail=detail, observations=observations
        )


def term_at(log: Sequence[TermRun], index: int) -> int:
    """Return the term of the entry at `index`, or 0 if the entry is older than those that `log` describes.

    `log` lists the ranges of consecutive entries that have the same term.
    """
    term = 0
    for run in log:
        if run.first_index > index:
            break
        term = run.term
    return term


def forget_oldest[K, V](records: dict[K, V], limit: int) -> None:
    """Evict the oldest records until at most `limit` remain."""
    while len(records) > limit:
        del records[next(iter(records))]
