"""A data directory that outlives its labs: one lab at a time, whose nodes are in it, and who founded their group.

Law 1: the founders stand before a log's first entry, and no node's disk names them. With others the same logs would have another
       quorum: two could lead at once, and acknowledged writes be lost. So the directory remembers them, and no start changes them.
Law 2: a directory without that file comes from an older release: its folders say who is there, and the logs in them who founded the group.
"""

from __future__ import annotations

import fcntl
import os
import re
import stat
from contextlib import ExitStack
from pathlib import Path

import msgspec

from cluster.core.errors import UNDECODABLE, EnvironmentFailed, NewerFormat, UsageError
from cluster.core.types import NODES_MAX, NodeId, sorted_by_number
from cluster.supervisor.initial_voters import initial_voters_of
from cluster.supervisor.profiles import NODES_USUAL, nodes_of, voters_of
from cluster.telemetry.control import LabSpec
from cluster.text.input_files import RejectedFile, read_file
from cluster.text.input_limits import STATE_BYTES_MAX

VERSION = 1
_FILE = "group.json"
_REPAIR_HINT = "delete it to rebuild the membership from the node directories"
_NAME = re.compile(r"n[1-9][0-9]{0,8}")


class Group(msgspec.Struct, frozen=True, kw_only=True):
    """What `group.json` holds. `nodes`: all that ever were in the lab; `began_with`: so many of them at its first start."""

    version: int = VERSION
    nodes: tuple[NodeId, ...]
    founders: tuple[NodeId, ...] = ()  # none: nothing tells
    began_with: int = 0


class _Version(msgspec.Struct):
    version: int


def settled(spec: LabSpec) -> LabSpec:
    """The lab that is asked for, with the nodes and the founders that its data has. Raises `UsageError` when it asks for others."""
    directory = Path(spec.data_dir)
    group = remembered(directory) if spec.data_dir else None
    if group is None:
        return msgspec.structs.replace(spec, nodes=spec.nodes or NODES_USUAL)
    count = len(group.nodes)
    founders = len(group.founders)
    if spec.nodes not in (0, count, group.began_with) or (founders and spec.voters not in (0, founders)):
        voters = f" (initial voters: {founders})" if founders else ""
        options = f"-n {count}" + (f" --voters {founders}" if founders else "")
        raise UsageError(
            f"{directory} holds a lab of {count} node{'s' * (count > 1)}{voters}: use {options}, or omit -n and --voters"
        )
    return msgspec.structs.replace(
        spec, nodes=count, voters=founders or spec.voters, members=group.nodes, founders=group.founders
    )


def remembered(directory: Path) -> Group | None:
    """None for a directory that no lab has used. Raises `UsageError` for a newer file, `EnvironmentFailed` for a damaged one."""
    path = directory / _FILE
    try:
        content = read_file(path, STATE_BYTES_MAX)
    except FileNotFoundError:
        nodes = tuple(
            sorted_by_number(
                entry.name for entry in directory.glob("n*") if _NAME.fullmatch(entry.name) and entry.is_dir()
            )
        )
        return Group(nodes=nodes, founders=initial_voters_of(directory, nodes)) if nodes else None
    except RejectedFile:
        raise
    except OSError as error:
        raise EnvironmentFailed(f"cannot read {path}: {error.strerror}") from error
    try:
        version = msgspec.json.decode(content, type=_Version).version
        if version > VERSION:
            raise NewerFormat(str(path), "membership file", version, VERSION)
        group = msgspec.json.decode(content, type=Group)
    except UNDECODABLE as error:
        raise EnvironmentFailed(f"{path} is damaged ({error}): {_REPAIR_HINT}") from error
    sound = len({*group.nodes}) == len(group.nodes) <= NODES_MAX and all(map(_NAME.fullmatch, group.nodes))
    if not (sound and group.founders and {*group.founders} <= {*group.nodes}):
        raise EnvironmentFailed(f"{path} is damaged (invalid membership): {_REPAIR_HINT}")
    return group


def remember(directory: Path, spec: LabSpec, nodes: tuple[NodeId, ...]) -> None:
    """Write down who is in the lab now. Raises `EnvironmentFailed`."""
    known = remembered(directory)
    began_with = known.began_with if known is not None and known.began_with else spec.nodes
    group = Group(nodes=nodes, founders=voters_of(spec), began_with=began_with)
    if group == known:
        return
    path = directory / _FILE
    fresh = directory / f"{_FILE}.new"
    try:
        with fresh.open("wb") as file:
            file.write(msgspec.json.encode(group) + b"\n")
            file.flush()
            os.fsync(file.fileno())
        fresh.replace(path)  # whole, or as it was
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {path}: {error.strerror}") from error


def claim(path: Path, spec: LabSpec, stack: ExitStack) -> int:
    """Lock a data directory for this lab alone. Returns an epoch that all earlier processes on it stayed below."""
    try:
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
        claim = os.open(path / "opened", os.O_CREAT | os.O_RDWR | os.O_CLOEXEC | os.O_NONBLOCK, 0o600)
    except OSError as error:
        raise EnvironmentFailed(f"cannot use {path} for data: {error.strerror}") from error
    stack.callback(os.close, claim)
    if not stat.S_ISREG(os.fstat(claim).st_mode):
        raise RejectedFile(str(path / "opened"), "is not a regular file")
    try:
        fcntl.flock(claim, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise EnvironmentFailed(f"{path} is in use by a running lab") from None
    text = os.read(claim, 32).decode("ascii", "replace").strip()
    if text and not (text.isdecimal() and len(text) < 10):
        why = "is damaged: replace its contents with a number greater than the number of times this directory has been used"
        raise EnvironmentFailed(f"{path / 'opened'} {why}")
    held = settled(spec)
    if (nodes_of(held), voters_of(held)) != (
        nodes_of(spec),
        voters_of(spec),
    ):  # another lab was here since this one looked
        raise EnvironmentFailed(f"{path} was just modified by another lab: try again")
    opened = int(text or "0") + 1
    try:
        os.pwrite(claim, f"{opened}\n".encode(), 0)
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {path / 'opened'}: {error.strerror}") from error
    remember(path, spec, nodes_of(spec))  # last: without a lab there is no group
    return opened * 10_000
