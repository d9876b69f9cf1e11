"""`/` and `n` of the debugger: to what was searched for, or to the next leader or fault, also before the run has come there."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from typing import Any

import pytest

from cluster.causes.diagram import FAULT
from tests.tui.modes.debugger.test_controller import Sitting, leader_of
from tui.modes.debugger.panes import selection
from tui.modes.debugger.panes.narrator import told
from tui.modes.debugger.view import DebugView


@pytest.fixture
def sitting() -> Sitting:
    return Sitting()


class Early(Sitting):
    """Whoever presses keys before anything is played."""

    def begin(self, deed: Coroutine[Any, Any, None], name: str) -> None:
        self.deed = deed


def test_what_the_run_has_yet_to_come_to_is_gone_to_when_it_does() -> None:
    sitting = Early()
    sitting.press("n")
    assert sitting.said == ["no election or fault after this step yet: the simulation is still running"]
    asyncio.run(sitting.deed)  # type: ignore[arg-type]
    assert leader_of(sitting) == "n1"
    assert not selection.moment(sitting.store.ui).notice


def test_a_key_pressed_several_times_before_the_run_was_played_counts_as_often(sitting: Sitting) -> None:
    sitting.press("n", "n", "n")
    early = Early()
    early.press("n", "n", "n")
    asyncio.run(early.deed)  # type: ignore[arg-type]
    assert early.step == sitting.step
    searching, early = Sitting(), Early()
    for one in (searching, early):
        one.press("slash")
        one.type("role leader")
        one.press("n")
    asyncio.run(early.deed)  # type: ignore[arg-type]
    assert early.step == searching.step
    other = Early()
    other.press("n", "n", "home", "n")
    asyncio.run(other.deed)  # type: ignore[arg-type]
    assert leader_of(other) == "n1", "another key between them ends the wait"


def test_another_key_ends_the_wait_for_what_is_to_come() -> None:
    sitting = Early()
    sitting.press("n", "home")
    asyncio.run(sitting.deed)  # type: ignore[arg-type]
    assert sitting.step == 0


def test_a_wait_in_vain_ends_with_the_run() -> None:
    sitting = Early()
    sitting.press("slash")
    sitting.type("term 99")
    asyncio.run(sitting.deed)  # type: ignore[arg-type]
    assert selection.moment(sitting.store.ui).notice == "no match for 'term 99' after this step"


def test_a_search_finds_what_is_folded(sitting: Sitting) -> None:
    sitting.press("slash")
    sitting.type("AppendResponse from n3")
    assert selection.moment(sitting.store.ui).found.startswith("1 of ")
    first = sitting.step
    sitting.press("n")
    assert sitting.step > first
    sitting.press("N")
    assert sitting.step == first
    sitting.press("slash")
    sitting.type("x")
    assert "there is no" in sitting.said[-1] or "is not" in sitting.said[-1]


@pytest.mark.parametrize("text", ["PreVote lost", "vote", "commit 21", "fault"])
def test_a_search_goes_through_all_that_it_counts(sitting: Sitting, text: str) -> None:
    sitting.press("slash")
    sitting.type(text)
    found = [selection.moment(sitting.store.ui).found]
    while not sitting.said:
        sitting.press("n")
        found.append(selection.moment(sitting.store.ui).found)
    count = len(found) - 1
    assert found[:-1] == [f"{number} of {count}" for number in range(1, count + 1)]
    sitting.press(*["N"] * (count - 1))
    assert selection.moment(sitting.store.ui).found == f"1 of {count}"


def test_a_search_begins_with_an_empty_line_and_enter_alone_repeats_the_last(sitting: Sitting) -> None:
    sitting.press("slash")
    sitting.type("vote")
    sitting.press("slash")
    sitting.type("fault")
    assert sitting.store.ui.filter == "fault"
    sitting.press("home", "slash", "enter")
    assert (sitting.store.ui.filter, sitting.row.kind) == ("fault", FAULT)


def test_a_node_can_be_searched_for_and_an_error_names_the_column_of_what_was_typed(sitting: Sitting) -> None:
    sitting.press("slash")
    sitting.type("n4 candidate")
    assert "n4 starts term 2" in told(sitting.store.get(DebugView).future.story, sitting.row)
    sitting.press("slash")
    sitting.type("n4 king")
    assert sitting.said[-1].startswith("column 4: unexpected argument 'king'")


def test_processes_that_start_are_no_turning_point(sitting: Sitting) -> None:
    sitting.press("n")
    assert "leads term 1" in told(sitting.store.get(DebugView).future.story, sitting.row)
    sitting.press("N")
    assert sitting.said == ["no election or fault before this step"]
