"""Measures the CPU time of a dashboard and its lab, by process role, for `bench dashboard`.

CPU time is the kernel's count of user and system time for all threads. The CPU use of unrelated processes is reported
too, because it affects latencies.
"""

import time

import msgspec
import psutil

ROLES = ("front", "supervisor", "zygote", "cluster")


class CpuUsage(msgspec.Struct, frozen=True):
    """CPU seconds used so far, by role.

    "front" is the UI process, "supervisor" manages the lab, "zygote" forks the lab's processes, "cluster" is the nodes
    and workload clients, "bench" is this process, and "others" is the rest of the machine.
    """

    at_s: float
    cpu_s: dict[str, float]


class DashboardProcesses:
    """A snapshot of the process tree: the UI process, its supervisor, the zygote, and the zygote's children."""

    def __init__(self, ui_pid: int) -> None:
        front = psutil.Process(ui_pid)
        supervisors = front.children()
        zygotes = [child for supervisor in supervisors for child in supervisor.children()]
        cluster = [child for zygote in zygotes for child in zygote.children()]
        self._members = {
            "front": [front],
            "supervisor": supervisors,
            "zygote": zygotes,
            "cluster": cluster,
            "bench": [psutil.Process()],
        }

    def read_cpu_usage(self) -> CpuUsage:
        """Return the CPU time used so far. Processes that have exited count as zero."""
        at_s = time.monotonic()
        busy_s = _machine_cpu_s()
        cpu_s = {role: sum(_process_cpu_s(process) for process in members) for role, members in self._members.items()}
        return CpuUsage(at_s, {**cpu_s, "others": busy_s - sum(cpu_s.values())})


def cpu_percent_by_role(before: CpuUsage, after: CpuUsage) -> dict[str, float]:
    """Return each role's CPU use between two readings, in percent of a core.

    Results are clamped at zero. "others" is the machine's total minus the measured roles, and could otherwise be
    negative because the kernel counts CPU time in whole ticks.
    """
    span_s = after.at_s - before.at_s
    return {role: max(0.0, round(100 * (after.cpu_s[role] - before.cpu_s[role]) / span_s, 1)) for role in after.cpu_s}


def _machine_cpu_s() -> float:
    """Return the busy seconds of all cores since boot."""
    times = psutil.cpu_times()
    return float(sum(times) - times.idle - getattr(times, "iowait", 0.0) - getattr(times, "guest", 0.0))


def _process_cpu_s(process: psutil.Process) -> float:
    try:
        times = process.cpu_times()
    except psutil.NoSuchProcess:
        return 0.0
    return float(times.user + times.system)
