"""`Launcher`: the inputs of a run that belong to this machine, and so are not in its setup."""

from __future__ import annotations

from typing import NamedTuple

from cluster.external.sim.run.state_options import StateOptions
from cluster.external.sim.runtimes.base import Runtime
from cluster.external.sim.runtimes.turns import NodeDebugger
from cluster.external.targets import TargetKind, kind_of
from cluster.server_file.model import ServerFile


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

    @property
    def kind(self) -> TargetKind:
        return kind_of(self.servers)
