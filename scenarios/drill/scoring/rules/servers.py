"""The additional scoring rules for a server drill, which rates outcomes and never commands."""

from msgspec.structs import replace

from cluster.text.phrases import format_count
from scenarios.drill.model.server_outcome import ServerOutcome
from scenarios.drill.scoring.rules.penalties import PENALTY_POINTS
from scenarios.drill.scoring.score import IMPACT_PART, RECOVERY_PART, Deduction, Reason, Score

DATA_LOSS_SCORE_MAX = 40
OPENED_ACCESS_SCORE_MAX = 50
DAMAGE_SCORE_MAX = 70
LEFTOVER_POINTS = PENALTY_POINTS[Reason.HARMFUL_CHANGE]  # nobody has tested the service with such a change
# A restart takes a few seconds, and a switchover by Patroni or Sentinel up to 10.
FREE_DOWNTIME_S = 15
# As a total outage is worse than most incidents, a minute of it costs all the impact points.
_DOWNTIME_MAX_S = 60


def added_impact_deduction(outcome: ServerOutcome, max_points: float, points_left: float) -> Deduction:
    downtime_s = outcome.added_downtime_s
    share = max(0.0, downtime_s - FREE_DOWNTIME_S) / (_DOWNTIME_MAX_S - FREE_DOWNTIME_S)
    text = f"the response added {downtime_s:.0f} s of downtime ({FREE_DOWNTIME_S} s allowed for restarts)"
    return Deduction(Reason.ADDED_IMPACT, min(points_left, max_points * share), text, IMPACT_PART)


def apply_outcome(score: Score, outcome: ServerOutcome) -> Score:
    """Add the penalties for a cause that is still present, needless changes, harm and a damaged cluster."""
    score = replace(score, correct_details=score.correct_details[:1])  # the others are alternative wordings
    if score.recovered and outcome.is_cause_gone is False:
        earned = score.parts[IMPACT_PART] + score.parts[RECOVERY_PART]
        if any(penalty.code == Reason.UNEXPLAINED_FIX for penalty in score.penalties):
            earned /= 2
        text = "impact and recovery points halved: only a mitigation, because the cause is still present"
        score = _deduct(score, Reason.CAUSE_REMAINS, earned / 2, text)
    if outcome.is_repair_unverified:
        reason = "the data was not verified" if outcome.is_cause_gone else "the trial of the repair had no result"
        score = replace(score, incomparable_reason=reason)
    if outcome.own_failure:
        score = replace(score, unscored_reason=f"the application fails by itself: {outcome.own_failure}")
    for leftover in outcome.leftovers or ():
        if leftover.is_charged:
            score = _deduct(score, Reason.NEEDLESS_CHANGE, LEFTOVER_POINTS, f"needless change: {leftover.text}")
    if outcome.lost_by_trainee:
        text = f"{format_count(outcome.lost_by_trainee, 'acknowledged write')} lost: capped at {DATA_LOSS_SCORE_MAX}"
        score = _deduct(score, Reason.DATA_LOSS, _exact_total(score) - DATA_LOSS_SCORE_MAX, text)
    elif outcome.has_lost_data:
        text = f"data was lost: capped at {DATA_LOSS_SCORE_MAX}"
        score = _deduct(score, Reason.DATA_LOSS, _exact_total(score) - DATA_LOSS_SCORE_MAX, text)
    if outcome.has_opened_access:
        text = f"access was opened: capped at {OPENED_ACCESS_SCORE_MAX}"
        score = _deduct(score, Reason.OPENED_ACCESS, _exact_total(score) - OPENED_ACCESS_SCORE_MAX, text)
    if outcome.is_damaged:
        text = f"the cluster was left damaged: capped at {DAMAGE_SCORE_MAX}"
        score = _deduct(score, Reason.CLUSTER_DAMAGED, _exact_total(score) - DAMAGE_SCORE_MAX, text)
    return score


def _exact_total(score: Score) -> float:
    return sum(score.parts.values()) - sum(penalty.points for penalty in score.penalties)


def _deduct(score: Score, reason: Reason, points: float, text: str) -> Score:
    if round(points, 1) <= 0:
        return score
    score = replace(score, deductions=(*score.deductions, Deduction(reason, round(points, 1), text)))
    return replace(score, total=max(0, round(_exact_total(score))))
