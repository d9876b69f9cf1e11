"""Random keys on every screen of a lab: nothing crashes, `esc` leads home, and a fault strikes what is highlighted.

The highlight is read from the colors of the rendered screen, as a user reads it, and never from the UI state.
"""

import random
import re
from contextlib import asynccontextmanager
from itertools import groupby

import pytest
from msgspec.structs import replace
from rich.style import Style

from cluster.commands import model, parse
from cluster.telemetry.events import CommandDone
from cluster.telemetry.fold import fold
from cluster.telemetry.queries.roster import build_roster
from cluster.telemetry.view import EMPTY
from tests.cluster.debugger.live_reports import START_US
from tests.cluster.debugger.user_systems.sample_lab import minority_write
from tests.marks import slow_except
from tests.tui import sample_views
from tests.tui.builders import SCREENS
from tests.tui.modes.debugger.test_timeline_tab import TracedSession
from tests.tui.modes.debugger.test_why_key import RUN, Lab
from tests.tui.running_app import painted
from tests.tui.sample_raft_gossip import healthy
from tests.tui.simulated_lab import SimulatedLab
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.runs import RunDefaults
from tui.modes.lab import key_commands
from tui.modes.lab.screens.base import LabScreen
from tui.modes.lab.screens.inspector import InspectorScreen
from tui.modes.lab.state import LabState
from tui.shell.overlays import ConfirmScreen
from tui.shell.screen import ModeScreen
from tui.state import HOME_SCREEN, UiState
from tui.terminal.snapshot import render_frame, render_text
from tui.widgets.drawing.glyphs import NODE_GLYPHS
from tui.widgets.themes import ThemeStyles

pytestmark = pytest.mark.exhaustive

SIZES = ((80, 24), (120, 30), (170, 48))
# The keys that open each screen: the tabs, the moving picture, the instant replay, an answer and the inspector.
ENTRANCES = ("1", "2", "3", "4", "5", "6", "7", "M", "m", "W", "enter")
FAULT_KEYS = tuple("xigpdck")
MOVES = ("up", "down", "down", "left", "right", "tab", "shift+tab", "pageup", "pagedown", "end", "escape")
# All other keys, except those that end or suspend the dashboard, use the clipboard, or change the cursor's colors.
OTHER_KEYS = (*"123467abcdefghjklmnoprstuvwzABEFHIJLMNORSW<>[]+-./:?!", "space", "enter", "home", "backspace")
# The pointer, the mark, and the glyphs that stand for a node where there is no room for its name.
CURSOR_GLYPHS = {*" ▸•◉○?", *(glyph for glyph, *_ in NODE_GLYPHS.values())}
KEYS_PER_SCREEN = 6
ESCAPES_MAX = 12  # one for each thing that can be open at once


class AnsweringSession(TracedSession):
    """Accepts every command. The cluster does not change, so a node can be struck again and again."""

    async def submit(self, text):
        self.submitted.append(text)
        self.emit(CommandDone(START_US, self.name, len(self.submitted), text, True, ""))
        return len(self.submitted)


def read_background(segment):
    style = segment.style or Style()
    return style.color if style.reverse else style.bgcolor


def read_highlight(app):
    """Return the nodes whose names have the cursor's background. Fail if anything but a node has it."""
    background = ThemeStyles(app.current_theme).style("cursor").bgcolor
    nodes = set()
    for line in render_frame(app).strips:
        segments = [segment for strip in line for segment in strip]
        for is_lit, run in groupby(segments, lambda segment: read_background(segment) == background):
            text = "".join(segment.text for segment in run) if is_lit else ""
            if text.replace(" ", "").isdigit():  # the column headings of a large matrix
                text = " ".join(f"n{number}" for number in text.split())
            names = re.findall(r"n\d+", text)
            is_pointer_or_chip = set(text) <= CURSOR_GLYPHS
            assert names or is_pointer_or_chip, f"{text!r} looks like the cursor"
            nodes.update(names)
    return nodes


class RandomUser:
    """Presses keys, and compares each fault command with what was highlighted when its key was pressed."""

    def __init__(self, app, session, pilot, seed):
        self.app = app
        self._session = session
        self._pilot = pilot
        self._rng = random.Random(seed)
        self._pressed = []
        self._aim = None  # (key, highlighted nodes, whether nodes were marked) of the latest fault key
        self.fault_count = 0
        self.screens = set()

    async def visit(self, entrance):
        await self.press(self._rng.choice(("up", "down")), entrance)
        await self._strike()
        for _ in range(KEYS_PER_SCREEN):
            await self._act()
        await self._strike()
        await self._go_home()

    async def press(self, *keys):
        for key in keys:
            await self._press(key if self._is_safe(key) else "escape")

    async def _act(self):
        kind = self._rng.random()
        if kind < 0.4:
            await self.press(self._rng.choice(MOVES))
        elif kind < 0.55:
            await self.press("space", "down")
        else:
            await self.press(self._rng.choice(OTHER_KEYS))

    async def _strike(self):
        """Press a fault key, and accept its menu, its prompt and its confirmation."""
        await self.press(self._rng.choice(FAULT_KEYS))
        prompt = self.app.store.ui.prompt
        if prompt is not None and prompt.choices:
            await self.press(self._rng.choice(prompt.choices)[0])
        if self.app.store.ui.prompt is not None:
            await self.press("enter")
        if isinstance(self.app.screen, ConfirmScreen):
            await self.press("y")

    def _is_safe(self, key):
        """The incidents screen, the help and the menu can start processes or quit, so the user only looks at them."""
        is_lab = isinstance(self.app.screen, ModeScreen | InspectorScreen | ConfirmScreen)
        return key in MOVES or (is_lab and self.app.store.ui.screen != "incidents")

    async def _press(self, key):
        app = self.app
        prompt = app.store.ui.prompt
        if prompt is None and isinstance(app.screen, ModeScreen | InspectorScreen):
            highlighted = read_highlight(app)
            text = render_text(app)
            if named := re.search(r"new faults target ((?:n\d+ ?)+)", text):  # the cursor is on a fault
                assert not highlighted, self._describe("a node is highlighted beside the selected fault")
                highlighted = set(named[1].split())
            assert highlighted or not isinstance(app.screen, LabScreen | InspectorScreen), self._describe("no target")
            if named := re.search(r" target ((?:n\d+ ?)+)", text):
                assert highlighted == set(named[1].split()), self._describe("a pane highlights another node")
            has_marks = re.search(r"\d marked\)|p partitions", text) is not None
            self._aim = (key, highlighted, has_marks) if key in FAULT_KEYS else None
        elif prompt is not None and prompt.is_line and key != "enter":
            self._aim = None  # the user has edited the command
        self.screens.add(app.store.ui.screen)
        sent_count = len(self._session.submitted)
        self._pressed.append(key)
        await self._pilot.press(key)
        await painted(self._pilot)
        assert (app.return_code, app.errors) == (None, []), self._describe("crashed")
        for command in self._session.submitted[sent_count:]:
            if self._aim is not None and isinstance(parse(command, app.store.view.dialect), model.Fault):
                self._check_fault(command, *self._aim)

    def _check_fault(self, command, key, highlighted, has_marks):
        self.fault_count += 1
        first_side = command.partition("|")[0]
        struck = set(re.findall(r"\bn\d+", first_side))
        if key == "p" and not has_marks:
            roster = build_roster(self.app.store.view)
            assert roster.leader is None or roster.leader in struck, self._describe(command)
            assert 0 < len(struck & set(roster.voters)) < roster.quorum, self._describe(command)
        else:
            assert struck == highlighted, self._describe(f"{command} strikes other nodes than the highlighted ones")

    async def _go_home(self):
        for _ in range(ESCAPES_MAX):
            if self._is_home():
                break
            await self.press("escape")
        assert self._is_home(), self._describe("esc does not lead home")
        if not self.app.store.ui.armed:
            await self.press("!")

    def _is_home(self):
        ui = self.app.store.ui
        is_open = ui.prompt or ui.zoom or ui.filter or not ui.follow or ui.mode_state(LabState).marked_nodes
        return isinstance(self.app.screen, LabScreen) and (ui.screen, ui.pane) == (HOME_SCREEN, 1) and not is_open

    def _describe(self, problem):
        return f"{problem}, after the keys {' '.join(self._pressed)}\n{render_text(self.app)}"


def traced_view():
    return fold(EMPTY, replace(healthy().lab, at_us=START_US, nodes=RUN.members, voters=RUN.members))


def suspecting_view():
    """Return a view with heartbeat reports, in which the φ screen follows a suspect."""
    lab = SimulatedLab(seed=1)
    lab.run("crash n3", 2)
    return lab.view


VIEWS = {
    "suspecting": suspecting_view,
    "traced": traced_view,
    "large": lambda: sample_views.build(sample_views.ClusterSpec(count=25, dead=("n4",))),
    "own": lambda: minority_write().view,
}


# The traced lab has every screen, and runs at every size.
CASES = [("traced", size) for size in SIZES] + [(lab, SIZES[0]) for lab in VIEWS if lab != "traced"]


@pytest.fixture
def random_user(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # a key saves an instant replay there

    @asynccontextmanager
    async def start(lab, size, seed):
        session = AnsweringSession()
        options = DashboardOptions([] if lab == "own" else [IncidentsMode(tmp_path, RunDefaults(scale=1.0))])
        app = FaultlineApp(session, VIEWS[lab](), UiState(), dashboard_options=options)
        async with app.run_test(size=size, notifications=True) as pilot:
            await painted(pilot)
            if lab == "traced":
                Lab(app, session, pilot).play_until(14)  # two pauses, a rumor, and a leader that is still isolated
                await painted(pilot)
            yield RandomUser(app, session, pilot, f"{lab} {size} {seed}")

    return start


@pytest.mark.parametrize("seed", slow_except(range(3), [0]))
@pytest.mark.parametrize(("lab", "size"), CASES, ids=str)
async def test_random_keys_strike_what_is_highlighted_and_escape_leads_home(random_user, lab, size, seed):
    async with random_user(lab, size, seed) as user:
        for entrance in ENTRANCES:
            await user.visit(entrance)
        assert user.fault_count >= 5, "the test has checked too few faults"
        if lab == "traced":
            assert user.screens >= {*SCREENS.values(), "picture"}


async def test_a_key_that_strikes_another_node_is_caught(random_user, monkeypatch):
    monkeypatch.setattr(key_commands, "format_target", lambda view, ui: "n1")
    async with random_user("large", SIZES[0], 0) as user:
        with pytest.raises(AssertionError, match="crash n1 strikes other nodes"):
            await user.press("down", "x")


async def test_a_pane_that_highlights_another_node_is_caught(random_user):
    async with random_user("large", SIZES[0], 0) as user:
        user.app.replace_renderer("raft_logs", lambda view, ui, width, height: [(("n3", "cursor"),)])
        with pytest.raises(AssertionError, match="a pane highlights another node"):
            await user.press("2", "x")
