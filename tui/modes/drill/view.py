"""`DrillView`: the immutable data that the on-call console renders.

Invariant: until `DrillView.debrief` is set, the view does not reveal the incident's name, title or faults.
"""

from itertools import takewhile

import msgspec

from scenarios.drill.model.log_lines import LogEntry
from scenarios.drill.model.questions import Question
from scenarios.drill.servers.alerts import BUILT_IN_ALERTS, NO_RESPONSES, WORK_STALLED
from scenarios.drill.trainee.countdown import Wait
from scenarios.drill.trainee.log_groups import LogGroup
from scenarios.drill.trainee.observations import NS, AlertState, BatchObservation, Change, Outcomes
from scenarios.drill.trainee.routes import QueueState, RouteState
from scenarios.drill.trainee.search import SearchResult
from scenarios.drill.trainee.trends import BatchState, ObservedBatch
from scenarios.spec.drill import ServiceOverview
from tui.modes.drill.debrief_view import Debrief
from tui.state import ModeView

PINS_MIN = 2  # the recommended number of pins (log lines attached as evidence)
PINS_MAX = 5
RECENT_S = 10.0  # with steady traffic, a log line is a present symptom for this long
UPDATE_DUE_SHARE = 2 / 3  # the trainee's status update is due after this share of `DrillView.update_interval_s`


class BatchView(msgspec.Struct, frozen=True):
    """One batch. Without a valid result, it runs again under the same number.

    Attributes:
        began_s: Start time, relative to the start of the drill.
        observation: Observed metrics and processes. Only the latest batch keeps its log lines.
        served: Fraction of the expected requests that were served.
        impact: The customer impact, counted in `DrillView.impact_unit`. If it is None, `violations` is shown instead.
        is_overloaded: Whether the batch is not scored because the host was overloaded.
        log_groups: The repeated lines of its log. Every batch keeps them.
    """

    number: int
    state: BatchState
    violations: int = 0
    began_s: float = 0.0
    observation: BatchObservation = BatchObservation()
    served: float = 1.0
    impact: int | None = None
    is_overloaded: bool = False
    log_groups: tuple[LogGroup, ...] = ()

    @property
    def impact_count(self) -> int:
        return self.violations if self.impact is None else self.impact


class Page(msgspec.Struct, frozen=True):
    """An alert that paged the trainee. `at_s` is relative to the start of the drill."""

    at_s: float
    name: str
    message: str


class Hint(msgspec.Struct, frozen=True):
    """A hint. `author` is "instructor" or the instructor's name, or "" if the trainee requested it."""

    text: str
    author: str = ""
    at_s: float = 0.0


class ServiceSetting(msgspec.Struct, frozen=True):
    """A service setting with its current value. If `is_live`, a change also applies to the running batch.

    `duration_s` is how long the change takes, if it is an operation that does not finish at once.
    """

    name: str
    help: str
    current: str
    values: tuple[str, ...]
    is_live: bool
    duration_s: float = 0.0


class DrillView(ModeView, frozen=True):
    """The state of a drill. Points in time are seconds since the drill started."""

    objective: str = ""  # the service objective
    service: ServiceOverview = ServiceOverview(name="Service")
    level: int = 2  # the difficulty, from 1 (easiest) to 3
    has_shell: bool = False  # a server drill has one, in place of settings
    has_steady_traffic: bool = False  # false if the service is idle between batches, as in an incident drill
    has_operator: bool = False  # in a team drill, only the operator can use that shell
    final_step: str = ""  # the running step of a server drill's final checks
    now_s: float = 0.0
    is_paused: bool = False  # by an instructor
    commander: str = ""  # in a team drill, the incident commander's name, unless that is this console's user

    batches: tuple[BatchView, ...] = ()
    time_left_s: float = 0.0  # until the drill ends by itself
    batch_interval_s: float = 20.0  # between batch starts, unless a result is awaited
    scale: float = 1.0  # the present time scale
    next_batch_in_s: float = 0.0  # until a setting that is changed now would apply
    wait: Wait | None = None  # what the trainee is waiting for, after the page
    impact_unit: str = "violations"  # a plural noun for `BatchView.impact`
    older_batch: BatchView | None = None  # an earlier batch that the trainee selected, with its log lines loaded
    search: SearchResult = SearchResult()  # the latest search of the completed batches

    page_wait_s: float = 0.0  # roughly the longest time until the first page
    pages: tuple[Page, ...] = ()  # oldest first
    alerts: tuple[AlertState, ...] = ()  # the present state of each alert that has paged
    acknowledged_s: float | None = None
    paused_since_page_s: float = 0.0  # the total duration of the pauses after the first page

    has_hints: bool = True  # whether the trainee can request another one
    hints: tuple[Hint, ...] = ()  # oldest first
    hint_cost: int = 0  # in points

    root_causes: tuple[str, ...] = ()  # the candidates
    diagnosis_index: int | None = None  # the index in `root_causes` of the last diagnosis
    detail_question: str = ""  # asks for a fact from the logs, such as the affected order; "" for none
    detail_answer: str = ""
    # The log lines and files that the trainee marked as evidence. A line's id, such as `4:ledger/payd:12` (batch, file
    # and line), maps to the line's text. A whole file maps to "".
    pins: dict[str, str] = {}
    pin_labels: dict[str, str] = {}  # the time and the process of each pinned line, such as `1:05 payd`
    summary: str = ""  # written by the trainee for the post-mortem

    severity: int | None = None
    last_update: str = ""  # the text of the latest status update
    update_age_s: float = 0.0  # the age of that update (or of the first page, if none), excluding pauses
    update_interval_s: float = 180.0  # the longest interval between status updates that costs no points
    open_questions: tuple[Question, ...] = ()  # the stakeholder's unanswered questions, oldest first

    settings: tuple[ServiceSetting, ...] = ()  # those that the trainee can change
    changes: tuple[Change, ...] = ()  # by the trainee and by releases (simulated deployments)
    release_ids: dict[str, str] = {}  # the release ID for each release in `changes`, by `Change.text`

    recovered: bool = False  # enough consecutive batches were clean
    has_accepted_resolve: bool = False  # the trainee resolved the incident; the drill ends once `recovered` is true too
    needs_unmitigated_rerun: bool = False  # an extra batch will run at the end without mitigations, for comparison
    is_rerunning_unmitigated: bool = False
    failure: str = ""  # why the drill ended early; "" if it did not
    debrief: Debrief | None = None  # the results, once the drill has ended
    can_repeat: bool = True  # false for a saved result, because opening one must not run the code that it names

    @property
    def diagnosis(self) -> str:
        """The text of the last diagnosis, or ""."""
        return "" if self.diagnosis_index is None else self.root_causes[self.diagnosis_index]

    @property
    def in_progress(self) -> bool:
        return self.debrief is None and not self.failure

    @property
    def completed_batches(self) -> tuple[BatchView, ...]:
        return tuple(batch for batch in self.batches if batch.state != BatchState.RUNNING)

    @property
    def observed_batches(self) -> list[ObservedBatch]:
        """The batches, in the form from which trends are computed."""
        return [ObservedBatch(batch.number, batch.state, batch.observation) for batch in self.batches]

    @property
    def baseline_batches(self) -> list[BatchView]:
        """The clean batches before the first impacted one."""
        before = takewhile(lambda batch: batch.state != BatchState.IMPACTED, self.batches)
        return [batch for batch in before if batch.state == BatchState.CLEAN]

    @property
    def routine_patterns(self) -> set[str]:
        """The patterns of the log lines that the service also writes when it is healthy."""
        return {group.pattern for batch in self.baseline_batches or self.batches[:1] for group in batch.log_groups}

    @property
    def recent_from_s(self) -> float:
        """The time from which log lines describe the present state of the service."""
        if self.has_steady_traffic:
            return self.now_s - RECENT_S
        return next((batch.began_s for batch in reversed(self.completed_batches)), 0.0)

    @property
    def results_age_s(self) -> float | None:
        """The time since the last completed batch's workload ended. None with steady traffic, which has no gaps."""
        if self.has_steady_traffic or not self.completed_batches:
            return None
        observation = self.completed_batches[-1].observation
        ended_s = observation.setup_s + max(0, observation.ended_ns - observation.setup_ns) / NS
        return max(0.0, self.now_s - ended_s)

    @property
    def is_reply_due(self) -> bool:
        """Whether the next step for this console's user is to answer a stakeholder."""
        return bool(self.open_questions) and self.severity is not None and not self.commander

    @property
    def outcomes(self) -> Outcomes:
        """The present results of a server drill's requests."""
        return self.batches[-1].observation.outcomes if self.batches else Outcomes()

    @property
    def routes(self) -> tuple[RouteState, ...]:
        """The present state of the routes of a team's own application."""
        return self.batches[-1].observation.routes if self.batches else ()

    @property
    def queues(self) -> tuple[QueueState, ...]:
        return self.batches[-1].observation.queues if self.batches else ()

    @property
    def is_measuring_impact(self) -> bool:
        """Whether an alert has fired, but no batch has ended with impact yet."""
        return bool(self.pages) and all(batch.state != BatchState.IMPACTED for batch in self.batches)

    @property
    def is_alert_firing(self) -> bool:
        return any(alert.is_firing for alert in self.alerts)

    @property
    def is_work_stalled(self) -> bool:
        """Whether the background work of a team's own application has stalled. No request need fail because of that."""
        return any(alert.is_firing and alert.name == WORK_STALLED for alert in self.alerts)

    @property
    def is_probe_alert_firing(self) -> bool:
        """Whether a server drill has a firing alert that does not measure the customers' requests."""
        firing = {alert.name for alert in self.alerts if alert.is_firing}
        return self.has_shell and bool(firing - BUILT_IN_ALERTS - {NO_RESPONSES})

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

    def shown_batch(self, number: int) -> BatchView | None:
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
        responses = self.acknowledged_s, self.severity, self.last_update, self.pins, self.detail_answer, self.changes
        return len(self.batches), self.pages, self.open_questions, responses, self.search, self.debrief


NO_DRILL = DrillView()
