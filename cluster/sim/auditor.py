"""The final client of a simulated run, which reads the data back and counts the acknowledged writes that were lost.

The workload writes two kinds of keys: *hot keys*, which all clients share, and *slots*, each with a single writer and
an increasing value. A write was lost if a slot holds less than its last acknowledged value. The count is only
reported, and covers the slots of 64 clients; a run fails on the commit durability and linearizability checks instead.

The hot keys are read so that their histories end with a read. The linearizability checker can then detect the loss of a
final write, which no other client would observe.
"""

from __future__ import annotations

from cluster.check.acked_writes import count_acked
from cluster.core.kv.ops import Get, Operation, Reply, Scan
from cluster.core.policy import ClientPolicy
from cluster.core.types import MS
from cluster.sim.clients import SLOTS, Client
from cluster.sim.world import World
from cluster.telemetry.control import SLOT_PREFIX
from cluster.telemetry.events import AckedCounted


class Auditor(Client):
    """Reads the most recent hot keys, then scans all slots. Each read is repeated until it succeeds."""

    def __init__(self, world: World) -> None:
        super().__init__(world, 0, 10 * MS)
        self._remaining_reads: list[Operation] = [
            *(Get(key) for key in world.checker.recent_keys),
            Scan(SLOT_PREFIX, SLOTS * 64),  # the scan limit: the slots of 64 clients
        ]
        self.finished = False

    def _retry_policy(self) -> ClientPolicy:
        """Use the default policy: reads are safe to repeat, so no session is needed."""
        return self._world.policy.client

    @property
    def pending_description(self) -> str:
        """The read that is still unanswered, as text for a failure report, or "" if all have succeeded."""
        return f"no node had responded to {self._remaining_reads[0]}" if self._remaining_reads else ""

    def _choose(self) -> Operation:
        return self._remaining_reads[0]

    def on_finished(self, operation: Operation, reply: Reply) -> None:
        if reply.outcome == "ok":
            if isinstance(operation, Scan):
                self._count_acknowledged(reply)
            self._remaining_reads.pop(0)
        self.finished = not self._remaining_reads
        if not self.finished:
            super().on_finished(operation, reply)

    def _count_acknowledged(self, reply: Reply) -> None:
        """Compare the scanned slots with the acknowledged writes, and emit the counts as an event."""
        acked = {slot: number for client in self._world.clients for slot, number in client.acked_slots.items()}
        count = count_acked(acked, {slot: int(value) for slot, value in reply.items})
        self._world.checker.check_event(AckedCounted(self._world.now, count.acked, count.lost, count.examples))
