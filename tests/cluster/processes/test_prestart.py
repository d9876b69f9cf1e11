"""A prestarted process is handed out once, and exits with its parent if it is never used."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from cluster.processes import prestart

pytestmark = pytest.mark.exhaustive

ROOT = Path(__file__).resolve().parents[3]


def test_prestarted_process_is_taken_once() -> None:
    prestart.start("cluster.supervisor_main")
    first, second = prestart.take("cluster.supervisor_main"), prestart.take("cluster.supervisor_main")
    assert first.pid != second.pid
    for process in (first, second):
        out, _ = process.communicate(b"", timeout=30)
        assert b"no lab spec" in out


def test_unused_process_exits_with_its_parent() -> None:
    """This happens when the command line is rejected."""
    code = "from cluster.processes import prestart as p; p.start('x'); print(p._prestarted_by_module['x'].pid)"
    done = subprocess.run(
        [sys.executable, "-P", "-c", code], env={**os.environ, "PYTHONPATH": str(ROOT)}, capture_output=True, check=True
    )
    assert not Path(f"/proc/{int(done.stdout)}").exists()
