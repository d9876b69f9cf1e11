"""Converts values from PostgreSQL's binary format, which psycopg, asyncpg, pgx and JDBC use, to its text format."""

import re
import struct

# By the OID of the type.
_NUMBER_FORMATS = {21: "!h", 23: "!i", 20: "!q", 26: "!I", 700: "!f", 701: "!d"}
_TEXT_TYPES = (18, 19, 25, 114, 705, 1042, 1043)
_TYPES_WITH_TEXT = (17, 1009, 1015)  # bytea and arrays of strings, whose printable runs are shown
_BOOLEAN, _UUID, _JSONB = 16, 2950, 3802
_PLACEHOLDERS = {1082: "date", 1114: "time", 1184: "time", 1186: "interval", 1700: "numeric"}
_HEX_BYTEA = re.compile(rb"\\{1,2}x((?>[0-9a-f]{2})++)")


def convert_to_text(value: bytes, oid: int) -> bytes:
    if oid in _NUMBER_FORMATS and len(value) == struct.calcsize(_NUMBER_FORMATS[oid]):
        return str(struct.unpack(_NUMBER_FORMATS[oid], value)[0]).encode()
    if oid == _UUID and len(value) == 16:
        return "-".join(part.hex() for part in struct.unpack("4s2s2s2s6s", value)).encode()
    if oid == _BOOLEAN:
        return b"t" if any(value) else b"f"
    if oid == _JSONB:
        return value[1:]  # after the version
    if oid in _PLACEHOLDERS:
        return f"<{_PLACEHOLDERS[oid]}…>".encode()
    return value if oid in _TEXT_TYPES or oid in _TYPES_WITH_TEXT else b"<binary>"


def decode_bytea(value: bytes) -> bytes:
    """Decode a `bytea` in the text format, whose digits would hide IDs and secrets. Keep any other value."""
    found = _HEX_BYTEA.match(value)
    if not found:
        return value
    return bytes.fromhex(found[1].decode()) + value[found.end() :]
