"""Identifies which process of an incident, such as an etcd member, has connected to a shared proxy."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from cluster.external.proxy.owners import has_connection


def identify_caller(port: int, pid_files: Mapping[str, str]) -> str:
    """Return the name of the process that owns the source `port` on 127.0.0.1, or "" if no candidate does.

    `pid_files` maps each candidate's name to the path of its PID file.
    """
    for name, file in pid_files.items():
        try:
            pid = int(Path(file).read_text(encoding="ascii"))
        except (OSError, ValueError):  # the process is not running
            continue
        if has_connection(pid, port):
            return name
    return ""
