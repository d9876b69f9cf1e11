"""Errors that prevent a node from starting. Each message is a single line for the operator."""

from cluster.core.errors import FaultlineError


class StorageFailed(FaultlineError):
    """The data directory or its device cannot be used."""


class PortUnavailable(FaultlineError):
    """The node cannot bind its port."""


class SupervisorUnreachable(FaultlineError):
    """The supervisor's control socket or shared lab clock file cannot be opened."""
