"""The cost of each mistake, on synthetic logs of the incident stale-lock-holder, which `fencing=on` fixes."""

import pytest
from msgspec.structs import astuple, replace

from scenarios.catalog import load_incident
from scenarios.drill.launch.factory import plan_drill
from scenarios.drill.model.action_records import ActionOutcome, ActionRecord
from scenarios.drill.model.actions import parse_drill_script
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import GroundTruth
from scenarios.drill.model.log import DrillLog, Pause
from scenarios.drill.scoring.effects import read_shipped
from scenarios.drill.scoring.rubric import build_rubric
from scenarios.drill.scoring.score import Assessment, Reason
from scenarios.drill.scoring.scorer import score_drill
from scenarios.drill.scoring.targets import target_times
from scenarios.records.outcome import AlertFired

SPEC = load_incident("stale-lock-holder").spec
PLAN = plan_drill(SPEC, 7, 2)
RUBRIC = build_rubric(SPEC, 2, read_shipped(SPEC.slug))
UNMEASURED = build_rubric(SPEC, 2)
PAGE_S = 45.0  # in batch 3
VIOLATIONS = {"x": 10, "h": 5, "1": 1, "X": 20}
RESPONSE = "at 5 ack; at 10 sev1; at 15 update Investigating"
FINDINGS = "at 90 pin 3:ledger/payd:1; at 90 pin 3:ledger/payd:2; at 100 diagnose expired_lock; at 100 detail order-3"
GOOD = f"{RESPONSE}; {FINDINGS}; at 120 mitigate fencing on"
FIXED_IN_TIME = "x" * 7 + "..."


def build_log(affected: str, script: str) -> DrillLog:
    """Build a log of two baseline batches and one batch per character, 20 s apart: `.` is clean, see `VIOLATIONS`."""
    batches = []
    for number, sign in enumerate(f"..{affected}", 1):
        violations = VIOLATIONS.get(sign, 0)
        truth = GroundTruth({"ledger/payd": tuple(range(1, 11))}, (f"order-{number}",)) if violations else GroundTruth()
        began_s = 20.0 * (number - 1)
        verdict = "FAIL" if violations else "PASS"
        settings = SPEC.variant_settings("broken")
        batches.append(
            BatchResult(number, number > 2, began_s, began_s + 15, verdict, violations, settings, "", truth=truth)
        )
    actions = parse_drill_script(script.replace("; ", "\n"), "script", SPEC, PLAN.choices)
    records = tuple(ActionRecord(PAGE_S + action.at_s, action) for action in actions)
    return DrillLog(
        PLAN, tuple(batches), records, (AlertFired("Alert", PAGE_S, 1, ""),), 10, rules_version=3, rubric=RUBRIC
    )


def losses(log: DrillLog) -> dict[Reason, float]:
    """Return the lost points by reason, after checking that they explain the total."""
    score = score_drill(log)
    assert score.total == max(0, round(100 - sum(deduction.points for deduction in score.deductions)))
    found: dict[Reason, float] = {}
    for deduction in score.deductions:
        found[deduction.code] = found.get(deduction.code, 0) + deduction.points
    return found


def assessments(log: DrillLog) -> list[Assessment]:
    return [change.assessment for change in score_drill(log).changes]


def test_two_minute_investigation_loses_nothing() -> None:
    assert losses(build_log(FIXED_IN_TIME, f"{GOOD}; at 180 resolve")) == {}


def test_no_action_scores_zero() -> None:
    assert score_drill(build_log("x" * 20, "")).total == 0


@pytest.mark.parametrize(
    ("mistake", "expected"),
    [
        ("at 30 mitigate ttl_ms 2000", {Reason.NEEDLESS_CHANGE: 4}),
        ("at 30 mitigate ttl_ms 2000; at 60 mitigate ttl_ms 1000", {Reason.NEEDLESS_CHANGE: 4}),
        ("at 120 mitigate watchdog on", {Reason.NEEDLESS_CHANGE: 4}),
        ("at 30 mitigate ttl_ms 1000", {}),
        ("at 30 restart payd", {Reason.NEEDLESS_RESTART: 3}),
        ("at 125 resolve", {Reason.PREMATURE_RESOLVE: 5}),
        ("at 30 hint", {Reason.HINT: 4}),
        ("at 30 diagnose client_retry; at 40 diagnose false_alarm", {}),
        (
            "at 20 diagnose false_alarm; at 30 diagnose client_retry; at 40 diagnose false_alarm",
            {Reason.CHANGED_DIAGNOSIS: 5},
        ),
        ("at 110 detail order-99", {Reason.WRONG_DETAIL: 10}),
        ("at 110 diagnose client_retry", {Reason.WRONG_DIAGNOSIS: 25, Reason.UNEXPLAINED_FIX: 30}),
        ("at 95 pin 3:ledger/payd:99", {Reason.WEAK_EVIDENCE: 3.3}),
        ("at 95 pin 3:ledger/payd:99; at 96 unpin 3:ledger/payd:99", {}),
        ("at 95 unpin 3:ledger/payd:1", {Reason.WEAK_EVIDENCE: 5}),
        ("; ".join(f"at 95 pin 3:ledger/payd:{number}" for number in range(1, 11)), {Reason.WEAK_EVIDENCE: 5}),
    ],
)
def test_each_mistake_has_its_cost(mistake: str, expected: dict[Reason, float]) -> None:
    assert losses(build_log(FIXED_IN_TIME, f"{GOOD}; {mistake}")) == expected


def test_late_fix_loses_impact_and_recovery_points_that_later_clean_batches_do_not_restore() -> None:
    script = f"{RESPONSE}; {FINDINGS}; at 190 update Still looking; at 360 mitigate fencing on"
    expected = {Reason.LATE_IMPACT: 15, Reason.LATE_RECOVERY: 10}
    assert losses(build_log("x" * 19 + "..", script)) == losses(build_log("x" * 19 + "." * 9, script)) == expected


@pytest.mark.parametrize(("affected", "lost"), [("xxx", 30), ("xhh", 15), ("x11", 7.5), ("xx.", 7.5)])
def test_unrecovered_drill_loses_impact_points_however_short(affected: str, lost: float) -> None:
    assert losses(build_log(affected, RESPONSE))[Reason.UNRECOVERED_IMPACT] == lost


def test_instructor_pause_does_not_count_towards_any_time() -> None:
    log = build_log(FIXED_IN_TIME, GOOD)
    pause = Pause(PAGE_S + 1, PAGE_S + 601)
    late = replace(
        log,
        actions=tuple(replace(record, at_s=record.at_s + 600) for record in log.actions),
        batches=(
            *log.batches[:3],
            *(replace(one, began_s=one.began_s + 600, ended_s=one.ended_s + 600) for one in log.batches[3:]),
        ),
    )
    assert {Reason.LATE_ACK, Reason.LATE_RECOVERY, Reason.LATE_IMPACT, Reason.LATE_UPDATE} <= losses(late).keys()
    assert score_drill(replace(late, pauses=(pause,))) == score_drill(log)


def test_early_burst_of_updates_does_not_cover_a_later_silence() -> None:
    late_fix = f"{RESPONSE}; {FINDINGS}; at 375 mitigate fencing on"
    burst = "; ".join(f"at 15 update Update {number}" for number in range(20))
    assert losses(build_log("x" * 19 + "..", f"{late_fix}; {burst}"))[Reason.LATE_UPDATE] == 2.5


@pytest.mark.parametrize(("value", "expected"), [("1000", Assessment.ROLLBACK), ("500", Assessment.REPEATED)])
def test_rollback_or_repetition_of_a_release_is_free(value: str, expected: Assessment) -> None:
    log = build_log(FIXED_IN_TIME, f"{GOOD}; at 30 mitigate ttl_ms {value}")
    released = (replace(batch, settings=batch.settings | {"ttl_ms": "500"}) for batch in log.batches[1:])
    assert assessments(replace(log, batches=(log.batches[0], *released))) == [expected, Assessment.HELPFUL]


def test_measured_harmful_change_costs_more_than_a_needless_one() -> None:
    log = build_log(FIXED_IN_TIME, f"{GOOD}; at 30 mitigate ttl_ms 500; at 60 mitigate ttl_ms 1000")
    assert losses(replace(log, rubric=replace(RUBRIC, harmful=("ttl_ms=500",)))) == {Reason.HARMFUL_CHANGE: 8}


@pytest.mark.parametrize(
    ("affected", "expected"),
    [
        ("xxhh", Assessment.PARTIAL),
        ("xx..", Assessment.HELPFUL),
        ("xxxx", Assessment.NEEDLESS),
        ("xxXX", Assessment.HARMFUL),
    ],
)
def test_unmeasured_change_is_judged_by_the_following_batch(affected: str, expected: Assessment) -> None:
    assert assessments(replace(build_log(affected, "at 32 mitigate ttl_ms 500"), rubric=UNMEASURED)) == [expected]


def test_first_step_of_an_unknown_fix_is_not_needless() -> None:
    log = build_log("xxxx..", "at 12 mitigate watchdog on; at 72 mitigate ttl_ms 2000")
    assert assessments(log) == [Assessment.HELPFUL, Assessment.HELPFUL]


def test_change_before_the_incident_is_needless_even_if_it_is_the_fix() -> None:
    log = build_log("...", "at 0 mitigate fencing on")
    assert assessments(replace(log, actions=(replace(log.actions[0], at_s=20.0),), alerts=())) == [Assessment.NEEDLESS]


@pytest.mark.parametrize(
    ("outcome", "expected"),
    [(ActionOutcome.RESTARTED_DOWN_PROCESS, {}), (ActionOutcome.WRONG_REPAIR, {Reason.WRONG_REPAIR: 15})],
)
def test_recorded_outcome_decides_the_cost(outcome: ActionOutcome, expected: dict[Reason, float]) -> None:
    log = build_log(FIXED_IN_TIME, f"{GOOD}; at 0 restart payd")
    assert losses(replace(log, actions=(replace(log.actions[0], outcome=outcome), *log.actions[1:]))) == expected


@pytest.mark.parametrize(
    ("extra", "correct"),
    [
        ("at 100 detail order-7", True),
        ("at 100 detail order-8", True),  # the running batch
        ("at 100 detail order-5", False),
        ("at 99 pin 5:ledger/payd:1; at 100 detail order-5", True),
    ],
)
def test_detail_must_belong_to_the_first_the_latest_or_a_pinned_batch(extra: str, correct: bool) -> None:
    assert score_drill(build_log(FIXED_IN_TIME, f"{GOOD}; {extra}")).is_detail_correct is correct


def test_every_target_time_follows_the_multiplier() -> None:
    log = build_log(FIXED_IN_TIME, GOOD)
    slowed = target_times(replace(log, target_multiplier=4))
    assert astuple(slowed) == tuple(4 * target_s for target_s in astuple(target_times(log)))


def test_level_1_asks_for_no_detail() -> None:
    log = build_log(FIXED_IN_TIME, f"{GOOD}; at 110 detail nonsense")
    score = score_drill(replace(log, rubric=build_rubric(SPEC, 1)))
    assert (score.total, score.is_detail_correct) == (100, None)


def test_incident_that_marks_no_lines_accepts_any_line_of_a_relevant_file() -> None:
    log = build_log(FIXED_IN_TIME, GOOD)
    batches = tuple(replace(batch, truth=GroundTruth(), evidence_files=("ledger/",)) for batch in log.batches)
    assert losses(replace(log, batches=batches)) == {}


@pytest.mark.parametrize(
    ("support", "is_guess"),
    [("at 90 pin ledger/payd", True), ("at 90 detail order-3", False), ("at 90 pin 3:ledger/payd:1", False)],
)
def test_right_root_cause_without_detail_or_evidence_counts_as_a_guess(support: str, is_guess: bool) -> None:
    log = build_log(FIXED_IN_TIME, f"{support}; at 100 diagnose expired_lock; at 120 mitigate fencing on")
    assert (Reason.UNEXPLAINED_FIX in losses(log)) is is_guess


def pin_lines(*numbers: int) -> str:
    return "; ".join(f"at 90 pin 3:ledger/payd:{number}" for number in numbers)


@pytest.mark.parametrize(
    ("pins", "lost"),
    [
        ("", 12.5),
        ("at 90 pin ledger/payd", 12.5),
        (pin_lines(99), 12.5),
        (pin_lines(1, *range(95, 100)), 12.5),
        (pin_lines(1, *range(96, 100)), None),
        (pin_lines(*range(1, 11)), None),
    ],
)
def test_diagnosis_earns_half_without_supporting_evidence(pins: str, lost: float | None) -> None:
    log = build_log(FIXED_IN_TIME, f"{pins}; at 100 diagnose expired_lock; at 100 detail order-3")
    assert losses(log).get(Reason.UNSUPPORTED_DIAGNOSIS) == lost


@pytest.mark.parametrize(
    ("script", "recover_s"),
    [
        ("at 17 mitigate fencing on", 17),  # a live setting, 2 s into the first clean batch
        ("at 5 mitigate ttl_ms 2000; at 17 mitigate fencing on", 17),
        ("at 5 mitigate fencing on; at 10 restart payd", 5),
    ],
)
def test_time_to_mitigate_is_that_of_the_change_that_helped(script: str, recover_s: float) -> None:
    assert score_drill(build_log("x..", script)).times.recover_s == recover_s


def test_detail_of_another_batch_is_not_called_wrong() -> None:
    (deduction,) = score_drill(build_log(FIXED_IN_TIME, f"{GOOD}; at 100 detail order-5")).deductions
    assert (deduction.code, "applies to batch 5" in deduction.text) == (Reason.WRONG_DETAIL, True)


def test_setting_that_an_action_item_recommends_is_not_needless() -> None:
    spec = load_incident("hll-bad-merge").spec
    assert "merge=checked" in build_rubric(spec, 2, read_shipped(spec.slug)).helpful


@pytest.mark.parametrize("overloaded", [False, True])
def test_host_is_blamed_for_an_unscored_drill_only_if_it_was_overloaded(overloaded: bool) -> None:
    log = build_log("xx", "")
    batches = tuple(replace(batch, verdict="ERROR", host_overloaded=overloaded) for batch in log.batches)
    reason = score_drill(replace(log, batches=batches)).unscored_reason
    assert ("4 of 4" in reason, "overloaded" in reason) == (True, overloaded)


def test_resolve_that_an_overloaded_host_prevented_is_not_premature() -> None:
    log = build_log("x" * 7 + "....", f"{GOOD}; at 152 resolve")
    overloaded = tuple(replace(batch, host_overloaded=batch.number == 10) for batch in log.batches)
    assert losses(replace(log, batches=overloaded)) == {}


def test_no_points_are_lost_for_responses_that_need_a_page_if_no_alert_fired() -> None:
    log = build_log(FIXED_IN_TIME, f"{FINDINGS}; at 120 mitigate fencing on")
    assert losses(log).keys() == {Reason.NO_ACK, Reason.NO_SEVERITY, Reason.NO_UPDATE}
    assert losses(replace(log, alerts=())) == {}
