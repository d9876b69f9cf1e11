"""Runs one shell of a server drill: python -m scenarios.drill.servers.shell.guard RUN_DIR [script]

The shell is interactive, or with `script` it runs standard input.

Invariants:
- The shell inherits only an allowlist of variables, so none of them can lead to the trainee's own servers.
- Every process that the shell starts, even a daemon, is killed when the shell or the drill ends.
"""

import os
import select
import shutil
import signal
import socket
import sys
import termios
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, Final, NoReturn

from cluster.processes.environment import server_environment
from cluster.runtime.platform.marks import inherited_mark_variables
from cluster.runtime.platform.processes import die_with_parent, list_processes
from cluster.runtime.process_tree import become_leader, kill_remaining, signal_trees
from cluster.user_systems.router.namespaces import Namespaces, find_keeper

SOCKET_NAME: Final = "shell.sock"
FOLDER_NAME: Final = "shell"
_TERMINAL_VARIABLES = ("TERM", "TERMINFO", "COLORTERM", "NO_COLOR", "LANG", "LC_ALL", "LC_CTYPE", "EDITOR", "VISUAL")
_ENDING_SIGNALS = (signal.SIGTERM, signal.SIGHUP, signal.SIGINT)
_TERMINAL = 0
# Leaves bracketed paste and shows the cursor, which a killed shell or editor cannot do.
_RESET_TERMINAL = b"\x1b[?2004l\x1b[?25h"


def find_drill_keeper(run_dir: Path) -> str:
    return find_keeper(str(run_dir / SOCKET_NAME))


def run_shell(run_dir: Path, *, is_interactive: bool) -> int:
    """Run a shell until it or the drill ends, and return its exit code. This forks and handles signals."""
    with socket.socket(socket.AF_UNIX) as drill:
        try:
            drill.connect(str(run_dir / SOCKET_NAME))
        except OSError:
            os.write(2, b"The drill has ended.\n")
            return 1
        has_terminal = is_interactive and os.isatty(_TERMINAL)
        modes = termios.tcgetattr(_TERMINAL) if has_terminal else []
        signals = _watch_signals()
        parent = os.getpid()
        shell = os.fork()
        if shell == 0:
            die_with_parent(parent)
            become_leader()
            if has_terminal:
                with suppress(OSError):  # after `su -c`, it is not the controlling terminal
                    os.tcsetpgrp(_TERMINAL, os.getpid())
            _execute_shell(run_dir / FOLDER_NAME, is_interactive=is_interactive)
        status = _wait(shell, drill, signals)
    kill_remaining(shell)
    if has_terminal:
        _restore_terminal(modes, was_killed=status == -signal.SIGKILL)
    return status if status >= 0 else 128 - status


def _watch_signals() -> int:
    """Return a descriptor from which the number of each signal can be read."""
    read_end, write_end = os.pipe()
    os.set_blocking(write_end, False)
    signal.set_wakeup_fd(write_end)
    for number in (signal.SIGCHLD, *_ENDING_SIGNALS):
        signal.signal(number, lambda *_: None)
    signal.signal(signal.SIGTTOU, signal.SIG_IGN)  # to take the terminal from the background
    return read_end


def _execute_shell(folder: Path, *, is_interactive: bool) -> NoReturn:
    for number in (signal.SIGTTOU, signal.SIGPIPE):
        signal.signal(number, signal.SIG_DFL)
    environment = server_environment() | inherited_mark_variables()
    environment |= {"HOME": str(folder / "home"), "DRILL_DIR": str(folder)}
    environment |= {name: os.environ[name] for name in _TERMINAL_VARIABLES if name in os.environ}
    preferred = os.environ.get("SHELL", "")
    if not is_interactive:  # the script is not an argument, which `ps` would show
        command = ["bash", "--norc", "-c", '. "$DRILL_DIR/environment" && eval "$(cat)"']
    elif Path(preferred).name == "zsh" and shutil.which(preferred):
        command = [preferred, "--no-global-rcs", "-i"]
        environment["ZDOTDIR"] = str(folder)
    else:
        command = ["bash", "--rcfile", str(folder / ".zshrc"), "-i"]
    try:
        if os.path.exists(keeper := find_drill_keeper(folder.parent)):
            with closing(Namespaces(keeper)) as namespaces:
                namespaces.enter()  # so that `df` lists the volumes
        os.execvpe(command[0], command, environment)
    except OSError as error:
        os.write(2, f"cannot start {command[0]}: {error.strerror}\n".encode())
        os._exit(127)


def _wait(shell: int, drill: socket.socket, signals: int) -> int:
    while True:
        pid, status = os.waitpid(shell, os.WNOHANG)
        if pid:
            return os.waitstatus_to_exitcode(status)
        readable, _, _ = select.select([drill.fileno(), signals], [], [])
        if signals not in readable or os.read(signals, 1)[0] in _ENDING_SIGNALS:
            signal_trees([shell], signal.SIGKILL)
            return os.waitstatus_to_exitcode(os.waitpid(shell, 0)[1])


def _restore_terminal(modes: list[Any], *, was_killed: bool) -> None:
    with suppress(OSError, termios.error):  # the terminal may be gone
        if was_killed:
            os.write(1, _RESET_TERMINAL + b"\r\nThe drill has ended.\r\n")
        # If the console was killed, the login shell has taken the terminal back already.
        foreground = os.tcgetpgrp(_TERMINAL)
        if all(process.group != foreground for process in list_processes()):
            os.tcsetpgrp(_TERMINAL, os.getpgrp())
            termios.tcsetattr(_TERMINAL, termios.TCSANOW, modes)


if __name__ == "__main__":
    sys.exit(run_shell(Path(sys.argv[1]), is_interactive=len(sys.argv) == 2))
