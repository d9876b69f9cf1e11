"""A stall is found in the records, and explains only a vacuous run or a missed timing bound."""

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.records import Pause, Records
from scenarios.records.outcome import Stall
from scenarios.records.reader import RUNNER
from scenarios.verdict.stalls import stall_threshold_ns
from scenarios.verdict.verdicts import compute_verdict
from tests.scenarios.run_dirs import (
    CHARGED_ONCE,
    CHARGED_TWICE,
    SECOND_NS,
    charged,
    stale_lock_run,
    with_delays,
    write_lines,
)

INCIDENT = load_incident("stale-lock-holder")
STALL = (RUNNER, 12, 2.5)


def judge(run_dir, timing_rules=()):
    spec = replace(INCIDENT.spec, verdict=replace(INCIDENT.spec.verdict, timing_rules=timing_rules))
    return compute_verdict(replace(INCIDENT, spec=spec), run_dir, 1.0)


@pytest.fixture
def vacuous_run(tmp_path):
    return stale_lock_run(tmp_path, CHARGED_ONCE, late=False)


def test_longest_stall_explains_a_vacuous_run(vacuous_run):
    outcome = judge(with_delays(vacuous_run, ("w2", 11, 0.3), STALL, ("w2", 16, 0.2)))
    assert (outcome.verdict, outcome.stall) == ("VACUOUS", Stall(RUNNER, 2, 2.5, explains_verdict=True))
    assert outcome.scheduling_delays_ms == {RUNNER: 2500, "w2": 300}
    assert outcome.problems() == ("the host stalled for 2.50 s at 2.0 s, which can explain this verdict",)


@pytest.mark.parametrize(
    ("at_s", "duration_s", "counts"), [(12, 0.099, False), (12, 0.1, True), (8, 1, False), (7, 2, True), (20, 3, False)]
)
def test_stall_must_be_long_enough_and_reach_the_workload(vacuous_run, at_s, duration_s, counts):
    assert judge(with_delays(vacuous_run, ("w2", at_s, duration_s))).is_explained_by_stall == counts


def test_injected_pause_is_not_a_delay(vacuous_run):
    outcome = judge(with_delays(vacuous_run, ("w1", 0, 15), ("w1", 16, 0.004)))
    assert (outcome.stall, outcome.scheduling_delays_ms["w1"]) == (None, 4)


def test_stall_does_not_explain_a_run_without_faults(vacuous_run):
    assert not judge(with_delays(vacuous_run, STALL, partial=True)).is_explained_by_stall


@pytest.mark.parametrize(
    ("covered", "done", "verdict"), [(True, True, "FAIL"), (False, True, "FAIL"), (False, False, "VACUOUS")]
)
def test_wrong_data_is_never_excused(tmp_path, covered, done, verdict):
    outcome = judge(with_delays(stale_lock_run(tmp_path, CHARGED_TWICE, late=covered), STALL, done=done))
    assert (outcome.verdict, outcome.stall.explains_verdict) == (verdict, False)


@pytest.mark.parametrize(("other_charges", "is_explained"), [([], True), ([charged("order-9", "w2")], False)])
def test_stall_explains_a_failure_only_if_all_rules_are_timing_rules(tmp_path, other_charges, is_explained):
    run_dir = with_delays(stale_lock_run(tmp_path, CHARGED_TWICE + other_charges), STALL)
    outcome = judge(run_dir, timing_rules=("duplicate_charge",))
    assert (outcome.verdict, outcome.is_explained_by_stall) == ("FAIL", is_explained)


def test_suspension_of_the_whole_run_is_not_a_manual_pause(vacuous_run):
    pause = {"step": -1, "phase": "landed", "do": "pause", "on": "hand", "ms": None}
    pauses = [pause | {"target": name, "mono_ns": at_s * SECOND_NS} for name, at_s in (("payd", 12), ("w2", 17))]
    write_lines(vacuous_run / "faults.jsonl", pauses)
    assert judge(with_delays(vacuous_run, STALL)).manual_action_log == ("pause w2",)


def test_resuming_the_whole_run_does_not_extend_an_earlier_pause(tmp_path):
    events = [("stopped", 1), ("continued", 2), ("continued", 9)]
    write_lines(tmp_path / "supervisor.jsonl", [{"mono_ns": at, "event": e, "process": "w1"} for e, at in events])
    assert Records(tmp_path).pauses("w1") == [Pause(1, 2)]


def test_slowed_run_needs_a_longer_stall():
    assert stall_threshold_ns(4) == 4 * stall_threshold_ns(1)


def test_stall_is_reported_if_the_workload_never_started(vacuous_run):
    run_dir = with_delays(vacuous_run, STALL)
    write_lines(run_dir / "phases.jsonl", [])
    assert judge(run_dir).stall.duration_s == 2.5
