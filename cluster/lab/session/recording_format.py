"""The file format of a lab's recording: its header, frame checksums and frame decoding.

A recording is a header line with the format version, followed by length-prefixed *frames*. A frame is a msgpack array
that starts with a type tag:

    Content                                Frame
    lab events, such as a leader change    ["heard", events]
    lines of the client history            ["hist", lines, latencies]
    a batch of the debugger's trace        ["hist", [], [], [node, body, dropped_count]]
    a trace batch, as a node sends it      ["turns", node, body, dropped_count]

The trace lists the inputs that the nodes handled. A node sends each batch as a "turns" frame. The writer stores the
batch in an otherwise empty "hist" frame, because earlier releases skip such a frame without a warning.

The writer appends a checksum to each frame as one more array item.

A frame is *damaged* if its checksum is wrong or it cannot be decoded. An event or frame that merely has an unknown type
comes from a newer release, and is skipped and reported.
"""

import re
import zlib
from collections.abc import Mapping
from typing import BinaryIO, Final, get_args

import msgspec

from cluster.core.errors import UNDECODABLE, NewerFormat, ProtocolError, UsageError
from cluster.core.types import FRAME_BYTES_MAX
from cluster.net.framing import HEADER_BYTES
from cluster.net.wire import CONTROL
from cluster.telemetry.control import ControlMessage, EventBatch, HistoryBatch, TraceBatch
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.migrations import migrate_event
from cluster.text.input_files import RECORDING_MAGIC

VERSION: Final = 1
HEADER_PREFIX: Final = RECORDING_MAGIC  # every recording begins with it, whatever its version
CURRENT_HEADER: Final = HEADER_PREFIX + b"%d\n" % VERSION


def _frame_start(tag: str, item_count: int) -> bytes:
    """Return the first bytes of a frame body: the msgpack array header and the tag. `item_count` includes the tag."""
    return bytes((0x90 + item_count,)) + msgspec.msgpack.encode(tag)


# Matches the start of any frame in the table above, with or without a checksum.
FRAME_START_PATTERN: Final = re.compile(rb"[\x92-\x95](?:\xa5heard|\xa4hist|\xa5turns)")
# The frames in the table above, each with one more item for the checksum.
_CHECKSUMMED_FRAME_STARTS: Final = (
    _frame_start("heard", 3),
    _frame_start("hist", 4),
    _frame_start("hist", 5),
    _frame_start("turns", 5),
)
_TRACE_FRAME_START: Final = _frame_start("turns", 4)
_WRAPPER_ITEMS: Final = b"\x90\x90\x93"  # two empty arrays, and the header of the trace batch's three items
_WRAPPED_TRACE_START: Final = _frame_start("hist", 4) + _WRAPPER_ITEMS
_CHECKSUMMED_WRAPPED_TRACE_START: Final = _frame_start("hist", 5) + _WRAPPER_ITEMS
_CHECKSUM_PREFIX: Final = b"\xc4\x04"  # the msgpack header of a four-byte binary value
_CHECKSUM_BYTES: Final = len(_CHECKSUM_PREFIX) + 4
_UNKNOWN_TYPES_SHOWN_MAX = 5
_HEADER_PATTERN = re.compile(re.escape(HEADER_PREFIX) + rb"([1-9]\d{0,5})\n")
_HEADER_BYTES_MAX: Final = len(HEADER_PREFIX) + 7


def read_header(file: BinaryIO, name: str) -> int:
    """Read the header and return the offset of the first frame.

    Raise `UsageError` if the header is missing or damaged, and `NewerFormat` if its version exceeds `VERSION`.
    """
    head = file.read(_HEADER_BYTES_MAX)
    if (found := _HEADER_PATTERN.match(head)) is None:
        packed = "; it is compressed: decompress it first with gunzip" if head.startswith(b"\x1f\x8b") else ""
        problem = "a recording with a damaged header" if head.startswith(HEADER_PREFIX) else "not a recording"
        raise UsageError(f"{name} is {problem}{packed}")
    if (version := int(found[1])) > VERSION:
        raise NewerFormat(name, "recording", version, VERSION)
    return found.end()


def wrap_in_history_frame(frame: bytes) -> bytes:
    """Convert a "turns" frame into a "hist" frame that has no lines and carries the trace batch as an extra item.

    `decode_frame` accepts both forms.
    """
    # The "turns" tag is removed, because a reader finds the next frame after damage by searching for a tag, and would
    # mistake the batch for a frame. Nodes leave enough room in a frame for the added bytes.
    body = _WRAPPED_TRACE_START + frame[HEADER_BYTES + len(_TRACE_FRAME_START) :]
    return len(body).to_bytes(HEADER_BYTES, "big") + body


def with_checksum(frame: bytes) -> bytes:
    """Append a CRC-32 to a frame. Return the frame unchanged if it would then exceed `FRAME_BYTES_MAX`."""
    length = len(frame) - HEADER_BYTES + _CHECKSUM_BYTES
    if length > FRAME_BYTES_MAX:
        return frame
    # The checksum is an extra array item, which earlier releases ignore.
    body = bytes((frame[HEADER_BYTES] + 1,)) + frame[HEADER_BYTES + 1 :] + _CHECKSUM_PREFIX
    return length.to_bytes(HEADER_BYTES, "big") + body + zlib.crc32(body).to_bytes(4, "big")


def _is_checksum_valid(body: bytes) -> bool:
    # A frame that an earlier release wrote has no checksum, and is accepted without this check.
    if not body.startswith(_CHECKSUMMED_FRAME_STARTS):
        return True
    return body[-_CHECKSUM_BYTES:-4] == _CHECKSUM_PREFIX and zlib.crc32(body[:-4]) == int.from_bytes(body[-4:], "big")


class FrameContent(msgspec.Struct, frozen=True):
    """The decoded content of a frame: events, client history, or a batch of the debugger's trace.

    `unknown_types` has the type name of each item that this release skipped.
    """

    events: tuple[Event, ...] = ()
    history_lines: tuple[HistoryLine, ...] = ()
    trace_batch: TraceBatch | None = None
    unknown_types: tuple[str, ...] = ()


def decode_frame(body: bytes) -> FrameContent | None:
    """Decode a frame body. Return None if it is damaged."""
    if not _is_checksum_valid(body):
        return None
    if body.startswith(_CHECKSUMMED_WRAPPED_TRACE_START):
        body = _TRACE_FRAME_START + body[len(_CHECKSUMMED_WRAPPED_TRACE_START) : -_CHECKSUM_BYTES]
    try:
        message = CONTROL.decode_body(body)
    except ProtocolError:
        return _decode_known_events(body)
    if isinstance(message, EventBatch):
        return FrameContent(events=tuple(map(migrate_event, message.events)))
    if isinstance(message, TraceBatch):
        return FrameContent(trace_batch=message)
    return FrameContent(history_lines=message.lines) if isinstance(message, HistoryBatch) else None


# The type tags of the frames and of the events that this release knows. A frame is encoded as a `ControlMessage`, the
# type of the messages that a running lab sends.
KNOWN_FRAME_TAGS: Final = frozenset(str(kind.__struct_config__.tag) for kind in get_args(ControlMessage))
KNOWN_EVENT_TAGS: Final = frozenset(str(kind.__struct_config__.tag) for kind in get_args(Event))
_TYPE_TAG: Final = re.compile(r"[a-z][a-z0-9+-]{1,30}\Z")
_ITEMS_DECODER = msgspec.msgpack.Decoder(tuple[msgspec.Raw, ...])
_TAG_DECODER = msgspec.msgpack.Decoder(str)
_EVENT_DECODER: msgspec.msgpack.Decoder[Event] = msgspec.msgpack.Decoder(Event)


def _decode_known_events(body: bytes) -> FrameContent | None:
    """Decode a frame item by item, skipping unknown types. Return None if it is damaged."""
    try:
        kind, *fields = _ITEMS_DECODER.decode(body)
        if new := _unknown_type_name(kind, KNOWN_FRAME_TAGS):
            return FrameContent(unknown_types=(new,))
        if _TAG_DECODER.decode(kind) != "heard":
            return None
        events: list[Event] = []
        unknown: list[str] = []
        for item in _ITEMS_DECODER.decode(fields[0]):
            if new := _unknown_type_name(_ITEMS_DECODER.decode(item)[0], KNOWN_EVENT_TAGS):
                unknown.append(new)
            else:
                events.append(migrate_event(_EVENT_DECODER.decode(item)))
    except (*UNDECODABLE, ValueError, IndexError):
        return None
    return FrameContent(events=tuple(events), unknown_types=tuple(unknown))


def _unknown_type_name(raw: msgspec.Raw, known: frozenset[str]) -> str:
    """Return the type tag in `raw` if it appears to come from a newer release, or "" if it is known or corrupt."""
    name = _TAG_DECODER.decode(raw)
    # A tag that is one bit away from a known tag is treated as corrupt, not as a new type. A new type tag must
    # therefore differ from every existing one in more than one bit.
    if name in known or not _TYPE_TAG.match(name) or any(differ_in_one_bit(name, other) for other in known):
        return ""
    return name


def differ_in_one_bit(name: str, other: str) -> bool:
    """Return whether two type tags differ in exactly one bit, so that one may be a corrupted copy of the other."""
    differing = [a ^ b for a, b in zip(name.encode(), other.encode(), strict=False) if a != b]
    return len(name) == len(other) and len(differing) == 1 and differing[0].bit_count() == 1


def describe_unknown_types(unknown: Mapping[str, int]) -> str:
    """Describe the skipped events, given their counts by type. Return "" if there are none."""
    if not unknown:
        return ""
    names = ", ".join(sorted(unknown)[:_UNKNOWN_TYPES_SHOWN_MAX]) + (
        ", …" if len(unknown) > _UNKNOWN_TYPES_SHOWN_MAX else ""
    )
    return f"skipped events from a newer faultline version: {sum(unknown.values())} ({names})"
