"""Parses and builds the lines of the Maelstrom protocol.

Invariant: a message is delivered as Maelstrom delivers it, without white space and with its ID in the field `id`. Its
values stay byte for byte the same, unless an operator edits the message. Routing reads only `src`, `dest` and the
fields of `Header`.
"""

import codecs
import re
from typing import Any, Final

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.core.types import Micros
from cluster.telemetry.event_types.messages import ALTERATION_CHARS_MAX, Alteration
from cluster.text.phrases import shorten

LINE_BYTES_MAX: Final = 4 * 1024 * 1024
TYPE_CHARS_MAX: Final = 64
# The maximum nesting depth of a body that is read by a checker or by a Maelstrom service such as lin-kv. The limit is
# needed because they process bodies recursively.
NESTING_MAX: Final = 100
_QUOTED_CHARS_MAX = 80
_PDB_HEADING = re.compile(rb"> .+\(\d+\)\S+\(\)|--(Call|Return)--")

Body = dict[str, Any]


class InvalidMessage(Exception):
    """A node's output violates the protocol. The text says how, and what to change."""


class PdbOpened(InvalidMessage):
    """A node has stopped in pdb, which reads its messages as commands."""


class Header(msgspec.Struct, gc=False):
    """The body fields that routing reads. Bodies between nodes are arbitrary, so the fields may have any type."""

    type: Any = None
    msg_id: Any = None
    in_reply_to: Any = None


class Envelope(msgspec.Struct, gc=False, forbid_unknown_fields=True):
    src: str
    dest: str
    body: Header


class _RawEnvelope(msgspec.Struct, gc=False):
    src: str
    dest: str
    body: msgspec.Raw


class Message(msgspec.Struct, gc=False, eq=False):
    """A message inside the router.

    Attributes:
        line: The JSON text, without the newline.
        sender: The process that wrote the line. Link faults are selected by this field, because a node can forge `src`.
        type: The body's type, or "" if it has none.
        due_us: When to deliver the message, on the cluster's shared clock.
        fault: The ID of the fault that delayed or dropped the message, or 0.
        is_logged: Whether the message log, which is rate-limited, has recorded the message.
        is_manual: Whether an operator's command created the message or acted on it.
        flaw: Why Maelstrom would reject the line, or "".
        forced_delay_us: If not 0, the message is delivered after exactly this delay, and link faults do not apply.
    """

    id: int
    line: bytes
    sender: str
    src: str
    dest: str
    type: str
    header: Header
    due_us: Micros = 0
    fault: int = 0
    is_logged: bool = False
    is_manual: bool = False
    flaw: str = ""
    alteration: Alteration | None = None
    forced_delay_us: Micros = 0


_decode_envelope = msgspec.json.Decoder(Envelope).decode
_decode_raw_envelope = msgspec.json.Decoder(_RawEnvelope).decode
_decode_fields = msgspec.json.Decoder(dict[str, msgspec.Raw]).decode
_encode_sorted = msgspec.json.Encoder(order="sorted").encode


def parse_line(message_id: int, sender: str, line: bytes) -> Message:
    """Parse one line of a process's output into a message with this ID. Raise `InvalidMessage` if malformed."""
    flaw = ""
    try:
        envelope = _decode_envelope(line)
        if not line.isascii():
            line.decode()  # the decoder does not validate the fields that it skips
        line = b'{"id":%d,%b' % (message_id, msgspec.json.format(line, indent=-1)[1:])
    except UNDECODABLE:
        document = _parse_unusual_line(line)
        body = document["body"]
        header = Header(*map(body.get, Header.__struct_fields__)) if isinstance(body, dict) else Header()
        envelope = Envelope(document["src"], document["dest"], header)
        flaw = _describe_flaw(document)
        line = msgspec.json.encode({**_decode_fields(msgspec.json.format(line, indent=-1)), "id": message_id})
    header = envelope.body
    kind = header.type if type(header.type) is str else ""
    if len(kind) > TYPE_CHARS_MAX:  # saves a call for every other message
        kind = shorten(kind, TYPE_CHARS_MAX)
    return Message(message_id, line, sender, envelope.src, envelope.dest, kind, header, flaw=flaw)


def _describe_flaw(document: Body) -> str:
    for name, value in document.items():
        if name not in Envelope.__struct_fields__ and not (name == "id" and type(value) is int):
            return f"a message has the field {quote_value(name)}: {quote_value(value)} outside its body"
    return "" if isinstance(document["body"], dict | None) else "the body of a message is not an object"


def _parse_unusual_line(line: bytes) -> Body:
    """Decode a message that has other fields or whose body is not an object, or explain what is wrong with the line."""
    if line.startswith(codecs.BOM_UTF8):
        raise InvalidMessage("byte order mark (BOM) on stdout; write UTF-8 without a BOM")
    if line.removeprefix(codecs.BOM_UTF16_LE).removeprefix(codecs.BOM_UTF16_BE).startswith((b"{\0", b"\0{")):
        raise InvalidMessage("stdout is encoded as UTF-16; use UTF-8")
    try:
        document = msgspec.json.decode(line.decode())
    except UnicodeDecodeError:
        raise InvalidMessage(f"invalid UTF-8 on stdout: {quote(line)}; write UTF-8, and log to stderr") from None
    except UNDECODABLE:
        if _PDB_HEADING.match(line):
            advice = "remove breakpoint(), or stop there in virtual time with faultline sim PROGRAM --pdb"
            raise PdbOpened(f"pdb cannot share stdin and stdout with the messages; {advice}") from None
        advice = "write each message on one line" if line.lstrip().startswith(b"{") else "log to stderr"
        raise InvalidMessage(f"invalid JSON on stdout: {quote(line)}; {advice}") from None
    if not isinstance(document, dict):
        raise InvalidMessage(f"expected a JSON object on stdout, got {quote(line)}; log to stderr")
    for field in ("src", "dest", "body"):
        if field not in document:
            raise InvalidMessage(f'message has no "{field}": {quote(line)}')
        if field != "body" and not isinstance(document[field], str):
            raise InvalidMessage(f'"{field}" must be a string: {quote(line)}')
    return document


def build_line(src: str, dest: str, body: Any) -> bytes:
    return msgspec.json.encode({"src": src, "dest": dest, "body": body})


def build_alteration(path: str, before: bytes, after: bytes) -> Alteration:
    """Describe the replacement of one JSON value, within the size limit of a record."""
    texts = (path, before.decode(), after.decode())
    return Alteration(*(shorten(text, ALTERATION_CHARS_MAX) for text in texts))


def raw_body(message: Message) -> bytes:
    """Return the JSON text of the body. If the line is nested too deeply to parse, return the whole line."""
    try:
        return bytes(_decode_raw_envelope(message.line).body)
    except RecursionError:
        return message.line


def decode_body(message: Message) -> Body:
    """Return the body. Raise `InvalidMessage` unless it is an object with a string `type`."""
    try:
        body = msgspec.json.decode(message.line)["body"]
    except UNDECODABLE as error:
        raise InvalidMessage(f"cannot decode the body for {message.dest}: {error}") from None
    if not isinstance(body, dict) or not message.type:
        raise InvalidMessage(f'the body for {message.dest} has no "type": {quote(raw_body(message))}')
    if message.line.count(b"[") + message.line.count(b"{") > NESTING_MAX and _is_nested_too_deeply(body):
        raise InvalidMessage(f"the body for {message.dest} is nested more than {NESTING_MAX} levels deep")
    return body


def _is_nested_too_deeply(value: Any) -> bool:
    level = [value]
    for _ in range(NESTING_MAX):
        children = (child for parent in level for child in (parent.values() if type(parent) is dict else parent))
        level = [child for child in children if type(child) is list or type(child) is dict]
        if not level:
            return False
    return True


def canonical_json(value: Any) -> str:
    """Return JSON text that is equal for equal values."""
    if type(value) is float and value.is_integer():
        value = int(value)
    return _encode_sorted(value).decode()


def quote(data: bytes) -> str:
    """Return the start of a node's output for an error message."""
    text = data[: 4 * _QUOTED_CHARS_MAX].decode(errors="replace").strip()
    text = shorten(text, _QUOTED_CHARS_MAX)
    return text if text.startswith(("{", "[", '"')) else f'"{text}"'


def quote_value(value: Any) -> str:
    return shorten(msgspec.json.encode(value).decode(), _QUOTED_CHARS_MAX)


class LineSplitter:
    """Splits a byte stream into lines. A line over `bytes_max` is discarded whole, and returned as None."""

    def __init__(self, bytes_max: int = LINE_BYTES_MAX) -> None:
        self._bytes_max = bytes_max
        self._is_discarding = False
        self.partial = bytearray()

    def feed(self, data: bytes) -> list[bytes | None]:
        """Return the lines that `data` completes. `data` must be shorter than `bytes_max`."""
        *complete, rest = data.split(b"\n")
        lines: list[bytes | None] = list(complete)
        if complete and self._is_discarding:
            self._is_discarding = False
            del lines[0]
        elif complete and self.partial:
            self.partial += complete[0]
            lines[0] = bytes(self.partial) if len(self.partial) <= self._bytes_max else None
            self.partial.clear()
        if rest and not self._is_discarding:
            self.partial += rest
            if len(self.partial) > self._bytes_max:
                self.partial.clear()
                self._is_discarding = True
                lines.append(None)
        return lines
