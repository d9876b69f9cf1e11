"""What nodes of the store say to each other, and what clients ask: a closed union of frozen structs.

Law 1: `id` is the sender's own and never used again, in no later life either; an answer carries the id of its question.
"""

from __future__ import annotations

from typing import Literal

import msgspec

from cluster.core.ringstore.cells import Cell
from cluster.core.ringstore.ring import Member
from cluster.core.types import NodeId

Why = Literal["write", "hint", "repair"]


class Mutate(msgspec.Struct, frozen=True, array_like=True, tag="m"):
    """Take these cells. `why` is for traces: a replica treats all alike."""

    id: int
    key: str
    cells: dict[str, Cell]
    why: Why = "write"


class Applied(msgspec.Struct, frozen=True, array_like=True, tag="a"):
    """The cells of `Mutate` `id` are on this replica's disk."""

    id: int


class Fetch(msgspec.Struct, frozen=True, array_like=True, tag="f"):
    id: int
    key: str
    digest_only: bool = False


class Fetched(msgspec.Struct, frozen=True, array_like=True, tag="g"):
    """`cells` is None where only the digest was asked for."""

    id: int
    digest: int
    cells: dict[str, Cell] | None


class Leaves(msgspec.Struct, frozen=True, array_like=True, tag="l"):
    """Anti-entropy: the hashes of the range `(after, end]` of tokens, leaf by leaf."""

    id: int
    after: int
    end: int
    hashes: tuple[int, ...]


class DifferingRows(msgspec.Struct, frozen=True, array_like=True, tag="d"):
    """What the answering replica holds in the `leaves` that differ."""

    id: int
    leaves: tuple[int, ...]
    rows: dict[str, dict[str, Cell]]


class Sample(msgspec.Struct, frozen=True, array_like=True, tag="s"):
    """Does the receiver hold the same row?"""

    id: int
    key: str
    digest: int


class Sampled(msgspec.Struct, frozen=True, array_like=True, tag="t"):
    id: int
    same: bool


class StreamAsk(msgspec.Struct, frozen=True, array_like=True, tag="S"):
    """The rows of the range `(after, end]`, from the key behind `after_key` on."""

    id: int
    after: int
    end: int
    after_key: str = ""


class StreamPart(msgspec.Struct, frozen=True, array_like=True, tag="P"):
    """`next_key`: after which the next page begins; "" at the end."""

    id: int
    rows: dict[str, dict[str, Cell]]
    next_key: str = ""


class Refused(msgspec.Struct, frozen=True, array_like=True, tag="x"):
    """An answer to request `id`: its sender is no member any more, and this is what its entry says."""

    id: int
    member: Member


class ShadowAsk(msgspec.Struct, frozen=True, array_like=True, tag="h"):
    """From a node that has just started, and serves nobody before it has found the others."""


class Shadow(msgspec.Struct, frozen=True, array_like=True, tag="H"):
    """`live`: the sender serves, and this is its ring; otherwise it waits as well."""

    live: bool
    ring: dict[NodeId, Member] = {}


class RingAsk(msgspec.Struct, frozen=True, array_like=True, tag="G"):
    """A client that wants to ask the owners themselves."""


Message = (
    Mutate
    | Applied
    | Fetch
    | Fetched
    | Leaves
    | DifferingRows
    | Sample
    | Sampled
    | StreamAsk
    | StreamPart
    | Refused
    | ShadowAsk
    | Shadow
)


class Write(msgspec.Struct, frozen=True, array_like=True, tag="W"):
    """Column -> value (None deletes). `over`: column -> stamp of the cell that the client had read.

    `stamp` is the client's. 0: the coordinator's own clock when it handles the request; a write that has waited in a socket for long
    then beats those that followed it.
    """

    key: str
    values: dict[str, str | None]
    level: str
    stamp: int = 0
    over: dict[str, int] = {}


class Read(msgspec.Struct, frozen=True, array_like=True, tag="R"):
    """`columns` (): all."""

    key: str
    level: str
    columns: tuple[str, ...] = ()


Request = Write | Read | RingAsk


class Reply(msgspec.Struct, frozen=True, array_like=True, tag="r"):
    """`outcome`: "ok"; "fail": it had no effect and never will; "unknown": some replicas may have it.

    `nodes`: the replicas that acknowledged a write, or answered a read, in the order in which they were heard.
    """

    outcome: Literal["ok", "fail", "unknown"]
    error: str = ""
    stamp: int = 0
    cells: dict[str, Cell] = {}
    nodes: tuple[NodeId, ...] = ()
    ring: dict[NodeId, Member] = {}
