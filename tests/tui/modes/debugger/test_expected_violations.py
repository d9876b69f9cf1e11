"""The check of a setting that the user turned off fails as expected, and never hides another violation."""

import pytest
from msgspec.structs import replace

from cluster.debugger.diagrams.diagram_rows import is_violation_row
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.scripting.script_parsing import compile_script
from cluster.sim.setup import Setup
from tests.tui.builders import ui_state
from tui.cli import run
from tui.modes.debugger.panes import cluster_state, diagram, message, narrator, why
from tui.modes.debugger.run import build_branch
from tui.modes.debugger.state import DebuggerState
from tui.modes.debugger.view import DebugView
from tui.widgets.drawing.spans import text_of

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
def test_commands_call_the_violation_expected(setting, script, tmp_path, capsys):
    repro = tmp_path / "b.json"
    debugger = turn_off(setting, script, lambda name, data: repro.write_bytes(data))
    for command in ("to violation", "why", "why violation", "to end", "compare", "save b.json"):
        text = answer(debugger, command)
        assert f"expected with {setting} off: " in text, command
        assert "violate" not in text, command
    assert answer(debugger, "why violation").startswith(f"This is expected, because you turned {setting} off: ")

    assert run(["sim", "--repro", str(repro)]) == 1
    assert f"This is expected, because a debugger change turned {setting} off." in capsys.readouterr().out


@pytest.mark.parametrize(("setting", "script"), CASES)
@pytest.mark.parametrize("pane", [cluster_state, diagram, message, narrator, why])
def test_panes_call_the_violation_expected(setting, script, pane):
    debugger = turn_off(setting, script)
    debugger.run.finish()
    branch = replace(build_branch(debugger.run), name="a")
    row = next(index for index, each in enumerate(branch.rows) if is_violation_row(each))
    ui = ui_state(screen="timeline").with_mode_fields(DebuggerState, row=row)
    text = text_of(pane.rows(DebugView(branches=(branch,)), ui, 78, 12))
    assert "expected" in text
    assert "violat" not in text
    assert "✖" not in text


def test_expected_violation_does_not_hide_a_later_one():
    debugger = turn_off("pre_vote", "at 0.5 isolate follower for 1s\nat 1.4 expect leader for 1s")
    assert "expected with pre_vote off" in answer(debugger, "to violation")
    assert "'expectations' violated" in answer(debugger, "to end")
    assert debugger.execute("compare").conclusion.startswith("only branch b violates 'expectations'")
    branch = build_branch(debugger.run)
    ((summary, style),) = cluster_state.render_violation(branch, branch.step_count)
    assert (summary.startswith("✖ 'expectations' violated"), style) == (True, "bad")


def test_injected_bug_stays_a_violation():
    debugger = turn_off(*CASES[0], bugs=("pre_vote",))
    assert "'pre-vote quorum' violated" in answer(debugger, "to end")
