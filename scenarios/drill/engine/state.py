"""`DrillState`: what a user interface can read of a running drill, including the times that are left."""

import asyncio
from collections.abc import Callable

from msgspec.structs import replace

from scenarios.drill.engine.console import Console
from scenarios.drill.engine.driver import Driver
from scenarios.drill.engine.journal import Journal, Listener
from scenarios.drill.engine.waits import estimate_batch_end_s, find_incident_wait, find_steady_wait
from scenarios.drill.model.action_records import ActionRecord, answers_to, current_pins, last_action
from scenarios.drill.model.actions import (
    Verb,
)
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log import Remark, Rubric
from scenarios.drill.model.plan import BASELINE_BATCHES_MAX, LAB, LEVELS, Batch, Plan
from scenarios.drill.model.questions import Question
from scenarios.drill.model.setting_change import setting_name
from scenarios.drill.model.team import Team
from scenarios.drill.trainee.countdown import Awaited, Precision, Wait
from scenarios.drill.trainee.observations import AlertState, BatchObservation, Change
from scenarios.records.outcome import AlertFired

_BATCH_STARTUP_S = 2.0  # each batch of an incident starts its processes anew
ALERT_DELAY_S = 8.0  # most alerts fire within this time after the incident begins
# The usual times until the first batch, on an idle host.
LAB_STARTUP_S = 4.0
SERVERS_STARTUP_S = 10.0


class DrillState:
    """The base class of `DrillSession`, which adds the methods that change the drill.

    Attributes:
        scale: The present time scale.
        pace: Decides when the batches start and end.
        is_rerunning_unmitigated: Whether the unmitigated rerun has started.
        servers: Set only in a server drill.
        team: The participants of a team drill; empty in a solo drill.
    """

    def __init__(
        self, plan: Plan, scale: float, journal: Journal, driver: Driver, console: Console, rubric: Rubric
    ) -> None:
        self._plan = plan
        self._journal = journal
        self._driver = driver
        self._console = console
        self._rubric = rubric
        self.scale = scale
        self.pace = console.pace
        self.is_rerunning_unmitigated = False
        self.servers = console.servers
        self.team = Team()
        self._may_start_batch = asyncio.Event()  # cleared while the drill is paused
        self._may_start_batch.set()
        self._saved_s = 0.0  # the trainee's time that short batches have left over; negative after adding a batch
        self._has_ended = False

    @property
    def has_operator(self) -> bool:
        """Whether this is a team's server drill."""
        return self.servers is not None and bool(self.team.members)

    @property
    def listeners(self) -> list[Listener]:
        """The callbacks that receive a line of text for each event. Callers may add and remove entries."""
        return self._journal.listeners

    @property
    def batches(self) -> list[BatchResult]:
        return self._journal.batches

    @property
    def actions(self) -> list[ActionRecord]:
        return self._journal.actions

    @property
    def alerts(self) -> list[AlertFired]:
        return self._journal.alerts

    @property
    def alert_states(self) -> tuple[AlertState, ...]:
        """The present state of each alert that has fired."""
        return self._driver.alert_states

    @property
    def remarks(self) -> list[Remark]:
        return self._journal.remarks

    @property
    def now_s(self) -> float:
        """The seconds since the drill started, including pauses."""
        return self._journal.now_s()

    @property
    def pins(self) -> dict[str, str]:
        """The log lines and files that the trainee has pinned, oldest first.

        A line's id, such as `4:ledger/payd:12` (batch:file:line), maps to its text. A file's name maps to "".
        """
        return {target: record.result for target, record in current_pins(self.actions).items()}

    @property
    def severity(self) -> int | None:
        """The severity that the trainee set last."""
        record = last_action(self.actions, Verb.SEVERITY)
        return int(record.action.argument) if record is not None else None

    @property
    def status_updates(self) -> list[ActionRecord]:
        """The trainee's status updates, oldest first."""
        return [record for record in self.actions if record.action.verb == Verb.UPDATE]

    @property
    def detail_question(self) -> str:
        """The question that asks for the detail; "" if there is none."""
        return self._rubric.detail_question

    @property
    def detail_answer(self) -> str:
        """The trainee's last answer to `detail_question`, or ""."""
        record = last_action(self.actions, Verb.DETAIL)
        return record.action.argument if record is not None else ""

    @property
    def current_batch(self) -> Batch | None:
        """The batch that is running, or the last one that ran."""
        return self._journal.current_batch

    @property
    def batch_interval_s(self) -> float:
        """The time between the starts of two batches at the present time scale."""
        return LEVELS[self._plan.level].batch_interval_s * self.scale

    @property
    def page_wait_s(self) -> float:
        """Roughly the longest time until the first page; 0 if it is overdue."""
        journal = self._journal
        # Where the baseline's length varies, assume the longest: the trainee must find out when the incident began.
        is_length_known = self.pace.short_baseline_batch_s or self.servers is not None
        baseline_batches = self._plan.baseline_batches if is_length_known else BASELINE_BATCHES_MAX
        interval_s = self.pace.short_baseline_batch_s or self.batch_interval_s
        if self.pace.is_responsive and not self.pace.has_steady_traffic:
            interval_s = self._estimate_baseline_batch_s()
        wait_s = baseline_batches * interval_s + ALERT_DELAY_S * self.scale
        if self.current_batch is not None and self.batch_began_monotonic_s:
            wait_s -= (self.current_batch.number - 1) * interval_s + self.now_s - journal.batch_offset_s
        elif self.pace.has_steady_traffic:
            startup_s = LAB_STARTUP_S if self.servers is None else SERVERS_STARTUP_S
            wait_s += max(0.0, startup_s - self.now_s)
        return max(0.0, wait_s)

    def _estimate_baseline_batch_s(self) -> float:
        """Return the time that a healthy batch of an incident takes, without the gap after it."""
        if self.batches:
            return self.batches[0].ended_s - self.batches[0].began_s
        if not self.pace.typical_workload_s:
            return self.batch_interval_s
        return (self.pace.typical_workload_s + _BATCH_STARTUP_S) * self.scale

    @property
    def wait(self) -> Wait | None:
        """What the trainee is waiting for after the page; None while the next step is the trainee's."""
        journal = self._journal
        if self.is_rerunning_unmitigated:
            return Wait(Awaited.RERUN, estimate_batch_end_s(journal) - self.now_s, Precision.ESTIMATE)
        if self._has_ended or self.is_paused or not self.alerts:
            return None
        is_resolving = self.has_accepted_resolve
        if self.pace.has_steady_traffic:
            return find_steady_wait(journal, self.pace, self.batch_interval_s, is_resolving=is_resolving)
        return find_incident_wait(journal, self.next_batch_in_s, is_resolving=is_resolving)

    @property
    def next_batch_in_s(self) -> float:
        """Roughly the time until the next batch of an incident would apply a change that is made now."""
        if not self.pace.is_responsive:
            return self._interval_left_s
        if not self._journal.is_batch_running:
            return 0.0
        return max(0.0, estimate_batch_end_s(self._journal) - self.now_s)

    @property
    def time_left_s(self) -> float:
        """The time until the drill ends by itself."""
        started = self.current_batch.number if self.current_batch is not None else 0
        unstarted_s = (len(self._plan.batches) - started) * self.batch_interval_s
        return max(0.0, self._interval_left_s + unstarted_s + self._saved_s)

    @property
    def _interval_left_s(self) -> float:
        return max(0.0, self._journal.batch_offset_s + self.batch_interval_s - self.now_s)

    @property
    def batch_began_monotonic_s(self) -> float:
        """When the latest batch started."""
        return self._journal.batch_began_monotonic_s

    @property
    def observations(self) -> list[BatchObservation]:
        """What the trainee can see of each completed batch. Only the last one has its log lines."""
        return self._journal.observations

    @property
    def live_observation(self) -> BatchObservation | None:
        """The logs and metrics of the running batch so far, as the trainee sees them; None between batches."""
        if not self._journal.is_batch_running:
            return None
        return replace(self._driver.observe(is_running=True), setup_s=self._journal.batch_offset_s, scale=self.scale)

    def load_observation(self, batch: BatchResult) -> BatchObservation:
        """Return what the trainee can see of a completed batch, with all its log lines. May block on file reads."""
        return self._driver.load_observation(batch)

    def set_batch_loader(self, load_batch: Callable[[BatchResult], BatchObservation]) -> None:
        """Make the `pin` command load older batches with `load_batch`, such as a cache, instead of from their files."""
        self._console.load_batch = load_batch

    @property
    def log_files(self) -> tuple[str, ...]:
        """The service's log files, which the trainee can mark as evidence."""
        return self._console.log_files

    @property
    def progress(self) -> str:
        """A one-line summary of the last completed batch."""
        return self._journal.progress

    def summarize_batch(self, batch: BatchResult) -> str:
        """Return the period and the result of a completed batch."""
        return self._journal.summarize_batch(batch)

    @property
    def status(self) -> str:
        """The output of the `status` command."""
        return self._console.status

    @property
    def settings(self) -> dict[str, str]:
        """The service settings, including changes that apply from the next batch."""
        return self._driver.settings

    @property
    def visible_settings(self) -> dict[str, str]:
        """The settings as the trainee sees them; a hidden value is "".

        The values would identify the cause, so a drill with a cause shows only those that have been changed.
        """
        settings = self.settings
        if not self._plan.cause or self._plan.slug == LAB:
            return settings
        journal = self._journal
        changed = {name for batch in journal.batches for name in settings if batch.settings[name] != settings[name]}
        changed -= {*self._plan.unlisted_settings}
        mitigations = (record.action for record in journal.actions if record.action.verb == Verb.MITIGATE)
        changed |= {setting_name(action.argument) for action in mitigations}
        return {name: value if name in changed else "" for name, value in settings.items()}

    @property
    def changes(self) -> tuple[Change, ...]:
        """The changes to the service so far, by the trainee and by releases."""
        return self._console.changes

    @property
    def releases(self) -> dict[str, Change]:
        """The releases so far by their ids, oldest first."""
        return self._console.releases

    @property
    def open_questions(self) -> tuple[Question, ...]:
        """The stakeholder's questions that have no answer yet, oldest first."""
        return tuple(question for question in self._journal.questions if not answers_to(self.actions, question))

    @property
    def is_paused(self) -> bool:
        """Whether an instructor has paused the drill."""
        return not self._may_start_batch.is_set()

    @property
    def has_accepted_resolve(self) -> bool:
        """Whether the trainee's last `resolve` was accepted. It is accepted only after a healthy batch."""
        return self._console.has_accepted_resolve

    @property
    def needs_unmitigated_rerun(self) -> bool:
        """Whether the drill will end with the unmitigated rerun."""
        return self._driver.needs_unmitigated_rerun
