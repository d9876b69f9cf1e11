"""A gRPC client for real etcd. It implements `Kv`, faultline's etcd-style key-value interface.

Import this module only in a process that will not fork again: gRPC's threads do not survive a fork.

Invariants:
- A write that etcd explicitly rejects raises `Refused`. Any other failed write raises `OutcomeUnknown`. This includes
  the gRPC status UNAVAILABLE, which can occur before or after the write commits.
- Reads have no effect, so they are retried, and each member gets an equal share of the timeout.
- Comparisons, revisions and leases have etcd's semantics. Lease TTLs are rounded up to whole seconds.
"""

import asyncio
import math
import secrets
from collections.abc import Iterable
from typing import Any, cast

from aetcd import rpc

from cluster.core.errors import EnvironmentFailed, OutcomeUnknown
from cluster.core.kv import span
from scenarios.backends.address import ETCD, parse_urls
from scenarios.backends.etcd.interface import (
    LINEARIZABLE,
    SERIALIZABLE,
    Compare,
    Delete,
    Deleted,
    DeleteRange,
    KeyValue,
    Page,
    Put,
    PutResult,
    Range,
    Refused,
    TxnResult,
    TxnStep,
)
from scenarios.backends.etcd.members import Members, resolve_members
from scenarios.backends.reachability import RESPONSE_TIMEOUT_S

CONNECT_TIMEOUT_S = 10.0
# The prefix of every key that faultline writes. The etcd user needs permissions only on this prefix.
KEY_PREFIX = "faultline:"
_RETRY_INTERVAL_S = 0.05
_NO_USER_ERROR = "user name is empty"
_END_OF_KEYS = b"\0"  # as a range end, this means unbounded
# Status codes with which etcd rejects a request before executing it.
_REJECTION_CODES = (
    rpc.StatusCode.INVALID_ARGUMENT,
    rpc.StatusCode.FAILED_PRECONDITION,
    rpc.StatusCode.UNAUTHENTICATED,
    rpc.StatusCode.NOT_FOUND,
    rpc.StatusCode.PERMISSION_DENIED,
)
# The next three tables convert a `Compare` to etcd's gRPC message. They map the compared property to its enum name, the
# compared property to the field that holds the operand, and the comparison operator to its enum name.
_GRPC_COMPARE_TARGETS = {"version": "VERSION", "create": "CREATE", "mod": "MOD", "value": "VALUE", "lease": "LEASE"}
_GRPC_OPERAND_FIELDS = {
    "version": "version",
    "create": "create_revision",
    "mod": "mod_revision",
    "value": "value",
    "lease": "lease",
}
_GRPC_RELATIONS = {"=": "EQUAL", "!=": "NOT_EQUAL", "<": "LESS", ">": "GREATER"}


class EtcdKv:
    """A `Kv` on an etcd cluster. It fails over to the next member when one is unreachable."""

    def __init__(self, members: Members) -> None:
        self._members = members

    @classmethod
    async def from_urls(cls, urls: Iterable[str], timeout_ms: float) -> EtcdKv:
        """Create a client that tries `urls` in order, without sending a request.

        Raise `EnvironmentFailed` if none of the host names resolves.
        """
        return cls(
            Members(
                await resolve_members(address for url in urls for address in parse_urls(ETCD, url)), timeout_ms / 1_000
            )
        )

    @classmethod
    async def open(cls, urls: Iterable[str], timeout_ms: float, connect_timeout_s: float = 0.0) -> EtcdKv:
        """Create a client, and wait until the cluster serves a linearizable read.

        Raise `EnvironmentFailed` if the read is rejected, or does not succeed within `connect_timeout_s` (0 means
        `CONNECT_TIMEOUT_S`).
        """
        urls = tuple(urls)
        endpoints = ", ".join(address.endpoint for url in urls for address in parse_urls(ETCD, url))
        kv = await cls.from_urls(urls, timeout_ms)
        failures: list[rpc.AioRpcError] = []
        try:
            async with asyncio.timeout(connect_timeout_s or CONNECT_TIMEOUT_S):
                await kv._wait_until_serving(failures)
        except TimeoutError:
            await kv.close()
            reason = f": {_connect_failure_reason(failures[-1]) or _error_details(failures[-1])}" if failures else ""
            raise EnvironmentFailed(f"cannot reach etcd at {endpoints}{reason}") from None
        except Refused as refused:
            await kv.close()
            reason = (
                "authentication required: use etcd://USER:PASSWORD@HOST:PORT"
                if _NO_USER_ERROR in str(refused)  # allow(prose): etcd's error text
                else str(refused)
            )
            raise EnvironmentFailed(f"etcd at {endpoints} rejected the request: {reason}") from None
        return kv

    async def _wait_until_serving(self, failures: list[rpc.AioRpcError]) -> None:
        """Retry a read until it succeeds. Raise `Refused` if etcd rejects it.

        The list `failures` is updated to hold the latest error, which the caller can report after a timeout.
        """
        while True:
            try:
                await self._members.call("kv", "Range", rpc.RangeRequest(key=KEY_PREFIX.encode()))
            except rpc.AioRpcError as error:
                if error.code() in _REJECTION_CODES:
                    raise Refused(_describe_error(error)) from error
                failures[:] = [error]
                await asyncio.sleep(_RETRY_INTERVAL_S)
            else:
                return

    # ---- reads --------------------------------------------------------------------------------------------------

    async def get(self, key: str, mode: str = LINEARIZABLE) -> KeyValue | None:
        request = rpc.RangeRequest(key=key.encode(), serializable=mode == SERIALIZABLE)
        found = (await self._read("kv", "Range", request)).kvs
        return _decode_key_value(found[0]) if found else None

    async def range(self, first: str, end: str | None, limit: int = 1_000) -> tuple[KeyValue, ...]:
        request = rpc.RangeRequest(key=first.encode(), range_end=_encode_range_end(end), limit=limit)
        return tuple(map(_decode_key_value, (await self._read("kv", "Range", request)).kvs))

    async def prefix(self, prefix: str, limit: int = 1_000) -> tuple[KeyValue, ...]:
        first, end = span.of_prefix(prefix)
        return await self.range(first, end, limit)

    # ---- writes -------------------------------------------------------------------------------------------------

    async def put(self, key: str, value: str, lease: int = 0) -> int:
        response = await self._write("kv", "Put", rpc.PutRequest(key=key.encode(), value=value.encode(), lease=lease))
        return cast(int, response.header.revision)

    async def delete(self, key: str) -> bool:
        return bool((await self._write("kv", "DeleteRange", rpc.DeleteRangeRequest(key=key.encode()))).deleted)

    async def txn(
        self, compares: tuple[Compare, ...], then: tuple[TxnStep, ...], otherwise: tuple[TxnStep, ...] = ()
    ) -> TxnResult:
        request = rpc.TxnRequest(
            compare=[_encode_compare(compare) for compare in compares],
            success=[_encode_step(step) for step in then],
            failure=[_encode_step(step) for step in otherwise],
        )
        response = await self._write("kv", "Txn", request)
        return TxnResult(response.succeeded, tuple(map(_decode_step_result, response.responses)))

    # ---- leases -------------------------------------------------------------------------------------------------

    async def grant(self, ttl_ms: float) -> int:
        return (await self.grant_with_ttl(ttl_ms))[0]

    async def grant_with_ttl(self, ttl_ms: float) -> tuple[int, int]:
        """Grant a lease, and return `(lease ID, TTL in seconds)`. etcd grants at least its minimum TTL."""
        lease = await self._write("lease", "LeaseGrant", rpc.LeaseGrantRequest(TTL=math.ceil(ttl_ms / 1_000)))
        return lease.ID, lease.TTL

    async def keep_alive(self, lease: int) -> bool:
        return bool((await self._write("lease", "LeaseKeepAlive", rpc.LeaseKeepAliveRequest(ID=lease))).TTL > 0)

    async def revoke(self, lease: int) -> bool:
        try:
            await self._write("lease", "LeaseRevoke", rpc.LeaseRevokeRequest(ID=lease))
        except Refused:
            return False
        return True

    async def close(self) -> None:
        await self._members.close()

    async def _read(self, service: str, method: str, request: Any) -> Any:
        """Send a read, and retry it on other members until the timeout. Raise `Refused` if it fails.

        `service` and `method` name the gRPC call, such as "kv" and "Range".
        """
        clock = asyncio.get_running_loop().time
        deadline_s = clock() + self._members.timeout_s
        members = len(self._members)
        attempts = 0
        while True:
            attempts += 1
            try:
                return await self._members.call(service, method, request, self._members.timeout_s / members)
            except rpc.AioRpcError as error:
                # Try every member, even if a stall of this machine has already used up the timeout.
                if error.code() in _REJECTION_CODES or (clock() >= deadline_s and attempts >= members):
                    raise Refused(_describe_error(error)) from error
            await asyncio.sleep(_RETRY_INTERVAL_S)

    async def _write(self, service: str, method: str, request: Any) -> Any:
        """Send a write once. Raise `Refused` if etcd rejected it, or `OutcomeUnknown` for any other failure."""
        try:
            return await self._members.call(service, method, request)
        except rpc.AioRpcError as error:
            raise (Refused if error.code() in _REJECTION_CODES else OutcomeUnknown)(_describe_error(error)) from error


async def check(url: str) -> int:
    """Verify that faultline can use leases and write keys at `url`, or raise `EnvironmentFailed`.

    Return the server's minimum lease TTL in milliseconds.
    """
    kv = await EtcdKv.open((url,), timeout_ms=1_000 * RESPONSE_TIMEOUT_S, connect_timeout_s=RESPONSE_TIMEOUT_S)
    try:
        lease, min_ttl_s = await kv.grant_with_ttl(1_000)
        await kv.put(f"{KEY_PREFIX}check:{secrets.token_hex(8)}", "", lease)
        await kv.revoke(lease)
    except (Refused, OutcomeUnknown) as error:
        raise EnvironmentFailed(f"cannot write keys with the prefix {KEY_PREFIX!r}: {error}") from None
    finally:
        await kv.close()
    return min_ttl_s * 1_000


def _describe_error(error: rpc.AioRpcError) -> str:
    cause = _connect_failure_reason(error)
    return f"cannot reach etcd: {cause}" if cause else _error_details(error)


def _connect_failure_reason(error: rpc.AioRpcError) -> str:
    """Return why gRPC could not connect, which is the last part of its message, or "" for any other error."""
    details = _error_details(error)
    # allow(prose): gRPC's error text
    return details.rpartition(": ")[2] if details.startswith("failed to connect to all addresses") else ""


def _error_details(error: rpc.AioRpcError) -> str:
    return " ".join((error.details() or error.code().name).split())


# ---- message conversion -----------------------------------------------------------------------------------------


def _encode_compare(compare: Compare) -> Any:
    operand = compare.operand.encode() if isinstance(compare.operand, str) else compare.operand
    return rpc.Compare(
        key=compare.key.encode(),
        target=getattr(rpc.Compare, _GRPC_COMPARE_TARGETS[compare.target]),
        result=getattr(rpc.Compare, _GRPC_RELATIONS[compare.relation]),
        **{_GRPC_OPERAND_FIELDS[compare.target]: operand},
    )


def _encode_step(step: TxnStep) -> Any:
    match step:
        case Put(key=key, value=value, lease=lease):
            return rpc.RequestOp(request_put=rpc.PutRequest(key=key.encode(), value=value.encode(), lease=lease))
        case Delete(key=key):
            return rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=key.encode()))
        case DeleteRange(first=first, end=end):
            return rpc.RequestOp(
                request_delete_range=rpc.DeleteRangeRequest(key=first.encode(), range_end=_encode_range_end(end))
            )
        case Range(first=first, end=end, limit=limit, revision=revision):
            request = rpc.RangeRequest(
                key=first.encode(), range_end=_encode_range_end(end), limit=limit, revision=revision
            )
            return rpc.RequestOp(request_range=request)


def _encode_range_end(end: str | None) -> bytes:
    return _END_OF_KEYS if end is None else end.encode()


def _decode_step_result(response: Any) -> PutResult | Deleted | Page:
    match response.WhichOneof("response"):
        case "response_put":
            return PutResult(response.response_put.header.revision)
        case "response_delete_range":
            return Deleted(response.response_delete_range.deleted)
        case _:
            found = response.response_range
            return Page(tuple(map(_decode_key_value, found.kvs)), found.more, found.count)


def _decode_key_value(item: Any) -> KeyValue:
    return KeyValue(
        item.key.decode(), item.value.decode(), item.create_revision, item.mod_revision, item.version, item.lease
    )
