"""Keeps the simulator and its programs on one CPU.

Only one of them runs at a time. Waking the next on another, idle CPU makes a run about 40% slower.
"""

import os
import socket
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial

import psutil


@contextmanager
def stay_on_one_cpu() -> Iterator[None]:
    """Confine this thread and its new children to a CPU that no other simulation has claimed, if there is one."""
    assert sys.platform == "linux", "the native runtime needs it"
    allowed = os.sched_getaffinity(0)
    current = psutil.Process().cpu_num()
    with socket.socket(socket.AF_UNIX) as claim:  # an abstract name is a lock that leaves no file behind
        for cpu in sorted(allowed, key=lambda each: each != current):
            with suppress(OSError):
                claim.bind(f"\0faultline-cpu-{cpu}")
                os.sched_setaffinity(0, {cpu})
                break
        try:
            yield
        finally:
            _allow(allowed)


def remember_cpus() -> Callable[[], None]:
    """Return a function with which a fork that never leaves `stay_on_one_cpu` gets the present CPUs back."""
    assert sys.platform == "linux", "the native runtime needs it"
    return partial(_allow, os.sched_getaffinity(0))


def _allow(cpus: set[int]) -> None:
    assert sys.platform == "linux", "the native runtime needs it"
    with suppress(OSError):  # a sandbox can forbid any change
        os.sched_setaffinity(0, cpus)
