"""The file format of a recording: its header, frame checksums and frame decoding.

After the header, a recording is a sequence of length-prefixed msgpack frames. Each frame holds a batch of events,
client history lines or debugger trace records.

Compatibility rules:
- A recording with a newer format version is rejected with an error that names both versions.
- Within a version, an unknown event or message type is not treated as damage. It is skipped and reported, and the rest
  of its frame is read.
- A frame ends with a checksum, as an extra array item that earlier releases ignore. Their frames have no checksum, and
  are accepted unchecked.
- Trace reports (`TraceBatch`) are stored as an extra item of an empty history frame, so earlier releases skip
  them silently.
"""

from __future__ import annotations

import re
import zlib
from collections.abc import Mapping
from typing import BinaryIO, Final, get_args

import msgspec

from cluster.core.errors import UNDECODABLE, NewerFormat, ProtocolError, UsageError
from cluster.core.types import FRAME_BYTES_MAX
from cluster.net.framing import HEADER_BYTES
from cluster.net.wire import CONTROL
from cluster.telemetry.control import ControlMessage, EventBatch, History, HistoryLine, TraceBatch
from cluster.telemetry.events import Event
from cluster.telemetry.legacy import upgrade_event

VERSION: Final = 1
MARK: Final = b"FAULTLINE-RECORDING "  # every recording begins with it, whatever its version
MAGIC: Final = MARK + b"%d\n" % VERSION
# The start of a frame body: its msgpack array length and type tag. The checksum adds one item to the array.
FRAME_START_PATTERN: Final = re.compile(rb"[\x92-\x95](?:\xa5heard|\xa4hist|\xa5turns)")
_TYPES_WITH_CHECKSUM: Final = (b"\x93\xa5heard", b"\x94\xa4hist", b"\x95\xa4hist", b"\x95\xa5turns")
_TRACE_FRAME_START: Final = b"\x94\xa5turns"
# The "turns" tag is omitted, because a reader that resynchronizes after damage would take it for the start of a frame.
_WRAPPED_TRACE_START: Final = b"\xa4hist\x90\x90\x93"
_CHECKSUM_MARK: Final = b"\xc4\x04"  # four bytes follow
_CHECKSUM_BYTES: Final = len(_CHECKSUM_MARK) + 4
_NAMES_SHOWN = 5  # unknown type names in the text of `unknown_types_text`
_HEADER = re.compile(re.escape(MARK) + rb"([1-9]\d{0,5})\n")
_HEADER_BYTES_MAX: Final = len(MARK) + 7


def read_header(file: BinaryIO, name: str) -> int:
    """Read the header and return the offset of the first frame.

    Raise `UsageError` if the header is missing or damaged, and `NewerFormat` if its version exceeds `VERSION`.
    """
    head = file.read(_HEADER_BYTES_MAX)
    if (found := _HEADER.match(head)) is None:
        packed = "; it is compressed: decompress it first with gunzip" if head.startswith(b"\x1f\x8b") else ""
        raise UsageError(
            f"{name} is {'a recording with a damaged header' if head.startswith(MARK) else 'not a recording'}{packed}"
        )
    if (version := int(found[1])) > VERSION:
        raise NewerFormat(name, "recording", version, VERSION)
    return found.end()


def wrap_in_history_frame(frame: bytes) -> bytes:
    """Wrap a `TraceBatch` frame in an empty history frame. Nodes leave enough room in a frame for the added bytes."""
    body = b"\x94" + _WRAPPED_TRACE_START + frame[HEADER_BYTES + len(_TRACE_FRAME_START) :]
    return len(body).to_bytes(HEADER_BYTES, "big") + body


def with_checksum(frame: bytes) -> bytes:
    """Append a CRC-32 to a frame. Return the frame unchanged if that would exceed the size limit."""
    length = len(frame) - HEADER_BYTES + _CHECKSUM_BYTES
    if length > FRAME_BYTES_MAX:
        return frame
    body = bytes((frame[HEADER_BYTES] + 1,)) + frame[HEADER_BYTES + 1 :] + _CHECKSUM_MARK
    return length.to_bytes(HEADER_BYTES, "big") + body + zlib.crc32(body).to_bytes(4, "big")


def _is_checksum_right(body: bytes) -> bool:
    if not body.startswith(_TYPES_WITH_CHECKSUM):
        return True
    return body[-_CHECKSUM_BYTES:-4] == _CHECKSUM_MARK and zlib.crc32(body[:-4]) == int.from_bytes(body[-4:], "big")


class FrameContent(msgspec.Struct, frozen=True):
    """The decoded content of a frame: events, client history `lines`, or a batch of the debugger's trace (`turns`).

    `unknown` has the type name of each item that this version skipped.
    """

    events: tuple[Event, ...] = ()
    lines: tuple[HistoryLine, ...] = ()
    turns: TraceBatch | None = None
    unknown: tuple[str, ...] = ()


def decode_frame(body: bytes) -> FrameContent | None:
    """Decode a frame body. Return None if it is damaged."""
    if not _is_checksum_right(body):
        return None
    if body.startswith(b"\x95" + _WRAPPED_TRACE_START):
        body = _TRACE_FRAME_START + body[1 + len(_WRAPPED_TRACE_START) : -_CHECKSUM_BYTES]
    try:
        message = CONTROL.decode_body(body)
    except ProtocolError:
        return _decode_known_events(body)
    if isinstance(message, EventBatch):
        return FrameContent(events=tuple(map(upgrade_event, message.events)))
    if isinstance(message, TraceBatch):
        return FrameContent(turns=message)
    return FrameContent(lines=message.lines) if isinstance(message, History) else None


# The type tags of the control messages and of the events that this version knows.
MESSAGES: Final = frozenset(str(kind.__struct_config__.tag) for kind in get_args(ControlMessage))
EVENTS: Final = frozenset(str(kind.__struct_config__.tag) for kind in get_args(Event))
_NAME: Final = re.compile(r"[a-z][a-z0-9+-]{1,30}\Z")
_items = msgspec.msgpack.Decoder(tuple[msgspec.Raw, ...])
_name = msgspec.msgpack.Decoder(str)
_event: msgspec.msgpack.Decoder[Event] = msgspec.msgpack.Decoder(Event)


def _decode_known_events(body: bytes) -> FrameContent | None:
    """Decode a frame item by item, skipping unknown types. Return None if it is damaged."""
    try:
        kind, *fields = _items.decode(body)
        if new := _unknown_type_name(kind, MESSAGES):
            return FrameContent(unknown=(new,))
        if _name.decode(kind) != "heard":
            return None
        events: list[Event] = []
        unknown: list[str] = []
        for item in _items.decode(fields[0]):
            if new := _unknown_type_name(_items.decode(item)[0], EVENTS):
                unknown.append(new)
            else:
                events.append(upgrade_event(_event.decode(item)))
    except (*UNDECODABLE, ValueError, IndexError):
        return None
    return FrameContent(events=tuple(events), unknown=tuple(unknown))


def _unknown_type_name(raw: msgspec.Raw, known: frozenset[str]) -> str:
    """Return the name of an unknown type, or "" if the name is known, malformed, or one bit away from a known one."""
    name = _name.decode(raw)
    if name in known or not _NAME.match(name) or any(one_bit_apart(name, other) for other in known):
        return ""
    return name


def one_bit_apart(name: str, other: str) -> bool:
    """Check whether two names differ in exactly one bit.

    Such a difference is treated as corruption, so any two real type tags must differ in more than one bit.
    """
    differing = [a ^ b for a, b in zip(name.encode(), other.encode(), strict=False) if a != b]
    return len(name) == len(other) and len(differing) == 1 and differing[0].bit_count() == 1


def unknown_types_text(unknown: Mapping[str, int]) -> str:
    """Describe the skipped events, given their counts by type. Return "" if there are none."""
    if not unknown:
        return ""
    names = ", ".join(sorted(unknown)[:_NAMES_SHOWN]) + (", …" if len(unknown) > _NAMES_SHOWN else "")
    return f"skipped events from a newer faultline version: {sum(unknown.values())} ({names})"
