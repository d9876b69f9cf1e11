"""A process that is started before it is asked: taken by whoever wants one, and ended when nobody did."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from cluster.processes import prestart

ROOT = Path(__file__).resolve().parents[3]


def test_the_one_that_waits_is_taken_once() -> None:
    prestart.start("cluster.supervisor")
    first, second = prestart.take("cluster.supervisor"), prestart.take("cluster.supervisor")
    assert first.pid != second.pid
    for process in (first, second):
        out, _ = process.communicate(b"", timeout=30)
        assert b"no lab spec" in out


def test_one_that_nobody_took_ends_with_its_parent() -> None:
    """As after a command line that is refused."""
    code = "from cluster.processes import prestart as p; p.start('x'); print(p._waiting['x'].pid)"
    done = subprocess.run(
        [sys.executable, "-P", "-c", code], env={**os.environ, "PYTHONPATH": str(ROOT)}, capture_output=True, check=True
    )
    assert not Path(f"/proc/{int(done.stdout)}").exists()
