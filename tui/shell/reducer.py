"""`reduce(ui, action) -> ui`: the only way a `UiState` changes, besides what the store writes about commands.

Law 1: pure; what the cluster is like comes in with the action (the order of the rows, the number of panes).
Law 2: nothing here asks anything of the cluster.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec
from msgspec.structs import replace

from tui.modes.incidents.view import SIDES
from tui.shell.line_editor import prompt_after_key
from tui.state import HISTORY_MAX, PRESSED_MAX, Demo, Desk, Moment, Prompt, UiState

ORDERS = ("side", "id", "commit")
LAYOUTS = ("ring", "grid")
SCROLL_MAX = 1_000_000


class CursorMoved(msgspec.Struct, frozen=True):
    """The cursor goes `by` places along `among` (the nodes as they stand on the screen)."""

    by: int
    among: tuple[str, ...]


class NodePicked(msgspec.Struct, frozen=True):
    """The cursor goes to this node."""

    node: str


class NodeMarked(msgspec.Struct, frozen=True):
    """The cursor's node is marked, or unmarked."""


class ScreenChosen(msgspec.Struct, frozen=True):
    """A digit: another screen; the digit of this screen goes through its `panes`."""

    screen: str
    panes: int


class PaneChosen(msgspec.Struct, frozen=True):
    """`by` panes on among so many; `to`: this very one (1-based), when it is not 0."""

    panes: int
    by: int = 0
    to: int = 0


class SwitchTurned(msgspec.Struct, frozen=True):
    """A switch: "zoom" | "presenting" | "armed" | "order" | "layout"."""

    what: str


class KeyPressed(msgspec.Struct, frozen=True):
    """A key that the room is to see, with its word."""

    key: str


class Scrolled(msgspec.Struct, frozen=True):
    """So many lines back (negative: on); `end`: to the newest, and the log follows it."""

    lines: int = 0
    end: bool = False


class LineChosen(msgspec.Struct, frozen=True):
    """This line of the log; None: behind the newest, which is followed again."""

    line: tuple[int, int] | None


class RumourChosen(msgspec.Struct, frozen=True):
    """`by` rumours back among `known`."""

    by: int
    known: int


class FaultChosen(msgspec.Struct, frozen=True):
    fault: int


class IncidentItemChosen(msgspec.Struct, frozen=True):
    """On the incident screens: "slug" | "side" | "process" | "toggle" | "finding", and what was chosen."""

    what: str
    value: str | int


class PromptOpened(msgspec.Struct, frozen=True):
    """A prompt opens, or shows something new."""

    prompt: Prompt


class PromptKeyTyped(msgspec.Struct, frozen=True):
    """A key in an open line: a name of Textual's, and the character if it writes one. `offers`, `past`: as for `prompt_after_key`."""

    key: str
    character: str = ""
    offers: tuple[str, ...] = ()
    past: tuple[str, ...] = ()


class CommandGiven(msgspec.Struct, frozen=True):
    """A line was given at the command line."""

    line: str


class FilterChanged(msgspec.Struct, frozen=True):
    """Only what contains this text is shown; "": everything."""

    text: str


class PromptClosed(msgspec.Struct, frozen=True):
    """The prompt goes away."""


class StageChanged(msgspec.Struct, frozen=True):
    """The stage of a talk shows this."""

    demo: Demo


class DeskChanged(msgspec.Struct, frozen=True):
    """This is chosen at the desk of a drill."""

    desk: Desk


class MomentChanged(msgspec.Struct, frozen=True):
    """This is chosen on the screen of the debugger."""

    moment: Moment


class EscapePressed(msgspec.Struct, frozen=True):
    """Escape: whatever lies on top goes; one thing at a time."""


Action = (
    CursorMoved
    | NodePicked
    | NodeMarked
    | ScreenChosen
    | PaneChosen
    | SwitchTurned
    | KeyPressed
    | Scrolled
    | LineChosen
    | RumourChosen
    | FaultChosen
    | IncidentItemChosen
    | PromptOpened
    | PromptKeyTyped
    | CommandGiven
    | FilterChanged
    | PromptClosed
    | StageChanged
    | DeskChanged
    | MomentChanged
    | EscapePressed
)


def reduce(ui: UiState, action: Action) -> UiState:
    """The state after `action`."""
    return _RULES[type(action)](ui, action)


def _moved(ui: UiState, action: CursorMoved) -> UiState:
    if not action.among:
        return ui
    place = action.among.index(ui.cursor) + action.by if ui.cursor in action.among else 0
    return replace(ui, cursor=action.among[min(max(place, 0), len(action.among) - 1)])


def _marked(ui: UiState, action: NodeMarked) -> UiState:
    if ui.cursor in ui.marked:
        return replace(ui, marked=tuple(node for node in ui.marked if node != ui.cursor))
    return replace(ui, marked=(*ui.marked, ui.cursor))


def _screen_chosen(ui: UiState, action: ScreenChosen) -> UiState:
    if action.screen == ui.screen:
        return _pane_chosen(ui, PaneChosen(action.panes, by=1))
    kept_filter = "" if "time" in (ui.screen, action.screen) else ui.filter  # on the timeline it is a search pattern
    return replace(ui, screen=action.screen, pane=1, zoom=False, scroll=0, follow=True, filter=kept_filter)


def _pane_chosen(ui: UiState, action: PaneChosen) -> UiState:
    pane = action.to or (ui.pane - 1 + action.by) % max(1, action.panes) + 1
    return _without_chosen_row(replace(ui, pane=pane, scroll=0, follow=True)) if pane != ui.pane else ui


def _without_chosen_row(ui: UiState) -> UiState:
    """At the desk of a drill no row of a pane is chosen until somebody chooses one."""
    return replace(ui, desk=replace(ui.desk, row=-1, name="")) if ui.desk is not None else ui


def _turned(ui: UiState, action: SwitchTurned) -> UiState:
    match action.what:
        case "zoom":
            return replace(ui, zoom=not ui.zoom)
        case "presenting":
            return replace(ui, presenting=not ui.presenting, pressed=())
        case "armed":
            return replace(ui, armed=not ui.armed)
        case "order":
            return replace(ui, order=_next(ORDERS, ui.order))
        case "layout":
            return replace(ui, layout=_next(LAYOUTS, ui.layout))
    raise AssertionError(f"no such switch: {action.what}")


def _next(among: tuple[str, ...], now: str) -> str:
    return among[(among.index(now) + 1) % len(among)] if now in among else among[0]


def _scrolled(ui: UiState, action: Scrolled) -> UiState:
    if action.end:
        ui = _without_chosen_row(replace(ui, scroll=0, follow=True))
        return replace(ui, desk=replace(ui.desk, batch=0)) if ui.desk is not None else ui
    return replace(ui, scroll=min(max(0, ui.scroll + action.lines), SCROLL_MAX))


def _rumour_chosen(ui: UiState, action: RumourChosen) -> UiState:
    return replace(ui, rumour=min(max(0, ui.rumour + action.by), max(0, action.known - 1)))


def _typed(ui: UiState, action: PromptKeyTyped) -> UiState:
    if ui.prompt is None:
        return ui
    prompt = prompt_after_key(ui.prompt, action.key, action.character, offers=action.offers, past=action.past)
    if prompt.verb == "/":  # a filter works while it is typed
        return _without_chosen_row(replace(ui, prompt=prompt, filter=prompt.value, scroll=0))
    return replace(ui, prompt=prompt)


def _chose(ui: UiState, action: IncidentItemChosen) -> UiState:
    """Where the picture of a side is the chosen pane, that of another side comes up in its place."""
    ui = replace(ui, **{action.what: action.value})
    if action.what == "side" and ui.screen == "run" and ui.pane <= len(SIDES):
        return replace(ui, pane=1 + SIDES.index(ui.side))
    return ui


def _remember_command(ui: UiState, action: CommandGiven) -> UiState:
    """Remembered once, as the newest."""
    older = tuple(line for line in ui.past if line != action.line)
    return replace(ui, past=(*older, action.line)[-HISTORY_MAX:])


def _close_topmost(ui: UiState, action: EscapePressed) -> UiState:
    if ui.prompt is not None:
        return replace(ui, prompt=None)
    if ui.zoom:
        return replace(ui, zoom=False)
    if ui.filter:
        return replace(ui, filter="")
    if ui.marked:
        return replace(ui, marked=())
    return replace(ui, scroll=0, follow=True)


_RULES: dict[type, Callable[[UiState, Any], UiState]] = {
    CursorMoved: _moved,
    NodePicked: lambda ui, action: replace(ui, cursor=action.node),
    NodeMarked: _marked,
    ScreenChosen: _screen_chosen,
    PaneChosen: _pane_chosen,
    SwitchTurned: _turned,
    KeyPressed: lambda ui, action: (
        replace(ui, pressed=(*ui.pressed, action.key)[-PRESSED_MAX:]) if ui.presenting else ui
    ),
    Scrolled: _scrolled,
    LineChosen: lambda ui, action: replace(ui, follow=action.line is None, line=action.line or ui.line),
    RumourChosen: _rumour_chosen,
    FaultChosen: lambda ui, action: replace(ui, fault=action.fault),
    IncidentItemChosen: _chose,
    PromptOpened: lambda ui, action: replace(ui, prompt=action.prompt),
    PromptKeyTyped: _typed,
    CommandGiven: _remember_command,
    FilterChanged: lambda ui, action: replace(ui, filter=action.text),
    PromptClosed: lambda ui, action: replace(ui, prompt=None),
    StageChanged: lambda ui, action: replace(ui, demo=action.demo),
    DeskChanged: lambda ui, action: replace(ui, desk=action.desk),
    MomentChanged: lambda ui, action: replace(ui, moment=action.moment),
    EscapePressed: _close_topmost,
}
