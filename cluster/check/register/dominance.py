"""Prunes redundant configurations from the linearizability check of a register.

Configuration A *dominates* B if A allows every continuation of the history that B allows, which makes B redundant.

For example, suppose that A and B hold the same value, but only B has linearized a write with an unknown outcome. A
dominates B, because A can still linearize that write, or never do so.
"""

from cluster.check.register.configuration import Configuration, Value
from cluster.check.register.register_operations import PendingOperations


class DominanceFilter:
    """Rejects each configuration that an earlier one dominates.

    Args:
        remembered_max: How many accepted configurations to remember for each register value.

    Attributes:
        comparisons: An upper bound on the comparisons made so far.
    """

    __slots__ = ("_conditions", "_pending", "_remembered_max", "comparisons")

    def __init__(self, pending: PendingOperations, remembered_max: int) -> None:
        self._pending = pending
        self._remembered_max = remembered_max
        # Per value and accepted configuration, three masks that describe the configurations that it dominates.
        self._conditions: dict[Value, list[tuple[int, int, int]]] = {}
        self.comparisons = 0

    def accept(self, config: Configuration) -> bool:
        """Return False if `config` is dominated. Otherwise return True, and remember it if there is room."""
        value, linearized, backdatable = config
        conditions = self._conditions.setdefault(value, [])
        self.comparisons += 1 + len(conditions)
        unlinearized = ~linearized
        for required, forbidden, forbidden_backdatable in conditions:  # `any` with a generator is 10 % slower
            if not (required & unlinearized or forbidden & linearized or forbidden_backdatable & backdatable):
                return False
        if len(conditions) < self._remembered_max:
            pending = self._pending
            reads = pending.reads
            # This configuration can skip an indeterminate operation, and can backdate a write later.
            optional = (pending.indeterminate | (backdatable & pending.writes)) & ~reads
            required = linearized & ~reads
            forbidden = ~(linearized | optional)
            forbidden_backdatable = ~(backdatable | (linearized & reads))
            conditions.append((required, forbidden, forbidden_backdatable))
        return True
