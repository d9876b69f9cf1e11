"""The decoded requests of an application. The rules in `traffic` apply to them too."""

from typing import Final, Literal

import msgspec

from cluster.core.types import Micros

REQUESTS_PER_EVENT_MAX: Final = 500

# Why a caller got no response: a fault discarded the request or the response, or the connection ended first.
RequestLoss = Literal["", "request", "response", "connection"]


# What a request does to the server's data. Records before 0.10.0 have "".
#     read, write  It only reads, or it changes data if it succeeds.
#     call         It runs code that may write, such as a Lua script or `SELECT fetch_job()`.
#     control      It only begins, marks or ends a transaction, as `BEGIN`, `SAVEPOINT`, `WATCH` and `EXEC` do.
RequestAccess = Literal["", "read", "write", "call", "control"]
# What became of a write or call to a database. Other requests, and records before 0.10.0, have "".
#     open         It has not been answered, or its transaction has not ended.
#     committed    The server has applied it for good.
#     rolled-back  It has failed, or the server has undone or discarded it.
#     abandoned    Its connection ended before the caller had sent a commit.
#     partial      Some of its statements were committed, and others were not.
#     unknown      The server may have committed it, but no response shows that.
RequestFate = Literal["", "open", "committed", "rolled-back", "abandoned", "partial", "unknown"]


class RequestRecord(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A decoded request of an application. A later record with the same `id` replaces it.

    Attributes:
        connection: The same for the requests of one connection, such as those of a transaction.
        source, target: Nodes, or `ALL_CLIENTS`.
        text, shape, result: See `cluster.user_systems.decoding`. A lost response can have a result too.
        ended_us: When the response reached the caller's machine or was lost, or 0.
        subject: Its table, or else its first key or its path without IDs: `account`, `lock:?`. It can be "".
        item: Which one of the subject, if the request says so: `id = 7`, `lock:7`.
        transaction: The `id` of the first request of its transaction, or 0 if it commits by itself. In a
            pipeline, only the response shows it.
        settled_by, settled_us: The `id` of the request that decided its `fate`, such as a `COMMIT`, and when; or 0.
        is_text_whole, is_result_whole: Whether no value in it was cut, masked, binary or left out.
        is_empty: Whether it has found or changed nothing, as with `nil` or `UPDATE 0`.
        point_key, occurrence: The point of its write (see `cluster.user_systems.application.points`), or "" and 0.
        coarse_shape: See `cluster.user_systems.decoding`. It is "" if it equals `shape`.
        script_hash: The start of the hash of the Lua script that it sends, as in the shape of a later `EVALSHA`.
        command: The Redis command, the HTTP method or the first keyword of SQL, in upper case.
        operation: See `cluster.user_systems.decoding`. Most requests have "".
        http_status: The status of an HTTP response, or 0.
    """

    id: int
    connection: int
    source: str
    target: str
    text: str
    shape: str
    sent_us: Micros
    ended_us: Micros = 0
    result: str = ""
    is_error: bool = False
    loss: RequestLoss = ""
    access: RequestAccess = ""
    subject: str = ""
    item: str = ""
    transaction: int = 0
    fate: RequestFate = ""
    settled_by: int = 0
    settled_us: Micros = 0
    is_text_whole: bool = False
    is_result_whole: bool = False
    is_empty: bool = False
    point_key: str = ""
    occurrence: int = 0
    coarse_shape: str = ""
    script_hash: str = ""
    command: str = ""
    operation: str = ""
    http_status: int = 0

    @property
    def may_write(self) -> bool:
        return self.access not in ("read", "control")


class RequestsLogged(msgspec.Struct, frozen=True, array_like=True, tag="requests"):
    """New requests and their outcomes.

    Attributes:
        skipped: How many records a rate or size limit has left out.
        undecoded: How many more connections have carried data that cannot be decoded, such as TLS.
        pushed: How many more connections have received data without a request, such as a published message.
        revised: The IDs of the records whose end an earlier event has reported. They add a fate or a late result.
    """

    at_us: Micros
    records: tuple[RequestRecord, ...]
    skipped: int = 0
    undecoded: int = 0
    pushed: int = 0
    revised: tuple[int, ...] = ()
