"""`faultline app` passes the correct variants and no broken one, and planted errors fail the audit."""

import pytest

from tests.audits.applications.audit import ERRORS, Judgement, Outcome, audit, format_report, run_table
from tests.audits.applications.files import CHECK
from tests.audits.applications.variants import (
    DRIVERS,
    REACTIONS,
    SHAPES,
    STORES,
    Harm,
    Variant,
    choose_quick_variants,
    list_variants,
)
from tests.programs import needs

pytestmark = pytest.mark.exhaustive

QUICK_VARIANTS = choose_quick_variants()
FULL_VARIANTS = list_variants()[160:320]
needs_servers = needs("native", "postgres", "redis-server")


def is_wrong(judgement):
    """An outage may stay undecided, as when the driver gives up. Corrupt data always fail a check."""
    if judgement.outcome is Outcome.UNDECIDED:
        return judgement.variant.harm is Harm.DATA
    return judgement.outcome in ERRORS


def build_report(verdict, *results, failed_checks=()):
    cell = {"shapes": ["POST /charge"], "fault": "response lost", "failed_checks": failed_checks}
    return {"verdict": verdict, "cells": [cell | {"result": result} for result in results]}


# The report that a planted product gives for every variant, and the harms for which that is wrong.
PLANTED = {
    "passes everything": (build_report("pass", "pass"), {Harm.DATA, Harm.OUTAGE}),
    "decides nothing": (build_report("unknown", "unknown"), {Harm.NONE, Harm.DATA}),
    "always blames the data": (build_report("violation", "fail", failed_checks=[CHECK]), {Harm.NONE, Harm.OUTAGE}),
    "never sees a recovery": (build_report("violation", "fail"), {Harm.NONE, Harm.DATA}),
    "doubts only another cell": (build_report("unknown", "pass", "unknown"), set(Harm)),
    "fails the baseline": (build_report("violation"), set(Harm)),
    "doubts the baseline": (build_report("unknown"), set(Harm)),
    "sees no work": (build_report("vacuous"), set(Harm)),
}


@pytest.mark.parametrize("variants", [QUICK_VARIANTS, FULL_VARIANTS], ids=["quick", "full"])
def test_variants_have_every_value_and_a_third_are_correct(variants):
    shapes, stores, reactions, drivers = map(set, zip(*variants, strict=True))
    assert (shapes, stores, reactions, drivers) == (set(SHAPES), set(STORES), set(REACTIONS), set(DRIVERS))
    correct = [variant for variant in variants if variant.harm is Harm.NONE]
    assert 1 / 3 <= len(correct) / len(variants) <= 2 / 3


@needs_servers
@pytest.mark.parametrize("variant", QUICK_VARIANTS, ids=str)
def test_verdict_is_right(variant, tmp_path):
    [judgement] = audit([variant], tmp_path)
    assert not is_wrong(judgement), judgement


@pytest.mark.parametrize("name", PLANTED)
def test_planted_error_fails_the_audit(name):
    report, harms = PLANTED[name]
    assert {variant.harm for variant in QUICK_VARIANTS if is_wrong(Judgement(variant, report))} == harms


@needs("native")
def test_table_that_loses_no_response_fails_the_audit(tmp_path):
    variant = Variant("direct", "http", "retries", "endless")
    report = run_table(variant, tmp_path, options=["--only", "request lost"])
    assert Judgement(variant, report).outcome is Outcome.MISSED


@needs_servers
@pytest.mark.slow
@pytest.mark.timeout(3_600)
def test_verdicts_of_160_variants_are_right(tmp_path):
    judgements = list(audit(FULL_VARIANTS, tmp_path))
    assert not any(map(is_wrong, judgements)), format_report(judgements)
