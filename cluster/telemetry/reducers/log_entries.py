"""Gives short names to the newest entries of a Raft log, such as `x=1`, and keeps entries that were overwritten."""

import re
from typing import Final

from msgspec.structs import replace

from cluster.core.errors import ProtocolError
from cluster.core.kv.ops import Cas, Delete, InSession, Put, Stamped, decode_command
from cluster.core.raft.log import Log
from cluster.core.raft.messages import Entry, EntryKind
from cluster.telemetry.event_types.reported_state import ReportedLog
from cluster.telemetry.events import LogTruncated, NodeState
from cluster.telemetry.view import NodeView, Overwrite

# The Raft screen has room for about this many entries, each with this many characters.
NAMED_ENTRIES_MAX: Final = 8
_NAME_CHARS_MAX: Final = 16
# An entry of a user-supplied node can have any shape, and may be truncated. These are the fields of a request.
_REQUEST_FIELD: Final = re.compile(r'"(type|key|value)": ?"?([^",{}\[\]]+)')


def name_last_entries(log: Log) -> tuple[str, ...]:
    first = max(log.first_index, log.last_index - NAMED_ENTRIES_MAX + 1)
    return tuple(name_entry(entry) for entry in log.slice(first, log.last_index))


def name_entry(entry: Entry) -> str:
    return _describe_entry(entry)[:_NAME_CHARS_MAX]


def _describe_entry(entry: Entry) -> str:
    if entry.kind != EntryKind.COMMAND:
        return "no-op" if entry.kind == EntryKind.NOOP else "config"
    try:
        command: object = decode_command(entry.data)
    except ProtocolError:  # applying the entry reports this
        return ""
    command = command.write if isinstance(command, Stamped) else command
    command = command.write if isinstance(command, InSession) else command
    verb = "clock" if command is None else type(command).__name__.lower()
    if not isinstance(command, Put | Cas | Delete):
        return "session" if verb.endswith("session") else verb
    # The workload's keys are long paths, and its values are long too.
    if isinstance(command, Put) and "/" not in command.key:
        return f"{command.key}={command.value[:_NAME_CHARS_MAX]}"
    key = command.key.rpartition("/")[2]
    is_numbered = key != command.key and key.isdecimal()  # the bare number would look like an index
    return f"{verb[:3]} …{command.key[-2:]}" if is_numbered else f"{verb[:3]} {key}"


def names_by_index(state: NodeState) -> dict[int, str]:
    return dict(enumerate(state.last_entries, state.last_index - len(state.last_entries) + 1))


def with_truncation(node: NodeView, event: LogTruncated) -> NodeView:
    """Keep the discarded entries that a built-in node had reported."""
    state = node.state
    if state is None or state.last_index < event.from_index:
        return node
    overwrite = Overwrite(event.at_us, event.from_index, state.last_index, state.log, names_by_index(state))
    return replace(node, overwrite=overwrite)


def with_reported_log(node: NodeView, before: ReportedLog | None, log: ReportedLog, at_us: int) -> NodeView:
    """Name the new entries of a user-supplied node, and keep those that they replace."""
    if not log.changed_index:
        return node
    if before is not None and log.deleted_count and log.changed_index <= before.last_index:
        overwrite = Overwrite(at_us, log.changed_index, before.last_index, before.runs, node.entry_names)
        node = replace(node, overwrite=overwrite)
    kept = range(log.last_index - NAMED_ENTRIES_MAX + 1, log.changed_index)
    names = {index: name for index, name in node.entry_names.items() if index in kept}
    return replace(node, entry_names=names | dict(enumerate(map(_name_json_entry, log.entries), log.changed_index)))


def _name_json_entry(text: str) -> str:
    fields = dict(_REQUEST_FIELD.findall(text))
    if "key" in fields and "value" in fields:
        return f"{fields['key']}={fields['value']}"[:_NAME_CHARS_MAX]
    return " ".join(fields[name] for name in ("type", "key") if name in fields)[:_NAME_CHARS_MAX]
