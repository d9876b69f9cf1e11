"""`Dashboard`: the interface through which controllers send commands, notify the user and inspect the screen."""

from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Protocol

from tui.state import Row


class PaneSize(Protocol):
    """The size of a pane's content area, in terminal cells, and whether it has a border."""

    @property
    def content_width(self) -> int: ...
    @property
    def content_height(self) -> int: ...
    @property
    def framed(self) -> bool: ...


class Dashboard(Protocol):
    """The services that the app provides to controllers. Tests substitute a fake."""

    def submit(self, text: str) -> None:
        """Send a command. Its response arrives later as an event."""

    def confirm(self, command: str, warning: str, confirmation_word: str, on_confirm: Callable[[], None], /) -> None:
        """Ask the user to confirm a command, by typing `confirmation_word` unless that is empty."""

    def show_toast(self, text: str, *, bad: bool = False) -> None:
        """Show a toast. `bad` marks it as an error."""

    def bell(self) -> None: ...

    def run_in_background(self, work: Coroutine[Any, Any, None], name: str, /) -> None:
        """Run `work` in the background. If it raises `FaultlineError`, show the error as a toast."""

    def open(self, name: str, /, *arguments: object) -> None:
        """Open "help", "menu", "palette", "themes" or a mode's overlay. Its constructor receives `arguments`."""

    def call_when_screen_is_shown(self, callback: Callable[[], None], /) -> None:
        """Call `callback` after any pending switch of screens. An overlay that opens before it delays the switch."""

    def suspend_to_shell(self) -> None:
        """Suspend the dashboard and return to the user's shell."""

    def lend_terminal(self, work: Callable[[], Coroutine[Any, Any, None]], /) -> None:
        """Leave the terminal to `work` until it ends. Background work continues meanwhile."""

    def set_interval(self, interval: float, callback: Callable[[], None], /) -> object:
        """Call `callback` every `interval` seconds."""

    def request_frame(self) -> None:
        """Repaint soon. A change to the `Store` does this automatically."""

    def request_animation_frame(self) -> None:
        """Repaint at once. The caller sets the frame rate."""

    def replace_renderer(self, pane: str, renderer: Callable[..., list[Row]] | None, /) -> None:
        """Repaint a pane with another `rows` function, or with its own if `renderer` is None."""

    def copy(self, what: str) -> None:
        """Copy the selected "row", the focused "pane" or the "screen" to the clipboard."""

    def request_quit(self) -> None:
        """Quit, after confirmation if that would stop a lab or a run."""

    def pane_count(self) -> int:
        """Return the number of panes on the current screen, including those that a small terminal hides."""

    def focused_pane(self) -> str:
        """Return the name of the focused pane."""

    def visible_panes(self, name: str) -> Sequence[PaneSize]:
        """Return the sizes of the visible panes with this name."""
