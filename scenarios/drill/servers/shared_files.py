"""Finds the files that an application's programs write. A second copy would share those outside the drill."""

import os
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

import psutil

from cluster.runtime.platform.socket_owners import access_descriptors
from cluster.server_file.model import ServerFile
from cluster.telemetry.view import ClusterView
from cluster.user_systems.router.process_groups import find_members
from scenarios.drill.servers.shell.workspace import list_placeholders, list_setup_placeholders

# allow(platform): these are only skipped, so a system need not have them
_SYSTEM_FOLDERS = ("/dev", "/proc", "/sys")


def describe_shared_file(view: ClusterView, run_dir: Path) -> str:
    """Name the first file outside the drill that a program has open, or return ""."""
    for name, path in _list_shared_files(view, run_dir):
        return f"{name} writes {path}, which a second copy would share; keep it in {{data}}"
    return ""


def find_file_owners(view: ClusterView, file: ServerFile, run_dir: Path) -> set[str]:
    """Return the programs and setup steps that have written a file other than a log. A driver has no data to lose."""
    owners = {name for name, _ in _list_shared_files(view, run_dir)}
    folders = list_placeholders(view.servers) | list_setup_placeholders(file, view.servers)
    for program in file.programs:
        folder = folders.get(f"{program.name}.data")
        if folder and _has_data(Path(folder), program.files):
            owners.add(program.name)
    return owners - {server.name for server in file.servers if server.is_driver}


def _has_data(folder: Path, given_names: Collection[str]) -> bool:
    given = {folder / name for name in given_names}
    for parent, _, names in folder.walk():
        for path in (parent / name for name in names):
            if path not in given and path.suffix not in (".log", ".pid") and path.is_file():
                return True
    return False


def _list_shared_files(view: ClusterView, run_dir: Path) -> Iterator[tuple[str, Path]]:
    private = [str(run_dir), *(server.data_dir for server in view.servers), view.lab.log_dir if view.lab else ""]
    folders = [os.path.realpath(folder) for folder in (*private, *_SYSTEM_FOLDERS) if folder]
    names = {view.nodes[server.node].pid: server.name for server in view.servers}
    names.pop(0, None)  # a program that is not running
    for group, processes in find_members(names).items():
        for path in (path for process in processes for path in _list_changed_files(process)):
            if not any(map(path.is_relative_to, folders)):
                yield names[group], path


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
