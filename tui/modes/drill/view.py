"""The immutable data that the screens of an on-call drill render.

In a drill, a service runs its workload repeatedly, and each run is a *batch*. When an incident begins, a trainee
receives a *page* (an alert), investigates on the *console*, and changes settings to mitigate it. The trainee names the
root cause and *pins* log lines as evidence. The drill ends with the *debrief*, a review with the score.

The drill also changes settings itself, in simulated deployments called *releases*. A batch without a valid result runs
again under the same number. A batch's *customer impact* is its number of *violations* (incorrect results), unless the
incident defines its own unit, such as orders charged twice.

`DrillView` holds the console's data and, at the end, the `Debrief`. Until then, it must not reveal the incident's name,
title or faults.
"""

from __future__ import annotations

import msgspec

from scenarios.drill.log_lines import LogEntry
from scenarios.drill.observations import AlertState, BatchObservation, Change
from scenarios.drill.rating import Rating
from scenarios.drill.score import AssessedPin
from scenarios.drill.search import SearchResult
from scenarios.drill.trends import BatchState as BatchState
from scenarios.drill.trends import ObservedBatch
from scenarios.spec.drill import ServiceOverview
from tui.state import ModeView

# The panes of the console, in tab order.
PANES = ("alerts", "batch_metrics", "log", "changes", "processes")
ALERTS_PANE = 1 + PANES.index("alerts")
METRICS_PANE = 1 + PANES.index("batch_metrics")
LOG_PANE = 1 + PANES.index("log")
CHANGES_PANE = 1 + PANES.index("changes")
PROCESSES_PANE = 1 + PANES.index("processes")
DEBRIEF_PANES = ("debrief_timeline", "score", "root_cause", "mitigations")
UPDATE_DUE_SHARE = 2 / 3  # the trainee's status update is due after this share of `DrillView.update_interval_s`


class Batch(msgspec.Struct, frozen=True):
    """One run of the service's workload.

    Attributes:
        began_s: Start time, relative to the start of the drill.
        observation: Observed metrics and processes. Only the latest batch keeps its log lines.
        served: Fraction of the expected requests that were served.
        impact: The customer impact in the incident's own unit; None if the incident has no such unit.
    """

    number: int
    state: BatchState
    violations: int = 0
    began_s: float = 0.0
    observation: BatchObservation = BatchObservation()
    served: float = 1.0
    impact: int | None = None


class Page(msgspec.Struct, frozen=True):
    """An alert that paged the trainee during batch number `batch`. `at_s` is relative to the start of the drill."""

    at_s: float
    name: str
    message: str
    batch: int


class Hint(msgspec.Struct, frozen=True):
    """A hint. `author` is "instructor" or the instructor's name, or "" if the trainee requested it."""

    text: str
    author: str = ""


class ServiceSetting(msgspec.Struct, frozen=True):
    """A service setting with its current value. If `is_live`, a change also applies to the running batch."""

    name: str
    help: str
    current: str
    values: tuple[str, ...]
    is_live: bool


class DebriefedBatch(msgspec.Struct, frozen=True):
    """A batch in the debrief timeline, with its injected faults and the trainee's actions.

    Attributes:
        action_letters: One letter per kind of action, such as "a" for acknowledge and "m" for mitigate (see
            `ACTION_LETTERS` in `tui.modes.drill.debrief`). "P" marks the first page.
        served: Fraction of the expected requests that were served.
        impact: The customer impact in the incident's own unit; None if the incident has no such unit.
    """

    number: int
    state: BatchState
    violations: int
    faults: tuple[str, ...] = ()
    action_letters: str = ""
    served: float = 1.0
    impact: int | None = None


class LostPoints(msgspec.Struct, frozen=True):
    """A deduction from the score. `points` is positive."""

    points: float
    reason: str


class ScorePart(msgspec.Struct, frozen=True):
    """One component of the score: `points` out of `max_points`, and the reason, which explains any lost points."""

    name: str
    points: float
    max_points: int
    reason: str


class Mitigation(msgspec.Struct, frozen=True):
    """A setting that the trainee changed.

    Attributes:
        result: The result, such as "7 violations (batch 3) → clean (batch 4)".
        helped: True if the change reduced customer impact, and False if it made things worse. None if it made no
            difference or its effect is unknown.
    """

    setting: str
    help: str
    result: str
    helped: bool | None


class SettingEffect(msgspec.Struct, frozen=True):
    """The effect of one setting change, as measured in a separate run with only that change.

    `served_note` describes how the change affected the share of requests that were served.
    """

    setting: str
    rating: Rating
    violations: int
    was_applied: bool  # whether the trainee applied it
    served_note: str = ""


class DebriefedDetail(msgspec.Struct, frozen=True):
    """A follow-up question to the diagnosis, such as which order was affected, which only the logs can answer.

    `answer` is the trainee's answer ("" for none), and `accepted` lists the correct ones.
    """

    question: str
    answer: str
    is_correct: bool
    accepted: str


class Debrief(msgspec.Struct, frozen=True):
    """The result of a completed drill.

    Attributes:
        total: Score out of 100.
        unscored_reason: Why the drill was not scored; "" if it was.
        parts: The components of the score.
        events: The timeline of pages, actions, batches and releases, as (seconds since the start, text).
        root_cause: The actual root cause.
        ruled_out_by: The evidence against the submitted diagnosis.
        key_signal: The observation that identifies the root cause.
        evidence: A description of what the trainee pinned, and of what shows the root cause.
        action_items: The action items for the post-mortem.
        setting_effects: The effect of each setting change on its own, measured in separate runs outside the drill.
        unmitigated_violations: The baseline for `setting_effects`: the violation count of a run with no change.
        minimal_fix: The fewest setting changes that fix the incident; empty if it was not measured.
        measured_locally: Whether `setting_effects` were measured on this host.
        measurable: Whether `setting_effects` can be measured. False if the service is the built-in Raft cluster, where
            the right mitigation depends on the injected fault.
        summary: The trainee's written summary of the incident.
        penalties: The deductions from the sum of the parts, such as those for hints and needless changes.
        incomparable_reason: Why the score cannot be compared with those of other trainees; "" if it can.
        pins: The trainee's pins, each with its relevance. Empty under version 1 of the scoring rules.
        detail: The follow-up question and its answer; None if no such question was scored.
        command_argument: The slug or path that names the incident on the command line.
        warnings: Problems that prevented the stored `setting_effects` from being loaded.
        impact_unit: The unit of a batch's customer impact, as a plural noun such as "violations".
        severity: The severity that the trainee set last.
        expected_severity: The correct severity for the incident.
    """

    slug: str
    title: str
    seed: int
    total: int
    unscored_reason: str
    recovered: bool
    parts: tuple[ScorePart, ...]
    batches: tuple[DebriefedBatch, ...]
    events: tuple[tuple[float, str], ...]
    root_cause: str
    diagnosis: str
    is_diagnosis_correct: bool
    ruled_out_by: str
    key_signal: str
    evidence: str
    mitigations: tuple[Mitigation, ...]
    lesson: str
    action_items: tuple[str, ...]
    setting_effects: tuple[SettingEffect, ...] = ()
    unmitigated_violations: int = 0
    minimal_fix: tuple[str, ...] = ()
    measured_locally: bool = False
    measurable: bool = True
    summary: str = ""
    penalties: tuple[LostPoints, ...] = ()
    incomparable_reason: str = ""
    pins: tuple[AssessedPin, ...] = ()
    detail: DebriefedDetail | None = None
    command_argument: str = ""
    warnings: tuple[str, ...] = ()
    impact_unit: str = "violations"
    severity: int | None = None
    expected_severity: int | None = None


class DrillView(ModeView, frozen=True):
    """The state of a drill.

    Attributes:
        objective: The service objective.
        level: The difficulty, from 1 (easiest) to 3.
        batch_interval_s: Interval between batch starts.
        next_batch_in_s: Time until the next batch, while none is running.
        impact_unit: The unit of a batch's customer impact, as a plural noun such as "violations".
        older_batch: An earlier batch that the trainee has selected, with its log lines loaded.
        pages: The pages, oldest first.
        alerts: The present state of each alert that has paged.
        has_hints: Whether the trainee can request another hint.
        hint_cost: Points deducted for each hint.
        is_held: Whether an instructor has paused the drill, so that the next batch does not start.
        acknowledged_s: When the page was acknowledged.
        settings: The settings that the trainee can change.
        root_causes: The candidate root causes.
        summary: The trainee's written summary of the incident.
        detail_question: A follow-up question to the diagnosis, such as which order was affected; "" if there is none.
        detail: The trainee's answer to `detail_question`.
        pins: The text of each pinned log line, keyed by batch, file and line number, such as `4:ledger/payd:12`. A
            whole file can be pinned too, and its text is "".
        last_update: The text of the latest status update.
        update_age_s: The time since `last_update`, or else since the first page. Pauses do not count.
        paused_since_page_s: The total time for which the drill has been paused since the first page.
        update_interval_s: The longest interval between status updates that costs no points.
        search: The latest search of the completed batches.
        changes: The log of setting changes, made by the trainee or by releases.
        release_ids: The ID of each release, keyed by the text of its entry in `changes`.
        recovered: Whether enough consecutive batches have run without customer impact.
        has_accepted_resolve: Whether the trainee has declared the incident resolved. The drill ends once `recovered` is
            also true.
        needs_unmitigated_rerun: Whether an extra batch will run at the end without mitigations, for comparison.
        is_rerunning_unmitigated: Whether that comparison batch is running.
        commander: In a team drill, the name of the incident commander, unless that is the user of this console.
        failure: Why the drill ended early; "" if it did not.
    """

    objective: str = ""
    service: ServiceOverview = ServiceOverview(name="Service")
    level: int = 2
    batch_interval_s: float = 20.0
    batches_max: int = 0
    now_s: float = 0.0
    next_batch_in_s: float = 0.0
    batches: tuple[Batch, ...] = ()
    impact_unit: str = "violations"
    older_batch: Batch | None = None
    pages: tuple[Page, ...] = ()
    alerts: tuple[AlertState, ...] = ()
    has_hints: bool = True
    hints: tuple[Hint, ...] = ()  # oldest first
    hint_cost: int = 0
    is_held: bool = False
    acknowledged_s: float | None = None
    settings: tuple[ServiceSetting, ...] = ()
    root_causes: tuple[str, ...] = ()
    diagnosis_index: int | None = None  # the index in `root_causes` of the last diagnosis
    summary: str = ""
    detail_question: str = ""
    detail: str = ""
    pins: dict[str, str] = {}
    severity: int | None = None
    last_update: str = ""
    update_age_s: float = 0.0
    paused_since_page_s: float = 0.0
    update_interval_s: float = 180.0
    search: SearchResult = SearchResult()
    release_ids: dict[str, str] = {}
    changes: tuple[Change, ...] = ()
    recovered: bool = False
    has_accepted_resolve: bool = False
    needs_unmitigated_rerun: bool = False
    is_rerunning_unmitigated: bool = False
    commander: str = ""
    failure: str = ""
    debrief: Debrief | None = None

    @property
    def diagnosis(self) -> str:
        """Return the text of the diagnosis that was given last, or ""."""
        return "" if self.diagnosis_index is None else self.root_causes[self.diagnosis_index]

    @property
    def in_progress(self) -> bool:
        """Whether the drill is still in progress."""
        return self.debrief is None and not self.failure

    @property
    def completed_batches(self) -> tuple[Batch, ...]:
        """The completed batches."""
        return tuple(batch for batch in self.batches if batch.state != BatchState.RUNNING)

    @property
    def observed_batches(self) -> list[ObservedBatch]:
        """The batches, in the form from which trends are computed."""
        return [ObservedBatch(batch.number, batch.state, batch.observation) for batch in self.batches]

    @property
    def is_batch_running(self) -> bool:
        return bool(self.batches) and self.batches[-1].state == BatchState.RUNNING

    @property
    def page_age_s(self) -> float:
        """The time since the first page, not counting pauses."""
        return self.now_s - self.pages[0].at_s - self.paused_since_page_s if self.pages else 0.0

    @property
    def is_update_due(self) -> bool:
        """Whether it is time for the trainee to post a status update. Always false once the service has recovered."""
        return bool(self.pages) and not self.recovered and self.update_age_s > UPDATE_DUE_SHARE * self.update_interval_s

    def shown_batch(self, number: int) -> Batch | None:
        """Return the batch with this number, or None. The number 0 means the newest batch."""
        if number:
            latest_run = next((batch for batch in reversed(self.batches) if batch.number == number), None)
            loaded = self.older_batch
            is_loaded = loaded and latest_run and (loaded.number, loaded.began_s) == (number, latest_run.began_s)
            return loaded if is_loaded else latest_run
        # Skip a batch that has no log lines yet, unless no batch has any.
        written = [batch for batch in self.batches if batch.observation.lines]
        return written[-1] if written else next(reversed(self.batches), None)

    def is_superseded(self, entry: LogEntry) -> bool:
        """Return whether a log line is outdated because its batch has since been run again."""
        runs = [batch for batch in self.batches if batch.number == entry.batch]
        return len(runs) > 1 and entry.at_s < runs[-1].began_s

    def urgent_parts(self) -> tuple[object, ...]:
        """Return the values whose changes must be drawn immediately, even when redraws are otherwise throttled."""
        # The reduced motion option is what throttles redraws.
        responses = self.acknowledged_s, self.severity, self.last_update, self.pins, self.detail, self.changes
        return len(self.batches), self.pages, responses, self.search, self.debrief


NO_DRILL = DrillView()
