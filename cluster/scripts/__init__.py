"""Evaluates lab scripts, identically for the `live` and `sim` commands.

The code is pure: the supervisor or the simulator supplies the events and the time.

- `expectation` decides whether an `expect` command is met.
- `preconditions` decides whether a command can run.
- `fault_lifecycle` begins and ends faults.
- `leader_request` tracks a leadership transfer or membership change until it completes.
- `schedule` computes when each line runs, and how long the script does.
- `results` collects the outcome of every line.
- `verdict` derives the exit code.
"""
