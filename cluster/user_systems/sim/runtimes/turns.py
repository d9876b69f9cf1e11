"""What a node can tell the simulator in one turn, and the errors that end a turn."""

from collections.abc import Sequence
from typing import Literal, NamedTuple, Protocol

import msgspec

from cluster.core.errors import FaultlineError
from cluster.core.types import Micros
from cluster.user_systems.sim.disk.failed_syncs import SyncResult
from cluster.user_systems.sim.disk.model import FileOperation, OutsideFile, Target
from cluster.user_systems.sim.setup import Stall


class Watched(NamedTuple):
    """The `--watch` values that changed, as a JSON object, and the exception of each expression that began to fail."""

    values: str
    errors: dict[str, str]


class Turn(msgspec.Struct, gc=False):
    """The complete lines that a node wrote before it became idle, and the time of its next timer.

    `unsimulated` names the features that the shim let run for real, each once per process. `is_settled` is false
    if the node stopped in the middle of its work. The dictionaries are ordered sets.
    """

    lines: list[bytes] = []
    stderr: list[str] = []
    wake: Micros | None = None
    unsimulated: tuple[str, ...] = ()
    operations: list[FileOperation] = []
    stalls: list[Stall] = []
    imports: list[str] = []  # absolute paths
    watched: Watched | None = None
    is_settled: bool = True
    skipped_breakpoint: str = ""  # the location of the process's first one
    missing: dict[str, None] = {}  # the optional system calls and the /proc files that the native runtime does not have
    missing_calls: tuple[str, ...] = ()  # those of them that are system calls
    optional_files: dict[str, None] = {}  # likewise, the files that most programs do without
    disk_effects: dict[str, None] = {}  # the disk faults that affected a call: "slow", "hang", "fail" or "full"
    temporary_files: tuple[str, ...] = ()  # those from before a restart that a server opened for reading
    has_changed_host: bool = False  # whether a server has changed a file that outlasts the run
    had_input: bool = False
    has_reports: bool = False  # other than `idle`
    busy_thread: str = ""  # one that was preempted because it loops without waiting
    is_polling: bool = False  # whether the server has kept waking up for nothing; the run sets it
    is_reconnecting: bool = False  # likewise, whether it has repeated a refused connection without a pause


class NodeError(FaultlineError):
    """The node cannot continue, and its process is closed. `turn` is its output since the last tick."""

    def __init__(self, message: str, node: str, turn: Turn) -> None:
        super().__init__(message, node, turn)  # all of them, so that the error can be pickled
        self.node = node
        self.turn = turn

    def __str__(self) -> str:
        return str(self.args[0])


class NodeExited(NodeError):
    """The process exited. `status` is its exit code, or its negated signal number."""

    status: int = 0


class NodeRefused(NodeError):
    """The program uses a feature or a runtime that cannot be simulated."""


class NodeHung(NodeError):
    """The node did not become idle. `stack` shows where it was, if its runtime can report that."""

    stack: tuple[str, ...] = ()


class Report(msgspec.Struct, gc=False):
    """The body of a node's message to the simulator."""

    type: Literal[
        "idle",
        "refused",
        "unsimulated",
        "stall",
        "spin",
        "file",
        "done",
        "finished",
        "synced",
        "disk_effect",
        "outside",
        "outside_name",
        "temporary",
        "import",
        "watch",
        "breakpoint",
        "debug",
        "exit",
        "fault",
        "missing",
        "shim_failed",
    ]
    wake: int = -1
    feature: str = ""
    number: int = 0
    location: str = ""
    call: str = ""
    thread: bytes = b""
    text: str = ""
    paths: tuple[bytes, ...] = ()
    file: OutsideFile | None = None
    target: Target = Target()
    result: SyncResult = SyncResult()
    interrupted: bool = False
    values: str = ""
    errors: dict[str, str] = {}


class NodeDebugger(Protocol):
    """Stops nodes in their own code. While `is_inspected`, another program can pause a node for any length of time."""

    is_inspected: bool

    def build_request(self, node: str, started_us: Micros) -> str:
        """Return the instructions for the shim of a new process."""

    def respond(self, node: str, now_us: Micros, report: Report) -> str:
        """Return the line for which a node waits after a "debug" report."""

    def begin_turn(self, node: str, now_us: Micros, pid: int, lines: Sequence[bytes]) -> None:
        """Prepare for the turn in which an idle node receives `lines`."""

    def record_log(self, node: str, lines: Sequence[str]) -> None:
        """Take the lines that a server has logged in a turn."""

    def attend(self) -> None:
        """Talk to the user, if the inspected node has stopped."""

    def release(self, pid: int) -> None:
        """Detach from a process that is about to be killed."""
