"""Reads and writes a node's Raft snapshot files, `snap-INDEX.bin`. Only the newest is used. All calls block.

Functions raise `OSError` if I/O fails, `CorruptLog` for damage, and `NewerFormat` for a file from a later release. A
file is a header followed by the body, a msgpack `Snapshot`. The header's fields are big-endian, with these sizes in
bytes:

    magic 8 | version 2 | zeros 6 | body length 8 | CRC-32 of the body 4

Invariants:
- A snapshot is synced under a temporary name and then renamed, so a file with the final name is complete.
- A damaged snapshot is an error. An older one cannot replace it, because the log between the two has been deleted.
"""

import os
import struct
import zlib
from pathlib import Path
from typing import Final

import msgspec

from cluster.core.errors import UNDECODABLE, CorruptLog, NewerFormat
from cluster.core.raft.messages import Snapshot
from cluster.text.input_files import read_file
from cluster.text.input_limits import NODE_FILE_BYTES_MAX

MAGIC: Final = b"FAULTSNP"
VERSION: Final = 1
_HEADER = struct.Struct(">8sH6xQI")
_NAME: Final = "snap-{:016d}.bin"
_PATTERN: Final = "snap-*.bin"

_encode = msgspec.msgpack.Encoder().encode
_decode: msgspec.msgpack.Decoder[Snapshot] = msgspec.msgpack.Decoder(Snapshot)


def snapshot_path(directory: Path, index: int) -> Path:
    """Return the path of the snapshot whose last entry is `index`."""
    return directory / _NAME.format(index)


def save(directory: Path, directory_fd: int, snapshot: Snapshot) -> None:
    """Write a snapshot atomically and durably. Raises `OSError`."""
    path = snapshot_path(directory, snapshot.index)
    temporary_path = path.with_suffix(".new")
    body = _encode(snapshot)
    with open(temporary_path, "wb") as file:
        file.write(_HEADER.pack(MAGIC, VERSION, len(body), zlib.crc32(body)))
        file.write(body)
        file.flush()
        os.fsync(file.fileno())
    temporary_path.rename(path)
    os.fsync(directory_fd)


def list_snapshots(directory: Path) -> list[Path]:
    """Return the paths of the completed snapshots, oldest first."""
    return sorted(directory.glob(_PATTERN))


def read_newest(directory: Path) -> Snapshot | None:
    """Read the newest snapshot, or return None if there is none. Raises `CorruptLog`, `NewerFormat` or `OSError`."""
    paths = list_snapshots(directory)
    return decode(read_file(paths[-1], NODE_FILE_BYTES_MAX), str(paths[-1])) if paths else None


def decode(data: bytes, path: str) -> Snapshot:
    """Validate and decode the content of a snapshot file. Raises `CorruptLog` or `NewerFormat`."""
    if len(data) < _HEADER.size:
        raise CorruptLog(path, 0, "truncated snapshot header")
    magic, version, length, crc = _HEADER.unpack_from(data)
    body = memoryview(data)[_HEADER.size :]
    if magic == MAGIC and version > VERSION:
        raise NewerFormat(path, "snapshot", version, VERSION)
    if magic != MAGIC or version != VERSION:
        raise CorruptLog(path, 0, f"not a version {VERSION} snapshot")
    if len(body) != length or zlib.crc32(body) != crc:
        raise CorruptLog(path, _HEADER.size, "checksum does not match")
    try:
        return _decode.decode(body)
    except UNDECODABLE as error:
        raise CorruptLog(path, _HEADER.size, f"malformed snapshot: {error}") from error


def delete_older(directory: Path, index: int) -> None:
    """Delete all snapshots except the one at `index`, and any temporary files from an interrupted `save`."""
    keep = snapshot_path(directory, index)
    for path in (*directory.glob(_PATTERN), *directory.glob("snap-*.new")):
        if path != keep:
            path.unlink(missing_ok=True)
