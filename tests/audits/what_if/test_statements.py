"""The audit accepts the answers about a few scripted runs, and finds the false statements planted in them."""

from functools import cache

import pytest
from msgspec.structs import replace

from cluster.core.types import MS
from cluster.sim.setup import Setup
from tests.audits.what_if.audit import LABELS, LANES, REAL, SENTENCE, Judge
from tests.audits.what_if.cases import Case
from tests.audits.what_if.raw_run import OUTAGE

pytestmark = pytest.mark.exhaustive

LATE_FAULT = ("at 200ms pause all for 1500ms", "at 1200ms dup n1 10% for 100ms")
# The faults of each run, and whether its clients are sparse. The question drops the last fault.
RUNS = {
    "one way": (("at 1000ms partition followers > leader for 2000ms",), False),
    "hung disks": (("at 200ms disk followers hang for 1200ms",), True),
    "late fault": (LATE_FAULT, False),
    "late fault, sparse": (LATE_FAULT, True),
}


@cache
def ask(run):
    faults, is_sparse = RUNS[run]
    last_line = f"at 60s expect {'leader' if is_sparse else 'writes'} within 1s"
    setup = Setup(
        seed=1,
        nodes=3,
        steps=1,
        fault_kinds=(),
        clients=1,
        think_us=100 * MS,
        uniform_environment=True,
        tuning=(("interval", "100ms"),),
        script=(*faults, last_line),
    )
    case = Case(setup, len(faults), "", duration_ms=0, changes_nothing=False, is_sparse=is_sparse, live_end_us=0)
    answer = case.ask()
    return answer, Judge(case, answer)


def reword(clauses):
    return lambda answer: replace(answer, sentence=f"{answer.premise}, {clauses}.")


def edit_upper_lane(**fields):
    return lambda answer: replace(answer, unchanged=replace(answer.unchanged, **fields))


def edit_bars(kind, **fields):
    def plant(answer):
        bars = [replace(bar, **fields) for bar in getattr(answer.unchanged, kind)]
        return edit_upper_lane(**{kind: bars})(answer)

    return plant


def call_pre_votes_votes(answer):
    return edit_upper_lane(candidates=answer.unchanged.pre_candidates, pre_candidates=[])(answer)


def repeat_upper_lane(answer):
    """Draw it as the lower lane too, so that the chart keeps a row that the upper one loses."""
    return replace(answer, changed=answer.unchanged, overrides=answer.unchanged_overrides)


def hide_campaigns(answer):
    return edit_upper_lane(candidates=[], pre_candidates=[])(repeat_upper_lane(answer))


def shorten_pre_votes(answer):
    return edit_bars("pre_candidates", start_us=answer.start_us, end_us=answer.start_us + MS)(repeat_upper_lane(answer))


def clip_outage(answer):
    return edit_bars("client_outages", start_us=answer.start_us)(answer)


def hide_real_outage(answer):
    return replace(answer, real={name: value for name, value in answer.real.items() if name != OUTAGE})


# The run, the planted error, and the rules that it must break.
PLANTED = {
    "still no outage": ("hung disks", reword("there is still no election and no outage"), {SENTENCE}),
    "still no election": ("one way", reword("there is still no election"), {SENTENCE}),
    "still an election": ("one way", reword("there is still an election"), {SENTENCE}),
    "no change": ("one way", reword("nothing clearly changes"), {SENTENCE}),
    "no figure changes": ("one way", reword("no figure in the table changes"), {SENTENCE}),
    "a suspicion": ("one way", reword("a node becomes suspected"), {SENTENCE}),
    "wrong count": ("one way", reword("there is an election in 1 of 10 reruns instead of 10"), {SENTENCE}),
    "wrong mean": ("one way", reword("the number of elections is 0 instead of 7 on average"), {SENTENCE}),
    "wrong term": ("one way", reword("failed elections raise the term to 1 instead of 2"), {SENTENCE}),
    "lasting outage": ("late fault", reword("the outage disappears"), {SENTENCE}),
    "unknown clause": ("one way", reword("the weather improves"), {SENTENCE}),
    "votes for pre-votes": ("one way", call_pre_votes_votes, {LABELS}),
    "winner's term": ("one way", edit_bars("pre_candidates", term=2), {LABELS}),
    "no campaign": ("one way", hide_campaigns, {LABELS}),
    "campaign of a moment": ("one way", shorten_pre_votes, {LABELS}),
    "leader's term": ("one way", edit_bars("leaders", term=7), {LABELS}),
    "other suspect": ("one way", edit_bars("suspicions", node="n1"), {LABELS}),
    "other fault": ("one way", edit_bars("fault", text="crash n1"), {LABELS}),
    "other earlier fault": ("late fault", edit_bars("other_faults", text="crash n1"), {LABELS}),
    "clipped outage": ("late fault", clip_outage, {LANES, LABELS}),
    "exact outage of added clients": ("late fault, sparse", edit_upper_lane(lacks_outage_start=False), {LABELS}),
    "unknown real outage": ("hung disks", hide_real_outage, {REAL}),
}


@pytest.mark.parametrize("run", RUNS)
def test_answer_has_no_false_statement(run):
    answer, judge = ask(run)
    assert judge.judge_statements(answer).errors == []


@pytest.mark.parametrize("name", PLANTED)
def test_planted_statement_fails_the_audit(name):
    run, plant, expected = PLANTED[name]
    answer, judge = ask(run)
    assert expected <= {rule for rule, _ in judge.judge_statements(plant(answer)).errors}
