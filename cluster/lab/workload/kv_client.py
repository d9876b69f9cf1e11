"""A client for the replicated key-value store, with safe retries, renewable leases and watches that survive a failover.

A write that times out may still have been applied, so simply sending it again could apply it twice. The client
therefore retries writes within a *session*, which lets the store recognize a duplicate.

The outcome of a write is "ok" if it was applied, "fail" if it certainly was not, and otherwise "unknown". For example,
if the first attempt times out and a node rejects the retry, the outcome is "unknown".
"""

import asyncio
from collections.abc import AsyncIterator, Callable

from cluster.clock.monotonic import now_us
from cluster.core.kv.ops import (
    NO_SESSION,
    Changes,
    Get,
    Grant,
    KeepAlive,
    KeyValue,
    LeaseInfo,
    Operation,
    Reply,
    Revoke,
    Watch,
    Write,
)
from cluster.core.kv.retries import RetrySession
from cluster.core.policy import ClientPolicy
from cluster.core.types import MS, Micros, NodeId
from cluster.lab.workload.lab_loop import loop_time_us
from cluster.lab.workload.router import Router

# The delay before retrying a request or resuming a watch.
_RETRY_DELAY_US: Micros = 50 * MS
_SHORTEST_ATTEMPT_US: Micros = 50 * MS


class WatchEnded(Exception):
    """The watch cannot continue. The message gives the reason, such as compaction or a slow consumer."""


class LeaseLost(Exception):
    """A lease could not be granted or renewed. The message gives the reason."""


class KeyValueClient:
    """A client of the store. All of its writes, even concurrent ones, share one session.

    Args:
        router: Sends each attempt to the cluster's leader.
        policy: The retry settings. If `policy.attempts` is 1, the client opens no session.
        timeout_us: The default timeout of a request.
        resends: Whether to retry after an attempt whose outcome is unknown. Rejected attempts are retried either way.
    """

    def __init__(
        self,
        router: Router,
        policy: ClientPolicy = ClientPolicy(),
        timeout_us: Micros = 1_000 * MS,
        *,
        resends: bool = True,
    ) -> None:
        self._router = router
        self._timeout_us = timeout_us
        self._resends = resends
        self._retries = RetrySession(policy)
        self._session_lock = asyncio.Lock()

    async def request(self, operation: Operation) -> Reply:
        """Send an operation to the leader, without retries."""
        reply, _ = await self._router.request(operation, self._timeout_us)
        return reply

    async def read(self, read: Get, within_us: Micros) -> tuple[Reply, NodeId]:
        """Retry a read for up to `within_us`. Return the reply and the last node tried."""
        reply, node = await self._retry_until_response(lambda: read, loop_time_us() + within_us, attempts=0)
        # A read has no effect, so one without a response is a definite failure.
        return (reply if reply.outcome == "ok" else Reply("fail", error=reply.error, leader=reply.leader)), node

    # ---- writes -------------------------------------------------------------------------------------------------

    async def write(self, write: Write, within_us: Micros = 0) -> tuple[Reply, NodeId]:
        """Send a write and return the reply and the last node tried.

        By default, make up to `policy.attempts` attempts within the client's timeout. If `within_us` is given, retry
        for that long instead. Do not pass `within_us` if `policy.attempts` is 1: without a session, a retried write may
        be applied twice.
        """
        attempts = 0 if within_us else self._retries.attempts
        if attempts == 1:
            return await self._router.request(write, self._timeout_us)
        deadline_us = loop_time_us() + (within_us or self._timeout_us)
        reply, node = await self._write_in_session(write, deadline_us, attempts)
        if (reply.outcome, reply.error) == ("fail", NO_SESSION):
            # The old session expired while idle.
            reply, node = await self._write_in_session(write, deadline_us, attempts)
        return reply, node

    async def _write_in_session(self, write: Write, deadline_us: Micros, attempts: int) -> tuple[Reply, NodeId]:
        async with self._session_lock:
            if self._retries.needs_session:
                reply, node = await self._retry_until_response(
                    self._retries.open_session_request, deadline_us, min(attempts, 1)
                )
                if not self._retries.handle_open_reply(reply):
                    # The write itself was never sent.
                    return Reply("fail", error=reply.error, leader=reply.leader), node
        pending = self._retries.begin(write)
        try:
            reply, node = await self._retry_until_response(
                lambda: self._retries.build_request(pending), deadline_us, attempts
            )
        finally:
            self._retries.finish(pending)
        if reply.error == NO_SESSION:
            self._retries.mark_expired(pending)
        return reply, node

    async def _retry_until_response(
        self, build_request: Callable[[], Operation], deadline_us: Micros, attempts: int
    ) -> tuple[Reply, NodeId]:
        """Retry until the store responds or `deadline_us` passes, at most `attempts` times (0 for no limit)."""
        attempt = 0
        may_have_applied = False
        while True:
            attempt = attempt + 1
            left_us = deadline_us - loop_time_us()
            attempt_timeout_us = left_us // (attempts - attempt + 1) if attempts else min(left_us, self._timeout_us)
            if not self._resends:
                attempt_timeout_us = left_us
            reply, node = await self._router.request(build_request(), max(_SHORTEST_ATTEMPT_US, attempt_timeout_us))
            if reply.error == NO_SESSION:
                # The failure is definite only if no earlier attempt may have been applied.
                return (reply if may_have_applied else Reply("fail", error=NO_SESSION)), node
            if reply.outcome == "ok" or self._is_final(reply):
                return reply, node
            may_have_applied = may_have_applied or reply.outcome == "unknown"
            is_last = attempt == attempts or (may_have_applied and not self._resends)
            if is_last or loop_time_us() + _RETRY_DELAY_US >= deadline_us:
                return (Reply("unknown", error=reply.error, leader=reply.leader) if may_have_applied else reply), node
            await asyncio.sleep(_RETRY_DELAY_US / 1e6)

    def _is_final(self, reply: Reply) -> bool:
        """Return whether `reply` is a failure of the whole request, as opposed to a rejection of only this attempt."""
        # A failure from the store, which has a revision, is final. A node's rejection applies only to one attempt. A
        # client with the injected bug of retrying without a session treats every failure as final.
        return reply.outcome == "fail" and (reply.revision > 0 or self._retries.without_session)

    # ---- leases -------------------------------------------------------------------------------------------------

    async def grant(self, ttl_us: Micros) -> Lease:
        """Acquire a lease, which `Lease.keep_alive` renews. Raise `LeaseLost` if it is not granted."""
        sent_us = now_us()
        reply = await self.request(Grant(ttl_us))
        if not isinstance(reply.body, LeaseInfo):
            raise LeaseLost(reply.error or reply.outcome)
        return Lease(self, reply.body.lease, ttl_us, sent_us + ttl_us)

    # ---- watches ------------------------------------------------------------------------------------------------

    async def watch(self, first: str, end: str | None, revision: int = 0) -> AsyncIterator[KeyValue]:
        """Yield each change to the key range from `first` to `end`, once and in order. Reconnect as needed.

        Start at the store revision `revision`, or with the next change if it is 0. Raise `WatchEnded` if a node rejects
        or cancels the watch, for example after a compaction.
        """
        # The keys already yielded for `revision`, because a batch may end within a revision.
        yielded_keys: set[str] = set()
        while True:
            stream = await self._router.watch(Watch(first, end, revision), self._timeout_us)
            try:
                async for reply in stream:
                    assert isinstance(reply.body, Changes)
                    revision = revision or reply.revision + 1
                    for change in reply.body.changes:
                        if change.mod_revision != revision:
                            revision = change.mod_revision
                            yielded_keys = set()
                        if change.key not in yielded_keys:
                            yielded_keys.add(change.key)
                            yield change
            finally:
                stream.close()
            if stream.end is None or stream.end.outcome != "unknown":
                raise WatchEnded("closed" if stream.end is None else stream.end.error)
            await asyncio.sleep(_RETRY_DELAY_US / 1e6)


class Lease:
    """A granted lease, and the deadline until which its holder may rely on it.

    The TTL counts from when the last renewal was sent, so this deadline passes before the store expires the lease.
    """

    def __init__(self, client: KeyValueClient, lease: int, ttl_us: Micros, valid_until_us: Micros) -> None:
        self.id = lease
        self._client = client
        self._ttl_us = ttl_us
        self._valid_until_us = valid_until_us

    @property
    def remaining_us(self) -> Micros:
        """The remaining time for which the lease is valid without a renewal."""
        return max(0, self._valid_until_us - now_us())

    async def keep_alive(self) -> None:
        """Renew the lease three times per TTL until cancelled. Raise `LeaseLost` if it expires or no longer exists."""
        while True:
            await asyncio.sleep(min(self._ttl_us // 3, self.remaining_us) / 1e6)
            sent_us = now_us()
            reply = await self._client.request(KeepAlive(self.id))
            if reply.outcome == "ok":
                self._valid_until_us = sent_us + self._ttl_us
            elif not self.remaining_us or reply.revision:
                raise LeaseLost(reply.error)

    async def revoke(self) -> Reply:
        """Revoke the lease, which deletes the keys attached to it."""
        self._valid_until_us = 0
        return await self._client.request(Revoke(self.id))
