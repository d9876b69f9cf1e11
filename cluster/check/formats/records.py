"""Converts the records of a history file (JSON objects or EDN maps) to `HistoryEntry` objects.

An example of a record is `{"process": 0, "type": "ok", "f": "read", "value": 3}`. Its fields:
- `process`: a number or a name. The process `nemesis` injects faults, and all others are clients.
- `type`: invoke, ok, fail or info.
- `f`: the operation name. As in Elle's examples, transactions may omit it, and then also `process` if there is only
  one client.
- `value`: the value read, written or appended; `[expected, new]` for cas.
- Optional: `time` (nanoseconds), `key`, `node` (the responding node), `index` and `error`.

Field names, types and operation names are case-insensitive. A record without a process is a *marker*, such as the start
of a test phase. Markers and unknown fields are skipped, but are counted so that no data is lost silently.
"""

from sys import intern
from typing import Any

from cluster.check.formats.edn import edn_text
from cluster.check.formats.entry import (
    NEMESIS,
    HistoryEntry,
    Malformed,
    MissingValue,
    SkipReasons,
    extract_name,
    parse_integer,
    parse_kind,
    parse_process,
)
from cluster.check.formats.unsupported_models import SAMPLE_ENTRIES, is_transaction, reject_unsupported_model
from cluster.text.input_limits import HISTORY_PREAMBLE_RECORDS_MAX

FIELDS = frozenset(("type", "process", "f", "value", "key", "index", "time", "node", "error"))
READ_NAMES = ("read", "get")
# A true value in one of these fields marks a read at the end of a test, and sets `HistoryEntry.is_final`. Only some
# checkers (see `check.workloads`) use that flag, so these fields are still reported as unknown.
FINAL_FIELDS = ("final", "final?", "seek-to-beginning?")
# The count of an unknown field `val` has the label "fields called val". Labels are keys in the JSON report, so the next
# two strings must not change.
UNKNOWN_FIELD_PREFIX = "fields called "
# Added to the label if the field looks like a misnamed `time`, to warn that the records are checked in file order.
MISNAMED_TIME_SUFFIX = ", so that the lines' order counts"
_FLAGS = {"true": True, "1": True, "false": False, "0": False, "nil": False}
_OMIT_TIME_HINT = "; if the lines are already in order, omit `time`"
_KEY_LIKE_FIELDS = frozenset(("k", "keys", "obj", "object", "register", "reg", "variable", "var"))
# Likely misnamings of `time`.
_TIME_LIKE_FIELDS = frozenset(("timestamp", "ts", "at", "when", "clock", "date", "datetime", "time_ns", "at_us"))
_UNKNOWN_FIELDS_MAX = 20  # distinct unknown field names that are counted individually


class RecordParser:
    """Parses the records of one history.

    Args:
        skipped: Receives the counts of skipped input, by reason.
        reset_empties_store: Whether a `reset` by the nemesis empties the store, as in faultline's histories. Such a
            record then becomes an entry. In Jepsen's histories, it only resets clocks.
    """

    def __init__(self, skipped: SkipReasons, reset_empties_store: bool) -> None:
        self._skipped = skipped
        self._reset_empties_store = reset_empties_store
        self._fields: dict[str, str] = {}  # name as written -> canonical name, or "" if unknown
        # Caches from the spelling in the history to the canonical form.
        self._kinds: dict[str, str] = {}
        self.operation_names: dict[str, str] = {}
        self.processes: dict[int | str, str] = {}
        self._has_operation = False
        self._omits_f = False
        self._omits_process = False
        # Operations without a process are an error. It is raised after a few of them, which may reveal the model.
        self._anonymous: list[HistoryEntry] = []
        self._anonymous_hint = ""
        self._markers = 0
        self._marker_line = 0  # the line of the first marker, and its fields
        self._marker_fields: list[str] = []
        self.has_read_value = False  # whether any successful read has a `value` field
        self._valueless_read_line = 0
        self._unknown_field_reasons: set[str] = set()

    def finish(self) -> None:
        """Raise `Malformed` if the history has only markers, or if none of its successful reads has a result."""
        self._reject_anonymous()
        if self._valueless_read_line and not self.has_read_value:
            raise Malformed(
                self._valueless_read_line,
                "no successful read has a `value` field: record the result of each read in `value`, "
                "and write null (nil) for an absent key",
            )
        if self._marker_line and not self._has_operation:
            fields = ", ".join(self._marker_fields[:8])
            raise Malformed(
                self._marker_line,
                "not a history: a record needs the fields `process`, `type` and `f`, but this one has "
                f"{fields or 'no fields'}. Each operation has two records, its invocation and "
                "its result (see `faultline check --help`)",
            )

    def parse_record(self, record: dict[str, Any], line: int) -> HistoryEntry | None:
        """Convert a record to an entry, or return None to skip it. Raise `Malformed` for a missing or invalid field."""
        unknown: list[str] = []
        is_final = False
        if not record.keys() <= FIELDS:
            is_final = _parse_final_flags(record, line)
            record, unknown = self._split_known_fields(record, line)
        process = record.get("process")
        if process is None and record.get("f") is None and self._is_sequential(record):
            process = 0
        if process is None:
            self._skip_marker(record, line, unknown)
            return None
        name = self.processes.get(process) if type(process) in (int, str) else None
        if name is None:
            name = self._parse_process(process, line)
        if name == NEMESIS:
            return self._parse_nemesis_record(record, line)
        if not self._has_operation:
            self._reject_anonymous()
            self._has_operation = True
        for field in unknown:
            # Skipping a misnamed key would cause all keys to be checked as one register.
            if field.lower() in _KEY_LIKE_FIELDS and "key" not in record:
                raise Malformed(
                    line,
                    f"field `{field}` looks like the operation's key: if so, rename it to `key`; if not, remove it",
                )
            ordered = record.get("time") is not None or record.get("index") is not None
            self._count_unknown_field(
                field, "" if ordered or field.lower() not in _TIME_LIKE_FIELDS else MISNAMED_TIME_SUFFIX
            )
        spelling = extract_name(record.get("f")) or self._infer_operation_name(record, line)
        kind = extract_name(record.get("type")) or _reject_non_name(record, "type", line)
        value = record.get("value")
        key = record.get("key")
        if value is None and unknown and "value" not in record:
            value = MissingValue(unknown[0])
        node = record.get("node")
        error = record.get("error")
        index = record.get("index")
        time_ns = record.get("time")
        entry = HistoryEntry(
            line=line,
            kind=self._kinds.get(kind) or self._parse_type_field(kind, line, unknown),
            process=name,
            f=self.operation_names.get(spelling) or self._parse_operation_name(spelling, line, unknown),
            value=intern(value) if type(value) is str else value,
            key=intern(key) if type(key) is str else key,
            index=index if index is None else parse_integer(index, "index", line),
            time_ns=time_ns
            if time_ns is None
            else parse_integer(time_ns, "time (in nanoseconds)", line, _OMIT_TIME_HINT),
            node="" if node is None else intern(node if type(node) is str else extract_name(node) or edn_text(node)),
            error="" if error is None else intern(extract_name(error) or edn_text(error)),
            is_final=is_final,
        )
        if not self.has_read_value and entry.kind == "ok" and entry.f in READ_NAMES:
            # An unknown field may be a misnamed result. That case gets its own error later, which names the field (see
            # `MissingValue`).
            self._track_read_result(line, has_value="value" in record or bool(unknown))
        return entry

    def _is_sequential(self, record: dict[str, Any]) -> bool:
        """Return whether the record is a transaction, and the history has named no process so far."""
        if not is_transaction(record.get("value")):
            return False
        self._omits_process = self._omits_process or not self._has_operation
        return self._omits_process

    def _infer_operation_name(self, record: dict[str, Any], line: int) -> str:
        """Return "txn" for a transaction without `f` and for such records after it, and otherwise ""."""
        _reject_non_name(record, "f", line)
        self._omits_f = self._omits_f or is_transaction(record.get("value"))
        return "txn" if self._omits_f else ""

    def _track_read_result(self, line: int, *, has_value: bool) -> None:
        """Record whether a successful read has a result. `finish` rejects a history if all such reads lack one."""
        self.has_read_value = has_value
        self._valueless_read_line = self._valueless_read_line or line

    def _parse_process(self, process: Any, line: int) -> str:
        name = intern(parse_process(process, line))
        if type(process) in (int, str):
            self.processes[process] = name
        return name

    def _parse_type_field(self, spelling: str, line: int, unknown_fields: list[str]) -> str:
        if not spelling.strip(" :"):
            raise Malformed(
                line, f"record has no `type` (invoke, ok, fail or info).{_other_fields_hint(unknown_fields)}"
            )
        kind = self._kinds[spelling] = parse_kind(spelling, line)
        return kind

    def _parse_operation_name(self, spelling: str, line: int, unknown_fields: list[str]) -> str:
        f = intern(spelling.strip(" :").lower())
        if not f:
            raise Malformed(line, f"record has no `f` (the operation name).{_other_fields_hint(unknown_fields)}")
        self.operation_names[spelling] = f
        return f

    def _split_known_fields(self, record: dict[str, Any], line: int) -> tuple[dict[str, Any], list[str]]:
        """Return the known fields by canonical name, and the unknown names. Raise `Malformed` for a duplicate."""
        fields: dict[str, Any] = {}
        unknown: list[str] = []
        for written_name, value in record.items():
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

    def _skip_marker(self, record: dict[str, Any], line: int, unknown_fields: list[str]) -> None:
        """Count a record that has no process as skipped. Raise `Malformed` if it looks like an operation."""
        kind = extract_name(record.get("type")).strip().lower()
        if kind in ("invoke", "ok", "fail") or (record.get("f") is not None and kind != "info"):
            f = extract_name(record.get("f"))
            self._anonymous.append(HistoryEntry(line=line, kind=kind, process=None, f=f, value=record.get("value")))
            self._anonymous_hint = self._anonymous_hint or _other_fields_hint(unknown_fields)
            if self._has_operation or len(self._anonymous) == SAMPLE_ENTRIES:
                self._reject_anonymous()
            return
        self._skipped["records without a process"] += 1
        if not self._marker_line:
            self._marker_line = line
            self._marker_fields = [*record, *unknown_fields]
        self._markers += 1
        if not self._has_operation and self._markers > HISTORY_PREAMBLE_RECORDS_MAX:
            self.finish()

    def _reject_anonymous(self) -> None:
        if self._anonymous:
            reject_unsupported_model(self._anonymous)
            raise Malformed(self._anonymous[0].line, f"record has no `process` (the client id).{self._anonymous_hint}")

    def _parse_nemesis_record(self, record: dict[str, Any], line: int) -> HistoryEntry | None:
        """Return the entry for a nemesis record that empties the store. Count any other nemesis record as skipped."""
        if self._reset_empties_store and record.get("f") == "reset" and record.get("value") is None:
            time_ns = parse_integer(record.get("time"), "time", line)
            index = parse_integer(record.get("index"), "index", line)
            self._has_operation = True
            return HistoryEntry(line=line, kind="info", process=None, f="reset", time_ns=time_ns, index=index)
        self._skipped["records of the nemesis"] += 1
        return None

    def _count_unknown_field(self, field_name: str, suffix: str) -> None:
        reason = f"{UNKNOWN_FIELD_PREFIX}{field_name[:40]}{suffix}"
        if len(self._unknown_field_reasons) < _UNKNOWN_FIELDS_MAX:
            self._unknown_field_reasons.add(reason)
        self._skipped[reason if reason in self._unknown_field_reasons else "fields of other names"] += 1


def _parse_final_flags(record: dict[str, Any], line: int) -> bool:
    is_final = False
    for written_name, value in record.items():
        name = written_name.strip(' :"').lower()
        if name in FINAL_FIELDS:
            flag = _FLAGS.get((extract_name(value) or edn_text(value)).lower())
            if flag is None:
                raise Malformed(line, f"`{name}` must be true or false, not {edn_text(value)[:40]}")
            is_final |= flag
    return is_final


def _reject_non_name(record: dict[str, Any], field_name: str, line: int) -> str:
    """Raise `Malformed` if a field that should hold a name has another type. Return "" if it is missing or empty."""
    value = record.get(field_name)
    if value is not None and value != "":
        raise Malformed(line, f"`{field_name}` must be a name, not {edn_text(value)[:40]}")
    return ""


def _other_fields_hint(unknown_fields: list[str]) -> str:
    """Return a hint for a missing-field error. It lists the unknown fields, in case the field was misnamed."""
    return f" Its other fields are {', '.join(unknown_fields[:5])}" if unknown_fields else ""
