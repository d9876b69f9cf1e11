"""The search for decisive events and their ranking, with a function in place of the program."""

from types import SimpleNamespace

import pytest

from cluster.check.violation import UNKNOWN
from cluster.core.errors import EnvironmentFailed
from cluster.failure_story.diagnosis import Cause
from cluster.telemetry.event_types.messages import MessagesLogged
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.traffic import PHASE_RUNNING, PhaseChanged
from cluster.telemetry.events import CheckStatusChanged, FaultEnded
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from cluster.user_systems.sim.run.outcome import Finding, ProgramOutcome
from cluster.user_systems.sim.search import experiments
from cluster.user_systems.sim.search.changes import Change

STALE = Finding("linearizable", "stale", "", ("request 1",))
FAILED_US = 100


class Outcome:
    find = ProgramOutcome.find

    def __init__(self, *findings, undecided=None, cost=1):
        self.findings, self.undecided, self.cost = findings, undecided, cost


def change(number, kind="fault", *messages, control=None):
    """Return the change that undoes the event at time `number`. A setup is the set of the undone events."""
    return Change(Cause(kind, number, number, "", "", messages), lambda undone: undone | {number}, control)


def fixed_by(*numbers):
    return lambda undone: Outcome(STALE) if undone.isdisjoint(numbers) else Outcome()


def list_numbers(diagnosis):
    return [cause.number for cause in diagnosis.causes]


@pytest.fixture
def diagnose(monkeypatch):
    def run(program, *families, variants=(), cost=1, before=(), after=(), **options):
        """`before` is the record of the original run, and `after` that of each rerun."""

        def rerun(_launcher, undone, record):
            for event in after:
                record(event)
            return program(undone)

        changes = SimpleNamespace(
            setup=set(), is_exact=False, list_families=lambda: families, list_variants=lambda whole: [whole, *variants]
        )
        monkeypatch.setattr(experiments, "RunChanges", lambda *_: changes)
        monkeypatch.setattr(experiments, "run_program", rerun)
        cited = RunChecked(FAILED_US, cited=(SimpleNamespace(request_id=1),))
        recorded = [*before, cited, CheckStatusChanged(FAILED_US, STALE.check, "violated", "", 1)]
        return experiments.diagnose(None, Outcome(STALE, cost=cost), recorded, STALE, **options)

    return run


@pytest.mark.parametrize(("number", "runs"), [(0, 6), (1, 6), (3, 8), (4, 10), (7, 10), (8, 6)])
def test_decisive_event_is_found_by_bisection(diagnose, number, runs):
    diagnosis = diagnose(fixed_by(number), list(map(change, range(9))))
    assert (list_numbers(diagnosis), diagnosis.runs, diagnosis.untested) == ([number], runs, 0)


def test_event_after_the_failure_is_no_cause(diagnose):
    numbers = (FAILED_US, FAILED_US + 1)
    assert list_numbers(diagnose(fixed_by(*numbers), list(map(change, numbers)))) == [FAILED_US]


def test_failure_that_does_not_repeat_has_no_cause(diagnose):
    assert not diagnose(lambda _: Outcome(), [change(1)]).causes


@pytest.mark.parametrize(
    "rerun", [Outcome(Finding("crash", "", "")), Outcome(undecided=Finding(UNKNOWN, "", "")), None]
)
def test_change_that_leads_to_another_failure_is_no_cause(diagnose, rerun):
    def program(undone):
        if undone and rerun is None:
            raise EnvironmentFailed("the node did not start")
        return rerun if undone else Outcome(STALE)

    assert not diagnose(program, [change(1)]).causes


@pytest.mark.parametrize(("fixes", "numbers"), [((1,), [1]), ((1, 2), [])])
def test_control_must_still_fail(diagnose, fixes, numbers):
    assert list_numbers(diagnose(fixed_by(*fixes), [change(1, control=change(2).undo)])) == numbers


@pytest.mark.parametrize("last", range(4))
def test_cause_is_narrowed_to_the_last_variant_that_passes(diagnose, last):
    whole, *variants = map(change, range(4))
    assert list_numbers(diagnose(fixed_by(*range(last + 1)), [whole], variants=variants)) == [last]


@pytest.mark.parametrize(("budget", "effort", "runs", "untested"), [(2, 1, 0, 16), (3, 1, 3, 14), (3, 2, 6, 10)])
def test_families_share_the_budget(diagnose, budget, effort, runs, untested):
    cost = experiments.COST_MAX // budget
    family = list(map(change, range(8)))
    diagnosis = diagnose(lambda _: Outcome(STALE, cost=cost), family, family, cost=cost, effort=effort)
    assert (diagnosis.runs, diagnosis.untested) == (runs, untested)


def test_long_reruns_end_the_search_early(diagnose):
    diagnosis = diagnose(lambda _: Outcome(STALE, cost=experiments.COST_MAX // 2), [change(1), change(2)])
    assert (diagnosis.runs, diagnosis.runs_max, diagnosis.untested) == (2, experiments.RUNS_MAX, 1)


def test_first_event_of_each_family_ranks_before_the_faults(diagnose):
    faults = [change(1, "fault", 30), change(2, "fault", 51)]
    lost = [change(3, "lost", 30), change(4, "lost", 40)]
    overtaken = [change(5, "overtaken", 50, 51), change(6, "overtaken", 60, 61)]
    assert list_numbers(diagnose(fixed_by(*range(7)), faults, lost, overtaken)) == [5, 3, 2, 1, 6]


def record_operation(request=1, *, kind="ok", error="", began_us=10, sent_us=50, is_final=False):
    lines = [
        HistoryLine(1, each, "cas", "k", (), sent_us, "n0", error, is_final=is_final, message_id=request)
        for each in ("invoke", kind)
    ]
    sent = MessagesLogged(sent_us, (SimpleNamespace(id=request, sent_us=sent_us),))
    return [PhaseChanged(began_us, PHASE_RUNNING), sent, *lines]


@pytest.mark.parametrize(
    ("rerun", "is_cause"),
    [
        ({}, True),
        ({"kind": "info"}, False),
        ({"kind": "fail", "error": NOT_SWAPPED}, True),
        pytest.param({"sent_us": 55}, False, id="another operation"),
        pytest.param({"sent_us": 55, "began_us": 15}, True, id="slower startup"),
        pytest.param({"sent_us": 55, "is_final": True}, True, id="later final read"),
    ],
)
def test_only_the_cited_operation_must_still_complete(diagnose, rerun, is_cause):
    before = record_operation(is_final="is_final" in rerun) + record_operation(2, sent_us=70)
    assert bool(diagnose(fixed_by(1), [change(1)], before=before, after=record_operation(**rerun)).causes) == is_cause


def test_fault_that_ended_before_the_cited_operation_ranks_last(diagnose):
    recorded = [FaultEnded(49, 1, "healed", ""), FaultEnded(50, 2, "healed", ""), *record_operation()]
    assert list_numbers(diagnose(fixed_by(1, 2), [change(1), change(2)], before=recorded, after=recorded)) == [2, 1]


def test_change_is_not_tried_without_a_budget_for_its_control(diagnose):
    family = [change(1), change(2, control=change(3).undo)]
    assert diagnose(fixed_by(2), family, cost=experiments.COST_MAX // 3).untested == 1


def test_only_an_undecided_run_is_explained_without_experiments():
    findings = (STALE, Finding(UNKNOWN, "", "hung", ("stack",)))
    assert [experiments.skip_experiments(finding).unknown for finding in findings] == [(), ("hung", "stack")]


def test_change_that_prevents_the_start_does_not_hide_a_cause_in_its_batch(diagnose):
    def program(undone):
        if 2 in undone:
            raise EnvironmentFailed("the node did not start")
        return fixed_by(3)(undone)

    assert list_numbers(diagnose(program, list(map(change, range(4))))) == [3]


def test_spare_rerun_goes_to_the_larger_family(diagnose):
    small, large = list(map(change, (1, 2))), list(map(change, (3, 4, 5)))
    assert list_numbers(diagnose(fixed_by(2, 4), small, large, cost=experiments.COST_MAX // 4)) == [4]
