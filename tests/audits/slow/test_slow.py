"""The answers of `why slow` pass the audit, and planted errors fail it."""

from collections import defaultdict

import pytest
from msgspec.structs import replace

from cluster.core.types import MS
from cluster.debugger.debugger import NotReached
from tests.audits.slow import audit as rules
from tests.audits.slow.audit import Case, audit, format_report

pytestmark = pytest.mark.exhaustive

QUICK_SEEDS = range(12)
FULL_SEEDS = range(50_000, 50_300)
# A rerun's median is another write, so a right answer can break the rules `FASTER` and `COMPLETE`.
RIGHT_SHARE_MIN = 0.95
EXACT_RULES = {rules.MEDIAN, rules.SUM, rules.PATH, rules.DISTANCE}


def move_time_to_the_last_part(answer):
    *first, before, last = answer.parts
    before = replace(before, duration_us=before.duration_us - 1)
    last = replace(last, start_us=last.start_us - 1, duration_us=last.duration_us + 1)
    return replace(answer, parts=(*first, before, last))


def call_faults_distance(answer):
    shares = answer.shares
    return replace(
        answer, shares=replace(shares, distance_us=shares.distance_us + shares.faults_us, faults_us=0, faults=())
    )


def blame_first_fault_for_everything(answer):
    shares = replace(answer.shares, faults_us=answer.total_us, distance_us=0, retries_us=0, other_us=0, faults=(1,))
    return replace(answer, shares=shares)


# Each planted error, and the rules that it must break.
PLANTED = {
    "another follower": (lambda answer: replace(answer, completed_by=answer.voters[-1].node), {rules.PATH}),
    "a moved microsecond": (move_time_to_the_last_part, {rules.PATH}),
    "another total": (lambda answer: replace(answer, total_us=answer.total_us + MS), {rules.MEDIAN, rules.SUM}),
    "a fault as distance": (call_faults_distance, {rules.DISTANCE, rules.COMPLETE}),
    "distance as a fault": (blame_first_fault_for_everything, {rules.FASTER}),
}


@pytest.fixture(scope="module")
def findings():
    """Judge the real answer and the planted ones of each case together, because they share its reruns."""
    judgements = []
    broken = defaultdict(set)
    for seed in QUICK_SEEDS:
        case = Case(seed)
        try:
            answer = case.ask()
        except NotReached as error:
            judgements.append(case.judge_refusal(error))
            continue
        judgements.append(case.judge(answer))
        for name, (plant, expected) in PLANTED.items():
            if not expected <= broken[name]:
                broken[name] |= case.judge(plant(answer)).broken_rules - judgements[-1].broken_rules
    return judgements, broken


def test_answers_are_right(findings):
    judgements, _ = findings
    assert any(rules.FASTER in judgement.errors for judgement in judgements)
    assert not any(judgement.broken_rules for judgement in judgements), format_report(judgements)


@pytest.mark.parametrize("name", PLANTED)
def test_planted_error_fails_the_audit(findings, name):
    assert PLANTED[name][1] <= findings[1][name]


@pytest.mark.slow
@pytest.mark.timeout(3_600)
def test_answers_about_300_runs_are_right():
    judgements = audit(FULL_SEEDS)
    wrong = [judgement for judgement in judgements if judgement.broken_rules]
    assert not any(judgement.broken_rules & EXACT_RULES for judgement in wrong), format_report(judgements)
    assert len(wrong) <= (1 - RIGHT_SHARE_MIN) * len(judgements), format_report(judgements)
