"""The dependency graph of a transaction history.

The kind of an edge gives the reason:
- ww: B overwrote a value that A wrote.
- wr: B read a value that A wrote.
- rw, also called an anti-dependency: B overwrote a value that A read.
- process: the same client ran A before B.
- realtime: A completed before B began.

A *junction* is an extra node that saves edges. For example, if 100 readers must precede 100 writers, routing them
through one junction takes 200 edges instead of 10,000. A path from one transaction through junctions to another counts
as one dependency, and all its edges have the same kind.

Invariant: no dependency leads from a transaction to itself.
"""

from bisect import bisect_right
from collections.abc import Hashable, Sequence
from typing import Final, NamedTuple

from cluster.check.workloads.result import Basis
from cluster.check.workloads.txn.transactions import Transaction

# Edge kinds. `RW_REALTIME` is an rw dependency that holds only if writes take effect in real-time order.
WW: Final = 0
WR: Final = 1
RW: Final = 2
PROCESS: Final = 3
REALTIME: Final = 4
RW_REALTIME: Final = 5
KIND_NAMES: Final = ("ww", "wr", "rw", "process", "realtime", "rw")
ANTI_DEPENDENCIES: Final = (RW, RW_REALTIME)
# A consistency model may require transactions to follow process order, real-time order or neither (""). This table
# gives the edge kinds to check in each case.
KINDS_BY_ORDER: Final = {
    "": (WW, WR, RW),
    "process": (WW, WR, RW, PROCESS),
    "realtime": (WW, WR, RW, REALTIME, RW_REALTIME),
}


class EdgeLabel(NamedTuple):
    """The key and the two values that a ww, wr or rw edge is based on.

    Attributes:
        earlier: The value that the source transaction wrote or read.
        later: The value that the target transaction wrote or read. None stands for its last write to the key.
        basis: How the order of the two values is known.
        evidence: The transaction that revealed that order.
    """

    key: Hashable
    earlier: Hashable
    later: Hashable = None
    basis: Basis | None = None
    evidence: Transaction | None = None


Edge = tuple[int, int, EdgeLabel | None]  # target, kind, label


class Graph:
    """The edges that leave each node. Transactions are numbered from 0, and junctions get the next numbers."""

    def __init__(self, transactions: Sequence[Transaction]) -> None:
        self.transactions = transactions
        self.edges: list[list[Edge]] = [[] for _ in transactions]

    def add_edge(self, source: int, target: int, kind: int, label: EdgeLabel | None = None) -> None:
        if source != target:
            self.edges[source].append((target, kind, label))

    def remove_edges(self, basis: Basis) -> None:
        for edges in self.edges:
            edges[:] = [(target, kind, label) for target, kind, label in edges if not label or label.basis is not basis]

    def has_dependencies(self) -> bool:
        return any(self.edges[: len(self.transactions)])

    def add_junction(self, targets: Sequence[int], kind: int) -> int:
        """Add a junction with an edge of `kind` to each of `targets`, and return its node number."""
        self.edges.append([(target, kind, None) for target in targets])
        return len(self.edges) - 1

    def add_suffix_junctions(self, targets: Sequence[Transaction], kind: int) -> list[int]:
        """Add one junction per target and return them. Junction `i` leads to all of `targets[i:]`."""
        junctions: list[int] = []
        for target in reversed(targets):
            junctions.append(self.add_junction([target.node, *junctions[-1:]], kind))
        return junctions[::-1]

    def add_anti_dependencies(
        self, readers: Sequence[Transaction], writers: Sequence[Transaction], label: EdgeLabel
    ) -> None:
        """Add rw dependencies from the readers of one value of a key to the writers of later values."""
        if not readers or not writers:
            return
        nodes = dict.fromkeys(writer.node for writer in writers)
        junction = self.add_junction(list(nodes), RW) if len(nodes) > 1 else writers[0].node
        updaters = []
        for reader in dict.fromkeys(readers):
            if reader.node in nodes:
                updaters.append(reader)
            else:
                self.add_edge(reader.node, junction, RW, label)
        if not updaters or len(nodes) == 1:
            return
        # A reader that is also a writer must bypass the junction, which leads back to it. It gets one edge to the
        # writers that did not read the value, one to the updaters after it, and one to the updaters before it.
        for updater in updaters:
            del nodes[updater.node]
        junction = self.add_junction(list(nodes), RW)
        for updater in updaters:
            self.add_edge(updater.node, junction, RW, label)
        for ordered in (updaters, updaters[::-1]):
            for updater, rest in zip(ordered, self.add_suffix_junctions(ordered[1:], RW), strict=False):
                self.add_edge(updater.node, rest, RW, label)

    def add_process_order(self) -> None:
        """Order each acknowledged transaction before the later ones of its process."""
        last_acknowledged: dict[str, int] = {}
        for transaction in self.transactions:
            process = transaction.operation.process
            if transaction.is_committed and process in last_acknowledged:
                self.add_edge(last_acknowledged[process], transaction.node, PROCESS)
            if transaction.operation.outcome == "ok":
                last_acknowledged[process] = transaction.node

    def add_realtime_order(self) -> None:
        """Order each acknowledged transaction before all that began after it completed."""
        committed = [transaction for transaction in self.transactions if transaction.is_committed]
        starts = [transaction.operation.invoked_at for transaction in committed]
        junctions = self.add_suffix_junctions(committed, REALTIME)
        for transaction in committed:
            first_later = bisect_right(starts, transaction.operation.completed_at)
            if first_later < len(junctions):
                self.add_edge(transaction.node, junctions[first_later], REALTIME)
