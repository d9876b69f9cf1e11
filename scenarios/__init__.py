"""Incidents: reproductions of well-known distributed systems failures, and the framework that runs and checks them.

Terms:
- *Incident*: a directory with a *spec* (`incident.toml`), a workload module (`play.py`) and an oracle.
- *Slug*: an incident's unique name, such as `stale-lock-holder`.
- *Variant*: a preset of the incident's settings, either *broken* or *fixed*.
- *Runner*: the process that runs an incident as real processes, and injects its faults.
- *Time scale*: the factor that multiplies all of an incident's durations in a run.
- *Records*: the JSON lines that a run writes to the files in its *run directory*.
- *Oracle*: the incident's checker (`oracle.py`), which finds the violations in a finished run's records.

Start with `catalog`, which loads incidents, and docs/new-incident.md.
"""

from cluster import compat

compat.install(__name__)
