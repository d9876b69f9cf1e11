"""Stages failures for people to learn from: the incidents, the framework that runs them, drills and talks.

Terms:
- *Incident*: the reproduction of a well-known failure. It is a directory with a *spec* (`incident.toml`), a workload
  module (`workload.py`, or `play.py` in a built-in incident) and an oracle.
- *Slug*: an incident's unique name, such as `stale-lock-holder`.
- *Variant*: a preset of the incident's settings, either *broken* or *fixed*.
- *Runner*: the process that runs an incident as real processes, and injects its faults.
- *Time scale*: the factor that multiplies all of an incident's durations in a run.
- *Records*: the JSON lines that a run writes to the files in its *run directory*.
- *Oracle*: the incident's checker (`oracle.py`), which finds the violations in a finished run's records.

The built-in incidents are in `incidents`. Start with `catalog`, which loads them, and docs/tutorials/new-incident.md.
"""
