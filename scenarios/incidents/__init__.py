"""The built-in incidents, each in `FAMILY/NAME/`, such as `election/split_brain_scheduler/`.

To add a built-in incident, write it in a pack first (see docs/tutorials/new-incident.md). Then:

1. Move it to `FAMILY/NAME/` here (the slug with underscores), with an `__init__.py` and absolute imports. Name the
   workload `play.py`, and the oracle's function `judge`. In the spec, name a process's module relative to this package,
   or to `scenarios` if it is in the kit.
2. Give it the next number `n`, a `family`, a `mechanism` and a `[report]`, and repeat them in `scenarios/seed.toml`.
   Each of the report's `patterns` and `fixes` must appear in a setting, and `METAMORPHIC` needs a passing and a failing
   case.
3. Copy the result of `./faultline matrix NAME --seed 7 --save` to its `effects.json`, and write unit tests for the
   oracle. A drill's seed picks its releases from that file, so when you measure a released incident again, keep its
   `harmless` list. `python -m tests.scenarios.chaos RUNS_DIR 0-4 NAME` tries random faults.

The descriptions of an oracle's conditions are JSON keys. If you reword a released one, map it in
`scenarios/records/coverage_labels.toml`.
"""
