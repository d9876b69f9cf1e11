"""Checkers for the client histories of the Maelstrom workloads, except lin-kv, which `linearizability` checks.

- `history` pairs invocations and completions into operations, and documents the values of each workload.
- `registry` selects a checker by workload name and runs it.
- `result` defines results and *anomalies* (proven violations), and `report` formats them as text and JSON.

Invariant: every checker is sound. It reports an anomaly only if the history is invalid whether or not the operations
with an unknown outcome took effect. It returns `unknown` if it cannot decide.
"""
