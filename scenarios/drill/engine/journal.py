"""The shared state of a running drill: its clock, the current batch and everything that has happened so far.

The session, the `Driver` that runs the batches, and the `Console` that performs the trainee's actions all use the same
`Journal`.
"""

import asyncio
import time
from collections.abc import Callable, Sequence
from math import inf

from msgspec import UNSET
from msgspec.structs import replace

from cluster.server_file.passwords import mask_sentence
from cluster.server_file.secret_references import hide_secrets
from cluster.text.durations import format_minutes
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.batch_result import BatchResult, describe_batch
from scenarios.drill.model.log import REPEAT_LABEL, DrillLog, Pause, Remark, is_repeat_alert
from scenarios.drill.model.plan import Batch, Plan
from scenarios.drill.model.questions import Question
from scenarios.drill.model.recovery import clean_streak_start_s
from scenarios.drill.trainee.observations import BatchObservation
from scenarios.records.outcome import AlertFired

Listener = Callable[[str], None]


class Journal:
    """Records batches, actions, alerts and instructor remarks, and announces them to listeners as lines of text.

    Attributes:
        current_batch: The batch that is running, or the last one that ran.
        is_batch_running: Whether `current_batch` is running.
        batch_began_monotonic_s: When the latest batch started, on the monotonic clock; 0 before the first.
        observations: What the trainee can see of each completed batch. Only the last one keeps its log lines.
        host_actor: The actor of the actions that are typed on the host; "" in a solo drill.
        secrets: The values to mask in every text that is recorded or announced. Only a server drill has any.
        paged: Set once the first alert has fired.
        failed_s: The latest time at which the service was seen to fail, by an alert or by a single request.
        repair_due_s: When the repair crew of a lab drill will have finished.
        is_host_overloaded: Returns whether the host has been overloaded for most of the running batch.
    """

    def __init__(self, listener: Listener, describe: Callable[[BatchResult], str] = describe_batch) -> None:
        """Create an empty journal. `describe` summarizes the result of a batch for announcements."""
        self._describe = describe
        self.listeners = [listener]
        self.current_batch: Batch | None = None
        self.is_batch_running = False
        self.batch_began_monotonic_s = 0.0
        self.batches: list[BatchResult] = []
        self.observations: list[BatchObservation] = []
        self.actions: list[ActionRecord] = []
        self.alerts: list[AlertFired] = []
        self.remarks: list[Remark] = []
        self.questions: list[Question] = []
        self.host_actor = ""
        self.secrets: Sequence[str] = ()
        self.paged = asyncio.Event()
        self.failed_s = -inf
        self.repair_due_s = -inf
        self.is_host_overloaded: Callable[[], bool] = lambda: False
        self._began_s = time.monotonic()
        self._pauses: list[Pause] = []
        self._ongoing_pause: Pause | None = None

    def now_s(self) -> float:
        """Return the seconds since the drill started, rounded to milliseconds."""
        return round(time.monotonic() - self._began_s, 3)

    def set_paused(self, paused: bool, actor: str = "") -> None:
        """Stop (True) or restart (False) the scoring clock, which measures response times. `now_s` keeps running."""
        self._pauses = [*self.pauses]
        now_s = self.now_s()
        self._ongoing_pause = Pause(now_s, now_s, actor or UNSET) if paused else None

    @property
    def pauses(self) -> tuple[Pause, ...]:
        """The periods in which the scoring clock was stopped. A pause in progress ends at the present."""
        ongoing = () if self._ongoing_pause is None else (replace(self._ongoing_pause, ended_s=self.now_s()),)
        return (*self._pauses, *ongoing)

    @property
    def batch_offset_s(self) -> float:
        """Seconds from the start of the drill to the start of the latest batch."""
        return self.batch_began_monotonic_s - self._began_s

    @property
    def valid_affected_batches(self) -> list[BatchResult]:
        """The completed batches that the incident affected and that have a valid result."""
        return [batch for batch in self.batches if batch.affected and not batch.invalid]

    @property
    def recovered(self) -> bool:
        """Whether enough consecutive batches were clean to resolve the incident."""
        return clean_streak_start_s(self.valid_affected_batches) is not None

    @property
    def changed_s(self) -> float:
        """The latest time at which the trainee or an instructor may have changed the service."""
        times_s = [remark.at_s for remark in self.remarks if remark.kind == "inject"]
        for record in self.actions:
            if record.can_change_servers:
                times_s.append(record.ended_s or self.now_s())
            elif record.action.verb in (Verb.MITIGATE, Verb.RESTART):
                times_s.append(record.at_s)
        return max([self.repair_due_s, *times_s])

    def report_failure(self) -> None:
        self.failed_s = self.now_s()

    @property
    def progress(self) -> str:
        """A one-line summary of the last completed batch."""
        if not self.batches:
            return "no results yet"
        return self.summarize_batch(self.batches[-1])

    def summarize_batch(self, batch: BatchResult) -> str:
        """Return the period and the result of a completed batch."""
        return f"{format_minutes(batch.began_s)} to {format_minutes(batch.ended_s)}: {self._describe(batch)}"

    def mask(self, text: str) -> str:
        return mask_sentence(text, self.secrets)

    def announce(self, text: str) -> None:
        """Send a line of text to every listener."""
        text = self.mask(text)
        for listener in self.listeners:
            listener(text)

    def add_batch(self, result: BatchResult, observation: BatchObservation) -> None:
        """Record a completed batch. The log lines of older batches are dropped; the driver can reload them."""
        self.observations = [
            *(replace(older, lines=()) for older in self.observations),
            replace(observation, setup_s=result.began_s, scale=result.scale),
        ]
        self.batches.append(result)
        self.is_batch_running = False
        self.announce(self.progress)

    def add_action(self, record: ActionRecord) -> None:
        if record.action.verb == Verb.DETAIL:  # it is compared with the cause's detail, which is hidden likewise
            argument = hide_secrets(record.action.argument, self.secrets)
        else:
            argument = self.mask(record.action.argument)
        record = replace(record, action=replace(record.action, argument=argument), result=self.mask(record.result))
        self.actions.append(record)
        self.announce(record.description)

    def add_remark(self, kind: str, text: str, actor: str = "") -> None:
        """Record an instructor's remark. Only hints are announced; the rest appear in the debrief."""
        self.remarks.append(Remark(self.now_s(), kind, self.mask(text), actor or UNSET))
        if kind == "hint":
            self.announce(f"HINT  [{actor}] {text}" if actor else f"HINT  {text}")

    def add_question(self, question: Question) -> None:
        self.questions.append(question)
        self.announce(f"QUESTION  {question.prompt} Type `answer` and your reply.")

    def page(self, alert: AlertFired) -> None:
        """Record an alert at the current time and announce it.

        The announcement is labeled as a repeat if the same alert fired earlier, with no clean batch since. Otherwise it
        is labeled as a page.
        """
        self.alerts.append(replace(alert, at_s=self.now_s(), message=self.mask(alert.message)))
        self.report_failure()
        label = REPEAT_LABEL if is_repeat_alert(self.alerts[-1], self.alerts, self.batches) else "PAGE"
        self.announce(f"{label}  {alert.name}: {alert.message}")
        self.paged.set()

    def restore(self, log: DrillLog, plan: Plan, observations: Sequence[BatchObservation]) -> None:
        """Load an interrupted drill, with one observation per batch, and continue its clock."""
        self.batches = [*log.batches]
        self.actions = [*log.actions]
        self.alerts = [*log.alerts]
        self.remarks = [*log.remarks]
        self.questions = [*log.questions]
        self._pauses = [*log.pauses]
        if self.batches:
            self.observations = [*(replace(older, lines=()) for older in observations[:-1]), observations[-1]]
            self.current_batch = plan.batches[self.batches[-1].number - 1]
        if self.alerts:
            self.paged.set()
        self._began_s = time.monotonic() - log.duration_s
