"""Active faults: the table that tracks each fault's owner and deadline, and the fault plan that nodes apply."""

from cluster.faults.plan import FaultPlan, NodeFault

__all__ = ["FaultPlan", "NodeFault"]
