"""Converts values from PostgreSQL's binary format, which psycopg, asyncpg, pgx and JDBC use, to its text format."""

from __future__ import annotations

import struct

# By the OID of the type.
_NUMBER_FORMATS = {21: "!h", 23: "!i", 20: "!q", 26: "!I", 700: "!f", 701: "!d"}
_TEXT_TYPES = (18, 19, 25, 114, 705, 1042, 1043)
_BOOLEAN, _UUID, _JSONB = 16, 2950, 3802
_PLACEHOLDERS = {1082: b"<date>", 1114: b"<time>", 1184: b"<time>", 1186: b"<interval>", 1700: b"<numeric>"}


def convert_to_text(value: bytes, oid: int) -> bytes:
    if oid in _NUMBER_FORMATS and len(value) == struct.calcsize(_NUMBER_FORMATS[oid]):
        return str(struct.unpack(_NUMBER_FORMATS[oid], value)[0]).encode()
    if oid == _UUID and len(value) == 16:
        return "-".join(part.hex() for part in struct.unpack("4s2s2s2s6s", value)).encode()
    if oid == _BOOLEAN:
        return b"t" if any(value) else b"f"
    if oid == _JSONB:
        return value[1:]  # after the version
    return value if oid in _TEXT_TYPES else _PLACEHOLDERS.get(oid, b"<binary>")
