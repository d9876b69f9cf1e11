"""The pure core of `faultline own`: the Maelstrom protocol, its network, services, clients and workloads.

`engine.Engine` combines the parts. `cluster.external.router` runs it against the pipes of real processes.

The *final reads* run after the workload has stopped, so that the checker sees the state that the nodes converge to.
"""
