"""The parts of a server file's meaning that depend on this machine. The parser itself reads nothing."""

import glob
import os
import re
import socket
import sys
from collections.abc import Mapping
from functools import partial

from msgspec.structs import replace

from cluster.server_file.addresses import LOOPBACK
from cluster.server_file.model import Server
from cluster.server_file.placeholders import expand_constants


def read_host_values(path: str) -> dict[str, str]:
    """Return the values of `{dir}`, `{python}` and every `{env.NAME}`, for the file at `path`."""
    variables = {f"env.{name}": value for name, value in os.environ.items()}
    return {"dir": os.path.dirname(os.path.abspath(path)), "python": sys.executable, **variables}


def resolve_localhost(server: Server) -> Server:
    """Return the server with the host ::1, if its address says localhost and only ::1 accepts connections."""
    port = server.attached_port
    if not server.is_on_localhost or _accepts_connections(LOOPBACK, port) or not _accepts_connections("::1", port):
        return server
    # Only the server's own port moves. Its proxy stays on 127.0.0.1.
    to_ipv6 = partial(re.sub, rf"(?i)(localhost|127\.0\.0\.1|\{{host\}})(?=:(\{{client\}}|{port}\b))", "[::1]")
    return replace(
        server,
        host="::1",
        address=to_ipv6(server.address),
        ready=server.ready and replace(server.ready, url=to_ipv6(server.ready.url)),
        role=server.role and replace(server.role, url=to_ipv6(server.role.url)),
        members=server.members and replace(server.members, url=to_ipv6(server.members.url)),
        client=server.client
        and replace(server.client, address=to_ipv6(server.client.address).replace("{host}", LOOPBACK)),
    )


def _accepts_connections(host: str, port: int) -> bool:
    try:
        socket.create_connection((host, port), timeout=1).close()
    except OSError:
        return False
    return True


def switches_user(server: Server) -> bool:
    return bool(server.user) and os.geteuid() == 0


def with_search_path(server: Server, constants: Mapping[str, str]) -> Server:
    """Return an expanded server whose environment includes the directories of its `path` key."""
    return replace(server, env=server.env | {"PATH": build_search_path(server, constants)}) if server.path else server


def build_search_path(server: Server, constants: Mapping[str, str]) -> str:
    """Return the server's PATH. Of the directories that match one `path` pattern, the highest version comes first."""
    directories = [server.env.get("PATH", os.environ.get("PATH", os.defpath))]
    literals = {name: glob.escape(value) for name, value in constants.items()}
    for pattern in server.path:
        matches = glob.glob(os.path.expanduser(expand_constants(pattern, literals)))
        directories += sorted(matches, key=_list_numbers, reverse=True)
    return os.pathsep.join(directories)


def _list_numbers(text: str) -> list[int]:
    return [int(digits) for digits in re.findall(r"[0-9]+", text)]
