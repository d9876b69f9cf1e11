"""Keys before incidents: what they choose, what they ask of the incident_runs, and what is refused in one line."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.telemetry.view import EMPTY
from scenarios.catalog import entry
from scenarios.watch.run_view import AskedFault, ProcessSeen
from tests.tui.builders import MODES, build_context, ui_state
from tests.tui.golden.kept_runs import incidents_at
from tests.tui.incident_views import three_texts, view_of
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.runs import card_of
from tui.modes.incidents.screens.catalog import IncidentsScreen
from tui.modes.incidents.screens.run import RunScreen
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import SIDES, IncidentView
from tui.modes.lab.screens.live import LiveScreen
from tui.shell.action import Action
from tui.shell.keyboard import Keyboard
from tui.shell.painter import Pane
from tui.shell.store import Store
from tui.state import StatusText, UiState

SLUG = "stale-lock-holder"
PANES = {"incidents": IncidentsScreen.PANES, "run": RunScreen.PANES}


class FakeRuns:
    """Records what it is asked."""

    def __init__(self) -> None:
        self.asked: list[tuple[object, ...]] = []

    async def load(self) -> None:
        self.asked.append(("load",))

    def list_reported(self) -> None:
        """It is there."""

    def turn_to(self, slug: str) -> None:
        self.asked.append(("turn to", slug))

    async def read(self, slug: str) -> None:
        """Nothing was kept."""

    async def open(self, run_dir: Path) -> None:
        self.asked.append(("open", run_dir.name))

    async def run(
        self, slug: str, sides: tuple[str, ...], *, by_hand: bool = False, without: tuple[str, ...] = ()
    ) -> None:
        self.asked.append(("run", slug, *sides, *(["by hand"] if by_hand else [])))

    async def end(self) -> None:
        self.asked.append(("end",))

    def ask(self, slug: str, side: str, text: str) -> None:
        self.asked.append((side, text))

    def raw(self, side: str, finding: int) -> list[tuple[str, str]]:
        return [("history/w1:1", "{}")]

    def choose(self, slug: str, side: str, toggle: str, value: str) -> None:
        if value == "maybe":
            raise UsageError("no such value")
        self.asked.append(("choose", side, toggle, value))


class Bench:
    """The keyboard before a pair of runs."""

    def __init__(self, view: IncidentView | None = None, **ui: object) -> None:
        chosen = {"screen": "run", "slug": SLUG, **ui}
        self.store = Store(EMPTY, ui_state(**chosen))
        self.store.publish(view or incidents_at(1.6))
        self.incident_runs = FakeRuns()
        self.said: list[str] = []
        self.opened: list[str] = []
        self.left = False
        context = build_context(self.store, self)
        self.incident_keys = context.controller(IncidentsMode)
        self.incident_keys.runs = self.incident_runs
        self.keyboard = Keyboard(context)

    def press(self, *keys: str) -> Bench:
        for key in keys:
            self.keyboard.press(key, key if len(key) == 1 else " " if key == "space" else "")
        return self

    @property
    def ui(self) -> UiState:
        return self.store.ui

    # ---- the dashboard's part ---------------------------------------------------------------------------------------

    def say(self, text: str, *, bad: bool = False) -> None:
        self.said.append(text)

    def begin(self, deed: Coroutine[Any, Any, None], name: str) -> None:
        asyncio.run(deed)

    def open(self, what: str, *arguments: object) -> None:
        self.opened.append(what)

    def copy(self, what: str) -> None: ...

    def leave(self) -> None:
        self.left = True

    def panes(self) -> int:
        return len(self._finished_run())

    def pane(self) -> str:
        return self._finished_run()[self.ui.pane - 1].name

    def _finished_run(self) -> tuple[Pane, ...]:
        panes = PANES.get(self.ui.screen, LiveScreen.PANES)
        return panes if self.ui.screen != "run" or self.store.get(IncidentView).differences else panes[:-1]


@pytest.mark.parametrize(
    ("key", "asked"),
    [
        ("b", ("run", SLUG, "broken")),
        ("c", ("run", SLUG, "canonical")),
        ("v", ("run", SLUG, *SIDES)),
        ("m", ("run", SLUG, "broken", "by hand")),
        ("s", ("end",)),
        ("x", ("broken", "crash w1")),
        ("r", ("broken", "restart w1")),
        ("h", ("broken", "heal w1")),
        ("t", ("broken", "set fencing on")),
    ],
)
def test_a_key_asks_for_runs(key: str, asked: tuple[str, ...]) -> None:
    assert Bench().press(key).incident_runs.asked == [asked]


@pytest.mark.parametrize("action", [a for a in MODES.actions if a.group == "incidents"], ids=lambda a: a.name)
def test_every_action_before_an_incident_is_done_by_something(action: Action) -> None:
    bench = Bench(screen="incidents" if action.scope == "catalog" else "run")
    if action.name == "side-broken":
        bench.press("right")
    before = bench.ui
    bench.keyboard.do(action.name)
    assert bench.incident_runs.asked or bench.said or bench.opened or bench.ui != before


def test_where_nothing_has_run_yet_enter_runs_both() -> None:
    """Not as long as nobody knows whether something has: then it means the records."""
    unread = replace(incidents_at(), runs={}, differences=None)
    assert Bench(unread).press("enter").incident_runs.asked == []
    untried = Bench(replace(unread, read=True))
    assert untried.press("enter").incident_runs.asked == [("run", SLUG, *SIDES)]
    assert Bench(replace(incidents_at(), read=True)).press("enter").incident_runs.asked == []


def test_a_pause_asks_for_how_long_and_can_be_left() -> None:
    assert Bench().press("g", "3").incident_runs.asked == [("broken", "pause w1 3s")]
    assert Bench().press("g", "enter").incident_runs.asked == [("broken", "pause w1 3s")]
    assert Bench().press("g", "escape").incident_runs.asked == []


def test_arrows_choose_in_the_pane_that_is_chosen() -> None:
    bench = Bench()
    assert bench.press("down").ui.of(IncidentState).process == "w2"
    assert bench.press("tab", "down").ui.of(IncidentState).process == "fraud"  # the course has the same cursor
    assert bench.press("tab", "down").ui.of(IncidentState).toggle == "lock"
    bench = Bench(incidents_at()).press("shift+tab", "shift+tab", "down", "down")
    assert bench.pane() == "findings"
    assert bench.ui.of(IncidentState).finding == 2
    assert bench.press("enter").opened == ["records"]


def test_what_differs_is_what_one_comes_to_and_enter_shows_every_row() -> None:
    bench = Bench()
    bench.incident_keys.publish(incidents_at())
    assert bench.pane() == "differences"
    assert bench.press("enter").pane() == "broken"


def test_beside_what_differs_a_setting_is_turned_on_the_broken_side_whichever_ran_last() -> None:
    bench = Bench(incidents_at(sides=("broken",))).press("right")
    assert bench.ui.of(IncidentState).side == "canonical"
    bench.incident_keys.publish(incidents_at())
    assert bench.ui.of(IncidentState).side == "broken"


def test_only_the_chosen_sides_picture_is_on_the_way_of_tab() -> None:
    bench = Bench()
    assert [bench.press("tab").pane() for _ in range(4)] == ["course", "toggles", "findings", "broken"]
    bench.press("right")
    assert (bench.ui.of(IncidentState).side, bench.pane()) == ("canonical", "canonical")
    assert [bench.press("shift+tab").pane() for _ in range(4)] == ["findings", "toggles", "course", "canonical"]


def with_a_proxy() -> IncidentView:
    """A run whose card has a failpoint, and a link on which a proxy knows the calls."""
    view = incidents_at(1.6)
    run = view.runs["broken"]
    assert run.opened is not None
    processes = {
        **run.processes,
        "x1": ProcessSeen("x1", between=("w1", "payd")),
        "x2": ProcessSeen("x2", between=("w1", "redis")),
    }
    opened = replace(run.opened, failpoints=("pay.before_charge@w1",))
    return replace(view, runs={**view.runs, "broken": replace(run, opened=opened, processes=processes)})


def typed(text: str) -> tuple[str, ...]:
    bench = Bench(with_a_proxy()).press("colon", *("space" if key == " " else key for key in text))
    assert bench.ui.prompt is not None
    return tuple(line.text for line in bench.ui.prompt.preview)


def test_the_command_line_offers_what_the_run_has_for_answers_and_failpoints() -> None:
    assert "drop-response" in typed("dr")[0]
    assert typed("drop-response ")[0] == "w1"
    assert typed("drop-response w1 ")[0] == ">"
    assert typed("drop-response w1 > ")[0] == "payd"  # of bytes to redis nobody knows which are answers
    assert typed("arm ")[0] == "pay.before_charge@w1"
    assert typed("arm pay.before_charge@w1 ")[0] == "pause  crash  term  delay"
    assert typed("hold-response w1 > payd ")[0] == "800ms"


def test_the_command_line_says_what_will_come_of_it() -> None:
    assert typed("drop-response w1 > payd")[0] == "payd handles the next call from w1, but no response arrives."
    assert typed("arm pay.before_charge@w1 crash")[0].startswith("When w1 next reaches pay.before_charge, it crashes")
    assert all(part in typed("arm pay@w1 crash")[-1] for part in ("column 5: 'pay@w1'", "pay.before_charge@w1"))
    assert typed("arm")[-1].startswith("arm FAILPOINT@P pause 2s")
    bench = Bench(with_a_proxy()).press(
        "colon", *("space" if key == " " else key for key in "hold-response w1 > payd 800ms 2"), "enter"
    )
    assert bench.incident_runs.asked == [("broken", "hold-response w1 > payd 800ms 2")]


def test_the_command_line_speaks_of_the_runs_processes() -> None:
    bench = Bench().press("colon", *"pause w1 2s")
    assert bench.incident_runs.asked == []
    assert bench.press("enter").incident_runs.asked == [("broken", "pause w1 2s")]
    bench.press("colon", *"pause n1")
    prompt = bench.ui.prompt
    assert prompt is not None
    assert prompt.preview == (
        ("column 7: 'n1' is not a process of this run (w1, w2, fraud, payd, redis) (did you mean 'w1'?)", "warning"),
    )
    assert bench.press("enter").said == [prompt.preview[0].text]


def test_tab_completes_what_there_is() -> None:
    bench = Bench().press("colon", *"cr", "tab", *"pa", "tab")
    assert bench.ui.prompt is not None
    assert bench.ui.prompt.value == "crash payd "
    bench = Bench().press("colon", *"set f", "tab", *"of", "tab", "enter")
    assert bench.incident_runs.asked == [("broken", "set fencing off")]


def test_the_command_line_of_a_run_recalls_what_was_given() -> None:
    bench = Bench().press("colon", *"pause w1 2s", "enter", "colon", "up")
    assert bench.ui.prompt is not None
    assert bench.ui.prompt.value == "pause w1 2s"


def test_the_list_is_walked_and_an_incident_opened() -> None:
    bench = Bench(screen="incidents").press("down")
    assert bench.ui.of(IncidentState).slug == "lock-leak-crash"
    assert bench.incident_runs.asked == [("turn to", "lock-leak-crash")]
    assert bench.press("enter").ui.screen == "run"
    scrolled = Bench(screen="incidents", pane=2).press("pagedown", "down", "up")
    assert scrolled.ui.scroll == 10


def test_an_incident_is_found_while_its_name_is_written() -> None:
    bench = Bench(screen="incidents").press("slash", *"LEAK")
    assert bench.ui.of(IncidentState).slug == "lock-leak-crash"
    assert bench.ui.prompt is not None
    assert bench.ui.prompt.preview == (("lock-leak-crash", "hint"),)
    assert bench.press("x").ui.of(IncidentState).slug == "lock-leak-crash"
    assert bench.ui.prompt.preview == (("No incident matches “LEAKx”.", "hint"),)
    assert bench.press("enter").ui.prompt is None
    assert bench.press("slash", *"02", "enter").ui.of(IncidentState).slug == SLUG


def test_what_was_done_to_one_incident_is_not_told_of_the_next() -> None:
    bench = Bench().press("t")
    assert bench.ui.last.text == bench.press("5").ui.last.text == "set fencing on (broken)"
    assert bench.press("down").ui.last.text == ""
    assert Bench(screen="live", last=StatusText("cut n3 | rest")).press("5").ui.last.text == ""


def test_what_is_run_is_the_incident_under_the_cursor() -> None:
    bench = Bench(screen="incidents").press("down", "v")
    assert bench.incident_runs.asked == [("turn to", "lock-leak-crash"), ("run", "lock-leak-crash", *SIDES)]


def test_what_runs_elsewhere_is_not_ended_from_here() -> None:
    other = replace(
        incidents_at(), card=card_of(entry("lock-leak-crash")), runs={}, going=(), elsewhere=incidents_at(1.6)
    )
    bench = Bench(other, slug="lock-leak-crash").press("s")
    assert bench.incident_runs.asked == []
    assert bench.said == ["stale-lock-holder is the running incident: select it and press s to stop it"]


def test_whoever_runs_one_side_from_the_list_is_before_that_side() -> None:
    bench = Bench(screen="incidents").press("c")
    assert (bench.ui.screen, bench.ui.of(IncidentState).side, bench.pane()) == ("run", "canonical", "canonical")


def test_escape_goes_from_a_run_to_the_list_to_the_lab() -> None:
    bench = Bench()
    assert bench.press("escape").ui.screen == "incidents"
    assert bench.press("escape").ui.screen == "live"
    assert bench.press("5").ui.screen == "incidents"
    assert Bench().press("1").ui.screen == "live"


def test_without_a_lab_there_is_nowhere_to_go_back_to() -> None:
    bench = Bench(lab=False)
    assert bench.press("escape", "escape").ui.screen == "incidents"
    assert bench.press("1").ui.screen == "incidents"
    assert bench.said == ["no lab is running: run faultline without arguments to start one"]


def test_a_zoom_is_left_before_the_run() -> None:
    assert Bench().press("z", "escape").ui.screen == "run"


def test_disarmed_nothing_is_harmed() -> None:
    bench = Bench(armed=False)
    assert bench.press("x", "g").incident_runs.asked == []
    assert bench.said == ["keyboard disarmed: press ! to arm it"] * 2
    assert bench.press("right", "v").incident_runs.asked == [("run", SLUG, *SIDES)]


def test_a_run_that_is_over_is_visited_on_its_side() -> None:
    bench = Bench(replace(incidents_at(), runs={"canonical": incidents_at().runs["canonical"]}, differences=None))
    bench.incident_keys.visit(Path("/runs/one"))
    assert bench.incident_runs.asked == [("load",), ("open", "one")]
    assert (bench.ui.of(IncidentState).side, bench.pane()) == ("canonical", "canonical")


def test_what_is_chosen_exists() -> None:
    assert Bench(process="n1", toggle="nothing").ui.of(IncidentState).process == "w1"
    gone = Bench(replace(incidents_at(), runs={}))
    assert gone.press("down", "x").incident_runs.asked == []
    assert gone.said  # nothing runs that could be crashed


def test_an_incident_without_toggles_has_none_chosen_and_names_that_nothing_runs() -> None:
    bench = Bench(toggle="fencing", process="w1")
    view = bench.store.get(IncidentView)
    assert view.card is not None
    bench.incident_keys.publish(replace(view, card=replace(view.card, toggles=()), runs={}, going=()))
    assert bench.ui.of(IncidentState).toggle == ""
    assert bench.ui.of(IncidentState).process == "w1"  # the next run has it again
    bench.incident_keys.ask("pause w1 1s")
    assert bench.said == ["column 7: 'w1' is not a process: none is running"]


def test_whoever_writes_in_an_editor_sends_each_word_when_it_is_whole() -> None:
    bench = Bench(view_of("ot-divergence", three_texts()), slug="ot-divergence", process="bob")
    bench.press("w", "h", "i", "space", "u")
    assert bench.incident_runs.asked == [("broken", "type bob hi")]
    assert bench.ui.prompt is not None
    assert (bench.ui.prompt.label, bench.ui.prompt.value) == ("bob writes:", "u")
    assert bench.press("enter", "enter", "escape").incident_runs.asked == [
        ("broken", "type bob hi"),
        ("broken", "type bob u"),
    ]
    assert bench.ui.prompt is None


def test_where_nobody_edits_anything_there_is_nothing_to_write_in() -> None:
    bench = Bench().press("w")
    assert (bench.incident_runs.asked, bench.said) == ([], ["no editor is running"])


def test_a_run_that_stands_still_is_answered_with_one_key() -> None:
    going = incidents_at(0.1, ("broken",))
    asks = (AskedFault("pause", "w1", 2_500.0),)
    view = replace(going, runs={"broken": replace(going.runs["broken"], asks=asks)})
    bench = Bench(view, process="w2")
    assert bench.ui.of(IncidentState).process == "w1"  # whom the question is about
    assert bench.press("enter").incident_runs.asked == [("broken", "as it happened")]
    assert Bench(view).press("space").incident_runs.asked == [("broken", "nothing")]
    assert Bench(view).press("g", "3").incident_runs.asked == [("broken", "pause w1 3s")]
    assert Bench(going).press("space").incident_runs.asked == []
