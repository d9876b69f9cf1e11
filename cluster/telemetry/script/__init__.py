"""Evaluates lab scripts, identically for the `live` and `sim` commands.

The code is pure: the supervisor or the simulator supplies the events and the time.

- `expectation` decides whether an `expect` command is met.
- `preconditions` decides whether a command can run.
- `leader_request` tracks a leadership transfer or membership change until it completes.
- `schedule` computes how long a script runs.
- `results` collects the outcome of every line.
- `verdict` derives the exit code.
"""
