"""The UI state of the drill mode."""

from __future__ import annotations

from tui.state import ModeState


class DrillState(ModeState, frozen=True):
    """The selection and the open dialog of the on-call console.

    Attributes:
        asks: The open dialog: "diagnose", "act" (mitigate), "hint" or "over" (resolve); "" for none.
        chosen: Selected line of the dialog.
        value: Selected value for the setting on that line.
        row: Selected log line; -1 for the newest.
        name: Selected metric, process or change.
        batch: Number of the batch shown; 0 for the newest.
        process: The process by which the log is filtered.
        pane: The pane that was focused before the dialog opened.
        idle: Actions that currently have no effect.
    """

    asks: str = ""
    chosen: int = 0
    value: str = ""
    row: int = -1
    name: str = ""
    batch: int = 0
    process: str = ""
    pane: int = 1
    idle: tuple[str, ...] = ()
