"""Tracks asynchronous disk writes, and holds back the messages that depend on them.

Each write has a *token*, its sequence number. When the write is durable, the Raft node receives a `Persisted` input
with that token.

Invariants:
- A message is sent only after the state that it reports is durable (figure 2: update storage before responding).
- Writes complete in order, so a token also acknowledges all earlier writes.
- After a log truncation, writes that were already in flight no longer count for the truncated indexes.
"""

from collections import deque

from cluster.core.raft.in_flight import HeldMessage, PendingWrite
from cluster.core.raft.messages import HardState, RaftMessage
from cluster.core.types import Micros, NodeId

# Bounds memory when the disk hangs. Dropping a held message is equivalent to message loss, which Raft tolerates.
HELD_MESSAGES_MAX = 4_096


class WriteTracker:
    """The writes in flight and the messages that wait for them. The log is durable up to `durable_index`."""

    __slots__ = (
        "_durable_token",
        "_hard_state_token",
        "_held",
        "_last_token",
        "durable_index",
        "hard_state_durable",
        "submitted_hard_state",
        "writes",
    )

    def __init__(self, hard: HardState, durable_index: int) -> None:
        self.submitted_hard_state = hard  # the latest term and vote submitted to storage
        self.durable_index = durable_index
        self.hard_state_durable = True  # whether that term and vote are durable
        self._last_token = 0  # the latest write
        self._hard_state_token = 0  # the latest write that includes the term and vote
        self._durable_token = 0  # this write and all earlier ones are durable
        self.writes: deque[PendingWrite] = deque()
        self._held: deque[HeldMessage] = deque(maxlen=HELD_MESSAGES_MAX)

    def submit(self, hard: HardState | None, last_index: int, now: Micros) -> int:
        """Register a write that covers the log up to index `last_index`, and return its token.

        `hard` is the term and vote that the write stores, or None if it stores neither.
        """
        self._last_token += 1
        self.writes.append(PendingWrite(self._last_token, now, last_index))
        if hard is not None:
            self.submitted_hard_state = hard
            self._hard_state_token = self._last_token
            self.hard_state_durable = False
        return self._last_token

    def record_truncation(self, from_index: int) -> None:
        """Record that the log was truncated at `from_index`, so that replacement entries do not count as durable."""
        self.durable_index = min(self.durable_index, from_index - 1)
        for write in self.writes:
            write.last_index = min(write.last_index, from_index - 1)

    def complete(self, token: int) -> list[HeldMessage]:
        """Mark the writes up to `token` as durable, and return the messages that waited for them, oldest first."""
        writes = self.writes
        held = self._held
        while writes and writes[0].token <= token:
            write = writes.popleft()
            self._durable_token = write.token
            if write.last_index > self.durable_index:
                self.durable_index = write.last_index
        self.hard_state_durable = self._hard_state_token <= self._durable_token
        released = [message for message in held if message.token <= token] if held else []
        if len(released) == len(held):
            held.clear()
        elif released:
            self._held = deque((message for message in held if message.token > token), HELD_MESSAGES_MAX)
        return released

    def hold_all(self, messages: list[tuple[NodeId, RaftMessage]]) -> None:
        """Hold `messages` until the current term and vote are durable."""
        self._held.extend([HeldMessage(self._hard_state_token, to, message) for to, message in messages])

    def hold(self, token: int, to: NodeId, message: RaftMessage) -> None:
        """Hold one message for the node `to` until the write `token` is durable."""
        self._held.append(HeldMessage(token, to, message))

    def blocking_write_token(self, index: int) -> int:
        """Return the token of the write after which entry `index`, the term and the vote are all durable.

        Return 0 if they are durable already.
        """
        token = self._hard_state_token if self._hard_state_token > self._durable_token else 0
        if index <= self.durable_index:
            return token
        for write in self.writes:
            if write.last_index >= index:
                return write.token if write.token > token else token
        return self._last_token

    def is_write_pending(self, token: int) -> bool:
        return bool(self.writes) and self.writes[0].token <= token

    def oldest_submission_us(self) -> Micros | None:
        """Return the submission time of the oldest write in flight, or None if there is none."""
        return self.writes[0].submitted_at_us if self.writes else None

    def is_stalled(self, now: Micros, limit_us: Micros) -> bool:
        """Return whether a write has been in flight for at least `limit_us`."""
        return bool(self.writes) and now - self.writes[0].submitted_at_us >= limit_us
