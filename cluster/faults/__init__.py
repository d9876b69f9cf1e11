"""Active faults: the fault plan that nodes apply, and the leases that give each fault an owner and a deadline."""

from cluster.faults.plan import FaultPlan, NodeFault, decide

__all__ = ["FaultPlan", "NodeFault", "decide"]
