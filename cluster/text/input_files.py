"""Bounded reading of files and standard input.

`read_input` is for a file that the user names: it may be a pipe, standard input or gzip data. `read_file` and
`open_file` are for files that faultline finds by itself or has to seek in: they must be regular files.

Invariant: no function here reads more than its limit, or blocks on a named pipe that has no writer.
"""

import errno
import gzip
import io
import os
import select
import stat
import sys
import zlib
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import chain
from pathlib import Path
from typing import BinaryIO

from cluster.core.errors import UsageError
from cluster.text.documents import DocumentError, decode_json
from cluster.text.input_limits import (
    GZIP_RATIO_EXEMPT_BYTES,
    GZIP_RATIO_MAX,
    MIB,
    PIPE_WRITER_TIMEOUT_S,
    SCRIPT_BYTES_MAX,
    format_size,
)
from cluster.text.plaintext import GZIP_MAGIC, TextDecodeError, decode_text

RECORDING_MAGIC = b"FAULTLINE-RECORDING "  # defined here to recognize a recording without importing its decoder
_CHUNK_BYTES = MIB
_READ_AHEAD_BYTES = 8 * 1024  # each of these bytes lets a gzip bomb expand by `GZIP_RATIO_MAX` more
_FILE_TYPES = {stat.S_IFDIR: "a directory", stat.S_IFIFO: "a pipe", stat.S_IFCHR: "a device", stat.S_IFBLK: "a device"}
ChunkInspector = Callable[[bytes], None]  # receives each chunk of an input, and may raise to reject it


class RejectedFile(UsageError, OSError):
    """A file has the wrong type or exceeds a limit. As an `OSError`, it is handled like any unreadable file."""

    def __init__(self, name: str, reason: str) -> None:
        OSError.__init__(self, errno.EINVAL, reason, name)
        self.reason = reason

    def __str__(self) -> str:
        return f"{self.filename}: {self.reason}"


def input_name(path: str) -> str:
    """Return the name that messages use for a file argument."""
    return "standard input" if path == "-" else path


def open_file(path: Path | str, bytes_max: int) -> BinaryIO:
    """Open a regular file of at most `bytes_max` bytes. Raise `RejectedFile` for any other file, or `OSError`."""
    _check_regular_file(str(path), os.stat(path), bytes_max)
    return open(path, "rb", opener=_open_nonblocking)


def read_file(path: Path | str, bytes_max: int) -> bytes:
    """Read a regular file. Raise `RejectedFile` for another file type or above `bytes_max`, `OSError` if unreadable."""
    with open_file(path, bytes_max) as file:
        return _join_within_limit(_read_chunks(file), str(path), bytes_max)


def starts_with(path: Path | str, prefix: bytes) -> bool:
    """Return whether `path` is a readable regular file that starts with `prefix`. A pipe is left unopened."""
    try:
        with open_file(path, sys.maxsize) as file:
            return file.read(len(prefix)) == prefix
    except OSError, ValueError:
        return False


def stream_input(path: str, file_bytes_max: int) -> Iterator[bytes]:
    """Yield the chunks of a file, a pipe or standard input ("-"). Raise `UsageError` if it is unreadable."""
    try:
        yield from _read_chunks(sys.stdin.buffer) if path == "-" else _read_path(path, file_bytes_max)
    except RejectedFile:
        raise
    except OSError as error:
        raise UsageError(f"cannot read {input_name(path)}: {error.strerror}") from None


def read_input(path: str, bytes_max: int, inspect: ChunkInspector | None = None, data: bytes | None = None) -> bytes:
    """Read a file, a pipe or standard input ("-"), and decompress gzip data.

    Raise `UsageError`, with the input's name, if the input is unreadable, damaged or larger than `bytes_max`.

    `inspect` receives the content in chunks, and may raise to reject the input before all of it is decompressed.
    Pass `data` if the pipe has already been read.
    """
    name = input_name(path)
    if data is None:
        data = _join_within_limit(stream_input(path, bytes_max), name, bytes_max)
    if inspect is not None and not data.startswith(GZIP_MAGIC):
        for start in range(0, len(data), _CHUNK_BYTES):
            inspect(data[start : start + _CHUNK_BYTES])
    return decompress(data, name, bytes_max, inspect)


def read_text(path: str, bytes_max: int) -> str:
    """Read an input as `read_input` does, and decode it. Raise `UsageError`, with the line, if it is not valid text."""
    return _decode_text(read_input(path, bytes_max), input_name(path))


def read_script(path: str) -> tuple[str, str]:
    """Return the name and the text of a script. Raise `UsageError` if it is unreadable, too large or not text."""
    return input_name(path), read_text(path, SCRIPT_BYTES_MAX)


def read_json[T](path: Path, kind: type[T], bytes_max: int) -> T:
    """Read one JSON document from a regular file. Raise `UsageError` if it is invalid, `OSError` if unreadable."""
    text = _decode_text(read_file(path, bytes_max), str(path))
    try:
        return decode_json(text, kind)
    except DocumentError as error:
        raise UsageError(f"{error.location(str(path))}: {error.reason}") from None


def decompress(data: bytes, name: str, bytes_max: int, inspect: ChunkInspector | None = None) -> bytes:
    """Decompress gzip data, and return other data unchanged. Raise `UsageError` if it is damaged or too large."""
    if len(data) > bytes_max:
        raise build_size_error(name, bytes_max)
    if not data.startswith(GZIP_MAGIC):
        return data
    try:
        return _join_within_limit(_decompress_chunks(data, name, inspect), name, bytes_max)
    except (gzip.BadGzipFile, EOFError, zlib.error) as error:
        raise UsageError(f"{name}: corrupt gzip file ({error})") from None


def build_size_error(name: str, bytes_max: int) -> RejectedFile:
    """Build the error for an input that exceeds its size limit."""
    return RejectedFile(name, f"the file is larger than the limit of {format_size(bytes_max)}")


def _decode_text(data: bytes, name: str) -> str:
    try:
        return decode_text(data)
    except TextDecodeError as error:
        raise UsageError(f"{name}:{error.line}: {error.reason}") from None


def _open_nonblocking(path: str, flags: int) -> int:
    return os.open(path, flags | os.O_NONBLOCK | os.O_NOCTTY)


def _check_regular_file(name: str, status: os.stat_result, bytes_max: int) -> None:
    if not stat.S_ISREG(status.st_mode):
        raise RejectedFile(name, f"is {_FILE_TYPES.get(stat.S_IFMT(status.st_mode), 'a socket')}, not a regular file")
    if status.st_size > bytes_max:
        raise build_size_error(name, bytes_max)


def _read_path(path: str, bytes_max: int) -> Iterator[bytes]:
    with open(path, "rb", opener=_open_nonblocking) as file:
        status = os.fstat(file.fileno())
        first = b""
        if stat.S_ISFIFO(status.st_mode):
            first = _await_writer(file.fileno(), path)
        elif not (file.isatty() or stat.S_ISSOCK(status.st_mode) or os.path.samestat(status, os.stat(os.devnull))):
            _check_regular_file(path, status, bytes_max)
        os.set_blocking(file.fileno(), True)
        yield from chain([first], _read_chunks(file))


def _await_writer(descriptor: int, name: str) -> bytes:
    """Wait until a pipe has a writer. Raise `RejectedFile` on timeout.

    Checking for a writer may consume one byte. Return that byte, or b"" if none was read.
    """
    if select.select([descriptor], [], [], PIPE_WRITER_TIMEOUT_S)[0]:
        return b""
    try:
        first = os.read(descriptor, 1)
    except BlockingIOError:  # a writer is connected, and has not written yet
        return b""
    if not first:
        raise RejectedFile(name, f"no process opened this pipe for writing within {PIPE_WRITER_TIMEOUT_S} s")
    return first


def _read_chunks(file: BinaryIO | gzip.GzipFile) -> Iterator[bytes]:
    """Read in chunks, because `read(limit)` allocates the whole limit in advance."""
    for chunk in iter(partial(file.read, _CHUNK_BYTES), b""):
        yield chunk
        if len(chunk) < _CHUNK_BYTES:  # end of input: another read from a terminal would wait for a second Ctrl-D
            return


class _CompressedData(io.BytesIO):
    """Limits how far `gzip` reads ahead, so that the position tells how much it has decompressed."""

    def read(self, size: int | None = -1, /) -> bytes:
        return super().read(min(size or 0, _READ_AHEAD_BYTES))


def _decompress_chunks(data: bytes, name: str, inspect: ChunkInspector | None) -> Iterator[bytes]:
    compressed = _CompressedData(data)
    with gzip.GzipFile(fileobj=compressed) as file:
        for chunk in _read_chunks(file):
            if file.tell() > max(GZIP_RATIO_EXEMPT_BYTES, GZIP_RATIO_MAX * compressed.tell()):
                raise RejectedFile(
                    name,
                    f"gzip data expands more than {GZIP_RATIO_MAX}-fold; if you trust the file, decompress it first",
                )
            if inspect is not None:
                inspect(chunk)
            yield chunk


def _join_within_limit(chunks: Iterable[bytes], name: str, bytes_max: int) -> bytes:
    joined = io.BytesIO()
    for chunk in chunks:
        if joined.tell() + len(chunk) > bytes_max:
            raise build_size_error(name, bytes_max)
        joined.write(chunk)
    return joined.getvalue()
