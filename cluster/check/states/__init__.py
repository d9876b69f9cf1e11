"""Checks of the state that a user's nodes report about themselves (see `cluster.telemetry.reported_state`).

An *update* is one JSON object of fields. `fields` and `log` apply updates to a `ProgramState`, which is immutable.
`raft` feeds the documented fields to the monitors of the built-in nodes, and `custom` runs the user's own invariants.

A state is *settled* if its node is not in the middle of a change, as it is while one of its threads is stalled.
"""
