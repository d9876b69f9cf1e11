"""The parts of a server file's meaning that depend on this machine. The parser itself reads nothing."""

from __future__ import annotations

import glob
import os
import re
import sys
from collections.abc import Mapping

from msgspec.structs import replace

from cluster.external.server_file.model import Server
from cluster.external.server_file.placeholders import expand_constants


def read_host_values(path: str) -> dict[str, str]:
    """Return the values of `{dir}`, `{python}` and every `{env.NAME}`, for the file at `path`."""
    variables = {f"env.{name}": value for name, value in os.environ.items()}
    return {"dir": os.path.dirname(os.path.abspath(path)), "python": sys.executable, **variables}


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
