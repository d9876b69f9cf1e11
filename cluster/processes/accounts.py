"""This machine's other accounts. If faultline runs as root, PostgreSQL and other servers must run under one."""

import os
import pwd
import stat
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cluster.processes.cleaner import remove_on_exit
from cluster.runtime.platform.processes import CHECKS_PIPE_OWNER, die_with_parent


@contextmanager
def create_shared_dir() -> Iterator[Path]:
    """Create a temporary directory that every account can traverse, but not list or change.

    This forks, as `remove_on_exit` does.
    """
    preferred = Path(tempfile.gettempdir()).resolve()
    is_reachable = all(folder.stat().st_mode & stat.S_IXOTH for folder in (preferred, *preferred.parents))
    path = Path(tempfile.mkdtemp(prefix="faultline-data-", dir=preferred if is_reachable else "/tmp"))
    with remove_on_exit(path):
        path.chmod(0o711)
        yield path


def switch_user(name: str, data_dir: str) -> None:
    """Give `data_dir` to the account `name`, and permanently become that account. Raise `OSError` on failure.

    Afterwards the interpreter's own files may be unreadable, so the process cannot import modules.
    """
    account = pwd.getpwnam(name)
    parent = os.getppid()
    os.chown(data_dir, account.pw_uid, account.pw_gid)
    for descriptor in (1, 2):  # many servers reopen their output as /dev/stderr
        if stat.S_ISFIFO(os.fstat(descriptor).st_mode) and CHECKS_PIPE_OWNER:
            os.fchown(descriptor, account.pw_uid, account.pw_gid)
    os.initgroups(name, account.pw_gid)
    os.setgid(account.pw_gid)
    os.setuid(account.pw_uid)
    die_with_parent(parent, watchdog=False)  # a change of user clears the parent-death signal
    os.environ.update(USER=name, LOGNAME=name, HOME=data_dir)
    if not os.access(os.environ.get("TMPDIR", "/tmp"), os.W_OK):
        os.environ["TMPDIR"] = data_dir
    if not os.access(os.getcwd(), os.X_OK):
        os.chdir(data_dir)
