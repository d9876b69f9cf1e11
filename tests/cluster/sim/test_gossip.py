"""Gossip in the simulator: the gossip rate, tuning, and the checks of a whole run."""

import json

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.gossip.machine import Gossip
from cluster.core.types import MS
from cluster.sim.debugging.blame import find_culprit_step
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.repros.repro import build_repro, decode_repro, encode_repro, replay
from cluster.sim.run import run
from cluster.sim.run_policy import uses_live_gossip_rate
from cluster.sim.scripting.script_parsing import compile_script
from cluster.sim.setup import STEPS_MAX, Setup, check_setup
from cluster.sim.stepped_run import SteppedRun
from cluster.telemetry.event_types import gossip_invariants as names
from cluster.telemetry.events import RumourLearned, SuspicionChanged, TuningChanged
from tests.cluster.sim.repros.test_repro_corpus import CORPUS
from tests.marks import slow_except
from tui.cli import run as faultline

pytestmark = pytest.mark.exhaustive

CALM = Setup(seed=3, nodes=3, fault_kinds=(), steps=1, uniform_environment=True, clients=1)
GOSSIP_BUGS = ("reuse_generation", "purge_tombstones_early", "count_stale_heartbeats", "ignore_local_pause")


def scripted(text, **changes):
    return replace(CALM, script=compile_script(text, "script", CALM.members), **changes)


def events_of(setup, kind):
    events = []
    assert run(setup, events.append).violation is None
    return [event for event in events if isinstance(event, kind)]


@pytest.mark.parametrize(
    ("setup", "is_live"),
    [
        (CALM, False),
        (scripted("at 1 put tune rumour"), False),
        (replace(CALM, injected_bugs=("pre_vote",)), False),
        (scripted("at 1 rumour tea", gossip_revision=1), False),
        (scripted("at 1 rumour tea"), True),
        (scripted("at 1 every 1s for 3s rumour tea"), True),
        (replace(CALM, schedule=("at 1 tune fanout 1",)), True),
        (replace(CALM, tuning=(("threshold", "12"),)), True),
        (replace(CALM, gossip_checks=True), True),
    ],
)
def test_gossip_rate_follows_the_setup(setup, is_live):
    assert uses_live_gossip_rate(setup) is is_live


def test_repro_without_a_gossip_revision_keeps_the_slow_rate():
    document = json.loads(encode_repro(build_repro(run(scripted("at 1 rumour tea", gossip_revision=1)))))
    del document["setup"]["gossip_revision"], document["setup_hash"]
    document["format"] = "faultline repro 4"
    assert replay(decode_repro(json.dumps(document).encode(), "old.json"))[1]


@pytest.mark.parametrize(("revision", "informed"), [(1, 0), (2, 3)])
def test_schedule_starts_a_rumour_only_since_revision_2(revision, informed):
    setup = replace(CALM, steps=1_000, schedule=("at 0.5 rumour tea",), gossip_revision=revision)
    assert len(events_of(setup, RumourLearned)) == informed


def test_repro_stores_the_initial_tuning():
    setup = scripted("at 0.5 tune fanout 1\nat 1 undo", tuning=(("interval", "50ms"),))
    repro = decode_repro(encode_repro(build_repro(run(setup))), "tuned.json")
    assert repro.setup == setup
    assert replay(repro)[1]
    assert not replay(replace(repro, setup=replace(setup, tuning=())))[1]


@pytest.mark.parametrize("tuning", [[("speed", "1")], [("fanout", "0")], [("detector", "timeout"), ("interval", "2s")]])
def test_invalid_initial_tuning_is_rejected(tuning):
    with pytest.raises(UsageError):
        check_setup(replace(CALM, tuning=tuple(tuning)))


def test_tuning_prevents_a_suspicion_until_it_is_undone():
    script = "at 1 tune acceptable-pause 2s\nat 1.5 pause n3 1s\nat 3 undo\nat 3.5 pause n2 1s"
    assert {verdict.subject for verdict in events_of(scripted(script), SuspicionChanged)} == {"n2"}


def test_restarted_paused_and_healed_nodes_keep_the_tuning():
    script = "at 0.5 crash n1 for 5s\nat 0.5 pause n2 5s\nat 1 tune threshold 12 fanout 1\nat 1.5 heal"
    simulation = SteppedRun(scripted(script))
    while not simulation.is_finished:
        simulation.advance(STEPS_MAX)
    replicas = [host.replica for host in simulation.world.hosts.values()]
    assert [(replica.detector.policy.threshold, replica.gossip.policy.fanout) for replica in replicas] == [(12, 1)] * 3


def test_undo_reverts_faults_and_tunings_newest_first():
    script = "at 0.1 slow all 1ms for 9s\nat 0.2 tune fanout 1\nat 0.3 dup all 1% for 9s\n"
    script += "".join(f"at {at} undo\n" for at in (0.4, 0.5, 0.6))
    tuned, undone = events_of(scripted(script), TuningChanged)
    assert (undone.cause, undone.tuning.fanout, undone.at_us - tuned.at_us) == ("undo", 3, 300 * MS)
    assert run(scripted(script)).rejected_lines == ()


@pytest.mark.parametrize("seed", slow_except(range(3), [0]))
def test_extreme_interval_changes_convict_nobody(seed):
    script = "at 1 tune interval 10s\nat 27 tune interval 20ms\nat 28 tune interval 10s\nat 45 undo\nat 45.5 undo"
    assert events_of(scripted(script, seed=seed, think_us=1_000 * MS), SuspicionChanged) == []


def test_only_exercised_invariants_have_checked_cases():
    def exercised(setup):
        return {name for name, cases in run(setup).gossip_cases.items() if cases}

    assert exercised(replace(CALM, steps=2_000)) == {names.MONOTONIC_VERSIONS}
    setup = scripted("at 1 crash n1 for 1s\nat 3 pause n2 1s", gossip_checks=True)
    assert exercised(setup) == {*names.GOSSIP_INVARIANTS, *names.DETECTOR_INVARIANTS}


def test_node_that_never_merges_a_peer_violates_convergence(monkeypatch):
    accepts = Gossip._should_accept
    monkeypatch.setattr(
        Gossip,
        "_should_accept",
        lambda self, node, *rest: (self.node, node) != ("n1", "n2") and accepts(self, node, *rest),
    )
    violation = run(replace(CALM, steps=500, gossip_checks=True)).violation
    assert (violation.check_name, violation.detail.nodes) == (names.CONVERGENCE, ("n1", "n2"))


@pytest.mark.parametrize("bug", GOSSIP_BUGS)
def test_repro_passes_without_its_bug(bug):
    assert run(replace(CORPUS[bug].setup, injected_bugs=(), gossip_checks=True)).violation is None


def test_blame_finds_the_restart_that_reused_the_generation():
    setup = replace(CALM, steps=1_000, injected_bugs=("reuse_generation",), schedule=("at 0.5 crash n1 for 100ms",))
    outcome = run(setup)
    assert find_culprit_step(setup, outcome.violation.check_name, outcome.at_step).step == outcome.at_step


@pytest.mark.parametrize(("bug", "fault"), [("reuse_generation", "crash"), ("ignore_local_pause", "pause")])
def test_debugger_reaches_a_violation_that_the_final_heal_causes(bug, fault):
    setup = replace(CALM, steps=1_000, injected_bugs=(bug,), schedule=(f"at 0.5 {fault} n1 for 60s",))
    outcome = run(setup)
    assert outcome.at_step > setup.steps
    assert Debugger(setup, None).execute("why violation").step == outcome.at_step


def test_sim_reports_the_seeds_that_exercised_each_invariant(capsys):
    options = ["--gossip", "--set", "Fan-Out = 2", "--faults", "none", "--steps", "3000", "--seeds", "0..1", "--json"]
    assert faultline(["sim", *options]) == 0
    report = json.loads(capsys.readouterr().out)
    assert report["unchecked"]["committed entries stay"] == "no log truncation"
    assert report["unchecked"].keys() & {names.CONVERGENCE, names.LOCAL_PAUSE, "linearizable"} == {names.LOCAL_PAUSE}
    checks = report["gossip_checks"]
    assert (checks[names.CONVERGENCE], checks[names.DELETED_KEYS], checks[names.LOCAL_PAUSE]) == (2, 2, 0)
