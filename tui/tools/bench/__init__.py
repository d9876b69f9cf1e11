"""The benchmarks of `faultline bench`.

Each benchmark is a module in `suites` and needs no registration. It provides a docstring (its help text),
`PARAMETERS` (its click options), and `measure(report_progress, **parameters) -> Report`. The first argument is a
function that prints a progress line.

Invariants:
- Benchmarks measure the unmodified product, which has no benchmark-only hooks.
- No sample is discarded. A sample that times out is recorded as its timeout, and counted.
"""
