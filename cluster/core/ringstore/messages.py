"""The internode messages, client requests and replies of the ring store.

The sender of a request chooses its `id` and never reuses it, even after a restart. A response repeats that id.
"""

from typing import Literal

import msgspec

from cluster.core.ringstore.cells import Cell
from cluster.core.ringstore.ring import RingEntry
from cluster.core.types import NodeId

MutationSource = Literal["write", "hint", "repair"]


class Mutate(msgspec.Struct, frozen=True, array_like=True, tag="m"):
    """A request to merge `cells` into a row. It results from a client write, a hint or a repair (`source`)."""

    id: int
    key: str
    cells: dict[str, Cell]
    source: MutationSource = "write"


class Applied(msgspec.Struct, frozen=True, array_like=True, tag="a"):
    """Acknowledges that the cells of `Mutate` `id` are durable on this replica."""

    id: int


class Fetch(msgspec.Struct, frozen=True, array_like=True, tag="f"):
    """Requests a row, or only its digest, from a replica."""

    id: int
    key: str
    digest_only: bool = False


class Fetched(msgspec.Struct, frozen=True, array_like=True, tag="g"):
    """The response to `Fetch`. `cells` is None if only the digest was requested."""

    id: int
    digest: int
    cells: dict[str, Cell] | None


class LeafHashes(msgspec.Struct, frozen=True, array_like=True, tag="l"):
    """An anti-entropy request with the sender's leaf hashes for the range `(start_token, end_token]`."""

    id: int
    start_token: int
    end_token: int
    hashes: tuple[int, ...]


class DifferingRows(msgspec.Struct, frozen=True, array_like=True, tag="d"):
    """The response to `LeafHashes`: the leaves whose hashes differ, and the responder's rows in them."""

    id: int
    leaves: tuple[int, ...]
    rows: dict[str, dict[str, Cell]]


class DigestCheck(msgspec.Struct, frozen=True, array_like=True, tag="s"):
    """Asks whether the receiver's row for `key` has this digest."""

    id: int
    key: str
    digest: int


class DigestCheckResponse(msgspec.Struct, frozen=True, array_like=True, tag="t"):
    """The response to `DigestCheck`. `is_match` is true if the two digests are equal."""

    id: int
    is_match: bool


class StreamRequest(msgspec.Struct, frozen=True, array_like=True, tag="S"):
    """Requests a page of the rows in `(start_token, end_token]`, beginning with the key after `after_key`."""

    id: int
    start_token: int
    end_token: int
    after_key: str = ""


class StreamPage(msgspec.Struct, frozen=True, array_like=True, tag="P"):
    """A page of streamed rows. `next_key` is the `after_key` for the next page, or "" on the last page."""

    id: int
    rows: dict[str, dict[str, Cell]]
    next_key: str = ""


class Rejected(msgspec.Struct, frozen=True, array_like=True, tag="x"):
    """Rejects request `id` because its sender was removed from the ring. `member` is that node's ring entry."""

    id: int
    member: RingEntry


class ShadowRequest(msgspec.Struct, frozen=True, array_like=True, tag="h"):
    """Sent by a starting node in its shadow round, to find a peer that is serving."""


class ShadowResponse(msgspec.Struct, frozen=True, array_like=True, tag="H"):
    """The response to `ShadowRequest`. `ring` is empty if the responder is still starting too."""

    is_serving: bool
    ring: dict[NodeId, RingEntry] = {}


class RingRequest(msgspec.Struct, frozen=True, array_like=True, tag="G"):
    """A client request for the ring, which lets a token-aware client contact replicas directly."""


Message = (
    Mutate
    | Applied
    | Fetch
    | Fetched
    | LeafHashes
    | DifferingRows
    | DigestCheck
    | DigestCheckResponse
    | StreamRequest
    | StreamPage
    | Rejected
    | ShadowRequest
    | ShadowResponse
)


class Write(msgspec.Struct, frozen=True, array_like=True, tag="W"):
    """A client write to one row.

    Attributes:
        values: The new value of each column. None deletes the column.
        timestamp: The client's timestamp. With 0, the coordinator assigns one when it handles the request, so a write
            that was delayed in a socket can overwrite later writes.
        read_timestamps: For each column, the timestamp of the cell that the client had read before this write.
            Replicas use it to detect concurrent writes.
    """

    key: str
    values: dict[str, str | None]
    level: str
    timestamp: int = 0
    read_timestamps: dict[str, int] = {}


class Read(msgspec.Struct, frozen=True, array_like=True, tag="R"):
    """A client read of one row. Empty `columns` selects all columns."""

    key: str
    level: str
    columns: tuple[str, ...] = ()


Request = Write | Read | RingRequest


class Reply(msgspec.Struct, frozen=True, array_like=True, tag="r"):
    """The reply to a client request.

    Attributes:
        outcome: "ok", "fail" (definitely no effect) or "unknown" (some replicas may have the write).
        stamp: The timestamp of a write.
        cells: The result of a read.
        nodes: The replicas that acknowledged the write or responded to the read, in order of response.
        ring: The result of a `RingRequest`.
    """

    outcome: Literal["ok", "fail", "unknown"]
    error: str = ""
    stamp: int = 0
    cells: dict[str, Cell] = {}
    nodes: tuple[NodeId, ...] = ()
    ring: dict[NodeId, RingEntry] = {}
