"""The screens that show the state, the suspects and the messages of user-supplied nodes."""

import asyncio

import pytest

from cluster.faults.plan import FaultPlan, LinkFault
from cluster.telemetry import events as e
from cluster.telemetry.event_types import traffic
from tests.cluster.debugger.user_systems.sample_lab import NODES, SampleLab
from tests.tui.modes.own.sample_states import divergent_logs, log_of, relayed_value
from tests.tui.modes.own.test_app import dashboard
from tests.tui.modes.own.test_panes import UI
from tests.tui.row_text import joined_text, line_with
from tests.tui.running_app import toasts
from tui.modes.lab import keys as lab_keys
from tui.modes.own.mode import UserNodeMode
from tui.modes.own.panes import inspector, nodes, raft_logs, suspicion
from tui.modes.own.screens.protocols import UserNodeRaftScreen
from tui.modes.picture.view import PictureView
from tui.modes.registry import load_user_node_modes
from tui.state import UiState
from tui.widgets.drawing.spans import width_of

pytestmark = pytest.mark.exhaustive


def test_unreported_fields_are_not_shown_as_zero():
    lab = SampleLab()
    lab.report("n0", log_of(*[1] * 5), role="follower", term=1)
    lab.report("n1", role="leader", term=2)
    lab.report("n2", role="witness")
    assert line_with(nodes.rows(lab.view, UI, 40, 5), "n2").split()[:4] == ["n2", "●", "witness", "–"]
    rows = raft_logs.rows(lab.view, UI, 80, 10)
    assert line_with(rows, "n0").split() == ["▸●", "n0", "follower", *["term", "1"] * 5, "1", "–", "–"]
    assert line_with(rows, "n2").split() == ["●", "n2", "follower", "log", "not", "reported", "–", "–", "–"]


def test_restarted_node_has_no_state_until_it_reports_again():
    lab = divergent_logs()
    assert "term 1 from 1" in joined_text(inspector.rows(lab.view, UI, 80, 30))
    lab.add(e.ProcessChanged(lab.tick(), "n0", "up", 4001, 2, "restarted"))
    assert "term" not in joined_text(inspector.rows(lab.view, UI, 80, 30))
    assert lab.view.nodes["n0"].suspects is None


@pytest.mark.parametrize(
    ("process", "is_link_blocked", "label"),
    [
        ("down", False, "crashed"),
        ("paused", False, "paused (alive)"),
        ("up", True, "partitioned"),
        ("up", False, "false"),
    ],
)
def test_suspect_is_labelled_with_its_real_state(process, is_link_blocked, label):
    lab = SampleLab()
    lab.add(e.ProcessChanged(lab.tick(), "n1", process, 4000, 1, ""))
    links = (LinkFault(source="n0", target="n1", cut=True),) if is_link_blocked else ()
    lab.add(e.FaultPlanChanged(lab.tick(), FaultPlan(links=links), (NODES,)))
    lab.report("n0", suspects=["n1"])
    assert (lab.view.log[-1].kind, lab.view.log[-1].text) == ("SUSPECT", f"n1: {label}")
    text = joined_text(suspicion.rows(lab.view, UI, 60, 12))
    assert f"n0 suspects n1: {label}" in text
    assert "φ" not in text
    lab.report("n0", suspects=[])
    assert "no node is suspected" in joined_text(suspicion.rows(lab.view, UI, 60, 12))


@pytest.mark.parametrize("pane", UserNodeMode.panes)
def test_pane_fits_unusual_fields(pane):
    lab = divergent_logs()
    lab.report("n2", role="主\x1b[31m" * 30, term=2**70, voted_for=[1], suspects=["x", 3], **{"名\n" * 20: ["é"] * 200})
    for view in (lab.view, relayed_value().view):
        for width, height in ((20, 1), (46, 4), (78, 16)):
            rows = load_user_node_modes().load_renderer(pane)(view, UI, width, height)
            assert len(rows) <= height
            assert all(width_of(row) <= width for row in rows)
            assert "\x1b" not in joined_text(rows)


async def test_every_key_of_the_built_in_lab_works_or_says_what_it_needs():
    modes = load_user_node_modes()
    offered = [
        action
        for action in lab_keys.ACTIONS
        if action.role != "replay" and action.scope not in ("detector", lab_keys.ZONES_SCOPE)
    ]
    assert [key for action in offered for key in action.keys if modes.for_key(key, UiState()) is None] == []
    async with dashboard(SampleLab().view) as user:
        await user.press("t")
        assert "needs the built-in nodes" in toasts(user.app)[-1]
        await user.press("2")
        assert "faultline-state" in user.text("raft_logs")
        assert user.session.submitted == []


async def test_running_lab_is_animated_and_its_election_is_replayed_and_explained():
    lab = divergent_logs()
    async with dashboard(SampleLab().view) as user:
        user.session.emit(*lab.events[len(SampleLab().events) :], traffic.TrafficCounted(lab.tick()))
        await user.press("M")
        await user.until(lambda: "★ n1 leads term 2" in user.text("topology"))
        await user.press("escape", "m", "m")
        await user.until(lambda: "became leader" in user.app.store.mode_view(PictureView).caption)
        await user.press("end")
        notes = ("n2 votes for n1", "n1 becomes leader", "n1's request_vote to n0", "is lost")
        assert all(note in user.text("picture") for note in notes)
        await user.press("W")
        await user.until(lambda: user.app.store.ui.screen == "timeline" and "n1" in user.text("debugger_why"))
        await user.press("M")
        assert "Playing the messages" in user.text("narrator")


async def test_selected_value_is_replayed():
    lab = relayed_value()
    lab.add(traffic.TrafficCounted(lab.tick(500_000)))
    async with dashboard(lab.view) as user:
        await user.press("left_square_bracket", "m")
        await user.until(lambda: user.app.store.mode_view(PictureView).frame)
        await user.press("end")
        assert all(text in user.text("picture") for text in ("n1 gets it from n0", "2 of 3 have the value"))


async def test_screen_can_change_again_while_a_switch_is_in_progress():
    async with dashboard(SampleLab().view) as user:
        user.app.store.set_ui_fields(screen="raft")
        user.app.paint()
        while not isinstance(user.app.screen, UserNodeRaftScreen):  # noqa: ASYNC110 - any event would come too late
            await asyncio.sleep(0)
        user.app.store.set_ui_fields(screen="gossip")
        user.app.paint()
        await user.until(lambda: user.app.screen.query("#wave"))
        assert user.app.is_running
