"""What every monitor is: one property, fed with events, that turns red with evidence and stays red.

Law 1: a monitor goes red only on what no correct cluster can report; it never guesses from silence or order of arrival.
Law 2: a monitor whose evidence is known to be missing is not green: it says unknown (and red outranks unknown).
Law 3: memory is bounded: records of the oldest terms and indexes are forgotten, and no longer judged.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar, TypeVar

from cluster.check.violation import OK, UNKNOWN, VIOLATED, Light, Observation, Violation
from cluster.core.types import SECOND, Micros
from cluster.telemetry.events import TelemetryLost, TermRun
from cluster.telemetry.violations import ViolationDetail

K = TypeVar("K")
V = TypeVar("V")
Handler = Callable[[Any], Violation | None]

TERMS_MAX = 1_024
# Nodes are bounded by the lab; this bounds what a recording may claim.
NODES_KEPT_MAX = 1_000


class Monitor:
    """One property. A subclass names it and says which events it reads."""

    name: ClassVar[str]
    # False for what is sampled from periodic states anyway: one sample less proves as much as the others do.
    needs_every_event: ClassVar[bool] = True
    # True for what looks only at states of nodes that lead: the others need not be shown to it.
    reads_only_leaders: ClassVar[bool] = False

    def __init__(self) -> None:
        self.checked = 0
        self.violations = 0
        self._state = OK
        self._evidence = ""
        self._detail: ViolationDetail | None = None

    def handlers(self) -> Mapping[type, Handler]:
        """Event type -> what judges it."""
        raise NotImplementedError

    def light(self) -> Light:
        return Light(self._state, self.checked, self._evidence, self._detail)

    def on_telemetry_lost(self, lost: TelemetryLost) -> None:
        """Safety events of a node are missing."""
        if self.needs_every_event and self._state == OK:
            self._state = UNKNOWN
            self._evidence = f"{lost.count} safety events from {lost.node} were lost at {lost.at_us / SECOND:.3f} s"

    def _violated(
        self, at_us: Micros, evidence: str, *observations: Observation, detail: ViolationDetail | None = None
    ) -> Violation:
        """Record a violation. The check status keeps the first one. By default, the nodes involved are the observed ones."""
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
    """Term of the entry at `index` by the reported runs; 0 below the oldest run."""
    term = 0
    for run in log:
        if run.first_index > index:
            break
        term = run.term
    return term


def forget_oldest(records: dict[K, V], limit: int) -> None:
    """Forget the oldest records past `limit` (Law 3)."""
    while len(records) > limit:
        del records[next(iter(records))]
