"""The telemetry of a lab: `events` defines what is reported, and `fold` reduces the events to a `view.ClusterView`.

`control` defines the other messages between processes, `turns` the debugger's trace records, and `report` the JSON
report of a headless run.

Some stored names differ from the terms in the documentation: a *light* is a check status, a *seat* an attached client,
a *reign* a leader term, a *group* the cluster membership, and a *turn* one input handled by one node. A *verdict* is a
failure detector's decision to suspect (convict) or clear a node.
"""
