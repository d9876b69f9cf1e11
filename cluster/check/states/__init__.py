"""Checks of the state that a user's nodes report about themselves (see `cluster.telemetry.event_types.reported_state`).

An *update* is one JSON object of fields, from a state line (see `lines`) or from `--watch`. `fields` and `log` apply
updates to a `ProgramState`. `tracker` decides what those mean, and turns them into the complete states of `step`.

`raft` checks these with the monitors of the built-in nodes, and with those of `entries` and `quorums`. `custom` runs
the user's own invariants. `advice` notices reports that are wrong in themselves.

`groups` does all this for the output of a test process, in which several nodes report. `runner` follows its tests, and
`sorting` finds the cluster of each line.
"""
