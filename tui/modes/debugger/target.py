"""`DebugTarget`: the interface through which the debugger screen uses a simulation, a recording or a live cluster."""

from collections.abc import Callable
from typing import Final, Protocol

import msgspec
from msgspec.structs import replace

from cluster.debugger.user_systems.requests.timeline import Entry
from tui.modes.debugger.view import DebugView

# The `DebugView` field values that clear the command output.
CLEARED_OUTPUT_FIELDS: Final[dict[str, object]] = {"command": "", "output_lines": (), "reasons": ()}


class Destination(msgspec.Struct, frozen=True):
    """The position that the debugger screen selects after a command.

    Attributes:
        step: The number of the trace event to select.
        message: The ID of the message to select, or 0 for none.
        is_newest_row: Whether to select the last row instead of `step` and `message`.
        entry: The request or response of an application to select, if any.
        notice: A line to show below the diagram, such as why the command had no effect.
    """

    step: int
    message: int = 0
    is_newest_row: bool = False
    is_other_branch: bool = False
    entry: Entry | None = None
    notice: str = ""


class DebugTarget(Protocol):
    """Supplies the screen's `view` and executes debugger commands. `DebugRun` and `LiveDebugRun` implement it."""

    view: DebugView
    on_change: Callable[[DebugView], None]  # called after every change of `view`
    initial_step: int  # initially selected step

    async def advance(self) -> None:
        """Run the simulation to its end, or keep following the live cluster. This is a background task."""

    async def run_command(self, line: str, step: int) -> Destination | None:
        """Run a debugger command with `step` selected. Return the position to select afterwards, if any."""

    def cancel_command(self) -> bool:
        """Cancel the command in progress, and return whether there was one."""

    def clear_output(self) -> None:
        """Clear the output of the last command."""
        if self.view.command:
            self._update_view(**CLEARED_OUTPUT_FIELDS)

    def _update_view(self, **fields: object) -> None:
        self.view = replace(self.view, **fields)
        self.on_change(self.view)
