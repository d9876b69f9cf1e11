"""Writes whole files.

| Function | For | If the path is taken |
|---|---|---|
| `write_output` | a path that the user named | replaces its own kind of output, and rejects anything else |
| `save_output` | a default name, or the result of a long run | likewise, but moves on from `a.html` to `a.2.html` |
| `save_new_output` | a result that no later one supersedes | always moves on |
| `write_new_file` | a file for the user to edit | raises `FileExistsError` |
| `write_atomically` | a file in one of faultline's own directories | replaces it |

An output's kind is that of the mark in its content (see `output_marks`). A page therefore replaces neither the user's
`index.html`, nor a recording, nor a page that the user has edited. An empty file, a pipe and a device take any output.
A symbolic link stands for its target.

Invariants:
- A failed write keeps the previous content, leaves no partial file, and raises an `OSError` that names the requested
  path.
- A file has its mode before it has any content.
- Where the system has unnamed files, a killed process leaves no partial file either.
"""

import errno
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import BinaryIO, Final
lazy import tempfile

from cluster.core.errors import UsageError
from cluster.runtime.platform.files import link_unnamed_file, open_unnamed_file
from cluster.text.escaping import quote_path
lazy from cluster.text.output_marks import (
    HEAD_BYTES,
    OutputKind,
    has_intact_seal,
    identify_output,
    needs_seal,
    seal_output,
)

PRIVATE_MODE: Final = 0o600  # for whatever holds logs or requests
SHARED_MODE: Final = 0o666  # less the umask; for what is meant to be shared or edited
_DESCRIPTOR_DIR: Final = Path("/dev/fd")
_STANDARD_DESCRIPTORS: Final = {Path("/dev/stdout"): 1, Path("/dev/stderr"): 2}


def check_output(option: str, file: str, kind: OutputKind) -> None:
    """Raise `UsageError` unless `file` can take this kind of output. Call it before the work that produces it."""
    try:
        require_writable(file)
        is_foreign = not is_replaceable(Path(file), kind)
    except OSError as error:
        raise UsageError(f"{option}: cannot write {quote_path(file)}: {error.strerror}; choose another path") from None
    if is_foreign:
        raise UsageError(f"{option}: {_describe_foreign(Path(file), kind)}")


def write_output(path: Path | str, data: bytes, mode: int = PRIVATE_MODE) -> None:
    """Write an output. Raise `UsageError` if the path holds a foreign file."""
    path = Path(path)
    kind = _identify_own(data)
    if not is_replaceable(path, kind):
        raise UsageError(_describe_foreign(path, kind))
    write_atomically(path, seal_output(data), mode)


def save_output(path: Path, data: bytes, mode: int = PRIVATE_MODE) -> Path:
    """Write an output to the first of `list_numbered_paths` that holds no foreign file, and return that path."""
    kind = _identify_own(data)
    chosen = next(each for each in list_numbered_paths(path) if is_replaceable(each, kind))
    write_atomically(chosen, seal_output(data), mode)
    return chosen


def save_new_output(paths: Iterator[Path], data: bytes) -> Path:
    """Create the first of the endless `paths` that does not exist, and return it."""
    while True:
        path = next(paths)
        if os.path.lexists(path):
            continue
        with suppress(FileExistsError):  # another process has just taken the name
            write_new_file(path, seal_output(data), PRIVATE_MODE)
            return path


@contextmanager
def open_growing_output(path: Path, head: bytes) -> Iterator[BinaryIO]:
    """Start a file that `save_output` has chosen again with `head`, and seal it however the block ends."""
    try:
        with path.open("wb", buffering=0) as file:  # a killed run keeps what it has written
            file.write(head)
            yield file
    finally:
        if not _is_stream(path):
            write_atomically(path, seal_output(path.read_bytes()))


def list_numbered_paths(path: Path) -> Iterator[Path]:
    """Yield `a.html`, `a.2.html`, `a.3.html` and so on. With a hyphen, the log of `db` could replace that of `db-2`."""
    yield path
    for number in count(2):
        yield path.with_name(f"{path.stem}.{number}{path.suffix}")


def is_replaceable(path: Path, kind: OutputKind) -> bool:
    """Return whether writing this kind of output to the path destroys nothing but an earlier one."""
    if not os.path.exists(path):
        return True
    if path.is_dir() or not os.access(path, os.W_OK):
        return False
    if _is_stream(path):
        return True
    try:
        head = _read_head(path)
        if not head:
            return True
        return identify_output(head) is kind and (not needs_seal(head) or has_intact_seal(path.read_bytes()))
    except OSError:
        return False


def _read_head(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(HEAD_BYTES)


def _identify_own(data: bytes) -> OutputKind:
    kind = identify_output(data)
    assert kind is not None, "every output has a mark, or the next run could not replace it"
    return kind


def _describe_foreign(path: Path, kind: OutputKind) -> str:
    name = quote_path(str(path))
    if path.is_dir():
        return f"{name} is a directory; choose another name"
    if not os.access(path, os.W_OK):
        return f"{name} is read-only; choose another name"
    with suppress(OSError):
        if identify_output(_read_head(path)) is kind:
            return f"{name} has been edited, or is from an earlier release; remove it, or choose another name"
    return f"{name} is not faultline's {kind.value}; remove it, or choose another name"


def _is_stream(path: Path) -> bool:
    # /dev/stdout may resolve to a regular file that other processes write to.
    return path.exists() and (not path.is_file() or names_descriptor(path))


def names_descriptor(path: Path) -> bool:
    """Return whether a path, such as /dev/stdout, means another file in each process."""
    return _find_descriptor(path) is not None


def _find_descriptor(path: Path) -> int | None:
    if path.parent == _DESCRIPTOR_DIR and path.name.isdecimal():
        return int(path.name)
    return _STANDARD_DESCRIPTORS.get(path)


def _open_stream(path: Path) -> BinaryIO:
    descriptor = _find_descriptor(path)
    if descriptor is None:
        return path.open("ab")
    # Opening a redirected stream again would give it a second position, and a later report would overwrite the output.
    sys.stdout.flush()
    return open(descriptor, "wb", closefd=False)


def require_writable(file: str) -> None:
    """Raise `OSError` unless `write_atomically` can write the file."""
    path = Path(file)
    if path.is_dir() or file.endswith(os.sep):
        raise OSError(errno.EISDIR, os.strerror(errno.EISDIR))
    if path.exists() and not os.access(path, os.W_OK):
        raise OSError(errno.EACCES, os.strerror(errno.EACCES))
    if _is_stream(path):
        return
    partial = _name_partial(path.resolve())
    with suppress(FileNotFoundError):
        partial.stat()  # fails if the name is too long
    with tempfile.TemporaryFile(dir=partial.parent):
        pass


def write_atomically(path: Path, data: bytes, mode: int = PRIVATE_MODE) -> None:
    """Replace any file atomically. A pipe or a device is written to directly instead."""
    with _naming_errors(path):
        if _is_stream(path):
            with _open_stream(path) as stream:
                stream.write(data)
            return
        target = path.resolve()
        with suppress(FileExistsError):
            if not target.exists() and _link_whole_file(target, data, mode):
                return
        with replacing(target) as partial:
            _create_partial(partial, data, mode)


def write_new_file(path: Path, data: bytes, mode: int = SHARED_MODE) -> None:
    """Create a file atomically. Raise `FileExistsError` instead of replacing one."""
    with _naming_errors(path):
        if _link_whole_file(path, data, mode):
            return
        with replacing(path) as partial:
            _create_partial(partial, data, mode)
            path.touch(mode, exist_ok=False)  # a rename would replace a file, and some file systems lack hard links


def _link_whole_file(path: Path, data: bytes, mode: int) -> bool:
    """Create a file that gets its name only once it is complete. Return False if the system cannot do that."""
    descriptor = open_unnamed_file(path.parent, mode)
    if descriptor is None:
        return False
    with open(descriptor, "wb") as file:
        file.write(data)
        file.flush()
        return link_unnamed_file(descriptor, path)


def _name_partial(path: Path) -> Path:
    return path.with_name(f".{path.name}.{os.getpid()}")


def _create_partial(partial: Path, data: bytes, mode: int) -> None:
    partial.unlink(missing_ok=True)  # left by a killed process that had the same ID
    if _link_whole_file(partial, data, mode):
        return
    with open(os.open(partial, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "wb") as file:
        file.write(data)


@contextmanager
def replacing(path: Path, partial: Path | None = None) -> Iterator[Path]:
    """Yield a temporary path to write, and rename it to `path` if the block succeeds.

    A file's only writer can pass a fixed `partial` path, so that killed processes do not accumulate temporary files.
    """
    partial = partial or _name_partial(path)
    try:
        with _naming_errors(path):
            yield partial
            partial.replace(path)
    finally:
        with suppress(OSError):
            partial.unlink()


@contextmanager
def _naming_errors(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise OSError(error.errno, error.strerror or str(error), str(path)) from error
