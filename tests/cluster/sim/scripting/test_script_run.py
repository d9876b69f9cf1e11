"""Fault scripts in the simulator: execution, expectations, unsupported commands and repros."""

import json
from pathlib import Path

import msgspec
import pytest

from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.sim.repros.repro import build_repro, decode_repro, encode_repro, replay
from cluster.sim.run import Outcome, run
from cluster.sim.scripting.script_parsing import compile_script
from cluster.sim.setup import Setup
from cluster.sim.sweep.engines import process_pool_engine
from cluster.sim.sweep.seeds import sweep
from tests.marks import slow_except
from tui.cli import run as faultline

pytestmark = pytest.mark.exhaustive

_ALL_UP = "expect n1,n2,n3,n4,n5 up within 1s: after 1.0 s n1,n3,n4,n5 are up, n2 is paused"
CALM = Setup(seed=3, fault_kinds=(), steps=1, uniform_environment=True)


def run_script(text: str, setup: Setup = CALM) -> Outcome:
    return run(msgspec.structs.replace(setup, script=compile_script(text, "drill", setup.members)))


def test_every_line_runs_and_the_run_continues_afterwards() -> None:
    outcome = run_script("at 1 crash leader\nat 3 restart all\nat 9 cut leader | rest for 1s")
    done = outcome.exercised
    assert (outcome.violation, outcome.rejected_lines) == (None, ())
    assert (done.crashes, done.cuts) == (1, 1)
    assert done.leader_changes >= 3
    assert 12 * SECOND < outcome.virtual_us < 16 * SECOND


def test_restart_heal_and_undo_end_scripted_faults() -> None:
    """If the faults stayed active, no leader could be elected for at least 30 s."""
    crashed = "at 1 crash n1,n2,n3\nat 2 restart all\nat 2 expect leader within 2s"
    paused = "at 1 pause n1,n2,n3 30s\nat 2 heal n1\nat 2 expect leader within 2s"
    undone = "at 1 isolate all for 30s\nat 2 undo\nat 2 expect writes within 2s"
    assert [run_script(text).violation for text in (crashed, paused, undone)] == [None] * 3


def test_resume_ends_the_pause_of_one_node() -> None:
    outcome = run_script(
        "at 1 pause n1,n2 30s\nat 2 resume n1\nat 2 expect n1 up within 1s\nat 2 expect n2 paused for 1s"
    )
    assert (outcome.violation, outcome.rejected_lines) == (None, ())
    assert len(run_script("at 1 resume n1").rejected_lines) == 1


def test_aliases_give_the_same_trace_as_released_verbs() -> None:
    standard = run_script(
        "at 1 partition leader | rest for 1s\nat 2 latency all 5ms for 1s\nat 2 kill n2\nat 3 start n2\nat 3 rumor x"
    )
    released = run_script(
        "at 1 cut leader | rest for 1s\nat 2 slow all 5ms for 1s\nat 2 crash n2\nat 3 restart n2\nat 3 rumour x"
    )
    assert standard.trace_hash == released.trace_hash


def test_put_waits_for_a_new_leader_and_times_out_without_a_quorum() -> None:
    assert (
        run_script(
            "at 1 crash leader for 2s\nat 1 put colour dark blue\nat 2 get colour lease\nat 2 rumour the tea is ready"
        ).rejected_lines
        == ()
    )
    lonely = run_script("at 1 crash n1,n2,n3 for 9s\nat 2 put colour blue")
    assert lonely.rejected_lines == ("at 2.000000 put colour blue: no response within 4 s",)


def test_repeated_command_resolves_roles_each_time() -> None:
    outcome = run_script("every 2s crash leader 500ms")
    assert outcome.exercised.crashes == 5  # at 0, 2, 4, 6 and 8 of ten seconds
    assert outcome.exercised.leader_changes >= 5


@pytest.mark.parametrize(
    ("text", "evidence"),
    [
        (
            "at 1 crash leader\nat 1 expect leader within 50ms",
            "expect leader within 50ms: after 50 ms there is no leader",
        ),
        ("at 1 expect leader for 3s\nat 2 pause leader 1s", "expect leader for 3s: after 1.0 s there is no leader"),
        (
            "at 1 cut ring\nat 1 crash n1,n2,n3\nat 2 expect writes within 1s",
            "expect writes within 1s: after 1.0 s no write was acknowledged",
        ),
        (
            "at 1 expect n2 suspected within 1s",
            "expect n2 suspected within 1s: after 1.0 s n2 is suspected by 0 of 4 other nodes",
        ),
        (  # only the isolated n2 suspects n3
            "at 1 isolate n2 for 5s\nat 3 expect n3 suspected within 1s",
            "expect n3 suspected within 1s: after 1.0 s n3 is suspected by 1 of 4 other nodes",
        ),
        ("at 1 pause n2 5s\nat 2 expect all up within 1s", _ALL_UP),
        ("at 1 expect n2 down within 1s", "expect n2 down within 1s: after 1.0 s n2 is up"),
    ],
)
def test_failed_expectation_is_a_violation_with_evidence(text: str, evidence: str) -> None:
    violation = run_script(text).violation
    assert violation is not None
    assert (violation.check_name, violation.evidence) == ("expectations", evidence)


def test_met_expectations_pass() -> None:
    outcome = run_script(
        "at 1 crash leader for 2s\nat 1 expect no leader within 10ms\n"
        "at 1 expect leader within 2s\nat 4 expect writes for 3s"
    )
    assert outcome.violation is None


def test_paused_node_is_suspected_until_it_resumes() -> None:
    text = "at 1 pause n2 3s\nat 1 expect n2 suspected within 1s\nat 5 expect n2 suspected within 1s"
    violation = run_script(text).violation
    assert violation is not None
    assert violation.at_us > 5 * SECOND, "the first expectation is met, the second is not"


def test_expectations_do_not_change_the_run() -> None:
    script = "at 1 crash leader for 1s\nat 2 slow all 20ms for 3s"
    alone, watched = run_script(script), run_script(f"{script}\nat 5 expect leader within 1s")
    assert (alone.exercised, alone.messages) == (watched.exercised, watched.messages)


def test_repro_contains_the_script() -> None:
    outcome = run_script("at 1 crash leader\nat 1 expect leader within 50ms")
    repro = decode_repro(encode_repro(build_repro(outcome)), "file")
    assert repro.setup.script == ("at 1.000000 crash leader", "at 1.000000 expect leader within 50ms")
    assert replay(repro)[1]


@pytest.mark.parametrize("last_seed", slow_except([2, 5], [5]))
def test_scripted_sweep_is_independent_of_the_process_count(last_seed: int) -> None:
    setup = msgspec.structs.replace(
        CALM, script=compile_script("at 1 crash leader for 1s\nat 2 heal #9", "drill", CALM.members)
    )
    alone, together = sweep(setup, 0, last_seed), sweep(setup, 0, last_seed, process_pool_engine(2))
    assert alone.trace_hash == together.trace_hash
    assert alone.rejected_lines == together.rejected_lines
    assert any(reason.startswith("at 2.000000 heal 9: ") for reason in alone.rejected_lines)


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("every 1s freeze", "freeze cannot be simulated: only a live lab can be frozen"),
        ("at 2 reset", "reset cannot be simulated: it needs a live lab"),
        ("at 2 add n6", "a simulation cannot create nodes: increase --nodes to include n6"),
    ],
)
def test_unsupported_command_is_rejected_with_line_and_reason(line: str, said: str) -> None:
    with pytest.raises(UsageError) as refused:
        compile_script(f"at 1 crash leader\n\n{line}  # a note\n", "drill.txt", CALM.members)
    assert str(refused.value) == f"drill.txt:3:1: {said}"


def test_sim_command_runs_a_script_and_replays_its_repro(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    script = tmp_path / "drill.txt"
    script.write_text("at 1 crash leader\nat 1 expect leader within 50ms\n", encoding="utf-16")
    assert faultline(["sim", "--seeds", "4", "--script", str(script), "--out", str(tmp_path), "--json"]) == 1
    report = json.loads(capsys.readouterr().out)
    assert report["violations"][0]["monitor"] == "expectations"
    assert report["violations"][0]["evidence"].startswith("expect leader within 50ms: ")
    assert faultline(["sim", "--repro", report["violations"][0]["repro"], "--json"]) == 1
    assert json.loads(capsys.readouterr().out)["same"] is True
    script.write_text("at 1 heal #9")
    assert faultline(["sim", "--seeds", "0..1", "--script", str(script)]) == 3
    assert "line 1: at 1 heal 9: fault #9 is not active" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("fault", "statement", "outcome"),
    [
        ("crash follower", "followers up", "missed"),
        ("pause follower", "followers not paused", "missed"),
        ("crash n1-n5", "followers down", "met"),
        ("crash leader", "followers up", "met"),
        ("pause leader", "followers up", "met"),
    ],
)
def test_expectation_counts_the_nodes_that_stopped_as_followers(fault: str, statement: str, outcome: str) -> None:
    lines = run_script(f"at 1 {fault} for 1s\nat 1.6 expect {statement} within 100ms").lines
    assert lines[1].overall.outcome == outcome
