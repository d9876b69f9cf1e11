"""Writes whole files.

Invariant: a failed write keeps the previous content, leaves no partial file, and raises an `OSError` that names the
requested path.
"""

import errno
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
lazy import tempfile


def write_atomically(path: Path, data: bytes) -> None:
    """Replace a file atomically, so that a failed write keeps the previous content.

    A pipe or a device is written to directly instead. For a symbolic link, the link's target is replaced.
    """
    with _naming_errors(path):
        # /dev/stdout may resolve to a regular file that other processes write to.
        if path.exists() and (not path.is_file() or path.parent == Path("/dev")):
            with path.open("ab") as stream:
                stream.write(data)
        else:
            with replacing(path.resolve()) as partial:
                partial.write_bytes(data)


def require_writable(file: str) -> None:
    """Raise `OSError` unless `write_atomically` can write the file. Call it before the work that produces the data."""
    path = Path(file)
    if path.is_dir() or file.endswith(os.sep):
        raise OSError(errno.EISDIR, os.strerror(errno.EISDIR))
    if path.exists() and not os.access(path, os.W_OK):
        raise OSError(errno.EACCES, os.strerror(errno.EACCES))
    if path.exists() and not path.is_file():  # a pipe or a device
        return
    target = Path(os.path.realpath(path))
    with tempfile.NamedTemporaryFile(dir=target.parent, prefix=f".{target.name}."):
        pass


@contextmanager
def replacing(path: Path, partial: Path | None = None) -> Iterator[Path]:
    """Yield a temporary path to write, and rename it to `path` if the block succeeds.

    A file's only writer can pass a fixed `partial` path, so that killed processes do not accumulate temporary files.
    """
    partial = partial or path.with_name(f".{path.name}.{os.getpid()}")
    try:
        with _naming_errors(path):
            yield partial
            partial.replace(path)
    finally:
        with suppress(OSError):
            partial.unlink()


def write_new_file(path: Path, data: bytes, mode: int = 0o666) -> None:
    """Create a file. Raise `FileExistsError` instead of replacing one."""
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode)
    try:
        with _naming_errors(path), open(descriptor, "wb") as file:
            file.write(data)
    except BaseException:
        path.unlink()
        raise


@contextmanager
def _naming_errors(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise OSError(error.errno, error.strerror or str(error), str(path)) from error
