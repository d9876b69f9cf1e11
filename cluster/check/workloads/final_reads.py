"""Selects the *final reads*: those that must show the converged state of an eventually consistent set or counter.

Any other read may be arbitrarily stale, so it cannot prove that a write was lost.
"""

from collections.abc import Sequence
from typing import NamedTuple

from cluster.check.workloads.history import Operation
from cluster.check.workloads.result import Reason


class FinalReads(NamedTuple):
    """The successful final reads in invocation order.

    `inconclusive_reason` is set if these reads are not enough to pass the check, for example because there are none.
    """

    reads: list[Operation]
    inconclusive_reason: Reason | None


def select_final_reads(reads: Sequence[Operation], writes: Sequence[Operation]) -> FinalReads:
    """Select the final reads among `reads`. A final read must begin after the last write was invoked.

    If some reads are marked as final (`Operation.is_final`), select each node's last successful marked read. Skip that
    read if a later marked read on the same node did not succeed, because the node may have converged in between. If a
    read names no node, its client process takes the place of the node.

    If no read is marked, as in Jepsen's text formats, select only the last successful read. That read must also begin
    after the last write was acknowledged.
    """
    marked = [read for read in reads if read.is_final]
    writes_end = max((write.invoked_at for write in writes), default=0)
    if marked:
        last_attempts = {read.node or read.process: read for read in marked}
        last_successes = {read.node or read.process: read for read in marked if read.outcome == "ok"}
        candidates = [
            read for source, read in last_successes.items() if last_attempts[source].invoked_at < read.completed_at
        ]
        candidates.sort(key=lambda read: read.invoked_at)
    else:
        candidates = [read for read in reads if read.outcome == "ok"][-1:]
        writes_end = max([writes_end, *(write.completed_at for write in writes if write.outcome == "ok")])
    final = [read for read in candidates if read.invoked_at > writes_end]
    if not final:
        return FinalReads(final, Reason.NO_FINAL_READ)
    if all(write.outcome == "fail" for write in writes):
        return FinalReads(final, Reason.NO_WRITE)
    unread_nodes = {read.node for read in marked if read.node} - {read.node for read in final}
    return FinalReads(final, Reason.FINAL_READ_FAILED if unread_nodes else None)
