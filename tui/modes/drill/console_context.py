"""Gives the on-call console's key handlers access to the running drill, its view and the UI state."""

from collections.abc import Callable
from typing import Protocol

from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.drill.model.actions import Verb, to_display_name
from scenarios.drill.prompt.queries import split_command
from tui.modes.drill.state import CONSOLE_PANES, DrillState
from tui.modes.drill.view import DrillView
from tui.shell import reducer as r
from tui.shell.controller import Context

# The toast after an action.
_CONFIRMATIONS: dict[str, str] = {
    Verb.DIAGNOSE: "diagnosis submitted",
    Verb.DETAIL: "detail saved",
    Verb.UPDATE: "status update posted",
    Verb.ANSWER: "answer sent",
    Verb.SHELL: "started; its output will appear in LOG",
    Verb.PIN: "pinned as evidence",
    Verb.UNPIN: "pin removed",
}


class Drill(Protocol):
    """The running drill, as the console uses it. `tui.modes.drill.handle.DrillHandle` implements it."""

    view: DrillView
    on_change: Callable[[DrillView], None]  # called after every change of `view`

    async def run(self) -> None: ...
    async def load_batch(self, batch: int) -> None: ...
    async def search(self, phrase: str) -> None: ...
    async def open_shell(self) -> None: ...
    def execute(self, line: str) -> str: ...
    def end_early(self) -> None: ...
    def list_completions(self, text: str) -> tuple[str, ...]: ...
    def explain_command(self, text: str) -> tuple[str, ...]: ...
    def write_post_mortem(self) -> str: ...


class ConsoleContext:
    """Gives access to the UI state (`store`), the terminal application (`dashboard`) and the running `drill`."""

    def __init__(self, context: Context, drill: Drill) -> None:
        self.store = context.store
        self.dashboard = context.dashboard
        self.drill = drill

    @property
    def state(self) -> DrillState:
        return self.store.ui.mode_state(DrillState)

    @property
    def view(self) -> DrillView:
        return self.store.mode_view(DrillView)

    def update_state(self, **fields: object) -> None:
        self.store.dispatch(r.StateChanged(replace(self.state, **fields)))

    def execute(self, line: str) -> bool:
        """Submit a command and show its result. Return whether it was accepted."""
        try:
            effect = self.drill.execute(line)
        except UsageError as error:
            self.dashboard.show_toast(str(error), bad=True)
            return False
        verb, argument = split_command(line)
        if verb == Verb.HINT:
            self.dashboard.show_toast(f"hint shown in the ALERTS pane (−{self.view.hint_cost} points)")
        elif verb in _CONFIRMATIONS:
            self.dashboard.show_toast(_CONFIRMATIONS[verb])
        elif effect:
            self.dashboard.show_toast(f"{' '.join(filter(None, (to_display_name(verb), argument)))}: {effect}")
        return True

    def focus(self, pane: int) -> None:
        """Focus the console's pane with this 1-based number."""
        self.store.dispatch(r.PaneChosen(len(CONSOLE_PANES), to=pane))
