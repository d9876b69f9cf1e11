"""Defines `DrillLog`, the record of a drill from which its score is computed.

The log holds the result of each batch, the alerts, the trainee's actions, and the remarks and pauses of an instructor,
if there was one.

A batch's result can be *invalid*, for example because the machine was overloaded.
"""

from collections.abc import Sequence
from itertools import pairwise, takewhile

import msgspec
from msgspec import UNSET, UnsetType

from cluster.text.phrases import format_count
from scenarios.drill.model.action_records import ActionOutcome, ActionRecord
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.plan import Plan
from scenarios.drill.model.questions import Question
from scenarios.drill.model.recovery import clean_streak_start_s, is_recovery_hidden
from scenarios.drill.model.server_outcome import ServerOutcome
from scenarios.drill.model.setting_change import SettingChange
from scenarios.drill.model.team import Member
from scenarios.records.outcome import AlertFired
from scenarios.spec.drill import ACK_TARGET_S, RECOVERY_TARGET_S

INVALID_SHARE_MAX = 1 / 3  # a drill has no score if a larger share of its runs has an invalid result
REPEAT_LABEL = "FIRING (repeat)"  # replaces "PAGE" in front of an alert that has already paged


class Remark(msgspec.Struct, frozen=True):
    """An entry that an instructor adds to the log: a hint, a note, or the command of a fault that was injected.

    Attributes:
        kind: "hint", "note" or "inject".
        actor: In a team drill, the instructor's name.
    """

    at_s: float
    kind: str
    text: str
    actor: str | UnsetType = UNSET

    @property
    def description(self) -> str:
        """The remark as text, such as `[bob] instructor hint: check w1` if bob is the actor."""
        text = f"instructor {self.kind}: {self.text}"
        return f"[{self.actor}] {text}" if self.actor else text


class Pause(msgspec.Struct, frozen=True):
    """A period during which an instructor paused the drill, in seconds since the drill started.

    In a team drill, `actor` is the instructor's name.
    """

    began_s: float
    ended_s: float
    actor: str | UnsetType = UNSET


class Rubric(msgspec.Struct, frozen=True):
    """What the scoring rules need to know about the incident.

    A *change* is a new setting value (`fencing=on`) or the restart of a process (`restart=w1`).

    Attributes:
        ack_target_s, recovery_target_s: The incident's target times, before `DrillLog.target_multiplier` is applied.
        detail_question: The question that asks for the detail; "" for none.
        fixes: The known sets of changes that fix the incident.
        helpful: The changes that are known to reduce the impact, belong to a fix or complete a post-mortem action item.
        harmful: The changes that were measured to increase the impact when made alone.
        neutral: The changes that were measured to have no effect when made alone.
        stopgaps: The changes that were measured to reduce the impact when made alone, without fixing the incident.
        severity: The severity that the policy gives the incident; None if it is measured (see `scoring.severity`).
        impact_unit: The plural name of the incident's impact unit; "" for none.
    """

    ack_target_s: float = ACK_TARGET_S
    recovery_target_s: float = RECOVERY_TARGET_S
    detail_question: str = ""
    fixes: tuple[tuple[SettingChange, ...], ...] = ()
    helpful: tuple[SettingChange, ...] = ()
    harmful: tuple[SettingChange, ...] = ()
    neutral: tuple[SettingChange, ...] = ()
    stopgaps: tuple[SettingChange, ...] = ()
    severity: int | None = 2
    impact_unit: str = ""


class DrillLog(msgspec.Struct, frozen=True):
    """Everything that a drill is scored on. Times are seconds since the drill started.

    Attributes:
        unmitigated_violations: The violation count of a batch during the incident, without any mitigation.
        target_multiplier: The factor applied to the rubric's target times. It accounts for the difficulty level and
            for the largest time scale at which the drill ran.
        rules_version: The version of the scoring rules under which the drill ran.
        rubric: Empty under version 1 of the scoring rules.
        pauses: The periods that do not count towards any response time.
        team: The participants, if several people shared the drill.
        skipped_script_lines: Each line of the script that was rejected or never ran, with the reason.
        questions: The stakeholder's questions.
        servers: Set only in a server drill.
        basic_script, is_v2_script: Set only in stored drills of rules 2. Unused, but part of the JSON output.
    """

    plan: Plan
    batches: tuple[BatchResult, ...]
    actions: tuple[ActionRecord, ...] = msgspec.field(name="deeds")
    alerts: tuple[AlertFired, ...]
    unmitigated_violations: int = msgspec.field(name="untouched")
    target_multiplier: float = msgspec.field(default=1.0, name="pars")
    remarks: tuple[Remark, ...] = ()
    rules_version: int = msgspec.field(default=1, name="rules")
    rubric: Rubric = Rubric()
    pauses: tuple[Pause, ...] = ()
    basic_script: bool = False
    team: tuple[Member, ...] | UnsetType = UNSET
    skipped_script_lines: tuple[str, ...] = ()
    questions: tuple[Question, ...] = ()
    is_v2_script: bool = False
    servers: ServerOutcome | None = None

    @property
    def members(self) -> tuple[Member, ...]:
        """The participants of a team drill; empty in a solo drill."""
        return self.team or ()

    @property
    def responders(self) -> tuple[str, ...]:
        """The names of a team's commander and other responders; empty in a solo drill."""
        return tuple(member.name for member in self.members if member.is_responder)

    @property
    def is_team_effort(self) -> bool:
        """Whether several people responded, so that the score is not the result of any one of them."""
        return len(self.responders) > 1

    @property
    def valid_affected_batches(self) -> list[BatchResult]:
        """The batches that the incident affected and that have a valid result."""
        return [batch for batch in self.batches if batch.affected and not batch.invalid]

    def elapsed_s(self, from_s: float, to_s: float) -> float:
        """Return the seconds between two moments, excluding pauses. The result is never negative."""
        paused_s = sum(max(0.0, min(to_s, pause.ended_s) - max(from_s, pause.began_s)) for pause in self.pauses)
        return max(0.0, to_s - from_s - paused_s)

    def effective_s(self, record: ActionRecord) -> float:
        """Return when an action took effect. A change can wait for the next batch."""
        if record.outcome != ActionOutcome.DEFERRED:
            return record.effective_s
        return next((batch.began_s for batch in self.batches if batch.began_s >= record.at_s), self.duration_s)

    def is_correct(self, diagnosis: ActionRecord | None) -> bool:
        """Return whether a diagnosis names the true root cause."""
        return diagnosis is not None and diagnosis.action.root_cause_id == self.plan.root_cause_id

    @property
    def duration_s(self) -> float:
        """The time of the last recorded event."""
        event_times = (
            *(record.at_s for record in self.actions),
            *(alert.at_s for alert in self.alerts),
            *(remark.at_s for remark in self.remarks),
            *(pause.ended_s for pause in self.pauses),
        )
        return max([0.0, *(batch.ended_s for batch in self.batches), *event_times])

    @property
    def has_injected_fault(self) -> bool:
        """Whether an instructor injected a fault, which makes the score incomparable with others."""
        return any(remark.kind == "inject" for remark in self.remarks)


def is_repeat_alert(alert: AlertFired, alerts: Sequence[AlertFired], batches: Sequence[BatchResult]) -> bool:
    """Return whether the same alert fired earlier in `alerts`, and no batch since then has shown a healthy service."""
    earlier = takewhile(lambda other: other is not alert, alerts)
    previous_s = max((other.at_s for other in earlier if other.name == alert.name), default=None)
    if previous_s is None:
        return False
    return not any(batch.clean and previous_s < batch.ended_s < alert.at_s for batch in batches)


def unscored_reason(log: DrillLog, affected_batches: Sequence[BatchResult]) -> str:
    """Return why the drill has no valid score, or "" if it has one."""
    # A run does not count against the drill if the drill then slowed down, because that extends the target times.
    slowed = [run for run, following in pairwise(log.batches) if following.scale > run.scale > 0]
    counted = [run for run in log.batches if not (run.invalid and run in slowed)]
    all_affected_invalid = not affected_batches and any(batch.affected for batch in log.batches)
    if all_affected_invalid or sum(run.invalid for run in counted) > len(counted) * INVALID_SHARE_MAX:
        invalid_count = sum(run.invalid for run in log.batches)
        counts = f"{invalid_count} of {format_count(len(log.batches), 'run')} had no valid result"
        return f"the host was overloaded ({counts})" if any(batch.host_overloaded for batch in log.batches) else counts
    if is_recovery_hidden(log.batches) and clean_streak_start_s(affected_batches) is None:
        return "the host was overloaded at the end, so the recovery could not be confirmed"
    if affected_batches:
        return ""
    return "the drill ended before any batch completed during the incident"
