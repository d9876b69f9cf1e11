"""The demo controller: steps, agenda, freezing and the fallback to recordings."""

import asyncio
from collections.abc import Coroutine
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.telemetry.view import EMPTY
from scenarios.spec.questions import letter_of
from tests.tui.builders import MODES, build_context, ui_state, with_fields
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.row_text import joined_text
from tui.modes.demo.mode import DemoMode
from tui.modes.demo.panes.steps import render_presenter_status
from tui.modes.demo.recordings import find_shipped_pair
from tui.modes.demo.state import DemoState
from tui.modes.demo.watchdog import LIVE_RUN_MAX_S, START_TIMEOUT_S
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.runs import IncidentRuns, RunDefaults
from tui.modes.incidents.view import IncidentView
from tui.shell.input.keyboard import Keyboard
from tui.shell.store import Store

STOPS = ("stale-lock-holder", "election-storm")


@pytest.fixture
def no_shipped_recordings(monkeypatch, tmp_path):
    monkeypatch.setattr("tui.modes.demo.recordings.FOLDER", tmp_path)


class FakePlayback:
    """A fake playback that logs the pairs it is asked to play."""

    def __init__(self, asked: list[str]) -> None:
        self._log = asked

    def start_variant(self, side: str) -> None:
        pass

    def finish(self) -> None:
        pass

    def stop(self) -> None:
        pass

    def set_frozen(self, *, frozen: bool) -> None:
        pass

    async def play(self, slug: str, pair: tuple[Path, Path], presented: list[str], time_scale: float) -> None:
        self._log.append(f"show {' '.join(map(str, pair))}{f', {presented[0]} is told' if presented else ''}")


class FakeTrialRuns(IncidentRuns):
    """Logs what a trial is asked to do, and starts no process."""

    def __init__(self, on_change, log):
        super().__init__(Path(), on_change, lambda _text, _bad: None, RunDefaults())
        self._log = log

    async def run(self, slug, variants, **options):
        self._log.append(self.view.overrides)

    def set_frozen(self, *, frozen):
        self._log.append(f"frozen: {frozen}")

    async def close(self):
        self._log.append("closed")
        self.publish(self.view)  # as a real run does while it shuts down


class Stage:
    """A test harness for the demo's keys, with fake runs that last until they are stopped."""

    def __init__(self) -> None:
        self.store = Store(EMPTY, ui_state(DemoState(STOPS), screen="demo", has_lab=False))
        self.asked: list[str] = []
        self.said: list[str] = []
        self.opened: list[str] = []
        self.trial_log: list[object] = []
        self.left = 0
        self._tasks: list[asyncio.Task[None]] = []
        self._over = asyncio.Event()
        self.kept: tuple[Path, ...] = ()
        context = build_context(self.store, self)
        context.controller_for_class(IncidentsMode).runs = self
        self.keys = context.controller_for_class(DemoMode)
        self.keys._switcher._playback = FakePlayback(self.asked)  # type: ignore[assignment]
        self.keyboard = Keyboard(context)

    async def press(self, *keys: str) -> DemoState:
        for key in keys:
            self.keyboard.press(key)
            await self.settled()
        return self.store.ui.mode_state(DemoState)

    async def settled(self) -> None:
        for _ in range(10):
            await asyncio.sleep(0)

    def close(self) -> None:
        for task in self._tasks:
            task.cancel()

    # ---- runs

    def select(self, slug: str) -> None:
        self.asked.append(slug)

    async def run(self, slug: str, sides: tuple[str, ...], *, for_demo: bool = False) -> None:
        self.asked.append("set up" if for_demo else "run")
        self._over.clear()
        await self._over.wait()

    def create_sibling(self, on_change):
        self.trial_runs = FakeTrialRuns(on_change, self.trial_log)
        return self.trial_runs

    async def find_stored_pair(self, slug: str) -> tuple[Path, ...]:
        if not self.kept:
            raise UsageError("none is kept")
        return self.kept

    @property
    def view(self) -> IncidentView:
        return self.store.mode_view(IncidentView)

    def publish(self, view: IncidentView) -> None:
        self.store.set_mode_view(view)

    async def stop(self) -> None:
        self._over.set()

    def start_workload(self, side: str) -> None:
        self.asked.append(f"go {side}")

    def set_frozen(self, *, frozen: bool) -> None:
        self.asked.append("freeze-runs" if frozen else "go on")

    # ---- dashboard

    def run_in_background(self, deed: Coroutine[Any, Any, None], name: str) -> None:
        async def guarded() -> None:
            try:
                await deed
            except UsageError as error:
                self.said.append(str(error))

        self._tasks.append(asyncio.get_running_loop().create_task(guarded(), name=name))

    def show_toast(self, text: str, *, bad: bool = False) -> None:
        self.said.append(text)

    def open(self, what: str) -> None:
        self.opened.append(what)

    def copy(self, what: str) -> None:
        self.opened.append(what)

    def request_quit(self) -> None:
        self.left += 1


async def entered() -> Stage:
    stage = Stage()
    stage.keys.enter()
    await stage.settled()
    return stage


async def test_next_step_key_advances_through_the_demo() -> None:
    stage = await entered()
    assert stage.asked == ["stale-lock-holder", "set up"]
    steps = [(await stage.press("n")).step for _ in DemoState.STEPS[1:]]
    assert steps == [*DemoState.STEPS[1:]]
    assert stage.asked[2:] == ["go broken", "go canonical"]
    assert (await stage.press("n")).slug == "election-storm"
    assert stage.asked[4:] == ["election-storm", "set up"]
    stage.close()


async def test_answer_letters_change_no_step_and_start_no_run() -> None:
    stage = await entered()
    for step in ("question", "broken", "remedies"):
        before = [*stage.asked]
        demo = await stage.press(*(letter_of(place) for place in range(4)))
        assert (demo.step, stage.asked) == (step, before)
        await stage.press("n")
    stage.close()


async def at_fixes() -> Stage:
    stage = await entered()
    stage.store.set_mode_view(incidents_at())
    await stage.press("n", "n")
    return stage


async def test_letters_choose_among_the_fixes_of_one_incident() -> None:
    stage = await at_fixes()
    assert (await stage.press("r", "a", "b", "a")).chosen_fixes == (1, 0)
    stage.keyboard.run_action("choose-fix")  # a click on the footer names no letter
    assert stage.said == ["first choose a fix by its letter", "press the letter of a fix: a, b, c, d"]
    assert (await stage.press("d", "r")).step == "canonical"
    assert (await stage.press("N", "a")).chosen_fixes == ()
    assert stage.trial_log == []
    stage.close()


@pytest.mark.parametrize(
    ("key", "step"), [("p", "remedies"), ("b", "remedies"), ("V", "remedies"), ("n", "canonical"), ("N", "question")]
)
async def test_trial_ends_when_it_leaves_the_screen(key: str, step: str) -> None:
    stage = await at_fixes()
    assert (await stage.press("a", "r")).trial is not None
    demo = await stage.press(key)
    assert (demo.step, demo.trial) == (step, None)
    assert stage.trial_log == [{"broken": {"ttl_ms": "2000"}}, "closed"]
    stage.close()


async def test_trial_can_be_frozen() -> None:
    stage = await at_fixes()
    await stage.press("a", "r")
    stage.trial_runs.publish(incidents_at(0.5, ("broken",)))
    await stage.press("space", "space")
    assert stage.trial_log[1:] == ["frozen: True", "frozen: False"]
    stage.close()


async def test_recorded_demo_starts_no_trial() -> None:
    stage = await at_fixes()
    stage.store.ui = with_fields(stage.store.ui, replace(stage.store.ui.mode_state(DemoState), recorded_only=True))
    assert (await stage.press("a", "r")).trial is None
    assert stage.said == ["a wrong fix runs live: start the demo without --recorded"]
    stage.close()


async def test_going_back_does_not_affect_runs() -> None:
    stage = await entered()
    demo = await stage.press("n", "p", "p", "pageup")
    assert demo.step == "question"
    assert stage.asked == ["stale-lock-holder", "set up", "go broken"]
    stage.close()


async def test_restart_creates_new_runs_and_resets_the_clock() -> None:
    stage = await entered()
    await stage.press("n", "n", "n")
    stage.store.ui = with_fields(stage.store.ui, replace(stage.store.ui.mode_state(DemoState), remaining_s=7))
    demo = await stage.press("A")
    assert (demo.slug, demo.step, demo.remaining_s) == ("stale-lock-holder", "question", demo.incident_duration_s)
    assert stage.asked[-2:] == ["stale-lock-holder", "set up"]
    stage.close()


async def test_restart_hides_the_aborted_runs() -> None:
    stage = await entered()
    over = incidents_at()
    stage.store.set_mode_view(over)
    await stage.press("n", "n", "n")
    stage.keyboard.press("A")
    await asyncio.sleep(0)
    broken = replace(over.runs["broken"], outcome=None, lost_reason="stopped before completion")
    stage.store.set_mode_view(replace(over, runs={"broken": broken}))
    shown = [
        MODES.load_renderer(pane)(stage.store.mode_view(IncidentView), stage.store.ui, 80, 18)
        for pane in ("stage", "stage_sentence")
    ]
    assert "stopped before completion" not in joined_text([row for rows in shown for row in rows])
    assert "starting" in joined_text([render_presenter_status(stage.store.mode_view(IncidentView), stage.store.ui)])
    await stage.settled()
    assert not stage.store.ui.mode_state(DemoState).are_results_hidden
    stage.close()


async def test_only_the_latest_requested_incident_is_set_up() -> None:
    stage = await entered()
    for key in ("N", "P", "A", "N"):
        stage.keyboard.press(key)
    stage.keyboard.press("n")  # before any run is ready
    await stage.settled()
    assert stage.asked[2:] == ["go broken", "election-storm", "go broken", "set up"]
    stage.close()


@pytest.mark.usefixtures("no_shipped_recordings")
async def test_recording_replaces_live_runs_only_if_it_exists() -> None:
    stage = await entered()
    await stage.press("n", "V")
    assert stage.said == ["none is kept"]
    assert not stage._over.is_set()
    stage.kept = (Path("broken"), Path("canonical"))
    demo = await stage.press("V")
    assert stage.asked[-1] == "show broken canonical"
    assert stage._over.is_set()
    assert demo.step == "broken"
    stage.close()


async def test_lab_and_run_keys_are_inactive() -> None:
    stage = await entered()
    before = stage.store.ui
    own = {key for action in MODES.offered_actions(before) for key in action.keys}
    for key in sorted({key for action in MODES.actions for key in action.keys} - own):
        await stage.press(key)
    assert stage.store.ui == before
    assert (stage.asked, stage.said, stage.opened, stage.left) == (["stale-lock-holder", "set up"], [], [], 0)
    stage.close()


async def test_quit_needs_confirmation() -> None:
    stage = await entered()
    await stage.press("q", "p", "q")
    assert stage.left == 0
    await stage.press("q")
    assert stage.left == 1
    stage.store.set_mode_view(
        IncidentView(running_variants=("broken",))
    )  # then it is asked what ends with it, as everywhere
    await stage.press("p", "q")
    assert stage.left == 2
    stage.close()


async def test_last_step_does_not_repeat_its_status_in_a_toast() -> None:
    stage = await entered()
    await stage.press("N", *"n" * 10)
    assert stage.said == []
    stage.close()


async def test_first_and_last_incident_are_reported() -> None:
    stage = await entered()
    await stage.press("P", "N", "N")
    assert stage.said == ["this is the first incident", "this is the last incident: press q to quit"]
    stage.close()


async def test_agenda_opens_an_incident_and_closes_on_other_keys() -> None:
    stage = await entered()
    assert (await stage.press("escape")).agenda_cursor == 0
    assert (await stage.press("down", "down", "up", "down")).agenda_cursor == 1
    demo = await stage.press("enter")
    assert (demo.slug, demo.agenda_cursor, demo.step) == ("election-storm", -1, "question")
    assert stage.asked[2:] == ["election-storm", "set up"]
    for key in ("n", "escape", "A", "q", "pagedown", "enter"):
        assert (await stage.press("escape", key)) == demo
    assert len(stage.asked) == 4
    assert (await stage.press("enter")).step == "broken"
    stage.close()


def _came_to(verdict: str, side: str = "broken") -> IncidentView:
    """Return one side of the recorded pair with another verdict."""
    view = incidents_at(0, (side,))
    run = view.runs[side]
    assert run.outcome is not None
    return replace(view, runs={side: replace(run, outcome=replace(run.outcome, verdict=verdict))})


async def test_inconclusive_run_falls_back_to_a_recording_at_its_step() -> None:
    stage = await entered()
    stage.kept = (Path("broken"), Path("canonical"))
    stage.store.set_mode_view(_came_to("VACUOUS"))
    stage.keys.replace_failing_run()
    await stage.settled()
    assert stage.said == []
    await stage.press("n")
    for _ in range(3):
        stage.keys.replace_failing_run()
        await stage.settled()
    assert stage.said == ["the broken run ended with VACUOUS instead of FAIL; showing a recording instead"]
    assert stage.asked[-1] == "show broken canonical"
    assert stage.asked.count("show broken canonical") == 1
    stage.close()


async def test_shipped_recording_is_shown_without_a_rehearsal() -> None:
    shipped = f"show {' '.join(map(str, find_shipped_pair(STOPS[0])))}"
    by_key = await entered()
    await by_key.press("n", "V")
    automatic = await entered()
    automatic.store.set_mode_view(_came_to("VACUOUS"))
    await automatic.press("n")
    automatic.keys.replace_failing_run()
    for stage in (by_key, automatic):
        await stage.settled()
        assert stage.asked[-1] == shipped
        stage.close()


@pytest.mark.usefixtures("no_shipped_recordings")
async def test_run_is_kept_if_its_verdict_is_expected_or_no_recording_exists() -> None:
    for verdict, kept_runs in (("FAIL", (Path("a"), Path("b"))), ("ERROR", ())):
        stage = await entered()
        stage.kept = kept_runs
        stage.store.set_mode_view(_came_to(verdict))
        await stage.press("n")
        stage.keys.replace_failing_run()
        await stage.settled()
        assert stage.said == []
        assert stage.asked[-1] == "go broken"
        stage.close()


async def test_late_run_falls_back_after_ten_seconds() -> None:
    stage = await entered()
    stage.kept = (Path("broken"), Path("canonical"))
    stage.store.set_mode_view(replace(incidents_at(0.5, ("broken",)), runs={}))
    await stage.press("n")
    for seconds in range(1, START_TIMEOUT_S + 2):
        stage.keys.replace_failing_run()
        await stage.settled()
        assert bool(stage.said) == (seconds > START_TIMEOUT_S)
    assert stage.asked[-1] == "show broken canonical"
    stage.close()


async def test_recorded_demo_starts_no_runs() -> None:
    stage = Stage()
    stage.kept = (Path("broken"), Path("canonical"))
    stage.store.ui = with_fields(stage.store.ui, replace(stage.store.ui.mode_state(DemoState), recorded_only=True))
    stage.keys.enter()
    await stage.settled()
    await stage.press("n", "N")
    assert [asked for asked in stage.asked if not asked.startswith("go")] == [
        "stale-lock-holder",
        "show broken canonical",
        "election-storm",
        "show broken canonical",
    ]
    stage.close()


async def test_freeze_ends_with_the_same_key_or_the_next_step() -> None:
    stage = await entered()
    assert not (await stage.press("space")).is_frozen
    stage.store.set_mode_view(incidents_at(0.5, ("broken",)))
    assert (await stage.press("n", "space")).is_frozen
    assert not (await stage.press("space")).is_frozen
    demo = await stage.press("space", "n")
    assert (demo.is_frozen, demo.step) == (False, "remedies")
    assert stage.asked[3:] == ["freeze-runs", "go on", "freeze-runs", "go on"]
    stage.close()


async def test_slow_run_falls_back_before_it_starts() -> None:
    stage = await entered()
    stage.kept = (Path("broken"), Path("canonical"))
    for about_s, said in (
        (LIVE_RUN_MAX_S, []),
        (98.0, ["this machine is busy, so a live run would take 98 s; showing a recording instead"]),
    ):
        stage.store.set_mode_view(replace(incidents_at(0.5), runs={}, expected_duration_s={"broken": about_s}))
        stage.keys.replace_failing_run()
        await stage.settled()
        assert stage.said == said
    assert stage.asked[-1] == "show broken canonical"
    stage.close()
