"""The story of a failure: a headline, and the few events that show what happened, in time order.

Its *proof* is the operations or states that violate a check. Its *context* is the faults and leader changes around
them, which come from the dashboard's story (`cluster.telemetry.run_story`).

Invariants:
- Every line comes from a record of the run. Only a rerun (see `diagnosis`) marks a line as a cause.
- Times are lab times since the lab opened, wherever the story is shown.

- `model`: the types.
- `records`: collects the events and the history.
- `context`: describes the faults and leader changes.
- `proofs`: describes the violation.
- `builder`: selects the lines.
- `layout`: formats a story as text.
"""
