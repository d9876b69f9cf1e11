"""The telemetry of a lab: `events` defines what is reported, and `fold` reduces the events to a `view.ClusterView`.

`control` defines the other messages between processes, `turns` the debugger's trace records, and `report` the JSON
report of a headless run.

Some stored names differ from the terms in the documentation:
- light: the status of a check
- seat: an attached client, such as a dashboard
- reign: a leader term
- group: the cluster membership
- verdict: a failure detector's decision to suspect (convict) or clear a node. In `script`, it is the result of a run.
"""
