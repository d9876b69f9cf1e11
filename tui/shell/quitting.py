"""Handles requests to quit the dashboard.

If quitting would stop running work, such as a lab, a dialog describes that work and asks for confirmation. Otherwise
the dashboard quits immediately. A `QuitOption` is a button in the dialog that postpones quitting until some work has
finished.

Invariant: after a `QuitOption` was chosen, the dashboard quits only once the option reports that it is done.
"""

from collections.abc import Callable, Sequence
from typing import NamedTuple, Protocol

from textual import events
from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.screen import ModalScreen, Screen
from textual.widgets import Button, Static

from tui.shell.controller import Context, QuitOption


class _ButtonSpec(NamedTuple):
    """A button of the dialog. A small terminal shows `short_label`. `hint` completes "Press <key> to …"."""

    key: str
    label: str
    short_label: str
    hint: str


FULL_DIALOG_HEIGHT_MIN = 18  # terminal height below which the dialog is compact


class QuitScreen(ModalScreen[str]):
    """The quit dialog. It is dismissed with "leave", "stay" or the name of a `QuitOption`.

    With `entry`, the command line of a menu entry, it asks whether to quit in order to start that entry.

    Invariant: after `q` or `ctrl+c` opened the dialog, pressing either always quits.
    """

    AUTO_FOCUS = "#stay"

    def __init__(self, sentences: Sequence[str], options: Sequence[QuitOption] = (), entry: str = "") -> None:
        super().__init__()
        self._question = f"Start {entry}?" if entry else "Quit?"
        self._consequences = sentences
        self._explanations = [option.explanation for option in options]
        self._buttons = {
            "leave": _ButtonSpec("y", "Start", "Start", "start") if entry else _ButtonSpec("q", "Quit", "Quit", "quit"),
            **{
                option.name: _ButtonSpec(option.key, option.label, option.short_label, option.hint)
                for option in options
            },
            "stay": _ButtonSpec("esc", "Cancel", "Cancel", "cancel"),
        }
        self._by_key = {self._buttons["leave"].key: "leave", "y": "leave", "escape": "stay"}
        self._by_key |= {option.key: option.name for option in options}

    def compose(self) -> ComposeResult:
        small = self.app.size.height < FULL_DIALOG_HEIGHT_MIN  # drop the explanations so that the buttons stay visible
        self.set_class(small, "-small")
        with Vertical(id="dialog"):
            yield Static(self._question, id="what", markup=False)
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


class Dashboard(Protocol):
    """The parts of the app that quitting uses. `lost` is the error message if the session ended unexpectedly, or ""."""

    context: Context
    lost: str

    def exit(self) -> None: ...
    def push_screen(self, screen: Screen[str], callback: Callable[[str | None], None]) -> object: ...


class QuitHandler:
    """Handles a request to quit. With `skip_confirmation`, it never asks for confirmation."""

    def __init__(self, dashboard: Dashboard, *, skip_confirmation: bool = False) -> None:
        self._dashboard = dashboard
        self._may_exit: Callable[[], bool] | None = None
        self._options: list[QuitOption] = []
        self._is_dialog_open = False
        self._at_once = skip_confirmation
        self._requested_entry = ""
        self.chosen_entry = ""  # set only once quitting is confirmed

    def request_quit(self, entry: str = "") -> None:
        """Quit or open the dialog. A second call while the dialog is open or opening counts as confirmation.

        `entry` is the command line of the menu entry to start afterwards.
        """
        if entry and self._is_dialog_open:
            return  # a repeated enter in the menu is no confirmation
        self._requested_entry = entry
        self._may_exit = None
        at_once = self._at_once or self._is_dialog_open or self._dashboard.lost
        notices = (
            [] if at_once else [controller.quit_notice() for controller in self._dashboard.context.created_controllers]
        )
        if sentences := [notice.warning for notice in notices if notice.warning]:
            self._options = [notice.option for notice in notices if notice.option is not None]
            dialog = QuitScreen(sentences, self._options, entry)
            self._is_dialog_open = True
            self._dashboard.push_screen(dialog, self._handle_choice)
        else:
            self._leave()

    def poll(self) -> None:
        """Quit if the chosen `QuitOption` is done. Call this after every change."""
        if self._may_exit is not None and self._may_exit():
            self._leave()

    def _leave(self) -> None:
        self.chosen_entry = self._requested_entry
        self._dashboard.exit()

    def _handle_choice(self, choice: str | None) -> None:
        self._is_dialog_open = False
        if choice == "leave":
            self._leave()
        for option in self._options:
            if option.name == choice:
                self._may_exit = option.is_done
                option.begin()
        self.poll()
