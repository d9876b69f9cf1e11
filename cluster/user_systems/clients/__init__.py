"""The clients that run a workload against any target, and record its history. Does no I/O.

The *final reads* run after the workload has stopped, so that the checker sees the state that the nodes converge to.
"""
