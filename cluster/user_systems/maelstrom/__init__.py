"""The engine for message nodes: their network, their handshake and Maelstrom's services. Does no I/O.

`engine.Engine` combines the parts. `cluster.user_systems.router` runs it against the pipes of real processes, and
`cluster.user_systems.sim.messages` runs it in virtual time.
"""
