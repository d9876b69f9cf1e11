"""Run directories: one per lab, private, short enough for a Unix socket, and gone when the lab is.

Law 1: mode 0700, owned by us, never a link: whoever may enter holds the run's secret.
Law 2: a supervisor holds a lock on its directory's `pid` file for as long as it lives, so a directory that can be locked is stale.
"""

from __future__ import annotations

import fcntl
import os
import secrets
import shutil
import stat
import time
from collections.abc import Iterable
from pathlib import Path

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.runtime.platform import SOCKET_PATH_BYTES_MAX

SOCKET_NAME = "control.sock"
PID_NAME = "pid"
# Incidents have a base beside this one, `…-incidents`, and in each run's directory one for every group of servers.
_LONGER_NAMES = 20
# A directory without its `pid` file is being made right now, or was left half-made by one that died.
_HALF_MADE_S = 10.0


class RunDir:
    """A lab's own directory, locked. `close` removes it and everything in it."""

    def __init__(self, path: Path, lock: int) -> None:
        self.path = path
        self._lock = lock

    @property
    def socket_path(self) -> str:
        return str(self.path / SOCKET_NAME)

    @property
    def name(self) -> str:
        return self.path.name

    def close(self) -> None:
        # The locked file goes last: killed on the way, this leaves a directory that anybody can tell is stale.
        for part in self.path.iterdir() if self.path.is_dir() else ():  # somebody may have removed it under us
            if part.is_dir():
                shutil.rmtree(part, ignore_errors=True)
            elif part.name != PID_NAME:
                part.unlink(missing_ok=True)
        shutil.rmtree(self.path, ignore_errors=True)
        os.close(self._lock)


def base_dir(wanted: str = "", *, of: str = "") -> Path:
    """Where this user's run directories live, made if need be. Raises `EnvironmentFailed` when no place is safe to use.

    Without a wish the first usable one of several: a session may hand on the runtime directory of another user, or none at all.
    `of`: not labs, but "incidents", say, which have a base beside theirs.
    """
    if wanted:
        return _prepare_base(Path(wanted), private=False)
    reasons = []
    for place in _places():
        try:
            return _prepare_base(place.with_name(f"{place.name}-{of}") if of else place, private=True)
        except EnvironmentFailed as error:
            reasons.append(str(error))
    raise EnvironmentFailed(
        f"no usable location for run directories ({'; '.join(reasons)}); set XDG_RUNTIME_DIR to a short path that you own"
    )


def other_bases(chosen: Path) -> list[Path]:
    """Where labs of this user may be that were started with other settings."""
    return [base for base in _places() if base != chosen and _is_own(base, private=True)]


def _places() -> list[Path]:
    """In the order of preference. A runtime directory has to be its user's own: root, come by `su`, keeps out of that of others."""
    named = f"faultline-{os.getuid()}"
    runtime = Path(os.environ.get("XDG_RUNTIME_DIR") or ".")
    mine = runtime.is_absolute() and _is_own(runtime.resolve(), private=False)
    temporary = [Path(os.environ.get("TMPDIR") or "/tmp").absolute(), Path("/tmp"), Path("/var/tmp")]
    places = dict.fromkeys([*([runtime / "faultline"] if mine else []), *(folder / named for folder in temporary)])
    return [place for place in places if is_text(place)]


def is_text(path: Path) -> bool:
    """A name of other bytes than UTF-8's can be opened, but not told to another process."""
    try:
        str(path).encode()
    except UnicodeEncodeError:
        return False
    return True


def absolute(named: str | Path) -> Path:
    """Of what somebody named. Raises `EnvironmentFailed` when they stand in a folder that has been removed."""
    try:
        return Path(named).absolute()
    except FileNotFoundError:
        raise EnvironmentFailed(f"cannot find {named}: the working directory has been removed") from None


def told(path: Path) -> Path:
    """The same, if other processes can be told of it. Raises `UsageError`."""
    if not is_text(path):
        raise UsageError(f"{str(path)!a} is not valid UTF-8")
    return path


def _prepare_base(base: Path, *, private: bool) -> Path:
    if len(os.fsencode(base / "000000-abcd" / SOCKET_NAME)) + private * _LONGER_NAMES > SOCKET_PATH_BYTES_MAX:
        raise EnvironmentFailed(f"{base} is too long for a Unix socket path: choose a shorter one")
    try:
        base.mkdir(mode=0o700, parents=not private, exist_ok=True)
    except OSError as error:
        raise EnvironmentFailed(f"cannot create {base}: {error.strerror}") from error
    if not _is_own(base, private=private):
        raise EnvironmentFailed(f"{base} is not a private directory of this user: remove it")
    if not os.access(base, os.W_OK | os.X_OK):
        raise EnvironmentFailed(f"{base} is not writable")
    return base


def _is_own(base: Path, *, private: bool) -> bool:
    try:
        found = base.lstat()
    except OSError:
        return False
    return stat.S_ISDIR(found.st_mode) and found.st_uid == os.getuid() and not (private and found.st_mode & 0o077)


def make(base: Path) -> RunDir:
    """A new directory, its sub-directories, and the lock on it."""
    path = base / f"{time.strftime('%H%M%S')}-{secrets.token_hex(2)}"
    try:
        path.mkdir(mode=0o700)
        for part in ("nodes", "log"):
            (path / part).mkdir(mode=0o700)
        # Locked before it has its name: nobody ever sees a `pid` file of a living lab that is not locked.
        unnamed = path / f".{PID_NAME}"
        lock = os.open(unnamed, os.O_CREAT | os.O_RDWR | os.O_CLOEXEC, 0o600)
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        os.write(lock, f"{os.getpid()}\n".encode())
        unnamed.rename(path / PID_NAME)
    except FileExistsError:  # another lab's, of this very second
        return make(base)
    except OSError as error:
        shutil.rmtree(path, ignore_errors=True)
        raise EnvironmentFailed(f"cannot create a run directory in {base}: {error.strerror}") from error
    return RunDir(path, lock)


def sweep(base: Path) -> list[Path]:
    """Remove the directories of dead supervisors. Returns what it removed."""
    stale = [path for path in _run_dirs(base) if not alive(path)]
    for path in stale:
        shutil.rmtree(path, ignore_errors=True)
    return stale


def living(base: Path) -> list[Path]:
    """Running labs, oldest first."""
    return sorted((path for path in _run_dirs(base) if alive(path)), key=_modified_at)


def running(base: Path, others: Iterable[Path] = ()) -> list[Path]:
    """The running labs, also those in `others`, oldest first: `attach` counts them so, from 1 on."""
    return sorted((path for place in (base, *others) for path in living(place)), key=_modified_at)


def find(base: Path, run: str = "", others: Iterable[Path] = (), *, numbered: bool = False) -> Path:
    """The running lab of this name, or the only one there is. Raises `UsageError` naming what exists.

    `numbered`: a number will do. It is another lab's as soon as an older one ends: too little to end one by.
    """
    found = running(base, others)
    named = [
        path
        for number, path in enumerate(found, 1)
        if run in (path.name, str(path)) or (numbered and run == str(number))
    ]
    named = named if run else found
    if len(named) == 1:
        return named[0]
    names = ", ".join(path.name for path in found)
    if not found:
        raise UsageError("no lab is running: start one with faultline live --keep")
    if not named:
        raise UsageError(f"no lab {run!r} is running; running labs: {names}")
    raise UsageError(f"several labs are running; choose one: {names}")


def alive(path: Path) -> bool:
    """Whether the supervisor of this directory lives (law 2)."""
    try:
        lock = os.open(path / PID_NAME, os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:
        return _is_being_made(path)
    try:
        fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    finally:
        os.close(lock)
    return False


def _is_being_made(path: Path) -> bool:
    return time.time() - _modified_at(path) < _HALF_MADE_S


def _modified_at(path: Path) -> float:
    """Long ago for one that is gone: a lab may end while others are looked at."""
    try:
        return path.stat().st_mtime
    except FileNotFoundError:
        return 0.0


def _run_dirs(base: Path) -> list[Path]:
    try:
        return [path for path in base.iterdir() if path.is_dir() and not path.is_symlink()]
    except FileNotFoundError:
        return []
