"""Keeps other users away from a PostgreSQL that needs no password, on a machine without private networks.

The server listens only on a socket file in a private directory. The proxy, which refuses other users, serves the
server's own TCP port too, so its clients need no change.
"""

import os
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from cluster.processes.cleaner import temporary_directory
from cluster.server_file.host import switches_user
from cluster.server_file.model import Server

PORT_NAME: Final = "client"
CONDITIONS: Final = "run `postgres -p {client}` directly, without TLS or its own pg_hba.conf"

# A socket file has neither TLS nor `host` rules.
_NEEDS_TCP: Final = re.compile(r"pg_hba|hba_file|\bssl *=(?! *off)")  # allow(prose): PostgreSQL's settings
_PARENT: Final = Path("/tmp")  # TMPDIR may be too long for a socket's path, or closed to the server's account


def can_move(server: Server) -> bool:
    """Return whether `build_arguments` closes the server's TCP port, and leaves its clients their access."""
    texts = (*server.init, *server.command, *server.files.keys(), *server.files.values())
    needs_tcp = any(map(_NEEDS_TCP.search, texts))
    has_known_port = any(f"{{{PORT_NAME}}}" in word for word in server.command)
    return os.path.basename(server.command[0]) == "postgres" and has_known_port and not needs_tcp


@contextmanager
def create_directory(server: Server) -> Iterator[str]:
    """Create a directory that only the server's account can enter. This forks, as `remove_on_exit` does."""
    with temporary_directory("faultline-socket-", _PARENT) as directory:
        if switches_user(server):
            shutil.chown(directory, server.user)
        yield directory


def build_arguments(directory: str) -> tuple[str, ...]:
    """Return the arguments to append to the server's command. They override its earlier ones and its files."""
    return ("-c", "listen_addresses=", "-c", f"unix_socket_directories={directory}")


def find_socket(directory: str, port: int) -> str:
    return f"{directory}/.s.PGSQL.{port}"
