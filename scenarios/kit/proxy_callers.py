"""Identifies the local process at the other end of a TCP connection, so that a proxy can apply per-link faults.

An etcd member advertises one address to all its peers, and not every peer request names its sender. Only the kernel
can attribute every connection.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

import psutil


def identify_caller(port: int, pid_files: Mapping[str, str]) -> str:
    """Return the name of the process that owns the source `port` on 127.0.0.1, or "" if no candidate does.

    `pid_files` maps each candidate's name to the path of its PID file.
    """
    for name, file in pid_files.items():
        try:
            connections = psutil.Process(int(Path(file).read_text(encoding="ascii"))).net_connections("tcp4")
        except (OSError, ValueError, psutil.Error):  # the process is not running
            continue
        if any(connection.laddr.port == port for connection in connections):
            return name
    return ""
