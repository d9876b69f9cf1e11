"""The telemetry of a lab: `events` defines what is reported, and `fold` reduces the events to a `view.ClusterView`.

`control` defines the other messages between processes, `turns` the debugger's trace records, and `report` the JSON
report of a headless run.
"""
