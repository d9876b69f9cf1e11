"""Search in the debugger (`/`, `n`), including jumps that wait for the simulation."""

import asyncio
from collections.abc import Coroutine
from typing import Any

import pytest

from cluster.debugger.diagrams.diagram_rows import EXTERNAL_EVENT
from tests.tui.modes.debugger.test_controller import Driver, leader_of
from tui.modes.debugger.panes import selection
from tui.modes.debugger.panes.narrator import explain_row
from tui.modes.debugger.view import DebugView

pytestmark = pytest.mark.exhaustive


@pytest.fixture
def driver() -> Driver:
    return Driver()


class DeferredDriver(Driver):
    """A driver that defers the simulation, so that keys can be pressed before it has run."""

    def run_in_background(self, task: Coroutine[Any, Any, None], name: str) -> None:
        self.task = task


def test_queued_jump_happens_when_match_appears() -> None:
    driver = DeferredDriver()
    driver.press("n")
    assert driver.notices == ["no election or fault after this step yet: the simulation is still running"]
    asyncio.run(driver.task)  # type: ignore[arg-type]
    assert leader_of(driver) == "n1"
    assert not selection.debugger_state(driver.store.ui).notice


def test_repeated_key_queues_one_jump_per_press(driver: Driver) -> None:
    driver.press("n", "n", "n")
    early = DeferredDriver()
    early.press("n", "n", "n")
    asyncio.run(early.task)  # type: ignore[arg-type]
    assert early.step == driver.step
    searching, early = Driver(), DeferredDriver()
    for one in (searching, early):
        one.press("slash")
        one.type("role leader")
        one.press("n")
    asyncio.run(early.task)  # type: ignore[arg-type]
    assert early.step == searching.step
    other = DeferredDriver()
    other.press("n", "n", "home", "n")
    asyncio.run(other.task)  # type: ignore[arg-type]
    assert leader_of(other) == "n1", "another key between them ends the wait"


def test_other_key_cancels_queued_jump() -> None:
    driver = DeferredDriver()
    driver.press("n", "home")
    asyncio.run(driver.task)  # type: ignore[arg-type]
    assert driver.step == 0


def test_queued_jump_without_match_ends_with_run() -> None:
    driver = DeferredDriver()
    driver.press("slash")
    driver.type("term 99")
    asyncio.run(driver.task)  # type: ignore[arg-type]
    assert selection.debugger_state(driver.store.ui).notice == "no match for 'term 99' after this step"


def test_search_finds_messages_inside_folds(driver: Driver) -> None:
    driver.press("slash")
    driver.type("AppendResponse from n3")
    assert selection.debugger_state(driver.store.ui).match_text.startswith("1 of ")
    first = driver.step
    driver.press("n")
    assert driver.step > first
    driver.press("N")
    assert driver.step == first
    driver.press("slash")
    driver.type("x")
    assert "there is no" in driver.notices[-1] or "invalid argument" in driver.notices[-1]


@pytest.mark.parametrize("text", ["PreVote lost", "vote", "commit 21", "fault"])
def test_search_visits_every_counted_match(driver: Driver, text: str) -> None:
    driver.press("slash")
    driver.type(text)
    found = [selection.debugger_state(driver.store.ui).match_text]
    while not driver.notices:
        driver.press("n")
        found.append(selection.debugger_state(driver.store.ui).match_text)
    count = len(found) - 1
    assert found[:-1] == [f"{number} of {count}" for number in range(1, count + 1)]
    driver.press(*["N"] * (count - 1))
    assert selection.debugger_state(driver.store.ui).match_text == f"1 of {count}"


def test_search_prompt_starts_empty_and_enter_repeats_last_search(driver: Driver) -> None:
    driver.press("slash")
    driver.type("vote")
    driver.press("slash")
    driver.type("fault")
    assert driver.store.ui.filter == "fault"
    driver.press("home", "slash", "enter")
    assert (driver.store.ui.filter, driver.row.kind) == ("fault", EXTERNAL_EVENT)


def test_search_accepts_node_and_reports_error_column(driver: Driver) -> None:
    driver.press("slash")
    driver.type("n4 candidate")
    assert "starts an election for term 2" in explain_row(driver.store.mode_view(DebugView).branch.trace, driver.row)
    driver.press("slash")
    driver.type("n4 king")
    assert driver.notices[-1].startswith("column 4: invalid argument 'king': expected an event")


def test_next_key_skips_process_starts(driver: Driver) -> None:
    driver.press("n")
    assert "leader of term 1" in explain_row(driver.store.mode_view(DebugView).branch.trace, driver.row)
    driver.press("N")
    assert driver.notices == ["no election or fault before this step"]
