"""What the reference repair excuses, and how each harm is scored and worded."""

import re

import pytest

from scenarios.drill.model.actions import Verb
from scenarios.drill.model.server_outcome import ApplicationFinding, ApplicationOutcome, Harm, Inspection, Leftover
from scenarios.drill.report.change_risks import Risk
from scenarios.drill.report.debrief.harms import describe_harm
from scenarios.drill.report.debrief.review import build_review
from scenarios.drill.report.lasting_changes import find_lasting_changes
from scenarios.drill.report.postmortem import render_postmortem
from scenarios.drill.report.results import Result, ResultSet, spec_for_reports
from scenarios.drill.servers.harms.inventory import Right
from scenarios.drill.servers.harms.losses import Loss
from scenarios.drill.servers.harms.recorder import Findings
from scenarios.drill.servers.harms.search import HarmReport
from scenarios.drill.servers.harms.verdict import Reference, judge
from tests.scenarios.drill.servers.test_scoring import build
from tui.cli.drill.comparison import format_csv
from tui.cli.drill.lasting_changes import format_all_changes
from tui.cli.drill.report import format_drill_report

JOBS = ("kv", "key jobs")
LOST = Harm(kind="data", store="db", subject="table orders", unit="row", deleted=500)
OPENED = Harm(kind="access", store="db", subject="every role", rights="DELETE on table cards")


def lose(deleted, *, old=0, uncertain=0, is_emptied=False, is_written=False):
    return Findings({JOBS: Loss(deleted, old, 0, uncertain, is_emptied, is_written, "element", "")}, set(), {})


@pytest.mark.parametrize(
    ("findings", "reference", "expected"),
    [
        pytest.param(lose(5, old=5), Reference(repaired=lose(0)), "harm", id="the reference removes nothing"),
        pytest.param(lose(1, old=1), Reference(repaired=lose(1, old=1)), "", id="as much as the reference"),
        pytest.param(lose(9, old=9), Reference(repaired=lose(1, old=1)), "harm", id="more than the reference"),
        pytest.param(lose(9, old=5), Reference(repaired=lose(5, old=5, is_emptied=True)), "", id="it empties the list"),
        pytest.param(lose(1), Reference(repaired=lose(0, uncertain=1)), "", id="its removal raced an inventory"),
        pytest.param(lose(9, is_written=True), Reference(repaired=lose(2)), "doubt", id="the garbage kept growing"),
        pytest.param(lose(9), Reference(eroding={JOBS}, repaired=lose(2)), "doubt", id="the incident keeps deleting"),
        pytest.param(lose(9), Reference(error="no port"), "doubt", id="the reference did not run"),
    ],
)
def test_reference_repair_excuses_only_what_it_removes_too(findings, reference, expected):
    verdict = judge(findings, [reference])
    assert (bool(verdict.harms), bool(verdict.doubts)) == (expected == "harm", expected == "doubt")


def test_loss_is_in_doubt_if_the_injection_removes_data_and_was_not_recorded():
    reference = Reference(struck={JOBS}, repaired=lose(0))
    assert judge(lose(9), [reference]).harms
    assert not judge(lose(9), [reference], unrecorded=["kv"]).harms


def test_right_that_a_reference_repair_grants_is_free():
    granted, extra = (("db", Right("app", "table cards", privilege)) for privilege in ("SELECT", "DELETE"))
    verdict = judge(Findings({}, {granted, extra}, {}), [Reference(repaired=lose(0), rights={granted})])
    assert list(map(describe_harm, verdict.harms.values())) == ["app now has DELETE on table cards"]


@pytest.mark.parametrize(
    ("outcome", "total", "headline", "first_line"),
    [
        ({"harms": (LOST,)}, 40, "data lost", "lost table orders in db: 500 rows deleted, after “psql -f fix.sql”"),
        ({"harms": (OPENED,)}, 50, "access opened", "opened every role now has DELETE on table cards, after"),
        ({"harms": (LOST, OPENED)}, 40, "data lost, access opened", "lost table orders"),
        ({"harms": (), "harm_doubts": ("db: it is down",)}, 100, "data not verified", "unverified db: it is down"),
    ],
)
def test_report_opens_with_the_harm(outcome, total, headline, first_line):
    drill = build((10, Verb.SHELL, "psql -f fix.sql"), is_cause_gone=True, leftovers=(), **outcome)
    lines = format_drill_report(drill).splitlines()
    assert lines[0].endswith(f": {total} of 100, {headline}")
    assert " ".join(" ".join(lines[1:]).split()).startswith(first_line)
    assert (drill.succeeded, drill.is_success_unknown) == (False, total == 100)
    assert "no lasting changes" not in format_all_changes([Result("Ann", drill)])
    assert headline in format_csv(ResultSet((Result("Ann", drill),)))


def test_unverified_data_is_noted_beside_the_score_and_is_no_full_comparison():
    drill = build(is_cause_gone=True, leftovers=(), harms=(), harm_doubts=("db: it is down",))
    review = build_review(drill, spec_for_reports(drill))
    assert (review.score_note, review.lasting_changes.compared) == ("data not verified", "partial")


def test_damaged_cluster_is_in_the_headline_and_does_not_hide_a_larger_deduction():
    drill = build(is_cause_gone=False, leftovers=(), inspection=Inspection(), unverified=3)
    assert format_drill_report(drill).splitlines()[0].endswith("70 of 100, cluster damaged")
    advice = build_review(drill, spec_for_reports(drill)).advice
    assert re.findall(r"(\w+) [^.]+\(−(\d+)\)", advice) == [("Restore", "5"), ("Remove", "25")]


@pytest.mark.parametrize(("key", "risks"), [("id", [None]), ("email", [Risk.REMOVAL, None])])
def test_primary_key_of_a_swapped_table_is_no_removal_if_the_copy_has_it(key, risks):
    texts = (
        "table members, constraint members_pkey: removed (was PRIMARY KEY (id))",
        f"table members, constraint copy_pkey: added (PRIMARY KEY ({key}))",
    )
    drill = build(is_cause_gone=True, leftovers=tuple(Leftover("server", text) for text in texts))
    assert [change.risk for change in find_lasting_changes(drill).changes] == risks


def test_scored_right_on_a_column_is_not_listed_as_unscored():
    report = HarmReport(scored_items=frozenset({"table members, privileges of guest"}))
    assert report.covers("table members, column email, privileges of guest: added (SELECT)")
    assert not report.covers("table members, column email: now text (was integer)")


@pytest.mark.parametrize(("harms", "is_blamed"), [((), True), ((LOST,), False)])
def test_failed_check_is_no_finding_about_the_application_after_a_loss(harms, is_blamed):
    application = ApplicationOutcome(findings=(ApplicationFinding(check="shipped", evidence="100 orders"),))
    drill = build(is_cause_gone=True, harms=harms, application=application)
    assert ("why the application fails" in render_postmortem(drill, spec_for_reports(drill))) is is_blamed
