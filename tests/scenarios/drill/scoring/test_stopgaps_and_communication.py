"""Stopgaps and communication, on synthetic logs of stale-lock-holder, a SEV1 that `fencing=on` fixes."""

import pytest
from msgspec.structs import replace

from scenarios.drill.model.action_records import ActionOutcome
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.ground_truth import SideEffect
from scenarios.drill.model.questions import Question, Topic
from scenarios.drill.report.response_figures import mitigation_time_s
from scenarios.drill.scoring.impact_units import ImpactMeter
from scenarios.drill.scoring.score import Assessment, Reason
from scenarios.drill.scoring.scorer import score_drill
from tests.scenarios.drill.scoring import test_deductions
from tests.scenarios.drill.scoring.test_deductions import PAGE_S, SPEC, UNMEASURED

RESPONSE = "at 5 ack; at 10 sev1; at 15 update Investigating"
PINS = "at 20 pin 3:ledger/payd:1; at 20 pin 3:ledger/payd:2"
RIGHT = f"{PINS}; at 25 diagnose expired_lock; at 25 detail order-3"
WRONG = f"{PINS}; at 25 diagnose client_retry"
FIX = "at 30 mitigate fencing on"  # at 75 s, so batch 5 is the first with it, at 80 s
STOPGAP = "at 30 mitigate ttl_ms 2000"
GOOD = f"{RESPONSE}; {RIGHT}; {FIX}"
UPDATES = "at 170 update Working; at 340 update Working; at 510 update Working"


def build_log(affected, script, *topics):
    """Also accept `s` for ten side effects, and `u` for 60% served without violations. `topics` are asked."""
    log = test_deductions.build_log(affected.replace("s", "x").replace("u", "."), script)
    batches = []
    for sign, batch in zip(f"..{affected}", log.batches, strict=True):
        truth = replace(batch.truth, impact=batch.violations)
        if sign == "s":
            truth = replace(truth, impact=0, side_effects=(SideEffect(10, "delay", "delays"),))
        batches.append(replace(batch, truth=truth, served=0.6 if sign == "u" else 1.0))
    actions = tuple(
        replace(record, outcome=ActionOutcome.DEFERRED)
        if record.action.verb in (Verb.MITIGATE, Verb.RESTART)
        else record
        for record in log.actions
    )
    questions = tuple(Question(55.0, topic, "?") for topic in topics)
    return replace(log, batches=tuple(batches), actions=actions, questions=questions)


def losses(log):
    result = score_drill(log)
    assert result.total == max(0, round(100 - sum(deduction.points for deduction in result.deductions)))
    return {deduction.code: deduction.points for deduction in result.deductions}


def test_good_response_loses_nothing():
    assert losses(build_log("xx..", GOOD)) == {}


def test_no_action_scores_zero():
    assert score_drill(build_log("x" * 20, "")).total == 0


def test_time_to_mitigate_ends_when_the_change_takes_effect():
    log = build_log("xx..", GOOD)
    assert score_drill(log).times.recover_s == 80 - PAGE_S
    applied_at_once = tuple(replace(record, outcome=ActionOutcome.NONE) for record in log.actions)
    assert score_drill(replace(log, actions=applied_at_once)).times.recover_s == 30


def test_report_of_rules_2_counts_a_mitigation_from_its_command():
    log = build_log("xx..", GOOD)
    assert mitigation_time_s(log) == 80
    assert mitigation_time_s(replace(log, rules_version=2)) == PAGE_S + 30


def test_stopping_the_impact_with_a_wrong_diagnosis_beats_a_diagnosis_alone():
    fixed = score_drill(build_log("xx..", f"{RESPONSE}; {WRONG}; {FIX}")).total
    relieved = score_drill(build_log("xx" + "s" * 26, f"{RESPONSE}; {WRONG}; {STOPGAP}; {UPDATES}")).total
    diagnosed = score_drill(build_log("xxx", f"{RESPONSE}; {RIGHT}")).total
    assert (fixed, relieved, diagnosed) == (45, 35, 32)


@pytest.mark.parametrize(
    ("sign", "cost", "impact_lost"), [("s", "10 delays", 10), ("u", "40% of requests not served", 12), ("h", "", 15)]
)
@pytest.mark.parametrize("length", [1, 26])
def test_stopgap_earns_partial_credit_however_long_it_lasts(sign, cost, impact_lost, length):
    updates = f"; {UPDATES}" if length > 1 else ""
    log = build_log("xx" + sign * length, f"{RESPONSE}; {RIGHT}; {STOPGAP}{updates}")
    assert [(change.assessment, change.cost) for change in score_drill(log).changes] == [(Assessment.PARTIAL, cost)]
    assert losses(log) == {Reason.REMAINING_IMPACT: impact_lost, Reason.PARTIAL_RECOVERY: 10}


def test_cost_of_a_stopgap_is_not_blamed_on_a_fix_made_with_it():
    log = replace(build_log("xxss", f"{GOOD}; {STOPGAP}"), rubric=UNMEASURED)
    assert [change.assessment for change in score_drill(log).changes] == [Assessment.HELPFUL, Assessment.PARTIAL]


def test_side_effects_are_described_by_name():
    log = build_log("xs", "")
    assert ImpactMeter.for_drill(log, SPEC.drill).describe(log.batches[-1:]) == "10 delays"


@pytest.mark.parametrize("is_edge", [True, False])
def test_nearly_clean_batch_at_the_edge_of_an_outage_says_why_it_failed(is_edge):
    batch = replace(build_log("x", "").batches[-1], violations=1, served=0.995, is_outage_edge=is_edge)
    assert ("still part of the outage" in ImpactMeter().describe_batch(batch)) == is_edge


def test_stopgap_before_a_late_fix_scores_more_than_either_alone():
    response = f"{RESPONSE}; {RIGHT}; {UPDATES}"
    late_fix = "at 400 mitigate fencing on"
    both = score_drill(build_log("xx" + "s" * 19 + "..", f"{response}; {STOPGAP}; {late_fix}")).total
    assert both > score_drill(build_log("x" * 21 + "..", f"{response}; {late_fix}")).total
    assert both > score_drill(build_log("xx" + "s" * 21, f"{response}; {STOPGAP}")).total


@pytest.mark.parametrize(
    ("affected", "change"), [("xxhh", ""), ("xxxx", STOPGAP), ("xxhx", STOPGAP), ("xxhh", "at 30 restart payd")]
)
def test_no_credit_without_a_change_that_keeps_the_impact_down(affected, change):
    lost = losses(build_log(affected, f"{RESPONSE}; {RIGHT}; {change}"))
    assert lost[Reason.NOT_RECOVERED] == 20
    assert Reason.UNMITIGATED in lost


def test_fix_that_takes_a_batch_to_work_is_not_a_stopgap():
    assert [change.assessment for change in score_drill(build_log("xxh..", GOOD)).changes] == [Assessment.HELPFUL]


def test_unconfirmed_fix_earns_partial_credit():
    assert losses(build_log("xx.", GOOD)) == {Reason.REMAINING_IMPACT: 7.5, Reason.PARTIAL_RECOVERY: 10}


@pytest.mark.parametrize(
    ("severities", "lost"),
    [
        ("at 11 sev2", 2.5),
        ("at 11 sev3", 5),
        ("at 9 sev3", 0),  # corrected
        ("at 60 sev3", 0),  # lowered after the recovery
    ],
)
def test_severity_is_scored_against_the_policy(severities, lost):
    log = build_log("xx..", f"{GOOD}; {severities}")
    assert losses(log).get(Reason.WRONG_SEVERITY, 0) == lost


@pytest.mark.parametrize(
    "text",
    ["all fine", "Everything is OK now!", "Looked into it. No customer impact.", "Resolved", "it's fixed, sorry"],
)
def test_all_clear_is_false_only_during_the_incident(text):
    assert losses(build_log("xx..", f"{GOOD}; at 40 update {text}")) == {Reason.FALSE_UPDATE: 5}
    assert losses(build_log("xx..", f"{GOOD}; at 55 update {text}")) == {}


def test_no_impact_is_true_of_an_incident_that_no_customer_notices():
    log = build_log("xx..", f"{GOOD}; at 40 update n5 is lagging. No customer impact")
    assert Reason.FALSE_UPDATE in losses(log)
    assert Reason.FALSE_UPDATE not in losses(replace(log, rubric=replace(log.rubric, severity=3)))


@pytest.mark.parametrize(
    "text",
    [
        "Not resolved yet",
        "Is everything fine? Not yet",
        "We will post again once it is fixed",
        "Checked the database, all fine",
        "Checked the database: all fine",
        "Fixed the config, waiting for the next batch",
        "No impact on search, but orders are charged twice",
    ],
)
def test_other_updates_are_not_taken_for_an_all_clear(text):
    assert losses(build_log("xx..", f"{GOOD}; at 40 update {text}")) == {}


@pytest.mark.parametrize(
    ("topic", "right", "wrong"),
    [
        (Topic.ONGOING, ["at 12 answer yes", "at 55 answer No."], ["at 12 answer no", "at 55 answer yes"]),
        (
            Topic.AFFECTED,
            ["at 12 answer 5", "at 12 answer about 20", "at 32 answer ~40"],
            ["at 12 answer 4", "at 12 answer 21", "at 32 answer 1,000"],
        ),
        (
            Topic.SINCE,
            ["at 12 answer batch 3", "at 12 answer since 0:45", "at 12 answer 35s"],
            ["at 12 answer batch 2", "at 12 answer batch 4", "at 12 answer 0:20", "at 32 answer 1:10"],
        ),
        (
            Topic.SINCE,
            ["at 12 answer about 45 seconds", "at 12 answer about 15 seconds", "at 12 answer 15 s ago"],
            ["at 12 answer 45 seconds ago", "at 12 answer 15 s", "at 12 answer 3 minutes"],
        ),
    ],
)
def test_answers_are_checked_against_the_batches(topic, right, wrong):
    for answer in right:
        assert losses(build_log("xx..", f"{GOOD}; {answer}", topic)) == {}, answer
    for answer in wrong:
        assert losses(build_log("xx..", f"{GOOD}; {answer}", topic)) == {Reason.WRONG_ANSWER: 4}, answer


def test_unanswered_question_costs_points_only_if_the_drill_went_on():
    assert losses(build_log("xx..", f"{GOOD}; at 12 answer yes", Topic.ONGOING, Topic.SINCE)) == {Reason.NO_ANSWER: 2}
    assert Reason.NO_ANSWER not in losses(build_log("x", RESPONSE, Topic.SINCE))
