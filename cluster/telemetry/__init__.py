"""The telemetry of a lab: the events that its processes report, and the state that is derived from them.

Main modules:
- `events`: the union of the types of *event* in `event_types`, each a fact that a process of the lab reports
- `view`: `ClusterView` (the *view*), the state of the lab that screens display; `queries` derives more from it
- `fold`: applies an event to a view, through the `reducers`
- `impact`: the harm to the clients during each fault, as part of the view
- `run_story`: each action with its effects, as part of the view
- `control`: the messages between the supervisor and the other processes
- `specs`: the startup configuration of those processes
- `tracing`: the debugger's trace, which records how each node handled each input
- `verdict`: the result of any run or sweep, around which `cluster.reports` builds a report

There are two clocks. *Machine time* is the host's monotonic clock. *Lab time* stops while the lab is frozen, and slows
down in slow motion. Its speed is the *pace*, where 1 is real time.

A recording is divided into *chapters*. Each is a cause and its consequences, such as "n1 is killed; n2 becomes leader".

A *freeze* stops all nodes so that the user can inspect them. Unlike a `pause`, it is not a fault.
"""
