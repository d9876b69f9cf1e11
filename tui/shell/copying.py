"""Taking text along: into the terminal's clipboard, and into a file, since no terminal says whether it took it.

Law 1: what is copied is what stood there when it was asked for, and the person is told how much it was and where it is.
"""

from __future__ import annotations

import asyncio
import base64
import shlex
from collections.abc import Coroutine, Iterable, Sequence
from pathlib import Path
from typing import Any, Protocol

from rich.cells import cell_len

from cluster.core.errors import EnvironmentFailed
from cluster.runtime.platform import clipboard_environment
from cluster.text.escaping import escape_controls
from tui.shell.config import OSC52
from tui.shell.store import Store
from tui.state import DRILL
from tui.widgets.drawing.spans import count
from tui.widgets.rows import RowPane

# xterm takes no more in one sequence (OSC 52), and others have taken that over.
CLIPBOARD_BYTES_MAX = 74_994
FILE_NAME = "copied.txt"
COMMAND_WITHIN_S = 3.0


class Dashboard(Protocol):
    """Whose text it is (`tui.app`)."""

    store: Store

    def pane(self) -> str: ...
    def row_panes(self) -> Sequence[RowPane]: ...
    def records(self) -> list[tuple[str, str]]: ...
    def say(self, text: str, *, bad: bool = False) -> None: ...
    def begin(self, deed: Coroutine[Any, Any, None], name: str) -> None: ...
    def copy_to_clipboard(self, text: str) -> None: ...


class Copying:
    """`copy("row" | "pane" | "screen")`, `take(text)`. `home`: the folder of the file; None: there is none."""

    def __init__(self, dashboard: Dashboard, home: Path | None, command: str = OSC52) -> None:
        self._dashboard = dashboard
        self._command = command
        self._home = home
        self._selected = ""

    # ---- what is asked for ------------------------------------------------------------------------------------------

    def copy(self, what: str) -> None:
        panes = {pane.pane: pane for pane in self._dashboard.row_panes()}
        chosen = panes.get(self._dashboard.pane())
        match what:
            case "screen":
                self.take(screen_text(panes.values()))
            case "pane":
                self.take(self._whole_events(chosen) or pane_text(chosen) if chosen is not None else "")
            case _:
                self.take(self._text_of_chosen_row())

    def _whole_events(self, pane: RowPane) -> str:
        """The lines that stand there, also what of them was cut: they are taken along to be read later."""
        from tui.shell import copy_text

        store = self._dashboard.store
        return copy_text.text_of_events(store.view, store.ui, pane.lines_free) if pane.pane == "events" else ""

    def _text_of_chosen_row(self) -> str:
        from tui.shell import copy_text

        store = self._dashboard.store
        pane = self._dashboard.pane()
        if store.ui.place in DRILL:
            return copy_text.text_of_drill_row(store.drill, store.ui)
        if store.ui.place == "time":
            return copy_text.text_of_message(store.debug, store.ui)
        if store.ui.place == "lab":
            return copy_text.text_of_lab_row(pane, store.view, store.ui)
        if pane == "findings" and (records := self._dashboard.records()):
            outcome = store.incidents.runs[store.ui.side].outcome
            assert outcome is not None, "it has records"
            found = outcome.violations.evidence[min(store.ui.finding, len(outcome.violations.evidence) - 1)]
            return "\n".join((found.text, *(f"{where} {record}" for where, record in records)))
        return copy_text.text_of_incident_row(pane, store.incidents, store.ui)

    # ---- what was dragged over --------------------------------------------------------------------------------------

    def select(self, text: str) -> None:
        self._selected = text
        if text:
            self._dashboard.say(f"{_length_in_words(text)} selected: press ctrl+c to copy")

    def drop(self) -> None:
        """Any other key or click: a selection is not remembered for longer than it is looked at."""
        if self._selected:
            self._selected = ""
            for pane in self._dashboard.row_panes():
                pane.deselect()

    def take_selected(self) -> bool:
        """Whether there was something selected."""
        text = self._selected
        self.drop()
        if text:
            self.take(text)
        return bool(text)

    # ---- where it goes ----------------------------------------------------------------------------------------------

    def take(self, text: str) -> None:
        """Copy the text and report the result. Control characters are escaped, because the text may be pasted into a terminal."""
        text = escape_controls(text)
        if not text.strip():
            self._dashboard.say("nothing to copy", bad=True)
            return
        if self._command != OSC52:
            self._dashboard.begin(self._send_to_clipboard_command(text), "copy")
            return
        fits = len(base64.b64encode(text.encode(errors="replace"))) <= CLIPBOARD_BYTES_MAX
        kept = self._save_copy(text)
        saved = f"; saved to {kept}" if kept else ""
        if fits:
            self._dashboard.copy_to_clipboard(text)
            # OSC 52 has no reply, and some terminals ignore it.
            self._dashboard.say(f"sent {_length_in_words(text)} to the terminal's clipboard (unconfirmed){saved}")
        else:
            self._dashboard.say(
                f"too large for the terminal's clipboard: {_length_in_words(text)}{saved}", bad=not kept
            )

    async def _send_to_clipboard_command(self, text: str) -> None:
        """To the person's own command. Raises `EnvironmentFailed`, with what became of the text all the same."""
        kept = self._save_copy(text)
        also = f"; saved to {kept}" if kept else ""
        try:
            trouble = await _clipboard_command_error(shlex.split(self._command), text)
        except (OSError, ValueError) as error:
            trouble = str(error)
        if trouble:
            raise EnvironmentFailed(
                f"clipboard = {self._command!r}: {trouble}" + (f"; saved to {kept}" if kept else "")
            )
        self._dashboard.say(f"copied {_length_in_words(text)}{also}")

    def _save_copy(self, text: str) -> str:
        """Where the file is, as a person writes it; "" when it could not be written."""
        if self._home is None:
            return ""
        path = self._home / FILE_NAME
        try:
            path.write_text(f"{text}\n", encoding="utf-8", errors="replace")
        except OSError:
            return ""
        home = str(Path.home())
        return f"~{str(path).removeprefix(home)}" if str(path).startswith(f"{home}/") else str(path)


async def _clipboard_command_error(words: Sequence[str], text: str) -> str:
    """Why a command did not take the text; "" when it did."""
    quiet = asyncio.subprocess.DEVNULL
    process = await asyncio.create_subprocess_exec(
        *words, stdin=asyncio.subprocess.PIPE, stdout=quiet, stderr=quiet, env=clipboard_environment()
    )
    try:
        await asyncio.wait_for(process.communicate(text.encode(errors="replace")), COMMAND_WITHIN_S)
    except TimeoutError:
        process.kill()
        await process.wait()
        return f"timed out after {COMMAND_WITHIN_S:g} s"
    return f"exited with status {process.returncode}" if process.returncode else ""


def pane_text(pane: RowPane) -> str:
    """What stands in a pane, without its frame."""
    rows = pane.text_rows()
    lines = [row[1:-1].rstrip() for row in rows[1:-1]] if pane.framed else [row.rstrip() for row in rows]
    return "\n".join(lines).strip("\n")


def screen_text(panes: Iterable[RowPane]) -> str:
    """All panes as they stand beside and below one another."""
    placed: dict[int, list[tuple[int, str]]] = {}
    for pane in panes:
        for line, row in enumerate(pane.text_rows()[: pane.region.height]):
            placed.setdefault(pane.region.y + line, []).append((pane.region.x, row))
    lines = []
    for y in range(max(placed, default=-1) + 1):
        text = ""
        for x, row in sorted(placed.get(y, [])):
            text += " " * (x - cell_len(text)) + row
        lines.append(text.rstrip())
    return "\n".join(lines)


def _length_in_words(text: str) -> str:
    lines = text.count("\n") + 1
    return count(lines, "line") if lines > 1 else f"“{text}”" if len(text) <= 40 else "1 line"
