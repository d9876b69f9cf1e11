"""`Review`: the first screen of a debrief. Panes import this module, so it performs no I/O.

Times are seconds since the drill started.
"""

from typing import Literal

import msgspec

from scenarios.drill.report.lasting_changes import LastingChanges

Tone = Literal["good", "bad", "warn", "text"]


class Statement(msgspec.Struct, frozen=True):
    text: str
    tone: Tone = "text"


class ImpactPeriod(msgspec.Struct, frozen=True):
    """A bar of the impact chart. `height` is from 0 to 1, and is None for a run without a valid result."""

    began_s: float
    ended_s: float
    height: float | None


class Step(msgspec.Struct, frozen=True):
    """Actions that were too close together to be told apart, and what the service did afterwards."""

    at_s: float
    actions: tuple[str, ...]
    sequel: Statement


class Review(msgspec.Struct, frozen=True, kw_only=True):
    """What happened in a drill, and what the trainee did about it.

    Attributes:
        answers: The outcome, in a few words each.
        chart_scale: What a full bar of `chart` stands for, such as "100%".
        alert_periods: When a probe's alert fired. Such an incident may fail no request.
        alert_peak: That probe's finding with the highest figure.
        read_count: The number of commands that only read, and are therefore not among the `steps`.
        other_count: The number of those that are not known to change anything, and after which nothing changed.
        findings: The state at the end: what is damaged, and which changes cost points.
        lasting_changes: What else a server drill has left changed. No rule judges these, so the team should.
        harms: The lost data, the opened access, and what could not be verified, each with a label.
        flaws: Those, and a damaged cluster, in a few words.
        advice: What to do better.
    """

    answers: tuple[Statement, ...]
    cause: str
    wrong_diagnosis: str
    impact: str
    duration_s: float
    paged_s: float | None
    chart: tuple[ImpactPeriod, ...]
    chart_scale: str
    alert_periods: tuple[tuple[float, float], ...]
    steps: tuple[Step, ...]
    read_count: int
    findings: tuple[Statement, ...]
    advice: str
    questions: tuple[str, ...]
    alert_peak: str = ""
    other_count: int = 0
    lasting_changes: LastingChanges | None = None
    harms: tuple[tuple[str, Statement], ...] = ()
    flaws: Statement | None = None

    @property
    def score_note(self) -> str:
        """The caveat that belongs beside the score, such as "data not verified" or "4 changes not scored", or ""."""
        if self.flaws is not None and self.flaws.tone == "warn":
            return self.flaws.text
        return "" if self.lasting_changes is None else self.lasting_changes.short_note
