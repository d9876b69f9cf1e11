"""Runs stale-lock-holder with a different fault: w1 is killed instead of paused, and restarted shortly after.

`python -m tests.scenarios.killed_worker RUNS_DIR` prints where its records are.
"""

from __future__ import annotations

import sys
from pathlib import Path

import msgspec

from scenarios.catalog import load_incident
from scenarios.run.runner import RunOptions, run

if __name__ == "__main__":
    incident = load_incident("stale-lock-holder")
    fault = msgspec.structs.replace(incident.spec.faults[0], do="kill", duration_ms="100")
    changed = msgspec.structs.replace(incident, spec=msgspec.structs.replace(incident.spec, faults=(fault,)))
    sys.stdout.write(run(changed, RunOptions("broken", ("ttl_ms=500",)), Path(sys.argv[1])).run_dir)
