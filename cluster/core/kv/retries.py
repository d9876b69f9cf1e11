"""The client side of sessions, which make write retries safe (§6.3 of Ongaro's Raft thesis).

A client opens a *session* and gives each write a sequence number. The store caches its reply under that number, and
answers a retry from the cache instead of applying the write again. The module `sessions` is the server side.

Invariants:
- A write keeps its sequence number across retries, and no other write in the session has that number.
- The client lets the store drop a cached reply only after it has learned the write's outcome or has given up.

With the injected bug `retry_without_session`, writes are sent without sequence numbers, so the store cannot tell a
retry from a new write. If only the first reply was lost, the write is applied twice: a counter is incremented twice, or
a value that another client has overwritten reappears.
"""

import msgspec

from cluster.core.kv.ops import InSession, OpenSession, Reply, SessionOpened, Write
from cluster.core.policy import ClientPolicy

# With `retry_without_session`, a write is allowed this many attempts even if the client's policy allows fewer.
_SESSIONLESS_ATTEMPTS = 4


class NumberedWrite(msgspec.Struct, frozen=True):
    """A write with its session id (0 for no session) and sequence number."""

    session: int
    number: int
    write: Write


class RetrySession:
    """One client's session and outstanding writes. It performs no I/O.

    While `needs_session` is true, send `open_session_request()` and pass the reply to `handle_open_reply`. For each
    write, call `begin`, send `build_request` once per attempt, and call `finish`.
    """

    def __init__(self, policy: ClientPolicy) -> None:
        self.session = 0  # 0 if no session is open
        self.without_session = policy.retry_without_session
        self.attempts = max(_SESSIONLESS_ATTEMPTS, policy.attempts) if self.without_session else policy.attempts
        self._next_sequence = 1
        self._outstanding: dict[int, NumberedWrite] = {}  # the current session's writes, by sequence number

    @property
    def needs_session(self) -> bool:
        return self.attempts > 1 and not self.without_session and not self.session

    def open_session_request(self) -> OpenSession:
        return OpenSession()

    def handle_open_reply(self, reply: Reply) -> bool:
        """Process the reply to `open_session_request`, and return whether a session is open."""
        if reply.outcome == "ok" and isinstance(reply.body, SessionOpened):
            self.session = reply.body.session
            self._next_sequence = 1
            self._outstanding.clear()
        return bool(self.session)

    def mark_expired(self, numbered: NumberedWrite) -> None:
        """Record that this write's session has expired, so that the next write opens a new one."""
        if numbered.session == self.session:
            self.session = 0

    def begin(self, write: Write) -> NumberedWrite:
        """Assign the next sequence number to a new write."""
        numbered = NumberedWrite(self.session, self._next_sequence, write)
        self._next_sequence += 1
        self._outstanding[numbered.number] = numbered
        return numbered

    def build_request(self, numbered: NumberedWrite) -> Write | InSession:
        """Return the request to send for any attempt of this write."""
        if not numbered.session:
            return numbered.write
        first_pending = min(self._outstanding) if numbered.session == self.session else numbered.number
        return InSession(numbered.session, numbered.number, min(first_pending, numbered.number), numbered.write)

    def finish(self, numbered: NumberedWrite) -> None:
        """Mark a write as finished, because its outcome is known or the client has given up."""
        if self._outstanding.get(numbered.number) is numbered:
            del self._outstanding[numbered.number]
