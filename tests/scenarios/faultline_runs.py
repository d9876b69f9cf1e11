"""Runs incident commands through the command line."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]


def faultline(*arguments: str | Path) -> tuple[int, Any]:
    """Run a command, and return its exit code and the JSON document that it printed."""
    done = subprocess.run(
        [sys.executable, "-P", "-m", "tui", *map(str, arguments), "--json"],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.stdout, done.stderr
    return done.returncode, json.loads(done.stdout)
