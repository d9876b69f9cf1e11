"""The telemetry of a lab: `events` defines what is reported, and `fold` reduces the events to a `view.ClusterView`.

`control` defines the other messages between processes, `turns` the debugger's trace records, and `report` the JSON
report of a headless run.

Some stored names differ from the terms in the documentation:
- light: the status of a check
- seat: an attached client, such as a dashboard
- reign: a leader term
- group: the cluster membership
- verdict: a failure detector's decision to suspect (convict) or clear a node. In `script`, it is the result of a run.

Other terms in this package:
- view: a `ClusterView`, the state of the lab that screens display
- epoch: the start number of a node's process, which increases with every restart
- machine time: the host's monotonic clock. Lab time, in contrast, stops during a freeze and slows in slow motion.
"""
