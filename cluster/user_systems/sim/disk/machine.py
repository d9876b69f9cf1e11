"""`Machine`: the part of a simulated node that outlives its processes. It owns the disk, and chooses crash points.

A *crash point* lies before each send and each file operation, and at the end of a step that had any.

Invariant: a random choice depends on the time of its step, not on earlier steps, which shrinking may remove.
"""

from collections.abc import Callable, Collection, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from cluster.core.types import SECOND, Micros, NodeId
from cluster.sim.rng import SeededRng
from cluster.text.phrases import format_count
from cluster.user_systems.protocol.outbox import Clock
from cluster.user_systems.sim.disk.extensions import can_sync
from cluster.user_systems.sim.disk.failed_syncs import SyncResult
from cluster.user_systems.sim.disk.file_table import FileTable
from cluster.user_systems.sim.disk.mappings import STORE
from cluster.user_systems.sim.disk.model import Disk, FileOperation, OutsideFile
from cluster.user_systems.sim.disk.native import NativeDisk
from cluster.user_systems.sim.setup import FileChange, ProgramSetup

_KEEP_CHANCES: Final = (0.0, 0.5, 0.5, 0.9)  # for each unsynced change
_TEAR_CHANCE: Final = 0.75
_RARE_STEP_CHANCE: Final = 0.2
_ROUTINE_CALLS: Final = ("write", "fsync", "sql")
_NAMES_MAX: Final = 3
# Servers such as PostgreSQL deliberately leave an empty lock file to the operator. That failure would hide all others.
_LOCK_SUFFIXES: Final = (".pid", ".lock")
_PRUNE_OPERATIONS: Final = 10_000  # rare enough that visiting all unsynced changes costs little


# Receives a node, and either the point at which it stopped or the changes that it lost.
CrashReporter = Callable[[NodeId, str, Sequence[FileChange]], None]


class CrashAim(NamedTuple):
    """The chance that a waiting crash strikes at each kind of point."""

    send: float
    file: float


# The last aim leaves only the steps that do more than write and sync, such as a compaction.
CRASH_AIMS: Final = (CrashAim(send=0.25, file=0.25), CrashAim(send=0, file=0.4), CrashAim(send=0, file=0))


class Machine:
    """Follows the steps of one node. Call `begin_step` before each.

    Attributes:
        aim: Set while a crash waits for a crash point of this node.
        stops_between: Replaces `aim` for a server. It receives the process's previous operation and its next one.
        is_struck: Whether the process has stopped at a crash point, and its fault has yet to begin.
        tears: Whether the next power loss must tear the latest write.
        tearable_count: The number of writes that could have torn.
        details: Sentences about crash points and lost data, with their times.
    """

    def __init__(
        self,
        node: NodeId,
        setup: ProgramSetup,
        data_dir: Path,
        clock: Clock,
        can_lose_power: bool,
        *,
        is_native: bool = False,
    ) -> None:
        data_dir.mkdir()
        self._data_dir = data_dir
        self._node = node
        self._seed = setup.seed
        self._is_server = setup.options.servers is not None
        self._keeps_lock_files = self._is_server and (setup.keeps_lock_files or setup.is_explored)
        self._is_native = is_native
        self._clock = clock
        self._kept = {change.number for change in setup.kept_changes if change.node == node}
        self._operation_count = 0
        self._first_numbers: dict[Micros, int] = {}  # of the operations at each time
        self._sent_count = 0
        self._point_count = 0
        self._is_rare_step = False
        self.file_table = FileTable.of_servers(data_dir.parent) if self._is_server else FileTable.of_node(data_dir)
        self.disk: Disk | None = None
        if can_lose_power and is_native:
            self.disk = NativeDisk(data_dir, self.file_table)
        elif can_lose_power:
            self.disk = Disk(data_dir, follows_moves=setup.simulates_directories)
        self.aim: CrashAim | None = None
        self.stops_between: Callable[[FileOperation | None, FileOperation], bool] | None = None
        self._previous: FileOperation | None = None
        self.is_struck = False
        self.tears = False
        self.tearable_count = 0
        self.lost_changes: list[FileChange] = []
        self.details: list[tuple[Micros, str]] = []

    @property
    def can_tear(self) -> bool:
        return self.disk is not None and self.disk.can_tear

    @property
    def follows_mappings(self) -> bool:
        return isinstance(self.disk, NativeDisk)

    def mark_durable(self) -> None:
        """Make the files of a stopped server durable, and follow them from now on by the lenient rules for servers."""
        if self.disk is not None:
            disk = NativeDisk(self._data_dir, self.file_table, is_lenient=True)
            disk.pinned_paths = self.disk.pinned_paths
            disk.untested_paths = self.disk.untested_paths
            self.disk = disk

    def write_back(self) -> None:
        """Make all changes so far durable, as the kernel may at any time."""
        if isinstance(self.disk, NativeDisk):
            self.record_stores()
            self.disk.keep_all()

    def record_imports(self, paths: Sequence[str]) -> None:
        if not self._is_native and self.disk is not None and any(map(can_sync, paths)):
            self.disk.expect_native_syncs()

    def end_process(self) -> None:
        self._previous = None
        self.is_struck = False

    def begin_step(self) -> None:
        self._sent_count = 0
        self._point_count = 0
        self._is_rare_step = False

    def find_crash(self, sent_count: int, operation: FileOperation | None) -> int | None:
        """Visit the crash points up to the next operation, or up to the end of the step if that is None.

        If the node crashes, return how many of the step's messages it has sent.
        """
        if self.stops_between is not None and operation is not None:
            self.is_struck = self.stops_between(self._previous, operation)
            self._previous = operation
            return sent_count if self.is_struck else None
        if self.aim is None:
            return None
        for count in range(self._sent_count, sent_count):
            if self._try_strike(self.aim.send, count, "before its next send"):
                return count
        self._sent_count = sent_count
        if operation is not None:
            self._is_rare_step |= operation.call not in _ROUTINE_CALLS
            self._try_strike(self.aim.file, sent_count, f"before '{operation}'")
        elif self._point_count:
            self._try_strike(self.aim.send, sent_count, "at the end of the step")
        return sent_count if self.is_struck else None

    def _try_strike(self, chance: float, sent_count: int, place: str) -> bool:
        if self.can_tear:
            chance = _TEAR_CHANCE
        elif self._is_rare_step:
            chance = _RARE_STEP_CHANCE  # low enough to reach the end of a long step
        self._point_count += 1
        self.is_struck = SeededRng(self._seed, self._node, self._clock.lab_us, self._point_count).chance(chance)
        if self.is_struck:
            sent = f"after sending {format_count(sent_count, 'message')}, " if sent_count else ""
            self.add_detail(f"stopped {sent}{place}")
        return self.is_struck

    def begin_operation(self, operation: FileOperation) -> None:
        if self.disk is not None:
            self.record_stores(operation)
            self.disk.begin(operation)

    def record_stores(self, before: FileOperation | None = None) -> None:
        """Count the stores to mapped files as writes: those that an operation concerns, or else all."""
        if isinstance(self.disk, NativeDisk):
            for store in self.disk.find_stores(before):
                self.finish_operation(store)

    def finish_operation(self, operation: FileOperation) -> None:
        if self.disk is None:
            return
        now_us = self._clock.lab_us
        self._operation_count += 1
        self._first_numbers.setdefault(now_us, self._operation_count)
        self.disk.finish(operation, FileChange(self._node, self._operation_count, now_us, str(operation)))
        self.tearable_count += self.disk.can_tear and operation.call != STORE
        if self._operation_count in self._kept or (
            self._keeps_lock_files and changes_lock_file(operation, ("create", "write"))
        ):
            self.disk.keep(operation)
        if self.disk.is_outside_move(operation):
            self.finish_operation(FileOperation("write", operation.paths))
        if self._operation_count % _PRUNE_OPERATIONS == 0 and isinstance(self.disk, NativeDisk):
            times = {now_us, *(change.at_us for change in self.disk.list_unsynced())}
            self._first_numbers = {at_us: self._first_numbers[at_us] for at_us in times}

    def complete_sync(self, thread: int, result: SyncResult) -> None:
        if isinstance(self.disk, NativeDisk):
            self.disk.complete_sync(thread, result)

    def record_outside(self, file: OutsideFile | None) -> None:
        if self.disk is not None and file is not None:
            self.disk.record_outside(file)

    def lose_power(self, fault_key: int) -> list[FileChange]:
        """Discard unsynced data, and return the lost changes. `fault_key` varies their share between faults."""
        assert self.disk is not None, "the setup has a power fault"
        keep_chance = SeededRng(self._seed, "power", fault_key).choice(_KEEP_CHANCES)
        torn = []
        if isinstance(self.disk, NativeDisk):
            self.record_stores()
            self.disk.write_back(self._clock.lab_us)
            torn = self.disk.tear(self._create_rng) if self.tears else []
        lost = self.disk.lose_power(keep_chance, self._create_rng) + torn
        self.lost_changes += lost
        if lost:
            # A server has many old ones that do not matter, such as its lock files.
            texts = dict.fromkeys(change.text for change in (reversed(lost) if self._is_server else lost))
            self.add_detail(f"lost {format_count(len(lost), 'unsynced change')}: {list_first(texts)}")
        if isinstance(self.disk, NativeDisk) and self.disk.has_lost_failed_pages:
            self.add_detail(
                "lost data whose fsync had failed, although a later fsync succeeded: Linux does not retry the write, "
                "so a server must write that data again, or exit"
            )
        return lost

    def _create_rng(self, change: FileChange) -> SeededRng:
        index = change.number - self._first_numbers[change.at_us]
        return SeededRng(self._seed, "disk", self._node, change.at_us, index)

    def add_detail(self, text: str) -> None:
        now_us = self._clock.lab_us
        self.details.append((now_us, f"at {now_us / SECOND:.3f} s, {self._node} {text}"))


def changes_lock_file(operation: FileOperation | None, calls: Collection[str]) -> bool:
    return operation is not None and operation.call in calls and operation.paths[-1].endswith(_LOCK_SUFFIXES)


def list_first(names: Collection[str]) -> str:
    """Return `a, b` or `a, b, c and 2 more`."""
    more = f" and {len(names) - _NAMES_MAX:,} more" if len(names) > _NAMES_MAX else ""
    return ", ".join(list(names)[:_NAMES_MAX]) + more
