"""Reads a server file from disk, and checks that its programs are installed."""

from __future__ import annotations

import os
import shlex
import shutil
from collections.abc import Collection

from cluster.core.errors import EnvironmentFailed
from cluster.external.server_file.config import parse_server_file
from cluster.external.server_file.model import Server, ServerFile
from cluster.text.escaping import escape_line
from cluster.text.input_files import read_text
from cluster.text.input_limits import SERVER_FILE_BYTES_MAX


def is_server_file(path: str) -> bool:
    """Return whether a command-line argument names a server file rather than a program."""
    return path.lower().endswith(".toml")


def load_server_file(path: str, workloads: Collection[str]) -> ServerFile:
    """Read and validate a server file. Raise `UsageError` if it is unreadable or invalid.

    `workloads` are the workload names that the file may use, such as "lin-kv".
    """
    return parse_server_file(read_text(path, SERVER_FILE_BYTES_MAX), path, workloads)


def require_programs(file: ServerFile) -> None:
    """Raise `EnvironmentFailed` if the program of a server or an adapter is missing or not executable."""
    for server in file.servers:
        _require_program(file, server, "command", server.command[0], server.install)
        if server.client and server.client.command:
            _require_program(file, server, "client", server.client.command[0], "")


def _require_program(file: ServerFile, server: Server, key: str, program: str, install: str) -> None:
    # A name with a placeholder is known only when the server starts.
    if "{" in program or shutil.which(program, path=server.env.get("PATH")):
        return
    if "/" in program and os.path.isfile(program):
        reason = f"{program} is not executable; run chmod +x {shlex.quote(program)}"
    elif os.path.isfile(program):
        reason = f"{program} is not on PATH; write ./{program} for the file in the current directory"
    else:
        reason = f"{program} does not exist" if "/" in program else f"{program} is not on PATH"
        reason += f"; to install it: {install}" if install else "; install it, or give its full path"
    raise EnvironmentFailed(escape_line(f"{file.path}: server.{server.group}.{key}: {reason}"))
