"""Debugger keys: navigation, causes and effects, commands and branches."""

import asyncio
from collections.abc import Coroutine, Iterator
from functools import cache
from typing import Any

import pytest

from cluster.debugger.diagrams.diagram_rows import EXTERNAL_EVENT, FOLD, LOCAL_EVENT, LOSS
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.setup import Setup
from cluster.telemetry.view import EMPTY
from tests.cluster.debugger.test_servers import LOGS, open_run
from tests.tui.builders import MODES, build_context, ui_state
from tests.tui.debug_runs import new_debug_run
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.debugger.panes import branch_alignment, narrator, selection
from tui.modes.debugger.panes.narrator import explain_row
from tui.modes.debugger.run import DebugRun
from tui.modes.debugger.screen import DebuggerScreen
from tui.modes.debugger.view import DebugView
from tui.shell.action import Action
from tui.shell.input.keyboard import Keyboard
from tui.shell.store import Store

pytestmark = pytest.mark.exhaustive


class Driver:
    """Sends keys to a debugger controller, and acts as its dashboard. Background tasks run synchronously."""

    def __init__(self, run: DebugRun | None = None, mode: type[DebuggerMode] = DebuggerMode) -> None:
        self.run = run or new_debug_run()
        self.store = Store(EMPTY, ui_state(screen="timeline", has_lab=False))
        self.notices: list[str] = []
        self.expanded_folds: list[str] = []
        context = build_context(self.store, self, mode(self.run))
        self.keyboard = Keyboard(context)
        context.controller_for_class(DebuggerMode).enter()

    def press(self, *keys: str) -> None:
        for key in keys:
            self.keyboard.press(key, key if len(key) == 1 else " " if key == "space" else "")
            if notice := selection.debugger_state(self.store.ui).notice:
                self.notices.append(notice)

    def type(self, text: str) -> None:
        self.press(*("space" if character == " " else character for character in text), "enter")

    @property
    def row(self) -> selection.DiagramRow:
        row = selection.selected_row(self.store.mode_view(DebugView), self.store.ui)
        assert row is not None
        return row

    @property
    def step(self) -> int:
        return selection.selected_step(self.store.mode_view(DebugView), self.store.ui)

    # ---- Dashboard protocol

    def show_toast(self, text: str, *, bad: bool = False) -> None:
        self.notices.append(text)

    def run_in_background(self, task: Coroutine[Any, Any, None], name: str) -> None:
        if name == "animation":  # it would play in real time
            task.close()
        else:
            asyncio.run(task)  # type: ignore[arg-type]

    def request_frame(self) -> None:
        pass

    def open(self, what: str, *arguments: object) -> None:
        self.expanded_folds.append(what)

    def copy(self, what: str) -> None:
        self.expanded_folds.append(what)

    def request_quit(self) -> None:
        self.expanded_folds.append("leave")

    def pane_count(self) -> int:
        return len(DebuggerScreen.PANES)

    def focused_pane(self) -> str:
        return DebuggerScreen.PANES[(self.store.ui.pane - 1) % self.pane_count()].name


@cache
def _shared_run() -> DebugRun:
    return new_debug_run()


@pytest.fixture
def driver() -> Iterator[Driver]:
    """Yield a driver with fresh UI state. The simulation is reused until a test creates a branch."""
    run = _shared_run()
    yield Driver(run)
    run.clear_output()
    if len(run.view.branches) > 1:
        _shared_run.cache_clear()


def leader_of(driver: Driver) -> str:
    turn = selection.main_turn(driver.row, 0)
    role = turn.change("role") if turn is not None else None
    return turn.node if turn is not None and role is not None and role.after == "leader" else ""


def test_keys_jump_between_elections_and_along_causes(driver: Driver) -> None:
    driver.press("n")  # from the start of the run, the next match is the first election
    assert leader_of(driver) == "n1"
    driver.press("n", "n")
    assert leader_of(driver) == "n4"
    steps = [driver.step]
    while not driver.notices:
        driver.press("c")
        steps.append(driver.step)
    assert steps[:-1] == sorted(steps[:-1], reverse=True)
    assert len(steps) > 5
    assert driver.notices[0].startswith("no earlier cause")


def test_cause_of_vote_is_its_request(driver: Driver) -> None:
    driver.press("n", "n", "n")
    won = selection.main_turn(
        driver.row, selection.selected_message(driver.store.mode_view(DebugView), driver.store.ui)
    )
    assert won is not None
    driver.press("c")
    request = selection.main_turn(
        driver.row, selection.selected_message(driver.store.mode_view(DebugView), driver.store.ui)
    )
    assert request is not None
    assert (request.node, request.input_kind, request.sender) == (won.sender, "RequestVote", won.node)


def test_effect_key_jumps_to_first_effect(driver: Driver) -> None:
    driver.press("n", "e")
    assert {turn.input_kind for turn in driver.row.turns} == {"AppendEntries"}


def test_effect_of_partition_is_the_next_election(driver: Driver) -> None:
    driver.press("n", "n")
    assert driver.row.kind == EXTERNAL_EVENT
    driver.press("e")
    assert (driver.row.kind, driver.row.turns[0].node) == (LOCAL_EVENT, "n4")


def test_effect_key_on_fold_shows_notice(driver: Driver) -> None:
    driver.press("home", "down", "e")
    assert driver.row.kind == FOLD
    assert "enter to expand it, select a message, then press e" in driver.notices[-1]


def test_dropping_vote_creates_branch_and_undo_leaves_it(driver: Driver) -> None:
    driver.press("n")
    vote = selection.selected_message(driver.store.mode_view(DebugView), driver.store.ui)
    driver.press("d")
    branch = driver.store.mode_view(DebugView).branch
    assert (branch.name, branch.parent, branch.fork_command) == ("b", "a", f"drop m{vote}")
    assert branch.is_finished
    assert (driver.row.kind, driver.row.messages) == (LOSS, (vote,))
    driver.press("d")
    assert driver.notices == [f"cannot drop message m{vote}: it is already lost"]
    driver.press("u")
    assert driver.store.mode_view(DebugView).current_name == "a"
    driver.press("u")
    assert driver.notices[-1] == "nothing to undo: this is the original run"


def test_command_without_effect_shows_a_notice(driver: Driver) -> None:
    driver.press("colon")
    driver.type("restart all")
    assert driver.notices == ["no effect: no node is down"]
    assert driver.store.mode_view(DebugView).current_name == "b"


def test_fold_expands_and_collapses_in_place(driver: Driver) -> None:
    driver.press("end")
    assert driver.row.kind == FOLD
    many, count = driver.row, len(selection.visible_rows(driver.store.mode_view(DebugView), driver.store.ui))
    driver.press("enter")
    assert driver.row is many.folded_rows[0]
    driver.press("down", "escape")
    assert driver.row is many
    assert len(selection.visible_rows(driver.store.mode_view(DebugView), driver.store.ui)) == count


def test_cause_key_on_fold_selects_message_with_later_effect(driver: Driver) -> None:
    driver.press("n", "n", "down")
    assert driver.row.kind == FOLD
    driver.press("down", "c")
    cause = driver.step
    driver.press("escape")
    assert driver.row.kind == FOLD
    driver.press("c")
    assert (driver.step, driver.row.kind != FOLD) == (cause, True)
    driver.press("end", "c")
    assert driver.notices == ["this row is collapsed: press enter to expand it, select a message, then press c"]


def test_end_key_selects_last_step(driver: Driver) -> None:
    driver.press("end")
    branch = driver.store.mode_view(DebugView).branch
    assert (driver.step, selection.selected_time_us(driver.store.mode_view(DebugView), driver.store.ui)) == (
        branch.step_count,
        branch.length_us,
    )


def test_typed_commands_match_batch_mode(driver: Driver) -> None:
    driver.press("colon")
    driver.type("to role leader of n4")
    assert leader_of(driver) == "n4"
    driver.press("colon")
    driver.type("show leader")
    assert driver.store.mode_view(DebugView).output_lines[0].startswith("n4  leader, term 2")
    driver.press("colon")
    driver.type("crash leader for 1s")
    assert driver.store.mode_view(DebugView).branch.fork_command == "crash leader for 1s"
    driver.press("home", "n")
    vote = selection.selected_message(driver.store.mode_view(DebugView), driver.store.ui)
    driver.press("colon")
    driver.type("late 2ms")
    assert driver.store.mode_view(DebugView).branch.fork_command == f"delay m{vote} 2ms"


def test_listed_causes_jump_to_their_steps(driver: Driver) -> None:
    driver.press("n", "w", "down", "down", "enter")
    assert {turn.input_kind for turn in driver.row.turns} == {"PreVoteResponse"}
    assert driver.store.ui.pane == 1


def test_command_output_gets_focus_and_stays_until_closed(driver: Driver) -> None:
    driver.press("colon")
    driver.type("why commit 21 of n1")
    assert driver.focused_pane() == "debugger_why"
    answer = driver.store.mode_view(DebugView).reasons
    assert answer[-1].text.startswith("fault #1 began")
    driver.press("enter")  # the fault is the oldest entry
    assert (driver.focused_pane(), driver.row.kind, driver.step) == ("diagram", EXTERNAL_EVENT, answer[-1].step)
    driver.press("down", "c", "n")
    assert driver.store.mode_view(DebugView).reasons is answer
    driver.press("w", "down")
    assert (driver.focused_pane(), selection.debugger_state(driver.store.ui).why_index) == (
        "debugger_why",
        1,
    )
    driver.press("escape")
    assert (driver.focused_pane(), driver.store.mode_view(DebugView).command) == ("diagram", "")


def test_arrow_keys_return_to_diagram_when_why_pane_is_empty(driver: Driver) -> None:
    driver.press("n", "w", "home", "down")
    assert (driver.focused_pane(), selection.selected_index(driver.store.mode_view(DebugView), driver.store.ui)) == (
        "diagram",
        1,
    )
    driver.press("n", "w", "colon")
    driver.type("to RequestVote from n4")
    assert driver.focused_pane() == "diagram"


def test_notice_stays_until_next_key(driver: Driver) -> None:
    driver.press("u")
    rows = narrator.rows(driver.store.mode_view(DebugView), driver.store.ui, 80, 2)
    assert rows[0][-1] == ("nothing to undo: this is the original run", "warn")
    driver.press("colon")
    driver.type("why commit 9999")
    assert "commit 9999" in driver.notices[-1]
    driver.press("down")
    assert selection.debugger_state(driver.store.ui).notice == ""


def test_switching_branch_clears_command_output(driver: Driver) -> None:
    driver.press("n", "colon")
    driver.type("show leader")
    driver.press("d")
    assert (driver.store.mode_view(DebugView).current_name, driver.store.mode_view(DebugView).command) == ("b", "")


def test_moving_selection_resets_selected_cause(driver: Driver) -> None:
    driver.press("n", "w", "down", "down", "down", "escape", "d")
    assert driver.store.mode_view(DebugView).current_name == "b"
    assert selection.debugger_state(driver.store.ui).why_index == 0


@pytest.mark.parametrize(
    "action", [action for action in MODES.actions if action.group == "debugger"], ids=lambda action: action.name
)
def test_every_key_has_effect_or_shows_notice(driver: Driver, action: Action) -> None:
    driver.press("n")
    before = driver.store.ui, driver.store.mode_view(DebugView), len(driver.notices)
    driver.keyboard.run_action(action.name)
    assert (driver.store.ui, driver.store.mode_view(DebugView), len(driver.notices)) != before


def test_comparison_aligns_branches_and_shows_differences(driver: Driver) -> None:
    driver.press("v")
    assert driver.notices[0].startswith("no branch to compare with")
    driver.press("n", "d", "v")
    view, ui = driver.store.mode_view(DebugView), driver.store.ui
    both = branch_alignment.compared_branches(view, ui)
    assert both is not None
    assert [branch.name for branch in both] == ["a", "b"]
    lines = branch_alignment.align_rows(*both, ())
    assert [one for one, _ in lines if one is not None] == list(both[0].rows)
    assert [other for _, other in lines if other is not None] == list(both[1].rows)
    assert sum(None in line for line in lines) < 5  # all other rows are paired
    assert view.output_lines[0].startswith("branch b elects its next leader")
    assert view.output_lines[1] == "next leader"
    driver.press("down")
    assert driver.store.mode_view(DebugView).output_lines  # the output covers both branches, so it stays
    driver.press("v")
    assert branch_alignment.compared_branches(driver.store.mode_view(DebugView), driver.store.ui) is None


def test_escape_closes_output_then_comparison(driver: Driver) -> None:
    driver.press("n", "d", "v", "escape")
    assert driver.store.mode_view(DebugView).command == ""
    assert branch_alignment.compared_branches(driver.store.mode_view(DebugView), driver.store.ui) is not None
    driver.press("escape")
    assert branch_alignment.compared_branches(driver.store.mode_view(DebugView), driver.store.ui) is None


def test_failing_run_opens_at_violation_and_blame_jumps_to_culprit_step() -> None:
    setup = Setup(seed=0, injected_bugs=("apply_before_commit",), steps=2_000)
    debugger = Debugger(setup, lambda name, data: None)
    debugger.go_to_violation()
    driver = Driver(DebugRun(debugger, "repro.json"))
    assert driver.step == debugger.run.steps_available
    assert driver.store.mode_view(DebugView).command == "why violation"
    assert driver.store.mode_view(DebugView).branch.violation in driver.store.mode_view(DebugView).output_lines[-2]
    driver.press("colon")
    driver.type("blame")
    assert f"step {driver.step}," in driver.store.mode_view(DebugView).output_lines[0]


def test_escape_closes_zoomed_message(driver: Driver) -> None:
    driver.press("n", "enter")
    assert (driver.focused_pane(), driver.store.ui.zoom) == ("message", True)
    driver.press("escape")
    assert (driver.focused_pane(), driver.store.ui.zoom) == ("diagram", False)


def test_jump_into_routine_traffic_selects_exact_step(driver: Driver) -> None:
    driver.press("colon")
    driver.type("to 0.5s")
    assert driver.row.kind != FOLD
    assert driver.row.at_us <= 500_000
    stands = driver.step
    driver.press("colon")
    driver.type("crash leader for 1s")
    branch = driver.store.mode_view(DebugView).branch
    assert branch.fork_step == stands
    assert driver.step == stands
    driver.press("n")
    assert abs(driver.row.at_us - 500_000) < 5_000
    assert "crash" in explain_row(branch.trace, driver.row)


def test_arrow_keys_stop_at_last_output_line(driver: Driver) -> None:
    driver.press("colon")
    driver.type("show")
    lines = len(driver.store.mode_view(DebugView).output_lines)
    assert lines > 2
    driver.press(*["down"] * 20, "up")
    assert selection.debugger_state(driver.store.ui).why_index == lines - 2


def test_time_matches_selected_step_even_without_a_row(driver: Driver) -> None:
    driver.press("colon")
    driver.type("to 0.5s")
    at_us = selection.selected_time_us(driver.store.mode_view(DebugView), driver.store.ui)
    assert at_us > driver.row.at_us
    assert (
        driver.run.view.branch.time_of_step(driver.step)
        == at_us
        <= 500_000
        < driver.run.view.branch.time_of_step(driver.step + 1)
    )


def test_why_key_without_causes_shows_notice(driver: Driver) -> None:
    driver.press("w")
    assert "no earlier cause. Press ↓" in driver.notices[0]
    assert driver.focused_pane() != "debugger_why"
    driver.press("n", "w")
    assert driver.focused_pane() == "debugger_why"


def test_enter_expands_fold_from_why_pane(driver: Driver) -> None:
    fold = next(place for place, row in enumerate(driver.store.mode_view(DebugView).branch.rows) if row.kind == FOLD)
    driver.press(*["down"] * fold, "tab", "tab")
    assert driver.focused_pane() == "debugger_why"
    driver.press("enter")
    assert driver.row.kind != FOLD


def test_warning_about_the_run_is_shown_without_its_pane():
    driver = Driver(DebugRun(Debugger(Setup(seed=1), lambda name, data: None), "repro.json", "this run differs"))
    assert selection.debugger_state(driver.store.ui).notice == "this run differs"


def test_server_event_is_not_attributed_to_a_timer():
    driver = Driver(DebugRun(open_run(LOGS), "run.flt"))
    driver.press("down", "c")
    assert "not traced" in driver.notices[0]
