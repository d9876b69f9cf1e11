"""Defines how user input changes the dashboard's UI state (`UiState`).

Each class describes one *change*, such as scrolling or opening a prompt. `Store.dispatch` passes a change to `reduce`,
which returns the new state.

Invariant: `reduce` is pure and never accesses the cluster. A change carries whatever context it needs, such as the
number of panes.
"""

from collections.abc import Callable
from typing import Any

import msgspec
from msgspec.structs import replace

from tui.shell.input.line_editor import prompt_after_key
from tui.state import COMMAND_HISTORY_MAX, RECENT_KEYS_MAX, ModeState, Prompt, UiState

SCROLL_MAX = 1_000_000


class ScreenChosen(msgspec.Struct, frozen=True):
    """Switches to `screen`, which has `pane_count` panes. If it is already shown, focuses the next pane instead."""

    screen: str
    pane_count: int


class PaneChosen(msgspec.Struct, frozen=True):
    """Focuses the pane with the number `to`, counted from 1.

    If `to` is 0, the focus moves forward by `by` panes instead, and wraps around after `pane_count` panes.
    """

    pane_count: int
    by: int = 0
    to: int = 0


class FlagToggled(msgspec.Struct, frozen=True):
    """Toggles the `UiState` field named `flag`.

    - "zoom": the focused pane is enlarged to replace the other panes.
    - "presenting": presentation mode is on, which shows the dashboard to an audience.
    - "armed": the keyboard shortcuts that inject faults are enabled.
    """

    flag: str


class KeyPressed(msgspec.Struct, frozen=True):
    """Adds to the recent key presses that presentation mode displays. It has no effect outside that mode.

    `key` is the text to display: a key with its label, such as "p Partition", or the key alone if typed in a prompt.
    """

    key: str


class Scrolled(msgspec.Struct, frozen=True):
    """Scrolls up by `lines` (down if negative). With `end`, jumps to the newest line and follows the log."""

    lines: int = 0
    end: bool = False


class PromptOpened(msgspec.Struct, frozen=True):
    """Opens a prompt, or replaces the open one."""

    prompt: Prompt


class PromptKeyTyped(msgspec.Struct, frozen=True):
    """Edits the open prompt. The fields are the arguments of `prompt_after_key`."""

    key: str
    character: str = ""
    completions: tuple[str, ...] = ()
    history: tuple[str, ...] = ()


class CommandEntered(msgspec.Struct, frozen=True):
    """Adds a line to the command history."""

    line: str


class FilterChanged(msgspec.Struct, frozen=True):
    """Sets the filter text. "" shows everything."""

    text: str


class PromptClosed(msgspec.Struct, frozen=True):
    """Closes the prompt."""


class ModeChange(msgspec.Struct, frozen=True):
    """Base class of the changes that are specific to one mode."""

    def apply(self, ui: UiState) -> UiState:
        """Return the state after the change. Must be pure."""
        raise NotImplementedError


class StateChanged(ModeChange, frozen=True):
    """Replaces the UI state of one mode with `record`."""

    record: ModeState

    def apply(self, ui: UiState) -> UiState:
        return ui.with_mode_state(self.record)


class EscapePressed(msgspec.Struct, frozen=True):
    """Does the first that applies: close the prompt, exit zoom, clear the filter, scroll to the end."""


Change = (
    ModeChange
    | ScreenChosen
    | PaneChosen
    | FlagToggled
    | KeyPressed
    | Scrolled
    | PromptOpened
    | PromptKeyTyped
    | CommandEntered
    | FilterChanged
    | PromptClosed
    | EscapePressed
)


def reduce(ui: UiState, change: Change) -> UiState:
    """Return the UI state that results from applying `change` to `ui`."""
    if isinstance(change, ModeChange):
        return change.apply(ui)
    return _REDUCERS[type(change)](ui, change)


def _switch_screen(ui: UiState, change: ScreenChosen) -> UiState:
    if change.screen == ui.screen:
        return _focus_pane(ui, PaneChosen(change.pane_count, by=1))
    return replace(ui, screen=change.screen, pane=1, zoom=False, scroll=0, follow=True)


def _focus_pane(ui: UiState, change: PaneChosen) -> UiState:
    pane = change.to or (ui.pane - 1 + change.by) % max(1, change.pane_count) + 1
    return replace(ui, pane=pane, scroll=0, follow=True) if pane != ui.pane else ui


def _toggle_flag(ui: UiState, change: FlagToggled) -> UiState:
    match change.flag:
        case "zoom":
            return replace(ui, zoom=not ui.zoom)
        case "presenting":
            return replace(ui, presenting=not ui.presenting, pressed=())
        case "armed":
            return replace(ui, armed=not ui.armed)
    raise AssertionError(f"unknown UI flag: {change.flag}")


def _scroll(ui: UiState, change: Scrolled) -> UiState:
    if change.end:
        return replace(ui, scroll=0, follow=True)
    return replace(ui, scroll=min(max(0, ui.scroll + change.lines), SCROLL_MAX))


def _edit_prompt(ui: UiState, change: PromptKeyTyped) -> UiState:
    if ui.prompt is None:
        return ui
    prompt = prompt_after_key(
        ui.prompt, change.key, change.character, completions=change.completions, history=change.history
    )
    if prompt.kind == "/":  # the filter applies as the user types
        return replace(ui, prompt=prompt, filter=prompt.value, scroll=0)
    return replace(ui, prompt=prompt)


def _remember_command(ui: UiState, change: CommandEntered) -> UiState:
    """Append the line to the history, removing an earlier duplicate."""
    older = tuple(line for line in ui.history if line != change.line)
    return replace(ui, history=(*older, change.line)[-COMMAND_HISTORY_MAX:])


def _close_topmost(ui: UiState, change: EscapePressed) -> UiState:
    if ui.prompt is not None:
        return replace(ui, prompt=None)
    if ui.zoom:
        return replace(ui, zoom=False)
    if ui.filter:
        return replace(ui, filter="")
    return replace(ui, scroll=0, follow=True)


_REDUCERS: dict[type, Callable[[UiState, Any], UiState]] = {
    ScreenChosen: _switch_screen,
    PaneChosen: _focus_pane,
    FlagToggled: _toggle_flag,
    KeyPressed: lambda ui, action: (
        replace(ui, pressed=(*ui.pressed, action.key)[-RECENT_KEYS_MAX:]) if ui.presenting else ui
    ),
    Scrolled: _scroll,
    PromptOpened: lambda ui, action: replace(ui, prompt=action.prompt),
    PromptKeyTyped: _edit_prompt,
    CommandEntered: _remember_command,
    FilterChanged: lambda ui, action: replace(ui, filter=action.text),
    PromptClosed: lambda ui, action: replace(ui, prompt=None),
    EscapePressed: _close_topmost,
}
