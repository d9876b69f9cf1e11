"""The workload client for `etcd://`, which uses the JSON gateway of etcd 3.4 and later. Reads are linearizable."""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.external.protocol.message import quote
from cluster.external.servers.kv_client import RESPONSE_BYTES_MAX, KvClient, RequestFailed
from cluster.net import http
from cluster.net.loopback import Connection, InvalidResponse

# The HTTP statuses for invalid, unauthenticated, forbidden and unknown requests. etcd rejects these requests before
# they reach its Raft log, so they definitely have no effect. Status 429 is not among them: etcd can apply a write and
# still report "database space exceeded".
_REJECTED = (400, 401, 403, 404)


class _KeyValue(msgspec.Struct):
    value: bytes = b""


class _Error(msgspec.Struct):
    message: str


class _Result(msgspec.Struct):
    """The fields of a range, put or transaction response. The gateway omits those that have their default value."""

    header: dict[str, Any]
    kvs: list[_KeyValue] = []
    succeeded: bool = False


class EtcdClient(KvClient):
    async def _read(self, connection: Connection, key: bytes) -> bytes | None:
        result = await self._call(connection, "range", {"key": key})
        return result.kvs[0].value if result.kvs else None

    async def _write(self, connection: Connection, key: bytes, value: bytes) -> None:
        await self._call(connection, "put", {"key": key, "value": value})

    async def _compare_and_set(self, connection: Connection, key: bytes, expected: bytes, value: bytes) -> bool:
        transaction = {
            "compare": [{"key": key, "target": "VALUE", "result": "EQUAL", "value": expected}],
            "success": [{"request_put": {"key": key, "value": value}}],
        }
        return (await self._call(connection, "txn", transaction)).succeeded

    async def _call(self, connection: Connection, method: str, request: dict[str, Any]) -> _Result:
        body = msgspec.json.encode(request)  # encodes bytes as base64, as the gateway requires
        connection.send(http.build_request(self._client.port, f"/v3/kv/{method}", body, self._client.host))
        response = await http.read_response(connection.reader, RESPONSE_BYTES_MAX)
        if not response.is_reusable:
            connection.close()
        if response.status != 200:
            is_rejected = response.status in _REJECTED
            text = f"HTTP {response.status}: {_extract_message(response.body)}"
            raise RequestFailed(text, is_definite=is_rejected, is_expected=not is_rejected)
        try:
            return msgspec.json.decode(response.body, type=_Result)
        except UNDECODABLE:
            raise InvalidResponse(f"not an etcd response: {quote(response.body)}") from None


def _extract_message(body: bytes) -> str:
    try:
        return msgspec.json.decode(body, type=_Error).message
    except UNDECODABLE:
        return quote(body)
