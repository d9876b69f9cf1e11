"""One node's gossip state, and the rules for updating another node's copy of it (van Renesse et al. 2008, §3).

A peer whose copy is at version 7 needs only the changes from 8 on, which it receives in a delta. A higher generation
replaces the whole state.

`gc_version` is the version up to which tombstones have been purged. A copy at a lower version may still hold deleted
keys. That copy is therefore reset.

Invariants:
- Keys are stored and sent in version order, so a delta stays valid if its end is cut off.
- A deleted key never comes back: keys are not accepted from a copy that has missed a purged tombstone.
"""

from cluster.core.errors import UsageError
from cluster.core.gossip.messages import Delta, Digest, KeyValue
from cluster.core.gossip.snapshot import EndpointSnapshot
from cluster.core.types import KEY_BYTES_MAX, Micros, NodeId

# With these limits, one key always fits in a message, and the state of 100 nodes stays within tens of megabytes.
GOSSIP_VALUE_BYTES_MAX = 1_024
GOSSIP_KEYS_MAX = 256


class EndpointState:
    """The local copy of one node's gossip state. Only the `Gossip` instance that stores it may modify it."""

    __slots__ = (
        "_digest",
        "_heartbeat_delta",
        "gc_version",
        "generation",
        "heartbeat",
        "keys",
        "max_version",
        "node",
        "tombstones",
    )

    def __init__(self, node: NodeId, generation: int, heartbeat: int = 0) -> None:
        self.node = node
        self.generation = generation
        self.heartbeat = heartbeat
        self.max_version = 0
        self.gc_version = 0
        self.keys: dict[str, KeyValue] = {}  # in rising version order
        self.tombstones: dict[str, Micros] = {}  # deleted key -> time at which to purge it, in order of deletion
        self._digest: Digest | None = None
        self._heartbeat_delta: Delta | None = None

    def digest(self) -> Digest:
        """Return a summary of this state. It is cached until the state changes."""
        if self._digest is None:
            self._digest = Digest(self.node, self.generation, self.heartbeat, self.max_version, self.gc_version)
        return self._digest

    def heartbeat_delta(self) -> Delta:
        """Return a cached delta with only the heartbeat, for a receiver that already has every key."""
        if self._heartbeat_delta is None:
            version = self.max_version
            self._heartbeat_delta = Delta(
                self.node, self.generation, self.heartbeat, self.gc_version, (), version, version
            )
        return self._heartbeat_delta

    def full_delta(self) -> Delta:
        return Delta(
            self.node, self.generation, self.heartbeat, self.gc_version, tuple(self.keys.values()), 0, self.max_version
        )

    def snapshot(self) -> EndpointSnapshot:
        """Return an immutable copy of this state."""
        return EndpointSnapshot(
            self.node,
            self.generation,
            self.heartbeat,
            self.max_version,
            self.gc_version,
            tuple(self.keys.values()),
            tuple(self.tombstones.items()),
        )

    def advance_heartbeat(self, heartbeat: int) -> None:
        assert heartbeat > self.heartbeat
        self.heartbeat = heartbeat
        self._digest = self._heartbeat_delta = None

    # ---- changes to the local node's state --------------------------------------------------------------------------

    def put(self, key: str, value: str) -> KeyValue:
        """Set a key under the next version. Raise `UsageError`, changing nothing, if a size or count limit is hit."""
        if len(key.encode()) > KEY_BYTES_MAX or len(value.encode()) > GOSSIP_VALUE_BYTES_MAX:
            raise UsageError(
                f"gossip entry too large (maximum: key {KEY_BYTES_MAX} bytes, value {GOSSIP_VALUE_BYTES_MAX} bytes)"
            )
        if key not in self.keys and len(self.keys) >= GOSSIP_KEYS_MAX:
            raise UsageError(f"too many gossip keys: a node gossips at most {GOSSIP_KEYS_MAX} keys")
        entry = KeyValue(key, value, self.max_version + 1)
        self._store_key(entry, 0)
        return entry

    def delete(self, key: str, purge_at_us: Micros) -> None:
        """Replace `key`, if it exists, with a tombstone that can be purged at `purge_at_us`."""
        entry = self.keys.get(key)
        if entry is not None and not entry.deleted:
            self._store_key(KeyValue(key, "", self.max_version + 1, deleted=True), purge_at_us)

    def purge_tombstones(self, now: Micros, *, advance_gc_version: bool = True) -> None:
        """Purge the tombstones whose grace period has ended. Only an injected bug passes `advance_gc_version=False`."""
        while self.tombstones:
            key, purge_at_us = next(iter(self.tombstones.items()))
            if purge_at_us > now:
                return
            del self.tombstones[key]
            tombstone = self.keys.pop(key)
            if advance_gc_version:
                self.gc_version = max(self.gc_version, tombstone.version)
            self._digest = self._heartbeat_delta = None

    # ---- exchange ---------------------------------------------------------------------------------------------------

    def newer_than(self, version: int) -> list[KeyValue]:
        """Return the keys changed after `version`, oldest change first. The cost is linear in the result's size."""
        tail: list[KeyValue] = []
        if version >= self.max_version:
            return tail
        for entry in reversed(self.keys.values()):
            if entry.version <= version:
                break
            tail.append(entry)
        tail.reverse()
        return tail

    def start_version_for(self, receiver: Digest) -> int:
        """Return the version after which to send changes to a peer, or 0 if the peer's copy must be reset.

        `receiver` summarizes the peer's copy, which must have the same generation as this state.
        """
        if _misses_deletions(self.max_version, self.gc_version, receiver.gc_version):
            return self.max_version  # the receiver would ignore these keys
        needs_reset = _misses_deletions(receiver.max_version, receiver.gc_version, self.gc_version)
        return 0 if needs_reset else receiver.max_version

    def merge(self, delta: Delta, purge_at_us: Micros) -> list[KeyValue]:
        """Merge a delta of this generation and return its new keys. Its tombstones can be purged at `purge_at_us`."""
        assert delta.generation == self.generation
        # This also applies while this copy is being refilled after a reset.
        if _misses_deletions(delta.max_version, delta.gc_version, self.gc_version):
            return []  # the keys may have been deleted, and no tombstone is left that would remove them again
        if _misses_deletions(self.max_version, self.gc_version, delta.gc_version):
            if not self._can_reset_from(delta):
                return []
            self.keys.clear()
            self.tombstones.clear()
            self.max_version = 0
            self.gc_version = delta.gc_version
            self._digest = self._heartbeat_delta = None
        if delta.from_version > self.max_version:
            return []  # merging across a gap would skip the missing versions permanently
        new_keys = self._store_new_keys(delta.keys, purge_at_us)
        reached = not delta.keys or self.max_version >= delta.keys[-1].version
        if reached and not delta.truncated and delta.max_version > self.max_version:
            # The sender's latest versions were tombstones that it has since purged.
            self.max_version = delta.max_version
            self._digest = self._heartbeat_delta = None
        return new_keys

    def _can_reset_from(self, delta: Delta) -> bool:
        """Return whether `delta` can refill this copy: it starts at version 0, and its sender has a newer state."""
        return (
            delta.from_version == 0 and delta.max_version > self.max_version and bool(delta.keys or not delta.truncated)
        )

    def _store_new_keys(self, keys: tuple[KeyValue, ...], purge_at_us: Micros) -> list[KeyValue]:
        new_keys: list[KeyValue] = []
        for entry in keys:
            if entry.version <= self.max_version:
                continue
            if entry.key not in self.keys and len(self.keys) >= GOSSIP_KEYS_MAX:
                break  # equivalent to a truncated delta, which is valid
            self._store_key(entry, purge_at_us)
            new_keys.append(entry)
        return new_keys

    def _store_key(self, entry: KeyValue, purge_at_us: Micros) -> None:
        assert entry.version > self.max_version
        # Re-inserting keeps the keys in version order and the tombstones in order of purge time.
        self.keys.pop(entry.key, None)
        self.tombstones.pop(entry.key, None)
        self.keys[entry.key] = entry
        if entry.deleted:
            self.tombstones[entry.key] = purge_at_us
        self.max_version = entry.version
        self._digest = self._heartbeat_delta = None


def _misses_deletions(max_version: int, gc_version: int, purged_version: int) -> bool:
    """Return whether a copy may have missed deletions whose tombstones another node has purged.

    `max_version` and `gc_version` describe the copy. The other node has purged tombstones up to `purged_version`.
    """
    return max_version < purged_version and gc_version < purged_version
