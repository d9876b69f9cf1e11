"""Carries out lab commands and scripts, identically for the `live` and `sim` commands. A key runs a command too.

The code is pure: the supervisor or the simulator supplies the events and the time.

- `expectation` decides whether an `expect` command is met.
- `preconditions` decides whether a command can run.
- `fault_lifecycle` begins and ends faults. It emits events, so it cannot be in the lower layer `cluster.faults`.
- `schedule` computes when each line runs, and how long the script does.
- `results` collects the outcome of every line.
- `verdict` derives the exit code.
"""
