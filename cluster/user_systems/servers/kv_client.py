"""The base of the built-in workload clients, which send reads, writes and compare-and-sets to a real server.

Keys and values are stored as plain text, so that they look the same in the server's own tools as in the recorded
history of operations. The workload's requests and responses are message bodies in the format of Jepsen's Maelstrom.

Invariant: an error is reported as *definite* (known to have had no effect) only if the request was never sent, or if
the server's error guarantees that the request changed nothing.
"""

from collections.abc import Callable
from typing import Final

from cluster.net.loopback import Connection, InvalidResponse
from cluster.server_file.model import Client
from cluster.user_systems.protocol.errors import ErrorCode, error_body
from cluster.user_systems.protocol.message import Body
from cluster.user_systems.workloads.lin_kv import parse_key_or_value

RESPONSE_BYTES_MAX: Final = 2 * 1024 * 1024


class RequestFailed(Exception):
    """The server responded with an error. `is_expected` is true for errors that faults normally cause."""

    def __init__(self, text: str, *, is_definite: bool, is_expected: bool) -> None:
        super().__init__(text)
        self.is_definite = is_definite
        self.is_expected = is_expected


class Redirected(Exception):
    """The server did not execute the request, because the key belongs to the server at `address`.

    A redirection that `is_temporary` applies to one request, for a key that is migrating to that server.
    """

    def __init__(self, text: str, address: tuple[str, int], *, is_temporary: bool) -> None:
        super().__init__(text)
        self.address = address
        self.is_temporary = is_temporary


class KvClient:
    """Runs requests against one server. A connection carries one request at a time, and is reused afterwards.

    `warn` receives the errors that suggest a misconfiguration, such as a missing password.
    """

    def __init__(self, client: Client, password: str, warn: Callable[[str], None]) -> None:
        self._client = client
        self._password = password
        self._warn = warn
        self._idle: list[Connection] = []

    async def execute(self, request: Body, *, is_migrating: bool = False) -> Body:
        """Return the Maelstrom response to a `read`, `write` or `cas`, or raise `Redirected`.

        Set `is_migrating` after a temporary redirection. There is no timeout: cancel the call instead.
        """
        try:
            connection = self._take_idle() or await self._connect()
        except RequestFailed as error:
            self._warn(f"authentication failed: {error}")
            return error_body(ErrorCode.TEMPORARILY_UNAVAILABLE, str(error))
        except OSError as error:
            return error_body(ErrorCode.TEMPORARILY_UNAVAILABLE, str(error))
        is_reusable = False
        try:
            if is_migrating:
                await self._allow_migrating_key(connection)
            response = await self._dispatch(connection, request)
            is_reusable = True
        except Redirected:
            is_reusable = True
            raise
        except RequestFailed as error:
            if not error.is_expected:
                self._warn(f"{request['type']} failed: {error}")
            return error_body(ErrorCode.TEMPORARILY_UNAVAILABLE if error.is_definite else ErrorCode.CRASH, str(error))
        except OSError as error:
            if isinstance(error, InvalidResponse):
                self._warn(f"{request['type']} failed: {error}; check the `client` setting in the server file")
            return error_body(ErrorCode.CRASH, str(error))
        finally:
            if is_reusable:
                self._idle.append(connection)
            else:
                connection.close()
        return response

    def close(self) -> None:
        """Close all connections that carry no request. The client remains usable."""
        self.close_idle()

    def close_idle(self) -> None:
        for connection in self._idle:
            connection.close()
        self._idle.clear()

    async def _connect(self) -> Connection:
        connection = await Connection.open(self._client.port, self._client.host)
        try:
            if self._password:
                await self._authenticate(connection)
        except BaseException:
            connection.close()
            raise
        return connection

    def _take_idle(self) -> Connection | None:
        while self._idle:
            connection = self._idle.pop()
            if connection.is_open:
                return connection
            connection.close()
        return None

    async def _dispatch(self, connection: Connection, request: Body) -> Body:
        key = self._client.key_prefix.encode() + _encode(request["key"])
        if request["type"] == "read":
            value = await self._read(connection, key)
            if value is None:
                return error_body(ErrorCode.KEY_DOES_NOT_EXIST, "no such key")
            return {"type": "read_ok", "value": parse_key_or_value(value.decode(errors="replace"))}
        if request["type"] == "write":
            await self._write(connection, key, _encode(request["value"]))
            return {"type": "write_ok"}
        if await self._compare_and_set(connection, key, _encode(request["from"]), _encode(request["to"])):
            return {"type": "cas_ok"}
        return error_body(ErrorCode.PRECONDITION_FAILED, "the key does not have the expected value")

    async def _authenticate(self, connection: Connection) -> None:
        raise NotImplementedError

    async def _allow_migrating_key(self, connection: Connection) -> None:
        raise NotImplementedError

    async def _read(self, connection: Connection, key: bytes) -> bytes | None:
        raise NotImplementedError

    async def _write(self, connection: Connection, key: bytes, value: bytes) -> None:
        raise NotImplementedError

    async def _compare_and_set(self, connection: Connection, key: bytes, expected: bytes, value: bytes) -> bool:
        raise NotImplementedError


def _encode(scalar: int | str) -> bytes:
    return str(scalar).encode()
