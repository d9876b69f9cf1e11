"""The lin-kv workload for real servers, extended so that lost writes can be counted.

The base workload, `LinKv`, overwrites a few keys many times per second, so it detects a lost write only if a read comes
before the next write. This workload also writes *slots*: keys that are written once, and read back by the final reads.
A slot that none of them returns is read again for a few seconds, because its write may only be late.
"""

import math
from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Any, Final

from cluster.core.types import MS, Micros, NodeId, Rng
from cluster.telemetry.history.history_line import LOST_AFTER_US, SINGLE_WRITER_KEY_PREFIX
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.message import Body
from cluster.user_systems.protocol.outbox import Clock
from cluster.user_systems.workloads.base import Client, Operation, take_field
from cluster.user_systems.workloads.lin_kv import LinKv, build_read, build_write

SLOTS_MAX: Final = 200_000  # bounds the memory; a run needs over five hours to write so many
RECENT_SLOTS: Final = 2_000  # every round of final reads covers these, but a server is asked only once for an older one
# An operation is a slot write with this probability, but there is at most one slot write per `_SLOT_INTERVAL_US`.
_SLOT_WRITE_RATIO = 0.3
_SLOT_INTERVAL_US: Micros = 100 * MS


class DurableKv(LinKv):
    def __init__(self, options: UserNodeOptions, nodes: Sequence[NodeId], rng: Rng, clock: Clock) -> None:
        super().__init__(options, nodes, rng)
        self._clock = clock
        self._slots_written = 0
        self._slot_due_us: Micros = 0
        self._acknowledged: deque[str] = deque(maxlen=SLOTS_MAX)
        self._returned: set[str] = set()
        self._answered: defaultdict[NodeId, set[str]] = defaultdict(set)
        self._reread_us: Micros | None = None
        self.may_reread = True

    @property
    def final_batches(self) -> int:
        return max(1, math.ceil(len(self._acknowledged) / RECENT_SLOTS))

    @property
    def is_slot_due(self) -> bool:
        return self._clock.lab_us >= self._slot_due_us

    def next_operation(self, client: Client, *, skips_slot: bool = False) -> Operation:
        if skips_slot or not self.is_slot_due or self._rng.random() >= _SLOT_WRITE_RATIO:
            return super().next_operation(client)
        self._slot_due_us = self._clock.lab_us + _SLOT_INTERVAL_US
        self._slots_written += 1
        return build_write(f"{SINGLE_WRITER_KEY_PREFIX}{self._slots_written}", self._slots_written)

    def complete(self, client: Client, operation: Operation, response: Body) -> Any:
        if not operation.key.startswith(SINGLE_WRITER_KEY_PREFIX):
            return super().complete(client, operation, response)
        if operation.is_read:
            value = take_field(response, "value")
            self._answered[client.node].add(operation.key)
            if operation.key == f"{SINGLE_WRITER_KEY_PREFIX}{value}":
                self._returned.add(operation.key)
            return (value,)
        self._acknowledged.append(operation.key)
        return operation.value

    def final_operations(self, client: Client) -> Iterator[Operation]:
        slots = [key for key in self._acknowledged if self._reread_us is None or key not in self._returned]
        if self._reread_us is None:
            unread = [key for key in slots[:-RECENT_SLOTS] if key not in self._answered[client.node]]
            slots = slots[-RECENT_SLOTS:] + unread
        elif self._clock.lab_us < self._reread_us:
            # Thousands can be missing. Until the last round, the newest is enough to show how late they are.
            return map(build_read, slots[-1:])
        else:
            self.may_reread = False
        return chain(super().final_operations(client), map(build_read, slots))

    def has_converged(self, nodes: Sequence[NodeId]) -> bool:
        if not self.may_reread or self._returned.issuperset(self._acknowledged):
            return True
        self._reread_us = self._reread_us or self._clock.lab_us + LOST_AFTER_US
        return False
