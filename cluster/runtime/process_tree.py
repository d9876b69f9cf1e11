"""Finds and signals all processes of a user's program.

The program's first process is the *leader*. Its *process tree* is the leader and every process that descends from it.

The leader's process group is not enough to find the tree, because a child can leave it with `setsid`, as PostgreSQL's
backends do. Parent IDs are not enough either, because a daemon's parent exits. The leader therefore also gets a *mark*,
a number that its descendants inherit. (On Linux, it is stored in an unused resource limit.) A search finds the leader's
group, the marked processes, and their descendants.

Invariants:
- A mark is unique to one leader of one lab, so no unrelated process carries it.
- No PID is kept between calls, and a process is signalled only if its start time shows that its PID was not reused.
"""

import os
import signal
import time
from collections import defaultdict
from collections.abc import Collection, Iterable
from contextlib import suppress
from typing import Final

from cluster.runtime.platform.marks import read_process_mark, set_process_mark
from cluster.runtime.platform.processes import ProcessEntry, list_processes, read_process, stop_threads

_PID_BITS: Final = 22
# The random part of every mark. The lab's supervisor process imports this module before it forks its helper processes,
# so they all share the value.
_LAB_ID: Final = 1 << 39 | int.from_bytes(os.urandom(5))
# To stop or kill a tree, the process table is searched repeatedly for newly forked processes, up to this many times.
_SEARCHES_MAX: Final = 100
_EXIT_TIMEOUT_S: Final = 1.0
_EXIT_POLL_S: Final = 0.005


def become_leader() -> None:
    """Make this process the leader of a new process group and tree. Its mark survives `exec`."""
    os.setpgid(0, 0)
    set_process_mark(_LAB_ID << _PID_BITS | os.getpid())


def find_trees(leaders: Collection[int], *, are_reaped: bool = False) -> dict[int, list[ProcessEntry]]:
    """Return the running processes of each leader's tree. This reads the whole process table, in a few milliseconds.

    Set `are_reaped` if the leaders have exited and been reaped. A process that now has a leader's PID has reused it, so
    that process and its group are left out.
    """
    trees: dict[int, list[ProcessEntry]] = {leader: [] for leader in leaders}
    if not trees:
        return trees
    processes = list_processes()
    groups = trees.keys() - {process.pid for process in processes if are_reaped}
    marks = {_LAB_ID << _PID_BITS | leader: leader for leader in leaders}
    children = defaultdict(list)
    for process in processes:
        leader = process.group if process.group in groups else marks.get(read_process_mark(process))
        if leader is None:
            children[process.parent].append(process)
        else:
            trees[leader].append(process)
    for tree in trees.values():
        for process in tree:  # also visits the appended processes
            tree.extend(children.pop(process.pid, ()))
    return trees


def signal_trees(leaders: Collection[int], signum: int, *, are_reaped: bool = False) -> set[int]:
    """Send a signal once to each process of the leaders' trees. Return the leaders whose trees were not empty.

    SIGSTOP and SIGKILL also reach the processes that are forked meanwhile.
    """
    trees = find_trees(leaders, are_reaped=are_reaped)  # first: killing a parent would hide its unmarked children
    signalled: set[tuple[int, float]] = set()
    for leader, tree in trees.items():
        if not are_reaped:
            _signal_group(leader, signum)  # unlike a signal to each member, this cannot miss a concurrent fork
        _signal_each((process for process in tree if are_reaped or process.group != leader), signum)
        signalled.update((process.pid, process.started) for process in tree)
    for _ in range(_SEARCHES_MAX if signalled and signum in (signal.SIGSTOP, signal.SIGKILL) else 0):
        found = (process for tree in find_trees(leaders, are_reaped=are_reaped).values() for process in tree)
        missed = [process for process in found if (process.pid, process.started) not in signalled]
        if not missed:
            break
        _signal_each(missed, signum)
        signalled.update((process.pid, process.started) for process in missed)
    if signum == signal.SIGSTOP:
        for pid, started in signalled:
            if _is_running(pid, started):
                stop_threads(pid)
    return {leader for leader, tree in trees.items() if tree}


def kill_remaining(leader: int) -> bool:
    """Kill the tree of a leader that has been reaped, and return whether any of its processes was still running.

    Wait briefly until they have exited, so that a restarted server finds its ports and locks free.
    """
    if not signal_trees([leader], signal.SIGKILL, are_reaped=True):
        return False
    deadline_s = time.monotonic() + _EXIT_TIMEOUT_S
    while find_trees([leader], are_reaped=True)[leader] and time.monotonic() < deadline_s:
        time.sleep(_EXIT_POLL_S)
    return True


def _signal_group(leader: int, signum: int) -> None:
    try:
        os.killpg(leader, signum)
    except ProcessLookupError, PermissionError:  # it has left its group; macOS reports EPERM for a group of zombies
        with suppress(ProcessLookupError, PermissionError):
            os.kill(leader, signum)


def _signal_each(processes: Iterable[ProcessEntry], signum: int) -> None:
    for process in processes:
        if _is_running(process.pid, process.started):
            with suppress(ProcessLookupError, PermissionError):
                os.kill(process.pid, signum)


def _is_running(pid: int, started: float) -> bool:
    current = read_process(pid)
    return current is not None and current.started == started
