"""Nearly all answers of `what if` pass the audit, and planted errors fail it."""

import re
from collections import defaultdict
from functools import partial

import pytest
from msgspec.structs import replace

from cluster.core.types import MS
from cluster.sim.questions.answer import Note
from tests.audits.what_if import audit as rules
from tests.audits.what_if.audit import Judge, audit, format_report
from tests.audits.what_if.cases import sample_case
from tests.audits.what_if.raw_run import ELECTIONS

pytestmark = pytest.mark.exhaustive

# Direct runs are a sample of other moments, so a right answer can break the rules `RECURS` and `SHOWN`.
RIGHT_SHARE_MIN = 0.95
QUICK_SEEDS = (*range(6), 8)  # 8 is the first whose question changes nothing
FULL_SEEDS = range(10_000, 10_300)  # no answer was fixed against these


def draw_another_seed(answer):
    lines = answer.unchanged_overrides
    return replace(answer, unchanged_overrides=tuple(re.sub(r"reseed \d+", "reseed 999", line) for line in lines))


def swap_lanes(answer):
    return replace(
        answer,
        unchanged=answer.changed,
        unchanged_overrides=answer.overrides,
        changed=answer.unchanged,
        overrides=answer.unchanged_overrides,
    )


def call_everything(answer, *, is_effect):
    measures = {name: replace(measure, is_effect=is_effect) for name, measure in answer.measures.items()}
    return replace(answer, measures=measures)


def claim_effects_of(words):
    """Claim every effect if the answer has these words. Each false claim costs more direct runs, so few are made."""
    return lambda answer: call_everything(answer, is_effect=True) if words in answer.sentence else answer


def shorten_outages(answer):
    outages = [replace(period, end_us=period.end_us - MS) for period in answer.unchanged.client_outages]
    return replace(answer, unchanged=replace(answer.unchanged, client_outages=outages))


def invent_note(answer):
    return replace(answer, notes=(Note("real_run_outside", "", ELECTIONS),))


def add_real_election(answer):
    return replace(answer, real=answer.real | {ELECTIONS: answer.real[ELECTIONS] + 1})


def lengthen_times_in_sentence(answer):
    premise = answer.sentence[: len(answer.premise)]
    rest = re.sub(r"\d+(?= ms)", lambda number: str(int(number[0]) + 70), answer.sentence[len(premise) :])
    return replace(answer, sentence=premise + rest)


# Each planted error, and the rules that it must break.
PLANTED = {
    "upper lane from another seed": (draw_another_seed, {rules.LANES}),
    "swapped lanes": (swap_lanes, {rules.TABLE, rules.CONSISTENT}),
    "effects of no change": (claim_effects_of("With check-quorum,"), {rules.NO_CHANGE}),
    "effects of a threshold on Raft": (claim_effects_of("threshold"), {rules.IGNORED, rules.RECURS}),
    "never an effect": (partial(call_everything, is_effect=False), {rules.SHOWN, rules.CONSISTENT}),
    "wrong outage": (shorten_outages, {rules.LANES}),
    "wrong real value": (add_real_election, {rules.REAL}),
    "false note": (invent_note, {rules.OUTSIDE}),
    "wrong time in the sentence": (lengthen_times_in_sentence, {rules.SENTENCE}),
}


def list_broken_rules(judgement):
    return {rule for rule, _ in judgement.errors}


@pytest.fixture(scope="module")
def findings():
    """Judge the real answer and the planted ones of each case together, because they share its direct runs."""
    judgements = []
    broken = defaultdict(set)
    for seed in QUICK_SEEDS:
        case = sample_case(seed)
        answer = case.ask()
        judge = Judge(case, answer)
        judgement = judge.judge(answer)
        judgements.append(judgement)
        for name, (plant, expected) in PLANTED.items():
            if not expected <= broken[name]:
                broken[name] |= list_broken_rules(judge.judge(plant(answer))) - list_broken_rules(judgement)
    return judgements, broken


def right_share(judgements):
    return sum(not judgement.errors for judgement in judgements) / len(judgements)


def test_answers_are_right(findings):
    judgements, _ = findings
    assert right_share(judgements) == 1, format_report(judgements)


@pytest.mark.parametrize("name", PLANTED)
def test_planted_error_fails_the_audit(findings, name):
    _, broken = findings
    assert PLANTED[name][1] <= broken[name]


def test_answer_about_zones_is_right_and_a_wrong_median_fails_the_audit():
    case = sample_case(1, with_places=True)
    answer = case.ask()
    judge = Judge(case, answer)
    assert answer.zones
    assert judge.judge(answer).errors == []
    slower = {zone: median_us + 5 * MS for zone, median_us in answer.changed.write_us.items()}
    planted = replace(answer, changed=replace(answer.changed, write_us=slower))
    assert rules.WRITES in list_broken_rules(judge.judge(planted))


@pytest.mark.slow
@pytest.mark.timeout(3_600)
def test_answers_about_300_runs_are_right():
    judgements = audit(FULL_SEEDS)
    assert right_share(judgements) >= RIGHT_SHARE_MIN, format_report(judgements)
