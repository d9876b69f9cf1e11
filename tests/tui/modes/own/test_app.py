"""The dashboard for user-supplied nodes against a fake session: keys, commands and the timeline."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from cluster.commands import parse
from cluster.commands.dialect import USER_NODE_LAB
from cluster.telemetry import events as e
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.messages import MESSAGE_DELIVERED, MESSAGE_HELD, MessagesManipulated
from tests.cluster.debugger.user_systems.sample_lab import SampleLab, lost_broadcast, minority_write
from tests.tui.fake_session import FakeSession
from tests.tui.running_app import painted, text_of, toasts
from tui.app import FaultlineApp
from tui.modes.debugger.panes import selection
from tui.modes.debugger.view import DebugView
from tui.modes.own.timeline.commands import with_message_id
from tui.modes.registry import load_user_node_modes
from tui.shell.help.help_entries import help_entries
from tui.state import UiState

pytestmark = pytest.mark.exhaustive


class OwnSession(FakeSession):
    async def submit(self, text):
        parse(text, USER_NODE_LAB)
        self.submitted.append(text)
        return len(self.submitted)


class User:
    """Presses keys in a running dashboard. Text in double quotes is typed."""

    def __init__(self, app, session, pilot):
        self.app = app
        self.session = session
        self.pilot = pilot

    async def press(self, *keys):
        for key in keys:
            self.app.keyboard.press(*(("paste", key[1:-1]) if key[0] == '"' else (key, key if len(key) == 1 else "")))
        await painted(self.pilot)

    async def until(self, condition):
        async with asyncio.timeout(20):
            while not condition():
                await painted(self.pilot)
        await painted(self.pilot)

    @property
    def selected(self):
        return selection.selected_message(self.app.store.mode_view(DebugView), self.app.store.ui)

    def text(self, pane):
        return " ".join(text_of(self.app, pane).replace("│", " ").split())


@asynccontextmanager
async def dashboard(view, *, observer=False):
    session = OwnSession(observer=observer)
    app = FaultlineApp(session, view, UiState())
    async with app.run_test(size=(120, 36), notifications=True) as pilot:
        await painted(pilot)
        yield User(app, session, pilot)
    assert app.errors == []


async def test_fault_keys_and_completion_use_node_ids_from_n0():
    async with dashboard(SampleLab().view) as user:
        await user.press("i", "x", "r", "g", "2", "space", "p")
        assert "n1 n2 2 of 3 nodes: majority" in user.text("narrator")
        await user.press("enter", "d", "d", "enter", "f", "H", "colon", '"fini"', "tab", "enter")
        assert user.session.submitted == [
            *("isolate n0", "crash n0", "restart n0", "pause n0 2s", "partition n0 | rest"),
            *("latency n0 80ms ±20ms", "freeze", "heal", "finish"),
        ]
        await user.press("colon", '"skew n0 +1s"', "enter")
        assert "built-in nodes" in toasts(user.app)[-1]


def test_help_omits_the_keys_and_commands_of_the_built_in_nodes():
    modes = load_user_node_modes()
    assert [tab.key for tab in modes.tabs] == ["1", "2", "3", "4", "5", "6"]
    assert not {"7", "c", "t", "s", "n", "R"} & {
        key for action in modes.offered_actions(UiState()) for key in action.keys
    }
    assert help_entries(modes, UiState(), "skew") == []
    assert ":hold" in [entry.action for entry in help_entries(modes, UiState(), "hold")]


async def test_failed_start_quits_without_a_dialog():
    lab = SampleLab()
    async with dashboard(lab.view) as user:
        assert user.app.return_code is None
        user.app.store.apply_events((traffic.PhaseChanged(lab.tick(), traffic.PHASE_FAILED, "n0 exited"),))
        assert user.app.return_code == 0


async def test_scrolled_stderr_stays_in_place_while_lines_arrive():
    lab = SampleLab()
    for number in range(30):
        lab.stderr("n0", f"line {number}.")
    async with dashboard(lab.view) as user:
        await user.press(*["tab"] * 4, "pageup")
        before = user.text("stderr")
        assert "line 19." in before
        assert "line 20." not in before
        user.session.emit(lab.stderr("n0", "newest"))
        await user.until(lambda: len(user.app.store.view.traffic.stderr["n0"]) == 31)
        assert user.text("stderr") == before
        await user.press("end")
        assert "newest" in user.text("stderr")


async def test_lost_value_is_found_and_traced_to_the_partition():
    lab = lost_broadcast()
    lab.add(e.LabClosed(lab.tick(), clean=True, reason="done"))
    async with dashboard(lab.view, observer=True) as user:
        await user.press("4")
        await user.until(lambda: user.app.store.mode_view(DebugView).branch.rows)
        await user.press("slash", '"17"', "enter")
        assert user.selected == 3
        await user.press("e")
        assert user.selected == 4
        message = user.text("message")
        assert all(text in message for text in ('"values": [17]', "fault #1", "n0 stderr spreading 17"))
        await user.press("c")
        assert "partition n0 | n1,n2" in user.text("narrator")
        await user.press("h", "r", "E")
        assert (user.session.submitted, user.app.store.ui.prompt) == ([], None)


async def test_row_of_an_explained_violation_selects_its_message():
    lab = minority_write()
    lab.add(e.LabClosed(lab.tick(), clean=True, reason="done"))
    async with dashboard(lab.view, observer=True) as user:
        await user.press("4")
        await user.until(lambda: user.app.store.mode_view(DebugView).branch.rows)
        await user.press("end", "w")
        await user.until(lambda: "m1 c1 → n0" in user.text("debugger_why"))
        await user.press("down", "enter")
        assert user.selected == 1
        await user.press("w", "down", "down", "down", "enter")
        assert user.selected == 2


async def test_keys_apply_to_the_selected_held_message_while_rows_are_added():
    lab = SampleLab()
    first, second = (lab.send("n0", "n1", {"type": "vote", "term": term}, MESSAGE_HELD) for term in (1, 2))
    lab.add(traffic.TrafficCounted(lab.tick()))
    async with dashboard(lab.view) as user:
        await user.press("4")
        await user.until(lambda: user.selected == first)
        await user.press("right")
        lab.send("n1", "n2", {"type": "ping"})
        user.session.emit(MessagesManipulated(lab.now_us, "hold vote", "me"), lab.events[-1])
        await user.until(lambda: "ping" in user.text("diagram"))
        assert user.selected == second
        assert "r Deliver" in user.text("keys")
        await user.press("E", "tab", '"7"', "enter", "l", "enter", "plus", "d", "r", "R", "s", "b", "enter")
        assert user.session.submitted == [
            *("edit m2 term=7", "delay m2 500ms", "dup m2", "drop m2", "deliver m2", "deliver all", "step"),
            "break on vote from n0 to n1",
        ]
        user.session.emit(MessagesManipulated(lab.now_us, "deliver m2", "me"), lab.change(second, MESSAGE_DELIVERED))
        await user.until(lambda: user.selected == first)
        lab.change(first, MESSAGE_DELIVERED)
        lab.send("n1", "n2", {"type": "pong"})
        user.session.emit(MessagesManipulated(lab.now_us, "deliver m1", "me"), *lab.events[-2:])
        await user.until(lambda: "pong" in user.text("diagram"))
        assert user.selected == first
        await user.press("d")
        assert "not held" in user.text("narrator")


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("drop", "drop m7"),
        ("delay 1s", "delay m7 1s"),
        ('edit text="a  b"', 'edit m7 text="a  b"'),
        ("drop m3", "drop m3"),
        ("deliver all", "deliver all"),
        ("delay n1 1s", "delay n1 1s"),
        ("dup n1 10%", "dup n1 10%"),
    ],
)
def test_command_for_one_message_defaults_to_the_selected_one(line, expected):
    assert with_message_id(line, 7) == expected
