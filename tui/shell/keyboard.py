"""From a key to whoever does it: an open question first, then the table of keys, by what an action is about.

What only changes the screen is done here.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from tui.modes.demo.controller import DemoKeys
from tui.modes.incidents.controller import IncidentKeys
from tui.modes.lab.controller import LOG_PANES, LabKeys
from tui.modes.lab.playback import Playback, PlaybackKeys
from tui.shell import reducer as r
from tui.shell.dashboard import Dashboard
from tui.shell.keys import BY_ACTION, for_key, refusal
from tui.shell.prompts import FilterLine, PromptHandler
from tui.shell.store import Store
from tui.state import DRILL, LINES, PLACES_WITHOUT_LAB, SCREENS, Prompt

if TYPE_CHECKING:
    from tui.modes.debugger.controller import DebuggedRun, DebugKeys
    from tui.modes.drill.controller import Drill, DrillKeys

PAGE_LINES = 10


class Keyboard:
    """`press(key)` and `do(action's name)`. `playback`: of a recording; `incidents`: where there are incident screens."""

    def __init__(
        self,
        store: Store,
        dashboard: Dashboard,
        playback: Playback | None = None,
        incidents: IncidentKeys | None = None,
        demo: DemoKeys | None = None,
        drill: Drill | None = None,
        debugged: DebuggedRun | None = None,
    ) -> None:
        self._store = store
        self._dashboard = dashboard
        self.lab = LabKeys(store, dashboard)
        self._incidents = incidents
        self._demo = demo
        self.drill = _drill_keys(store, dashboard, drill) if drill is not None else None
        self.debug = _debug_keys(store, dashboard, debugged) if debugged is not None else None
        self.playback = PlaybackKeys(store, playback) if playback is not None else None
        self._filter = FilterLine(store)
        self._answers: dict[str, PromptHandler] = {
            "/": self._filter.answer,
            **self.lab.answers,
            **(incidents.answers if incidents is not None else {}),
            **(self.drill.answers if self.drill is not None else {}),
            **(self.debug.answers if self.debug is not None else {}),
        }
        self._screen_actions = self._make_screen_actions()

    def press(self, key: str, character: str = "") -> bool:
        """One key; returns whether it meant anything."""
        if self.debug is not None:
            self.debug.clear_notice()
        if (prompt := self._store.ui.prompt) is not None:
            if key == "enter" or prompt.verb not in LINES:  # what is written can be read where it is written
                self._store.act(r.KeyPressed(character or key))
            self._answer(prompt, key, character)
            return True
        action = for_key(key, self._store.ui)
        if action is None and self.drill is not None and self.drill.leave_question():
            action = for_key(key, self._store.ui)
        if action is not None:
            self.do(action.name, key)
            if action.name != "present":
                self._store.act(r.KeyPressed(action.key_with_label))
        return action is not None

    def _answer(self, prompt: Prompt, key: str, character: str) -> None:
        if key != "escape":
            self._answers[prompt.verb](prompt, key, character)
            return
        self._store.act(r.PromptClosed())
        if prompt.verb == "/":
            self._store.act(r.FilterChanged(""))

    def do(self, name: str, key: str = "") -> None:
        """One action of the table, by a key, the palette or a click."""
        action = BY_ACTION[name]
        if not action.allowed(self._store.ui):
            self._dashboard.say(refusal(self._store.ui), bad=True)
        elif action.who == "replay":
            assert self.playback is not None, "replay keys exist only over a recording"
            self.playback.do(name)
        elif action.place == "demo":
            assert self._demo is not None, "keys of the stage exist only there"
            self._demo.do(action)
        elif action.place in DRILL:
            assert self.drill is not None, "keys of a drill exist only there"
            self.drill.do(action, key)
        elif action.place == "time":
            assert self.debug is not None, "keys of the debugger exist only there"
            self.debug.do(action)
        elif action.place in ("list", "run", "incidents", "asked", "untried"):
            assert self._incidents is not None, "keys of incidents exist only on their screens"
            self._incidents.do(action)
        elif action.who == "operator":
            self.lab.do(action)
        else:
            assert name in self._screen_actions, f"the table of keys names an action that nothing does: {name}"
            self._screen_actions[name]()

    def run_help_entry(self, action: str | None) -> None:
        """Run the action selected in the help, or open the command line with the selected verb."""
        if action and action.startswith(":"):
            self.lab.open_line(f"{action[1:]} ")
        elif action:
            self.do(action)

    def attach_debugger(self, run: DebuggedRun) -> None:
        """Enable the debugger keys for a run that was opened after startup."""
        self.debug = _debug_keys(self._store, self._dashboard, run)
        self._answers.update(self.debug.answers)

    # ---- the screen alone -------------------------------------------------------------------------------------------

    def _make_screen_actions(self) -> dict[str, Callable[[], None]]:
        """What each action that only changes the screen does."""
        act = self._store.act
        dashboard = self._dashboard
        store = self._store
        return {
            "up": partial(self._move, -1),
            "down": partial(self._move, 1),
            "mark": lambda: act(r.NodeMarked()),
            "filter": self._filter.open,
            "inspect": self._look_closer,
            "next-pane": partial(self._turn, 1),
            "last-pane": partial(self._turn, -1),
            "zoom": lambda: act(r.SwitchTurned("zoom")),
            "present": lambda: act(r.SwitchTurned("presenting")),
            "order": lambda: act(r.SwitchTurned("order")),
            "layout": lambda: act(r.SwitchTurned("layout")),
            "scroll-up": lambda: self.scroll(PAGE_LINES),
            "scroll-down": lambda: self.scroll(-PAGE_LINES),
            "newest": self._to_newest,
            "older-rumour": lambda: act(r.RumourChosen(1, len(store.view.rumours))),
            "newer-rumour": lambda: act(r.RumourChosen(-1, len(store.view.rumours))),
            "palette": lambda: dashboard.open("palette"),
            "shell": lambda: dashboard.open("shell"),
            "themes": lambda: dashboard.open("themes"),
            "help": lambda: dashboard.open("help"),
            "back": self._back,
            "look-command": self.lab.open_line,
            "copy-row": partial(dashboard.copy, "row"),
            "copy-pane": partial(dashboard.copy, "pane"),
            "quit": dashboard.leave,
            **{screen: partial(self._go, screen) for screen in SCREENS.values()},
        }

    @property
    def _keys_of_screen(self) -> IncidentKeys | DrillKeys | DebugKeys | None:
        """The incidents, the drill or the debugger, while one of their screens is shown."""
        if self._store.ui.place in PLACES_WITHOUT_LAB:
            return self.debug if self._store.ui.place == "time" else self.drill
        return self._incidents if self._store.ui.place != "lab" else None

    def _look_closer(self) -> None:
        ui = self._store.ui
        if self.playback is not None and not ui.follow and self._dashboard.pane() in LOG_PANES:
            self.playback.to_line(ui.line[0])
        else:
            self._dashboard.open("inspect")

    def scroll(self, lines: int) -> None:
        """Back by so many lines (negative: on), by a key or the wheel."""
        if self._store.ui.place == "lab":
            self.lab.scroll(lines)
        elif self._store.ui.place in PLACES_WITHOUT_LAB and self._keys_of_screen is not None:
            self._keys_of_screen.move(-lines)
        else:  # a card is scrolled on from its beginning, the log back from its end
            self._store.act(r.Scrolled(-lines))

    def _to_newest(self) -> None:
        if self._store.ui.place in DRILL and self.drill is not None:
            self.drill.to_last()
        else:
            self._store.act(r.Scrolled(end=True))

    def _move(self, by: int) -> None:
        (self._keys_of_screen or self.lab).move(by)

    def _turn(self, by: int) -> None:
        if self._keys_of_screen is not None:
            self._keys_of_screen.turn(by)
        else:
            self._store.act(r.PaneChosen(self._dashboard.panes(), by=by))

    def _back(self) -> None:
        ui = self._store.ui
        zoomed = ui.zoom and ui.place != "time"  # there a message that is opened in full is a pane that is zoomed
        if self._keys_of_screen is None or ui.prompt is not None or zoomed or not self._keys_of_screen.back():
            self._store.act(r.EscapePressed())

    def _go(self, screen: str) -> None:
        if screen == "incidents":
            if self._incidents is not None:
                self._incidents.enter()
            else:
                self._dashboard.say("incidents are not available in this session", bad=True)
        elif self._store.ui.lab and screen == "time" and self._store.ui.screen != "time":
            self._dashboard.open("timeline")
        elif self._store.ui.lab:
            self._store.act(r.ScreenChosen(screen, self._dashboard.panes()))
        else:
            self._dashboard.say("no lab is running: run faultline without arguments to start one", bad=True)


# Here, not above: the first picture of a lab would wait for what its keys have nothing to do with.


def _drill_keys(store: Store, dashboard: Dashboard, drill: Drill) -> DrillKeys:
    from tui.modes.drill.controller import DrillKeys

    return DrillKeys(store, dashboard, drill)


def _debug_keys(store: Store, dashboard: Dashboard, debugged: DebuggedRun) -> DebugKeys:
    from tui.modes.debugger.controller import DebugKeys

    return DebugKeys(store, dashboard, debugged)
