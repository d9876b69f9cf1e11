"""Defines the log of a drill, and computes the trainee's score as a pure function of the log and the incident spec.

The log holds the alerts, the trainee's actions and the result of each batch (one run of the service's workload). The
score has five parts: customer impact, recovery, diagnosis, evidence and acknowledgement of the page. A batch is
affected if it ran after the incident started, and clean if it had no violations and served enough requests.

Invariants:
- Batches that started before the trainee could have read the page do not count against the trainee.
- A batch without a valid result is not scored. If more than a third of the batches have none, there is no score.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import takewhile
from math import log2

import msgspec
from msgspec.structs import force_setattr

from scenarios.drill.actions import DrillAction, Verb, command_name
from scenarios.drill.ground_truth import GroundTruth
from scenarios.drill.plan import Plan
from scenarios.records.outcome import AlertFired
from scenarios.spec.drill import DrillSpec

RECOVERY_BATCHES = 2  # consecutive clean batches that count as recovery
INVALID_SHARE_MAX = 1 / 3
IMPACT_MAX = 2.0  # the cap on one batch's violations, relative to an unmitigated batch
SERVED_MIN = 0.9  # the share of the fixed variant's work that a clean batch must complete
# The parts of the score. Saved drills use these values as the keys of `Score.parts`.
IMPACT_PART = "harm"
RECOVERY_PART = "recovered"
DIAGNOSIS_PART = "diagnosis"
EVIDENCE_PART = "evidence"
ACK_PART = "taken"
MAX_POINTS = {IMPACT_PART: 45, RECOVERY_PART: 25, DIAGNOSIS_PART: 15, EVIDENCE_PART: 10, ACK_PART: 5}
PART_NAMES = {
    IMPACT_PART: "impact",
    RECOVERY_PART: "recovery",
    DIAGNOSIS_PART: "diagnosis",
    EVIDENCE_PART: "evidence",
    ACK_PART: "ack",
}
# Full recovery points allow this multiple of the spec's recovery target.
RECOVERY_TARGET_FACTOR = 4
# Points deducted per requested hint. An instructor's hints are free.
HINT_COST = 4


class BatchResult(msgspec.Struct, frozen=True):
    """The result of a completed batch. Times are seconds since the drill started.

    Attributes:
        affected: The incident affected the batch; false for a baseline batch.
        settings: The settings that the batch ran with.
        evidence_files: Prefixes of the log files that show the root cause.
        served: The completed work relative to the fixed variant, from 0 to 1.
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
        """Whether the batch had no violations and served enough requests. Stopping the service is not a fix."""
        return self.served >= SERVED_MIN and self.no_impact

    @property
    def unserved(self) -> float:
        """The share of work not completed; 0 within the tolerance of `SERVED_MIN`."""
        return 0.0 if self.served >= SERVED_MIN else 1 - self.served

    @property
    def no_impact(self) -> bool:
        """Whether the verdict shows no impact. VACUOUS counts, because removing the incident's trigger mitigates it."""
        return self.verdict == "PASS" or (self.verdict == "VACUOUS" and not self.violations)

    @property
    def invalid(self) -> bool:
        """Whether the result is invalid: an overloaded host, an ERROR, or a baseline batch that was not clean."""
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


class ActionRecord(msgspec.Struct, frozen=True):
    """A performed action.

    Attributes:
        at_s: When it was performed, in seconds since the drill started.
        result: Its outcome, as shown to the trainee.
        delayed_until_s: When it took effect, if that was later; otherwise 0.
    """

    at_s: float
    action: DrillAction = msgspec.field(name="deed")
    result: str = msgspec.field(default="", name="effect")
    delayed_until_s: float = msgspec.field(default=0.0, name="since_s")

    @property
    def effective_s(self) -> float:
        """When the action took effect."""
        return max(self.at_s, self.delayed_until_s)

    @property
    def description(self) -> str:
        """Describe the action for a timeline: `mitigate fencing=on (applied immediately)`."""
        has_free_text = self.action.verb in (Verb.DIAGNOSE, Verb.NOTE, Verb.HINT)
        command = command_name(self.action.verb) + (":" if has_free_text else "")
        return " ".join(filter(None, (command, self.action.argument, self.result and f"({self.result})")))


class Remark(msgspec.Struct, frozen=True):
    """An instructor's contribution. `kind` is "hint", "note" or "inject" (an additional fault)."""

    at_s: float
    kind: str
    text: str


class DrillLog(msgspec.Struct, frozen=True):
    """Everything that a drill is scored on.

    Attributes:
        actions: The trainee's actions.
        alerts: The alerts that fired. Their times count from the start of the drill.
        unmitigated_violations: The violation count of an affected batch with no mitigation applied.
        target_multiplier: The multiplier for the spec's target times: the level's multiplier times the time scale.
    """

    plan: Plan
    batches: tuple[BatchResult, ...]
    actions: tuple[ActionRecord, ...] = msgspec.field(name="deeds")
    alerts: tuple[AlertFired, ...]
    unmitigated_violations: int = msgspec.field(name="untouched")
    target_multiplier: float = msgspec.field(default=1.0, name="pars")
    remarks: tuple[Remark, ...] = ()

    @property
    def duration_s(self) -> float:
        """The time of the last recorded event."""
        event_times = (
            *(record.at_s for record in self.actions),
            *(alert.at_s for alert in self.alerts),
            *(remark.at_s for remark in self.remarks),
        )
        return max([0.0, *(batch.ended_s for batch in self.batches), *event_times])

    @property
    def has_injected_fault(self) -> bool:
        """Whether an instructor injected a fault, which makes the score incomparable with others."""
        return any(remark.kind == "inject" for remark in self.remarks)


class ResponseTimes(msgspec.Struct, frozen=True):
    """Response times in seconds; None if the event never happened.

    Attributes:
        page_s: From the start of the drill to the first page.
        acknowledge_s: From the page to the acknowledgement.
        diagnose_s: From the acknowledgement, or else the page, to the correct diagnosis.
        recover_s: From the page to recovery.
    """

    page_s: float | None = msgspec.field(default=None, name="page")
    acknowledge_s: float | None = msgspec.field(default=None, name="take")
    diagnose_s: float | None = msgspec.field(default=None, name="diagnose")
    recover_s: float | None = msgspec.field(default=None, name="recover")


class CustomerImpact(msgspec.Struct, frozen=True):
    """The customer impact of a drill.

    Attributes:
        violations: The total number of violations.
        unmitigated_violations: The violations of one unmitigated batch.
        preventable_share: The mean impact of the batches in `preventable_batches`, relative to an unmitigated batch.
    """

    violations: int = msgspec.field(name="count")
    unmitigated_violations: int = msgspec.field(name="untouched")
    preventable_share: float = msgspec.field(name="share")


class Score(msgspec.Struct, frozen=True):
    """The graded result of a drill.

    Attributes:
        parts: The points for each key of `MAX_POINTS`.
        diagnosis: The text of the root cause that the trainee chose last; empty if there is none.
        unscored_reason: Why the score is not valid; empty if it is.
        hints: The number of requested hints; each deducts `HINT_COST` from the total.
    """

    total: int
    parts: dict[str, float]
    times: ResponseTimes
    impact: CustomerImpact = msgspec.field(name="harm")
    diagnosis: str
    is_diagnosis_correct: bool = msgspec.field(name="right")
    recovered: bool
    unscored_reason: str = msgspec.field(default="", name="unscored")
    hints: int = 0
    diagnosis_id: str = ""

    def __post_init__(self) -> None:
        if not self.diagnosis_id:  # saved before root causes had ids: the stored text serves as the id
            force_setattr(self, "diagnosis_id", self.diagnosis)


def last_diagnosis(actions: Sequence[ActionRecord]) -> ActionRecord | None:
    """Return the diagnosis that counts: the last one given."""
    return next((record for record in reversed(actions) if record.action.verb == Verb.DIAGNOSE), None)


def score_drill(log: DrillLog, drill: DrillSpec) -> Score:
    """Grade a drill against the target times of its incident spec."""
    valid = [batch for batch in log.batches if not batch.invalid]
    affected = [batch for batch in valid if batch.affected]
    page_s = log.alerts[0].at_s if log.alerts else None
    since_s = recovered_since(affected)
    diagnosis = last_diagnosis(log.actions)
    correct = diagnosis is not None and diagnosis.action.root_cause_id == log.plan.root_cause_id
    times = _times(log, page_s, _recovered_at(log, affected), diagnosis.at_s if diagnosis and correct else None)
    preventable = preventable_batches(log, drill)
    impact = _customer_impact(log, affected, preventable)
    evidence_files = tuple({file for batch in affected for file in batch.evidence_files})
    shares = {
        # No points if the drill ended unrecovered before any batch was preventable.
        IMPACT_PART: 1 - min(1.0, impact.preventable_share) if preventable or since_s is not None else 0.0,
        RECOVERY_PART: _score_for_time(
            times.recover_s, RECOVERY_TARGET_FACTOR * drill.target_recover_s * log.target_multiplier
        ),
        DIAGNOSIS_PART: float(correct),
        EVIDENCE_PART: float(
            any(
                record.action.verb == Verb.PIN and record.action.argument.startswith(evidence_files)
                for record in log.actions
            )
        ),
        ACK_PART: _score_for_time(times.acknowledge_s, drill.target_detect_s * log.target_multiplier),
    }
    parts = {name: MAX_POINTS[name] * share for name, share in shares.items()}
    hints = sum(record.action.verb == Verb.HINT for record in log.actions)
    return Score(
        total=max(0, round(sum(parts.values())) - HINT_COST * hints),
        parts={name: round(part, 1) for name, part in parts.items()},
        times=times,
        impact=impact,
        diagnosis=diagnosis.action.argument if diagnosis else "",
        is_diagnosis_correct=correct,
        recovered=since_s is not None,
        unscored_reason=_unscored_reason(log, affected),
        hints=hints,
        diagnosis_id=diagnosis.action.root_cause_id if diagnosis else "",
    )


def recovered_since(affected: Sequence[BatchResult]) -> float | None:
    """Return when the final streak of clean batches started, or None if it is too short to rule out luck."""
    clean = _final_clean_streak(affected)
    return clean[0].began_s if len(clean) >= RECOVERY_BATCHES else None


def _final_clean_streak(affected: Sequence[BatchResult]) -> list[BatchResult]:
    return [*takewhile(lambda batch: batch.clean, reversed(affected))][::-1]


def _recovered_at(log: DrillLog, affected: Sequence[BatchResult]) -> float | None:
    """Return when the service recovered, or None if it did not.

    That is the last setting change before the first batch of the final clean streak ended. Without such a change, it is
    the start of that batch.
    """
    if recovered_since(affected) is None:
        return None
    first = _final_clean_streak(affected)[0]
    return max(
        (record.at_s for record in log.actions if record.action.verb == Verb.MITIGATE and record.at_s <= first.ended_s),
        default=first.began_s,
    )


def _times(log: DrillLog, page_s: float | None, recovered_s: float | None, diagnosed_s: float | None) -> ResponseTimes:
    if page_s is None:
        return ResponseTimes()
    acked_s = next((record.at_s for record in log.actions if record.action.verb == Verb.ACKNOWLEDGE), None)
    return ResponseTimes(
        page_s=round(page_s, 1),
        acknowledge_s=_seconds_since(acked_s, page_s),
        diagnose_s=_seconds_since(diagnosed_s, page_s if acked_s is None else acked_s),
        recover_s=_seconds_since(recovered_s, page_s),
    )


def _seconds_since(at_s: float | None, since_s: float) -> float | None:
    return None if at_s is None else round(max(0.0, at_s - since_s), 1)


def preventable_batches(log: DrillLog, drill: DrillSpec) -> list[BatchResult]:
    """Return the affected batches that started after the ack target time, or all of them if no alert fired."""
    from_s = log.alerts[0].at_s + drill.target_detect_s * log.target_multiplier if log.alerts else 0.0
    return [batch for batch in log.batches if batch.affected and not batch.invalid and batch.began_s >= from_s]


def _customer_impact(
    log: DrillLog, affected: Sequence[BatchResult], preventable: Sequence[BatchResult]
) -> CustomerImpact:
    """Average the impact of the preventable batches: relative violations or unserved share, whichever is larger."""
    shares = [
        max(min(IMPACT_MAX, batch.violations / max(1, log.unmitigated_violations)), batch.unserved)
        for batch in preventable
    ]
    count = sum(batch.violations for batch in affected)
    return CustomerImpact(count, log.unmitigated_violations, round(sum(shares) / len(shares), 3) if shares else 0.0)


def _score_for_time(elapsed_s: float | None, target_s: float) -> float:
    """Return 1 up to the target time, and 0.5 less for each doubling beyond it."""
    if elapsed_s is None:
        return 0.0
    return 1.0 if elapsed_s <= target_s else max(0.0, 1 - log2(elapsed_s / target_s) / 2)


def _unscored_reason(log: DrillLog, affected: Sequence[BatchResult]) -> str:
    """Return why the drill has no valid score, or "" if it has one."""
    invalid_count = sum(batch.invalid for batch in log.batches)
    all_affected_invalid = not affected and any(batch.affected for batch in log.batches)
    if all_affected_invalid or invalid_count > len(log.batches) * INVALID_SHARE_MAX:
        return f"the host was overloaded ({invalid_count} of {len(log.batches)} batches had no valid result)"
    return "" if affected else "the drill ended before the incident started"
