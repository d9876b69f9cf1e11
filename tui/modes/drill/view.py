"""What the desk of a drill knows: its batches, pages, levers and deeds, and afterwards the debrief.

Law 1: frozen; `tui.modes.drill.run` makes the next one from what the batches told.
Law 2: before the debrief nothing in it tells which incident it is: no name, no title, no fault.
"""

from __future__ import annotations

import msgspec

from scenarios.drill.impact import Impact
from scenarios.drill.seen import Change, SeenBatch
from tui.state import ModeView

# The panes of the desk, in the order of tab.
PANES = ("page", "figures", "log", "changes", "processes")
LOG_PANE = 1 + PANES.index("log")
CHANGES_PANE = 1 + PANES.index("changes")
PROCESSES_PANE = 1 + PANES.index("processes")
# Those of the debrief.
DEBRIEF_PANES = ("happened", "points", "lesson", "mitigations")


class Batch(msgspec.Struct, frozen=True):
    """`state`: "work" | "clean" | "harmed" | "strained". `served`: what was done for people, of what should be (0…1).

    `began_s`: since the drill began. `seen`: its lines, if it is the last one.
    """

    number: int
    state: str
    violations: int = 0
    began_s: float = 0.0
    seen: SeenBatch = SeenBatch()
    served: float = 1.0


class Page(msgspec.Struct, frozen=True):
    """An alert. `at_s`: since the drill began."""

    at_s: float
    name: str
    says: str
    batch: int


class Hint(msgspec.Struct, frozen=True):
    """`by`: "instructor", or "" for one that was asked for."""

    text: str
    by: str = ""


class ServiceSetting(msgspec.Struct, frozen=True):
    """A setting. `hot`: it can be changed while a batch is at work."""

    name: str
    help: str
    now: str
    values: tuple[str, ...]
    hot: bool


class DebriefedBatch(msgspec.Struct, frozen=True):
    """A batch, as it is told afterwards. `faults`: what befell it. `deeds`: letters of what was done while it was the newest."""

    number: int
    state: str
    violations: int
    faults: tuple[str, ...] = ()
    deeds: str = ""
    served: float = 1.0


class ScorePart(msgspec.Struct, frozen=True):
    """Of the score. `why`: what it was given for."""

    name: str
    points: float
    worth: int
    why: str


class Mitigation(msgspec.Struct, frozen=True):
    """A setting that was changed. `came_to`: "7 → 0 violations"; `helped`: None where it came to the same, or nobody knows."""

    setting: str
    help: str
    came_to: str
    helped: bool | None


class SettingEffect(msgspec.Struct, frozen=True):
    """A setting alone, as it was measured here. `why`: what violations do not tell of that."""

    setting: str
    impact: Impact
    violations: int
    yours: bool
    why: str = ""


class Debrief(msgspec.Struct, frozen=True):
    """`total`: of 100; `unscored`: why there is no score. `why_not`: what speaks against the answer that was given."""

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
    cure: tuple[str, ...] = ()  # the least that cures it; empty where that was not measured
    here: bool = False  # it was measured on this machine
    measurable: bool = True  # in the plain cluster what helps depends on what is wrong
    words: str = ""  # one's own
    hints_cost: int = 0  # of those that were asked for, in points
    warnings: tuple[str, ...] = ()  # why a file of measured effects could not be used


class DrillView(ModeView, frozen=True):
    """`next_s`: until the next batch, when none is at work. `earlier`: an older batch that is looked at, with its lines.

    `declared`: somebody said that it is over, and nothing spoke against it: it ends once `recovered` is true as well.
    `measuring`: whoever was on call is done, and one more run shows what an untouched batch does. `lost`: why the drill ended early.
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
    hints: tuple[Hint, ...] = ()  # in the order of their times
    hint_costs: int = 0
    held: bool = False  # who lets the next batch wait
    taken_s: float | None = None
    levers: tuple[ServiceSetting, ...] = ()
    answers: tuple[str, ...] = ()
    diagnosed: int | None = None  # index in `answers` of the diagnosis that was given last
    words: str = ""
    pinned: tuple[str, ...] = ()
    changes: tuple[Change, ...] = ()
    recovered: bool = False
    declared: bool = False  # it was said to be over
    compares: bool = False  # one more batch is to follow then, which nobody touches
    measuring: bool = False
    lost: str = ""
    debrief: Debrief | None = None

    @property
    def diagnosis(self) -> str:
        """Return the text of the diagnosis that was given last, or ""."""
        return "" if self.diagnosed is None else self.answers[self.diagnosed]

    @property
    def goes_on(self) -> bool:
        """Whether something would be lost by leaving."""
        return self.debrief is None and not self.lost

    @property
    def over(self) -> tuple[Batch, ...]:
        """The batches that are judged."""
        return tuple(batch for batch in self.batches if batch.state != "work")

    def shown_batch(self, number: int) -> Batch | None:
        """A batch by its number; 0: the newest that has begun to write."""
        if number and self.earlier is not None and self.earlier.number == number:
            return self.earlier
        if number:
            return next((batch for batch in reversed(self.batches) if batch.number == number), None)
        written = [batch for batch in self.batches if batch.seen.lines]
        return written[-1] if written else next(reversed(self.batches), None)

    def urgent_parts(self) -> tuple[object, ...]:
        return len(self.batches), self.pages, self.taken_s, self.changes, self.debrief


NO_DRILL = DrillView()
