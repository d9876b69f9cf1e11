"""Reads a server file from disk or builds one from addresses, and checks that its programs are installed."""

import os
import pwd
import shlex
import shutil
from collections.abc import Collection, Mapping, Sequence

from cluster.core.errors import EnvironmentFailed
from cluster.server_file.arguments import is_address, parse_arguments
from cluster.server_file.config import parse_server_file
from cluster.server_file.host import build_search_path, read_host_values, switches_user
from cluster.server_file.model import Server, ServerFile
from cluster.server_file.placeholders import expand_constants
from cluster.text.documents import has_toml_suffix
from cluster.text.escaping import escape_line
from cluster.text.input_files import read_text
from cluster.text.input_limits import SERVER_FILE_BYTES_MAX


def is_server_file(path: str) -> bool:
    """Return whether a command-line argument names a server file rather than a program."""
    return has_toml_suffix(path) or is_address(path)


def load_server_file(
    source: str | Sequence[str], workloads: Collection[str], params: Mapping[str, object] | None = None
) -> ServerFile:
    """Read and validate a server file. Raise `UsageError` if it is unreadable or invalid.

    `source` is the file's path, or one or more `[NAME=]ADDRESS` arguments.
    `workloads` are the workload names that the file may use, such as "lin-kv". `params` overrides values of the file's
    `[param]` table.
    """
    arguments = [source] if isinstance(source, str) else source
    if len(arguments) == 1 and not is_address(arguments[0]):
        path = arguments[0]
        text = read_text(path, SERVER_FILE_BYTES_MAX)
    else:
        addresses = parse_arguments(arguments).items()
        path = " ".join(address if address in arguments else f"{name}={address}" for name, address in addresses)
        text = 'ready_timeout = "3s"\n'  # the servers should be running, so a wrong port is reported early
        text += "".join(f'server.{name}.address = "{address}"\n' for name, address in addresses)
    return parse_server_file(text, path, workloads, params, read_host_values(path))


def require_programs(file: ServerFile) -> None:
    """Raise `EnvironmentFailed` if a program is missing or not executable, or if a `user` does not exist."""
    for server in file.programs:
        cwd = expand_constants(server.cwd, file.constants)
        if cwd and "{" not in cwd and not os.path.isdir(cwd):
            raise EnvironmentFailed(escape_line(f"{file.path}: {server.table}.cwd: {cwd} is not a directory"))
        commands = {
            "command": server.command,
            "init": server.init,
            "ready.command": server.ready and server.ready.command,
            "role.command": server.role and server.role.command,
            "members.command": server.members and server.members.command,
            "client": server.client and server.client.command,
            **{f"action.{name}.command": action.command for name, action in server.actions.items()},
        }
        for key, command in commands.items():
            if command:
                program = expand_constants(command[0], file.constants)
                if cwd and key in ("command", "init"):
                    program = _locate_in_cwd(file, server, key, program)
                _require_program(file, server, key, program, "" if key == "client" else server.install)
        if switches_user(server):
            _require_account(file, server)


def _locate_in_cwd(file: ServerFile, server: Server, key: str, program: str) -> str:
    path = expand_constants(server.locate(program), file.constants)
    is_created = key == "command" and server.init
    if path != program and os.path.isfile(program) and not os.path.isfile(path) and not is_created:
        reason = f"{program} is not in `cwd`; give its full path, in which {{dir}} is the server file's directory"
        raise EnvironmentFailed(escape_line(f"{file.path}: {server.table}.{key}: {reason}"))
    return path


def _require_account(file: ServerFile, server: Server) -> None:
    try:
        pwd.getpwnam(server.user)
    except KeyError:
        reason = f"there is no account named {server.user}; create it, or use nobody"
        raise EnvironmentFailed(escape_line(f"{file.path}: {server.table}.user: {reason}")) from None


def _require_program(file: ServerFile, server: Server, key: str, program: str, install: str) -> None:
    # A name with a placeholder is known only when the server starts.
    if "{" in program or shutil.which(program, path=build_search_path(server, file.constants)):
        return
    if "/" in program and os.path.isfile(program):
        reason = f"{program} is not executable; run chmod +x {shlex.quote(program)}"
    elif os.path.isfile(program):
        reason = f"{program} is not on PATH; write ./{program} for the file in the current directory"
    else:
        reason = f"{program} does not exist" if "/" in program else f"{program} is not on PATH"
        reason += f"; to install it: {install}" if install else "; install it, or give its full path"
    raise EnvironmentFailed(escape_line(f"{file.path}: {server.table}.{key}: {reason}"))
