"""Finds the strings and integers in a binary value, such as a pickled job. Nothing is unpickled or decompressed.

Printable bytes alone would not do: protocol 2 of pickle writes "P702" as `X\\4\\0\\0\\0P702q\\1`, where `q` is the next
opcode, and msgpack writes the number 55 as `7`. So these two formats are split by their own length fields.
"""

import binascii
import pickletools
import re
from contextlib import suppress
from enum import Enum, auto
from io import BytesIO
from itertools import islice


class Mark(Enum):
    NESTED = auto()  # the start of a value that can have any number of tokens
    OTHER = auto()  # one value that is not shown, such as a float or None


Token = str | Mark

_STEPS_MAX = 400  # bounds the time for one value; a job has about 60 opcodes

_PICKLE_HEADER = re.compile(rb"\x80[\x02-\x05]")
# Protocols 0 and 1 have no header, but soon store their first object in the memo.
_OLD_PICKLE = re.compile(rb"(?s)[(\]}cVX].{0,200}?(?:p[01]\n|q[\0\1])")
_BASE64_PICKLE = re.compile(rb"gA[I-X][A-Za-z0-9+/]{9,}={0,2}")  # as Django's database cache stores it
_TUPLE_SIZES = {"TUPLE2": 2, "TUPLE3": 3}  # these opcodes follow their items

# By the first byte of a msgpack value: its kind, and the size of the number or length that follows.
_MSGPACK_HEADERS = {
    0xC0: ("other", 0), 0xC2: ("other", 0), 0xC3: ("other", 0), 0xCA: ("other", 4), 0xCB: ("other", 8),
    0xC4: ("string", 1), 0xC5: ("string", 2), 0xC6: ("string", 4),
    0xC7: ("extension", 1), 0xC8: ("extension", 2), 0xC9: ("extension", 4),
    0xCC: ("integer", 1), 0xCD: ("integer", 2), 0xCE: ("integer", 4), 0xCF: ("integer", 8),
    0xD0: ("signed", 1), 0xD1: ("signed", 2), 0xD2: ("signed", 4), 0xD3: ("signed", 8),
    0xD4: ("other", 2), 0xD5: ("other", 3), 0xD6: ("other", 5), 0xD7: ("other", 9), 0xD8: ("other", 17),
    0xD9: ("string", 1), 0xDA: ("string", 2), 0xDB: ("string", 4),
    0xDC: ("array", 2), 0xDD: ("array", 4), 0xDE: ("map", 2), 0xDF: ("map", 4),
}  # fmt: skip

_RUN = re.compile(rb"[ -~]{4,}")  # as in strings(1)
_WORD = re.compile(rb"[A-Za-z0-9_ -]{4,}")
_WORD_SHARE_MIN = 0.6  # of the bytes; random bytes have about 0.01
_UNREADABLE = re.compile("[\0-\x08\x0e-\x1f\x7f\ufffd]")


def read_serialized(data: bytes) -> list[Token]:
    """Return the first tokens of a pickle or a msgpack value, which may lack its end. Anything else has none."""
    if _BASE64_PICKLE.fullmatch(data):
        with suppress(binascii.Error):
            return _read_pickle(binascii.a2b_base64(data))
    if _PICKLE_HEADER.match(data) or _OLD_PICKLE.match(data):
        return _read_pickle(data)
    if data[:1].isascii():
        return []
    return _read_msgpack(data)


def read_printable_runs(data: bytes) -> list[Token]:
    """Return the text in an unknown format, or nothing if the bytes look compressed or random."""
    if sum(map(len, _WORD.findall(data))) < _WORD_SHARE_MIN * len(data):
        return []
    tokens: list[Token] = []
    for run in _RUN.findall(data):
        has_length_byte = run[0] == len(run) - 1
        text = run[1:] if has_length_byte else run
        tokens += [Mark.NESTED, text.decode()]  # one value may have been split into several runs
    return tokens


def _to_token(value: object) -> Token:
    if isinstance(value, bytes | bytearray):
        value = value.decode(errors="replace")
    if isinstance(value, str) and not _UNREADABLE.search(value):
        return value.encode(errors="replace").decode()  # a pickle can have lone surrogates
    if type(value) is int and value.bit_length() <= 64:
        return str(value)
    if type(value) is int and 0 < value < 1 << 128:  # a UUID is pickled as its number
        digits = f"{value:032x}"
        return "-".join((digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]))
    return Mark.OTHER


def _has_word(tokens: list[Token]) -> bool:
    """Return whether there is more than the small numbers and single characters that any bytes can be read as."""
    return any(isinstance(token, str) and re.search("[A-Za-z][A-Za-z0-9]", token) for token in tokens)


def _read_pickle(data: bytes) -> list[Token]:
    tokens: list[Token] = []
    memo: dict[object, Token] = {}  # a string is written only once, such as the key "password" in a list of users
    top: Token = Mark.NESTED
    try:
        for opcode, argument, _ in islice(pickletools.genops(data), _STEPS_MAX):
            name = opcode.name
            if name == "MEMOIZE":
                memo[len(memo)] = top
            elif name.endswith("PUT"):
                memo[argument] = top
            elif opcode.stack_before:  # it combines earlier values
                top = Mark.NESTED
                if name == "STACK_GLOBAL":
                    tokens[-2:] = [top]  # the names of a module and a class identify no record
                elif name in _TUPLE_SIZES:
                    tokens.insert(-_TUPLE_SIZES[name], top)
            elif opcode.stack_after:
                top = _read_pushed_value(name, argument, memo)
                tokens.append(top)
    except ValueError, DeprecationWarning:  # the warning is for an invalid escape
        if not _has_word(tokens):
            return []
    return tokens


def _read_pushed_value(opcode: str, argument: object, memo: dict[object, Token]) -> Token:
    if opcode.endswith("GET"):
        return memo.get(argument, Mark.NESTED)
    if opcode.startswith(("MARK", "GLOBAL", "EMPTY_")):
        return Mark.NESTED
    return _to_token(argument)


def _read_msgpack(data: bytes) -> list[Token]:
    stream = BytesIO(data)
    tokens: list[Token] = []
    remaining = 1
    while remaining > 0 and len(tokens) < _STEPS_MAX and stream.tell() < len(data):
        kind, number = _read_msgpack_header(stream)
        remaining -= 1
        if kind in ("array", "map"):
            remaining += 2 * number if kind == "map" else number
            tokens.append(Mark.NESTED)
        elif kind == "string":
            start = stream.tell()
            tokens.append(_to_token(data[start : stream.seek(start + number)]))
        elif kind in ("integer", "signed"):
            tokens.append(str(number))
        else:
            if kind == "extension":
                stream.read(1 + number)
            tokens.append(Mark.OTHER)
    # Nearly any bytes are the start of a msgpack value. A real one ends with the data, or begins with a name.
    is_exact = not remaining and stream.tell() == len(data)
    may_be_cut = len(data) > _STEPS_MAX and tokens[0] is Mark.NESTED and _has_word(tokens[1:2])
    return tokens if may_be_cut or (is_exact and _has_word(tokens)) else []


def _read_msgpack_header(stream: BytesIO) -> tuple[str, int]:
    """Return the kind of the next value, and its number or length."""
    [first] = stream.read(1)
    if first < 0x80:
        return "integer", first
    if first < 0x90:
        return "map", first - 0x80
    if first < 0xA0:
        return "array", first - 0x90
    if first < 0xC0:
        return "string", first - 0xA0
    if first >= 0xE0:
        return "signed", first - 0x100
    kind, size = _MSGPACK_HEADERS.get(first, ("other", 0))
    return kind, int.from_bytes(stream.read(size), signed=kind == "signed")
