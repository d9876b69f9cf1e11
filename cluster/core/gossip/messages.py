"""The messages with which two gossiping nodes bring their copies of every node's state up to date (Scuttlebutt).

An exchange has three messages: `Syn`, `Ack` and `Ack2`.

All types are plain data without reference cycles, so they opt out of garbage collector tracking (`gc=False`).
"""

import msgspec

from cluster.core.types import NodeId


class Digest(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A summary of the sender's copy of `node`'s state.

    Attributes:
        max_version: The highest version in the copy.
        gc_version: The version up to which the copy's tombstones have been purged.
    """

    node: NodeId
    generation: int
    heartbeat: int
    max_version: int
    gc_version: int = 0


class KeyValue(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One application key. `deleted` marks a tombstone."""

    key: str
    value: str
    version: int
    deleted: bool = False


class Delta(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """An update to the receiver's copy of `node`'s state.

    Attributes:
        gc_version: The version up to which the sender has purged tombstones. If the receiver's copy has not reached
            this version, it may have missed a deletion, and is reset.
        keys: The changes after `from_version`, in version order. A copy that has not reached `from_version` ignores
            them, and takes only the heartbeat.
        max_version: The highest version in the sender's copy.
        truncated: Whether the last changes were left out because the message was full.
    """

    node: NodeId
    generation: int
    heartbeat: int
    gc_version: int
    keys: tuple[KeyValue, ...]
    from_version: int = 0
    max_version: int = 0
    truncated: bool = False


class Syn(msgspec.Struct, frozen=True, array_like=True, tag="gs", gc=False):
    """Starts an exchange with the digests of all of the sender's copies."""

    digests: tuple[Digest, ...]


class Ack(msgspec.Struct, frozen=True, array_like=True, tag="ga", gc=False):
    """The response to `Syn`. `deltas` update the receiver's older copies, and `digests` request updates in return."""

    digests: tuple[Digest, ...]
    deltas: tuple[Delta, ...]


class Ack2(msgspec.Struct, frozen=True, array_like=True, tag="g2", gc=False):
    """The response to `Ack`, with the requested updates."""

    deltas: tuple[Delta, ...]


class Push(msgspec.Struct, frozen=True, array_like=True, tag="gp", gc=False):
    """Deltas sent without a digest exchange (the injected bug `random_entries`). `pull` requests a `Push` in return."""

    deltas: tuple[Delta, ...]
    pull: bool = False


GossipMessage = Syn | Ack | Ack2 | Push
