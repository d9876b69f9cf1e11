"""The score and the report of a server drill, from planted outcomes."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.model.recovery import first_recovery_s
from scenarios.drill.model.server_outcome import (
    AddedOutage,
    Damage,
    DataLoss,
    FailoverResult,
    Inspection,
    Leftover,
    Outage,
    ServerOutcome,
    TrialResult,
)
from scenarios.drill.report.debrief.repairs import (
    describe_data,
    list_availability_events,
    list_final_findings,
    list_repair_facts,
)
from scenarios.drill.scoring.rules.servers import apply_outcome
from scenarios.drill.scoring.score import Deduction, Reason
from tests.scenarios.drill.saved_drills import GOOD_RESPONSE, PAGE_S, build_drill, with_log
from tui.cli.drill.running import _conclude
from tui.cli.exits import UNKNOWN


def build(*commands, **outcome):
    """Return a drill whose outage ends 19 s after the page, in the middle of a batch."""
    servers = ServerOutcome(source="redis", outages=(Outage(41, PAGE_S + 19, 30),), **outcome)
    return with_log(build_drill("..✖✖✓✓", *GOOD_RESPONSE, *commands), servers=servers)


@pytest.mark.parametrize(
    ("is_cause_gone", "losses", "total"),
    [
        (True, (), 100),
        (False, (), 75),
        (True, (DataLoss(1, 50, 51),), 40),
        (False, (DataLoss(1, 50, 51),), 40),
        (True, (DataLoss(9, 40, 51, is_from_cause=True),), 100),
    ],
)
def test_score_follows_the_outcome(is_cause_gone, losses, total):
    drill = build(is_cause_gone=is_cause_gone, losses=losses)
    assert (drill.score.total, drill.succeeded, drill.score.times.recover_s) == (total, total == 100, 19)


@pytest.mark.parametrize(("downtimes_s", "total"), [([15], 100), ([15, 15], 90), ([60], 70), ([600], 70)])
def test_added_downtime_beyond_a_restart_costs_impact_points(downtimes_s, total):
    score = build(added_outages=tuple(AddedOutage(50, 60, 9, each, "stop db") for each in downtimes_s)).score
    assert (score.total, score.parts["harm"]) == (total, total - 70)


def test_only_charged_leftovers_cost_points_and_they_do_not_fail_the_drill():
    leftovers = (Leftover("release", "a", True), Leftover("setting", "b", True), Leftover("server", "c"))
    drill = build(is_cause_gone=True, leftovers=leftovers)
    assert (drill.score.total, drill.succeeded) == (84, True)
    assert ("needless", "a") in list_repair_facts(drill.log)
    assert drill.log.servers.unscored_changes == ["c"]


def test_trial_without_a_result_costs_no_points_and_is_no_success():
    drill = build(trial=TrialResult(trigger="a stall", verdict="unknown", finding="the host was overloaded"))
    assert (drill.score.total, drill.succeeded, bool(drill.score.incomparable_reason)) == (100, False, True)
    assert dict(list_final_findings(drill.log))["cause"].startswith("unknown: the trial with a stall had no result")
    assert _conclude(SimpleNamespace(latest=drill, errors=()), interrupted=False, as_json=False) == UNKNOWN


def test_relapse_moves_the_time_to_mitigate_only_in_an_older_result():
    drill = build_drill("..✖✖✓✓✖✓✓", *GOOD_RESPONSE)
    relapse_s = drill.log.batches[6].began_s
    older = ServerOutcome(source="redis", outages=(Outage(41, PAGE_S + 19, 30), Outage(relapse_s, relapse_s + 2, 20)))
    assert with_log(drill, servers=older).score.times.recover_s == relapse_s + 2 - PAGE_S
    drill = with_log(drill, servers=replace(older, first_recovery_s=first_recovery_s(drill.log.valid_affected_batches)))
    assert drill.score.times.recover_s == 19
    assert [at_s for at_s, text in list_availability_events(drill.log) if "relapse" in text] == [relapse_s]


def fail_over(**result):
    return Inspection(failover=FailoverResult(server="db2", orders=312, **result))


@pytest.mark.parametrize(
    ("outcome", "total", "finding"),
    [
        ({"inspection": Inspection(("a", "b"))}, 100, "2 checks passed"),
        ({"inspection": Inspection(("a",), (Damage("a", "No copy", "db1 is down"),))}, 70, "No copy: db1 is down"),
        ({"inspection": fail_over()}, 100, "if db2 died now, none of 312 orders would be lost"),
        ({"inspection": fail_over(lost=158)}, 70, "if db2 died now, 158 of 312 orders would be lost"),
        ({"inspection": fail_over(unread=12)}, 100, "none of 300 orders would be lost; there was no time to read 12"),
        ({"inspection": fail_over(error="no standby")}, 70, "the service would stay down: no standby"),
        ({"inspection": Inspection(), "unverified": 3}, 70, "not verified"),
        pytest.param({"unverified": 3}, 100, "not verified", id="a result in format 5 keeps its score"),
    ],
)
def test_damaged_cluster_caps_the_score(outcome, total, finding):
    drill = build(is_cause_gone=True, **outcome)
    assert (drill.score.total, drill.succeeded) == (total, total == 100)
    assert any(finding in text for _, text in list_final_findings(drill.log))


def test_full_evidence_points_need_a_line_that_shows_the_cause():
    drill = build(is_cause_gone=True)

    def score(find_cause_lines):
        truths = [replace(batch.truth, cause_evidence=find_cause_lines(batch)) for batch in drill.log.batches]
        batches = tuple(replace(batch, truth=truth) for batch, truth in zip(drill.log.batches, truths, strict=True))
        return with_log(drill, batches=batches).score.total

    assert (score(lambda batch: {"trace/db": (1,)}), score(lambda batch: batch.truth.evidence)) == (95, 100)


def test_incident_lasts_until_its_alert_clears():
    drill = build(alert="Lag", alert_periods=(Outage(41, PAGE_S + 25, 8),))
    assert drill.score.times.recover_s == 25


@pytest.mark.parametrize(("after_s", "is_false"), [(18, True), (21, False)])
def test_all_clear_is_true_as_soon_as_the_outage_ends(after_s, is_false):
    score = build((after_s, Verb.UPDATE, "All clear")).score
    assert (Reason.FALSE_UPDATE in [deduction.code for deduction in score.deductions]) == is_false


@pytest.mark.parametrize(
    ("after_s", "before_s", "text"),
    [
        (20.2, 20.4, "after “b”"),
        (25, 26, "after “b”"),
        (15, 40, "after one of 2 commands: “b”, “c”"),
        (1, 2, "before any logged command, and not restored"),
    ],
)
def test_loss_names_the_commands_that_can_have_caused_it(after_s, before_s, text):
    periods = {"logs db1 -f": (0, 99), "a": (10, 11), "b": (20, 21), "c": (30, 31)}
    actions = [
        ActionRecord(at_s, DrillAction(Verb.SHELL, line), ended_s=end_s) for line, (at_s, end_s) in periods.items()
    ]
    drill = with_log(build(losses=(DataLoss(7, after_s, before_s),)), actions=tuple(actions))
    assert describe_data(drill.log) == f"7 acknowledged writes lost {text}"


@pytest.mark.parametrize(
    ("penalty", "outcome", "deducted", "total"),
    [
        pytest.param(59, {"losses": (DataLoss(1, 50, 51),)}, [1], 40, id="just above the cap"),
        pytest.param(60, {"losses": (DataLoss(1, 50, 51),)}, [], 40, id="at the cap"),
        pytest.param(30.5, {"is_cause_gone": False}, [12.5], 57, id="halved twice"),
        pytest.param(95, {"is_cause_gone": False}, [12.5], 0, id="never negative"),
    ],
)
def test_outcome_deducts_only_what_an_earlier_penalty_left(penalty, outcome, deducted, total):
    earlier = Deduction(Reason.UNEXPLAINED_FIX, penalty, "")
    score = replace(build().score, total=round(100 - penalty), deductions=(earlier,), correct_details=("db1", "db 1"))
    score = apply_outcome(score, ServerOutcome(source="redis", **outcome))
    assert ([each.points for each in score.deductions[1:]], score.total) == (deducted, total)
    assert score.correct_details == ("db1",)


def test_outage_includes_its_first_and_last_failure():
    outcome = ServerOutcome(source="redis", outages=(Outage(2, 3, 9),))
    assert [at_s for at_s in range(5) if outcome.is_in_outage(at_s)] == [2, 3]
