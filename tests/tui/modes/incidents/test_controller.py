"""The incident controller: selection, run requests, commands and error messages."""

import asyncio
from collections.abc import Coroutine
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.telemetry.view import EMPTY
from scenarios.catalog import find_entry
from scenarios.watch.run_view import ObservedProcess, PendingFault
from tests.tui.builders import MODES, build_context, ui_state
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.incident_views import three_texts, view_of
from tui.modes.drill.mode import DrillMode
from tui.modes.incidents import commands
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.screens.catalog import IncidentsScreen
from tui.modes.incidents.screens.run import RunScreen
from tui.modes.incidents.state import VARIANTS, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.modes.lab.screens.live import LiveScreen
from tui.shell.action import Action
from tui.shell.input.keyboard import Keyboard
from tui.shell.painting.footer import prompt_rows
from tui.shell.painting.painter import Pane
from tui.shell.store import Store
from tui.state import Prompt, StatusText, UiState

pytestmark = pytest.mark.exhaustive

SLUG = "stale-lock-holder"
PANES = {"incidents": IncidentsScreen.PANES, "run": RunScreen.PANES}


class FakeRuns:
    """A fake run manager that logs its requests."""

    def __init__(self) -> None:
        self.asked: list[tuple[object, ...]] = []

    async def load_catalog(self) -> None:
        self.asked.append(("load",))

    def publish_preliminary_catalog(self) -> None:
        """Do nothing: the view is already loaded."""

    def select(self, slug: str) -> None:
        self.asked.append(("turn to", slug))

    async def load_stored_runs(self, slug: str) -> None:
        """Do nothing: there are no stored runs."""

    async def show_run_dir_with_counterpart(self, run_dir: Path) -> None:
        self.asked.append(("open", run_dir.name))

    async def run(
        self, slug: str, sides: tuple[str, ...], *, manual: bool = False, without: tuple[str, ...] = ()
    ) -> None:
        self.asked.append(("run", slug, *sides, *(["by hand"] if manual else [])))

    async def stop(self) -> None:
        self.asked.append(("end",))

    def send_command(self, slug: str, side: str, text: str) -> None:
        self.asked.append((side, text))

    def violation_records(self, side: str, finding: int) -> list[tuple[str, str]]:
        return [("history/w1:1", "{}")]

    def override_setting(self, slug: str, side: str, toggle: str, value: str) -> None:
        if value == "maybe":
            raise UsageError("no such value")
        self.asked.append(("choose", side, toggle, value))


class Bench:
    """A test harness for the keys of the incident screens."""

    def __init__(self, view: IncidentView | None = None, **ui: object) -> None:
        chosen = {"screen": "run", "slug": SLUG, **ui}
        self.store = Store(EMPTY, ui_state(**chosen))
        self.store.set_mode_view(view or incidents_at(1.6))
        self.incident_runs = FakeRuns()
        self.said: list[str] = []
        self.opened: list[str] = []
        self.left = False
        context = build_context(self.store, self)
        self.incident_keys = context.controller_for_class(IncidentsMode)
        self.incident_keys.runs = self.incident_runs
        self.keyboard = Keyboard(context)

    def press(self, *keys: str) -> Bench:
        for key in keys:
            self.keyboard.press(key, key if len(key) == 1 else " " if key == "space" else "")
        return self

    @property
    def ui(self) -> UiState:
        return self.store.ui

    # ---- dashboard --------------------------------------------------------------------------------------------------

    def show_toast(self, text: str, *, bad: bool = False) -> None:
        self.said.append(text)

    def run_in_background(self, deed: Coroutine[Any, Any, None], name: str) -> None:
        asyncio.run(deed)

    def open(self, what: str, *arguments: object) -> None:
        self.opened.append(what)

    def copy(self, what: str) -> None: ...

    def request_quit(self) -> None:
        self.left = True

    def pane_count(self) -> int:
        return len(self._finished_run())

    def focused_pane(self) -> str:
        return self._finished_run()[self.ui.pane - 1].name

    def visible_panes(self, name: str) -> list[SimpleNamespace]:
        return [SimpleNamespace(content_width=78, content_height=16)]  # a zoomed pane at 80x24

    def _finished_run(self) -> tuple[Pane, ...]:
        panes = PANES.get(self.ui.screen, LiveScreen.PANES)
        return panes if self.ui.screen != "run" or self.store.mode_view(IncidentView).differences else panes[:-1]


@pytest.mark.parametrize(
    ("key", "asked"),
    [
        ("b", ("run", SLUG, "broken")),
        ("c", ("run", SLUG, "canonical")),
        ("v", ("run", SLUG, *VARIANTS)),
        ("m", ("run", SLUG, "broken", "by hand")),
        ("s", ("end",)),
        ("x", ("broken", "crash w1")),
        ("r", ("broken", "restart w1")),
        ("h", ("broken", "heal w1")),
        ("t", ("broken", "set fencing on")),
    ],
)
def test_run_keys_request_runs(key: str, asked: tuple[str, ...]) -> None:
    assert Bench().press(key).incident_runs.asked == [asked]


@pytest.mark.preflight
@pytest.mark.parametrize("action", [a for a in MODES.actions if a.group == "incidents"], ids=lambda a: a.name)
def test_every_incident_action_has_a_handler(action: Action) -> None:
    bench = Bench(screen="incidents" if action.scope == "catalog" else "run")
    if action.name == "side-broken":
        bench.press("right")
    before = bench.ui
    bench.keyboard.run_action(action.name)
    assert bench.incident_runs.asked or bench.said or bench.opened or bench.ui != before


def test_enter_runs_both_variants_of_an_untried_incident() -> None:
    """Until stored runs have been read, enter opens the records instead."""
    unread = replace(incidents_at(), runs={}, differences=None)
    assert Bench(unread).press("enter").incident_runs.asked == []
    has_no_runs = Bench(replace(unread, stored_runs_loaded=True))
    assert has_no_runs.press("enter").incident_runs.asked == [("run", SLUG, *VARIANTS)]
    assert Bench(replace(incidents_at(), stored_runs_loaded=True)).press("enter").incident_runs.asked == []


def test_pause_prompts_for_a_duration_and_can_be_cancelled() -> None:
    assert Bench().press("g", "3").incident_runs.asked == [("broken", "pause w1 3s")]
    assert Bench().press("g", "enter").incident_runs.asked == [("broken", "pause w1 3s")]
    assert Bench().press("g", "escape").incident_runs.asked == []


def test_arrows_move_the_cursor_of_the_focused_pane() -> None:
    bench = Bench()
    assert bench.press("down").ui.mode_state(IncidentState).process == "w2"
    assert bench.press("tab", "tab", "down").ui.mode_state(IncidentState).process == "fraud"  # in the timeline
    assert bench.press("tab", "down").ui.mode_state(IncidentState).setting == "lock"
    bench = Bench(incidents_at()).press("shift+tab", "shift+tab", "down", "down")
    assert bench.focused_pane() == "incident_verdict"
    assert bench.ui.mode_state(IncidentState).violation_index == 2
    assert bench.press("enter").opened == ["records"]


def test_comparison_gets_the_focus_and_enter_shows_all_rows() -> None:
    bench = Bench().press("e")
    bench.incident_keys.publish(incidents_at())
    assert bench.focused_pane() == "differences"
    assert bench.press("enter").focused_pane() == "broken"


def test_comparison_changes_settings_on_the_broken_side() -> None:
    bench = Bench(incidents_at(sides=("broken",))).press("e", "right")
    assert bench.ui.mode_state(IncidentState).variant == "canonical"
    bench.incident_keys.publish(incidents_at())
    assert bench.ui.mode_state(IncidentState).variant == "broken"


def test_picture_keeps_the_focus_and_the_side_when_the_runs_finish() -> None:
    bench = Bench().press("right")
    bench.incident_keys.publish(incidents_at())
    assert (bench.ui.mode_state(IncidentState).variant, bench.focused_pane()) == ("canonical", "incident_picture")


def test_one_key_switches_between_the_picture_and_the_evidence() -> None:
    finished = Bench(incidents_at(), screen="incidents")
    assert [finished.press(key).focused_pane() for key in ("enter", "e", "e")] == [
        "incident_picture",
        "differences",
        "incident_picture",
    ]
    assert Bench().press("right", "e").focused_pane() == "canonical"


@pytest.mark.parametrize("screen", DrillMode.screens)
def test_drill_has_no_picture_and_no_key_that_leads_to_one(screen: str) -> None:
    assert not any("picture" in module for module in DrillMode.panes.values())
    ui = ui_state(screen=screen)
    offered = {action.name for action in MODES.actions if action.is_offered(ui, MODES.current(ui).scopes(ui))}
    assert "help" in offered
    assert offered.isdisjoint({"menu", *(action.name for action in IncidentsMode.actions)})


def test_run_returns_to_the_picture_from_the_settings_but_not_from_the_evidence() -> None:
    bench = Bench(incidents_at())
    assert [bench.press(key).focused_pane() for key in "Sbeb"] == [
        "incident_settings",
        "incident_picture",
        "differences",
        "differences",
    ]


def test_tab_skips_the_unselected_run_panel() -> None:
    bench = Bench().press("e")
    assert [bench.press("tab").focused_pane() for _ in range(5)] == [
        "incident_timeline",
        "incident_settings",
        "incident_verdict",
        "incident_picture",
        "broken",
    ]
    bench.press("right")
    assert (bench.ui.mode_state(IncidentState).variant, bench.focused_pane()) == ("canonical", "canonical")
    assert [bench.press("shift+tab").focused_pane() for _ in range(5)] == [
        "incident_picture",
        "incident_verdict",
        "incident_settings",
        "incident_timeline",
        "canonical",
    ]


def with_a_proxy() -> IncidentView:
    """Return a run with a failpoint and an RPC proxy."""
    view = incidents_at(1.6)
    run = view.runs["broken"]
    assert run.description is not None
    processes = {
        **run.processes,
        "x1": ObservedProcess("x1", link_ends=("w1", "payd")),
        "x2": ObservedProcess("x2", link_ends=("w1", "redis")),
    }
    opened = replace(run.description, failpoints=("pay.before_charge@w1",))
    return replace(view, runs={**view.runs, "broken": replace(run, description=opened, processes=processes)})


def typed(text: str) -> tuple[str, ...]:
    bench = Bench(with_a_proxy()).press("colon", *("space" if key == " " else key for key in text))
    assert bench.ui.prompt is not None
    return tuple(line.text for line in bench.ui.prompt.preview)


def test_command_line_completes_response_faults_and_failpoints() -> None:
    assert "drop-response" in typed("dr")[0]
    assert typed("drop-response ")[0] == "w1"
    assert typed("drop-response w1 ")[0] == ">"
    assert typed("drop-response w1 > ")[0] == "payd"  # the byte-level Redis proxy cannot identify responses
    assert typed("arm ")[0] == "pay.before_charge@w1"
    assert typed("arm pay.before_charge@w1 ")[0] == "pause  crash  term  delay"
    assert typed("hold-response w1 > payd ")[0] == "800ms"


def test_command_line_previews_the_effect() -> None:
    assert typed("drop-response w1 > payd")[0] == "payd handles the next call from w1, but no response arrives."
    assert typed("arm pay.before_charge@w1 crash")[0].startswith("When w1 next reaches pay.before_charge, it crashes")
    assert all(part in typed("arm pay@w1 crash")[-1] for part in ("argument 'pay@w1'", "pay.before_charge@w1"))
    assert typed("arm")[-1].startswith("arm FAILPOINT@P pause 2s")
    bench = Bench(with_a_proxy()).press(
        "colon", *("space" if key == " " else key for key in "hold-response w1 > payd 800ms 2"), "enter"
    )
    assert bench.incident_runs.asked == [("broken", "hold-response w1 > payd 800ms 2")]


def test_command_line_uses_the_process_names_of_the_run() -> None:
    bench = Bench().press("colon", *"pause w1 2s")
    assert bench.incident_runs.asked == []
    assert bench.press("enter").incident_runs.asked == [("broken", "pause w1 2s")]
    bench.press("colon", *"pause n1")
    prompt = bench.ui.prompt
    assert prompt is not None
    assert prompt.preview == (
        (
            "column 7: invalid argument 'n1': expected a process of this run (w1, w2, fraud, payd, redis) "
            "(did you mean 'w1'?)",
            "warning",
        ),
    )
    assert bench.press("enter").said == [prompt.preview[0].text]


def test_tab_completes_commands() -> None:
    bench = Bench().press("colon", *"cr", "tab", *"pa", "tab")
    assert bench.ui.prompt is not None
    assert bench.ui.prompt.value == "crash payd "
    bench = Bench().press("colon", *"set f", "tab", *"of", "tab", "enter")
    assert bench.incident_runs.asked == [("broken", "set fencing off")]


def test_command_line_recalls_history() -> None:
    bench = Bench().press("colon", *"pause w1 2s", "enter", "colon", "up")
    assert bench.ui.prompt is not None
    assert bench.ui.prompt.value == "pause w1 2s"


def test_catalog_navigation_opens_an_incident() -> None:
    bench = Bench(screen="incidents").press("down")
    assert bench.ui.mode_state(IncidentState).slug == "lock-leak-crash"
    assert bench.incident_runs.asked == [("turn to", "lock-leak-crash")]
    assert bench.press("enter").ui.screen == "run"
    scrolled = Bench(screen="incidents", pane=2).press("pagedown", "down", "up")
    assert scrolled.ui.scroll == 10


def test_search_selects_a_match_while_typing() -> None:
    bench = Bench(screen="incidents").press("slash", *"LEAK")
    assert bench.ui.mode_state(IncidentState).slug == "lock-leak-crash"
    assert bench.ui.prompt is not None
    assert bench.ui.prompt.preview == (("lock-leak-crash", "hint"),)
    assert bench.press("x").ui.mode_state(IncidentState).slug == "lock-leak-crash"
    assert bench.ui.prompt.preview == (("No incident matches “LEAKx”.", "hint"),)
    assert bench.press("enter").ui.prompt is None
    assert bench.press("slash", *"02", "enter").ui.mode_state(IncidentState).slug == SLUG


def test_switching_incidents_clears_the_last_action() -> None:
    bench = Bench().press("t")
    assert bench.ui.status.text == bench.press("5").ui.status.text == "set fencing on (broken)"
    assert bench.press("down").ui.status.text == ""
    assert Bench(screen="live", status=StatusText("cut n3 | rest")).press("5").ui.status.text == ""


def test_run_key_uses_the_selected_incident() -> None:
    bench = Bench(screen="incidents").press("down", "v")
    assert bench.incident_runs.asked == [("turn to", "lock-leak-crash"), ("run", "lock-leak-crash", *VARIANTS)]


def test_stop_does_not_affect_another_incident() -> None:
    other = replace(
        incidents_at(),
        incident=build_incident_details(find_entry("lock-leak-crash")),
        runs={},
        running_variants=(),
        background_view=incidents_at(1.6),
    )
    bench = Bench(other, slug="lock-leak-crash").press("s")
    assert bench.incident_runs.asked == []
    assert bench.said == ["stale-lock-holder is still running: select it and press s to stop it"]


def test_running_one_side_from_the_catalog_selects_it() -> None:
    bench = Bench(screen="incidents").press("c")
    assert (bench.ui.screen, bench.ui.mode_state(IncidentState).variant, bench.focused_pane()) == (
        "run",
        "canonical",
        "incident_picture",
    )


def test_escape_goes_from_run_to_catalog_to_lab() -> None:
    bench = Bench()
    assert bench.press("escape").ui.screen == "incidents"
    assert bench.press("escape").ui.screen == "live"
    assert bench.press("5").ui.screen == "incidents"
    assert Bench().press("1").ui.screen == "live"


def test_escape_stays_in_the_catalog_without_a_lab() -> None:
    bench = Bench(has_lab=False)
    assert bench.press("escape", "escape").ui.screen == "incidents"
    assert bench.press("1").ui.screen == "incidents"
    assert bench.said == ["no lab is running: run `faultline` without arguments to start one"]


def test_escape_leaves_zoom_before_the_run_screen() -> None:
    assert Bench().press("z", "escape").ui.screen == "run"


def test_disarmed_keys_inject_no_faults() -> None:
    bench = Bench(armed=False)
    assert bench.press("x", "g").incident_runs.asked == []
    assert bench.said == ["keyboard disarmed: press ! to arm it"] * 2
    assert bench.press("right", "v").incident_runs.asked == [("run", SLUG, *VARIANTS)]


def test_opening_a_finished_run_selects_its_side() -> None:
    bench = Bench(replace(incidents_at(), runs=dict(reversed(incidents_at().runs.items()))))
    bench.incident_keys.show_stored_run(Path("/runs/one"))
    assert bench.incident_runs.asked == [("load",), ("open", "one")]
    assert (bench.ui.mode_state(IncidentState).variant, bench.focused_pane()) == ("canonical", "incident_picture")


def test_selections_stay_valid() -> None:
    assert Bench(process="n1", setting="nothing").ui.mode_state(IncidentState).process == "w1"
    gone = Bench(replace(incidents_at(), runs={}))
    assert gone.press("down", "x").incident_runs.asked == []
    assert gone.said  # no running process to crash


def test_incident_without_settings_has_no_selection_and_reports_no_run() -> None:
    bench = Bench(setting="fencing", process="w1")
    view = bench.store.mode_view(IncidentView)
    assert view.incident is not None
    bench.incident_keys.publish(
        replace(view, incident=replace(view.incident, settings=()), runs={}, running_variants=())
    )
    assert bench.ui.mode_state(IncidentState).setting == ""
    assert bench.ui.mode_state(IncidentState).process == "w1"  # the next run has it again
    bench.incident_keys.send_command("pause w1 1s")
    assert bench.said == ["column 7: invalid argument 'w1': expected a process name (no process is running)"]


def test_write_prompt_sends_each_completed_word() -> None:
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


def test_write_needs_an_editor() -> None:
    bench = Bench().press("w")
    assert (bench.incident_runs.asked, bench.said) == ([], ["no editor is running"])


def test_manual_prompt_is_answered_with_one_key() -> None:
    going = incidents_at(0.1, ("broken",))
    asks = (PendingFault("pause", "w1", 2_500.0),)
    view = replace(going, runs={"broken": replace(going.runs["broken"], pending_faults=asks)})
    bench = Bench(view, process="w2")
    assert bench.ui.mode_state(IncidentState).process == "w1"  # the prompt's target
    assert bench.press("enter").incident_runs.asked == [("broken", "as it happened")]
    assert Bench(view).press("space").incident_runs.asked == [("broken", "nothing")]
    assert Bench(view).press("g", "3").incident_runs.asked == [("broken", "pause w1 3s")]
    assert Bench(going).press("space").incident_runs.asked == []


@pytest.mark.parametrize("verb", commands.VERBS)
@pytest.mark.parametrize("suffix", ["", " "])
def test_command_preview_is_not_truncated_at_80_columns(verb, suffix):
    prompt = Prompt(
        "run:", "broken:", preview=commands.preview_command(with_a_proxy(), "broken", verb + suffix), value=""
    )
    shown = " ".join(text for row in prompt_rows(prompt, 80, 3)[1:] for text, _ in row)
    assert shown.split() == " ".join(line.text for line in prompt.preview).split()
    assert verb in shown
