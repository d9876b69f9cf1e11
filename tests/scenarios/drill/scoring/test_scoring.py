"""Scoring of synthetic drills: untouched, fixed, made worse, run on an overloaded host, or ended early."""

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_specs
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction, visible_processes
from scenarios.drill.model.batch_result import BatchResult, describe_batch
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.plan import Batch, Plan
from scenarios.drill.scoring.score import HINT_COST, Score
from scenarios.drill.scoring.scorer import score_drill
from scenarios.records.outcome import AlertFired
from scenarios.spec.model import IncidentSpec
from scenarios.spec.sources import KIND_FIELD_BY_FOLDER

BEAT_S = 20.0


def log(verdicts: str, *deeds: tuple[float, str, str], page_s: float = 42.0) -> DrillLog:
    """Build a log with one character per batch: `.` baseline, `✖` 10 violations, `2` 20, `✓` clean, `!` error."""
    counts = {"✖": 10, "2": 20}
    named = {"✖": "FAIL", "2": "FAIL", "!": "ERROR"}
    batches = tuple(
        BatchResult(
            k,
            sign != ".",
            k * BEAT_S,
            k * BEAT_S + 5,
            named.get(sign, "PASS"),
            counts.get(sign, 0),
            {},
            "",
            ("history/w1",) if sign in counts else (),
        )
        for k, sign in enumerate(verdicts)
    )
    done = tuple(ActionRecord(page_s + at_s, DrillAction(verb, what)) for at_s, verb, what in deeds)
    plan = Plan(
        "stale-lock-holder",
        7,
        2,
        tuple(Batch(k + 1, k, sign != ".") for k, sign in enumerate(verdicts)),
        ("right", "wrong"),
        "right",
    )
    alerts = (AlertFired("PaidMoreThanOnce", page_s, 10, ""),) if set(verdicts) & set(counts) else ()
    return DrillLog(plan, batches, done, alerts, unmitigated_violations=10, rules_version=3)


CURE = ((6, "take", ""), (12, "pin", "history/w1"), (15, "diagnose", "right"), (25, "set", "fencing=on"))


def score(verdicts: str, *deeds: tuple[float, str, str]) -> Score:
    return score_drill(log(verdicts, *deeds))


def test_no_action_scores_zero() -> None:
    found = score("..✖✖✖✖✖✖")
    assert (found.total, found.impact.late_relative_impact, found.recovered, found.is_diagnosis_correct) == (
        0,
        1.0,
        False,
        False,
    )
    assert (found.impact.violations, found.times.recover_s) == (60, None)


def test_drill_ending_before_any_preventable_impact_gets_no_prevention_points() -> None:
    assert (score("..✖").total, score("..✖").parts["harm"]) == (0, 0)


def test_quick_fix_earns_all_points_that_depend_on_time() -> None:
    found = score("..✖✖✓✓", *CURE)
    assert (found.parts["harm"], found.parts["recovered"], found.parts["taken"]) == (30, 20, 5)
    assert (found.times.page_s, found.times.acknowledge_s, found.times.diagnose_s, found.times.recover_s) == (
        42.0,
        6,
        9,
        25,
    )


def test_unpreventable_impact_is_not_counted() -> None:
    """Batch 12 begins 178 s after the page, within the time allowed for the investigation."""
    assert score(f"..{'✖' * 10}✓✓").impact.late_relative_impact == 0
    assert score(f"..{'✖' * 11}✓✓").impact.late_relative_impact == pytest.approx(1 / 3, abs=0.001)


def test_making_it_worse_counts_at_most_double() -> None:
    assert score("..✖✖2222").impact.late_relative_impact == 2
    assert score("..✖✖2222", *CURE[:1]).total == 5


def test_fix_during_a_batch_counts_from_that_moment() -> None:
    assert score("..✖✖✓✓", (41, "set", "fencing=on")).times.recover_s == 41
    assert score("..✖✖✓✓", (70, "set", "ttl_ms=2000")).times.recover_s == 38, "it was over before"


def test_one_clean_batch_is_not_a_recovery() -> None:
    assert not score("..✖✖✓").recovered
    assert not score("..✖✖✓✓✖").recovered


def test_the_last_diagnosis_counts() -> None:
    assert score("..✖✖✓✓", *CURE, (30, "diagnose", "wrong")).parts["diagnosis"] == 0
    assert score("..✖✖✓✓", (5, "diagnose", "wrong"), *CURE).is_diagnosis_correct


def test_each_hint_costs_points() -> None:
    hints = ((27, "hint", "who slept?"), (28, "hint", "and who did not?"))
    found = score("..✖✖✓✓", *CURE, *hints)
    assert (found.total, found.hints) == (score("..✖✖✓✓", *CURE).total - 2 * HINT_COST, 2)
    assert score("..✖✖✖✖✖✖", *hints).total == 0


def test_twice_the_target_time_scores_half() -> None:
    assert score("..✖✖✓✓", (60, "take", "")).parts["taken"] == 2.5


def test_overloaded_batches_are_ignored_and_too_many_give_no_score() -> None:
    assert score("..✖!✖✓✓", *CURE).unscored_reason == ""
    assert "3 of 8 runs" in score("..✖!!!✓✓", *CURE).unscored_reason
    assert "2 of 6 runs" in score("....!!").unscored_reason


def test_overloaded_batch_is_ignored_whatever_its_verdict() -> None:
    played = log("..✖✖✓✓", *CURE)
    busy = tuple(replace(batch, host_overloaded=batch.number in (2, 3, 4)) for batch in played.batches)
    assert "3 of 6 runs" in score_drill(replace(played, batches=busy)).unscored_reason
    assert describe_batch(busy[3]) == "not scored (host overloaded)"


def test_drill_without_an_incident_has_no_score() -> None:
    assert score("..").unscored_reason == "the drill ended before any batch completed during the incident"


def test_vacuous_batch_with_violations_is_not_clean() -> None:
    batch = replace(log("..✖").batches[2], verdict="VACUOUS")
    assert (batch.clean, replace(batch, violations=0).clean) == (False, True)


def test_scoring_is_deterministic() -> None:
    found = log("..✖✖✓✓", *CURE)
    assert score_drill(found) == score_drill(replace(found))


def test_stopping_the_workload_is_not_a_fix() -> None:
    """Without requests there are no violations, so the oracle alone would call the batch clean."""
    cured = log("..✖✖✓✓", *CURE)
    stopped = replace(cured, batches=(*cured.batches[:4], *(replace(batch, served=0.2) for batch in cured.batches[4:])))
    assert [batch.has_no_violations for batch in stopped.batches[4:]] == [True, True]
    assert score_drill(cured).recovered
    found = score_drill(stopped)
    assert (found.recovered, found.impact.late_relative_impact) == (False, 0.8)
    assert describe_batch(stopped.batches[-1]) == "no violations, but only 20% of requests served"
    assert describe_batch(replace(stopped.batches[-1], served=0)) == "no violations, but 0% of requests served"


def test_slightly_lower_throughput_still_counts_as_a_fix() -> None:
    cured = log("..✖✖✓✓", *CURE)
    slower = replace(cured, batches=(*cured.batches[:4], *(replace(batch, served=0.92) for batch in cured.batches[4:])))
    assert score_drill(slower) == score_drill(cured)


def test_stopping_the_workload_before_the_fault_prevents_nothing() -> None:
    stopped = log("..✓✓✓")
    stopped = replace(
        stopped, batches=(*stopped.batches[:2], *(replace(batch, served=0.3) for batch in stopped.batches[2:]))
    )
    found = score_drill(stopped)
    assert (found.impact.late_relative_impact, found.recovered, found.parts["harm"]) == (0.7, False, 9)


@pytest.mark.parametrize(
    "card", [card for card in load_specs() if card.drill.evidence_logs], ids=lambda card: card.slug
)
def test_evidence_names_existing_processes(card: IncidentSpec) -> None:
    """The trainee could not collect evidence from a process that does not exist."""
    for file in card.drill.evidence_logs:
        folder, _, begins = file.partition("/")
        assert folder in KIND_FIELD_BY_FOLDER
        assert any(process.startswith(begins) for process in visible_processes(card)), file
