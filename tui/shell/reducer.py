"""`reduce(ui, action) -> ui`: the only way a `UiState` changes, besides what the store writes about commands.

Law 1: pure; what the cluster is like comes in with the action (the order of the rows, the number of panes).
Law 2: nothing here asks anything of the cluster.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec
from msgspec.structs import replace

from tui.shell.line_editor import prompt_after_key
from tui.state import HISTORY_MAX, PRESSED_MAX, ModeState, Prompt, UiState

SCROLL_MAX = 1_000_000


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
    """A switch: "zoom" | "presenting" | "armed"."""

    what: str


class KeyPressed(msgspec.Struct, frozen=True):
    """A key that the room is to see, with its word."""

    key: str


class Scrolled(msgspec.Struct, frozen=True):
    """So many lines back (negative: on); `end`: to the newest, and the log follows it."""

    lines: int = 0
    end: bool = False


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


class ModeChange(msgspec.Struct, frozen=True):
    """Base class of the changes that a mode defines for its own state."""

    def apply(self, ui: UiState) -> UiState:
        """Return the state after the change. Must be pure."""
        raise NotImplementedError


class StateChanged(ModeChange, frozen=True):
    """Replaces a mode's record."""

    record: ModeState

    def apply(self, ui: UiState) -> UiState:
        return ui.updated(self.record)


class EscapePressed(msgspec.Struct, frozen=True):
    """Escape: whatever lies on top goes; one thing at a time."""


Change = (
    ModeChange
    | ScreenChosen
    | PaneChosen
    | SwitchTurned
    | KeyPressed
    | Scrolled
    | PromptOpened
    | PromptKeyTyped
    | CommandGiven
    | FilterChanged
    | PromptClosed
    | EscapePressed
)


def reduce(ui: UiState, action: Change) -> UiState:
    """The state after `action`."""
    if isinstance(action, ModeChange):
        return action.apply(ui)
    return _RULES[type(action)](ui, action)


def _screen_chosen(ui: UiState, action: ScreenChosen) -> UiState:
    if action.screen == ui.screen:
        return _pane_chosen(ui, PaneChosen(action.panes, by=1))
    return replace(ui, screen=action.screen, pane=1, zoom=False, scroll=0, follow=True)


def _pane_chosen(ui: UiState, action: PaneChosen) -> UiState:
    pane = action.to or (ui.pane - 1 + action.by) % max(1, action.panes) + 1
    return replace(ui, pane=pane, scroll=0, follow=True) if pane != ui.pane else ui


def _turned(ui: UiState, action: SwitchTurned) -> UiState:
    match action.what:
        case "zoom":
            return replace(ui, zoom=not ui.zoom)
        case "presenting":
            return replace(ui, presenting=not ui.presenting, pressed=())
        case "armed":
            return replace(ui, armed=not ui.armed)
    raise AssertionError(f"no such switch: {action.what}")


def _scrolled(ui: UiState, action: Scrolled) -> UiState:
    if action.end:
        return replace(ui, scroll=0, follow=True)
    return replace(ui, scroll=min(max(0, ui.scroll + action.lines), SCROLL_MAX))


def _typed(ui: UiState, action: PromptKeyTyped) -> UiState:
    if ui.prompt is None:
        return ui
    prompt = prompt_after_key(ui.prompt, action.key, action.character, offers=action.offers, past=action.past)
    if prompt.verb == "/":  # a filter works while it is typed
        return replace(ui, prompt=prompt, filter=prompt.value, scroll=0)
    return replace(ui, prompt=prompt)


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
    return replace(ui, scroll=0, follow=True)


_RULES: dict[type, Callable[[UiState, Any], UiState]] = {
    ScreenChosen: _screen_chosen,
    PaneChosen: _pane_chosen,
    SwitchTurned: _turned,
    KeyPressed: lambda ui, action: (
        replace(ui, pressed=(*ui.pressed, action.key)[-PRESSED_MAX:]) if ui.presenting else ui
    ),
    Scrolled: _scrolled,
    PromptOpened: lambda ui, action: replace(ui, prompt=action.prompt),
    PromptKeyTyped: _typed,
    CommandGiven: _remember_command,
    FilterChanged: lambda ui, action: replace(ui, filter=action.text),
    PromptClosed: lambda ui, action: replace(ui, prompt=None),
    EscapePressed: _close_topmost,
}
