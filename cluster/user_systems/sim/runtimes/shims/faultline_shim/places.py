"""Finds the line of the user's code that is nearest to the handling, or the sending, of one message.

Invariant: the search calls none of the user's code, not even a property or a comparison.
"""

from __future__ import annotations

from contextlib import suppress
from enum import IntEnum
from inspect import getattr_static
from linecache import getline
from types import CodeType, FrameType, MemberDescriptorType
from typing import Any

from . import is_user_code
from .scheduler import SCHEDULER

_SEARCH_US = 1_000_000  # a message can wait in the program's own buffer
_HANDOVER_US = 20_000  # thread stalls can delay the handler of a message that has been read


class _Rank(IntEnum):
    NONE = 0
    FIRST_LINE = 1
    DECODED = 2  # a local variable holds the message
    CALLBACK = 3  # a function that is called through a table, a thread or an event loop takes the message
    EXACT = 4  # a function that is named after the message's type takes it, or the line sends it


class PlaceFinder:
    """Reports each line that is better than the earlier ones. `message` is a `source_debugger.SoughtMessage`."""

    def __init__(self, message: dict[str, Any]) -> None:
        self._message = message
        self._rank = _Rank.NONE
        self._until_us = 0
        self._line_numbers: dict[int, int] = {}  # of the current line, by the frame's ID
        self._handlers: dict[int, _Rank] = {}  # the frames that have yet to run their first line
        self._called: set[CodeType] = set()  # a coroutine is called again whenever it resumes

    def inspect_call(self, frame: FrameType) -> None:
        code = frame.f_code
        caller = frame.f_back
        if caller is None or code in self._called or not is_user_code(caller if self._message["is_sent"] else frame):
            return
        names = code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]
        if not any(self._matches(frame.f_locals.get(name)) for name in names):
            return
        if self._message["is_sent"]:
            if id(caller) in self._line_numbers:
                self._propose(_Rank.EXACT, self._line_numbers[id(caller)])
            return
        self._called.add(code)
        if _simplify(self._message["fields"].get("type")) in _simplify(code.co_name):
            self._handlers[id(frame)] = _Rank.EXACT
        elif code.co_name != "__init__" and not _is_called_by_name(code, caller):
            self._handlers[id(frame)] = _Rank.CALLBACK

    def inspect_line(self, frame: FrameType, number: int) -> None:
        self._line_numbers[id(frame)] = number
        self._propose(self._handlers.pop(id(frame), _Rank.FIRST_LINE), number)
        if self._rank < _Rank.DECODED and not self._message["is_sent"]:
            envelopes = (value for value in frame.f_locals.values() if _read_field(value, "body") is not None)
            if any(map(self._matches, envelopes)):
                self._propose(_Rank.DECODED, number)

    def _propose(self, rank: _Rank, number: int) -> None:
        # A dispatcher can itself be a callback, so the last callback wins.
        is_better = rank > self._rank or rank is self._rank is _Rank.CALLBACK
        if is_better and (self._rank is _Rank.NONE or SCHEDULER.tick_us <= self._until_us):
            self._rank = rank
            is_waiting = rank is _Rank.FIRST_LINE and self._message["id"] and not self._message["is_sent"]
            self._until_us = SCHEDULER.tick_us + (_SEARCH_US if is_waiting else _HANDOVER_US)
            SCHEDULER.call_debugger("place", number=number, wake=self._until_us)

    def _matches(self, value: object) -> bool:
        """Return whether `value` is the message or its body, as a dictionary or as an object."""
        body = _read_field(value, "body")
        if body is not None and not self._message["is_sent"]:
            # The envelope's ID settles it. Otherwise, two peers may have sent the same body at the same time.
            if type(value) is dict and "id" in value:
                return _has(value, "id", self._message["id"])
            if _read_field(value, "src") is not None and not _has(value, "src", self._message["src"]):
                return False
        value = value if body is None else body
        fields = self._message["fields"]
        return bool(fields) and all(_has(value, name, expected) for name, expected in fields.items())


def _is_called_by_name(code: CodeType, caller: FrameType) -> bool:
    source = caller.f_code
    is_known = code.co_name in (*source.co_names, *source.co_freevars) or code in source.co_consts
    return is_known and f"{code.co_name}(" in getline(source.co_filename, caller.f_lineno)


def _simplify(name: object) -> str:
    return str(name).lower().replace("_", "").replace("-", "")


def _has(value: object, name: str, expected: object) -> bool:
    actual = _read_field(value, name)
    return type(actual) is type(expected) and actual == expected


def _read_field(value: Any, name: str) -> object:
    if type(value) is dict:
        return value.get(name)
    field = getattr_static(value, name, None)
    if type(field) is MemberDescriptorType:
        with suppress(AttributeError, TypeError):  # an empty slot, or the class itself
            return field.__get__(value)
    return field
