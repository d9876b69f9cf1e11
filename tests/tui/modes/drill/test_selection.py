"""The selected log line survives changes of the list, and dialogs that ask for a judgement preselect nothing."""

import pytest
from msgspec.structs import replace

from scenarios.drill.trainee import search
from scenarios.drill.trainee.search import SearchResult
from tests.tui.drill_views import ACKNOWLEDGED, INVESTIGATING, batches
from tests.tui.modes.drill.test_controller import Driver
from tests.tui.row_text import joined_text
from tui.modes.drill.panes import dialog
from tui.modes.drill.view import BatchView, DrillView

RUNNING = replace(INVESTIGATING, batches=batches("✓✓▸"))
DISCARDED = replace(INVESTIGATING, batches=batches("✓✓?"))
SEARCH_KEYS = ("slash", *"order", "enter")


def with_lines(batch: BatchView, count: int) -> BatchView:
    return replace(batch, observation=replace(batch.observation, lines=batch.observation.lines[:count]))


def running_view(line_count: int) -> DrillView:
    return replace(RUNNING, batches=(*RUNNING.batches[:-1], with_lines(RUNNING.batches[-1], line_count)))


def rerun_view(line_count: int) -> DrillView:
    rerun = replace(batches("✓✓?▸")[-1], number=3)
    return replace(DISCARDED, batches=(*DISCARDED.batches, with_lines(rerun, line_count)))


def publish(driver: Driver, view: DrillView) -> None:
    driver.drill.view = replace(view, search=driver.drill.view.search)
    driver.drill.on_change(driver.drill.view)


@pytest.mark.parametrize("keys", [SEARCH_KEYS, ("l", "up", "down")], ids=["search", "last line"])
def test_selection_stays_on_its_line_when_new_lines_arrive(keys: tuple[str, ...]) -> None:
    driver = Driver(running_view(20))
    driver.press(*keys)
    selected = driver.selected
    publish(driver, RUNNING)
    assert driver.entries[-1] != selected == driver.selected
    driver.press("e")
    assert driver.drill.commands == [f"pin {selected.reference}"]


def test_selected_match_stays_listed_when_newer_matches_displace_it(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "MATCHES_MAX", 5)
    driver = Driver(running_view(20))
    driver.press(*SEARCH_KEYS, "up")
    selected = driver.selected
    publish(driver, RUNNING)
    assert driver.selected == driver.entries[0] == selected
    driver.press("down")
    assert selected not in driver.entries


@pytest.mark.parametrize("line_count", [1, 1_000])
def test_line_of_a_batch_that_was_run_again_stays_selected_but_cannot_be_pinned(line_count: int) -> None:
    driver = Driver(DISCARDED)
    driver.press(*SEARCH_KEYS, "up")
    selected = driver.selected
    publish(driver, rerun_view(line_count))
    driver.press("e")
    assert driver.selected == selected
    assert not driver.drill.commands


def test_rerun_restores_the_matches_that_the_first_run_displaced(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "MATCHES_MAX", 5)
    batch = DISCARDED.batches[0]
    first = SearchResult("order").with_batch(1, batch.observation)
    rerun = first.with_batch(2, batch.observation).with_batch(2, with_lines(batch, 0).observation)
    assert len(rerun.entries) == 5
    assert rerun.entries == first.entries


def test_loaded_log_of_a_first_run_does_not_hide_the_rerun() -> None:
    view = replace(rerun_view(5), older_batch=DISCARDED.batches[-1])
    assert view.shown_batch(3) == view.batches[-1]


def test_pin_key_first_stops_a_log_that_is_following_new_lines() -> None:
    driver = Driver(running_view(20))
    driver.press("l", "e")
    selected = driver.selected
    assert not driver.drill.commands
    publish(driver, RUNNING)
    driver.press("e")
    assert driver.drill.commands == [f"pin {selected.reference}"]


@pytest.mark.parametrize(("key", "command"), [("d", "diagnose A"), ("s", "severity 1")])
def test_dialog_submits_nothing_until_an_option_is_selected(key: str, command: str) -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press(key, "enter")
    assert "▸" not in joined_text(dialog.rows(ACKNOWLEDGED, driver.ui, 78, 20))
    assert not driver.drill.commands
    driver.press("down", "enter")
    assert driver.drill.commands == [command]


def test_letter_without_a_root_cause_selects_nothing() -> None:
    driver = Driver(replace(ACKNOWLEDGED, root_causes=ACKNOWLEDGED.root_causes[:5]))
    driver.press("d", "f", "enter")
    assert not driver.drill.commands
