"""`ProgramState`: the fields that a node has reported, and their validation."""

import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

import msgspec

from cluster.check.states.log import InvalidState, StateLog, format_value, is_number, update_log
from cluster.core.types import Micros, NodeId
from cluster.telemetry.event_types.reported_state import (
    FIELD_NAME_CHARS_MAX,
    FIELDS_MAX,
    SHOWN_VALUE_CHARS_MAX,
    StateReported,
    to_raft_role,
)

VALUE_BYTES_MAX: Final = 64 * 1024
FIELD_NAME: Final = re.compile(rf"[^\W\d][\w.-]{{0,{FIELD_NAME_CHARS_MAX - 1}}}")

_ROLE = re.compile(r"(?:raft|node|server|state|role|type)*(leader|follower|precandidate|candidate|learner)(?:state)?")
_ROLE_DETAILS = re.compile(r"(?<=\w)(?: \{|[{@]|\([A-Z]).*", re.DOTALL)  # as in `Leader { next: 3 }` and `Leader@1f`
# As in `Some(2)`, `NodeId(2)`, `Optional[2]` and `"a"`
_WRAPPED_NAME = re.compile(r"""(?:[A-Z]\w*[(\[]|b?["'])(.*)[)\]"']""")
# The long numbers are -1 without a sign, and the largest signed integers.
_NOBODY = re.compile(
    r"-1?|<?(?:null|nil|none)>?|undefined|nobody|no[-_ ]?(?:one|vote)|not[-_ ]?voted|optional\w*\.empty"
    rf"|0{{8}}[0-]*|{2**31 - 1}|{2**32 - 1}|{2**63 - 1}|{2**64 - 1}",
    re.IGNORECASE,
)
_WRAPPERS_MAX: Final = 4
_SYNONYMS: Final = {"currentterm": "term", "commitindex": "commit", "vote": "voted_for"}


class ProgramState(msgspec.Struct, frozen=True):
    """The known fields of a node's process. The values are shared, and never modified."""

    fields: dict[str, Any] = {}
    log: StateLog | None = None

    def has(self, name: str) -> bool:
        return self.log is not None if name == "log" else name in self.fields

    def without(self, name: str) -> ProgramState:
        fields = {other: value for other, value in self.fields.items() if other != name}
        return ProgramState(fields, None if name == "log" else self.log)

    def updated(self, name: str, value: Any, nodes: Sequence[NodeId]) -> ProgramState:
        """Return the state with one field changed. Raise `InvalidState` if its name or value is invalid."""
        if name == "log":
            return ProgramState(self.fields, update_log(self.log, value))
        if name in _PARSERS:
            value = _PARSERS[name](value, nodes)
        elif not FIELD_NAME.fullmatch(name):
            raise InvalidState(f"a field's name must be one word of at most {FIELD_NAME_CHARS_MAX} characters")
        elif len(msgspec.json.encode(value)) > VALUE_BYTES_MAX:
            raise InvalidState(f"the value is larger than {VALUE_BYTES_MAX >> 10} KiB; report a summary")
        if name not in self.fields and len(self.fields) >= FIELDS_MAX:
            raise InvalidState(f"a node can have at most {FIELDS_MAX} fields")
        return ProgramState({**self.fields, name: value}, self.log)

    def describe_change(self, earlier: ProgramState, at_us: Micros, node: NodeId, epoch: int) -> StateReported | None:
        """Return the event for the differences from `earlier`, or None if there are none."""
        fields = {name: "" for name in earlier.fields if name not in self.fields}
        for name, value in self.fields.items():
            if name not in earlier.fields or earlier.fields[name] != value:
                fields[name] = format_value(value, SHOWN_VALUE_CHARS_MAX)
        log = None
        if self.log is None and earlier.log is not None:
            fields["log"] = ""
        elif self.log is not None and self.log != earlier.log:
            log = self.log.describe_change(earlier.log or StateLog())
        return StateReported(at_us, node, epoch, fields, log) if fields or log else None


def normalize_name(name: str) -> str:
    """Return the documented field for a spelling such as `votedFor`, and any other name as it is."""
    return _DOCUMENTED_NAMES.get(name.lower().replace("_", "").replace("-", ""), name)


def find_near_misses(fields: Mapping[str, Any]) -> dict[str, str]:
    """Return the documented field that each field probably means, if that one is not reported too."""
    meanings = {name: _SYNONYMS.get(name.lower().replace("_", ""), "") for name in fields}
    for name in ("state", "status"):
        if isinstance(fields.get(name), str) and _ROLE.search(fields[name].lower()):
            meanings[name] = "role"
    return {name: meaning for name, meaning in meanings.items() if meaning and meaning not in fields}


def read_name(value: Any) -> str:
    """Return a program's name for a node, without the wrappers of its language, or "" if it means nobody."""
    name = str(value).strip()
    for _ in range(_WRAPPERS_MAX):
        if wrapped := _WRAPPED_NAME.fullmatch(name):
            name = wrapped[1]
    return "" if _NOBODY.fullmatch(name) else name


def read_role(fields: Mapping[str, Any]) -> str:
    """Return the role for Raft's checks, or "". Without votes, each shard may have a primary in the same term."""
    role: str = fields.get("role", "")
    return to_raft_role(role) if "voted_for" in fields else role


def _parse_role(value: Any, _nodes: Sequence[NodeId]) -> str:
    """Accept the usual spellings, such as `LEADER`, `State.Leader` and `StateLeader`."""
    if isinstance(value, str):
        for text in (value, _ROLE_DETAILS.sub("", value)):
            if role := _ROLE.fullmatch("".join(filter(str.isalpha, text.lower().rpartition(".")[2]))):
                return role[1]
    if not isinstance(value, str) or not 0 < len(value) <= FIELD_NAME_CHARS_MAX:
        raise InvalidState(f'expected a word such as "leader", got {format_value(value)}')
    return value.lower()


def _parse_number(value: Any, _nodes: Sequence[NodeId]) -> int:
    if not is_number(value, -1):  # many programs start at -1
        raise InvalidState(f"expected an integer from 0, got {format_value(value)}")
    return max(0, int(value))


def _parse_vote(value: Any, nodes: Sequence[NodeId]) -> NodeId | None:
    name = value if value in nodes else read_name(value)
    if name not in ("", *nodes):
        raise InvalidState(f'expected null or a node ID such as "{nodes[0]}", got {format_value(value)}')
    return name or None


def _parse_nodes(value: Any, nodes: Sequence[NodeId]) -> list[NodeId]:
    listed = [] if value is None else value  # Go encodes an empty slice as null
    if not isinstance(listed, list) or any(node not in nodes for node in listed):
        raise InvalidState(f'expected a list of node IDs such as "{nodes[0]}", got {format_value(value)}')
    return [node for node in nodes if node in listed]


_PARSERS: Final[Mapping[str, Callable[[Any, Sequence[NodeId]], Any]]] = {
    "role": _parse_role,
    "term": _parse_number,
    "voted_for": _parse_vote,
    "commit": _parse_number,
    "voters": _parse_nodes,
    "suspects": _parse_nodes,
}
DOCUMENTED_FIELDS: Final = (*_PARSERS, "log")
_DOCUMENTED_NAMES: Final = {name.replace("_", ""): name for name in DOCUMENTED_FIELDS}
