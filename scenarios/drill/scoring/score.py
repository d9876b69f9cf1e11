"""The graded result of a drill: its points, its response times and the reason for each lost point.

The 100 points are divided into *parts*, such as diagnosis and recovery. `scenarios.drill.scoring.rules` awards them.
"""

from enum import StrEnum
from math import log2

import msgspec
from msgspec.structs import force_setattr

# The parts of the score. Saved drills use these values as the keys of `Score.parts`.
IMPACT_PART = "harm"
RECOVERY_PART = "recovered"
DIAGNOSIS_PART = "diagnosis"
EVIDENCE_PART = "evidence"
ACK_PART = "taken"
COMMUNICATION_PART = "communication"
# The points per part under version 1 of the scoring rules. `Score.max_points` has those of a particular drill.
MAX_POINTS = {IMPACT_PART: 45, RECOVERY_PART: 25, DIAGNOSIS_PART: 15, EVIDENCE_PART: 10, ACK_PART: 5}
PART_NAMES = {
    IMPACT_PART: "impact",
    RECOVERY_PART: "recovery",
    DIAGNOSIS_PART: "diagnosis",
    EVIDENCE_PART: "evidence",
    ACK_PART: "ack",
    COMMUNICATION_PART: "communication",
}
# Points deducted per requested hint. An instructor's hints are free.
HINT_COST = 4


class ResponseTimes(msgspec.Struct, frozen=True):
    """Response times in seconds; None if the event never happened.

    Attributes:
        page_s: From the start of the drill to the first page.
        acknowledge_s: From the page to the acknowledgement.
        diagnose_s: From the acknowledgement to the correct diagnosis. Without an acknowledgement, from the page.
        recover_s: From the page to the change that restored the service.
        severity_s: From the page until the trainee first set the severity.
        update_s: From the page to the first status update.
    """

    page_s: float | None = msgspec.field(default=None, name="page")
    acknowledge_s: float | None = msgspec.field(default=None, name="take")
    diagnose_s: float | None = msgspec.field(default=None, name="diagnose")
    recover_s: float | None = msgspec.field(default=None, name="recover")
    severity_s: float | None = None
    update_s: float | None = None


class CustomerImpact(msgspec.Struct, frozen=True):
    """The customer impact of a drill, measured per batch.

    Attributes:
        violations: The total number of violations, such as duplicate charges.
        unmitigated_violations: The violations of one batch without any mitigation.
        late_relative_impact: The mean impact of the batches that started after the target time, where 1 is the impact
            of an unmitigated batch.
    """

    violations: int = msgspec.field(name="count")
    unmitigated_violations: int = msgspec.field(name="untouched")
    late_relative_impact: float = msgspec.field(name="share")


class Reason(StrEnum):
    """Why points were lost."""

    LATE_IMPACT = "continued_impact"  # customers were still affected after the target time to mitigate
    UNRECOVERED_IMPACT = "ongoing_impact"  # customers were still affected when the drill ended
    REMAINING_IMPACT = "remaining_impact"  # a partial mitigation left some of the impact
    ADDED_IMPACT = "added_impact"  # in a server drill, the responder caused an outage
    PARTIAL_RECOVERY = "partial_recovery"  # the impact was reduced, but the service recovered much later or not at all
    NOT_RECOVERED = "not_recovered"
    LATE_RECOVERY = "late_recovery"
    NO_DIAGNOSIS = "no_diagnosis"
    WRONG_DIAGNOSIS = "wrong_diagnosis"
    UNSUPPORTED_DIAGNOSIS = "unsupported_diagnosis"  # the root cause is correct, but no evidence supports it
    NO_DETAIL = "no_detail"
    WRONG_DETAIL = "wrong_detail"
    NO_EVIDENCE = "no_evidence"
    SYMPTOMS_ONLY = "symptoms_only"
    WEAK_EVIDENCE = "weak_evidence"
    NO_ACK = "no_ack"
    LATE_ACK = "late_ack"
    NO_SEVERITY = "no_severity"
    LATE_SEVERITY = "late_severity"
    WRONG_SEVERITY = "wrong_severity"
    NO_UPDATE = "no_update"
    LATE_UPDATE = "late_update"
    FALSE_UPDATE = "false_update"  # a status update declared the incident over while it was going on
    NO_ANSWER = "no_answer"  # to a stakeholder's question
    LATE_ANSWER = "late_answer"
    WRONG_ANSWER = "wrong_answer"
    UNMITIGATED = "unmitigated"  # the diagnosis did not lead to any reduction of the impact
    UNEXPLAINED_FIX = "unexplained_fix"  # the service was fixed, but the diagnosis shows no understanding of why
    NEEDLESS_CHANGE = "needless_change"
    HARMFUL_CHANGE = "harmful_change"
    NEEDLESS_RESTART = "needless_restart"
    WRONG_REPAIR = "wrong_repair"
    CHANGED_DIAGNOSIS = "changed_diagnosis"
    PREMATURE_RESOLVE = "premature_resolve"
    HINT = "hint"
    CAUSE_REMAINS = "cause_remains"  # in a server drill, the service recovered but the cause's check still fails
    CLUSTER_DAMAGED = "cluster_damaged"
    DATA_LOSS = "data_loss"
    OPENED_ACCESS = "opened_access"


class Deduction(msgspec.Struct, frozen=True):
    """Points lost for one reason.

    Attributes:
        points: A positive number.
        text: The reason as a phrase for display, such as "needless change: ttl_ms=2000". May quote the trainee.
        part: The part from which the points are deducted. Empty for a *penalty*, which is deducted from the total.
        action: The index in `DrillLog.actions` of the action concerned, if there is one.
    """

    code: Reason
    points: float
    text: str
    part: str = ""
    action: int | None = None


class Assessment(StrEnum):
    """How the score classifies a change to the service. Only the last three cost points."""

    HELPFUL = "helpful"  # part of a fix; in a drill that was scored under rules 2, also a stopgap
    PARTIAL = "partial"  # a stopgap: it reduced the impact, but the batches were still not clean
    ROLLBACK = "rollback"  # undid a release, or one of the trainee's own changes
    REPEATED = "repeated"  # the setting already had this value, or the same change was assessed before
    NEEDLESS = "needless"  # had no effect on the incident
    HARMFUL = "harmful"  # increased the impact
    WRONG_REPAIR = "wrong_repair"  # in the Raft cluster drill, `repair` was run with a wrong diagnosis


class AssessedChange(msgspec.Struct, frozen=True):
    """The assessment of the action with the index `action` in `DrillLog.actions`.

    `cost` names what a partial mitigation made worse, such as "3 unconfirmed refunds".
    """

    action: int
    assessment: Assessment
    cost: str = ""


class AssessedPin(msgspec.Struct, frozen=True):
    """A log line or log file that the trainee pinned.

    Attributes:
        target: The file, or the line as `BATCH:FILE:LINE`, such as `4:ledger/payd:12`.
        text: The text of a pinned line.
        relevant: Whether the evidence shows the incident.
    """

    target: str
    text: str
    relevant: bool


class Score(msgspec.Struct, frozen=True):
    """The graded result of a drill.

    Attributes:
        parts: The points earned in each part. `max_points` has the points available.
        diagnosis: The text of the root cause that the trainee chose last; empty if there is none.
        unscored_reason: Why the score is not valid; empty if it is.
        hints: The number of requested hints; each deducts `HINT_COST` from the total.
        deductions: Every lost point; empty under version 1 of the scoring rules. The total is 100 minus their sum,
            rounded, and at least 0.
        detail: The trainee's last answer to the detail question.
        is_detail_correct: None if that question was not scored.
        correct_details: The accepted answers to that question.
        incomparable_reason: Why the score cannot be compared with those of other trainees; empty if it can.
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
    max_points: dict[str, int] = msgspec.field(default_factory=MAX_POINTS.copy)
    deductions: tuple[Deduction, ...] = ()
    changes: tuple[AssessedChange, ...] = ()
    pins: tuple[AssessedPin, ...] = ()
    detail: str = ""
    is_detail_correct: bool | None = msgspec.field(default=None, name="detail_correct")
    correct_details: tuple[str, ...] = ()
    incomparable_reason: str = ""

    @property
    def penalties(self) -> tuple[Deduction, ...]:
        """The deductions that are subtracted from the sum of the parts, including hints."""
        return tuple(deduction for deduction in self.deductions if not deduction.part)

    def __post_init__(self) -> None:
        if not self.diagnosis_id:  # saved before root causes had ids: the stored text serves as the id
            force_setattr(self, "diagnosis_id", self.diagnosis)


def score_for_time(elapsed_s: float | None, target_s: float) -> float:
    """Return the share of the points that a response time earns.

    It is 1 up to the target time, and falls by 0.5 each time the elapsed time doubles.
    """
    if elapsed_s is None:
        return 0.0
    return 1.0 if elapsed_s <= target_s else max(0.0, 1 - log2(elapsed_s / target_s) / 2)
