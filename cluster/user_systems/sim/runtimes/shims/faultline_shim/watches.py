"""Evaluates the `--watch` expressions whenever the node becomes idle, and reports the values that changed.

Invariant: an evaluation takes no virtual time, and an expression without side effects does not change the run.
"""

from __future__ import annotations

import builtins
import difflib
import enum
import gc
import json
import math
import os
import re
import sys
import weakref
from collections import deque
from collections.abc import Iterator, KeysView, Mapping, ValuesView
from types import CodeType, FrameType
from typing import Any

from . import LIBRARY_PATHS
from .scheduler import SCHEDULER

_DEPTH_MAX = 12
_ITEMS_MAX = 200_000  # per value; an object can refer to most of the program
_SEARCHES_MAX = 20  # of the whole heap, for one name
_SUGGESTIONS_MAX = 3
_UNSET: Any = object()


def _is_user_file(path: str | None) -> bool:
    return path is not None and ("site-packages" in path or not path.startswith(LIBRARY_PATHS))


def _list_frames() -> Iterator[FrameType]:
    """Yield the frames of the user's functions that are running or suspended, outermost first in each thread."""
    loops = []
    for innermost in reversed(sys._current_frames().values()):  # the main thread is the last
        frames = []
        frame: FrameType | None = innermost
        while frame is not None:
            frames.append(frame)
            if frame.f_code.co_name == "run_forever" and frame.f_code.co_filename.endswith("base_events.py"):
                loops.append(frame.f_locals["self"])
            frame = frame.f_back
        yield from (each for each in reversed(frames) if _is_user_file(each.f_code.co_filename))
    tasks = [task for loop in loops for task in sys.modules["asyncio"].all_tasks(loop)]
    for task in sorted(tasks, key=lambda task: (len(task.get_name()), task.get_name())):  # Task-1 is the main one
        coroutine = task.get_coro()
        while getattr(coroutine, "cr_frame", None):
            if _is_user_file(coroutine.cr_code.co_filename):
                yield coroutine.cr_frame
            coroutine = coroutine.cr_await


class _Names(dict[str, Any]):
    """Finds a name in the main module, in a running function, or as the only object of a class with that name."""

    def __init__(self) -> None:
        super().__init__()
        # The collector no longer lists these objects once the scheduler has frozen them.
        self._startup_objects = [weakref.ref(each) for each in _list_user_objects()]
        self._instances: dict[str, weakref.ref[Any]] = {}
        self._searches: dict[str, int] = {}

    def __missing__(self, name: str) -> Any:
        main = vars(sys.modules["__main__"])
        if name in main:
            return main[name]
        if name in vars(builtins):
            return vars(builtins)[name]
        frames = list(_list_frames())
        for frame in frames:
            code = frame.f_code
            if name in (*code.co_varnames, *code.co_cellvars, *code.co_freevars) and name in frame.f_locals:
                return frame.f_locals[name]
        for frame in frames:
            if name in frame.f_globals:
                return frame.f_globals[name]
        if name not in self._instances or self._instances[name]() is None:
            self._instances[name] = weakref.ref(self._find_instance(name))
        return self._instances[name]()

    def _find_instance(self, name: str) -> Any:
        """Return the object that `raft` or `raft_node` means, if its class is `RaftNode`."""
        count = self._searches[name] = self._searches.get(name, 0) + 1
        if count > _SEARCHES_MAX and count & (count - 1):  # the object may be created much later, so search rarely
            raise KeyError(name)
        named = [(_split_words(type(each).__name__), each) for each in self._list_objects()]
        found = [each for words, each in named if words == name] or [
            each for words, each in named if words.startswith(f"{name}_")
        ]
        if len(found) > 1:
            raise NameError(f"'{name}' could mean {len(found)} objects, such as one of class {type(found[0]).__name__}")
        if not found:
            raise KeyError(name)
        return found[0]

    def _list_objects(self) -> list[Any]:
        objects = {id(each): each for each in (*_list_user_objects(), *(ref() for ref in self._startup_objects))}
        return [each for each in objects.values() if each is not None]

    def suggest(self, error: Exception) -> str:
        """Return a suffix for an error about a missing name or attribute, with the similar ones that exist."""
        if missing := re.match(r"name '(\w+)' is not defined", str(error)):  # allow(prose): Python's error text
            names = {
                *vars(sys.modules["__main__"]),
                *(_split_words(type(each).__name__) for each in self._list_objects()),
            }
            names.update(name for frame in _list_frames() for name in frame.f_code.co_varnames)
        elif missing := re.search(r"has no attribute '(\w+)'", str(error)):  # allow(prose): Python's error text
            # Python 3.9 only names the object's class.
            of_class = (each for each in self._list_objects() if str(error).startswith(repr(type(each).__name__)))
            owner = error.obj if hasattr(error, "obj") else next(of_class, None)
            names = set(object.__dir__(owner))  # `dir` could run the program's code
        else:
            return ""
        similar = _find_similar(missing[1], sorted(name for name in names - {missing[1]} if not name.endswith("__")))
        return f" (did you mean {' or '.join(map(repr, similar))}?)" if similar else ""


def _find_similar(missing: str, names: list[str]) -> list[str]:
    """Return the closest names. A private name such as `_Store__entries` is compared as `entries`."""
    wanted = missing.rpartition("__")[2].lower()
    stems = {name: name.rpartition("__")[2].lower() for name in names}
    close = difflib.get_close_matches(wanted, set(stems.values()), cutoff=0.7)  # admits two swapped letters of four
    similar = [name for stem in close for name in names if stems[name] == stem]
    longer = [name for name in names if wanted in _split_words(name).split("_")]  # `current_term` for `term`
    return list(dict.fromkeys(similar + longer))[:_SUGGESTIONS_MAX]


def _list_user_objects() -> list[Any]:
    objects = gc.get_objects()
    kinds = {
        kind
        for kind in set(map(type, objects))
        if kind.__weakrefoffset__ and not issubclass(kind, (enum.Enum, BaseException, type))
        if kind.__module__ == "__main__" or _is_user_file(getattr(sys.modules.get(kind.__module__), "__file__", None))
    }
    return [each for each in objects if type(each) in kinds]


def _split_words(class_name: str) -> str:
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", class_name).lower()


class _Converter:
    """Copies a value into plain JSON data."""

    def __init__(self) -> None:
        self._items_left = _ITEMS_MAX

    def convert(self, value: Any, depth: int = 0) -> Any:
        self._items_left -= 1
        if depth > _DEPTH_MAX or self._items_left < 0:
            raise ValueError("the value is too large, or refers to itself; watch a part of it")
        if isinstance(value, enum.Enum):
            return value.name
        if value is None or isinstance(value, (str, int)):
            return value
        if isinstance(value, float):
            return value if math.isfinite(value) else str(value)
        if isinstance(value, (bytes, bytearray)):
            return value.hex()
        if isinstance(value, (set, frozenset)):
            return sorted((self.convert(item, depth + 1) for item in value), key=_sort_key)
        if isinstance(value, (list, tuple, deque, range, KeysView, ValuesView)) and not hasattr(value, "_fields"):
            return [self.convert(item, depth + 1) for item in value]
        return {str(key): self.convert(item, depth + 1) for key, item in _list_items(value)}


def _sort_key(item: Any) -> tuple[float, str]:
    return item if isinstance(item, (int, float)) else math.inf, json.dumps(item)


def _list_items(value: Any) -> list[tuple[Any, Any]]:
    if isinstance(value, Mapping):
        return list(value.items())
    if callable(value):
        raise TypeError(f"the value is a function or a class, {getattr(value, '__name__', '')}; call it")
    names = getattr(value, "_fields", None) or getattr(value, "__slots__", None) or getattr(value, "__dict__", None)
    if names is None:
        raise TypeError(f"a value of type {type(value).__name__} cannot be reported; convert it with list() or str()")
    return [(name, getattr(value, name)) for name in names if hasattr(value, name)]


class _Watch:
    def __init__(self, name: str, expression: str) -> None:
        self.name = name
        self.code: CodeType | str = expression
        self.value: Any = _UNSET
        self.error = ""
        self._exception = ""
        self._suggestion = ""
        self._failures = 0

    def describe(self, error: Exception, names: _Names) -> str:
        text = f"{type(error).__name__}: {error}"[:300]
        self._failures = self._failures + 1 if text == self._exception else 1
        self._exception = text
        if not self._failures & (self._failures - 1):  # similar names can appear later, but the search is slow
            self._suggestion = names.suggest(error)
        return (text + self._suggestion).encode(errors="replace").decode()

    def evaluate(self, names: _Names) -> Any:
        """Return the report of the new value, or `_UNSET` if it is unchanged."""
        if isinstance(self.code, str):
            self.code = compile(self.code, f"<watch {self.name}>", "eval")
        # allow(execution): evaluates the user's `--watch` expression
        value = eval(self.code, names)  # noqa: S307 - the user typed it
        earlier = self.value
        if type(value) is type(earlier) and value == earlier:
            return _UNSET
        # A log is long and changes at its end, so neither copy nor send the entries that it keeps.
        kept = 0
        if self.name == "log" and type(value) is type(earlier) is list:
            pairs = enumerate(zip(value, earlier))
            kept = next((index for index, (new, old) in pairs if new != old), min(len(value), len(earlier)))
        self.value = earlier[:kept] + _Converter().convert(value[kept:]) if kept else _Converter().convert(value)
        if type(self.value) is type(earlier) and self.value == earlier:
            return _UNSET
        is_change = kept and _starts_at_one(earlier[0])
        return {"from": kept + 1, "entries": self.value[kept:]} if is_change else self.value


def _starts_at_one(first_entry: Any) -> bool:
    """Return whether a log's first entry has index 1. It may be a placeholder, or have an index of its own."""
    return not first_entry.keys() & {"index", "Index"} if isinstance(first_entry, dict) else first_entry is not None


class _Watcher:
    def __init__(self, watches: list[_Watch]) -> None:
        self._watches = watches
        self._names: _Names | None = None

    def report(self) -> None:
        names = self._names = _Names() if self._names is None else self._names
        values = {}
        errors = {}
        for watch in self._watches:
            try:
                with SCHEDULER.freeze():
                    value = watch.evaluate(names)
                if value is not _UNSET:
                    values[watch.name] = value
                watch.error = ""
            except Exception as error:  # noqa: BLE001 - the user's expression can raise anything
                with SCHEDULER.freeze():
                    text = watch.describe(error, names)
                if text != watch.error:
                    errors[watch.name] = watch.error = text
                watch.value = _UNSET
        if values or errors:
            SCHEDULER.report_once_started(
                json.dumps({"type": "watch", "values": json.dumps(values), "errors": errors}).encode()
            )


def install() -> None:
    SCHEDULER.on_settled = _Watcher([_Watch(*pair) for pair in json.loads(os.environ["FAULTLINE_WATCHES"])]).report
