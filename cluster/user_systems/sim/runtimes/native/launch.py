"""The native runtime as a `Runtime`, for message nodes and for the programs of a server file."""

import os
import signal
from collections.abc import Mapping, Sequence

from cluster.processes.exits import describe_exit
from cluster.user_systems.programs.crash_logs import find_error
from cluster.user_systems.sim.runtimes.base import USE_OWN, USE_SERVER_FILE, Runtime, StackRequest
from cluster.user_systems.sim.runtimes.children import list_group
from cluster.user_systems.sim.runtimes.native.build import find_build
from cluster.user_systems.sim.runtimes.native.hangs import HANG_MARK, describe_stack
from cluster.user_systems.sim.runtimes.native.settings import RUNTIME_VERSION, build_launch, is_program_code


class NativeRuntime(Runtime, frozen=True):
    """`overrides` replace settings of the C runtime, and `inherited` the variables that its program inherits."""

    overrides: Mapping[str, object] = {}
    inherited: Mapping[str, str] | None = None

    name = "native"
    shim_version = RUNTIME_VERSION
    debugger = "gdb"
    reports_exit = True
    keeps_file_times = True
    reports_byte_ranges = True
    buffers_stderr = True
    hang_causes = "it blocks, or runs a loop that cannot be preempted and needs a short sleep"
    shrinks_hangs = False  # each attempt would wait for the limit, and then for gdb
    stack_request = (signal.SIGUSR1, HANG_MARK)
    pinning_reasons = "SQLite's index, or changed indirectly"

    def build_launch(self, node: str, settings: dict[str, str]) -> tuple[Sequence[str], dict[str, str]]:
        return build_launch(find_build(), self.command, node, settings, self.overrides, self.inherited)

    def is_dependency(self, path: str) -> bool:
        return is_program_code(path)

    @staticmethod
    def advise_on_refusal(feature: str) -> str:
        return USE_SERVER_FILE if "socket" in feature else USE_OWN

    def describe_exit(self, status: int, stderr: list[str]) -> str:
        if status == -signal.SIGABRT:  # a failed assertion, or an uncaught exception
            return f"was killed by {describe_exit(status, (find_error(stderr),)).description}"
        return super().describe_exit(status, [find_error(stderr)])

    def parse_stack(self, stderr: bytes, pid: int, request: StackRequest) -> tuple[str, ...]:
        try:
            processes = list_group(os.getpgid(pid))
        except ProcessLookupError:
            return ()
        return describe_stack(stderr, [process.pid for process in processes], request)


class ServerRuntime(NativeRuntime, frozen=True):
    has_network = True

    @staticmethod
    def advise_on_refusal(feature: str) -> str:
        return f"{USE_OWN}, or with app --real-time"

    def is_dependency(self, path: str) -> bool:
        # A repro of servers also records the system's files. Those in /proc describe one process, and have its ID.
        return not path.startswith("/proc/")
