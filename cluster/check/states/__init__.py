"""Checks of the state that a user's nodes report about themselves (see `cluster.telemetry.reported_state`).

An *update* is one JSON object of fields, from a state line (see `lines`) or from `--watch`. `fields` and `log` apply
updates to a `ProgramState`. `tracker` decides what those mean, and turns them into the complete states of `step`.

`raft` checks these with the monitors of the built-in nodes, and with those of `entries` and `quorums`. `custom` runs
the user's own invariants. `groups` does all this for one stream of lines in which several nodes report.
"""
