"""`FileTable`: edits the native runtime's records of files (see runtime/file_table.c, which has the same layout).

A record belongs to a real inode, and the host reuses those. So when the simulator itself creates a file, it must set
that file's record, or the run would depend on which inode the host chose.
"""

import os
import struct
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final, Self

from cluster.core.errors import UsageError

_RECORD: Final = struct.Struct("QQq32s")  # the real device and inode, its own offset, and the simulated values
_SLOTS: Final = 1 << 20
_STRIDE: Final = 40_503


class FileTable:
    """The table at `path`, which the first program creates. Use it only while no program has a turn."""

    def __init__(self, path: Path) -> None:
        self.path = path

    @classmethod
    def of_node(cls, data_dir: Path) -> Self:
        return cls(Path(f"{data_dir}.files"))

    @classmethod
    def of_servers(cls, root: Path) -> Self:
        return cls(root / "files")

    def read(self, status: os.stat_result) -> bytes:
        with suppress(FileNotFoundError):
            return self.read_all([status])[0]
        return b""

    def read_all(self, statuses: Iterable[os.stat_result]) -> list[bytes]:
        with self.path.open("rb", buffering=0) as table:
            return [_find_record(table.fileno(), status)[1] for status in statuses]

    def write(self, file: Path, values: bytes) -> None:
        with suppress(FileNotFoundError, PermissionError):
            self.write_all([(file.lstat(), values)])

    def write_all(self, records: Iterable[tuple[os.stat_result, bytes]]) -> None:
        with self.path.open("r+b", buffering=0) as table:
            for status, values in records:
                offset, _ = _find_record(table.fileno(), status)
                os.pwrite(table.fileno(), _RECORD.pack(status.st_dev, status.st_ino, offset, values), offset)

    def clear_tree(self, directory: Path) -> None:
        for file in (directory, *directory.rglob("*")):
            self.write(file, b"")


def _find_record(fd: int, status: os.stat_result) -> tuple[int, bytes]:
    for attempt in range(_SLOTS):
        offset = (status.st_ino + attempt * _STRIDE) % _SLOTS * _RECORD.size
        device, inode, _, values = _RECORD.unpack(os.pread(fd, _RECORD.size, offset) or bytes(_RECORD.size))
        if not inode or (device, inode) == (status.st_dev, status.st_ino):
            return offset, values
    raise UsageError(f"more than {_SLOTS:,} different files cannot be simulated")
