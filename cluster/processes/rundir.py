"""Creates, finds and removes *run directories*: the private, temporary directory in which a lab keeps its files.

A user's run directories share a parent directory, the *base*. For example, a lab with the run directory
`/tmp/faultline-1000/101530-9f2c` has the base `/tmp/faultline-1000`.

Invariants:
- Only the current user can access a run directory (mode 0700, not a symlink), because access reveals the lab's secret.
- The lab's supervisor process locks the directory's `pid` file while it runs. A directory without that lock is stale.
"""

import fcntl
import os
import secrets
import shutil
import stat
import time
from collections.abc import Iterable
from pathlib import Path

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.runtime.platform.shared_memory import remove_leaked_segments
from cluster.runtime.platform.sockets import SOCKET_PATH_BYTES_MAX

SOCKET_NAME = "control.sock"
PID_NAME = "pid"
# The length of a Unix socket's path is limited. A default base must leave this many bytes to spare, because incident
# runs have longer socket paths: they add `-incidents` to the base, and a subdirectory for each group of servers.
_INCIDENT_PATH_BYTES = 20
# A directory without a `pid` file is still being created if it is younger than this, and abandoned otherwise.
_CREATION_TIMEOUT_S = 10.0


class RunDir:
    """A locked run directory. `close` removes it with all its contents."""

    def __init__(self, path: Path, lock_descriptor: int) -> None:
        self.path = path
        self._lock = lock_descriptor

    @property
    def socket_path(self) -> str:
        return str(self.path / SOCKET_NAME)

    @property
    def name(self) -> str:
        return self.path.name

    def close(self) -> None:
        remove_leaked_segments(self.path)
        # Remove the `pid` file last, so that a partly removed directory is still recognized as stale.
        for part in self.path.iterdir() if self.path.is_dir() else ():  # it may have been removed from outside
            if part.is_dir():
                shutil.rmtree(part, ignore_errors=True)
            elif part.name != PID_NAME:
                part.unlink(missing_ok=True)
        shutil.rmtree(self.path, ignore_errors=True)
        os.close(self._lock)


def base_dir(explicit: str = "", *, purpose: str = "") -> Path:
    """Return the base for this user's run directories, creating it if needed.

    Raise `EnvironmentFailed` if no location is safe to use.

    Args:
        explicit: The path to use. If it is empty, the first safe default location is used.
        purpose: A suffix for the default location's name, such as "incidents", to get a separate base.
    """
    if explicit:
        return _prepare_base(Path(explicit), private=False)
    reasons = []
    # There are several defaults, because a login session may have no runtime directory, or may inherit another user's.
    for candidate in _default_bases():
        try:
            return _prepare_base(
                candidate.with_name(f"{candidate.name}-{purpose}") if purpose else candidate, private=True
            )
        except EnvironmentFailed as error:
            reasons.append(str(error))
    raise EnvironmentFailed(
        f"no usable location for run directories ({'; '.join(reasons)}); "
        "set XDG_RUNTIME_DIR to a short path that you own"
    )


def other_bases(chosen: Path) -> list[Path]:
    """Return the other default bases that exist, which may hold labs started with a different environment."""
    return [base for base in _default_bases() if base != chosen and _is_owned_by_user(base, private=True)]


def _default_bases() -> list[Path]:
    """Return the default bases in order of preference. Skip another user's runtime directory, as seen after `su`."""
    name = f"faultline-{os.getuid()}"
    runtime = Path(os.environ.get("XDG_RUNTIME_DIR") or ".")
    is_runtime_usable = runtime.is_absolute() and _is_owned_by_user(runtime.resolve(), private=False)
    temporary = [Path(os.environ.get("TMPDIR") or "/tmp").absolute(), Path("/tmp"), Path("/var/tmp")]
    candidates = dict.fromkeys(
        [*([runtime / "faultline"] if is_runtime_usable else []), *(folder / name for folder in temporary)]
    )
    return [candidate for candidate in candidates if is_utf8(candidate)]


def is_utf8(path: Path) -> bool:
    """Return whether the path is valid UTF-8. Only such paths can be sent to another process."""
    try:
        str(path).encode()
    except UnicodeEncodeError:
        return False
    return True


def absolute_path(path: str | Path) -> Path:
    """Return the absolute path. Raise `EnvironmentFailed` if the working directory has been removed."""
    try:
        return Path(path).absolute()
    except FileNotFoundError:
        raise EnvironmentFailed(f"cannot find {path}: the working directory has been removed") from None


def require_utf8(path: Path) -> Path:
    """Return `path` unchanged. Raise `UsageError` if it is not valid UTF-8."""
    if not is_utf8(path):
        raise UsageError(f"{str(path)!a} is not valid UTF-8")
    return path


def _prepare_base(base: Path, *, private: bool) -> Path:
    """Create a base if it is missing, and check that it is usable.

    Raise `EnvironmentFailed` if its path is too long, or if this user does not own it or cannot write to it. With
    `private`, also raise if other users have access.
    """
    if len(os.fsencode(base / "000000-abcd" / SOCKET_NAME)) + private * _INCIDENT_PATH_BYTES > SOCKET_PATH_BYTES_MAX:
        raise EnvironmentFailed(f"{base} is too long for a Unix socket path: choose a shorter directory")
    try:
        base.mkdir(mode=0o700, parents=not private, exist_ok=True)
    except OSError as error:
        raise EnvironmentFailed(f"cannot create {base}: {error.strerror}") from error
    if not _is_owned_by_user(base, private=private):
        raise EnvironmentFailed(f"{base} must be a directory that only you can access: remove it and try again")
    if not os.access(base, os.W_OK | os.X_OK):
        raise EnvironmentFailed(f"{base} is not writable")
    return base


def _is_owned_by_user(base: Path, *, private: bool) -> bool:
    try:
        status = base.lstat()
    except OSError:
        return False
    return stat.S_ISDIR(status.st_mode) and status.st_uid == os.getuid() and not (private and status.st_mode & 0o077)


def create_run_dir(base: Path) -> RunDir:
    """Create and lock a new run directory, with its subdirectories."""
    path = base / f"{time.strftime('%H%M%S')}-{secrets.token_hex(2)}"
    try:
        path.mkdir(mode=0o700)
        for part in ("nodes", "log"):
            (path / part).mkdir(mode=0o700)
        # Lock the file before renaming it, so that a running lab's `pid` file is never seen unlocked.
        temporary = path / f".{PID_NAME}"
        lock = os.open(temporary, os.O_CREAT | os.O_RDWR | os.O_CLOEXEC, 0o600)
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        os.write(lock, f"{os.getpid()}\n".encode())
        temporary.rename(path / PID_NAME)
    except FileExistsError:  # another lab chose the same name in the same second
        return create_run_dir(base)
    except OSError as error:
        shutil.rmtree(path, ignore_errors=True)
        raise EnvironmentFailed(f"cannot create a run directory in {base}: {error.strerror}") from error
    return RunDir(path, lock)


def remove_stale(base: Path) -> list[Path]:
    """Remove the directories of dead supervisors, and return their paths."""
    stale = [path for path in _list_run_dirs(base) if not is_alive(path)]
    for path in stale:
        remove_leaked_segments(path)
        shutil.rmtree(path, ignore_errors=True)
    return stale


def list_running_in(base: Path) -> list[Path]:
    """Return the directories of the running labs in one base, oldest first."""
    return sorted((path for path in _list_run_dirs(base) if is_alive(path)), key=_modified_at)


def list_running(base: Path, others: Iterable[Path] = ()) -> list[Path]:
    """Return the directories of the running labs in `base` and `others`, oldest first.

    The `faultline attach` command numbers the labs in this order, from 1.
    """
    return sorted((path for candidate in (base, *others) for path in list_running_in(candidate)), key=_modified_at)


def find_running_lab(base: Path, run: str = "", other_bases: Iterable[Path] = (), *, numbered: bool = False) -> Path:
    """Return the directory of the running lab named `run`, or of the only running lab if `run` is empty.

    With `numbered`, `run` may also be a lab's number in `list_running`. Raise `UsageError` unless exactly one lab
    matches.
    """
    # Numbers shift when an older lab ends, so a command that stops a lab must not pass `numbered`.
    labs = list_running(base, other_bases)
    matches = [
        path
        for number, path in enumerate(labs, 1)
        if run in (path.name, str(path)) or (numbered and run == str(number))
    ]
    matches = matches if run else labs
    if len(matches) == 1:
        return matches[0]
    names = ", ".join(path.name for path in labs)
    if not labs:
        raise UsageError("no lab is running: start one with `faultline live --keep`")
    if not matches:
        raise UsageError(f"no running lab matches {run!r}; running labs: {names}")
    raise UsageError(f"several labs are running; choose one: {names}")


def is_alive(path: Path) -> bool:
    """Return whether the directory's supervisor is running, that is, whether its `pid` file is locked."""
    try:
        lock = os.open(path / PID_NAME, os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:
        return _is_being_created(path)
    try:
        fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    finally:
        os.close(lock)
    return False


def _is_being_created(path: Path) -> bool:
    return time.time() - _modified_at(path) < _CREATION_TIMEOUT_S


def _modified_at(path: Path) -> float:
    """Return the modification time, or 0 if the lab has ended and removed its directory in the meantime."""
    try:
        return path.stat().st_mtime
    except FileNotFoundError:
        return 0.0


def _list_run_dirs(base: Path) -> list[Path]:
    try:
        return [path for path in base.iterdir() if path.is_dir() and not path.is_symlink()]
    except FileNotFoundError:
        return []
