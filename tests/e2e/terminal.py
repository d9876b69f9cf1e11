"""A tmux terminal for tests: send keys and wait, with a deadline, for text on the screen."""

import os
import re
import shlex
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from cluster.processes import rundir
from tests.cluster.lab.supervisor.labs import DEADLINE_S, parent_of
from tests.e2e.cli_process import ROOT
from tests.programs import require

BATCHES_DEADLINE_S = 250  # only for hangs: a drill on a busy host slows down, and repeats batches
_POLL_INTERVAL_S = 0.03


class Terminal:
    """A private tmux server with its socket in `place`."""

    def __init__(self, place: Path, columns: int, rows: int) -> None:
        self._tmux = [require("tmux"), "-S", str(place / "tmux"), "-f", "/dev/null"]
        self._place = place
        # Run faultline from a shell, which can report its exit code and the terminal settings afterwards.
        # tmux would pass a one-word command to the login shell, which an account such as `nobody` lacks.
        self._call("new-session", "-d", "-x", str(columns), "-y", str(rows), "sh", "-i")
        self._stty = place / "stty"
        self.type_line("stty -g > " + shlex.quote(str(self._stty)))

    def _call(self, *arguments: str) -> str:
        done = subprocess.run([*self._tmux, *arguments], capture_output=True, text=True, timeout=DEADLINE_S, check=True)
        return done.stdout

    # ---- input --------------------------------------------------------------------------------------------------

    def start(
        self, *arguments: str, redirected: str = "", alone: bool = False, wrapped: bool = False, **environment: str
    ) -> None:
        """Start faultline with its run directories below `place`.

        `redirected` is a shell redirection. With `alone`, faultline replaces the shell. With `wrapped`, its parent is
        a shell script.
        """
        settings = {"PYTHONPATH": str(ROOT), "XDG_RUNTIME_DIR": str(self._place), **environment}
        words = ["env", "-u", "NO_COLOR", *(f"{name}={value}" for name, value in settings.items())]
        words += [sys.executable, "-P", "-m", "tui", *arguments]
        if wrapped:
            words = ["sh", "-c", '"$@"; echo wrapper ended $?', "sh", *words]
        self.type_line(f"clear; {'exec ' * alone}{shlex.join(words)} {redirected}; echo over $?")

    def type_line(self, line: str) -> None:
        self._call("send-keys", "-l", line)
        self.press("Enter")

    def press(self, *keys: str) -> None:
        """Send keys, given by their tmux names."""
        self._call("send-keys", *keys)

    def send_bytes(self, data: bytes) -> None:
        """Send `data` unchanged, as if the terminal had produced it."""
        self._call("send-keys", "-H", *data.hex(" ").split())

    def paste(self, text: str) -> None:
        self._call("set-buffer", "--", text)
        self._call("paste-buffer", "-p")

    def resize(self, columns: int, rows: int) -> None:
        self._call("resize-window", "-x", str(columns), "-y", str(rows))

    def hang_up(self) -> None:
        """Close the terminal while faultline is running."""
        self._call("kill-server")

    # ---- output -------------------------------------------------------------------------------------------------

    @property
    def text(self) -> str:
        return self._call("capture-pane", "-p")

    def until(self, *seen: str, gone: str = "", within_s: float = DEADLINE_S) -> str:
        """Wait until the screen matches all patterns in `seen` and does not match `gone`. Return its text."""
        deadline_s = time.monotonic() + within_s
        while True:
            text = self.text
            missing = [pattern for pattern in seen if not re.search(pattern, text)]
            if not missing and not (gone and re.search(gone, text)):
                return text
            assert time.monotonic() < deadline_s, f"waited for {missing or f'the end of {gone}'} on\n{text}"
            time.sleep(_POLL_INTERVAL_S)  # allow(sleep): a terminal does not signal that its contents changed

    def wait_for(self, happened: Callable[[], bool]) -> None:
        """Wait for a condition that is not visible on the screen."""
        deadline_s = time.monotonic() + DEADLINE_S
        while not happened():
            assert time.monotonic() < deadline_s, self.text
            time.sleep(_POLL_INTERVAL_S)  # allow(sleep): a terminal does not signal that its contents changed

    def wait_for_exit(self) -> str:
        """Wait for faultline to exit, assert that it restored the terminal modes, and return the screen text."""
        text = self.until(r"over \d+")
        self.assert_restored()
        return text

    def assert_restored(self) -> None:
        """Assert that the shell accepts commands, and that the terminal has its original modes."""
        modes = self._call(
            "display-message", "-p", "alternate #{alternate_on} cursor #{cursor_flag} mouse #{mouse_any_flag}"
        )
        assert modes.strip() == "alternate 0 cursor 1 mouse 0"
        after = self._place / "after"
        after.unlink(missing_ok=True)
        self.type_line(f"stty -g > {after}.part && mv {after}.part {after}")
        self.wait_for(after.exists)
        assert after.read_text() == self._stty.read_text()

    # ---- processes ----------------------------------------------------------------------------------------------

    @property
    def shell(self) -> int:
        """The pid of the shell that starts faultline."""
        return int(self._call("display-message", "-p", "#{pane_pid}"))

    def supervisor(self) -> int:
        """Return the supervisor pid of the only running lab."""
        (run_dir,) = rundir.list_running_in(self._place / "faultline")
        return int((run_dir / rundir.PID_NAME).read_text())

    def close(self) -> None:
        """Stop tmux and kill any lab that a failed test left running."""
        for run_dir in rundir.list_running_in(self._place / "faultline"):
            supervisor = int((run_dir / rundir.PID_NAME).read_text())
            for pid in (parent_of(supervisor), supervisor):
                if pid > 1:
                    os.kill(pid, signal.SIGKILL)
        subprocess.run([*self._tmux, "kill-server"], capture_output=True, check=False)
