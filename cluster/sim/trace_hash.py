"""A running hash of every input that any node handled, in order.

The protocol core is a pure function of its inputs and their times, so equal hashes mean identical runs. Records are
encoded in batches and then discarded, which bounds memory. A record must therefore not change after it is added.
"""

import hashlib
from typing import Any

import msgspec

_RECORDS_MAX = 512


class TraceHasher:
    """Hashes a sequence of records that msgpack can encode."""

    __slots__ = ("_encode", "_hash", "_records")

    def __init__(self) -> None:
        self._hash = hashlib.blake2b(digest_size=16)
        self._records: list[Any] = []
        self._encode = msgspec.msgpack.Encoder().encode

    def add(self, record: Any) -> None:
        """Add one record, typically (time, node, input)."""
        records = self._records
        records.append(record)
        if len(records) >= _RECORDS_MAX:
            self._hash_buffered_records()

    def digest(self) -> str:
        """Return the hash of all records so far, in hex."""
        self._hash_buffered_records()
        return self._hash.hexdigest()

    def _hash_buffered_records(self) -> None:
        if self._records:
            self._hash.update(self._encode(self._records))
            self._records.clear()
