"""Measures the memory of processes that share pages."""

from typing import TYPE_CHECKING

from cluster.runtime.platform.system import IS_LINUX

if TYPE_CHECKING:
    import psutil


def measure_proportional_bytes(process: psutil.Process) -> int:
    """Return the PSS, which divides each shared page among its processes. Outside Linux, return the RSS."""
    return int(process.memory_full_info().pss if IS_LINUX else process.memory_info().rss)
