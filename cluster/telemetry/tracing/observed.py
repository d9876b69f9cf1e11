"""Represents the activity of user-supplied nodes in the debugger's trace.

Built-in nodes report their own turns, but user-supplied nodes do not. Their turns are built from the observations of
the router.

The router cannot see what triggered a turn, so an observation takes its place as the turn's input. There are five
kinds (`ObservedInput`). For example, a request to n1 and its response become two turns: `Delivered` when the router
delivers the request, and `Emitted` when n1 sends the response. The response's `MessageRecord.cause` links the two.

If the node reports its state, a turn that changes the state has a `StateChanged` among its reports.
"""

import re
from collections.abc import Iterable
from functools import lru_cache
from typing import Literal

import msgspec

from cluster.commands.state_conditions import LOG, OWN_ROLE, TRUNCATE, UNKNOWN, VOTE, FieldChanges, FieldValue
from cluster.core.errors import UNDECODABLE
from cluster.telemetry.event_types.messages import MessageRecord
from cluster.telemetry.event_types.reported_state import ReportedLog, ReportedState
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.plaintext import mask_controls

_HEADER_FIELDS = ("type", "msg_id", "in_reply_to")
# Matches message IDs, to exclude them from searches. They are small integers, which would match by accident.
_ID_FIELD = re.compile(r'"(?:msg_id|in_reply_to)"\s*:\s*-?\d+')
_NUMERIC_FIELD = re.compile(r'"([^"\\]+)"\s*:\s*(-?\d{1,18}|true|false)\s*[,}]')
_NUMBER = re.compile(r"-?\d+")
_BOOLEANS = {"true": 1, "false": 0}
_FIELD_LABELS_MAX = 6


class ObservedMessage(msgspec.Struct, frozen=True, gc=False):
    """A message as the router logged it.

    `is_routine` is true if messages of its type were frequent when it was sent, as heartbeats are.
    """

    record: MessageRecord
    is_routine: bool = False

    @property
    def body_without_ids(self) -> str:
        """The body's text without its message IDs. This text is identical for all copies of a broadcast."""
        return _ID_FIELD.sub("", self.record.body)

    def contains(self, term: str) -> bool:
        """Return whether the body contains the search text `term`, ignoring case. A number must match as a whole."""
        if _NUMBER.fullmatch(term):
            return term in self.record.body and _compile_number_pattern(term).search(self.body_without_ids) is not None
        return term.lower() in self.record.body.lower()

    def numeric_fields(self) -> dict[str, int]:
        """Return the body's integer and boolean fields by name."""
        fields = self._decode()
        if fields is not None:
            return {name: int(value) for name, value in fields.items() if isinstance(value, int)}
        # A truncated body cannot be parsed. It is searched as text, which also finds the fields of nested objects.
        found = reversed(_NUMERIC_FIELD.findall(self.record.body))
        return {name: _BOOLEANS[value] if value in _BOOLEANS else int(value) for name, value in found}

    def field_labels(self) -> list[str]:
        """Return the first fields of the body as `name=JSON`, except for its type and IDs."""
        fields = [(name, value) for name, value in (self._decode() or {}).items() if name not in _HEADER_FIELDS]
        return [f"{name}={msgspec.json.encode(value).decode()}" for name, value in fields[:_FIELD_LABELS_MAX]]

    def _decode(self) -> dict[str, object] | None:
        try:
            body = msgspec.json.decode(self.record.body)
        except UNDECODABLE:
            return None
        return body if isinstance(body, dict) else None


@lru_cache(maxsize=16)
def _compile_number_pattern(digits: str) -> re.Pattern[str]:
    return re.compile(rf"(?<![\w.-]){digits}(?![\w.])")


def compile_terms(terms: Iterable[str]) -> list[re.Pattern[str]]:
    """Compile the terms of a search in logs. Case is ignored, and a number matches as a whole."""
    return [re.compile(rf"\b{term}\b" if term.isdigit() else re.escape(term), re.IGNORECASE) for term in terms]


class Delivered(msgspec.Struct, frozen=True, gc=False):
    """The router delivered a message to the node.

    Attributes:
        sender: A node, `traffic.CLIENTS`, or a store that the router provides, such as lin-kv.
        is_notable: Whether to show the message even if `message.is_routine` is true. This is set if the user acted on
            the message, for example by holding or editing it, or delivered it by single-stepping the cluster.
    """

    sender: str
    message: ObservedMessage
    is_notable: bool = False


class Emitted(msgspec.Struct, frozen=True, gc=False):
    """The node sent one or more messages.

    Attributes:
        message: The first of the messages. The turn lists all of them, in `Turn.sent`.
        is_edit: Whether the user changed the body of the message.
    """

    message: ObservedMessage
    is_edit: bool = False


class RoleInferred(msgspec.Struct, frozen=True, gc=False):
    """The node's messages show that it became the leader or stopped being the leader. `evidence` is for display."""

    evidence: str


class StateObserved(msgspec.Struct, frozen=True, gc=False):
    """The node reported a change of its state that cannot be attributed to the delivery of a message."""


class Noted(msgspec.Struct, frozen=True, gc=False):
    """A server logged a line or changed its opinion of a peer, or a client began or ended an operation on a server."""

    kind: Literal["log", "suspicion", "history"]
    text: str
    operation: HistoryLine | None = None


ObservedInput = Delivered | Emitted | RoleInferred | StateObserved | Noted


class StateChanged(msgspec.Struct, frozen=True, gc=False):
    """A node's reported state before and after a turn.

    A simulated node reports once for all messages that arrive together. The turn receives the last of them, and
    `earlier_message_count` counts the others.
    """

    before: ReportedState
    after: ReportedState
    earlier_message_count: int = 0

    @property
    def changes(self) -> FieldChanges:
        """The old and new values of the changed fields, by lower-case name. The log appears as `last_index`."""
        before, after = self.before, self.after
        changes = {
            name.lower(): (read_field(before, name), read_field(after, name))
            for name in after.fields | before.fields
            if before.fields.get(name) != after.fields.get(name)
        }
        if before.raft_role != after.raft_role:
            changes["role"] = (mask_controls(before.raft_role) or UNKNOWN, mask_controls(after.raft_role) or UNKNOWN)
        elif after.raft_role:
            changes.pop("role", None)  # two words for one role
        old_index, new_index = (UNKNOWN if log is None else log.last_index for log in (before.log, after.log))
        if old_index != new_index:
            changes["last_index"] = (old_index, new_index)
        return changes

    @property
    def actions(self) -> FieldChanges:
        """A vote, a role in the node's own word, and the changes of the log, as a `StateCondition` matches them."""
        actions: dict[str, tuple[FieldValue, FieldValue]] = {}
        if self.before.fields.get("role") != self.after.fields.get("role"):
            actions[OWN_ROLE] = (read_field(self.before, "role"), read_field(self.after, "role"))
        candidate = self.after.value("voted_for")
        # A vote that a process reports first has been read from disk. A node can vote alike in consecutive terms.
        if candidate is not None and self.before.fields and not self.changes.keys().isdisjoint(("voted_for", "term")):
            actions[VOTE] = (UNKNOWN, candidate)
        if self.deleted_range is not None:
            actions[TRUNCATE] = (UNKNOWN, self.deleted_range[0])
        if (log := self.changed_log) and log.changed_index:
            has_written = log.changed_index <= log.last_index
            actions[LOG] = (
                log.changed_index - 1 if has_written else log.last_index + log.deleted_count,
                log.last_index,
            )
        return actions

    @property
    def changed_log(self) -> ReportedLog | None:
        return None if self.after.log is self.before.log else self.after.log

    @property
    def deleted_range(self) -> tuple[int, int] | None:
        """The first and last index of the log entries that were deleted or replaced, if any."""
        log = self.changed_log
        return (log.changed_index, log.changed_index + log.deleted_count - 1) if log and log.deleted_count else None


def list_field_names(state: ReportedState) -> set[str]:
    """Return the names that `StateChanged.changes` uses for the fields of `state`."""
    return {name.lower() for name in state.fields} | (set() if state.log is None else {"last_index"})


def read_field(state: ReportedState, name: str) -> FieldValue:
    """Return an integer, a string or null as such, and any other value as JSON text. Text is safe to display."""
    text = state.fields.get(name, UNKNOWN)
    value = state.value(name)
    if text == "null":
        return None
    if type(value) is int:
        return value
    return mask_controls(value if isinstance(value, str) and value else text)
