"""Measures the CPU time, memory and activity of each node's processes.

A *group* here is a node's process group, together with any descendants that have moved to another process group. It is
identified by the process group ID.
"""

from collections.abc import Collection
from contextlib import suppress
from typing import Final, NamedTuple

import psutil

from cluster.core.types import SECOND, Micros
from cluster.runtime.platform.processes import REPORTS_THREAD_STATES, is_any_runnable
from cluster.runtime.process_tree import find_trees

# Listing all processes and reading their usage takes milliseconds, which delays the router's other work.
USAGE_INTERVAL_US: Final[Micros] = 2 * SECOND
# The states in which a process is not idle. "Stopped" is included because activity is measured just after a frozen
# node is resumed to handle one message (the `step` command). At that point, the SIGCONT may not have arrived yet.
_BUSY_STATES = (psutil.STATUS_RUNNING, psutil.STATUS_DISK_SLEEP, psutil.STATUS_STOPPED)


class Usage(NamedTuple):
    cpu_us: Micros = 0
    memory_bytes: int = 0


class Activity(NamedTuple):
    """Counters that do not change while a group is idle, and whether any of its processes is runnable."""

    context_switches: int
    cpu_s: float
    is_running: bool


class UsageMeter:
    """The CPU load and memory of process groups, as of the last call to `measure`."""

    def __init__(self) -> None:
        self._measured_us: Micros = 0
        self._usage: dict[int, Usage] = {}
        self._cpu_percent: dict[int, float] = {}

    def measure(self, groups: Collection[int], now_us: Micros) -> None:
        elapsed_us = max(1, now_us - self._measured_us)
        self._measured_us = now_us
        usage = {group: measure_usage(processes) for group, processes in find_members(groups).items()}
        self._cpu_percent = {
            group: max(0.0, 100 * (usage[group].cpu_us - self._usage[group].cpu_us) / elapsed_us)
            for group in usage.keys() & self._usage.keys()
        }
        self._usage = usage

    def cpu_percent(self, group: int) -> float:
        return self._cpu_percent.get(group, 0.0)

    def memory_bytes(self, group: int) -> int:
        return self._usage.get(group, Usage()).memory_bytes


def find_members(groups: Collection[int]) -> dict[int, list[psutil.Process]]:
    """Return the processes of each group, by group ID."""
    members: dict[int, list[psutil.Process]] = {group: [] for group in groups}
    for group, tree in find_trees(groups).items():
        for process in tree:
            with suppress(psutil.Error):
                members[group].append(psutil.Process(process.pid))
    return members


def measure_usage(processes: list[psutil.Process]) -> Usage:
    cpu_s = 0.0
    memory_bytes = 0
    for process in processes:
        with suppress(psutil.Error):
            times = process.cpu_times()
            cpu_s += times.user + times.system
            memory_bytes += process.memory_info().rss
    return Usage(round(cpu_s * SECOND), memory_bytes)


def measure_activity(processes: list[psutil.Process]) -> Activity:
    switches = 0
    cpu_s = 0.0
    is_running = False
    for process in processes:
        for task in list_tasks(process):
            with suppress(psutil.Error):
                switches += sum(task.num_ctx_switches())
                cpu_s += sum(task.cpu_times()[:2])
                is_running |= REPORTS_THREAD_STATES and task.status() in _BUSY_STATES
    if not REPORTS_THREAD_STATES:
        is_running = is_any_runnable(process.pid for process in processes)
    return Activity(switches, cpu_s, is_running)


def list_tasks(process: psutil.Process) -> list[psutil.Process]:
    """Return the process's threads if the system reports per-thread states. Otherwise return just the process."""
    if not REPORTS_THREAD_STATES:
        return [process]
    tasks = []
    with suppress(psutil.Error):
        for thread in process.threads():
            with suppress(psutil.Error):
                tasks.append(psutil.Process(thread.id))
    return tasks
