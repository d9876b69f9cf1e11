"""Runs the compilers and interpreters that a simulation needs, and provides the cache for what they build."""

import os
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import platformdirs

from cluster.core.errors import EnvironmentFailed
from cluster.processes.rundir import base_dir
from cluster.processes.state_dir import user_dir
from cluster.user_systems.sim.runtimes.children import GuardedProcess


def create_build_cache(name: str) -> Path:
    """Return a directory that only this user can change."""
    if (home := user_dir(platformdirs.user_cache_path)) is not None:
        with suppress(OSError):
            (home / name).mkdir(mode=0o700, parents=True, exist_ok=True)
        if os.access(home / name, os.W_OK):
            return home / name
    return base_dir(purpose=name)


def capture_output(
    command: Sequence[str], cwd: str | None = None, variables: Mapping[str, str] | None = None
) -> tuple[int, str, str]:
    """Run a command, and return its exit status, its stdout and its stderr."""
    tool = GuardedProcess(
        command,
        cwd=cwd,
        env={**os.environ, **(variables or {})},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )
    try:
        output, errors = map(os.fsdecode, tool.popen.communicate())
    finally:
        status = tool.kill()
    return status, output, errors


def require_tool(name: str, subject: str, requirement: str) -> str:
    path = shutil.which(name)
    if path is None:
        raise EnvironmentFailed(f"{name} was not found; install {requirement} to simulate {subject}")
    return os.path.abspath(path)


def run_tool(command: list[str], cwd: str | None = None, variables: dict[str, str] | None = None) -> str:
    """Return a command's output. Raise `EnvironmentFailed` with its first error message if it fails."""
    status, output, errors = capture_output(command, cwd, variables)
    if status != 0:
        # allow(prose): Go's progress output
        messages = (line.strip() for line in errors.splitlines() if not line.startswith(("#", "go: downloading")))
        name = f"{os.path.basename(command[0])} {command[1]}"
        raise EnvironmentFailed(f"{name} failed: {next(filter(None, messages), f'exit code {status}')}")
    return output.strip()
