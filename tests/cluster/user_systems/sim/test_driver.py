"""Simulated runs of a program: their setups, verdicts, faults, scripts and overrides."""

import pytest
from msgspec.structs import replace

from cluster.check.violation import UNKNOWN
from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND
from cluster.failure_story.diagnosis import HANG
from cluster.sim.repros.flight_recorder import decompress_recording
from cluster.telemetry.event_types.messages import MessagesLogged
from cluster.telemetry.event_types.traffic import StderrLine, StderrLogged
from cluster.telemetry.events import ProcessChanged
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import FAULT_KINDS, build_plan, choose_setup
from cluster.user_systems.sim.repros.repro import encode_recording
from cluster.user_systems.sim.run.outcome import Finding, Output
from cluster.user_systems.sim.search import candidates, determinism, shrink
from cluster.user_systems.sim.search.sweep import open_program, sweep_program
from cluster.user_systems.sim.search.totals import ProgramTotals
from cluster.user_systems.sim.setup import MessageOverride, check_setup, parse_commands
from cluster.user_systems.targets import MessageNodes
from tests.cluster.user_systems.sim import planted_node
from tests.cluster.user_systems.sim.programs import PYTHON

pytestmark = pytest.mark.exhaustive

NODES = ("n0", "n1")


def make_plan(workload="g-counter", script="", nodes=NODES, **options):
    lines = parse_commands(script, "script", nodes, workload) if script else []
    defaults = {"rate": 20, "duration_us": 2 * SECOND, "faults": "none", "varies_latency": False}
    return build_plan(UserNodeOptions(command=(), workload=workload), nodes, 4, script=lines, **defaults | options)


def open_planted(defect=""):
    return open_program([PYTHON, planted_node.__file__, defect])


@pytest.fixture(scope="module")
def correct():
    with open_planted() as program:
        yield program.launcher


def list_records(events):
    return {each.id: each for event in events if isinstance(event, MessagesLogged) for each in event.records}


def test_seeds_choose_different_valid_setups():
    plan = make_plan(
        nodes=("n0", "n1", "n2", "n3", "n4"), rate=None, duration_us=None, faults="all", varies_latency=True
    )
    setups = [choose_setup(plan, seed) for seed in range(20)]
    for setup in setups:
        check_setup(setup)
    assert {line.split()[2] for setup in setups for line in setup.faults} == {*FAULT_KINDS, "isolate"}
    assert len({setup.options.latency_us for setup in setups}) > 3
    assert {setup.stalls_threads for setup in setups} == {False, True}
    assert choose_setup(plan, 7) == setups[7]


def test_default_faults_neither_crash_nodes_nor_pause_those_that_must_be_available():
    assert make_plan(faults=None).fault_kinds == ("partition", "latency", "loss", "pause")
    available = build_plan(UserNodeOptions(command=(), availability=1.0), NODES, 4)
    assert available.fault_kinds == ("partition", "latency", "loss")


def test_listening_does_not_change_a_run(correct):
    setup = choose_setup(make_plan(faults="partition,loss", varies_latency=True), 0)
    events = []
    outcome = run_program(correct, setup, events.append)
    assert (outcome.verdict, outcome.dropped > 0) == ("pass", True)
    assert run_program(correct, setup) == outcome
    assert len(list_records(events)) == outcome.messages
    assert run_program(correct, replace(setup, seed=1)).trace_hash != outcome.trace_hash


def test_override_changes_nothing_before_its_message(correct):
    setup = choose_setup(make_plan(), 0)
    runs = [[], [], []]
    run_program(correct, setup, runs[0].append)
    original = list_records(runs[0])
    target = [each for each in original.values() if each.type == "update"][5]
    for events, delay_us in zip(runs[1:], (None, 70 * MS), strict=True):
        run_program(correct, replace(setup, overrides=(MessageOverride(target.id, delay_us),)), events.append)
        assert all(list_records(events)[number] == original[number] for number in range(1, target.id))
    assert (list_records(runs[1])[target.id].state, list_records(runs[1])[target.id].reason) == ("dropped", "manual")
    assert list_records(runs[2])[target.id].changed_us == target.changed_us + 70 * MS


def test_script_pauses_and_restarts_a_node_that_keeps_its_data(correct):
    script = """
        at 0.1 pause n0 for 300ms
        at 0.2 expect n0 paused for 100ms
        at 0.5 crash n1
        at 0.6 expect n1 up within 100ms
        at 1 restart n1
        at 1.5 restart n1
    """
    events = []
    outputs = []
    outcome = run_program(correct, choose_setup(make_plan(script=script), 0), events.append, outputs)
    assert [each.overall.outcome for each in outcome.script_results] == [
        "done",
        "met",
        "done",
        "missed",
        "done",
        "rejected",
    ]
    assert outcome.find(("expectations", ""))
    assert not [each for each in outputs if each.node == "n0" and 102 * MS < each.at_us < 400 * MS]
    states = [event.state for event in events if isinstance(event, ProcessChanged) and event.node == "n1"]
    assert states == ["starting", "up", "down", "starting", "up"]
    stderr = [line.text for event in events if isinstance(event, StderrLogged) for line in event.lines]
    assert stderr == [
        "n0 found []",
        "[disk] create started",
        "n1 found []",
        "[disk] create started",
        "n1 found ['started']",
        "[disk] truncate started",
    ]


def test_partition_that_drops_nothing_is_vacuous(correct):
    outcome = run_program(correct, choose_setup(make_plan(script="at 0.01 partition n0 | n1 for 10ms"), 0))
    assert (outcome.verdict, outcome.reason) == ("vacuous", "partition #1 dropped no message between nodes")


def test_commands_that_need_a_real_lab_are_rejected_by_name():
    with pytest.raises(UsageError, match=r"script:2:1: freeze cannot be simulated with a program"):
        make_plan(script="at 1 heal\nat 2 freeze")


def test_uncaught_exception_is_a_protocol_violation_of_its_own_kind():
    with open_planted("crash") as program:
        outcome = run_program(program.launcher, choose_setup(make_plan(), 0))
    assert [finding.kind for finding in outcome.findings] == [("protocol", "crash KeyError")]


def test_message_storm_stops_the_run_without_a_violation(monkeypatch):
    monkeypatch.setattr("cluster.user_systems.sim.messages.run._MESSAGES_PER_NODE_S_MAX", 5)
    with open_planted("storm") as program:
        outcome = run_program(program.launcher, choose_setup(make_plan(rate=2), 0))
    assert (outcome.verdict, outcome.findings) == ("unknown", ())
    assert outcome.reason.startswith("message loop: ")
    assert outcome.reason.endswith("mostly update")


def test_surge_with_thread_stalls_is_reported_as_the_loop_that_it_is_without_them(monkeypatch):
    monkeypatch.setattr("cluster.user_systems.sim.messages.run._MESSAGES_PER_NODE_S_MAX", 5)
    monkeypatch.setattr("cluster.user_systems.sim.search.sweep._SURGE_MESSAGES_PER_NODE_S", 10)
    plan = make_plan(rate=2)
    seed = next(seed for seed in range(20) if choose_setup(plan, seed).stalls_threads)
    with open_planted("storm") as program:
        (group,) = sweep_program(program, plan, range(seed, seed + 1)).groups.values()
    assert (group.finding.code, group.smallest.setup.stalls_threads) == ("loop", False)


def test_shrinking_keeps_a_fault_without_which_the_run_has_more_messages(monkeypatch):
    monkeypatch.setattr(shrink, "RUNS_MAX", 1)
    plan = make_plan(script="at 0.5 expect leader within 100ms", duration_us=SECOND)
    setup = replace(choose_setup(plan, 0), stalls_threads=False, faults=("at 0 pause all for 1s",))
    with open_planted() as program:
        failing = run_program(program.launcher, setup)
        without = run_program(program.launcher, replace(setup, faults=()))
        best = shrink.shrink(program.launcher, failing, failing.findings[0].kind, lambda _: None).best
    assert without.find(failing.findings[0].kind)
    assert best.messages <= failing.messages < without.messages


def test_kinds_of_failure_keep_the_order_of_the_findings(correct):
    outcome = run_program(correct, choose_setup(make_plan(duration_us=MS), 0))
    cause, effect = Finding("log matching", "", ""), Finding("linearizable", "", "")
    totals = ProgramTotals()
    for findings in ((effect,), (cause, effect)):
        totals.add(replace(outcome, verdict="violation", findings=findings))
    assert list(totals.groups) == [cause.kind, effect.kind]


@pytest.mark.parametrize(
    ("undecided", "is_kept"), [(None, True), (Finding(UNKNOWN, HANG, "n0 hangs"), False)], ids=["ends", "hangs"]
)
def test_failing_candidate_is_kept_unless_it_hangs(undecided, is_kept, correct, monkeypatch):
    lost = Finding("g-counter", "lost", "")
    failing = replace(run_program(correct, choose_setup(make_plan(duration_us=SECOND), 0)), findings=(lost,))

    def run_candidate(launcher, setup, watch):
        return replace(failing, setup=setup, started=setup.operations, undecided=undecided)

    monkeypatch.setattr(candidates, "run_program", run_candidate)
    best = shrink.shrink(correct, failing, lost.kind, lambda _: None).best
    assert best.undecided is None
    assert (len(best.started) < len(failing.started)) == is_kept


@pytest.mark.parametrize("was_lost", [True, False])
@pytest.mark.parametrize("is_lost", [True, False])
def test_shrinking_does_not_exchange_a_lost_write_and_a_stale_read(was_lost, is_lost, correct, monkeypatch):
    missed = Finding("acked", "", "")
    failing = run_program(correct, choose_setup(make_plan(duration_us=SECOND), 0))
    failing = replace(failing, findings=(missed,), has_lost_write=was_lost)

    def run_candidate(launcher, setup, watch):
        return replace(failing, setup=setup, started=setup.operations, has_lost_write=is_lost)

    monkeypatch.setattr(candidates, "run_program", run_candidate)
    best = shrink.shrink(correct, failing, missed.kind, lambda _: None).best
    assert best.has_lost_write == was_lost
    assert (len(best.started) < len(failing.started)) == (was_lost == is_lost)


def test_candidate_that_was_stopped_for_its_length_is_not_kept(monkeypatch):
    with open_planted("crash") as program:
        failing = run_program(program.launcher, choose_setup(make_plan(faults="none"), 0))
        # Every candidate is stopped halfway, which is after the crash.
        monkeypatch.setattr(shrink, "_EXTRA_TURNS_MAX", -3 * failing.turns // 2)
        monkeypatch.setattr(shrink, "RUNS_MAX", 3)
        best = shrink.shrink(program.launcher, failing, failing.findings[0].kind, lambda _: None).best
        assert run_program(program.launcher, best.setup) == best


@pytest.mark.parametrize(
    ("defect", "plan", "needs"),
    [
        ("race", make_plan("unique-ids", nodes=("n0",), rate=100, duration_us=SECOND), "thread stalls"),
        ("reordering", make_plan(faults="latency"), "a fault"),
    ],
)
def test_planted_bug_is_found_and_shrunk(defect, plan, needs, tmp_path):
    with open_planted(defect) as program:
        (group,) = sweep_program(program, plan, range(40), stop_after=1, out=tmp_path).groups.values()
    setup = group.smallest.setup
    assert len(setup.operations) <= 4
    assert setup.stalls_threads if needs == "thread stalls" else len(setup.faults) == 1
    assert ("thread-switch" if needs == "thread stalls" else "fault") in [each.kind for each in group.diagnosis.causes]
    with open_planted() as program:
        assert not run_program(program.launcher, setup).findings


@pytest.mark.parametrize(
    ("first", "second", "cause"),
    [
        ([b'{"a":[1,2]}'], [b'{"a":[2,1]}'], "iteration over a set"),
        ([b'{"a":1,"msg_id":1}', b'{"a":2,"msg_id":2}'], [b'{"a":2,"msg_id":1}', b'{"a":1,"msg_id":2}'], "iteration"),
        ([b'{"a":1}'], [b'{"a":2}'], "a value from outside"),
        ([b'{"a":1}'], [], "a value from outside"),
    ],
)
def test_divergence_names_the_first_difference_and_its_likely_cause(first, second, cause):
    runs = [
        [Output(1, "n0", b"same"), *(Output(2 * SECOND, "n1", line) for line in lines)] for lines in (first, second)
    ]
    divergence = determinism._describe(5, *runs, MessageNodes())
    assert (divergence.node, divergence.at_s) == ("n1", 2.0)
    assert divergence.first == f"n1 at 2.000000 s: {first[0].decode()}"
    assert divergence.cause.startswith(cause)


def test_large_recording_keeps_its_newest_stderr(monkeypatch):
    monkeypatch.setattr("cluster.user_systems.sim.repros.repro.RECORDING_BYTES_MAX", 15_000)
    events = [StderrLogged(at, (StderrLine(at, "n0", f"line {at}." + "x" * 300),)) for at in range(100)]
    frames = decompress_recording(encode_recording(events), "repro")
    assert b"line 99." in frames
    assert b"line 0." not in frames
