"""Key 4: the message timeline of a running lab, for operators, observers and replays."""

import random
from collections.abc import Callable
from pathlib import Path

import pytest
from msgspec.structs import replace
from textual.pilot import Pilot

from cluster.core.policy import Policy
from cluster.core.raft.ready import Tick
from cluster.core.replica import Replica
from cluster.core.types import SECOND
from cluster.debugger.detector.claims import PhiReading
from cluster.lab.session.playback import Playback, Recording
from cluster.telemetry.control import BreakpointReached, TraceBatch
from cluster.telemetry.events import SupervisorTick
from cluster.telemetry.tracing.field_changes import read_fields
from cluster.telemetry.tracing.gossip_trace import GossipTracer
from cluster.telemetry.tracing.input_kinds import TRACE_STARTED
from cluster.telemetry.tracing.turn_reports import capture_turn, encode_turn_reports
from cluster.telemetry.tracing.turns import FIELDS
from tests.cluster.telemetry.sample_events import fault
from tests.tui.builders import ui_state
from tests.tui.fake_session import FakeSession
from tests.tui.running_app import dashboard, painted, text_of, toasts, until
from tests.tui.sample_raft_gossip import healthy, split_brain
from tui.app import FaultlineApp
from tui.cli.lab.dashboard import _collect_trace
from tui.modes.debugger import polling_timeline, timeline_tab
from tui.modes.debugger.panes import selection
from tui.modes.debugger.screen import DebuggerScreen
from tui.modes.debugger.state import DebuggerState, RunSource
from tui.modes.debugger.view import DebugView
from tui.modes.lab.panes.detector.pair import selected_pair

pytestmark = pytest.mark.exhaustive

NOW_US = healthy().latest_event_us


class TracedSession(FakeSession):
    """A session whose nodes report their state on demand."""

    hear: Callable[[TraceBatch | BreakpointReached], None] | None = None

    def subscribe_to_trace(self, hear: Callable[[TraceBatch | BreakpointReached], None]) -> None:
        self.hear = hear

    def report(self, at_us: int, *, first_input: str | Tick = TRACE_STARTED) -> None:
        """Report that n1 leads, and advance the clock so that the reports are merged."""
        assert self.hear is not None
        for node in healthy().nodes:
            state = dict.fromkeys(FIELDS, 0) | {
                "role": "leader" if node == "n1" else "follower",
                "term": 1,
                "vote": "n1",
                "leader": "n1",
            }
            self.hear(
                TraceBatch(node, encode_turn_reports([capture_turn(at_us, at_us, first_input, tuple(state.values()))]))
            )
        self.emit(SupervisorTick(at_us + SECOND // 2, 0))

    def inject(self, number: int) -> None:
        at_us = NOW_US + number * SECOND
        self.emit(fault(number, "crash n2", at_us, targets=("n2",)), SupervisorTick(at_us + SECOND // 2, 0))


@pytest.fixture(autouse=True)
def short_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(polling_timeline, "REDRAW_INTERVAL_S", 0.01)
    monkeypatch.setattr(timeline_tab, "READ_ONLY_CLIENT_WAIT_S", 0.5)


async def open_timeline(app: FaultlineApp, session: TracedSession, pilot: Pilot[None]) -> None:
    await pilot.press("4")
    await until(pilot, lambda: session.hear)
    session.report(NOW_US)
    await until(
        pilot, lambda: isinstance(app.screen, DebuggerScreen) and app.store.mode_view(DebugView).branch.trace.turns
    )


def fault_rows(app: FaultlineApp) -> int:
    return sum(len(row.events) for row in app.store.mode_view(DebugView).branch.rows)


async def test_key_4_starts_tracing_without_freezing_and_another_tab_leads_back() -> None:
    session = TracedSession()
    async with dashboard(session=session) as (app, _, pilot):
        await open_timeline(app, session, pilot)
        assert "[4 timeline]" in text_of(app, "title")
        assert fault_rows(app) == 0, "running nodes are not shown as starting"
        await pilot.press("2", "4", "1")
        await painted(pilot)
        assert app.store.ui.screen == "live"
        assert session.submitted == ["messages on"]
        assert app.errors == []


async def test_faults_injected_on_another_tab_appear_in_the_timeline() -> None:
    session = TracedSession()
    async with dashboard(session=session) as (app, _, pilot):
        await open_timeline(app, session, pilot)
        await pilot.press("1")
        session.inject(1)
        await pilot.press("4")
        await until(pilot, lambda: fault_rows(app) == 1)
        assert "n1 ★" in text_of(app, "diagram")
        assert "crash n2" in text_of(app, "diagram")


async def test_faults_active_before_tracing_are_shown() -> None:
    session, view = TracedSession(), split_brain()
    async with dashboard(session=session, view=view) as (app, _, pilot):
        await pilot.press("4")
        session.report(view.latest_event_us)
        await until(pilot, lambda: fault_rows(app))
        events = [one.event for row in app.store.mode_view(DebugView).branch.rows for one in row.events]
        assert {getattr(event, "id", 0) for event in events} >= set(view.faults) != set()


async def test_selection_follows_new_rows_only_while_it_is_on_the_last_one() -> None:
    session = TracedSession()
    async with dashboard(session=session) as (app, _, pilot):
        await open_timeline(app, session, pilot)
        for number, keys, selected in ((1, (), 0), (2, (), 1), (3, ("up",), 0), (4, ("end",), 3)):
            await pilot.press(*keys)
            session.inject(number)
            await until(pilot, lambda: fault_rows(app) == number)  # noqa: B023 - awaited at once
            assert selection.selected_index(app.store.mode_view(DebugView), app.store.ui) == selected


async def test_lab_commands_on_the_timeline_pass_the_dashboard_checks() -> None:
    session = TracedSession()
    async with dashboard(session=session) as (app, _, pilot):
        await open_timeline(app, session, pilot)
        await pilot.press("f", "x", "d", "space", "colon", *"crash", "space", *"n2", "enter")
        await until(pilot, lambda: len(session.submitted) == 3)
        await pilot.press(
            "exclamation_mark", "colon", *"crash", "space", *"n3", "enter", "colon", *"break", "space", *"off", "enter"
        )
        await until(pilot, lambda: "debug --live" in selection.debugger_state(app.store.ui).notice)
        assert session.submitted == ["messages on", "freeze", "crash n2"]


async def test_event_filter_is_not_carried_into_the_timeline_search() -> None:
    session = TracedSession()
    async with dashboard(ui_state(filter="vote n3"), session=session) as (app, _, pilot):
        await open_timeline(app, session, pilot)
        assert app.store.ui.filter == ""


async def test_observer_sees_the_timeline_if_tracing_is_on() -> None:
    session = TracedSession(observer=True)
    async with dashboard(session=session) as (app, _, pilot):
        app.keyboard.run_action("timeline")
        session.report(NOW_US, first_input=Tick())
        await until(
            pilot, lambda: isinstance(app.screen, DebuggerScreen) and app.store.mode_view(DebugView).branch.trace.turns
        )
        assert not any(
            turn.change("role")
            for turn in app.store.mode_view(DebugView).branch.trace.turns
            if turn.input_kind != TRACE_STARTED
        )
        assert session.submitted == []


async def test_observer_sees_notice_when_tracing_is_off() -> None:
    async with dashboard(session=TracedSession(observer=True)) as (app, _, pilot):
        await pilot.press("4")
        await until(pilot, lambda: toasts(app))
        assert toasts(app) == ["no timeline: tracing is off; an operator can start it by pressing 4"]
        assert app.store.ui.screen == "live"


async def test_frozen_lab_stays_frozen() -> None:
    async with dashboard(session=TracedSession(), view=replace(healthy(), frozen=True)) as (app, session, pilot):
        await pilot.press("4")
        await until(pilot, lambda: toasts(app) and session.submitted)
        assert "frozen" in toasts(app)[0]
        assert (app.store.ui.screen, session.submitted) == ("live", ["messages on"])


async def test_replay_without_messages_explains_how_to_record_them() -> None:
    playback = Playback(Recording(str(Path(__file__).parents[2] / "golden" / "drill.flt")))
    async with dashboard(ui_state(mode="REPLAY"), session=playback) as (app, _, pilot):  # type: ignore[arg-type]
        await pilot.press("4")
        await until(pilot, lambda: toasts(app))
        assert ":messages on" in toasts(app)[0]
        assert app.store.ui.screen == "live"
    await playback.close()


async def test_standalone_debugger_has_no_tabs() -> None:
    async with dashboard(ui_state(DebuggerState(source=RunSource.LIVE), screen="timeline", has_lab=False)) as (
        app,
        _,
        pilot,
    ):
        await pilot.press("1")
        await painted(pilot)
        assert app.store.ui.screen == "timeline"
        assert "timeline]" not in text_of(app, "title")


async def test_key_w_on_the_phi_chart_starts_tracing_and_asks_about_the_charted_pair():
    session = TracedSession()
    async with dashboard(session=session) as (app, _, pilot):
        await pilot.press("7")
        observer, peer = selected_pair(app.store.view, app.store.ui)
        await pilot.press("W")
        await until(pilot, lambda: session.hear)
        for node in healthy().nodes:
            replica = Replica(node, tuple(healthy().nodes), (), Policy(), random.Random(1), 1)
            replica.handle(Tick(), NOW_US)
            reports = GossipTracer(replica, is_new_process=False).trace_turn(Tick(), (), NOW_US)
            note = capture_turn(NOW_US, NOW_US, TRACE_STARTED, read_fields(replica), events=reports)
            session.hear(TraceBatch(node, encode_turn_reports([note])))
        session.emit(SupervisorTick(NOW_US + SECOND // 2, 0))
        await until(pilot, lambda: app.store.mode_view(DebugView).reasons)
        answer = [reason.claim for reason in app.store.mode_view(DebugView).reasons]
        assert (type(answer[0]), answer[0].node, answer[0].subject) == (PhiReading, observer, peer)
        assert session.submitted == ["messages on"]
        await until(pilot, lambda: "Tracing starts now" in selection.debugger_state(app.store.ui).notice)


async def test_hidden_timeline_draws_its_backlog(monkeypatch):
    monkeypatch.setattr(polling_timeline, "HIDDEN_LAG_STEPS", 1)
    session = TracedSession()
    async with dashboard(session=session) as (app, _, pilot):
        _collect_trace(app)
        session.report(NOW_US)
        await until(pilot, lambda: app.store.mode_view(DebugView).branch.step_count)
        assert (app.store.ui.screen, session.submitted) == ("live", [])


async def test_repeated_question_is_about_the_present_unless_the_user_moved():
    session = TracedSession()
    async with dashboard(session=session) as (app, _, pilot):

        async def ask_about_faults_after(number):
            session.inject(number)
            await until(pilot, lambda: fault_rows(app) == number)
            previous = app.store.mode_view(DebugView).reasons
            await pilot.press(":", *"why", "space", *"fault", "enter")
            await until(pilot, lambda: app.store.mode_view(DebugView).reasons is not previous)
            return app.store.mode_view(DebugView).reasons[0].claim.fault

        await open_timeline(app, session, pilot)
        assert await ask_about_faults_after(1) == 1
        assert await ask_about_faults_after(2) == 2
        await pilot.press("escape", "up")
        assert await ask_about_faults_after(3) == 1
