"""The UI state of the drill mode."""

from __future__ import annotations

from tui.state import ModeState


class DrillState(ModeState, frozen=True):
    """What is chosen at the desk of a drill.

    `asks`: the question that is open: "diagnose" | "act" | "hint" | "over"; "": none. `chosen`: its line, `value`: what that setting is to
    become. `row`: the chosen line of the log; -1: the newest. `name`: the chosen figure or process. `batch`: which one is looked at,
    by its number; 0: the newest. `process`: whose log alone is shown. `pane`: which pane was chosen before the question came up.
    `idle`: actions whose keys would do nothing as things stand.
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
