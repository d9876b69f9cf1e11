"""Builds saved drills under the current scoring rules, from a pattern of batches and timed commands."""

from msgspec.structs import replace

from scenarios.drill.launch.factory import load_drill_spec, plan_drill
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import GroundTruth, InjectedFault
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.plan import LAB
from scenarios.drill.model.releases import baseline_uses_fixed_variant
from scenarios.drill.saved.saved_drill import FORMAT, SavedDrill
from scenarios.drill.scoring.effects import read_shipped
from scenarios.drill.scoring.rubric import build_rubric
from scenarios.drill.scoring.scorer import CURRENT_RULES_VERSION, score_drill
from scenarios.records.outcome import AlertFired

BATCH_INTERVAL_S = 20.0
BATCH_DURATION_S = 5.0
PAGE_S = 43.0  # 3 s into the third batch
VIOLATIONS = 17  # per impacted batch
IMPACT = 15  # per impacted batch, in business units
FAULT = "network partition between eu and us for 6.5 s"
RIGHT = "right"  # stands for the id of the true root cause

Command = tuple[float, str, str]  # seconds after the page, a verb and its argument
GOOD_RESPONSE: tuple[Command, ...] = (
    (6, Verb.ACKNOWLEDGE, ""),
    (8, Verb.SEVERITY, "1"),
    (10, Verb.UPDATE, "Investigating"),
    (12, Verb.PIN, "3:ledger/payd:4"),
    (13, Verb.PIN, "3:ledger/payd:5"),
    (15, Verb.DIAGNOSE, RIGHT),
    (16, Verb.DETAIL, "w1"),
    (25, Verb.MITIGATE, "fencing=on"),
    (70, Verb.RESOLVE, ""),
)


def build_drill(
    pattern: str, *commands: Command, slug: str = "stale-lock-holder", trainee: str = "", at_s: float = 1e9
) -> SavedDrill:
    """Build a drill with one character per batch: `.` baseline, `✖` impacted, `✓` clean, `½` half served, `!` error."""
    spec = load_drill_spec(slug, 7)
    plan = replace(plan_drill(spec, 7, 2), decoys=())
    effects = None if slug == LAB else read_shipped(slug)
    actions = []
    for after_s, verb, argument in commands:
        action = DrillAction(verb, argument)
        if argument == RIGHT:
            action = DrillAction(verb, plan.root_cause, root_cause_id=plan.root_cause_id)
        actions.append(ActionRecord(PAGE_S + after_s, action))
    batches = []
    for index, state in enumerate(pattern):
        began_s = index * BATCH_INTERVAL_S
        is_fixed = state == "." and baseline_uses_fixed_variant(spec)
        settings = spec.variant_settings("canonical" if is_fixed else "broken")
        changes = (record for record in actions if record.action.verb == Verb.MITIGATE and record.at_s <= began_s)
        settings |= dict(record.action.argument.split("=") for record in changes)
        batches.append(_build_batch(index + 1, state, began_s, settings))
    alerts = (AlertFired("CustomerErrors", PAGE_S, 15, "errors: 15"),) if "✖" in pattern else ()
    rubric = build_rubric(spec, plan.level, effects)
    log = DrillLog(
        plan, tuple(batches), tuple(actions), alerts, VIOLATIONS, rules_version=CURRENT_RULES_VERSION, rubric=rubric
    )
    return SavedDrill(FORMAT, at_s, True, log, score_drill(log), True, trainee, spec, effects)


def with_log(drill: SavedDrill, **fields: object) -> SavedDrill:
    """Replace fields of a drill's log, and score it again."""
    log = replace(drill.log, **fields)
    return replace(drill, log=log, score=score_drill(log))


def _build_batch(number: int, state: str, began_s: float, settings: dict[str, str]) -> BatchResult:
    truth = GroundTruth({"ledger/payd": (4, 5)}, ("w1",), IMPACT if state == "✖" else 0, (InjectedFault(1.0, FAULT),))
    return BatchResult(
        number,
        state != ".",
        began_s,
        began_s + BATCH_DURATION_S,
        {"✖": "FAIL", "!": "ERROR"}.get(state, "PASS"),
        VIOLATIONS if state == "✖" else 0,
        settings,
        "",
        served=0.5 if state == "½" else 1.0,
        truth=GroundTruth() if state in ".!" else truth,
    )
