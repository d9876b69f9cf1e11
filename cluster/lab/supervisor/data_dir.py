"""Manages a persistent data directory (`--data`): its lock, and `group.json`, which lists nodes and initial voters.

Invariants:
- The initial voters (the voters with which the cluster first started) never change. No log entry records them, so they
  are stored here. With different initial voters the same logs would have a different quorum, which allows two leaders
  and the loss of acknowledged writes.
- A directory without `group.json` comes from an older release. Its nodes are inferred from the subdirectories, and
  its initial voters from their logs.
- A name alone does not make a file faultline's. A directory that no lab has used must not have any of a lab's names,
  and `erase_node_data` deletes only logs and snapshots.
"""

import fcntl
import os
import re
import stat
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

import msgspec

from cluster.core.errors import UNDECODABLE, CorruptLog, EnvironmentFailed, NewerFormat, UsageError
from cluster.core.raft.membership import Membership, decode_membership
from cluster.core.raft.messages import EntryKind, Snapshot
from cluster.core.types import NODES_MAX, NodeId, is_node_id, sorted_by_number
from cluster.lab.supervisor import committed
from cluster.lab.supervisor.profiles import DEFAULT_NODES, nodes_of, voters_of
from cluster.storage import segment_files, snapshot_files, wal_replay
from cluster.telemetry.specs import LabSpec
from cluster.text.input_files import RejectedFile, read_file
from cluster.text.input_limits import STATE_BYTES_MAX
from cluster.text.output_files import replacing
from cluster.text.phrases import format_count
lazy from cluster.runtime.retention import remove

VERSION = 1
_MEMBERSHIP_FILE_NAME = "group.json"
_LOCK_FILE_NAME = "opened"
_NODE_FILE_NAME = re.compile(r"wal-\d{8}\.(log|new)|snap-\d{16}\.(bin|new)")
_REPAIR_HINT = "delete it to rebuild the membership from the node directories"


class StoredMembership(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of `group.json`. Where a field has `name=`, that is its key in the file.

    Attributes:
        nodes: Every node that the lab has ever had.
        initial_voters: The initial voters. Empty if unknown.
        initial_node_count: The number of nodes at the first start.
    """

    version: int = VERSION
    nodes: tuple[NodeId, ...]
    initial_voters: tuple[NodeId, ...] = msgspec.field(default=(), name="founders")
    initial_node_count: int = msgspec.field(default=0, name="began_with")


class _VersionHeader(msgspec.Struct):
    version: int


def apply_stored_membership(spec: LabSpec) -> LabSpec:
    """Return the spec with the nodes and initial voters of its data directory.

    Raise `UsageError` on a conflict, or if the lab would take over files that are not a lab's.
    """
    directory = Path(spec.data_dir)
    membership = None
    if spec.data_dir:
        _reject_foreign_files(directory)
        membership = read_membership(directory)
    if membership is None:
        return msgspec.structs.replace(spec, nodes=spec.nodes or DEFAULT_NODES)
    count = len(membership.nodes)
    initial_voters = len(membership.initial_voters)
    if spec.nodes not in (0, count, membership.initial_node_count) or (
        initial_voters and spec.voters not in (0, initial_voters)
    ):
        voters = f" (initial voters: {initial_voters})" if initial_voters else ""
        options = f"-n {count}" + (f" --voters {initial_voters}" if initial_voters else "")
        raise UsageError(
            f"{directory} contains data for a lab with {format_count(count, 'node')}{voters}: "
            f"use {options}, or omit -n and --voters"
        )
    return msgspec.structs.replace(
        spec,
        nodes=count,
        voters=initial_voters or spec.voters,
        node_names=membership.nodes,
        initial_voters=membership.initial_voters,
    )


def _reject_foreign_files(directory: Path) -> None:
    node_dirs = [path for path in directory.glob("n*") if is_node_id(path.name)]
    if _has_lock_file(directory) or any(map(_list_node_files, node_dirs)):
        return  # a lab has used it, or `recover` has created it
    names = (_LOCK_FILE_NAME, _MEMBERSHIP_FILE_NAME, committed.FILE_NAME)
    for path in (*sorted(node_dirs), *(directory / name for name in names)):
        if os.path.lexists(path):
            raise UsageError(
                f"{path} is not a lab's data, and a lab needs that name: choose a new directory for --data"
            )


def _has_lock_file(directory: Path) -> bool:
    """Return whether the lock file is a lab's. Beside the membership file, it is that even if it is damaged."""
    lock_file = directory / _LOCK_FILE_NAME
    if os.path.exists(directory / _MEMBERSHIP_FILE_NAME):
        return os.path.exists(lock_file)
    try:
        return re.fullmatch(rb"\d*\n?", read_file(lock_file, STATE_BYTES_MAX)) is not None
    except OSError:
        return False


def _list_node_files(node_dir: Path) -> list[Path]:
    return [path for path in node_dir.glob("*") if _NODE_FILE_NAME.fullmatch(path.name)]


def erase_node_data(node_dir: Path) -> None:
    """Delete a built-in node's log and snapshots. Whatever else the user keeps in its directory stays."""
    for path in _list_node_files(node_dir):
        remove(path)


def read_membership(directory: Path) -> StoredMembership | None:
    """Read a directory's membership. Return None if no lab has used the directory.

    Raise `UsageError` for a newer file format, and `EnvironmentFailed` for a damaged file.
    """
    path = directory / _MEMBERSHIP_FILE_NAME
    try:
        content = read_file(path, STATE_BYTES_MAX)
    except FileNotFoundError:
        nodes = tuple(
            sorted_by_number(entry.name for entry in directory.glob("n*") if is_node_id(entry.name) and entry.is_dir())
        )
        return StoredMembership(nodes=nodes, initial_voters=infer_initial_voters(directory, nodes)) if nodes else None
    except RejectedFile:
        raise
    except OSError as error:
        raise EnvironmentFailed(f"cannot read {path}: {error.strerror}") from error
    try:
        version = msgspec.json.decode(content, type=_VersionHeader).version
        if version > VERSION:
            raise NewerFormat(str(path), "membership file", version, VERSION)
        membership = msgspec.json.decode(content, type=StoredMembership)
    except UNDECODABLE as error:
        raise EnvironmentFailed(f"{path} is damaged ({error}): {_REPAIR_HINT}") from error
    valid_nodes = len({*membership.nodes}) == len(membership.nodes) <= NODES_MAX and all(
        map(is_node_id, membership.nodes)
    )
    if not (valid_nodes and membership.initial_voters and {*membership.initial_voters} <= {*membership.nodes}):
        raise EnvironmentFailed(f"{path} is damaged (invalid membership): {_REPAIR_HINT}")
    return membership


def write_membership(directory: Path, spec: LabSpec, nodes: tuple[NodeId, ...]) -> None:
    """Write `group.json` with the given nodes. Raise `EnvironmentFailed` if it cannot be written."""
    stored = read_membership(directory)
    began_with = stored.initial_node_count if stored is not None and stored.initial_node_count else spec.nodes
    membership = StoredMembership(nodes=nodes, initial_voters=voters_of(spec), initial_node_count=began_with)
    if membership == stored:
        return
    path = directory / _MEMBERSHIP_FILE_NAME
    temporary = directory / f"{_MEMBERSHIP_FILE_NAME}.new"
    try:
        with replacing(path, temporary), temporary.open("wb") as file:
            file.write(msgspec.json.encode(membership) + b"\n")
            file.flush()
            os.fsync(file.fileno())
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {path}: {error.strerror}") from error


def lock_data_dir(path: Path, spec: LabSpec, stack: ExitStack) -> int:
    """Lock a data directory until `stack` closes.

    Return an epoch that is higher than every epoch previously used with this directory.
    """
    try:
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
        lock_fd = os.open(path / _LOCK_FILE_NAME, os.O_CREAT | os.O_RDWR | os.O_CLOEXEC | os.O_NONBLOCK, 0o600)
    except OSError as error:
        raise EnvironmentFailed(f"cannot use {path} for data: {error.strerror}") from error
    stack.callback(os.close, lock_fd)
    if not stat.S_ISREG(os.fstat(lock_fd).st_mode):
        raise RejectedFile(str(path / _LOCK_FILE_NAME), "is not a regular file")
    try:
        fcntl.flock(lock_fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise EnvironmentFailed(f"{path} is in use by a running lab") from None
    text = os.read(lock_fd, 32).decode("ascii", "replace").strip()
    if text and not (text.isdecimal() and len(text) < 10):
        raise EnvironmentFailed(
            f"{path / _LOCK_FILE_NAME} is damaged: "
            "replace its contents with a number greater than the number of times this directory has been used"
        )
    # Another lab may have used the directory between the first read and the lock.
    stored = apply_stored_membership(spec)
    if nodes_of(stored) != nodes_of(spec) or voters_of(stored) != voters_of(spec):
        raise EnvironmentFailed(f"{path} was just modified by another lab: try again")
    times_opened = int(text or "0") + 1
    try:
        os.pwrite(lock_fd, f"{times_opened}\n".encode(), 0)
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {path / _LOCK_FILE_NAME}: {error.strerror}") from error
    write_membership(path, spec, nodes_of(spec))  # last, so that a failed claim does not fix the membership
    return times_opened * 10_000


def infer_initial_voters(directory: Path, nodes: Sequence[NodeId]) -> tuple[NodeId, ...]:
    """Return the initial voters among `nodes`, which must be sorted by number. Return () if they are unknown.

    They define the quorum until the first membership change. These sources are tried in order:
    1. The voters in the newest snapshot.
    2. The voters before the earliest membership change in any log.
    3. The nodes from n1 up to the highest-numbered node that has a Raft term on disk.

    The inference relies on a new lab's initial voters being its first nodes: n1, n2, and so on.

    A corrupt log or snapshot raises no error here, because the affected node reports it when it starts.
    """
    disks = {node: disk for node in nodes if (disk := _read_node_disk(directory / node)) is not None}
    snapshots = [snapshot for _, snapshot in disks.values() if snapshot is not None]
    if snapshots:  # a snapshot's membership is committed, and precedes the remaining entries of every log
        newest = max(snapshots, key=lambda snapshot: snapshot.index).membership
        return tuple(node for node in newest.voters if node in nodes)
    changes = [change for log, _ in disks.values() for change in _membership_changes(log)]
    if changes:
        return _voters_before_change(min(changes, key=lambda change: change[0])[1], nodes)
    # Only voters have seen a term, and every initial voter has, unless it was down from the start.
    with_term = [number for number, node in enumerate(nodes, 1) if node in disks and disks[node][0].hard.term]
    return tuple(nodes[: max(with_term, default=0)])


def _read_node_disk(directory: Path) -> tuple[wal_replay.Replay, Snapshot | None] | None:
    """Return a node's log, up to any damage, and its newest snapshot. Return None if the files cannot be read."""
    log = wal_replay.Replay()
    snapshot = None
    paths = segment_files.list_segments(directory)
    try:
        # The records before the damage in a log are still used. If they were ignored, an initial voter with a truncated
        # log would be permanently mistaken for a node that joined later.
        with suppress(CorruptLog):
            for path in paths:
                segment_files.read_segment(log, path, last=path == paths[-1])
        with suppress(CorruptLog):
            snapshot = snapshot_files.read_newest(directory)
    except NewerFormat, OSError:
        return None
    return log, snapshot


def _membership_changes(log: wal_replay.Replay) -> Iterator[tuple[int, Membership]]:
    """Yield (log index, new membership) for each membership change in a log."""
    for index, entry in enumerate(log.entries, log.first_index):
        if entry.kind == EntryKind.CONFIG:
            yield index, decode_membership(entry.data)


def _voters_before_change(first: Membership, nodes: Sequence[NodeId]) -> tuple[NodeId, ...]:
    """Return the voters before the first membership change, given `first`, the membership that it produced."""
    if first.outgoing:  # a change by joint consensus lists the previous voters
        return tuple(node for node in first.outgoing if node in nodes)
    # Any other change either added a learner or removed one node, so infer the previous voters as a prefix of `nodes`.
    count = max(position for position, node in enumerate(nodes, 1) if node in first.voters)
    is_last_voter_removed = count == len(first.voters) and not (first.learners or first.goal)
    return tuple(nodes[: count + is_last_voter_removed])
