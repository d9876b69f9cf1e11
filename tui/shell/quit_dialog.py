"""The question before leaving, asked only where something ends with it.

Law 1: `q` or `ctrl+c` once more leaves: nobody is held back by a question.
"""

from __future__ import annotations

from collections.abc import Sequence

from textual import events
from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.screen import ModalScreen
from textual.widgets import Button, Static

# What each key answers; the first of them is written on the button.
KEYS = {"q": "leave", "ctrl+c": "leave", "k": "keep", "w": "wait", "escape": "stay"}
_DOES = {"leave": "q to quit", "keep": "k to keep the lab", "wait": "w to wait", "stay": "esc to cancel"}
_SHORT_LABELS = {"leave": "q Quit", "keep": "k Keep", "wait": "w Wait", "stay": "esc Cancel"}

LINES_NEEDED = 18


class LeaveScreen(ModalScreen[str]):
    """Answers "leave", "keep" (the lab goes on), "wait" (for the verdict, then leave) or "stay"."""

    AUTO_FOCUS = "#stay"

    def __init__(self, sentences: Sequence[str], *, lab: bool, runs: bool) -> None:
        super().__init__()
        self._sentences = sentences
        self._answers = {
            "leave": "q  Quit",
            "keep": "k  Keep running",
            "wait": "w  Wait, then quit",
            "stay": "esc  Cancel",
        }
        if not lab:
            del self._answers["keep"]
        if not runs:
            del self._answers["wait"]

    def compose(self) -> ComposeResult:
        small = self.app.size.height < LINES_NEEDED  # the buttons must be there, whatever else is not
        self.set_class(small, "-small")
        with Vertical(id="dialog"):
            yield Static("Quit?", id="what", markup=False)
            yield Static(
                "\n".join((*self._sentences, *(self._explained() if not small else ()))), id="sentence", markup=False
            )
            with Horizontal(id="buttons"):
                for answer, label in self._answers.items():
                    variant = {"stay": "primary", "leave": "error"}.get(answer, "default")
                    yield Button(_SHORT_LABELS[answer] if small else label, id=answer, variant=variant, compact=small)  # type: ignore[arg-type]
            yield Static("", id="other", markup=False)

    def _explained(self) -> list[str]:
        told = {
            "keep": "k keeps the lab running; reconnect with faultline attach.",
            "wait": "w waits for the verdict, then quits.",
        }
        return [text for answer, text in told.items() if answer in self._answers]

    def on_button_pressed(self, event: Button.Pressed) -> None:
        self.dismiss(event.button.id)

    def on_key(self, event: events.Key) -> None:
        if (answer := KEYS.get(event.key)) in self._answers:
            event.stop()
            self.dismiss(answer)
        elif event.key in ("left", "right"):
            event.stop()
            self.focus_next(Button) if event.key == "right" else self.focus_previous(Button)
        elif event.is_printable:
            event.stop()
            keys = ", ".join(_DOES[answer] for answer in self._answers)
            self.query_one("#other", Static).update(f"Unknown key {event.character}. Press {keys}.")
