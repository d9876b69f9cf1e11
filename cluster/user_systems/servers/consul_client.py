"""The workload client for `consul://`, which uses Consul's HTTP key-value API.

Consul's check-and-set compares a key's modification index, not its value, so a compare-and-set is a read followed by a
conditional write.
"""

import urllib.parse

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.net import http
from cluster.net.loopback import Connection, InvalidResponse
from cluster.user_systems.protocol.message import quote
from cluster.user_systems.servers.kv_client import RESPONSE_BYTES_MAX, KvClient, RequestFailed

# Consul rejects invalid, forbidden, unknown and oversized requests before they reach its Raft log.
_REJECTED = (400, 403, 404, 405, 413)
# The server knew no leader to which to forward the request. Any other status 500, such as "leadership lost while
# committing log" or a broken connection to the leader, leaves the outcome of a write unknown.
_NO_LEADER = b"No cluster leader"


class _Entry(msgspec.Struct, rename="pascal"):
    modify_index: int
    value: bytes | None  # None if it is empty


class ConsulClient(KvClient):
    async def _read(self, connection: Connection, key: bytes) -> bytes | None:
        entry = await self._get(connection, key, self._client.read_mode)
        return None if entry is None else entry.value or b""

    async def _write(self, connection: Connection, key: bytes, value: bytes) -> None:
        if not _decode(await self._call(connection, key, "", value), bool):
            raise InvalidResponse("the server did not confirm an unconditional write")

    async def _compare_and_set(self, connection: Connection, key: bytes, expected: bytes, value: bytes) -> bool:
        # Only a consistent read proves that the value differs. A changed index does not, because the same value may
        # have been written again.
        while (entry := await self._get(connection, key, "consistent")) and entry.value == expected:
            if _decode(await self._call(connection, key, f"?cas={entry.modify_index}", value), bool):
                return True
        return False

    async def _get(self, connection: Connection, key: bytes, mode: str) -> _Entry | None:
        response = await self._call(connection, key, "" if mode == "default" else f"?{mode}")
        if response.status == 404 and not response.body:
            return None
        return _decode(response, tuple[_Entry])[0]

    async def _call(self, connection: Connection, key: bytes, query: str, value: bytes | None = None) -> http.Response:
        """Get a key, or put `value`."""
        path = f"/v1/kv/{urllib.parse.quote(key)}{query}"
        connection.send(http.build_request(self._client.port, path, value, self._client.host, "PUT"))
        response = await http.read_response(connection.reader, RESPONSE_BYTES_MAX)
        if not response.is_reusable:
            connection.close()
        return response


def _decode[T](response: http.Response, result_type: type[T]) -> T:
    if response.status != 200:
        is_rejected = response.status in _REJECTED
        text = f"HTTP {response.status}: {response.body.decode(errors='replace')}"
        is_definite = is_rejected or response.body.rstrip().endswith(_NO_LEADER)
        raise RequestFailed(text, is_definite=is_definite, is_expected=not is_rejected)
    try:
        return msgspec.json.decode(response.body, type=result_type)
    except UNDECODABLE:
        raise InvalidResponse(f"not a Consul response: {quote(response.body)}") from None
