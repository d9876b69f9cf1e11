"""Defines `DrillLog`, the record of a drill from which its score is computed.

In a drill, a trainee is on call for a service that has an incident. The drill runs the service's workload repeatedly,
and each run is a *batch*. A batch is *clean* if it meets two conditions: it had no correctness violations, and it
completed enough of its expected work. A typical log reads:

1. Batches 1 and 2 run before the incident starts. These are baseline batches.
2. The incident starts with batch 3, so this and all later batches are called affected. An alert pages the trainee.
3. The trainee performs actions, such as pinning a log line to mark it as evidence, or changing a setting.
4. Batches 6 and 7 are clean again, so the service has recovered.

An *instructor* may supervise the drill. In a *team drill*, several trainees, the *responders*, share one incident.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import StrEnum
from itertools import takewhile

import msgspec
from msgspec import UNSET, UnsetType

from scenarios.drill.actions import DrillAction, Verb, command_name
from scenarios.drill.ground_truth import GroundTruth
from scenarios.drill.plan import Plan
from scenarios.drill.team import Member
from scenarios.records.outcome import AlertFired

RECOVERY_BATCHES = 2  # consecutive clean batches that count as recovery
INVALID_SHARE_MAX = 1 / 3  # a drill has no score if a larger share of its batches has an invalid result
SERVED_MIN = 0.9  # the share of its expected work that a clean batch must complete
REPEAT_LABEL = "FIRING (repeat)"  # replaces "PAGE" in front of an alert that has already paged
_FREE_TEXT_VERBS = (Verb.DIAGNOSE, Verb.NOTE, Verb.HINT, Verb.DETAIL, Verb.UPDATE)


class BatchResult(msgspec.Struct, frozen=True):
    """The result of a completed batch. Times are seconds since the drill started.

    Attributes:
        affected: The incident affected the batch; false for a baseline batch.
        settings: The settings that the batch ran with.
        evidence_files: Prefixes of the log files that show the root cause.
        served: The completed work, from 0 to 1, relative to what the service completes with the incident fixed.
        truth: The facts that the trainee's answers are scored against. They stay hidden until the drill ends.
        host_overloaded: The host was overloaded, so the result is invalid whatever the verdict.
    """

    number: int
    affected: bool = msgspec.field(name="struck")
    began_s: float
    ended_s: float
    verdict: str
    violations: int
    settings: dict[str, str] = msgspec.field(name="toggles")
    run_dir: str
    evidence_files: tuple[str, ...] = msgspec.field(default=(), name="shown_by")
    served: float = 1.0
    host_overloaded: bool = msgspec.field(default=False, name="busy")
    truth: GroundTruth = GroundTruth()

    @property
    def clean(self) -> bool:
        """Whether the batch had no violations and completed enough work, which a stopped service does not."""
        return self.served >= SERVED_MIN and self.has_no_impact

    @property
    def unserved(self) -> float:
        """The share of the expected work that was not completed; 0 if `served` is at least `SERVED_MIN`."""
        return 0.0 if self.served >= SERVED_MIN else 1 - self.served

    @property
    def has_no_impact(self) -> bool:
        """Whether the batch had no violations. This is the first of the two conditions of `clean`."""
        # An inconclusive (VACUOUS) run counts too: a successful mitigation can prevent the failure from being triggered
        # at all.
        return self.verdict == "PASS" or (self.verdict == "VACUOUS" and not self.violations)

    @property
    def invalid(self) -> bool:
        """Whether the batch cannot be scored: an overloaded host, an ERROR verdict, or an unclean baseline batch."""
        return self.host_overloaded or self.verdict == "ERROR" or (not self.affected and not self.clean)


def format_violations(count: int) -> str:
    """Format a count as `1 violation` or `10 violations`."""
    return f"{count} violation{'' if count == 1 else 's'}"


def describe_batch(batch: BatchResult) -> str:
    """Describe the result of a batch in a few words."""
    if batch.host_overloaded:
        return "not scored (host overloaded)"
    if batch.invalid:
        return "not scored (no valid result)"
    if batch.violations or batch.clean:
        return format_violations(batch.violations) if batch.violations else "clean"
    return f"no violations, but only {batch.served:.0%} of requests served"


class ActionOutcome(StrEnum):
    """What an action achieved, where that matters for the score and the batches do not show it.

    A *repair* is an action in drills about a node or network fault in a Raft cluster. It sends a simulated crew, which
    takes some time and succeeds only if the diagnosis is right.
    """

    NONE = ""
    WAS_DOWN = "was_down"  # the restarted process was not running
    REPAIRED = "repaired"
    WRONG_REPAIR = "wrong_repair"  # the repair crew did not find the diagnosed fault


class ActionRecord(msgspec.Struct, frozen=True):
    """A performed action.

    Attributes:
        at_s: When it was performed, in seconds since the drill started.
        result: The response shown to the trainee. For a pinned line, the text of the line.
        delayed_until_s: When it took effect, if that was later; otherwise 0.
        actor: In a team drill, the name of the responder who performed it. An unset field is not saved.
    """

    at_s: float
    action: DrillAction = msgspec.field(name="deed")
    result: str = msgspec.field(default="", name="effect")
    delayed_until_s: float = msgspec.field(default=0.0, name="since_s")
    outcome: ActionOutcome = ActionOutcome.NONE
    actor: str | UnsetType = UNSET

    @property
    def is_unfinished(self) -> bool:
        """Whether a delayed operation, such as a repair, ended without an outcome because the drill ended first."""
        return self.delayed_until_s > 0 and self.outcome == ActionOutcome.NONE

    @property
    def effective_s(self) -> float:
        """When the action took effect."""
        return max(self.at_s, self.delayed_until_s)

    @property
    def description(self) -> str:
        """The action as text, such as `[ann] mitigate fencing=on (applied immediately)` if ann is the actor."""
        has_free_text = self.action.verb in _FREE_TEXT_VERBS
        command = command_name(self.action.verb) + (":" if has_free_text else "")
        actor = f"[{self.actor}]" if self.actor else ""
        return " ".join(filter(None, (actor, command, self.action.argument, self.result and f"({self.result})")))


class Remark(msgspec.Struct, frozen=True):
    """A hint, a note or an additional fault from an instructor.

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
    """What the scoring rules need to know about the incident. A change is `SETTING=VALUE`, or `restart=PROCESS`.

    Attributes:
        ack_target_s: The incident's target time to acknowledge, before `DrillLog.target_multiplier` is applied.
        recovery_target_s: The incident's target time to recover, also before the multiplier is applied.
        detail_question: The question that completes the diagnosis, about a fact that only the logs show, such as the
            affected node. Empty if this drill asks none.
        fixes: The known sets of changes that fix the incident.
        helpful: The changes that are known to reduce the impact, belong to a fix or complete a post-mortem action item.
        harmful: The changes that were measured to increase the impact when made alone.
        neutral: The changes that were measured to have no effect when made alone.
    """

    ack_target_s: float = 0.0
    recovery_target_s: float = 0.0
    detail_question: str = ""
    fixes: tuple[tuple[str, ...], ...] = ()
    helpful: tuple[str, ...] = ()
    harmful: tuple[str, ...] = ()
    neutral: tuple[str, ...] = ()


class DrillLog(msgspec.Struct, frozen=True):
    """Everything that a drill is scored on.

    Attributes:
        actions: The trainee's actions.
        alerts: The alerts that fired. Their times count from the start of the drill.
        unmitigated_violations: The violation count of an affected batch with no mitigation applied.
        target_multiplier: The factor by which the target times are scaled for the difficulty level and the time scale.
        rules: The version of the scoring rules.
        rubric: The facts about the incident that version 2 of the scoring rules uses.
        pauses: The periods that do not count towards any response time.
        is_basic_script: Whether the actions came from a script instead of a trainee, and that script used none of the
            following: pins of individual lines, an answer to the detail question, a severity, a status update.
        team: The participants of a team drill; unset in a solo drill.
    """

    plan: Plan
    batches: tuple[BatchResult, ...]
    actions: tuple[ActionRecord, ...] = msgspec.field(name="deeds")
    alerts: tuple[AlertFired, ...]
    unmitigated_violations: int = msgspec.field(name="untouched")
    target_multiplier: float = msgspec.field(default=1.0, name="pars")
    remarks: tuple[Remark, ...] = ()
    rules: int = 1
    rubric: Rubric = Rubric()
    pauses: tuple[Pause, ...] = ()
    is_basic_script: bool = msgspec.field(default=False, name="basic_script")
    team: tuple[Member, ...] | UnsetType = UNSET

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
    def valid_affected(self) -> list[BatchResult]:
        """The batches that the incident affected and that have a valid result."""
        return [batch for batch in self.batches if batch.affected and not batch.invalid]

    def elapsed_s(self, from_s: float, to_s: float) -> float:
        """Return the seconds between two moments, excluding pauses. The result is never negative."""
        paused_s = sum(max(0.0, min(to_s, pause.ended_s) - max(from_s, pause.began_s)) for pause in self.pauses)
        return max(0.0, to_s - from_s - paused_s)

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


def is_repeat(alert: AlertFired, alerts: Sequence[AlertFired], batches: Sequence[BatchResult]) -> bool:
    """Return whether the same alert fired earlier in `alerts`, with no clean batch since. A repeat is not a page."""
    earlier = takewhile(lambda other: other is not alert, alerts)
    previous_s = max((other.at_s for other in earlier if other.name == alert.name), default=None)
    if previous_s is None:
        return False
    return not any(batch.clean and previous_s < batch.ended_s < alert.at_s for batch in batches)


def last_action(actions: Sequence[ActionRecord], verb: Verb) -> ActionRecord | None:
    """Return the latest action of one kind."""
    return next((record for record in reversed(actions) if record.action.verb == verb), None)


def last_diagnosis(actions: Sequence[ActionRecord]) -> ActionRecord | None:
    """Return the diagnosis that counts: the last one given."""
    return last_action(actions, Verb.DIAGNOSE)


def current_pins(actions: Sequence[ActionRecord]) -> dict[str, ActionRecord]:
    """Return the actions that pinned evidence and were not undone, oldest first.

    Each key identifies the evidence: a log line, such as `4:ledger/payd:12`, or a whole log file.
    """
    pins: dict[str, ActionRecord] = {}
    for record in actions:
        if record.action.verb == Verb.PIN:
            pins.setdefault(record.action.argument, record)
        elif record.action.verb == Verb.UNPIN:
            pins.pop(record.action.argument, None)
    return pins


def clean_streak_start_s(affected_batches: Sequence[BatchResult]) -> float | None:
    """Return when the final streak of clean batches started, or None if it is shorter than `RECOVERY_BATCHES`."""
    clean = _final_clean_streak(affected_batches)
    return clean[0].began_s if len(clean) >= RECOVERY_BATCHES else None


def _final_clean_streak(affected_batches: Sequence[BatchResult]) -> list[BatchResult]:
    return [*takewhile(lambda batch: batch.clean, reversed(affected_batches))][::-1]


def recovered_at(log: DrillLog, affected_batches: Sequence[BatchResult]) -> float | None:
    """Return the time of the setting change that led to recovery, or None if the service has not recovered."""
    if clean_streak_start_s(affected_batches) is None:
        return None
    first = _final_clean_streak(affected_batches)[0]
    # Use the last change before the first clean batch ended. Without any change, use the start of that batch.
    return max(
        (record.at_s for record in log.actions if record.action.verb == Verb.MITIGATE and record.at_s <= first.ended_s),
        default=first.began_s,
    )


def is_resolve_accepted(affected_batches: Sequence[BatchResult], at_s: float) -> bool:
    """Return whether the trainee may resolve the incident at `at_s`: the latest completed batch must be clean."""
    completed = [batch for batch in affected_batches if batch.ended_s <= at_s]
    return bool(completed) and completed[-1].clean


def unscored_reason(log: DrillLog, affected_batches: Sequence[BatchResult]) -> str:
    """Return why the drill has no valid score, or "" if it has one."""
    invalid_count = sum(batch.invalid for batch in log.batches)
    all_affected_invalid = not affected_batches and any(batch.affected for batch in log.batches)
    if all_affected_invalid or invalid_count > len(log.batches) * INVALID_SHARE_MAX:
        counts = f"{invalid_count} of {len(log.batches)} batches had no valid result"
        return f"the host was overloaded ({counts})" if any(batch.host_overloaded for batch in log.batches) else counts
    return "" if affected_batches else "the drill ended before the incident started"
