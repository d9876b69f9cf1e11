"""Drill keys: actions, dialogs and navigation, and the commands that they submit."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from cluster.telemetry.view import EMPTY
from scenarios.drill.observations import Change
from tests.tui.builders import MODES, build_context, keys_in_scope, ui_state
from tests.tui.drill_views import ACTED, LOST, PAGING, PLAN, QUIET, RECOVERED, STARTING, TAKEN, FakeDrill, debriefed
from tests.tui.row_text import joined_text
from tui.modes.drill.mode import DrillMode
from tui.modes.drill.panes import log, status
from tui.modes.drill.panes.marks import older_batch
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import CHANGES_PANE, DEBRIEF_PANES, LOG_PANE, PANES, PROCESSES_PANE, DrillView
from tui.shell import reducer as r
from tui.shell.footer import key_rows
from tui.shell.keyboard import Keyboard
from tui.shell.store import Store
from tui.state import UiState


class Driver:
    """Sends keys to a drill controller with a fixed view, and acts as its dashboard."""

    def __init__(self, view: DrillView) -> None:
        self.drill = FakeDrill(view)
        self.store = Store(EMPTY, ui_state(screen="desk", lab=False))
        self.notices: list[str] = []
        self.opened: list[str] = []
        self.keyboard = Keyboard(build_context(self.store, self, DrillMode(self.drill)))
        self.drill.changed(view)

    def press(self, *keys: str) -> UiState:
        for key in keys:
            self.keyboard.press(key, key if len(key) == 1 else "")
        return self.ui

    @property
    def ui(self) -> UiState:
        return self.store.ui

    @property
    def desk(self) -> DrillState:
        return self.ui.of(DrillState)

    # ---- Dashboard protocol

    def say(self, text: str, *, bad: bool = False) -> None:
        self.notices.append(text)

    def begin(self, task: Coroutine[Any, Any, None], name: str) -> None:
        asyncio.run(task)  # type: ignore[arg-type]

    def open(self, what: str) -> None:
        self.opened.append(what)

    def bell(self) -> None:
        self.opened.append("bell")

    def copy(self, what: str) -> None:
        self.opened.append(what)

    def leave(self) -> None:
        self.opened.append("leave")

    def panes(self) -> int:
        return len(PANES)

    def pane(self) -> str:
        panes = DEBRIEF_PANES if self.ui.screen == "debrief" else PANES
        return panes[(self.ui.pane - 1) % len(panes)]

    def row_panes(self, name: str) -> list[SimpleNamespace]:
        return [SimpleNamespace(cells=70, lines_free=4)]


def keys_of(driver: Driver, width: int = 200) -> str:
    return "".join(text for text, _ in key_rows(MODES, driver.ui, width)[0])


def test_ack_key_acknowledges_page() -> None:
    driver = Driver(PAGING)
    driver.press("a")
    assert driver.drill.given == ["take"]


@pytest.mark.parametrize("view", [PAGING, TAKEN], ids=["paged", "acknowledged"])
def test_footer_offers_hint_at_80_columns(view: DrillView) -> None:
    assert "h Hint" in keys_of(Driver(view), 80)


def test_new_pages_ring_bell_until_acknowledged() -> None:
    driver = Driver(QUIET)
    assert driver.opened == []
    driver.drill.changed(PAGING)
    driver.drill.changed(replace(PAGING, now_s=47.0))
    assert driver.opened == ["bell"]
    driver.drill.changed(replace(TAKEN, pages=(*TAKEN.pages, *TAKEN.pages)))
    assert driver.opened == ["bell"]


def test_inapplicable_keys_show_notice_and_are_hidden() -> None:
    driver = Driver(QUIET)
    assert "a Ack" not in keys_of(driver)
    assert "D Resolve" not in keys_of(driver)
    driver.press("a", "D")
    assert driver.drill.given == []
    assert driver.notices == ["take: you have not been paged yet", "you have not been paged yet"]
    assert "a Ack" in keys_of(Driver(PAGING))


def test_letter_selects_diagnosis_and_enter_submits_it() -> None:
    driver = Driver(TAKEN)
    driver.press("d", "c")
    assert (driver.desk.asks, driver.desk.chosen) == ("diagnose", 2)
    driver.press("down", "enter")
    assert driver.drill.given == ["diagnose D"]
    assert driver.notices == ["diagnosis submitted; you can change it at any time"]
    assert (driver.ui.screen, driver.desk.asks, driver.ui.pane) == ("desk", "", 1)


def test_dialog_preselects_submitted_diagnosis() -> None:
    driver = Driver(ACTED)
    driver.press("d")
    assert PLAN.answers[driver.desk.chosen] == PLAN.right


def test_escape_closes_dialog_and_restores_focus() -> None:
    driver = Driver(TAKEN)
    driver.press("tab", "tab", "m", "down", "right", "escape")
    assert driver.drill.given == []
    assert (driver.desk.asks, driver.ui.pane) == ("", LOG_PANE)


def test_dialog_changes_setting() -> None:
    driver = Driver(TAKEN)
    place = next(i for i, lever in enumerate(TAKEN.levers) if lever.name == "fencing")
    driver.press("m", *["down"] * place)
    driver.press("enter")
    assert "already" in driver.notices[-1]
    driver.press("right", "enter")
    assert driver.drill.given == ["set fencing on"]


def test_dialog_changes_several_settings_in_a_row() -> None:
    driver = Driver(TAKEN)
    places = {lever.name: i for i, lever in enumerate(TAKEN.levers)}
    driver.press("m", *["down"] * places["fencing"], "right", "space")
    assert driver.desk.asks == "act"
    driver.press(*["up"] * len(places), *["down"] * places["watchdog"], "right", "enter")
    assert (driver.drill.given, driver.desk.asks) == (["set fencing on", "set watchdog on"], "")
    driver.press("d", "space")
    assert len(driver.drill.given) == 2, "an answer is given by enter alone"


def test_resolve_asks_for_confirmation() -> None:
    driver = Driver(RECOVERED)
    driver.press("D")
    assert driver.drill.given == []
    driver.press("enter")
    assert driver.drill.given == ["over"]
    assert driver.notices == ["resolve: pending: the running batch must also be clean"]


def test_resolve_prompts_for_missing_summary() -> None:
    driver = Driver(replace(RECOVERED, words=""))
    driver.press("D", "enter")
    assert driver.drill.given == []
    assert "root cause" in driver.ui.prompt.preview[0].text  # type: ignore[union-attr]
    driver.press("escape", "enter", *"asleep", "enter")
    assert driver.drill.given == ["note asleep", "over"]
    silent = Driver(replace(RECOVERED, words=""))
    silent.press("D", "enter", "enter")
    assert (silent.drill.given, silent.desk.asks) == (["over"], "")


def test_hint_asks_for_confirmation_and_appears_above_alert() -> None:
    driver = Driver(QUIET)
    assert "h Hint" not in keys_of(driver)
    driver = Driver(TAKEN)
    driver.press("h", "escape", "h")
    assert driver.drill.given == []
    driver.press("enter")
    assert driver.drill.given == ["hint"]


def test_unbound_key_closes_dialog_without_requesting_hint() -> None:
    driver = Driver(TAKEN)
    for key, opens in (
        ("d", "diagnose"),
        ("m", "act"),
        ("h", "hint"),
        ("down", ""),
        ("tab", ""),
        ("x", ""),
        ("D", "over"),
    ):
        driver.press("h", key)
        assert driver.desk.asks == opens, key
        driver.press("escape", "escape", "escape")
    driver.press("h", "slash")
    assert (driver.desk.asks, driver.ui.prompt is not None) == ("", True)
    driver.press("escape", "m", "right", "d")
    assert driver.desk.asks == "diagnose"
    driver.press("h", "enter")
    assert driver.drill.given == ["diagnose H"], "there it is a letter"


def test_hint_cost_is_shown_before_and_after() -> None:
    driver = Driver(TAKEN)
    driver.press("h")
    assert "enter Show hint" in keys_of(driver)
    driver.press("enter")
    assert driver.notices == ["hint shown in the ALERTS pane (−4 points)"]


def test_summary_is_entered_from_diagnosis_dialog() -> None:
    driver = Driver(TAKEN)
    driver.press("d", "w", *"w1", "space", *"slept", "enter")
    assert driver.drill.given in (["note w1slept"], ["note w1 slept"])
    assert driver.desk.asks == "diagnose"


def test_log_filters_while_typing_and_enter_follows_order() -> None:
    driver = Driver(TAKEN)
    driver.press("slash", *"order-1003")
    found = log.lines(driver.store.get(DrillView), driver.ui)
    assert found
    assert all("order-1003" in line.text for line in found)
    driver.press("enter", "escape")
    assert (driver.ui.filter, driver.ui.pane) == ("", LOG_PANE)
    place = next(
        i for i, line in enumerate(log.lines(driver.store.get(DrillView), driver.ui)) if "order-1005" in line.text
    )
    driver.store.act(r.StateChanged(replace(driver.desk, row=place)))
    driver.press("enter")
    assert driver.ui.filter == "order-1005"


def test_pin_key_pins_file_of_selected_line() -> None:
    driver = Driver(TAKEN)
    driver.press("e")
    assert (driver.drill.given, driver.ui.pane) == ([], LOG_PANE)
    driver.press("up", "up", "e")
    line = log.line(driver.store.get(DrillView), driver.ui)
    assert line is not None
    assert driver.drill.given == [f"pin {line.file}"]


def test_follow_needs_selected_line() -> None:
    driver = Driver(TAKEN)
    driver.press("slash", *"nowhere", "enter", "enter")
    assert driver.notices == ["no log line selected"]


def test_home_and_end_select_first_and_last_line() -> None:
    driver = Driver(TAKEN)
    driver.press("tab", "tab", "home")
    assert log.selected_index(driver.store.get(DrillView), driver.ui) == 0
    driver.press("down", "end")
    assert (driver.desk.row, driver.desk.batch) == (-1, 0), "it follows what is still written"
    assert Driver(STARTING).press("tab", "tab", "home", "end").pane == LOG_PANE, "before anything is written, too"


def test_enter_on_process_filters_log() -> None:
    driver = Driver(TAKEN)
    driver.store.note(pane=PROCESSES_PANE)
    driver.press("down", "enter")
    assert driver.desk.process
    assert {line.process for line in log.lines(driver.store.get(DrillView), driver.ui)} <= {driver.desk.process}


def test_restart_needs_selected_process() -> None:
    driver = Driver(ACTED)
    driver.press("r")
    assert (driver.drill.given, driver.ui.pane) == ([], PROCESSES_PANE)
    driver.press("down", "r")
    assert driver.drill.given == [f"restart {ACTED.batches[-1].seen.processes[1].name}"]


def test_earlier_batch_can_be_opened_and_left() -> None:
    driver = Driver(TAKEN)
    driver.press("left", "left", "left")
    assert driver.desk.batch == 1
    assert driver.drill.given == ["read 2", "read 1", "read 1"]
    driver.press("escape")
    assert driver.desk.batch == 0


def test_older_batch_is_labeled_and_escape_leaves_it_from_process_pane() -> None:
    driver = Driver(TAKEN)
    driver.press("tab", "tab", "up", "enter")
    assert (driver.desk.batch, driver.ui.filter) == (3, "order-1003")
    driver.drill.changed(ACTED)
    assert older_batch(driver.store.get(DrillView), driver.ui) == 3
    assert "esc all lines" in joined_text(status.rows(driver.store.get(DrillView), driver.ui, 120, 1))
    driver.press("tab", "tab")
    assert "esc batch 5" in joined_text(status.rows(driver.store.get(DrillView), driver.ui, 120, 1))
    driver.press("escape")
    assert (older_batch(driver.store.get(DrillView), driver.ui), driver.ui.filter) == (0, "order-1003")


def test_scrolling_stops_at_end_of_text() -> None:
    often = tuple(replace(TAKEN.pages[0], at_s=44.0 + k) for k in range(9))
    for driver in (Driver(replace(TAKEN, pages=often)), Driver(debriefed())):
        driver.press("end")
        last = driver.ui.scroll
        assert last > 0
        assert driver.press("down", "pagedown").scroll == last
        assert driver.press("up").scroll == last - 1


def test_action_result_is_shown_as_notice() -> None:
    driver = Driver(TAKEN)
    driver.drill.give = lambda line: "applies from the next batch"  # type: ignore[method-assign]
    place = next(i for i, lever in enumerate(TAKEN.levers) if lever.name == "watchdog")
    driver.press("m", *["down"] * place, "right", "enter")
    assert driver.notices == ["mitigate watchdog on: applies from the next batch"]


def test_status_line_hides_console_keys_while_dialog_is_open() -> None:
    driver = Driver(TAKEN)
    driver.press("tab", "tab", "up", "enter")
    assert "esc" in joined_text(status.rows(driver.store.get(DrillView), driver.ui, 80, 1))
    driver.press("m")
    assert "esc" not in joined_text(status.rows(driver.store.get(DrillView), driver.ui, 80, 1))


def test_older_changes_and_alerts_are_reachable() -> None:
    driver = Driver(
        replace(ACTED, pages=ACTED.pages * 4, changes=tuple(Change(float(k), "you", f"ttl_ms={k}") for k in range(3)))
    )
    driver.press("down")
    assert driver.ui.scroll == 1
    driver.store.note(pane=CHANGES_PANE, scroll=0)
    driver.press("up")
    assert driver.desk.name == "1.0 ttl_ms=1"
    driver.press("down", "down")
    assert driver.desk.name == "2.0 ttl_ms=2"


@pytest.mark.parametrize(
    ("line", "given", "dialog"),
    [
        ("ack", ["ack"], ""),
        ("resolve", ["resolve"], ""),
        ("status", ["status"], ""),
        ("mitigate", [], "act"),
        ("causes", [], "diagnose"),
    ],
)
def test_command_line_accepts_standard_commands(line: str, given: list[str], dialog: str) -> None:
    driver = Driver(TAKEN)
    driver.press("colon", *line, "enter")
    assert (driver.drill.given, driver.desk.asks) == (given, dialog)


def test_command_line_accepts_line_mode_commands() -> None:
    driver = Driver(TAKEN)
    for line in ("log w1 charge", "ps", "set fencing on"):
        driver.press("colon")
        for sign in line:
            driver.keyboard.press("space" if sign == " " else sign, sign)
        driver.press("enter")
    assert (driver.desk.process, driver.ui.filter, driver.ui.pane) == ("w1", "charge", PROCESSES_PANE)
    assert driver.drill.given == ["set fencing on"]


def test_debrief_opens_after_drill_and_offers_another() -> None:
    driver = Driver(TAKEN)
    driver.press("d")
    driver.drill.changed(debriefed())
    assert (driver.ui.screen, driver.desk.asks) == ("debrief", "")
    driver.press("W", "A")
    assert driver.drill.given == ["post-mortem", "play"]
    assert driver.notices == ["wrote postmortem.md"]


def test_failed_drill_can_be_restarted() -> None:
    driver = Driver(LOST)
    driver.press("A")
    assert driver.drill.given == ["play"]


def test_drill_keys_are_unambiguous_and_cannot_open_incident_list() -> None:
    for ui in (Driver(TAKEN).ui, Driver(TAKEN).press("d"), Driver(debriefed()).ui):
        assert MODES.current(ui).name == "drill"
        keys = [key for action in keys_in_scope(ui) for key in action.keys]
        assert sorted(keys) == sorted(set(keys))
        assert not {"incidents", "live", "faults", "raft", "gossip"} & {action.name for action in MODES.offered(ui)}


def test_selected_batch_stays_when_next_batch_starts() -> None:
    """The log is reloaded from the batch's files. Escape returns to the newest batch."""
    driver = Driver(TAKEN)
    driver.press("tab", "tab", "up")
    assert driver.desk.batch == 3
    older = tuple(replace(batch, seen=replace(batch.seen, lines=())) for batch in TAKEN.batches)
    driver.drill.changed(replace(TAKEN, batches=(*older, ACTED.batches[-1])))
    driver.drill.changed(replace(TAKEN, batches=(*older, ACTED.batches[-1])))
    assert driver.drill.given == ["read 3"]
    assert driver.desk.batch == 3
    driver.press("escape")
    assert driver.desk.batch == 0


def test_selection_follows_metric_when_order_changes() -> None:
    driver = Driver(QUIET)
    driver.press("tab", "down", "down")
    name = driver.desk.name
    driver.drill.changed(TAKEN)
    assert driver.desk.name == name
    driver.press("enter")
    assert driver.ui.filter == name
