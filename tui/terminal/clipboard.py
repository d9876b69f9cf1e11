"""Copies text to the clipboard, with the terminal's OSC 52 escape sequence or with a command that the user configures.

No terminal confirms that it accepted the text, so a copy is also saved to a file.
"""

import asyncio
import base64
import shlex
from collections.abc import Coroutine, Sequence
from pathlib import Path
from typing import Any, Protocol

from cluster.core.errors import EnvironmentFailed
from cluster.runtime.platform.clipboard import clipboard_environment
from cluster.text.escaping import escape_controls
from cluster.text.output_files import write_atomically
from tui.widgets.drawing.spans import count

# xterm's size limit for one OSC 52 sequence, which other terminals have adopted.
CLIPBOARD_BYTES_MAX = 74_994
SAVED_COPY_NAME = "copied.txt"
COMMAND_TIMEOUT_S = 3.0


class Dashboard(Protocol):
    """The parts of the app that the clipboard uses."""

    def show_toast(self, text: str, *, bad: bool = False) -> None: ...
    def run_in_background(self, work: Coroutine[Any, Any, None], name: str, /) -> None: ...
    def copy_to_clipboard(self, text: str) -> None: ...


class Clipboard:
    """Copies text with `command`, or with OSC 52 if that is None.

    `state_dir` is the directory of the saved copy, if any.
    """

    def __init__(self, dashboard: Dashboard, state_dir: Path | None, command: str | None = None) -> None:
        self._dashboard = dashboard
        self._state_dir = state_dir
        self._command = command

    def copy(self, text: str, *, secret_name: str = "") -> None:
        """Copy the text, with its control characters escaped, and report the result in a toast.

        If the text is a secret, pass a `secret_name`. The toast then shows that name instead of the text, and the text
        is not saved to a file.
        """
        text = escape_controls(text)
        if not text.strip():
            self._dashboard.show_toast("nothing to copy", bad=True)
            return
        description = secret_name or describe_copied_text(text)
        saved_path = "" if secret_name else self._save_copy(text)
        saved = f"; saved to {saved_path}" if saved_path else ""
        if self._command is not None:
            sending = self._send_to_clipboard_command(self._command, text, description, saved)
            self._dashboard.run_in_background(sending, "copy")
            return
        fits = len(base64.b64encode(text.encode(errors="replace"))) <= CLIPBOARD_BYTES_MAX
        if fits:
            self._dashboard.copy_to_clipboard(text)
            # OSC 52 has no reply, and some terminals ignore it.
            self._dashboard.show_toast(f"sent {description} to the terminal's clipboard (unconfirmed){saved}")
        else:
            self._dashboard.show_toast(
                f"cannot copy {description}: too large for the terminal's clipboard{saved}",
                bad=not saved_path,
            )

    async def _send_to_clipboard_command(self, command: str, text: str, description: str, saved_note: str) -> None:
        """Pipe the text to the user's clipboard command. Raise `EnvironmentFailed` if the command fails.

        The toast that reports the result refers to the text as `description`, and ends with `saved_note`.
        """
        try:
            failure = await _run_clipboard_command(shlex.split(command), text)
        except (OSError, ValueError) as error:
            failure = str(error)
        if failure:
            raise EnvironmentFailed(f"clipboard command {command!r} failed: {failure}{saved_note}")
        self._dashboard.show_toast(f"copied {description}{saved_note}")

    def _save_copy(self, text: str) -> str:
        """Write the text to a file. Return the path for display, or "" if no file was written."""
        if self._state_dir is None:
            return ""
        path = self._state_dir / SAVED_COPY_NAME
        try:
            write_atomically(path, f"{text}\n".encode(errors="replace"))
        except OSError:
            return ""
        home = str(Path.home())
        return f"~{str(path).removeprefix(home)}" if str(path).startswith(f"{home}/") else str(path)


async def _run_clipboard_command(argv: Sequence[str], text: str) -> str:
    """Run a clipboard command with `text` as its input. Return the reason for a failure, or "" on success."""
    quiet = asyncio.subprocess.DEVNULL
    process = await asyncio.create_subprocess_exec(
        *argv, stdin=asyncio.subprocess.PIPE, stdout=quiet, stderr=quiet, env=clipboard_environment()
    )
    try:
        await asyncio.wait_for(process.communicate(text.encode(errors="replace")), COMMAND_TIMEOUT_S)
    except TimeoutError:
        process.kill()
        await process.wait()
        return f"timed out after {COMMAND_TIMEOUT_S:g} s"
    return f"exited with status {process.returncode}" if process.returncode else ""


def describe_copied_text(text: str) -> str:
    """Describe copied text in a toast: quote a short line, otherwise count the lines."""
    lines = text.count("\n") + 1
    return f"“{text}”" if lines == 1 and len(text) <= 40 else count(lines, "line")
