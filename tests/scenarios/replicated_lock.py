"""Runs stale-lock-holder with its lock on a replicated Redis, partitioned from its replica while w1 is paused.

`python -m tests.scenarios.replicated_lock RUNS_DIR` prints where its records are.
"""

import sys
from pathlib import Path

import msgspec

from scenarios.catalog import load_incident
from scenarios.run.runner import RunOptions, run
from scenarios.spec.backends import Backend
from scenarios.spec.faults import Fault
from scenarios.spec.links import LinkSpec

if __name__ == "__main__":
    incident = load_incident("stale-lock-holder")
    card = msgspec.structs.replace(
        incident.spec,
        backends={
            **incident.spec.backends,
            "redis": Backend(description="x", count=2, replicate=True, when="lock=redis"),
        },
        links=(LinkSpec("redis2", "redis"),),
        faults=(
            *incident.spec.faults,
            Fault(type="partition", target="redis1 | redis2", on="trace:worker.holds_all@w1", duration_ms="200"),
        ),
    )
    changed = msgspec.structs.replace(incident, spec=card)
    sys.stdout.write(run(changed, RunOptions("broken", ("ttl_ms=500",)), Path(sys.argv[1])).run_dir)
