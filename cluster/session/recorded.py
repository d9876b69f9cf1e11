"""The form of a recording, as its reader needs it: the version in its header, and what a frame tells.

Law 1: a recording of a later version is refused by naming both versions.
Law 2: what a newer faultline added within a version is told from damage: a type that this program does not know is left out and
       named, and the rest of its frame is read.
Law 3: a frame ends with a checksum of its bytes, as one more item of its array, which readers of earlier releases pass over. Frames
       without one, which those releases wrote, are read as they are.
Law 4: turns stand behind a history without lines, as one more item of it: readers that do not know of turns find nothing missing.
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
from cluster.telemetry.control import ControlMessage, Heard, History, HistoryLine, Turns
from cluster.telemetry.events import Event
from cluster.telemetry.legacy import upgrade_event

VERSION: Final = 1
MARK: Final = b"FAULTLINE-RECORDING "  # every recording begins with it, whatever its version
MAGIC: Final = MARK + b"%d\n" % VERSION
# How the body of a frame begins: the length of its array, and its type. One item more than its type has is the checksum.
FRAME_BEGINNING: Final = re.compile(rb"[\x92-\x95](?:\xa5heard|\xa4hist|\xa5turns)")
_TYPES_WITH_CHECKSUM: Final = (b"\x93\xa5heard", b"\x94\xa4hist", b"\x95\xa4hist", b"\x95\xa5turns")
_TURNS: Final = b"\x94\xa5turns"
_TURNS_IN_HISTORY: Final = (
    b"\xa4hist\x90\x90\x93"  # without their name, by which a frame would be found in the middle of this one
)
_CHECKSUM_MARK: Final = b"\xc4\x04"  # four bytes follow
_CHECKSUM_BYTES: Final = len(_CHECKSUM_MARK) + 4
_NAMES_SHOWN = 5
_HEAD = re.compile(re.escape(MARK) + rb"([1-9]\d{0,5})\n")
_HEAD_BYTES_MAX: Final = len(MARK) + 7


def begin(file: BinaryIO, name: str) -> int:
    """Where the frames of a recording begin. Raises `UsageError` for what is none, `NewerFormat`."""
    head = file.read(_HEAD_BYTES_MAX)
    if (found := _HEAD.match(head)) is None:
        packed = "; it is compressed: unpack it first (gunzip)" if head.startswith(b"\x1f\x8b") else ""
        raise UsageError(
            f"{name} is {'a recording with a damaged header' if head.startswith(MARK) else 'not a recording'}{packed}"
        )
    if (version := int(found[1])) > VERSION:
        raise NewerFormat(name, "recording", version, VERSION)
    return found.end()


def behind_history(frame: bytes) -> bytes:
    """A frame of `Turns`, as a recording has it (Law 4). Nodes leave more room in it than this takes."""
    body = b"\x94" + _TURNS_IN_HISTORY + frame[HEADER_BYTES + len(_TURNS) :]
    return len(body).to_bytes(HEADER_BYTES, "big") + body


def with_checksum(frame: bytes) -> bytes:
    """The frame with its checksum (Law 3)."""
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
    """What a frame tells. `unknown`: the names of its types that this program does not know, one for each time."""

    events: tuple[Event, ...] = ()
    lines: tuple[HistoryLine, ...] = ()
    turns: Turns | None = None
    unknown: tuple[str, ...] = ()


def decode_frame(body: bytes) -> FrameContent | None:
    """None when the body is no frame of a recording: it is damaged."""
    if not _is_checksum_right(body):
        return None
    if body.startswith(b"\x95" + _TURNS_IN_HISTORY):
        body = _TURNS + body[1 + len(_TURNS_IN_HISTORY) : -_CHECKSUM_BYTES]
    try:
        message = CONTROL.decode_body(body)
    except ProtocolError:
        return _decode_known_events(body)
    if isinstance(message, Heard):
        return FrameContent(events=tuple(map(upgrade_event, message.events)))
    if isinstance(message, Turns):
        return FrameContent(turns=message)
    return FrameContent(lines=message.lines) if isinstance(message, History) else None


MESSAGES: Final = frozenset(str(kind.__struct_config__.tag) for kind in get_args(ControlMessage))
EVENTS: Final = frozenset(str(kind.__struct_config__.tag) for kind in get_args(Event))
_NAME: Final = re.compile(r"[a-z][a-z0-9+-]{1,30}\Z")
_items = msgspec.msgpack.Decoder(tuple[msgspec.Raw, ...])
_name = msgspec.msgpack.Decoder(str)
_event: msgspec.msgpack.Decoder[Event] = msgspec.msgpack.Decoder(Event)


def _decode_known_events(body: bytes) -> FrameContent | None:
    """Law 3."""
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
    """The name of a type that is not among those known; "" when it is, or is one of them with a flipped bit."""
    name = _name.decode(raw)
    return (
        name
        if name not in known and _NAME.match(name) and not any(one_bit_apart(name, other) for other in known)
        else ""
    )


def one_bit_apart(one: str, other: str) -> bool:
    """What a damaged disk or memory makes of a name. No two types may be called so."""
    differing = [a ^ b for a, b in zip(one.encode(), other.encode(), strict=False) if a != b]
    return len(one) == len(other) and len(differing) == 1 and differing[0].bit_count() == 1


def unknown_types_text(unknown: Mapping[str, int]) -> str:
    """Type -> how many were left out, in words; "" when there were none."""
    if not unknown:
        return ""
    names = ", ".join(sorted(unknown)[:_NAMES_SHOWN]) + (", …" if len(unknown) > _NAMES_SHOWN else "")
    return f"skipped events from a newer faultline version: {sum(unknown.values())} ({names})"
