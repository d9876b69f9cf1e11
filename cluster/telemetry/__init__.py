"""The telemetry of a lab: the events that its processes report, and the state that is derived from them.

Main modules:
- `events`: the event types
- `view`: `ClusterView` (the *view*), the state of the lab that screens display
- `fold`: the reducer that applies an event to a view
- `control`: the messages between the supervisor and the other processes
- `specs`: the startup configuration of those processes
- `turns`: the debugger's trace, which records how each node handled each input
- `script`: evaluates lab scripts, which are files of timed commands
- `report`: the JSON report of a run without a UI

There are two clocks. *Machine time* is the host's monotonic clock. *Lab time* stops while the lab is frozen, and slows
down in slow motion.
"""
