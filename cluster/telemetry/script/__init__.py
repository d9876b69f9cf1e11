"""The pure script evaluator that `live` and `sim` share. The supervisor and the simulator supply events and time.

`expectation` decides `expect` lines, `preconditions` and `leader_request` classify the other commands, `schedule`
computes how long a script runs, `results` collects the outcome of every line, and `verdict` derives the exit code.
"""
