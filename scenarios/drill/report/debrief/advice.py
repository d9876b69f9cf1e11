"""Chooses what a trainee should do better, and questions for the team's discussion."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import islice

from scenarios.drill.report.debrief.repairs import find_suspects
from scenarios.drill.report.review_model import Step
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.drill.scoring.score import Reason
from scenarios.spec.model import IncidentSpec

_QUESTIONS_MAX = 3
_ADVICE = {
    "Stop the impact first, and look for the root cause afterwards": (
        *(Reason.LATE_IMPACT, Reason.UNRECOVERED_IMPACT, Reason.LATE_RECOVERY, Reason.UNMITIGATED),
        *(Reason.NOT_RECOVERED, Reason.PARTIAL_RECOVERY, Reason.REMAINING_IMPACT),
    ),
    "Check what a command will interrupt before you run it": (Reason.ADDED_IMPACT,),
    "Name the root cause before you resolve": (Reason.NO_DIAGNOSIS,),
    "Show why your fix worked, with the right diagnosis and evidence for it": (Reason.UNEXPLAINED_FIX,),
    "Test a diagnosis against the logs before you submit it": (Reason.WRONG_DIAGNOSIS, Reason.CHANGED_DIAGNOSIS),
    "Answer the detail question, from what the logs show": (Reason.NO_DETAIL, Reason.WRONG_DETAIL),
    "Pin two to five log lines that show the cause itself": (
        *(Reason.NO_EVIDENCE, Reason.SYMPTOMS_ONLY, Reason.WEAK_EVIDENCE, Reason.UNSUPPORTED_DIAGNOSIS),
    ),
    "Acknowledge the page at once": (Reason.NO_ACK, Reason.LATE_ACK),
    "Declare a severity early": (Reason.NO_SEVERITY, Reason.LATE_SEVERITY),
    "Choose the severity by what customers cannot do; the policy gives another level": (Reason.WRONG_SEVERITY,),
    "Post a status update early, and regularly after that": (Reason.NO_UPDATE, Reason.LATE_UPDATE),
    "Check the charts before you call an incident over": (Reason.FALSE_UPDATE, Reason.PREMATURE_RESOLVE),
    "Answer a stakeholder promptly, with figures from the charts": (
        *(Reason.NO_ANSWER, Reason.LATE_ANSWER, Reason.WRONG_ANSWER),
    ),
    "Change only what the evidence points to, and undo the rest": (
        *(Reason.NEEDLESS_CHANGE, Reason.HARMFUL_CHANGE, Reason.NEEDLESS_RESTART, Reason.WRONG_REPAIR),
    ),
    "Read the logs and the recent changes before you ask for a hint": (Reason.HINT,),
    "Remove the cause itself, and check that your repair does no damage": (Reason.CAUSE_REMAINS,),
    "Restore the replicas and safeguards before you resolve": (Reason.CLUSTER_DAMAGED,),
    "Find out where the acknowledged writes are before you delete or replace anything": (Reason.DATA_LOSS,),
    "Grant only what the repair needs, and take back any temporary access": (Reason.OPENED_ACCESS,),
}
ADVICE_BY_REASON = {reason: text for text, reasons in _ADVICE.items() for reason in reasons}


def choose_advice(saved: SavedDrill) -> str:
    """Return the advice for the gravest mistake, and for the costliest if that is another, or "" if there is none."""
    if saved.score.unscored_reason:
        return ""
    points = defaultdict[str, float](float)
    for deduction in saved.score.deductions:
        points[ADVICE_BY_REASON[deduction.code]] += deduction.points
    texts = []
    if gravest := _find_gravest_mistake(saved):
        texts.append(ADVICE_BY_REASON[gravest])
    if points:
        costliest = max(points, key=points.__getitem__)
        if not texts or points[costliest] > points[texts[0]]:
            texts.append(costliest)
    return " ".join(f"{text} (−{round(points[text], 1):g})." if points[text] else f"{text}." for text in texts)


def _find_gravest_mistake(saved: SavedDrill) -> Reason | None:
    """Look at the outcome, because a cap deducts only what other mistakes have left, which may be nothing."""
    outcome = saved.log.servers
    if outcome is None:
        return None
    # Orders that the incident deleted count as lost too, if the trainee has not restored them.
    has_deleted = any(find_suspects(saved.log, loss) for loss in outcome.losses if not loss.is_from_cause)
    has_deleted |= bool(outcome.lossy_damage) or any(harm.kind == "data" for harm in outcome.harms or ())
    if has_deleted or (outcome.lost_by_trainee and saved.score.recovered):
        return Reason.DATA_LOSS
    if outcome.has_opened_access:
        return Reason.OPENED_ACCESS
    if not saved.score.recovered:  # an unrepaired incident fails the checks by itself
        return None
    if outcome.is_damaged:
        return Reason.CLUSTER_DAMAGED
    return Reason.CAUSE_REMAINS if outcome.is_cause_gone is False else None


def list_questions(saved: SavedDrill, spec: IncidentSpec, steps: Sequence[Step]) -> tuple[str, ...]:
    """Return blameless questions, those about this response first."""
    return tuple(islice(_generate_questions(saved, spec, steps), _QUESTIONS_MAX))


def _generate_questions(saved: SavedDrill, spec: IncidentSpec, steps: Sequence[Step]) -> Iterator[str]:
    score = saved.score
    helped = [number for number, step in enumerate(steps, 1) if step.sequel.tone == "good"]
    if score.diagnosis and not score.is_diagnosis_correct:
        yield "What suggested the wrong cause, and what rules it out?"
    elif helped and helped[0] > 1:
        yield f"Why did step 1 look right, and what pointed to step {helped[0]}?"
    elif not score.recovered:
        yield "At what point would we call for help, and whom would we call?"
    if saved.log.servers is not None and saved.log.servers.unscored_changes:
        yield "Would we approve each change that was left in place?"
    for item in spec.drill.action_items[:1]:
        text = " ".join(item.text.split()).removesuffix(".")
        yield f"Do we already do this? “{text}”"
    yield "Could this happen to us, and which alert would fire first?"
    yield "What would our runbook have told us to do here?"
