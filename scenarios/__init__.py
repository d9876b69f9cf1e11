"""Incidents: reproductions of well-known distributed systems failures, and the framework that runs and checks them.

Terms:
- *Incident*: a directory with a *spec* (`incident.toml`), a workload module (`workload.py`, or `play.py` in a built-in
  incident) and an oracle.
- *Slug*: an incident's unique name, such as `stale-lock-holder`.
- *Variant*: a preset of the incident's settings, either *broken* or *fixed*.
- *Runner*: the process that runs an incident as real processes, and injects its faults.
- *Time scale*: the factor that multiplies all of an incident's durations in a run.
- *Records*: the JSON lines that a run writes to the files in its *run directory*.
- *Oracle*: the incident's checker (`oracle.py`), which finds the violations in a finished run's records.

Start with `catalog`, which loads incidents, and docs/tutorials/new-incident.md.

To add a built-in incident, write it in a pack first (see docs/tutorials/new-incident.md). Then:

1. Move it to `scenarios/FAMILY/NAME/` (the slug with underscores), with an `__init__.py` and absolute imports. Name the
   workload `play.py`, the oracle's function `judge`, and modules relative to `scenarios`. Add a new family to the
   import layers.
2. Give it the next number `n`, a `family`, a `mechanism` and a `[report]`, and repeat them in `scenarios/seed.toml`.
   Each of the report's `patterns` and `fixes` must appear in a setting, and `METAMORPHIC` needs a passing and a failing
   case.
3. Copy the result of `./faultline matrix NAME --seed 7 --save` to its `effects.json`, and write unit tests for the
   oracle. A drill's seed picks its releases from that file, so when you measure a released incident again, keep its
   `harmless` list. `python -m tests.scenarios.chaos RUNS_DIR 0-4 NAME` tries random faults.

The descriptions of an oracle's conditions are JSON keys. If you reword a released one, map it in
`scenarios/records/coverage_labels.toml`.
"""

from cluster import compat

compat.install(__name__)
