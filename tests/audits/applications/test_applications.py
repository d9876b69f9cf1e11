"""`faultline app` and `sim` pass the correct variants and no broken one, and planted errors fail the audit."""

import pytest

from tests.audits.applications.audit import (
    ERRORS,
    Judgement,
    Outcome,
    Settings,
    format_report,
    judge,
    list_runs,
    run_faultline,
)
from tests.audits.applications.commands import Command
from tests.audits.applications.files import CHECK, write_files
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
FULL_VARIANTS = list_variants()[:160]
SETTINGS = Settings(time_to_recover_s=40, seeds="0")
needs_servers = needs("native", "postgres", "redis-server")


def list_quick_runs():
    """Run each variant with its trigger alone, through `app` or `sim` by turns, and two cheap ones with every fault."""
    runs = []
    for number, variant in enumerate(QUICK_VARIANTS):
        has_script = number % 2 and Command.SCRIPT.suits(variant)
        runs.append((variant, Command.SCRIPT if has_script else Command.CELL))
    runs.append((Variant("direct", "http", "retries-with-key", "endless"), Command.TABLE))
    runs.append((Variant("queue", "http", "gives-up", "endless"), Command.RANDOM))
    return runs


def is_wrong(judgement):
    """An outage may stay undecided, as when the driver gives up. Corrupt data always fail a check."""
    if judgement.outcome is Outcome.UNDECIDED:
        return judgement.variant.harm is Harm.DATA
    return judgement.outcome in ERRORS


def build_report(verdict, *results, failed_checks=()):
    cell = {"shapes": ["POST /charge"], "fault": "response lost", "failed_checks": failed_checks}
    return {"verdict": verdict, "cells": [cell | {"result": result} for result in results]}


def build_sweep(failed_check):
    return {"verdict": "violated", "violations": [{"monitor": failed_check}]}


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
    "passes every seed": ({"verdict": "good"}, {Harm.DATA, Harm.OUTAGE}),
    "decides no seed": ({"verdict": "unknown", "unknowns": [{"seed": 0}]}, {Harm.NONE, Harm.DATA}),
    "blames the data in every seed": (build_sweep(CHECK), {Harm.NONE, Harm.OUTAGE}),
    "blames a crash in every seed": (build_sweep("no crashes"), set(Harm)),
    "sees a recovery in no seed": (build_sweep("recovery"), {Harm.NONE, Harm.DATA}),
}


@pytest.mark.parametrize("variants", [QUICK_VARIANTS, FULL_VARIANTS], ids=["quick", "full"])
def test_variants_have_every_value_and_a_third_are_correct(variants):
    shapes, stores, reactions, drivers = map(set, zip(*variants, strict=True))
    assert (shapes, stores, reactions, drivers) == (set(SHAPES), set(STORES), set(REACTIONS), set(DRIVERS))
    correct = [variant for variant in variants if variant.harm is Harm.NONE]
    assert 1 / 3 <= len(correct) / len(variants) <= 2 / 3


@needs_servers
@pytest.mark.parametrize(("variant", "command"), list_quick_runs(), ids=str)
def test_verdict_is_right(variant, command, tmp_path):
    judgement = judge(variant, command, tmp_path, SETTINGS)
    assert not is_wrong(judgement), str(judgement)


@pytest.mark.parametrize("name", PLANTED)
def test_planted_error_fails_the_audit(name):
    report, harms = PLANTED[name]
    judgements = [Judgement(variant, Command.TABLE, report) for variant in QUICK_VARIANTS]
    assert {each.variant.harm for each in judgements if is_wrong(each)} == harms


@needs("native")
def test_table_that_loses_no_response_fails_the_audit(tmp_path):
    variant = Variant("direct", "http", "retries", "endless")
    path = write_files(variant, tmp_path)
    report = run_faultline(["app", path.name, "--only", "request lost"], tmp_path)
    assert Judgement(variant, Command.TABLE, report).outcome is Outcome.MISSED


@needs_servers
@pytest.mark.slow
@pytest.mark.timeout(7_200)
def test_verdicts_of_160_variants_are_right(tmp_path):
    judgements = [judge(variant, command, tmp_path, SETTINGS) for variant, command in list_runs(FULL_VARIANTS)]
    assert not any(map(is_wrong, judgements)), format_report(judgements)
