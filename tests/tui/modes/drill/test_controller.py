"""Drill keys: actions, dialogs and navigation, and the commands that they submit."""

import asyncio
from collections.abc import Coroutine
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from cluster.telemetry.view import EMPTY
from scenarios.drill.model.log_lines import LogEntry
from scenarios.drill.trainee.observations import Change
from tests.tui.builders import MODES, build_context, keys_in_scope, ui_state
from tests.tui.drill_views import (
    ACKNOWLEDGED,
    INVESTIGATING,
    LOST,
    LOST_LOCKS,
    MITIGATED,
    PAGING,
    PLAN,
    QUIET,
    RECOVERED,
    STARTING,
    FakeDrill,
    debriefed,
)
from tests.tui.row_text import joined_text
from tui.modes.drill.mode import DrillMode
from tui.modes.drill.panes import grouped_log, log
from tui.modes.drill.state import (
    CHANGES_PANE,
    CONSOLE_PANES,
    CONSOLE_SCREEN,
    DEBRIEF_PANES,
    LOG_PANE,
    PROCESSES_PANE,
    DrillState,
)
from tui.modes.drill.view import DrillView
from tui.shell import reducer as r
from tui.shell.input.keyboard import Keyboard
from tui.shell.painting.footer import key_rows
from tui.shell.store import Store
from tui.state import UiState


class Driver:
    """Sends keys to a drill controller with a fixed view, and acts as its dashboard."""

    def __init__(self, view: DrillView) -> None:
        self.drill = FakeDrill(view)
        self.store = Store(EMPTY, ui_state(screen=CONSOLE_SCREEN, has_lab=False))
        self.notices: list[str] = []
        self.opened: list[str] = []
        self.keyboard = Keyboard(build_context(self.store, self, DrillMode(self.drill)))
        self.drill.on_change(view)

    def press(self, *keys: str) -> UiState:
        for key in keys:
            self.keyboard.press(key, key if len(key) == 1 else "")
        return self.ui

    @property
    def ui(self) -> UiState:
        return self.store.ui

    @property
    def state(self) -> DrillState:
        return self.ui.mode_state(DrillState)

    @property
    def entries(self) -> tuple[LogEntry, ...]:
        return log.matching_entries(self.store.mode_view(DrillView), self.ui)

    @property
    def selected(self) -> LogEntry:
        return self.entries[log.selected_index(self.entries, self.ui)]

    # ---- Dashboard protocol

    def show_toast(self, text: str, *, bad: bool = False) -> None:
        self.notices.append(text)

    def run_in_background(self, task: Coroutine[Any, Any, None], name: str) -> None:
        asyncio.run(task)  # type: ignore[arg-type]

    def open(self, what: str) -> None:
        self.opened.append(what)

    def bell(self) -> None:
        self.opened.append("bell")

    def copy(self, what: str) -> None:
        self.opened.append(what)

    def request_quit(self) -> None:
        self.opened.append("leave")

    def pane_count(self) -> int:
        return len(CONSOLE_PANES)

    def focused_pane(self) -> str:
        panes = DEBRIEF_PANES if self.ui.screen == "debrief" else CONSOLE_PANES
        return panes[(self.ui.pane - 1) % len(panes)]

    def visible_panes(self, name: str) -> list[SimpleNamespace]:
        return [SimpleNamespace(content_width=70, content_height=4)]


def keys_of(driver: Driver, width: int = 200) -> str:
    return "".join(text for text, _ in key_rows(MODES, driver.ui, width)[0])


def test_ack_key_acknowledges_page() -> None:
    driver = Driver(PAGING)
    driver.press("a")
    assert driver.drill.commands == ["ack"]


@pytest.mark.parametrize("view", [PAGING, ACKNOWLEDGED], ids=["paged", "acknowledged"])
def test_footer_offers_hint_at_80_columns(view: DrillView) -> None:
    assert "h Hint" in keys_of(Driver(view), 80)


def test_roll_back_key_focuses_changes_and_then_rolls_back_the_selected_release() -> None:
    driver = Driver(MITIGATED)
    driver.press("b")
    assert driver.ui.pane == CHANGES_PANE
    assert "b Roll back" in keys_of(driver, 80)
    driver.press("b")  # the trainee's own change is selected
    assert driver.drill.commands == []
    driver.press("up", "b")
    assert driver.drill.commands == [f"rollback {MITIGATED.release_ids['ttl_ms=2000']}"]


def test_new_pages_ring_bell_until_acknowledged() -> None:
    driver = Driver(QUIET)
    assert driver.opened == []
    driver.drill.on_change(PAGING)
    driver.drill.on_change(replace(PAGING, now_s=47.0))
    assert driver.opened == ["bell"]
    driver.drill.on_change(replace(ACKNOWLEDGED, pages=(*ACKNOWLEDGED.pages, *ACKNOWLEDGED.pages)))
    assert driver.opened == ["bell"]


def test_inapplicable_keys_show_notice_and_are_hidden() -> None:
    driver = Driver(QUIET)
    assert "a Ack" not in keys_of(driver)
    assert "D Resolve" not in keys_of(driver)
    driver.press("a", "D")
    assert driver.drill.commands == []
    assert driver.notices == ["ack: you have not been paged yet", "you have not been paged yet"]
    assert "a Ack" in keys_of(Driver(PAGING))


def test_letter_selects_diagnosis_and_enter_submits_it() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press("d", "c")
    assert (driver.state.dialog, driver.state.dialog_index) == ("diagnose", 2)
    driver.press("down", "enter")
    assert driver.drill.commands == ["diagnose D"]
    assert driver.notices == ["diagnosis submitted"]
    assert (driver.ui.screen, driver.state.dialog, driver.ui.pane) == (CONSOLE_SCREEN, "", 1)


def test_dialog_preselects_submitted_diagnosis() -> None:
    driver = Driver(MITIGATED)
    driver.press("d")
    assert PLAN.choice_texts[driver.state.dialog_index] == PLAN.root_cause


def test_escape_closes_dialog_and_restores_focus() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press("shift+tab", "m", "down", "right", "escape")
    assert driver.drill.commands == []
    assert (driver.state.dialog, driver.ui.pane) == ("", LOG_PANE)


def test_dialog_changes_setting() -> None:
    driver = Driver(ACKNOWLEDGED)
    index = next(i for i, setting in enumerate(ACKNOWLEDGED.settings) if setting.name == "fencing")
    driver.press("m", *["down"] * index)
    driver.press("enter")
    assert "already" in driver.notices[-1]
    driver.press("right", "enter")
    assert driver.drill.commands == ["mitigate fencing on"]


def test_dialog_changes_several_settings_in_a_row() -> None:
    driver = Driver(ACKNOWLEDGED)
    indexes = {setting.name: i for i, setting in enumerate(ACKNOWLEDGED.settings)}
    driver.press("m", *["down"] * indexes["fencing"], "right", "space")
    assert driver.state.dialog == "mitigate"
    driver.press(*["up"] * len(indexes), *["down"] * indexes["watchdog"], "right", "enter")
    assert (driver.drill.commands, driver.state.dialog) == (["mitigate fencing on", "mitigate watchdog on"], "")
    driver.press("d", "space")
    assert len(driver.drill.commands) == 2, "an answer is given by enter alone"


def test_resolve_asks_for_confirmation() -> None:
    driver = Driver(RECOVERED)
    driver.press("D")
    assert driver.drill.commands == []
    driver.press("enter")
    assert driver.drill.commands == ["resolve"]
    assert driver.notices == ["resolve: pending: waiting for the current requests to confirm recovery"]


def test_resolve_prompts_for_missing_summary() -> None:
    driver = Driver(replace(RECOVERED, summary=""))
    driver.press("D", "enter")
    assert driver.drill.commands == []
    assert "root cause" in driver.ui.prompt.preview[0].text  # type: ignore[union-attr]
    driver.press("escape", "enter", *"asleep", "enter")
    assert driver.drill.commands == ["note asleep", "resolve"]
    silent = Driver(replace(RECOVERED, summary=""))
    silent.press("D", "enter", "enter")
    assert (silent.drill.commands, silent.state.dialog) == (["resolve"], "")


def test_hint_asks_for_confirmation_and_appears_above_alert() -> None:
    driver = Driver(QUIET)
    assert "h Hint" not in keys_of(driver)
    driver = Driver(ACKNOWLEDGED)
    driver.press("h", "escape", "h")
    assert driver.drill.commands == []
    driver.press("enter")
    assert driver.drill.commands == ["hint"]


def test_unbound_key_closes_dialog_without_requesting_hint() -> None:
    driver = Driver(ACKNOWLEDGED)
    for key, opens in (
        ("d", "diagnose"),
        ("m", "mitigate"),
        ("h", "hint"),
        ("down", ""),
        ("tab", ""),
        ("x", ""),
        ("D", "resolve"),
    ):
        driver.press("h", key)
        assert driver.state.dialog == opens, key
        driver.press("escape", "escape", "escape")
    driver.press("h", "slash")
    assert (driver.state.dialog, driver.ui.prompt is not None) == ("", True)
    driver.press("escape", "m", "right", "d")
    assert driver.state.dialog == "diagnose"
    driver.press("h", "enter")
    assert driver.drill.commands == ["diagnose H"], "there it is a letter"


def test_hint_cost_is_shown_before_and_after() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press("h")
    assert "enter Show hint" in keys_of(driver)
    driver.press("enter")
    assert driver.notices == ["hint shown in the ALERTS pane (−4 points)"]


def test_summary_is_entered_from_diagnosis_dialog() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press("d", "w", *"w1", "space", *"slept", "enter")
    assert driver.drill.commands in (["note w1slept"], ["note w1 slept"])
    assert driver.state.dialog == "diagnose"


def test_log_filters_while_typing_and_enter_follows_order() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press("slash", *"order-1003")
    assert driver.entries
    assert all("order-1003" in entry.line.text for entry in driver.entries)
    driver.press("enter", "escape", "l")
    assert (driver.ui.filter, driver.ui.pane) == ("", LOG_PANE)
    entry = next(entry for entry in driver.entries if "order-1005" in entry.line.text)
    driver.store.dispatch(r.StateChanged(replace(driver.state, selected_line_id=entry.reference)))
    driver.press("enter")
    assert (driver.ui.filter, driver.selected) == ("order-1005", entry)


def test_search_lists_one_batch_at_a_time_starting_with_the_latest_impact() -> None:
    driver = Driver(RECOVERED)
    driver.press("slash", *"order-1003", "enter")
    assert {entry.batch for entry in driver.entries} == {4}
    assert "from 1:00 to 1:20 matching order-1003" in log_text(driver)
    assert "each reuses the IDs. 5 other batches have matches" in log_text(driver)
    driver.press("left")
    assert {entry.batch for entry in driver.entries} == {3}


def test_search_covers_batches_whose_logs_are_not_in_the_view() -> None:
    driver = Driver(replace(MITIGATED, has_steady_traffic=True))
    driver.press("slash", *"order-1003", "enter")
    trimmed = tuple(replace(batch, observation=replace(batch.observation, lines=())) for batch in MITIGATED.batches[:3])
    driver.drill.on_change(replace(driver.drill.view, batches=(*trimmed, *MITIGATED.batches[3:])))
    assert {entry.batch for entry in driver.entries} == {1, 2, 3, 4, 5}
    assert len({entry.reference for entry in driver.entries}) == len(driver.entries)
    driver.press("left")
    assert {entry.batch for entry in driver.entries} == {4}


def test_search_is_repeated_when_a_batch_completes_and_keeps_the_selection() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press("slash", *"lost", "enter", "up", "up")
    selected = driver.selected
    assert driver.drill.searches == ["l", "lo", "los", "lost"]
    driver.drill.view = MITIGATED
    driver.drill.on_change(MITIGATED)
    assert (driver.drill.searches[4:], driver.selected) == (["lost"], selected)


def test_pin_key_pins_and_unpins_the_selected_line() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press("e")
    assert (driver.drill.commands, driver.ui.pane) == ([], LOG_PANE)
    driver.press("e")  # opens the selected group
    assert driver.drill.commands == []
    driver.press("e")
    reference = driver.selected.reference
    driver.drill.on_change(replace(driver.drill.view, pins={reference: ""}))
    driver.press("e")
    assert driver.drill.commands == [f"pin {reference}", f"unpin {reference}"]


def test_pin_list_unpins_and_leads_to_the_line() -> None:
    driver = Driver(MITIGATED)
    driver.press("p", "e", "down", "enter")
    assert driver.drill.commands == [f"unpin {LOST_LOCKS[0].reference}"]
    assert (driver.state.dialog, driver.ui.pane, driver.selected.line) == ("", LOG_PANE, LOST_LOCKS[1].line)
    empty = Driver(ACKNOWLEDGED)
    empty.press("p", "e", "enter")
    assert (empty.drill.commands, empty.state.dialog) == ([], "")


def test_severity_and_update_need_a_page() -> None:
    driver = Driver(QUIET)
    driver.press("s", "u")
    assert (driver.state.dialog, driver.ui.prompt, len(driver.notices)) == ("", None, 2)
    driver = Driver(ACKNOWLEDGED)
    driver.press("s", "2", "enter", "u", *"[b]x", "enter", "u", "enter")
    assert driver.drill.commands == ["severity 2", "update [b]x"]


def test_detail_is_requested_after_the_diagnosis_only_if_the_drill_asks_for_one() -> None:
    driver = Driver(INVESTIGATING)
    driver.press("d", "a", "enter")
    assert driver.ui.prompt is not None
    assert driver.ui.prompt.preview[0].text == INVESTIGATING.detail_question
    driver.press(*"w2", "enter", "d", "t", *"w1", "enter")
    assert driver.drill.commands == ["diagnose A", "detail w2", "detail w1"]
    assert Driver(replace(INVESTIGATING, detail_question="")).press("d", "a", "enter").prompt is None


def test_event_that_the_newest_batch_lacks_leads_to_the_last_batch_with_it() -> None:
    driver = Driver(RECOVERED)
    driver.press("tab", "tab")
    driver.store.dispatch(r.StateChanged(replace(driver.state, selected_item="w1 request ok")))
    driver.press("enter")
    assert {entry.batch for entry in driver.entries} == {4}


def test_follow_needs_selected_line() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press("slash", *"nowhere", "enter", "enter")
    assert driver.notices == ["no log line selected"]


def test_home_and_end_select_first_and_last_line() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press("l", "home")
    assert driver.selected == driver.entries[0]
    driver.press("down", "end")
    assert (driver.state.selected_line_id, driver.state.batch) == ("", 0), "it follows what is still written"
    assert Driver(STARTING).press("l", "home", "end").pane == LOG_PANE, "before anything is written, too"


def test_enter_on_process_filters_log() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.store.set_ui_fields(pane=PROCESSES_PANE)
    driver.press("down", "enter")
    assert driver.state.process_filter
    assert {entry.line.process for entry in driver.entries} <= {driver.state.process_filter}


def test_restart_needs_selected_process() -> None:
    driver = Driver(MITIGATED)
    driver.press("r")
    assert (driver.drill.commands, driver.ui.pane) == ([], PROCESSES_PANE)
    driver.press("down", "r")
    assert driver.drill.commands == ["restart w2"]


def test_earlier_batch_can_be_opened_and_left() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press("left", "left", "left")
    assert driver.state.batch == 1
    assert driver.drill.commands == ["read 2", "read 1", "read 1"]
    driver.press("escape")
    assert driver.state.batch == 0


def test_older_batch_is_labeled_and_escape_leaves_it_from_process_pane() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press("l", "up", "enter")
    assert (driver.state.batch, driver.ui.filter) == (3, "order-1003")
    driver.drill.on_change(MITIGATED)
    assert "from 0:40 to 1:00 matching order-1003" in log_text(driver)
    driver.press("tab", "tab", "escape")
    assert "since 1:20 matching order-1003" in log_text(driver)


def log_text(driver: Driver) -> str:
    return joined_text(log.rows(driver.store.mode_view(DrillView), driver.ui, 120, 20))


def test_every_group_opens_its_lines_and_escape_returns() -> None:
    driver = Driver(MITIGATED)
    for index, group in enumerate(grouped_log.list_groups(MITIGATED)):
        driver.press("l", "escape", *["down"] * index, "enter")
        found = driver.drill.view.search.with_batch(5, MITIGATED.batches[-1].observation).entries
        assert sum(entry.line.pattern == group.pattern for entry in found) >= group.count > 1
        assert any(entry.line.pattern == group.pattern for entry in driver.entries)
        driver.press("escape")
        assert f"×{group.count} " in log_text(driver)


def test_scrolling_stops_at_end_of_text() -> None:
    for driver in (Driver(replace(ACKNOWLEDGED, alerts=ACKNOWLEDGED.alerts * 9)), Driver(debriefed())):
        driver.press("end")
        last = driver.ui.scroll
        assert last > 0
        assert driver.press("down", "pagedown").scroll == last
        assert driver.press("up").scroll == last - 1


def test_action_result_is_shown_as_notice() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.drill.execute = lambda line: "applies from the next batch"  # type: ignore[method-assign]
    index = next(i for i, setting in enumerate(ACKNOWLEDGED.settings) if setting.name == "watchdog")
    driver.press("m", *["down"] * index, "right", "enter")
    assert driver.notices == ["mitigate watchdog on: applies from the next batch"]


def test_older_changes_and_alerts_are_reachable() -> None:
    driver = Driver(
        replace(
            MITIGATED,
            alerts=MITIGATED.alerts * 6,
            changes=tuple(Change(float(k), "you", f"ttl_ms={k}") for k in range(3)),
        )
    )
    driver.press("down")
    assert driver.ui.scroll == 1
    driver.store.set_ui_fields(pane=CHANGES_PANE, scroll=0)
    driver.press("up")
    assert driver.state.selected_item == "1.0 ttl_ms=1"
    driver.press("down", "down")
    assert driver.state.selected_item == "2.0 ttl_ms=2"


@pytest.mark.parametrize(
    ("line", "given", "dialog"),
    [
        ("ack", ["ack"], ""),
        ("resolve", ["resolve"], ""),
        ("status", ["status"], ""),
        ("mitigate", [], "mitigate"),
        ("causes", [], "diagnose"),
        ("service", [], "service"),
        ("severity", [], "severity"),
        ("sev2", ["sev2"], ""),
    ],
)
def test_command_line_accepts_standard_commands(line: str, given: list[str], dialog: str) -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press("colon", *line, "enter")
    assert (driver.drill.commands, driver.state.dialog) == (given, dialog)


def test_command_line_accepts_line_mode_commands() -> None:
    driver = Driver(ACKNOWLEDGED)
    for line in ("log w1 charge", "ps", "set fencing on"):
        driver.press("colon")
        for character in line:
            driver.keyboard.press("space" if character == " " else character, character)
        driver.press("enter")
    assert (driver.state.process_filter, driver.ui.filter, driver.ui.pane) == ("w1", "charge", PROCESSES_PANE)
    assert driver.drill.commands == ["set fencing on"]


def test_debrief_opens_after_drill_and_offers_another() -> None:
    driver = Driver(ACKNOWLEDGED)
    driver.press("d")
    driver.drill.on_change(debriefed())
    assert (driver.ui.screen, driver.state.dialog) == ("debrief", "")
    driver.press("W", "A")
    assert driver.drill.commands == ["post-mortem", "play"]
    assert driver.notices == ["wrote postmortem.md"]


def test_failed_drill_can_be_restarted() -> None:
    driver = Driver(LOST)
    driver.press("A")
    assert driver.drill.commands == ["play"]


def test_drill_keys_are_unambiguous_and_cannot_open_incident_list() -> None:
    for ui in (Driver(ACKNOWLEDGED).ui, *(Driver(MITIGATED).press(key) for key in "dsop"), Driver(debriefed()).ui):
        assert MODES.current(ui).name == "drill"
        keys = [key for action in keys_in_scope(ui) for key in action.keys]
        assert sorted(keys) == sorted(set(keys))
        assert not {"incidents", "live", "faults", "raft", "gossip"} & {
            action.name for action in MODES.offered_actions(ui)
        }


def test_selected_batch_stays_when_next_batch_starts() -> None:
    """The log is reloaded from the batch's files. Escape returns to the newest batch."""
    driver = Driver(ACKNOWLEDGED)
    driver.press("l", "up")
    assert driver.state.batch == 3
    older = tuple(replace(batch, observation=replace(batch.observation, lines=())) for batch in ACKNOWLEDGED.batches)
    driver.drill.on_change(replace(ACKNOWLEDGED, batches=(*older, MITIGATED.batches[-1])))
    driver.drill.on_change(replace(ACKNOWLEDGED, batches=(*older, MITIGATED.batches[-1])))
    assert driver.drill.commands == ["read 3"]
    assert driver.state.batch == 3
    driver.press("escape")
    assert driver.state.batch == 0


def test_selection_follows_metric_when_order_changes() -> None:
    driver = Driver(QUIET)
    driver.press("tab", "tab", "down", "down")
    name = driver.state.selected_item
    driver.drill.on_change(ACKNOWLEDGED)
    assert driver.state.selected_item == name
    driver.press("enter")
    assert driver.ui.filter == name
