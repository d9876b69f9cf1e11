"""Runs stale-lock-holder with a different fault: w1 is killed instead of paused, and restarted shortly after.

There is no w2, because with two workers any delay that outlasts a lock causes a second charge.

`python -m tests.scenarios.killed_worker RUNS_DIR` prints where its records are.
"""

import sys
from pathlib import Path

import msgspec

from scenarios.catalog import load_incident
from scenarios.run.runner import RunOptions, run

if __name__ == "__main__":
    incident = load_incident("stale-lock-holder")
    fault = msgspec.structs.replace(incident.spec.faults[0], type="kill", duration_ms="100")
    processes = tuple(process for process in incident.spec.processes if process.name != "w2")
    spec = msgspec.structs.replace(incident.spec, faults=(fault,), processes=processes)
    changed = msgspec.structs.replace(incident, spec=spec)
    sys.stdout.write(run(changed, RunOptions("broken", ("ttl_ms=500",)), Path(sys.argv[1])).run_dir)
