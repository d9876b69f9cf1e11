"""Finds a file that an application writes outside its drill, and that a second copy would therefore write too."""

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import psutil

from cluster.runtime.platform.socket_owners import access_descriptors
from cluster.telemetry.view import ClusterView
from cluster.user_systems.router.process_groups import find_members

# allow(platform): these are only skipped, so a system need not have them
_SYSTEM_FOLDERS = ("/dev", "/proc", "/sys")


def describe_shared_file(view: ClusterView, run_dir: Path) -> str:
    """Name the first such file that a program has open, or return ""."""
    private = [str(run_dir), *(server.data_dir for server in view.servers), view.lab.log_dir if view.lab else ""]
    folders = [os.path.realpath(folder) for folder in (*private, *_SYSTEM_FOLDERS) if folder]
    names = {view.nodes[server.node].pid: server.name for server in view.servers}
    names.pop(0, None)  # a program that is not running
    for group, processes in find_members(names).items():
        for path in (path for process in processes for path in _list_changed_files(process)):
            if not any(map(path.is_relative_to, folders)):
                return f"{names[group]} writes {path}, which a second copy would share; keep it in {{data}}"
    return ""


def _list_changed_files(process: psutil.Process) -> Iterator[Path]:
    """Yield the open files that have changed since the process started. macOS does not report a file's mode."""
    files = []
    with suppress(psutil.Error), access_descriptors(process.pid):
        started_s = process.create_time()
        files = process.open_files()
    for file in files:
        path = Path(file.path)
        # Two copies can append to one log, and each process has its own file of a name such as hsperfdata/PID.
        is_harmless = path.suffix == ".log" or str(process.pid) in path.name
        if is_harmless or getattr(file, "mode", "w") == "r":
            continue
        with suppress(OSError):
            if path.stat().st_mtime > started_s:
                yield path
