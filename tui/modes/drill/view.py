"""The immutable data that the on-call console and the debrief render, built by `tui.modes.drill.run`.

Before the debrief, a view must not reveal the incident's name, title or faults.
"""

from __future__ import annotations

import msgspec

from scenarios.drill.impact import Impact
from scenarios.drill.observations import BatchObservation, Change
from tui.state import ModeView

# The panes of the console, in tab order.
PANES = ("page", "figures", "log", "changes", "processes")
LOG_PANE = 1 + PANES.index("log")
CHANGES_PANE = 1 + PANES.index("changes")
PROCESSES_PANE = 1 + PANES.index("processes")
DEBRIEF_PANES = ("happened", "points", "lesson", "mitigations")


class Batch(msgspec.Struct, frozen=True):
    """One batch of work.

    Attributes:
        state: "work" (running), "clean", "harmed" or "strained" (not scored because the host was overloaded).
        began_s: Start time, relative to the start of the drill.
        seen: Observed metrics and processes. Only the latest batch keeps its log lines.
        served: Fraction of the expected requests that were served.
    """

    number: int
    state: str
    violations: int = 0
    began_s: float = 0.0
    seen: BatchObservation = BatchObservation()
    served: float = 1.0


class Page(msgspec.Struct, frozen=True):
    """An alert. `at_s` is relative to the start of the drill."""

    at_s: float
    name: str
    says: str  # the description
    batch: int


class Hint(msgspec.Struct, frozen=True):
    """A hint. `by` is "instructor", or "" if the trainee requested it."""

    text: str
    by: str = ""


class ServiceSetting(msgspec.Struct, frozen=True):
    """A service setting with its current value. A `hot` setting also applies to the running batch."""

    name: str
    help: str
    now: str
    values: tuple[str, ...]
    hot: bool


class DebriefedBatch(msgspec.Struct, frozen=True):
    """A batch in the debrief timeline, with its injected faults and the letters of the trainee's actions."""

    number: int
    state: str
    violations: int
    faults: tuple[str, ...] = ()
    deeds: str = ""  # one letter per kind of action
    served: float = 1.0


class ScorePart(msgspec.Struct, frozen=True):
    """One component of the score: `points` out of `worth`, and the reason."""

    name: str
    points: float
    worth: int
    why: str


class Mitigation(msgspec.Struct, frozen=True):
    """A setting that the trainee changed.

    Attributes:
        came_to: The result, such as "7 → 0 violations".
        helped: None if the change made no difference or its effect is unknown.
    """

    setting: str
    help: str
    came_to: str
    helped: bool | None


class SettingEffect(msgspec.Struct, frozen=True):
    """The measured effect of one setting on its own. `why` explains what the violation count does not show."""

    setting: str
    impact: Impact
    violations: int
    yours: bool  # whether the trainee applied it
    why: str = ""


class Debrief(msgspec.Struct, frozen=True):
    """The result of a completed drill.

    Attributes:
        total: Score out of 100.
        unscored: Why the drill was not scored; "" if it was.
        right: The actual root cause.
        why_not: The evidence against the submitted diagnosis.
        told_by: The key signal that identifies the root cause.
        to_repair: Outstanding customer remediation.
        actions: The action items for the post-mortem.
        alone: The measured effect of each setting on its own.
    """

    slug: str
    title: str
    seed: int
    total: int
    unscored: str
    recovered: bool
    parts: tuple[ScorePart, ...]
    batches: tuple[DebriefedBatch, ...]
    events: tuple[tuple[float, str], ...]
    right: str
    diagnosis: str
    is_diagnosis_right: bool
    why_not: str
    told_by: str
    evidence: str
    mitigations: tuple[Mitigation, ...]
    lesson: str
    to_repair: str
    actions: tuple[str, ...]
    alone: tuple[SettingEffect, ...] = ()
    untouched: int = 0  # violations with none of these settings
    cure: tuple[str, ...] = ()  # the minimal fix; empty if it was not measured
    here: bool = False  # whether the effects were measured on this host
    measurable: bool = True  # false for the lab drill, where the right mitigation depends on the fault
    words: str = ""  # the trainee's summary
    hints_cost: int = 0  # points deducted for hints
    warnings: tuple[str, ...] = ()  # why a file of measured effects could not be used


class DrillView(ModeView, frozen=True):
    """The state of a drill.

    Attributes:
        task: The service objective.
        beat_s: Interval between batch starts.
        next_s: Time until the next batch, while none is running.
        earlier: The older batch whose log has been loaded.
        pages: The alerts, oldest first.
        hint_costs: Points deducted for each hint.
        held: Whether the instructor is holding the next batch.
        taken_s: When the page was acknowledged.
        levers: The settings that the trainee can change.
        answers: The candidate root causes.
        words: The trainee's summary.
        pinned: The log files pinned as evidence.
        declared: Whether the trainee has resolved the incident. The drill ends once `recovered` is also true.
        compares: Whether an unmitigated comparison batch will follow.
        measuring: Whether that comparison batch is running.
        lost: Why the drill ended early.
    """

    task: str = ""
    level: int = 2
    beat_s: float = 20.0
    batches_max: int = 0
    now_s: float = 0.0
    next_s: float = 0.0
    batches: tuple[Batch, ...] = ()
    earlier: Batch | None = None
    pages: tuple[Page, ...] = ()
    hints: tuple[Hint, ...] = ()  # oldest first
    hint_costs: int = 0
    held: bool = False
    taken_s: float | None = None
    levers: tuple[ServiceSetting, ...] = ()
    answers: tuple[str, ...] = ()
    diagnosed: int | None = None  # index in `answers` of the diagnosis that was given last
    words: str = ""
    pinned: tuple[str, ...] = ()
    changes: tuple[Change, ...] = ()
    recovered: bool = False
    declared: bool = False
    compares: bool = False
    measuring: bool = False
    lost: str = ""
    debrief: Debrief | None = None

    @property
    def diagnosis(self) -> str:
        """Return the text of the diagnosis that was given last, or ""."""
        return "" if self.diagnosed is None else self.answers[self.diagnosed]

    @property
    def in_progress(self) -> bool:
        """Whether the drill is still in progress."""
        return self.debrief is None and not self.lost

    @property
    def completed_batches(self) -> tuple[Batch, ...]:
        """The completed batches."""
        return tuple(batch for batch in self.batches if batch.state != "work")

    def shown_batch(self, number: int) -> Batch | None:
        """Return a batch by number. For 0, return the newest batch that has log lines, else the newest batch."""
        if number and self.earlier is not None and self.earlier.number == number:
            return self.earlier
        if number:
            return next((batch for batch in reversed(self.batches) if batch.number == number), None)
        written = [batch for batch in self.batches if batch.seen.lines]
        return written[-1] if written else next(reversed(self.batches), None)

    def urgent_parts(self) -> tuple[object, ...]:
        return len(self.batches), self.pages, self.taken_s, self.changes, self.debrief


NO_DRILL = DrillView()
