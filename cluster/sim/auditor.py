"""The final client of a simulated run, which reads the data back and checks that no acknowledged write was lost.

Slots that a script or the debugger has written are not checked, because they no longer have a single writer.

The auditor reads the hot keys so that their histories end with a read. The linearizability checker can then detect the
loss of a final write, which no other client would observe.
"""

from cluster.check.acked_writes import check_acked_writes
from cluster.check.violation import Violation
from cluster.core.kv.ops import Get, Operation, Reply, Scan
from cluster.core.policy import ClientPolicy
from cluster.core.types import MS
from cluster.sim.workload.clients import SLOTS_PER_CLIENT, Client
from cluster.sim.world import World
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import AckedWritesVerified
from cluster.telemetry.history.history_line import SINGLE_WRITER_KEY_PREFIX
from cluster.text.phrases import format_count

CHECK_NAME = "acked"  # the name under which a loss is reported; a live lab uses the same name
# The final scan requests the slots of at least this many clients. Do not change it: a saved run is verified by a hash
# of all node inputs, which includes this request.
_SCAN_CLIENTS_MIN = 64


class Auditor(Client):
    """Reads the most recent hot keys, then scans all slots. Each read is repeated until it succeeds.

    Once `finished` is true, `violation` describes the lost writes, or is None if there are none.
    """

    def __init__(self, world: World) -> None:
        super().__init__(world, 0, 10 * MS)
        self._remaining_reads: list[Operation] = [
            *(Get(key) for key in world.checker.recent_keys),
            Scan(SINGLE_WRITER_KEY_PREFIX, SLOTS_PER_CLIENT * max(_SCAN_CLIENTS_MIN, len(world.clients))),
        ]
        self._acked_before_read: dict[str, int] = {}
        self.violation: Violation | None = None
        self.finished = False

    def _retry_policy(self) -> ClientPolicy:
        """Return the default retry policy. Reads are safe to repeat, so the store need not deduplicate them."""
        return self._world.policy.client

    @property
    def pending_description(self) -> str:
        """The read that is still unanswered, as text for a failure report, or "" if all have succeeded."""
        return f"no node had responded to {self._remaining_reads[0]}" if self._remaining_reads else ""

    def _choose_operation(self) -> Operation:
        """Return the next read, and remember the writes that have been acknowledged so far.

        The read must see those writes. It need not see a write that is acknowledged after this call.
        """
        self._acked_before_read = {
            slot: number for client in self._world.clients for slot, number in client.acked_slots.items()
        }
        return self._remaining_reads[0]

    def on_finished(self, operation: Operation, reply: Reply) -> None:
        if reply.outcome == "ok":
            if isinstance(operation, Scan):
                self._check_slots(operation, reply)
            self._remaining_reads.pop(0)
        self.finished = not self._remaining_reads
        if not self.finished:
            super().on_finished(operation, reply)

    def _check_slots(self, scan: Scan, reply: Reply) -> None:
        """Compare the scanned slots with the acknowledged writes, emit the counts, and record a loss in `violation`."""
        world = self._world
        acked = {slot: number for slot, number in self._acked_before_read.items() if slot not in world.user_keys}
        if len(reply.items) == scan.limit:
            # A user's keys with the slot prefix can push slots out of the scan.
            last_key = reply.items[-1][0]
            acked = {slot: number for slot, number in acked.items() if slot <= last_key}
        count = check_acked_writes(acked, {slot: int(value) for slot, value in reply.items if slot in acked})
        world.checker.check_event(AckedWritesVerified(world.now, count.acked_slots, count.lost_slots, count.examples))
        if count.first_lost is None:
            return
        key, acknowledged, present = count.first_lost
        values = (str(acknowledged), None if present is None else str(present))
        self.violation = Violation(
            CHECK_NAME,
            world.now,
            f"{format_count(count.lost_slots, 'acknowledged write')} lost: {count.examples[0]}",
            witness=count.examples,
            key=key,
            detail=ViolationDetail(key=key, values=values, lost=count.lost_slots),
        )
