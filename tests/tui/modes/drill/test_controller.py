"""The keys of a drill: each does what its word says, questions can be left, and the drill gets the words of the line mode."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from cluster.telemetry.view import EMPTY
from scenarios.drill.seen import Change
from tests.tui.builders import MODES, build_context, keys_in_scope, ui_state
from tests.tui.drill_views import ACTED, LOST, PAGING, PLAN, QUIET, RECOVERED, STARTING, TAKEN, StandingDrill, debriefed
from tests.tui.reading import whole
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


class Sitting:
    """The keyboard at the desk of a drill that stands at a moment."""

    def __init__(self, view: DrillView) -> None:
        self.drill = StandingDrill(view)
        self.store = Store(EMPTY, ui_state(screen="desk", lab=False))
        self.said: list[str] = []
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

    # ---- the dashboard

    def say(self, text: str, *, bad: bool = False) -> None:
        self.said.append(text)

    def begin(self, deed: Coroutine[Any, Any, None], name: str) -> None:
        asyncio.run(deed)  # type: ignore[arg-type]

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


def keys_of(sitting: Sitting, width: int = 200) -> str:
    return "".join(text for text, _ in key_rows(MODES, sitting.ui, width)[0])


def test_a_page_is_taken_with_one_key() -> None:
    sitting = Sitting(PAGING)
    sitting.press("a")
    assert sitting.drill.given == ["take"]


def test_whoever_is_paged_hears_it_until_the_page_is_taken() -> None:
    sitting = Sitting(QUIET)
    assert sitting.opened == []
    sitting.drill.changed(PAGING)
    sitting.drill.changed(replace(PAGING, now_s=47.0))
    assert sitting.opened == ["bell"]
    sitting.drill.changed(replace(TAKEN, pages=(*TAKEN.pages, *TAKEN.pages)))
    assert sitting.opened == ["bell"]


def test_what_means_nothing_is_told_and_not_shown() -> None:
    sitting = Sitting(QUIET)
    assert "a Ack" not in keys_of(sitting)
    assert "D Resolve" not in keys_of(sitting)
    sitting.press("a", "D")
    assert sitting.drill.given == []
    assert sitting.said == ["take: you have not been paged yet", "you have not been paged yet"]
    assert "a Ack" in keys_of(Sitting(PAGING))


def test_a_diagnosis_is_chosen_by_its_letter_and_kept_by_enter() -> None:
    sitting = Sitting(TAKEN)
    sitting.press("d", "c")
    assert (sitting.desk.asks, sitting.desk.chosen) == ("diagnose", 2)
    sitting.press("down", "enter")
    assert sitting.drill.given == ["diagnose D"]
    assert sitting.said == ["diagnosis submitted; you can change it at any time"]
    assert (sitting.ui.screen, sitting.desk.asks, sitting.ui.pane) == ("desk", "", 1)


def test_the_kept_answer_is_the_first_one_chosen() -> None:
    sitting = Sitting(ACTED)
    sitting.press("d")
    assert PLAN.answers[sitting.desk.chosen] == PLAN.right


def test_escape_leaves_a_question_as_it_was_and_the_pane_before_is_there_again() -> None:
    sitting = Sitting(TAKEN)
    sitting.press("tab", "tab", "m", "down", "right", "escape")
    assert sitting.drill.given == []
    assert (sitting.desk.asks, sitting.ui.pane) == ("", LOG_PANE)


def test_a_setting_gets_another_value() -> None:
    sitting = Sitting(TAKEN)
    place = next(i for i, lever in enumerate(TAKEN.levers) if lever.name == "fencing")
    sitting.press("m", *["down"] * place)
    sitting.press("enter")
    assert "already" in sitting.said[-1]
    sitting.press("right", "enter")
    assert sitting.drill.given == ["set fencing on"]


def test_several_settings_are_changed_one_after_another() -> None:
    sitting = Sitting(TAKEN)
    places = {lever.name: i for i, lever in enumerate(TAKEN.levers)}
    sitting.press("m", *["down"] * places["fencing"], "right", "space")
    assert sitting.desk.asks == "act"
    sitting.press(*["up"] * len(places), *["down"] * places["watchdog"], "right", "enter")
    assert (sitting.drill.given, sitting.desk.asks) == (["set fencing on", "set watchdog on"], "")
    sitting.press("d", "space")
    assert len(sitting.drill.given) == 2, "an answer is given by enter alone"


def test_over_asks_first() -> None:
    sitting = Sitting(RECOVERED)
    sitting.press("D")
    assert sitting.drill.given == []
    sitting.press("enter")
    assert sitting.drill.given == ["over"]
    assert sitting.said == ["resolve: pending: the running batch must also be clean"]


def test_who_has_written_nothing_yet_tells_first_what_it_was() -> None:
    sitting = Sitting(replace(RECOVERED, words=""))
    sitting.press("D", "enter")
    assert sitting.drill.given == []
    assert "root cause" in sitting.ui.prompt.preview[0].text  # type: ignore[union-attr]
    sitting.press("escape", "enter", *"asleep", "enter")
    assert sitting.drill.given == ["note asleep", "over"]
    silent = Sitting(replace(RECOVERED, words=""))
    silent.press("D", "enter", "enter")
    assert (silent.drill.given, silent.desk.asks) == (["over"], "")


def test_a_hint_asks_first_and_stands_above_the_page() -> None:
    sitting = Sitting(QUIET)
    assert "h Hint" not in keys_of(sitting)
    sitting = Sitting(TAKEN)
    sitting.press("h", "escape", "h")
    assert sitting.drill.given == []
    sitting.press("enter")
    assert sitting.drill.given == ["hint"]


def test_a_key_that_means_nothing_in_a_question_is_the_desks_and_buys_nothing() -> None:
    sitting = Sitting(TAKEN)
    for key, opens in (
        ("d", "diagnose"),
        ("m", "act"),
        ("h", "hint"),
        ("down", ""),
        ("tab", ""),
        ("x", ""),
        ("D", "over"),
    ):
        sitting.press("h", key)
        assert sitting.desk.asks == opens, key
        sitting.press("escape", "escape", "escape")
    sitting.press("h", "slash")
    assert (sitting.desk.asks, sitting.ui.prompt is not None) == ("", True)
    sitting.press("escape", "m", "right", "d")
    assert sitting.desk.asks == "diagnose"
    sitting.press("h", "enter")
    assert sitting.drill.given == ["diagnose H"], "there it is a letter"


def test_what_a_hint_costs_is_said_before_and_after() -> None:
    sitting = Sitting(TAKEN)
    sitting.press("h")
    assert "enter Show hint" in keys_of(sitting)
    sitting.press("enter")
    assert sitting.said == ["hint shown in the ALERTS pane (−4 points)"]


def test_own_words_are_written_into_the_question() -> None:
    sitting = Sitting(TAKEN)
    sitting.press("d", "w", *"w1", "space", *"slept", "enter")
    assert sitting.drill.given in (["note w1slept"], ["note w1 slept"])
    assert sitting.desk.asks == "diagnose"


def test_the_log_is_searched_while_it_is_written_and_enter_follows_an_order() -> None:
    sitting = Sitting(TAKEN)
    sitting.press("slash", *"order-1003")
    found = log.lines(sitting.store.get(DrillView), sitting.ui)
    assert found
    assert all("order-1003" in line.text for line in found)
    sitting.press("enter", "escape")
    assert (sitting.ui.filter, sitting.ui.pane) == ("", LOG_PANE)
    place = next(
        i for i, line in enumerate(log.lines(sitting.store.get(DrillView), sitting.ui)) if "order-1005" in line.text
    )
    sitting.store.act(r.StateChanged(replace(sitting.desk, row=place)))
    sitting.press("enter")
    assert sitting.ui.filter == "order-1005"


def test_the_file_of_the_chosen_line_is_pinned() -> None:
    sitting = Sitting(TAKEN)
    sitting.press("e")
    assert (sitting.drill.given, sitting.ui.pane) == ([], LOG_PANE)
    sitting.press("up", "up", "e")
    line = log.line(sitting.store.get(DrillView), sitting.ui)
    assert line is not None
    assert sitting.drill.given == [f"pin {line.file}"]


def test_where_there_is_no_line_none_is_followed() -> None:
    sitting = Sitting(TAKEN)
    sitting.press("slash", *"nowhere", "enter", "enter")
    assert sitting.said == ["no log line selected"]


def test_home_and_end_lead_to_the_first_and_the_last_line() -> None:
    sitting = Sitting(TAKEN)
    sitting.press("tab", "tab", "home")
    assert log.place(sitting.store.get(DrillView), sitting.ui) == 0
    sitting.press("down", "end")
    assert (sitting.desk.row, sitting.desk.batch) == (-1, 0), "it follows what is still written"
    assert Sitting(STARTING).press("tab", "tab", "home", "end").pane == LOG_PANE, "before anything is written, too"


def test_a_process_leads_to_its_log() -> None:
    sitting = Sitting(TAKEN)
    sitting.store.note(pane=PROCESSES_PANE)
    sitting.press("down", "enter")
    assert sitting.desk.process
    assert {line.process for line in log.lines(sitting.store.get(DrillView), sitting.ui)} <= {sitting.desk.process}


def test_a_process_is_restarted_once_it_was_chosen() -> None:
    sitting = Sitting(ACTED)
    sitting.press("r")
    assert (sitting.drill.given, sitting.ui.pane) == ([], PROCESSES_PANE)
    sitting.press("down", "r")
    assert sitting.drill.given == [f"restart {ACTED.batches[-1].seen.processes[1].name}"]


def test_an_earlier_batch_is_looked_at_and_left_again() -> None:
    sitting = Sitting(TAKEN)
    sitting.press("left", "left", "left")
    assert sitting.desk.batch == 1
    assert sitting.drill.given == ["read 2", "read 1", "read 1"]
    sitting.press("escape")
    assert sitting.desk.batch == 0


def test_an_older_batch_is_named_and_escape_leads_back_from_its_processes() -> None:
    sitting = Sitting(TAKEN)
    sitting.press("tab", "tab", "up", "enter")
    assert (sitting.desk.batch, sitting.ui.filter) == (3, "order-1003")
    sitting.drill.changed(ACTED)
    assert older_batch(sitting.store.get(DrillView), sitting.ui) == 3
    assert "esc all lines" in whole(status.rows(sitting.store.get(DrillView), sitting.ui, 120, 1))
    sitting.press("tab", "tab")
    assert "esc batch 5" in whole(status.rows(sitting.store.get(DrillView), sitting.ui, 120, 1))
    sitting.press("escape")
    assert (older_batch(sitting.store.get(DrillView), sitting.ui), sitting.ui.filter) == (0, "order-1003")


def test_a_text_is_scrolled_to_its_end_and_the_way_back_begins_at_once() -> None:
    often = tuple(replace(TAKEN.pages[0], at_s=44.0 + k) for k in range(9))
    for sitting in (Sitting(replace(TAKEN, pages=often)), Sitting(debriefed())):
        sitting.press("end")
        last = sitting.ui.scroll
        assert last > 0
        assert sitting.press("down", "pagedown").scroll == last
        assert sitting.press("up").scroll == last - 1


def test_what_came_of_a_deed_is_said_where_no_pane_shows_it() -> None:
    sitting = Sitting(TAKEN)
    sitting.drill.give = lambda line: "applies from the next batch"  # type: ignore[method-assign]
    place = next(i for i, lever in enumerate(TAKEN.levers) if lever.name == "watchdog")
    sitting.press("m", *["down"] * place, "right", "enter")
    assert sitting.said == ["mitigate watchdog on: applies from the next batch"]


def test_keys_of_the_desk_are_not_promised_while_a_question_is_open() -> None:
    sitting = Sitting(TAKEN)
    sitting.press("tab", "tab", "up", "enter")
    assert "esc" in whole(status.rows(sitting.store.get(DrillView), sitting.ui, 80, 1))
    sitting.press("m")
    assert "esc" not in whole(status.rows(sitting.store.get(DrillView), sitting.ui, 80, 1))


def test_older_changes_and_pages_are_gone_to() -> None:
    sitting = Sitting(
        replace(ACTED, pages=ACTED.pages * 4, changes=tuple(Change(float(k), "you", f"ttl_ms={k}") for k in range(3)))
    )
    sitting.press("down")
    assert sitting.ui.scroll == 1
    sitting.store.note(pane=CHANGES_PANE, scroll=0)
    sitting.press("up")
    assert sitting.desk.name == "1.0 ttl_ms=1"
    sitting.press("down", "down")
    assert sitting.desk.name == "2.0 ttl_ms=2"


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
    sitting = Sitting(TAKEN)
    sitting.press("colon", *line, "enter")
    assert (sitting.drill.given, sitting.desk.asks) == (given, dialog)


def test_the_words_of_the_line_mode_are_understood() -> None:
    sitting = Sitting(TAKEN)
    for line in ("log w1 charge", "ps", "set fencing on"):
        sitting.press("colon")
        for sign in line:
            sitting.keyboard.press("space" if sign == " " else sign, sign)
        sitting.press("enter")
    assert (sitting.desk.process, sitting.ui.filter, sitting.ui.pane) == ("w1", "charge", PROCESSES_PANE)
    assert sitting.drill.given == ["set fencing on"]


def test_afterwards_there_is_the_debrief_and_another_drill() -> None:
    sitting = Sitting(TAKEN)
    sitting.press("d")
    sitting.drill.changed(debriefed())
    assert (sitting.ui.screen, sitting.desk.asks) == ("debrief", "")
    sitting.press("W", "A")
    assert sitting.drill.given == ["post-mortem", "play"]
    assert sitting.said == ["wrote postmortem.md"]


def test_a_drill_that_could_not_go_on_can_be_begun_again() -> None:
    sitting = Sitting(LOST)
    sitting.press("A")
    assert sitting.drill.given == ["play"]


def test_no_key_of_a_drill_means_two_things_or_leads_to_the_incidents() -> None:
    for ui in (Sitting(TAKEN).ui, Sitting(TAKEN).press("d"), Sitting(debriefed()).ui):
        assert MODES.current(ui).name == "drill"
        keys = [key for action in keys_in_scope(ui) for key in action.keys]
        assert sorted(keys) == sorted(set(keys))
        assert not {"incidents", "live", "faults", "raft", "gossip"} & {action.name for action in MODES.offered(ui)}


def test_the_next_batch_takes_nothing_away_that_somebody_looks_at() -> None:
    """Its lines are read again from its files; escape goes to the newest."""
    sitting = Sitting(TAKEN)
    sitting.press("tab", "tab", "up")
    assert sitting.desk.batch == 3
    older = tuple(replace(batch, seen=replace(batch.seen, lines=())) for batch in TAKEN.batches)
    sitting.drill.changed(replace(TAKEN, batches=(*older, ACTED.batches[-1])))
    sitting.drill.changed(replace(TAKEN, batches=(*older, ACTED.batches[-1])))
    assert sitting.drill.given == ["read 3"]
    assert sitting.desk.batch == 3
    sitting.press("escape")
    assert sitting.desk.batch == 0


def test_the_cursor_stays_on_its_figure_when_others_pass_it() -> None:
    sitting = Sitting(QUIET)
    sitting.press("tab", "down", "down")
    name = sitting.desk.name
    sitting.drill.changed(TAKEN)
    assert sitting.desk.name == name
    sitting.press("enter")
    assert sitting.ui.filter == name
