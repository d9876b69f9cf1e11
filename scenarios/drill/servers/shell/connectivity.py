"""The programs behind the shell's `on` and `connect`: connectivity.py RUN_DIR OPERATION [ARGUMENT...]

They act in the caller's process and network. The drill only checks their arguments, and looks up the server or port.
"""

import os
import signal
import socket
import sys
from contextlib import closing
from pathlib import Path
from typing import Final

from cluster.user_systems.router.namespaces import Namespaces
from scenarios.drill.servers.shell.guard import SOCKET_NAME, find_drill_keeper
from scenarios.drill.servers.shell.operation_client import print_response, send_request

_TIMEOUT_S: Final = 3


def main() -> int:
    run_dir, operation, *arguments = sys.argv[1:]
    status, text = send_request(str(Path(run_dir, SOCKET_NAME)), [operation, *arguments])
    if status or arguments in (["-h"], ["--help"]):
        return print_response(status, text)
    if operation == "on":
        return _run_on_server(Path(run_dir), text.decode().strip(), arguments[1:])
    problem = find_connection_problem(int(text))
    sys.stdout.write(f"{' '.join(arguments)} (port {int(text)}): {problem or 'connected'}\n")
    return 1 if problem else 0


def _run_on_server(run_dir: Path, node: str, command: list[str]) -> int:
    signal.signal(signal.SIGXFSZ, signal.SIG_DFL)  # Python ignores it, and the command would inherit that
    # As with ssh, a single word may be a whole command line.
    script = command[0] if len(command) == 1 else '"$@"'
    try:
        with closing(Namespaces(find_drill_keeper(run_dir))) as namespaces:
            namespaces.enter(node)
        os.execvp("bash", ["bash", "-c", script, "on", *(command if command[1:] else ())])
    except OSError as error:
        sys.stderr.write(f"on: cannot enter the server's network: {error.strerror}\n")
        return 1


def find_connection_problem(port: int) -> str:
    """Return why a TCP port does not work, or "".

    A `partition` or a paused server still completes the handshake, so this also waits for a reaction to end of file.
    """
    problem = f"connection timed out after {_TIMEOUT_S} s"
    try:
        with socket.create_connection(("127.0.0.1", port), _TIMEOUT_S) as connection:
            problem = f"the connection opened, but got no response within {_TIMEOUT_S} s"
            connection.shutdown(socket.SHUT_WR)
            connection.recv(1)
    except TimeoutError:
        return problem
    except ConnectionRefusedError:
        return "connection refused"
    except OSError:  # `shutdown` reports an earlier reset as ENOTCONN
        return "connection reset"
    return ""
