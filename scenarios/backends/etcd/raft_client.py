"""A key-value client for faultline's built-in Raft cluster. It implements `Kv`, an etcd-style interface.

Each node is addressed by a URL of the form `raft://:SECRET@127.0.0.1:PORT/NODE`.

Invariants:
- A write that no node accepted is retried until the timeout.
- A write that was sent but got no response is never retried, because it could take effect twice.
- A read is retried even if its outcome is unknown, because it has no effect.
"""

import asyncio
from collections.abc import Iterable
from urllib.parse import urlsplit

from cluster.core.errors import OutcomeUnknown, UsageError
from cluster.core.kv import span
from cluster.core.kv.ops import (
    COMPACTED,
    FUTURE_REVISION,
    LINEARIZABLE,
    NO_LEASE,
    NO_SPACE,
    READS,
    Compare,
    Deleted,
    DeleteRange,
    Get,
    Grant,
    KeepAlive,
    KeyValue,
    LeaseInfo,
    Operation,
    Page,
    Put,
    Range,
    Reply,
    Revoke,
    Txn,
    TxnResponse,
    TxnStep,
)
from cluster.core.kv.validation import validation_error
from cluster.core.types import MS, Rng
from cluster.lab.workload.router import Router
from cluster.lab.workload.run_clock import now_us
from scenarios.backends.etcd.interface import PutResult, Refused, TxnResult

# The timeout of one read attempt, so that an isolated node cannot use up the time in which others could respond.
ATTEMPT_MS = 500
TIMEOUT_MS = 5_000  # per operation, including retries
_RETRY_INTERVAL_S = 0.02
_DEFINITE_ERRORS = (COMPACTED, FUTURE_REVISION, NO_LEASE, NO_SPACE)  # the operation had no effect


def format_node_url(node: str, port: int, secret: bytes) -> str:
    return f"raft://:{secret.hex()}@127.0.0.1:{port}/{node}"


class RaftKv:
    """A `Kv` on the built-in Raft group.

    Args:
        first: The ID of the node to try first.
        attempt_ms: How long a read waits for one node.
        timeout_ms: Total time allowed per operation, including retries.
    """

    def __init__(
        self,
        urls: Iterable[str],
        name: str,
        rng: Rng,
        *,
        first: str = "",
        attempt_ms: float = ATTEMPT_MS,
        timeout_ms: float = TIMEOUT_MS,
    ) -> None:
        members, secret = _parse_node_urls(urls)
        self._router = Router(name, members, tuple(members), secret, rng)
        self._router.target = first or self._router.target
        self._attempt_us = round(attempt_ms * MS)
        self._timeout_us = round(timeout_ms * MS)

    # ---- reads --------------------------------------------------------------------------------------------------

    async def get(self, key: str, mode: str = LINEARIZABLE) -> KeyValue | None:
        # Use a range read, because its result includes revisions.
        items = await self.range(*span.of_key(key), 1, mode)
        return items[0] if items else None

    async def range(
        self, first: str, end: str | None, limit: int = 1_000, mode: str = LINEARIZABLE
    ) -> tuple[KeyValue, ...]:
        reply = await self._request(Range(first, end, limit, mode=mode))
        assert isinstance(reply.body, Page)
        return reply.body.items

    async def prefix(self, prefix: str, limit: int = 1_000) -> tuple[KeyValue, ...]:
        first, end = span.of_prefix(prefix)
        return await self.range(first, end, limit)

    async def barrier(self) -> None:
        """Perform a dummy linearizable read, which succeeds only if there is a leader with a quorum."""
        await self._request(Get("\0"))

    # ---- writes -------------------------------------------------------------------------------------------------

    async def put(self, key: str, value: str, lease: int = 0) -> int:
        return (await self._request(Put(key, value, lease))).revision

    async def delete(self, key: str) -> bool:
        reply = await self._request(DeleteRange(*span.of_key(key)))
        assert isinstance(reply.body, Deleted)
        return reply.body.count > 0

    async def txn(
        self, compares: tuple[Compare, ...], then: tuple[TxnStep, ...], otherwise: tuple[TxnStep, ...] = ()
    ) -> TxnResult:
        reply = await self._request(Txn(compares, then, otherwise))
        assert isinstance(reply.body, TxnResponse)
        return TxnResult(reply.body.succeeded, tuple(map(_txn_step_result, reply.body.replies)))

    # ---- leases -------------------------------------------------------------------------------------------------

    async def grant(self, ttl_ms: float) -> int:
        reply = await self._request(Grant(round(ttl_ms * MS)))
        assert isinstance(reply.body, LeaseInfo)
        return reply.body.lease

    async def keep_alive(self, lease: int) -> bool:
        return await self._request_on_lease(KeepAlive(lease))

    async def revoke(self, lease: int) -> bool:
        return await self._request_on_lease(Revoke(lease))

    async def _request_on_lease(self, operation: KeepAlive | Revoke) -> bool:
        """Send an operation on a lease, and return whether the lease existed."""
        try:
            await self._request(operation)
        except Refused as refused:
            if str(refused) == NO_LEASE:
                return False
            raise
        return True

    async def close(self) -> None:
        self._router.close()

    # ---- requests -----------------------------------------------------------------------------------------------

    async def _request(self, operation: Operation) -> Reply:
        """Send an operation until a node serves it. Raise `Refused` or `OutcomeUnknown` if none does."""
        if reason := validation_error(operation):
            raise Refused(reason)
        deadline_us = now_us() + self._timeout_us
        while True:
            # A write attempt gets all the remaining time: abandoning it early would only make its outcome unknown.
            remaining_us = max(0, deadline_us - now_us())
            is_read = isinstance(operation, READS)
            reply, node = await self._router.request(
                operation, min(self._attempt_us, remaining_us) if is_read else remaining_us
            )
            if reply.outcome == "ok":
                return reply
            if reply.outcome == "unknown" and not is_read:
                raise OutcomeUnknown(f"{node}: {reply.error}")
            if reply.outcome == "fail" and (reply.revision > 0 or reply.error in _DEFINITE_ERRORS):
                raise Refused(reply.error)  # rejected by the state machine, so a retry would not help
            if now_us() >= deadline_us:
                raise Refused(
                    f"no node served the request within {self._timeout_us // MS} ms; "
                    f"last error from {node}: {reply.error}"
                )
            await asyncio.sleep(_RETRY_INTERVAL_S)


def _parse_node_urls(urls: Iterable[str]) -> tuple[dict[str, int], bytes]:
    members = {}
    secret = b""
    for url in urls:
        parts = urlsplit(url)
        if parts.scheme != "raft" or parts.port is None or parts.password is None:
            raise UsageError(f"invalid node address {url!r}: expected raft://:SECRET@127.0.0.1:PORT/NODE")
        members[parts.path.removeprefix("/")] = parts.port
        secret = bytes.fromhex(parts.password)
    return members, secret


def _txn_step_result(reply: Reply) -> PutResult | Deleted | Page:
    if isinstance(reply.body, Deleted | Page):
        return reply.body
    return PutResult(reply.revision)
