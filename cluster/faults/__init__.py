"""Active faults: the table that tracks each fault's owner and deadline, and the fault plan that nodes apply.

The *fault plan* is the versioned combination of all active link, clock and disk faults.
"""

from cluster.faults.plan import FaultPlan, NodeFault

__all__ = ["FaultPlan", "NodeFault"]
