"""`Launcher`: the inputs of a run that belong to this machine, and so are not in its setup."""

import math
import os
from collections.abc import Callable
from typing import Final, NamedTuple

from cluster.core.types import Micros
from cluster.server_file.model import ServerFile
from cluster.telemetry.event_types.traffic import StderrLine
from cluster.user_systems.sim.run.state_options import StateOptions
from cluster.user_systems.sim.runtimes.base import Runtime
from cluster.user_systems.sim.runtimes.turns import NodeDebugger
from cluster.user_systems.targets import TargetKind, kind_of

CUT_SHORT: Final = "cut-short"  # the code of a run that its `Cutoff` has stopped


class OutOfTime(Exception):
    """A run has passed its launcher's deadline. It has no outcome, because no replay would stop at the same point."""


class Cutoff(NamedTuple):
    """Stops a run as soon as `check` is violated, or else `wait_us` after the end of the workload."""

    check: str
    wait_us: Micros


class Launcher(NamedTuple):
    """How to start the nodes. With `is_fresh`, no node is forked from a server, which could hide nondeterminism.

    The nodes' data directories are created under `work_dir`, or under the default temporary directory.
    """

    runtime: Runtime
    is_fresh: bool = False
    work_dir: str = ""
    state_options: StateOptions = StateOptions()
    debugger: NodeDebugger | None = None
    servers: ServerFile | None = None  # the file to run instead of `runtime.command`
    is_in_sweep: bool = False  # see `CustomInvariant`
    turns_before_hang: int | None = None  # in an earlier run of the same setup
    cutoff: Cutoff | None = None
    deadline_s: float = math.inf  # the `time.monotonic()` at which a run raises `OutOfTime`
    log_setup_step: Callable[[StderrLine], None] | None = None  # no event has these lines
    opened_ns: int = 0  # the real time before the first run of servers, to find the files that have changed since

    @property
    def kind(self) -> TargetKind:
        return kind_of(self.servers, self.runtime.command, os.environ)
