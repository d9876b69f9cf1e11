"""A safeguard that the user turns off in the debugger is not checked, but every other check still applies."""

import pytest
from msgspec.structs import replace

from cluster.sim.debugging.debugger import Debugger
from cluster.sim.scripting.script_parsing import compile_script
from cluster.sim.setup import Setup
from tui.cli import run

pytestmark = pytest.mark.exhaustive

CASES = [("pre_vote", "at 0.5 isolate follower for 1s"), ("check_quorum", "at 0.5 isolate leader for 1500ms")]


def turn_off(setting, script, write=lambda name, data: None, bugs=()):
    setup = Setup(seed=4, nodes=3, steps=1, schedule=(), uniform_environment=True, injected_bugs=bugs)
    debugger = Debugger(replace(setup, script=compile_script(script, "script", setup.members)), write)
    debugger.execute("to 100ms" if bugs else "to 400ms")  # the bug ends the run at its first election
    debugger.execute(f"set {setting} off")
    return debugger


def answer(debugger, command):
    return "\n".join(debugger.execute(command).text)


@pytest.mark.parametrize(("setting", "script"), CASES)
def test_branch_without_a_safeguard_passes(setting, script, tmp_path):
    repro = tmp_path / "b.json"
    debugger = turn_off(setting, script, lambda name, data: repro.write_bytes(data))
    debugger.execute("to end")
    assert debugger.run.violation is None
    debugger.execute("save b.json")
    assert run(["sim", "--repro", str(repro)]) == 0


def test_other_checks_still_fail_without_a_safeguard():
    debugger = turn_off("pre_vote", "at 0.5 isolate follower for 1s\nat 1.4 expect leader for 1s")
    assert "'expectations' violated" in answer(debugger, "to end")


def test_injected_bug_stays_a_violation():
    debugger = turn_off(*CASES[0], bugs=("pre_vote",))
    assert "'pre-vote quorum' violated" in answer(debugger, "to end")
