"""Queues a Raft leader's linearizable reads until it has confirmed that it is still the leader (thesis §6.4).

A leader that was deposed without noticing would return stale data. The ReadIndex protocol prevents this without
appending a log entry:
1. A read arrives and waits. It is identified by a number, its *context*.
2. The leader sends a broadcast, numbered by `seq`. The waiting reads form one *round*, and the current commit index
   becomes their *read index*.
3. A quorum acknowledges the broadcast. The round's reads may be served once their read index is applied.

Invariants:
- No read is confirmed before the leader has committed an entry of its term. Until then, its commit index may be stale.
- A context is never reused. In etcd, reused contexts caused stale reads.
"""

from collections import deque

from cluster.core.raft.in_flight import ReadRound
from cluster.core.raft.ready import ReadReady, ReadRejected


class ReadIndexQueue:
    """A leader's pending reads: those `waiting` for the next broadcast, and rounds that await a quorum."""

    __slots__ = ("_rounds", "waiting")

    def __init__(self) -> None:
        self.waiting: list[int] = []
        self._rounds: deque[ReadRound] = deque()

    def __len__(self) -> int:
        return len(self.waiting) + sum(len(read_round.contexts) for read_round in self._rounds)

    @property
    def has_open_round(self) -> bool:
        """Whether a round is waiting for a quorum."""
        return bool(self._rounds)

    def add(self, context: int) -> None:
        self.waiting.append(context)

    def wants_broadcast(self) -> bool:
        """Return whether to broadcast now: reads are waiting, and no earlier round still awaits a quorum."""
        return bool(self.waiting) and not self._rounds

    def begin_round(self, seq: int, commit: int) -> None:
        """Assign all waiting reads to broadcast `seq`, with `commit` as their read index."""
        if self.waiting:
            assert not self._rounds or self._rounds[-1].seq < seq, "rounds are in the order of their broadcasts"
            self._rounds.append(ReadRound(seq, commit, tuple(self.waiting)))
            self.waiting = []

    def confirm(self, seq: int) -> list[ReadReady | ReadRejected]:
        """Release the reads of all rounds up to broadcast `seq`, which a quorum has acknowledged."""
        ready: list[ReadReady | ReadRejected] = []
        while self._rounds and self._rounds[0].seq <= seq:
            read_round = self._rounds.popleft()
            ready.extend(ReadReady(context, read_round.index) for context in read_round.contexts)
        return ready

    def requeue(self) -> None:
        """Return the reads of all unconfirmed rounds to `waiting`.

        A leader calls this after its process was paused, because it must confirm its leadership with a new broadcast.
        """
        self.waiting = [context for read_round in self._rounds for context in read_round.contexts] + self.waiting
        self._rounds.clear()

    def reject_all(self, reason: str) -> list[ReadReady | ReadRejected]:
        """Reject all pending reads. Called when the leader steps down."""
        self.requeue()
        rejected: list[ReadReady | ReadRejected] = [ReadRejected(context, reason) for context in self.waiting]
        self.waiting = []
        return rejected
