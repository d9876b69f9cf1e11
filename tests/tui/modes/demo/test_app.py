"""The demo mode in the running app."""

import asyncio
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest

from cluster.lab.session.idle import IdleSession
from cluster.telemetry.view import EMPTY
from scenarios.catalog import load_incident
from scenarios.spec.questions import build_questions, letter_of
from tests.tui.builders import ui_state
from tests.tui.running_app import painted, text_of
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.demo.mode import DemoMode
from tui.modes.demo.screen import DemoScreen
from tui.modes.demo.state import DemoState
from tui.modes.demo.watchdog import LiveRunWatchdog
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.view import IncidentView

pytestmark = pytest.mark.processes


async def test_next_step_key_only_dismisses_an_overlay() -> None:
    ui = ui_state(DemoState(("stale-lock-holder",)), screen="demo", has_lab=False)
    app = FaultlineApp(IdleSession(), EMPTY, ui)
    async with app.run_test(size=(80, 24)) as pilot:
        await painted(pilot)
        for opens, closes in (("question_mark", "n"), ("question_mark", "pagedown"), ("T", "n")):
            theme = app.theme
            await pilot.press(opens)
            await painted(pilot)
            assert not isinstance(app.screen, DemoScreen)
            await pilot.press(closes)
            await painted(pilot)
            assert isinstance(app.screen, DemoScreen)
            assert app.theme == theme
    assert app.store.ui.mode_state(DemoState) == ui.mode_state(DemoState)


@pytest.mark.smoke
async def test_demo_starts_with_the_question_and_a_running_clock(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tui.modes.demo.controller.CLOCK_INTERVAL_S", 0.01)
    ui = ui_state(DemoState(("stale-lock-holder",), recorded_only=True), screen="demo", has_lab=False)
    options = DashboardOptions(
        [IncidentsMode(tmp_path)], on_start=lambda app: app.context.controller_for_class(DemoMode).enter()
    )
    app = FaultlineApp(IdleSession(), EMPTY, ui, dashboard_options=options)
    changed = asyncio.Event()
    app.store.listen(changed.set)
    async with app.run_test(size=(80, 24)) as pilot:
        while not (app.store.ui.mode_state(DemoState).elapsed_s and app.store.mode_view(IncidentView).incident):
            changed.clear()
            await changed.wait()
        monkeypatch.undo()
        await painted(pilot)
        demo = load_incident("stale-lock-holder").spec.demo
        assert demo is not None
        assert demo.question in text_of(app, "stage")
        assert not app.errors
    await app.context.controller_for_class(IncidentsMode).runs.close()


@pytest.mark.exhaustive
@pytest.mark.timeout(900)  # three live runs, which a busy machine stretches
async def test_next_step_key_presents_a_real_pair(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    # On a busy machine the watchdog would replace the live runs with a recording. This incident has no race to lose.
    monkeypatch.setattr(LiveRunWatchdog, "find_problem", lambda *_: "")
    card = load_incident("idempotency-key-collision").spec
    assert card.demo is not None
    app = FaultlineApp(
        IdleSession(),
        EMPTY,
        ui_state(DemoState((card.slug,)), screen="demo", has_lab=False),
        dashboard_options=DashboardOptions(
            [IncidentsMode(tmp_path)], on_start=lambda app: app.context.controller_for_class(DemoMode).enter()
        ),
    )
    changed = asyncio.Event()
    app.store.listen(changed.set)

    async def until(seen: Callable[[IncidentView], object]) -> None:
        while not seen(view := app.store.mode_view(IncidentView)):
            assert not [run.lost_reason for run in view.runs.values() if run.lost_reason]
            changed.clear()
            await changed.wait()

    async with app.run_test(size=(80, 24)) as pilot:
        await until(lambda known: len(known.runs) == 2 and all(run.phase == "waiting" for run in known.runs.values()))
        await painted(pilot)
        assert card.demo.question in text_of(app, "stage")
        await pilot.press("n")
        await until(lambda known: known.runs["broken"].outcome)
        assert app.store.mode_view(IncidentView).runs["canonical"].phase == "waiting"
        await painted(pilot)
        harm = next(sentence.text for sentence in card.demo.captions if sentence.trigger == "verdict:FAIL")
        assert harm.format(number=20) in " ".join(text_of(app, "narrator").split())

        broken = app.store.mode_view(IncidentView).runs["broken"].outcome
        fixes = build_questions(card).fixes
        position = [fix.settings for fix in fixes].index(("key=user+amount+recipient",))
        await pilot.press("n", letter_of(position), "r")
        await until(lambda _: any(run.is_over for run in app.store.ui.mode_state(DemoState).trial.runs.values()))
        await painted(pilot)
        assert "✖ 40 of 45 payments made" in text_of(app, "stage")
        assert " ".join(text_of(app, "narrator").split()) == fixes[position].explanation
        assert app.store.mode_view(IncidentView).runs["broken"].outcome == broken

        await pilot.press("n")
        await until(lambda known: known.runs["canonical"].outcome)
        await pilot.press("n")
        await painted(pilot)
        assert " ".join(card.drill.lesson.split()) in " ".join(text_of(app, "stage").split())
        assert "The fix (" in text_of(app, "narrator")
        assert not app.errors
    await app.context.controller_for_class(IncidentsMode).runs.close()


async def test_speaker_steps_through_a_recorded_run_in_both_directions(tmp_path):
    state = DemoState(("stale-lock-holder",), recorded_only=True)
    options = DashboardOptions(
        [IncidentsMode(tmp_path)], on_start=lambda app: app.context.controller_for_class(DemoMode).enter()
    )
    app = FaultlineApp(IdleSession(), EMPTY, ui_state(state, screen="demo", has_lab=False), dashboard_options=options)
    changed = asyncio.Event()
    app.store.listen(changed.set)

    async def until(is_met):
        while not is_met(app.store.mode_view(IncidentView), app.store.ui.mode_state(DemoState)):
            changed.clear()
            await changed.wait()
        await painted(pilot)
        return " ".join(f"{text_of(app, 'stage')} {text_of(app, 'narrator')}".split())

    async def press(key, label):
        await pilot.press(key)
        return await until(lambda _, demo: demo.moment_label == label)

    async with app.run_test(size=(80, 24)) as pilot:
        await until(lambda view, _: view.runs)
        await pilot.press("n", "n", "V")  # a recording shows a run that the speaker has passed as finished
        await until(lambda view, _: "broken" in view.runs and view.runs["broken"].outcome)
        await pilot.press("p")
        whole = await until(lambda _, demo: demo.step == "broken")
        assert "✖ charge again" in whole

        first = await press("full_stop", "1 of 7")
        assert "lock, token 1" in first
        assert not [text for text in ("PAUSED", "✖", "2 charges") if text in first]
        paused = await press("full_stop", "2 of 7")
        assert all(text in paused for text in ("PAUSED", "w1 is paused", "0 customers charged twice"))
        assert "expires after" in await press("full_stop", "3 of 7")
        assert await press("comma", "2 of 7") == paused
        for number in range(3, 7):
            await press("full_stop", f"{number} of 7")
        assert await press("full_stop", "7 of 7") == whole
        assert not app.errors
    await app.context.controller_for_class(IncidentsMode).runs.close()


async def test_early_lesson_finishes_both_recorded_runs(tmp_path, monkeypatch):
    # With its clock stopped, a recording can reach its end only by skipping there.
    monkeypatch.setattr("tui.modes.demo.playback.time", SimpleNamespace(monotonic=lambda: 0.0))
    state = DemoState(("stale-lock-holder",), recorded_only=True)
    options = DashboardOptions(
        [IncidentsMode(tmp_path)], on_start=lambda app: app.context.controller_for_class(DemoMode).enter()
    )
    app = FaultlineApp(IdleSession(), EMPTY, ui_state(state, screen="demo", has_lab=False), dashboard_options=options)
    changed = asyncio.Event()
    app.store.listen(changed.set)

    async def until(is_met):
        while not is_met(app.store.mode_view(IncidentView)):
            changed.clear()
            await changed.wait()

    async with app.run_test(size=(80, 24)) as pilot:
        await until(lambda view: view.runs)
        await pilot.press("n", "n", "n", "n")
        await until(lambda view: view.comparable_outcomes)
        await painted(pilot)
        assert "✖ 10 customers charged twice" in text_of(app, "stage")
        assert not app.errors
    await app.context.controller_for_class(IncidentsMode).runs.close()
