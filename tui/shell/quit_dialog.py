"""The confirmation dialog that is shown when quitting would stop a local cluster or an incident run.

Invariant: pressing `q` or `ctrl+c` again always quits.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from textual import events
from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.screen import ModalScreen
from textual.widgets import Button, Static

from tui.shell.controller import QuitOption


class _ButtonSpec(NamedTuple):
    """A button of the dialog. A small terminal shows `short_label`. `hint` completes "Press <key> to …"."""

    key: str
    label: str
    short_label: str
    hint: str


FULL_DIALOG_HEIGHT_MIN = 18  # terminal height below which the dialog is compact


class QuitScreen(ModalScreen[str]):
    """The quit dialog. It is dismissed with "leave", "stay" or the name of a `QuitOption`."""

    AUTO_FOCUS = "#stay"

    def __init__(self, sentences: Sequence[str], options: Sequence[QuitOption] = ()) -> None:
        super().__init__()
        self._consequences = sentences
        self._explanations = [option.explanation for option in options]
        self._buttons = {
            "leave": _ButtonSpec("q", "Quit", "Quit", "quit"),
            **{
                option.name: _ButtonSpec(option.key, option.label, option.short_label, option.hint)
                for option in options
            },
            "stay": _ButtonSpec("esc", "Cancel", "Cancel", "cancel"),
        }
        self._by_key = {"q": "leave", "ctrl+c": "leave", "escape": "stay"}
        self._by_key |= {option.key: option.name for option in options}

    def compose(self) -> ComposeResult:
        small = self.app.size.height < FULL_DIALOG_HEIGHT_MIN  # drop the explanations so that the buttons stay visible
        self.set_class(small, "-small")
        with Vertical(id="dialog"):
            yield Static("Quit?", id="what", markup=False)
            yield Static(
                "\n".join((*self._consequences, *(self._explanations if not small else ()))),
                id="sentence",
                markup=False,
            )
            with Horizontal(id="buttons"):
                for name, button in self._buttons.items():
                    label = f"{button.key} {button.short_label}" if small else f"{button.key}  {button.label}"
                    variant = {"stay": "primary", "leave": "error"}.get(name, "default")
                    yield Button(label, id=name, variant=variant, compact=small)  # type: ignore[arg-type]
            yield Static("", id="other", markup=False)

    def on_button_pressed(self, event: Button.Pressed) -> None:
        self.dismiss(event.button.id)

    def on_key(self, event: events.Key) -> None:
        if event.key in self._by_key:
            event.stop()
            self.dismiss(self._by_key[event.key])
        elif event.key in ("left", "right"):
            event.stop()
            self.focus_next(Button) if event.key == "right" else self.focus_previous(Button)
        elif event.is_printable:
            event.stop()
            keys = ", ".join(f"{button.key} to {button.hint}" for button in self._buttons.values())
            self.query_one("#other", Static).update(f"Unknown key {event.character}. Press {keys}.")
