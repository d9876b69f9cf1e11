"""Starts the command that the user chose in the menu, and returns to the menu when that command ends.

The process replaces itself (`exec`) after the previous command has cleaned up. An entry therefore has no wrapper
process: signals, job control and `kill -9` affect it exactly as if the user had typed its command line.
"""

import os
import shlex
import sys
lazy import termios  # Windows lacks it, and must get as far as its error message

from cluster.runtime.standard_streams import STDOUT_FD, LossyFile
from tui.cli.exits import ENVIRONMENT, INTERRUPTED, print_error

_ENTRY_VARIABLE = "FAULTLINE_MENU_ENTRY"
_ERASE_PREVIOUS_LINE = b"\x1b[A\x1b[K"


class Handover:
    """Decides which command follows the current one.

    Attributes:
        previous_entry: The command line of the entry that this process runs or has just run, or "".
        display_variables: The environment variables that pass `--theme` and `--ascii` on.
    """

    def __init__(self) -> None:
        # Removed, so that a faultline command in a drill's shell does not end in the menu.
        self.previous_entry = os.environ.pop(_ENTRY_VARIABLE, "")
        self.display_variables: dict[str, str] = {}
        self._next_entry = ""
        self._is_cancelled = False
        self._seen_bytes = 0
        self._next_arguments: list[str] = []

    def end_dashboard(self, chosen_entry: str, *, is_signalled: bool) -> None:
        """Record how a dashboard ended. Its earlier output was only progress."""
        self._next_entry = chosen_entry
        self._is_cancelled = is_signalled
        self.skip_output()

    def skip_output(self) -> None:
        """Declare that the output so far is not worth a pause."""
        self._seen_bytes = LossyFile.total_bytes

    def prepare(self, arguments: list[str], code: int) -> None:
        """Choose what follows the command that has ended. First let the user read its report or error."""
        if self._is_cancelled or code == INTERRUPTED or not sys.stdin.isatty():
            return
        if self._next_entry:
            following = shlex.split(self._next_entry)[1:]
            purpose = "continue"
        elif self.previous_entry and arguments != ["menu"]:
            following = ["menu"]
            purpose = "return to the menu"
        else:
            return
        if LossyFile.total_bytes == self._seen_bytes or _wait_for_enter(purpose):
            self._next_arguments = following

    def start_next(self) -> None:
        """Replace this process with the prepared command, if there is one."""
        if not self._next_arguments:
            return
        environment = os.environ | self.display_variables | {_ENTRY_VARIABLE: self._next_entry or self.previous_entry}
        # Keep the interpreter's options and the script, which differ between a checkout and an installation.
        start = sys.orig_argv[1 : len(sys.orig_argv) - len(sys.argv) + 1]
        try:
            os.execve(sys.executable, [sys.executable, *start, *self._next_arguments], environment)
        except OSError as error:
            os._exit(print_error(f"cannot start {sys.executable}: {error.strerror}", ENVIRONMENT))


def _wait_for_enter(purpose: str) -> bool:
    """Return whether the user wants to continue."""
    try:
        termios.tcflush(sys.stdin, termios.TCIFLUSH)  # a key pressed during the shutdown must not dismiss the report
        print(f"\nPress enter to {purpose}, or ctrl+c to quit. ", end="", flush=True)
        if sys.stdin.buffer.readline().strip(b" ") not in (b"", b"q\n"):
            os.write(STDOUT_FD, _ERASE_PREVIOUS_LINE)  # it would reappear while the next command starts or stops
            return True
    except KeyboardInterrupt, OSError, termios.error:
        print()
    return False


HANDOVER = Handover()
