"""The server side of client sessions, which deduplicate retried writes (Ongaro's Raft thesis, §6.3).

A client opens a session and gives each write a *sequence number*, which it reuses when it retries the write. Each write
also acknowledges the replies that the client has received. The module `retries` implements the client side.

The parameters `index` and `now_us` are the index and the leader's timestamp of the log entry that is being applied.

Invariants:
- Only the first log entry with a given (session, sequence number) is executed. Duplicates get its cached reply.
- A reply is cached until the client acknowledges it.
- A write in an expired session gets the outcome "unknown". "fail" would promise that it had no effect, but it may be a
  retry of an executed write.
- Sessions end deterministically, from the log alone: they are closed, time out on the leader's clock, or are evicted
  (least recently used first) when a limit is reached.
"""

from collections.abc import Callable

import msgspec

from cluster.core.kv.ops import NO_SESSION, InSession, Page, Reply, TxnResponse, Write
from cluster.core.types import SECOND, Micros

SESSIONS_MAX = 1_024
# An idle client sends a keep-alive (`KeepSession`) well within this time.
SESSION_TTL_US: Micros = 60 * SECOND
# Limit on the total size of cached replies. Beyond it, whole sessions are evicted. Dropping single replies instead
# would break the deduplication of retries.
REPLY_CACHE_CHARS_MAX = 8 * 1024 * 1024
_REPLY_OVERHEAD_CHARS = 200  # estimated overhead per reply


class Session(msgspec.Struct):
    """One client session.

    Attributes:
        last_active_us: The time of its last activity.
        last_active_index: The log index of its last activity.
        first_pending: The lowest sequence number whose reply the client may still need.
        replies: The cached replies from `first_pending` on, by sequence number.
        chars: The estimated size of `replies`.
    """

    last_active_us: Micros
    last_active_index: int
    first_pending: int = 1
    replies: dict[int, Reply] = msgspec.field(default_factory=dict)
    chars: int = 0


class Sessions:
    """All sessions, by id. A session's id is the index of the log entry that opened it."""

    __slots__ = ("_chars", "_sessions")

    def __init__(self) -> None:
        self._sessions: dict[int, Session] = {}
        self._chars = 0

    def __len__(self) -> int:
        return len(self._sessions)

    def items(self) -> list[tuple[int, Session]]:
        """Return all sessions, sorted by id."""
        return sorted(self._sessions.items())

    def add(self, session_id: int, session: Session) -> None:
        """Add a session, evicting the least recently used one if the limit is reached."""
        while len(self._sessions) >= SESSIONS_MAX:
            self.remove(self._least_recently_used())
        self._sessions[session_id] = session
        self._chars += session.chars

    def touch(self, session_id: int, now_us: Micros, index: int) -> Session | None:
        """Record activity in a session and return it, or return None if it does not exist."""
        session = self._sessions.get(session_id)
        if session is not None:
            session.last_active_us = now_us
            session.last_active_index = index
        return session

    def remove(self, session_id: int) -> bool:
        """Remove a session, and return whether it existed."""
        session = self._sessions.pop(session_id, None)
        if session is not None:
            self._chars -= session.chars
        return session is not None

    def expire(self, now_us: Micros) -> None:
        expired = [
            session_id
            for session_id, session in self._sessions.items()
            if session.last_active_us + SESSION_TTL_US <= now_us
        ]
        for session_id in expired:
            self.remove(session_id)

    def next_expiry_us(self) -> Micros | None:
        """Return the time at which the next session expires if it stays idle."""
        return min((session.last_active_us + SESSION_TTL_US for session in self._sessions.values()), default=None)

    def execute_once(self, request: InSession, now_us: Micros, index: int, perform: Callable[[Write], Reply]) -> Reply:
        """Execute a write through `perform`, or return its cached reply if it is a duplicate."""
        session = self.touch(request.session, now_us, index)
        if session is None:
            return Reply("unknown", error=NO_SESSION)
        self._drop_acknowledged(session, request.first_pending)
        if request.sequence < session.first_pending:
            return Reply("unknown", error="the client has said that it has this answer")
        if (cached := session.replies.get(request.sequence)) is not None:
            return cached
        reply = perform(request.write)
        self._cache_reply(session, request.sequence, reply)
        return reply

    def _drop_acknowledged(self, session: Session, first_pending: int) -> None:
        if first_pending > session.first_pending:
            session.first_pending = first_pending
            for sequence in [sequence for sequence in session.replies if sequence < first_pending]:
                self._add_reply_chars(session, -reply_chars(session.replies.pop(sequence)))

    def _cache_reply(self, session: Session, sequence: int, reply: Reply) -> None:
        session.replies[sequence] = reply
        self._add_reply_chars(session, reply_chars(reply))
        while self._chars > REPLY_CACHE_CHARS_MAX:
            self.remove(self._least_recently_used())

    def _add_reply_chars(self, session: Session, chars: int) -> None:
        session.chars += chars
        self._chars += chars

    def _least_recently_used(self) -> int:
        return min(self._sessions, key=lambda session_id: self._sessions[session_id].last_active_index)


def reply_chars(reply: Reply) -> int:
    """Estimate the size of a cached reply in characters."""
    chars = _REPLY_OVERHEAD_CHARS + len(reply.value or "") + len(reply.error)
    if isinstance(reply.body, TxnResponse):
        chars += sum(map(reply_chars, reply.body.replies))
    elif isinstance(reply.body, Page):
        chars += sum(_REPLY_OVERHEAD_CHARS + len(item.key) + len(item.value) for item in reply.body.items)
    return chars
