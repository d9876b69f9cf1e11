"""Records with named fields -> entries: what JSON objects and EDN maps have in common.

`type`: invoke | ok | fail | info. `process`: a number or a name; only `nemesis` is no client. `f`: what was asked. `value`: read: what was
seen; write, append: the new value; cas: [expected, new]. `time` (nanoseconds), `key`, `node` (who answered), `index` and `error` may be
missing. Letter case does not matter in any of these words.

Law 1: a record without a process is a marker only where it can be no operation (type `info` or none, and no `f`).
Law 2: a field that is none of these is counted by its name: where somebody calls the value `val`, it must not be lost in silence. One that
must be the key under another name is refused, since all keys would be taken for one register.
"""

from __future__ import annotations

from sys import intern
from typing import Any

from cluster.check.formats.edn import edn_text
from cluster.check.formats.entry import (
    NEMESIS,
    HistoryEntry,
    Malformed,
    MissingValue,
    SkipReasons,
    kind_of,
    name_of,
    process_of,
    whole_of,
)
from cluster.text.input_limits import HISTORY_PREAMBLE_RECORDS_MAX

FIELDS = frozenset(("type", "process", "f", "value", "key", "index", "time", "node", "error"))
READS = ("read", "get")
_WITHOUT_TIMES = "; if the lines are already in order, omit `time`"
_KEYS = frozenset(("k", "keys", "obj", "object", "register", "reg", "variable", "var"))
_CLOCKS = frozenset(
    ("timestamp", "ts", "at", "when", "clock", "date", "datetime", "time_ns", "at_us")
)  # what may have been meant as `time`
_STRANGE_MAX = 20  # distinct names of unknown fields that are counted each by itself


class Records:
    """Reads one history's records; what it passes over is counted in `passed`."""

    def __init__(self, passed: SkipReasons, resets: bool) -> None:
        """`resets`: a `reset` by the nemesis empties the store (our own histories), rather than setting clocks (Jepsen's)."""
        self._passed = passed
        self._resets = resets
        self._fields: dict[str, str] = {}  # a name as it is written -> the field, or "" for one that is unknown
        # What a history says again and again, as it is written -> as it is meant.
        self._kinds: dict[str, str] = {}
        self.fs: dict[str, str] = {}
        self.processes: dict[int | str, str] = {}
        self._has_operation = False
        self._markers = 0
        self._marker_line = 0  # the line of the first marker, and its fields
        self._marker_fields: list[str] = []
        self.has_read_value = False  # whether any successful read has a `value` field
        self._valueless_read_line = 0
        self._unknown_field_reasons: set[str] = set()

    def finish(self) -> None:
        """Check the history as a whole, after its last record. Raise `Malformed` if it has no operations, or no read has a result."""
        if self._valueless_read_line and not self.has_read_value:
            raise Malformed(
                self._valueless_read_line,
                "no successful read has a `value` field: record the result of each read in `value`, and write null (nil) for an absent key",
            )
        if self._marker_line and not self._has_operation:
            fields = ", ".join(self._marker_fields[:8])
            raise Malformed(
                self._marker_line,
                "not a history: a record needs process, type and f, but this one has "
                f"{fields or 'no fields'}. Each operation has two records, its invocation and "
                "its result (see `faultline check --help`)",
            )

    def entry(self, found: dict[str, Any], line: int) -> HistoryEntry | None:
        """None for what is passed over. Raises `Malformed`."""
        unknown: list[str] = []
        if not found.keys() <= FIELDS:
            found, unknown = self._fields_by_name(found, line)
        process = found.get("process")
        if process is None:
            self._pass_over_marker(found, line, unknown)
            return None
        name = self.processes.get(process) if type(process) in (int, str) else None
        if name is None:
            name = self._process(process, line)
        if name == NEMESIS:
            return self._reset_by_nemesis(found, line)
        self._has_operation = True
        for field in unknown:
            if field.lower() in _KEYS and "key" not in found:
                raise Malformed(
                    line,
                    f"field `{field}` looks like the operation's key: rename it to `key`, or remove it if it is not",
                )
            ordered = found.get("time") is not None or found.get("index") is not None
            self._count_unknown_field(
                field, "" if ordered or field.lower() not in _CLOCKS else ", so that the lines' order counts"
            )
        said = name_of(found.get("f"))
        kind = name_of(found.get("type"))
        value = found.get("value")
        key = found.get("key")
        if value is None and unknown and "value" not in found:
            value = MissingValue(unknown[0])
        node = found.get("node")
        error = found.get("error")
        index = found.get("index")
        time_ns = found.get("time")
        entry = HistoryEntry(
            line=line,
            kind=self._kinds.get(kind) or self._kind(kind, line, unknown),
            process=name,
            f=self.fs.get(said) or self._f(said, line, unknown),
            value=intern(value) if type(value) is str else value,
            key=intern(key) if type(key) is str else key,
            index=index if index is None else whole_of(index, "index", line),
            time_ns=time_ns if time_ns is None else whole_of(time_ns, "time (in nanoseconds)", line, _WITHOUT_TIMES),
            node=intern(name_of(node)) if node else "",
            error="" if error is None else intern(name_of(error) or edn_text(error)),
        )
        if not self.has_read_value and entry.kind == "ok" and entry.f in READS:
            self._note_read(line, has_value="value" in found or bool(unknown))
        return entry

    def _note_read(self, line: int, *, has_value: bool) -> None:
        """A result under an unknown field name counts as a value here: `MissingValue` reports it, with that name."""
        self.has_read_value = has_value
        self._valueless_read_line = self._valueless_read_line or line

    def _process(self, process: Any, line: int) -> str:
        name = intern(process_of(process, line))
        if type(process) in (int, str):
            self.processes[process] = name
        return name

    def _kind(self, said: str, line: int, unknown: list[str]) -> str:
        if not said.strip(" :"):
            raise Malformed(line, f"record has no `type` (invoke, ok, fail or info).{_other_fields_hint(unknown)}")
        kind = self._kinds[said] = kind_of(said, line)
        return kind

    def _f(self, said: str, line: int, unknown: list[str]) -> str:
        f = intern(said.strip(" :").lower())
        if not f:
            raise Malformed(line, f"record has no `f` (the operation name).{_other_fields_hint(unknown)}")
        self.fs[said] = f
        return f

    def _fields_by_name(self, found: dict[str, Any], line: int) -> tuple[dict[str, Any], list[str]]:
        """The fields by their names, and the names that are none. Raises `Malformed` for a field that is there twice."""
        fields: dict[str, Any] = {}
        unknown: list[str] = []
        for written_name, value in found.items():
            name = self._fields.get(written_name)
            if name is None:
                plain = written_name.strip(' :"').lower()
                name = self._fields[written_name] = plain if plain in FIELDS else ""
            if not name:
                unknown.append(written_name.strip(":"))
            elif name in fields:
                raise Malformed(line, f"duplicate field {name}")
            else:
                fields[name] = value
        return fields, unknown

    def _pass_over_marker(self, found: dict[str, Any], line: int, unknown: list[str]) -> None:
        kind = name_of(found.get("type")).strip().lower()
        if kind in ("invoke", "ok", "fail") or (found.get("f") is not None and kind != "info"):
            raise Malformed(line, f"record has no `process` (the client id).{_other_fields_hint(unknown)}")
        self._passed["records without a process"] += 1
        if not self._marker_line:
            self._marker_line = line
            self._marker_fields = [*found, *unknown]
        self._markers += 1
        if not self._has_operation and self._markers > HISTORY_PREAMBLE_RECORDS_MAX:
            self.finish()

    def _reset_by_nemesis(self, found: dict[str, Any], line: int) -> HistoryEntry | None:
        if self._resets and found.get("f") == "reset" and found.get("value") is None:
            time_ns = whole_of(found.get("time"), "time", line)
            index = whole_of(found.get("index"), "index", line)
            self._has_operation = True
            return HistoryEntry(line=line, kind="info", process=None, f="reset", time_ns=time_ns, index=index)
        self._passed["records of the nemesis"] += 1
        return None

    def _count_unknown_field(self, unknown: str, consequence: str) -> None:
        reason = f"fields called {unknown[:40]}{consequence}"
        if len(self._unknown_field_reasons) < _STRANGE_MAX:
            self._unknown_field_reasons.add(reason)
        self._passed[reason if reason in self._unknown_field_reasons else "fields of other names"] += 1


def _other_fields_hint(unknown: list[str]) -> str:
    """The fields that a record has under names of its own, one of which may be the missing one."""
    return f" Its other fields are {', '.join(unknown[:5])}" if unknown else ""
