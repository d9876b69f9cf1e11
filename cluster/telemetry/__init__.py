"""The telemetry of a lab: the events that its processes report, and the state that is derived from them.

Main modules:
- `events`: the event types
- `view`: `ClusterView` (the *view*), the state of the lab that screens display
- `fold`: applies an event to a view
- `control`: the messages between processes, other than events
- `turns`: the debugger's trace records
- `script`: evaluates lab scripts, which are files of timed commands
- `report`: the JSON report of a run without a UI

Terms:
- epoch: the start number of a node's process, which increases with every restart
- machine time: the host's monotonic clock
- lab time: a clock that stops while the lab is frozen, and slows down in slow motion
- verdict: a failure detector's decision to suspect (convict) or clear a node
- script verdict: the result of running a script. The `script` package shortens this to "verdict".

Recordings and JSON output use their own names for four concepts:
- light: the status of a check
- seat: an attached client, such as a dashboard
- reign: a leader term
- group: the cluster membership
"""
