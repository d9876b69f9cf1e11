"""The compiler and the C compilers that it starts do not outlive `faultline compile`."""

import os
import signal
import subprocess
import sys

import pytest

from tests.cluster.lab.supervisor.labs import DEADLINE_S
from tui.tools.compiler import _EXIT_WITH_PARENT_SCRIPT

PARENT = "import subprocess, sys; subprocess.run([sys.executable, '-c', sys.argv[1]], start_new_session=True)"
COMPILER = "import subprocess; cc = subprocess.Popen(['sleep', '600']); print(os.getpid(), flush=True); cc.wait()"


@pytest.mark.processes
def test_compiler_and_its_children_exit_when_the_parent_is_killed():
    with subprocess.Popen(
        [sys.executable, "-c", PARENT, _EXIT_WITH_PARENT_SCRIPT + COMPILER], stdout=subprocess.PIPE
    ) as parent:
        group = int(parent.stdout.readline())
        parent.kill()
        try:
            parent.communicate(timeout=DEADLINE_S)  # EOF: every process that inherited the pipe has exited
        except subprocess.TimeoutExpired:
            os.killpg(group, signal.SIGKILL)
            raise
