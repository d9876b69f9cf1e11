"""Chooses between a shim and the native runtime.

A wrapper script or an executable can start Python, speak tick/idle itself, or do neither. Only running it shows which.
"""

from __future__ import annotations

from collections.abc import Sequence
from tempfile import TemporaryDirectory
from typing import Final

from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.external.sim.runtimes.base import Runtime, resolve_native, resolve_runtime
from cluster.external.sim.runtimes.process import NodeProcess

# A JVM that is killed would leave its statistics file in /tmp.
_TRIAL_PREFIX: Final = ("/bin/sh", "-c", 'JAVA_TOOL_OPTIONS="-XX:-UsePerfData $JAVA_TOOL_OPTIONS" exec "$@"', "sh")


def choose_runtime(argv: Sequence[str], choice: str, work_dir: str) -> Runtime:
    """Return the runtime for a command line. `choice` is the value of `--runtime`."""
    if choice not in ("auto", "native", "shim"):
        raise UsageError(f"the runtime must be auto, native or shim, not {choice!r}")
    if choice == "native" and argv:
        return resolve_native(argv)
    runtime = resolve_runtime(argv)
    if choice == "shim" or runtime.name != "protocol":
        return runtime
    trial = replace(runtime, command=_TRIAL_PREFIX + runtime.command)
    with TemporaryDirectory(dir=work_dir) as data_dir, NodeProcess(trial, "n0", 0, data_dir=data_dir) as process:
        needs_runtime = process.ignores_protocol()
    return resolve_native(argv) if needs_runtime else runtime
