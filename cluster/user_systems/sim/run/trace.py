"""`Trace`: hashes the output of a run, and can keep it for a comparison with another run.

Invariant: its memory does not grow with the size of the turns, such as those of a large upload.
"""

import hashlib
from collections.abc import Sequence
from tempfile import SpooledTemporaryFile
from typing import Final

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.user_systems.sim.run.outcome import Output

_BATCH_TURNS: Final = 512  # every stored hash depends on it
_BATCH_BYTES_MAX: Final = 4 << 20  # in memory; a usual batch has a few percent of that
_READ_BYTES: Final = 1 << 20
_KEPT_BYTES_MAX: Final = 16 << 20  # runs that differ usually do so early
_SMALL_TURN_BYTES: Final = 1_024  # a summary would save little


class Trace:
    """Appends the output to `outputs`, if that is given. Call `close` at the end.

    The hash is that of `TraceHasher`, which encodes each batch of turns as a msgpack array. An array starts with its
    length, so the turns must be stored until the batch ends. Large ones wait in a temporary file.
    """

    def __init__(self, outputs: list[Output] | None) -> None:
        self._outputs = outputs
        self._kept_bytes = 0
        self._hash = hashlib.blake2b(digest_size=16)
        self._encode = msgspec.msgpack.Encoder().encode
        self._batch = SpooledTemporaryFile(_BATCH_BYTES_MAX)
        self._batch_turns = 0

    def add(self, now_us: Micros, node: NodeId, lines: Sequence[bytes]) -> None:
        encoded = self._encode((now_us, node, lines))
        self._batch.write(encoded)
        self._batch_turns += 1
        if self._batch_turns == _BATCH_TURNS:
            self._hash_batch()
        if self._outputs is None:
            return
        if len(encoded) > _SMALL_TURN_BYTES and self._kept_bytes + len(encoded) > _KEPT_BYTES_MAX:
            digest = hashlib.blake2b(encoded, digest_size=8).hexdigest()
            summary = f"a large output, with the hash {digest}"
            self._outputs.append(Output(now_us, node, summary.encode(), is_summary=True))
        else:
            self._kept_bytes += len(encoded)
            self._outputs += [Output(now_us, node, line) for line in lines]

    def describe_progress(self) -> str:
        """Return a hash of the output so far. Unlike `digest`, this does not change the final hash."""
        progress = self._hash.copy()
        self._batch.seek(0)
        while data := self._batch.read(_READ_BYTES):
            progress.update(data)
        return progress.hexdigest()

    def digest(self) -> str:
        if self._batch_turns:
            self._hash_batch()
        return self._hash.hexdigest()

    def _hash_batch(self) -> None:
        nils = self._encode([None] * self._batch_turns)
        self._hash.update(nils[: -self._batch_turns])  # each takes one byte, which leaves the array's header
        self._batch.seek(0)
        while data := self._batch.read(_READ_BYTES):
            self._hash.update(data)
        self._batch.seek(0)
        self._batch.truncate()
        self._batch_turns = 0

    def close(self) -> None:
        self._batch.close()
