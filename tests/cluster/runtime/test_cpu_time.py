"""`count_cpu_time` counts every descendant, or refuses to count."""

import ctypes
import errno
import os
import subprocess
import sys
from types import SimpleNamespace

import pytest

from cluster.core.errors import EnvironmentFailed
from cluster.runtime.platform.cpu_time import count_cpu_time
from tests.programs import needs

pytestmark = needs("perf_event")

# The parent exits at once. Its child then spends nearly all its time in the kernel, which must count too.
_ORPHAN = """
import os, time
if os.fork() == 0:
    with open("/dev/urandom", "rb") as source:
        while time.process_time() < 0.3:
            source.read(2**20)
"""


@pytest.mark.processes
def test_orphan_that_nobody_waits_for_is_counted():
    waited_before_s = sum(os.times()[2:4])
    with count_cpu_time() as read_cpu_s:
        subprocess.run([sys.executable, "-IS", "-c", _ORPHAN], stdout=subprocess.PIPE, check=True)  # until EOF
        cpu_s = read_cpu_s()
    waited_s = sum(os.times()[2:4]) - waited_before_s
    assert cpu_s - waited_s > 0.2  # `os.times` counts in ticks of 10 ms


def test_forbidden_counter_is_an_error_with_advice(monkeypatch):
    monkeypatch.setattr(ctypes, "CDLL", lambda *_, **__: SimpleNamespace(syscall=lambda *_: -1))
    monkeypatch.setattr(ctypes, "get_errno", lambda: errno.EACCES)
    with pytest.raises(EnvironmentFailed, match=r"Permission denied.*perf_event_paranoid=2"), count_cpu_time():
        pass
