"""The first screen of the debrief, from planted requests and commands."""

import pytest
from msgspec.structs import replace

from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.model.server_outcome import AddedOutage, DataLoss, Leftover, Outage, ServerOutcome, TrialResult
from scenarios.drill.report.debrief.advice import ADVICE_BY_REASON
from scenarios.drill.report.debrief.review import build_review
from scenarios.drill.report.postmortem import render_postmortem
from scenarios.drill.report.review_model import Statement
from scenarios.drill.saved.saved_drill import FORMAT
from scenarios.drill.scoring.score import Reason
from scenarios.drill.servers.orders.application import Request
from scenarios.drill.servers.outcome.measurements import count_by_second, find_outages
from tests.scenarios.drill.saved_drills import GOOD_RESPONSE, build_drill, with_log
from tui.cli.drill.report import format_drill_report

END_S = 145  # of the last batch


def review_servers(failures, commands, **options):
    drill = build_server_drill(failures, commands, **options)
    return build_review(drill, drill.spec)


def build_server_drill(failures, commands, *, are_slow=False, **fields):
    """`failures` has periods with the tenths of the requests that fail. Each command takes half a second."""
    requests = []
    for tick in range(10 * END_S):
        tenths = next((tenths for began_s, ended_s, tenths in failures if began_s <= tick / 10 < ended_s), 0)
        request = Request("write", tick, tick / 10, tick / 10)
        if tick * 7 % 10 < tenths:
            request = request._replace(answered_s=tick / 10 + 0.6) if are_slow else request._replace(error="refused")
        requests.append(request)
    sent, failed = count_by_second(requests)
    outcome = ServerOutcome(
        source="postgres",
        outages=find_outages(requests),
        sent_by_second=sent,
        failed_by_second=failed,
        **fields,
    )
    actions = tuple(
        ActionRecord(at_s, DrillAction(Verb.SHELL, text), exit_code=0, ended_s=at_s + 0.5) for at_s, text in commands
    )
    drill = build_drill("..✖✖✖✓✓✓")
    return replace(drill, format=FORMAT, log=replace(drill.log, actions=actions, servers=outcome))


def list_sequels(review):
    return [(step.sequel.text, step.sequel.tone) for step in review.steps]


def test_each_step_gets_what_followed_it():
    commands = [(50, "app restart"), (52, "app rollback"), (60, "logs app"), (65, "restart db1")]
    commands += [(80, "stop db2"), (95, "app set pool 2"), (110, "app set pool 20"), (125, "app set retries 5")]
    review = review_servers([(40, 66, 4), (66, 69, 10), (69, 80, 4), (80, 95, 9), (95, 110, 3)], commands)
    assert [step.actions for step in review.steps][:2] == [("app restart", "app rollback"), ("restart db1",)]
    assert review.read_count == 1
    assert list_sequels(review) == [
        ("no change: 40% still affected", "text"),
        ("failures peaked at 100%, then 40% again", "bad"),
        ("failures rose from 40% to 90%", "bad"),
        ("failures fell from 90% to 30%", "warn"),
        ("failures stopped at once", "good"),
        ("the service stayed healthy", "text"),
    ]
    assert review.questions[0] == "Why did step 1 look right, and what pointed to step 5?"


@pytest.mark.parametrize(
    ("failures", "expected"),
    [
        ([(40, 61, 5), (75, 145, 5)], ("failures stopped at once, but only for 14 s", "warn")),
        ([(40, 61, 5), (100, 102, 10)], ("failures stopped at once", "good")),
        ([(40, 80.5, 10)], ("failures stopped 20 s later", "good")),
        ([(40, 50, 5), (60.5, 65.5, 10)], ("50 requests failed at once, over 5 s", "bad")),
        ([(40, 50, 5), (90.5, 145, 10)], ("failures began 30 s later", "bad")),
        ([(40, 50, 5), (70, 70.2, 10)], ("the service stayed healthy", "text")),
        ([(40, 145, 5)], ("no change: 50% still affected", "text")),
    ],
)
def test_step_claims_no_more_than_the_requests_show(failures, expected):
    assert list_sequels(review_servers(failures, [(60, "restart db1")])) == [expected]


@pytest.mark.parametrize(
    ("failures", "expected"),
    [
        ([(40, 50, 5), (82, 83, 10)], ("no impact for 22 s; later, 10 requests were slow", "text")),
        ([(40, 50, 5), (62, 63, 10)], ("10 requests were slow 2 s later, over 1 s", "text")),
        ([(40, 60, 5)], ("slow requests stopped at once", "good")),
    ],
)
def test_slow_requests_are_not_called_failed_or_held_against_an_earlier_step(failures, expected):
    assert list_sequels(review_servers(failures, [(60, "psql -c 'DELETE FROM copies'")], are_slow=True)) == [expected]


def test_command_that_removed_the_cause_is_credited_although_the_recovery_followed_another():
    commands = [(60, "restart web"), (62, "./fix.sh"), (68, "restart db")]
    review = review_servers([(40, 69, 10)], commands, is_cause_gone=True, cause_removal_s=(61.6, 62.7))
    assert review.steps[0].actions == ("./fix.sh", "restart web")
    assert list_sequels(review) == [
        ("cause removed; 100% still affected", "good"),
        ("failures stopped at once", "good"),
    ]
    assert not any("step 1" in question for question in review.questions)


def test_step_begins_with_the_command_that_is_like_the_reference_repair():
    commands = [(60, "restart web"), (61, "app rollback web"), (62, "start all")]
    review = review_servers([(40, 62, 10)], commands, repair=("app rollback web c101c8^", "start all"))
    assert review.steps[0].actions == ("app rollback web", "restart web", "start all")


def test_step_that_stops_the_failures_but_not_the_alert_is_a_change():
    review = review_servers([(40, 61.8, 10)], [(60, "app rollback")], alert="Lag", alert_periods=(Outage(41, 144, 9),))
    assert list_sequels(review) == [("the alert kept firing; failures stopped 1 s later", "warn")]


def test_lost_writes_lead_their_step_and_the_advice_even_if_the_cap_deducts_nothing():
    alert = {"alert": "Lag", "alert_periods": (Outage(41, 144, 9),)}
    commands = [(50, "restart db2"), (60, "wipe db1"), (62, "status")]
    drill = build_server_drill([], commands, losses=(DataLoss(444, 59, 63),), **alert)
    review = build_review(replace(drill, score=replace(drill.score, recovered=False)), drill.spec)
    assert list_sequels(review) == [
        ("no change: the alert kept firing", "text"),
        ("444 acknowledged writes lost; the alert kept firing", "bad"),
    ]
    assert review.advice == (
        "Find out where the acknowledged writes are before you delete or replace anything. "
        "Name the root cause before you resolve (−25)."
    )


def test_reports_list_the_lasting_changes_and_the_peak_of_the_alert():
    drill = build_server_drill(
        [],
        [],
        leftovers=(Leftover("server", "table cards: removed"), Leftover("server", "key: added")),
        reverted=("fsync: now on (was off)",),
        comparison_caveats=("users not compared: refused",),
        alert="Duplicates",
        alert_peak="duplicate orders: 135",
    )
    postmortem = render_postmortem(drill, drill.spec)
    assert postmortem.partition("## Left changed")[2].split("\n\n")[2].splitlines() == [
        "- Removal: table cards: removed",
        "- Changed: key: added",
        "- Reverted: fsync: now on (was off)",
        "- Caveat: users not compared: refused",
    ]
    assert "Duplicates at its peak: duplicate orders: 135" in postmortem.partition("## Impact")[2]
    assert "It does not judge 2 lasting changes." in postmortem
    assert format_drill_report(drill).splitlines()[0].endswith("of 100, 2+ changes not scored (1 risky)")
    assert build_review(drill, drill.spec).findings == (Statement("users not compared: refused", "warn"),)


def test_pause_between_bursts_is_no_repair():
    bursts = [(began_s, began_s + 2, 10) for began_s in range(40, 90, 6)]  # the last ends at 90
    sequels = list_sequels(review_servers(bursts, [(60.5, "restart db1"), (93, "stop billing")]))
    assert [tone for _, tone in sequels] == ["text", "good"]


def test_restart_during_the_incident_is_named_as_extra_downtime():
    added = (AddedOutage(60.2, 63, 14, 1.5, "restart db1"),)
    review = review_servers([(40, 145, 5)], [(60, "restart db1")], added_outages=added)
    assert list_sequels(review) == [("2 s of extra downtime, then 50% affected again", "bad")]


def test_unanswered_requests_at_the_end_do_not_look_like_a_recovery():
    reads = [Request("read", second, second, second + 0.1) for second in range(20)]
    writes = [Request("write", second, second, second + 5, "timeout") for second in range(15)]  # five are still pending
    assert count_by_second([*reads, *writes]) == ((2,) * 14, (1,) * 14)


def test_last_step_has_no_result_if_the_drill_ends_with_it():
    assert list_sequels(review_servers([(40, 145, 5)], [(144, "app rollback")])) == [
        ("unknown: the drill ended", "text")
    ]


@pytest.mark.parametrize(
    ("ended_s", "expected"), [(83.5, "the alert cleared 3 s later"), (144, "no change: the alert kept firing")]
)
def test_incident_without_failed_requests_follows_its_alert(ended_s, expected):
    commands = [(60, "restart db2"), (80, "firewall delete 1")]
    review = review_servers([], commands, alert="Lag", alert_periods=(Outage(41, ended_s, 9),))
    assert [text for text, _ in list_sequels(review)] == ["no change: the alert kept firing", expected]


def test_findings_put_what_cost_points_first():
    leftovers = (Leftover("release", "5.13 is still rolled back", True), Leftover("setting", "app has pool 8"))
    trial = TrialResult(trigger="a stall", verdict="failed", finding="the storm returned")
    review = review_servers([], [], leftovers=leftovers, trial=trial, is_cause_gone=False)
    assert [(each.text, each.tone) for each in review.findings] == [
        ("trial: after a stall, the storm returned", "bad"),
        ("5.13 is still rolled back", "bad"),
    ]
    assert [change.text for change in review.lasting_changes.changes] == ["app has pool 8"]
    assert review.answers[-1].text == "cause still present"


def test_unchecked_cluster_is_not_called_clean():
    review = review_servers([], [])
    assert (review.findings, review.answers[-1].text) == ((), "repair not verified")


def test_incident_drill_lists_its_changes_and_what_is_still_set():
    changes = [(4, Verb.MITIGATE, "ttl_ms=2000"), (5, Verb.MITIGATE, "watchdog=on"), (6, Verb.MITIGATE, "watchdog=off")]
    drill = build_drill("..✖✖✓✓", *changes, *GOOD_RESPONSE)
    before = {"ttl_ms=2000": "1000", "watchdog=on": "off", "watchdog=off": "on", "fencing=on": "off"}
    actions = tuple(replace(each, previous=before.get(each.action.argument, "")) for each in drill.log.actions)
    review = build_review(with_log(drill, actions=actions), drill.spec)
    assert [(step.actions[0], step.sequel.text) for step in review.steps] == [
        ("ttl_ms=2000", "no change: still 15 orders charged twice"),
        ("fencing=on", "the service recovered"),
    ]
    assert [each.text for each in review.findings] == [
        "ttl_ms=2000 was needless, and is still set",
        "still in place: fencing=on",
    ]
    assert review.advice.startswith("Change only what the evidence points to")


@pytest.mark.preflight
def test_advice_concerns_the_largest_loss():
    drill = build_drill("..✖✖✓✓", *(command for command in GOOD_RESPONSE if command[1] != Verb.PIN))
    assert build_review(drill, drill.spec).advice == "Pin two to five log lines that show the cause itself (−22.5)."
    assert ADVICE_BY_REASON.keys() == set(Reason)


def test_command_of_unknown_effect_is_a_step_only_if_something_followed():
    commands = [(50, "./check.sh"), (60, "redis-cli --scan | sed 's/[0-9]*$//'"), (70, "./fix.sh"), (100, "./check.sh")]
    review = review_servers([(40, 71, 5)], commands)
    assert [(step.actions, step.sequel.tone) for step in review.steps] == [(("./fix.sh",), "good")]
    assert (review.read_count, review.other_count) == (1, 2)
    assert not any("step 1" in question for question in review.questions)
