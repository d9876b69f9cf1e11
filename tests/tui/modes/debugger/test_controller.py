"""The keys of the debugger: from cause to cause, to what came of it, and into another future and back."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from typing import Any

import pytest

from cluster.causes.diagram import FAULT, FOLD, LOSS, NOTE
from cluster.sim.debugger import Debugger
from cluster.sim.setup import Setup
from cluster.telemetry.view import EMPTY
from tests.tui.builders import MODES, build_context, ui_state
from tests.tui.debug_runs import opened
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.debugger.panes import aligned, narrator, selection
from tui.modes.debugger.panes.narrator import told
from tui.modes.debugger.run import DebugRun
from tui.modes.debugger.screen import TimeScreen
from tui.modes.debugger.view import DebugView
from tui.shell.action import Action
from tui.shell.keyboard import Keyboard
from tui.shell.store import Store


class Sitting:
    """The keyboard before a run that is played to its end."""

    def __init__(self, run: DebugRun | None = None) -> None:
        self.run = run or opened()
        self.store = Store(EMPTY, ui_state(screen="time", lab=False))
        self.said: list[str] = []
        self.opened: list[str] = []
        context = build_context(self.store, self, DebuggerMode(self.run))
        self.keyboard = Keyboard(context)
        context.controller(DebuggerMode).enter()

    def press(self, *keys: str) -> None:
        for key in keys:
            self.keyboard.press(key, key if len(key) == 1 else " " if key == "space" else "")
            if notice := selection.moment(self.store.ui).notice:
                self.said.append(notice)

    def type(self, text: str) -> None:
        self.press(*("space" if character == " " else character for character in text), "enter")

    @property
    def row(self) -> selection.DiagramRow:
        row = selection.row(self.store.get(DebugView), self.store.ui)
        assert row is not None
        return row

    @property
    def step(self) -> int:
        return selection.step(self.store.get(DebugView), self.store.ui)

    # ---- the dashboard

    def say(self, text: str, *, bad: bool = False) -> None:
        self.said.append(text)

    def begin(self, deed: Coroutine[Any, Any, None], name: str) -> None:
        asyncio.run(deed)  # type: ignore[arg-type]

    def open(self, what: str) -> None:
        self.opened.append(what)

    def copy(self, what: str) -> None:
        self.opened.append(what)

    def leave(self) -> None:
        self.opened.append("leave")

    def panes(self) -> int:
        return len(TimeScreen.PANES)

    def pane(self) -> str:
        return TimeScreen.PANES[(self.store.ui.pane - 1) % self.panes()].name


@pytest.fixture
def sitting() -> Sitting:
    return Sitting()


def leader_of(sitting: Sitting) -> str:
    turn = selection.turn(sitting.row, 0)
    role = turn.change("role") if turn is not None else None
    return turn.node if turn is not None and role is not None and role.after == "leader" else ""


def test_from_leader_to_leader_and_from_cause_to_cause(sitting: Sitting) -> None:
    sitting.press("n")  # the beginning is where one stands: the next turning point is the first leader
    assert leader_of(sitting) == "n1"
    sitting.press("n", "n")
    assert leader_of(sitting) == "n4"
    steps = [sitting.step]
    while not sitting.said:
        sitting.press("c")
        steps.append(sitting.step)
    assert steps[:-1] == sorted(steps[:-1], reverse=True)
    assert len(steps) > 5
    assert sitting.said[0].startswith("no earlier cause")


def test_the_cause_of_a_vote_is_the_request_that_its_voter_took(sitting: Sitting) -> None:
    sitting.press("n", "n", "n")
    won = selection.turn(sitting.row, selection.message(sitting.store.get(DebugView), sitting.store.ui))
    assert won is not None
    sitting.press("c")
    request = selection.turn(sitting.row, selection.message(sitting.store.get(DebugView), sitting.store.ui))
    assert request is not None
    assert (request.node, request.took, request.sender) == (won.sender, "RequestVote", won.node)


def test_what_came_of_it_is_one_key_away(sitting: Sitting) -> None:
    sitting.press("n", "e")
    assert {turn.took for turn in sitting.row.turns} == {"AppendEntries"}


def test_what_came_of_a_cut_is_the_election_behind_it(sitting: Sitting) -> None:
    sitting.press("n", "n")
    assert sitting.row.kind == FAULT
    sitting.press("e")
    assert (sitting.row.kind, sitting.row.turns[0].node) == (NOTE, "n4")


def test_a_row_of_many_messages_says_how_to_ask_what_came_of_one(sitting: Sitting) -> None:
    sitting.press("home", "down", "e")
    assert sitting.row.kind == FOLD
    assert "enter to expand it, select a message, then press e" in sitting.said[-1]


def test_a_lost_vote_is_another_future_and_undo_leaves_it(sitting: Sitting) -> None:
    sitting.press("n")
    vote = selection.message(sitting.store.get(DebugView), sitting.store.ui)
    sitting.press("d")
    future = sitting.store.get(DebugView).future
    assert (future.name, future.parent, future.deed) == ("b", "a", f"drop m{vote}")
    assert future.over
    assert (sitting.row.kind, sitting.row.messages) == (LOSS, (vote,))
    sitting.press("d")
    assert sitting.said == [f"m{vote} is already lost"]
    sitting.press("u")
    assert sitting.store.get(DebugView).now == "a"
    sitting.press("u")
    assert sitting.said[-1] == "nothing to undo: this is the original run"


def test_a_fold_opens_and_closes_where_one_stands(sitting: Sitting) -> None:
    sitting.press("end")
    assert sitting.row.kind == FOLD
    many, count = sitting.row, len(selection.rows_of(sitting.store.get(DebugView), sitting.store.ui))
    sitting.press("enter")
    assert sitting.row is many.inside[0]
    sitting.press("down", "escape")
    assert sitting.row is many
    assert len(selection.rows_of(sitting.store.get(DebugView), sitting.store.ui)) == count


def test_the_cause_of_what_is_folded_is_what_led_on(sitting: Sitting) -> None:
    sitting.press("n", "n", "down")
    assert sitting.row.kind == FOLD
    sitting.press("down", "c")
    cause = sitting.step
    sitting.press("escape")
    assert sitting.row.kind == FOLD
    sitting.press("c")
    assert (sitting.step, sitting.row.kind != FOLD) == (cause, True)
    sitting.press("end", "c")
    assert sitting.said == ["this row is collapsed: press enter to expand it, select a message, then press c"]


def test_the_end_is_the_end_of_the_run(sitting: Sitting) -> None:
    sitting.press("end")
    future = sitting.store.get(DebugView).future
    assert (sitting.step, selection.at_us(sitting.store.get(DebugView), sitting.store.ui)) == (
        future.steps,
        future.length_us,
    )


def test_words_do_what_they_do_without_a_screen(sitting: Sitting) -> None:
    sitting.press("colon")
    sitting.type("to role leader of n4")
    assert leader_of(sitting) == "n4"
    sitting.press("colon")
    sitting.type("show leader")
    assert sitting.store.get(DebugView).answer[0].startswith("n4  leader, term 2")
    sitting.press("colon")
    sitting.type("crash leader for 1s")
    assert sitting.store.get(DebugView).future.deed == "crash leader for 1s"
    sitting.press("home", "n")
    vote = selection.message(sitting.store.get(DebugView), sitting.store.ui)
    sitting.press("colon")
    sitting.type("late 2ms")
    assert sitting.store.get(DebugView).future.deed == f"delay m{vote} 2ms"


def test_causes_in_words_lead_to_their_steps(sitting: Sitting) -> None:
    sitting.press("n", "w", "down", "down", "enter")
    assert {turn.took for turn in sitting.row.turns} == {"PreVoteResponse"}
    assert sitting.store.ui.pane == 1


def test_whoever_asks_is_taken_to_the_answer_which_stays_until_it_is_closed(sitting: Sitting) -> None:
    sitting.press("colon")
    sitting.type("why commit 21 of n1")
    assert sitting.pane() == "reasons"
    answer = sitting.store.get(DebugView).reasons
    assert answer[-1].text.startswith("fault #1 began")
    sitting.press(*["down"] * (len(answer) - 1), "enter")
    assert (sitting.pane(), sitting.row.kind, sitting.step) == ("diagram", FAULT, answer[-1].step)
    sitting.press("down", "c", "n")
    assert sitting.store.get(DebugView).reasons is answer
    sitting.press("w", "up")
    assert (sitting.pane(), selection.moment(sitting.store.ui).reason) == ("reasons", len(answer) - 2)
    sitting.press("escape")
    assert (sitting.pane(), sitting.store.get(DebugView).asked) == ("diagram", "")


def test_the_arrows_are_the_picture_s_again_where_nothing_is_left_to_read(sitting: Sitting) -> None:
    sitting.press("n", "w", "home", "down")
    assert (sitting.pane(), selection.place(sitting.store.get(DebugView), sitting.store.ui)) == ("diagram", 1)
    sitting.press("n", "w", "colon")
    sitting.type("to RequestVote from n4")
    assert sitting.pane() == "diagram"


def test_why_a_key_did_nothing_is_said_until_the_next_one(sitting: Sitting) -> None:
    sitting.press("u")
    rows = narrator.rows(sitting.store.get(DebugView), sitting.store.ui, 80, 2)
    assert rows[0][-1] == ("nothing to undo: this is the original run", "warn")
    sitting.press("colon")
    sitting.type("why commit 9999")
    assert "commit 9999" in sitting.said[-1]
    sitting.press("down")
    assert selection.moment(sitting.store.ui).notice == ""


def test_an_answer_about_one_future_is_not_kept_in_the_next(sitting: Sitting) -> None:
    sitting.press("n", "colon")
    sitting.type("show leader")
    sitting.press("d")
    assert (sitting.store.get(DebugView).now, sitting.store.get(DebugView).asked) == ("b", "")


def test_the_causes_of_another_place_are_read_from_their_beginning(sitting: Sitting) -> None:
    sitting.press("n", "w", "down", "down", "down", "escape", "d")
    assert sitting.store.get(DebugView).now == "b"
    assert selection.moment(sitting.store.ui).reason == 0


@pytest.mark.parametrize(
    "action", [action for action in MODES.actions if action.group == "debugger"], ids=lambda action: action.name
)
def test_every_key_does_something_or_says_why_not(sitting: Sitting, action: Action) -> None:
    sitting.press("n")
    before = sitting.store.ui, sitting.store.get(DebugView), len(sitting.said)
    sitting.keyboard.do(action.name)
    assert (sitting.store.ui, sitting.store.get(DebugView), len(sitting.said)) != before


def test_two_futures_stand_beside_each_other_with_what_differs(sitting: Sitting) -> None:
    sitting.press("v")
    assert sitting.said[0].startswith("no branch to compare with")
    sitting.press("n", "d", "v")
    view, ui = sitting.store.get(DebugView), sitting.store.ui
    both = aligned.sides(view, ui)
    assert both is not None
    assert [future.name for future in both] == ["a", "b"]
    lines = aligned.lines(*both, ())
    assert [one for one, _ in lines if one is not None] == list(both[0].rows)
    assert [other for _, other in lines if other is not None] == list(both[1].rows)
    assert sum(None in line for line in lines) < 5  # the rest is told at the same height
    assert view.answer[0] == "next leader"
    sitting.press("down")
    assert sitting.store.get(DebugView).answer  # it is about both, and stays
    sitting.press("v")
    assert aligned.sides(sitting.store.get(DebugView), sitting.store.ui) is None


def test_escape_closes_the_answer_and_then_the_comparison(sitting: Sitting) -> None:
    sitting.press("n", "d", "v", "escape")
    assert sitting.store.get(DebugView).asked == ""
    assert aligned.sides(sitting.store.get(DebugView), sitting.store.ui) is not None
    sitting.press("escape")
    assert aligned.sides(sitting.store.get(DebugView), sitting.store.ui) is None


def test_a_failure_opens_where_the_law_is_broken_and_blame_goes_to_the_step_that_mattered() -> None:
    setup = Setup(seed=0, mistakes=("apply_before_commit",), steps=2_000)
    debugger = Debugger(setup, lambda name, data: None)
    debugger.to_violation()
    sitting = Sitting(DebugRun(debugger, "repro.json"))
    assert sitting.step == debugger.run.played
    assert sitting.store.get(DebugView).asked == "why violation"
    assert sitting.store.get(DebugView).future.violation in sitting.store.get(DebugView).answer[0]
    sitting.press("colon")
    sitting.type("blame")
    assert f"step {sitting.step}," in sitting.store.get(DebugView).answer[0]


def test_a_message_in_full_is_closed_with_one_key(sitting: Sitting) -> None:
    sitting.press("n", "enter")
    assert (sitting.pane(), sitting.store.ui.zoom) == ("message", True)
    sitting.press("escape")
    assert (sitting.pane(), sitting.store.ui.zoom) == ("diagram", False)


def test_a_place_among_routine_is_that_very_place(sitting: Sitting) -> None:
    sitting.press("colon")
    sitting.type("to 0.5s")
    assert sitting.row.kind != FOLD
    assert sitting.row.at_us <= 500_000
    stands = sitting.step
    sitting.press("colon")
    sitting.type("crash leader for 1s")
    future = sitting.store.get(DebugView).future
    assert future.began == stands
    assert sitting.step == stands
    sitting.press("n")
    assert abs(sitting.row.at_us - 500_000) < 5_000
    assert "crash" in told(future.story, sitting.row)


def test_the_last_line_of_an_answer_is_where_the_arrows_end(sitting: Sitting) -> None:
    sitting.press("colon")
    sitting.type("show")
    lines = len(sitting.store.get(DebugView).answer)
    assert lines > 2
    sitting.press(*["down"] * 20, "up")
    assert selection.moment(sitting.store.ui).reason == lines - 2


def test_the_time_is_that_of_the_step_also_where_nothing_is_drawn_of_it(sitting: Sitting) -> None:
    sitting.press("colon")
    sitting.type("to 0.5s")
    at_us = selection.at_us(sitting.store.get(DebugView), sitting.store.ui)
    assert at_us > sitting.row.at_us
    assert (
        sitting.run.view.future.at_us(sitting.step)
        == at_us
        <= 500_000
        < sitting.run.view.future.at_us(sitting.step + 1)
    )


def test_why_is_asked_in_vain_where_nothing_led_to_it_and_says_where_to_ask(sitting: Sitting) -> None:
    sitting.press("w")
    assert "no earlier cause. Press ↓" in sitting.said[0]
    assert sitting.pane() != "reasons"
    sitting.press("n", "w")
    assert sitting.pane() == "reasons"


def test_a_fold_opens_from_the_pane_that_says_so(sitting: Sitting) -> None:
    fold = next(place for place, row in enumerate(sitting.store.get(DebugView).future.rows) if row.kind == FOLD)
    sitting.press(*["down"] * fold, "tab", "tab")
    assert sitting.pane() == "reasons"
    sitting.press("enter")
    assert sitting.row.kind != FOLD
