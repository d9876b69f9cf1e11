"""The workload client for `etcd://`, which uses the JSON gateway of etcd 3.4 and later. Reads are linearizable."""

import asyncio
import zlib
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any

import msgspec

from cluster.check.workloads.leases import NO_LEASE
from cluster.check.workloads.mvcc import COMPACTED, FUTURE
from cluster.core.errors import UNDECODABLE
from cluster.net import http
from cluster.net.loopback import Connection, InvalidResponse
from cluster.server_file.model import Client
from cluster.telemetry.history.history_line import Revisions
from cluster.user_systems.protocol.message import Body, quote
from cluster.user_systems.servers.kv_client import RESPONSE_BYTES_MAX, KvClient, RequestFailed
from cluster.user_systems.workloads.lin_kv import parse_key_or_value

# The HTTP statuses for invalid, unauthenticated, forbidden and unknown requests. etcd rejects these requests before
# they reach its Raft log, so they definitely have no effect. Status 429 is not among them: etcd can apply a write and
# still report "database space exceeded".
_REJECTED = (400, 401, 403, 404)
# The errors that are results in the mvcc workload. etcd's own client also knows them by their text.
_REFUSALS = {
    "etcdserver: mvcc: required revision has been compacted": COMPACTED,
    "etcdserver: mvcc: required revision is a future revision": FUTURE,
    "etcdserver: requested lease not found": NO_LEASE,
}
_ALL_WATCHES = -1  # the watch ID of a progress notification
_WATCHED_PREFIX = "watch/"
_REPLAY_WAIT_S = 0.15  # etcd sends past events to new streams every 100 ms
_EVENT_WAIT_S = 0.001  # later events stay in the connection's buffer until the next request
_EVENTS_MAX = 10_000  # for each request, because a line of the history has a size limit


class _KeyValue(msgspec.Struct):
    key: bytes = b""
    value: bytes = b""
    mod_revision: int = 0

    def to_event(self, *, is_deleted: bool = False) -> list[Any]:
        value = None if is_deleted else parse_key_or_value(self.value.decode(errors="replace"))
        return [self.mod_revision, self.key.decode(errors="replace").rpartition("/")[2], value]


class _Event(msgspec.Struct):
    kv: _KeyValue
    type: str = "PUT"


class _Header(msgspec.Struct):
    cluster_id: str | int = ""
    revision: int = 0


class _Error(msgspec.Struct):
    message: str


class _Refused(RequestFailed):
    def __init__(self, text: str, result: str) -> None:
        super().__init__(text, is_definite=True, is_expected=False)
        self.result = result


class _Step(msgspec.Struct):
    kvs: list[_KeyValue] = []
    deleted: int = 0


class _Result(msgspec.Struct):
    """The fields of all responses. The gateway omits those that have their default value."""

    header: _Header
    kvs: list[_KeyValue] = []
    succeeded: bool = False
    deleted: int = 0
    responses: list[dict[str, _Step]] = []
    events: list[_Event] = []
    canceled: bool = False
    compact_revision: int = 0
    watch_id: int = 0
    ttl: int = msgspec.field(default=0, name="TTL")


class _StreamMessage(msgspec.Struct):
    result: _Result | None = None  # an error has none


class _Stream:
    """One watch, on a connection of its own. `start` is the first revision that it must deliver.

    The watch has the ID 0. Those of a crowd have the following IDs, and their responses are discarded.
    """

    def __init__(self, number: int, connection: Connection) -> None:
        self.number = number
        self.connection = connection
        self.start = 0
        self._lines = http.LineStream(connection.reader, RESPONSE_BYTES_MAX)

    def send(self, requests: Iterable[Body]) -> None:
        if body := b"".join(map(msgspec.json.encode, requests)):
            self.connection.send(http.build_chunk(body))

    async def read_result(self) -> _Result:
        while True:
            line = await self._lines.read_line()
            result = _decode(line, _StreamMessage).result
            if result is not None and result.watch_id > 0:
                continue
            if result is None or (result.canceled and not result.compact_revision):
                raise ConnectionResetError(f"the watch has ended: {quote(line)}")
            return result

    async def take_events(self, wait_s: float) -> Body:
        batches: list[list[Any]] = []
        compacted = 0
        progress: Body = {}
        with suppress(TimeoutError):
            while not compacted and not progress and sum(map(len, batches)) < _EVENTS_MAX:
                try:
                    async with asyncio.timeout(_EVENT_WAIT_S if batches else wait_s):
                        result = await self.read_result()
                except ConnectionError:
                    if not batches:
                        raise
                    self.number = 0  # the last events before a crash are still checked, and the next request fails
                    break
                compacted = result.compact_revision
                if result.watch_id == _ALL_WATCHES:
                    progress = {"progress": result.header.revision}
                if result.events:
                    batches.append([each.kv.to_event(is_deleted=each.type == "DELETE") for each in result.events])
        return {"start": self.start, "batches": batches, "compacted": compacted, **progress}


class EtcdClient(KvClient):
    """Also runs the watch and mvcc workloads, and adds the field "revisions" to a response."""

    def __init__(self, client: Client, password: str, warn: Callable[[str], None]) -> None:
        super().__init__(client, password, warn)
        self._prefix = (client.key_prefix + _WATCHED_PREFIX).encode()
        self._range = {"key": self._prefix, "range_end": self._prefix + b"\xff"}
        self._streams: dict[int, _Stream] = {}  # by the workload's slot, in which a new stream replaces the old one
        self._results: dict[Connection, _Result] = {}
        # The prefix of an attached server has the run's ID, so the leases are not those of another run or program.
        self._lease_base = zlib.crc32(self._prefix) << 30

    def close(self) -> None:
        super().close()
        while self._streams:
            self._streams.popitem()[1].connection.close()

    async def _dispatch(self, connection: Connection, request: Body) -> Body:
        response: Body
        match request["type"]:
            case "watch":
                return {"type": "watch_ok", "result": await self._watch(request)}
            case "read_at" | "compact" | "grant" | "attach" | "renew" | "revoke":
                try:
                    value = await self._run_mvcc(connection, request)
                except _Refused as refusal:
                    value = refusal.result
                self._results.pop(connection, None)
                return {"type": f"{request['type']}_ok", "result": value}
            case "change":
                response = {"type": "change_ok", "result": await self._change(connection, request["values"])}
                has_written = bool(response["result"])
            case "list":
                response = {"type": "list_ok", "result": await self._list(connection)}
                has_written = False
            case _:
                response = await super()._dispatch(connection, request)
                has_written = response["type"] in ("write_ok", "cas_ok")
        result = self._results.pop(connection)
        header = result.header
        if header.cluster_id and header.revision:  # a server that only imitates etcd's API may have neither
            read = result.kvs[0].mod_revision if response["type"] == "read_ok" else 0
            modified = header.revision if has_written else read
            response["revisions"] = Revisions(str(header.cluster_id), header.revision, modified)
        return response

    async def _run_mvcc(self, connection: Connection, request: Body) -> Any:
        lease = self._lease_base + request.get("lease", 0)
        match request["type"]:
            case "read_at":
                return await self._read_at(connection, request["revision"], request["values"])
            case "compact":
                await self._call(connection, "kv/compaction", {"revision": request["revision"]})
            case "grant":
                return (await self._call(connection, "lease/grant", {"ID": lease, "TTL": request["ttl"]})).ttl
            case "attach":
                return await self._change(connection, request["values"], lease=lease)
            case "renew":
                body = await self._post(connection, "lease/keepalive", {"ID": lease})
                if (result := _decode(body, _StreamMessage).result) is None:
                    raise RequestFailed(quote(body), is_definite=False, is_expected=True)
                return result.ttl or NO_LEASE
            case "revoke":
                await self._call(connection, "lease/revoke", {"ID": lease})
        return None

    def _build_steps(self, values: dict[str, int | None], **options: int) -> list[Body]:
        return [
            {"request_delete_range": {"key": self._prefix + key.encode()}}
            if value is None
            else {"request_put": {"key": self._prefix + key.encode(), "value": b"%d" % value, **options}}
            for key, value in values.items()
        ]

    async def _change(self, connection: Connection, values: dict[str, int | None], **options: int) -> list[Any]:
        steps = self._build_steps(values, **options)
        if len(steps) == 1:
            [(kind, request)] = steps[0].items()
            result = await self._call(connection, "kv/put" if kind == "request_put" else "kv/deleterange", request)
        else:
            result = await self._call(connection, "kv/txn", {"success": steps})
        return _list_changes(values, result)

    async def _read_at(self, connection: Connection, revision: int, values: dict[str, int | None]) -> Body:
        read = {**self._range, "revision": revision}
        if values:
            result = await self._call(
                connection, "kv/txn", {"success": [{"request_range": read}, *self._build_steps(values)]}
            )
            kvs = [kv for step in result.responses for each in step.values() for kv in each.kvs]
        else:
            result = await self._call(connection, "kv/range", read)
            kvs = result.kvs
        return {"events": [each.to_event() for each in kvs], "changed": _list_changes(values, result)}

    async def _list(self, connection: Connection) -> Body:
        result = await self._call(connection, "kv/range", self._range)
        return {"revision": result.header.revision, "events": [each.to_event() for each in result.kvs]}

    async def _watch(self, request: Body) -> Body:
        stream = self._streams.get(request["slot"])
        crowd = range(1, 1 + request.get("crowd", 0))
        if "start" in request:
            if stream:
                stream.connection.close()
            stream = self._streams[request["slot"]] = _Stream(request["stream"], await self._connect())
            creation = {"create_request": {**self._range, "start_revision": request["start"]}}
            if "progress" in request:  # more requests may follow
                stream.connection.send(http.build_stream_request(self._client.port, "/v3/watch", self._client.host))
                stream.send([creation] * (1 + len(crowd)))
            else:
                self._send(stream.connection, "/v3/watch", creation)
            created = await stream.read_result()
            stream.start = request["start"] or created.header.revision + 1
        elif stream is None or stream.number != request["stream"]:
            raise ConnectionResetError("the watch has ended")
        if request.get("progress"):
            stream.send([{"progress_request": {}}])
        delivery = await stream.take_events(_REPLAY_WAIT_S if request.get("start") or crowd else _EVENT_WAIT_S)
        with suppress(ConnectionError):  # the events are still checked, and the next request fails
            stream.send({"cancel_request": {"watch_id": each}} for each in crowd)
        return delivery

    async def _read(self, connection: Connection, key: bytes) -> bytes | None:
        result = await self._call(connection, "kv/range", {"key": key})
        return result.kvs[0].value if result.kvs else None

    async def _write(self, connection: Connection, key: bytes, value: bytes) -> None:
        await self._call(connection, "kv/put", {"key": key, "value": value})

    async def _compare_and_set(self, connection: Connection, key: bytes, expected: bytes, value: bytes) -> bool:
        transaction = {
            "compare": [{"key": key, "target": "VALUE", "result": "EQUAL", "value": expected}],
            "success": [{"request_put": {"key": key, "value": value}}],
        }
        return (await self._call(connection, "kv/txn", transaction)).succeeded

    def _send(self, connection: Connection, path: str, request: dict[str, Any]) -> None:
        body = msgspec.json.encode(request)  # encodes bytes as base64, as the gateway requires
        connection.send(http.build_request(self._client.port, path, body, self._client.host))

    async def _call(self, connection: Connection, method: str, request: dict[str, Any]) -> _Result:
        self._results[connection] = _decode(await self._post(connection, method, request), _Result)
        return self._results[connection]

    async def _post(self, connection: Connection, method: str, request: dict[str, Any]) -> bytes:
        self._send(connection, f"/v3/{method}", request)
        response = await http.read_response(connection.reader, RESPONSE_BYTES_MAX)
        if not response.is_reusable:
            connection.close()
        if response.status != 200:
            is_rejected = response.status in _REJECTED
            message = _extract_message(response.body)
            text = f"HTTP {response.status}: {message}"
            if message in _REFUSALS:
                raise _Refused(text, _REFUSALS[message])
            raise RequestFailed(text, is_definite=is_rejected, is_expected=not is_rejected)
        return response.body


def _list_changes(values: dict[str, int | None], result: _Result) -> list[Any]:
    """Return the events of a write, or of a transaction whose last steps have written `values`."""
    deleted = [sum(each.deleted for each in step.values()) for step in result.responses[-len(values) :]]
    return [
        [result.header.revision, key, value]
        for (key, value), count in zip(values.items(), deleted or [result.deleted], strict=False)
        if value is not None or count
    ]


def _decode[T](body: bytes, shape: type[T]) -> T:
    try:
        return msgspec.json.decode(body, type=shape, strict=False)  # the gateway sends 64-bit integers as strings
    except UNDECODABLE:
        raise InvalidResponse(f"not an etcd response: {quote(body)}") from None


def _extract_message(body: bytes) -> str:
    try:
        return msgspec.json.decode(body, type=_Error).message
    except UNDECODABLE:
        return quote(body)
