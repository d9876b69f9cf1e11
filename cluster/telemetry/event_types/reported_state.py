"""The state that a user-supplied node reports about itself, as events and as the screens keep it.

A state is a set of named *fields* with JSON values. A node reports them on stderr, or a `--watch` expression reads
them. The *documented* fields are checked before they reach an event, and have these forms:

    role                A lower-case string, such as "leader", "follower", "candidate" or any other word
    term, commit        Integers from 0
    voted_for           A node of the lab, null, or a text such as "ID 7" for a name that matches no server
    voters, suspects    Lists of nodes of the lab
    log                 Not a field of an event, but a `ReportedLog`

Text from a node is untrusted, and must be escaped for display.
"""

from collections.abc import Iterable
from typing import Any, Final

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.core.types import SECOND, Micros, NodeId, Role
from cluster.telemetry.event_types.node_events import NodeState, TermRun

FIELDS_MAX: Final = 32  # per node
FIELD_NAME_CHARS_MAX: Final = 40
SHOWN_VALUE_CHARS_MAX: Final = 1_000  # an event truncates a longer value, and ends it with "…"
SHOWN_ENTRIES_MAX: Final = 4
SHOWN_ENTRY_CHARS_MAX: Final = 160
FACTS_MAX: Final = 12
# The text of a warning in a repro's recording. Readers recognize it, so do not reword it.
STATES_MERGED: Final = "older changes of state are merged to fit the recording; to see each one, add the program"
# A server's own ID. It enables stricter rules, so it needs a name that no program uses for a field of its own.
ID_FIELD: Final = "faultline_id"
# The roles of the nodes that one process runs. Its own role then only shows whether any of them leads.
HOSTED_FIELD: Final = "hosted_nodes"
ROLE_SYNONYMS: Final = {
    **dict.fromkeys(("primary", "master", "leading", "l"), "leader"),
    **dict.fromkeys(("secondary", "backup", "replica", "standby", "slave", "following", "f"), "follower"),
    "c": "candidate",
    **dict.fromkeys(("nonvoter", "observer"), "learner"),
}


def to_raft_role(role: str) -> str:
    """Return Raft's word for a stored role, such as `leader` for `role.primary`, or else the role itself."""
    word = "".join(filter(str.isalpha, role.rpartition(".")[2])).removeprefix("state").removeprefix("role")
    return ROLE_SYNONYMS.get(word, role)


class ReportedLog(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A node's log, and its latest change.

    Attributes:
        first_index, last_index: The entries that the node holds. Earlier ones are in a snapshot.
        runs: The newest terms of the log, oldest first.
        changed_index: The first entry that the change added, replaced or deleted, or 0 if it only compacted the log.
        deleted_count: How many entries from `changed_index` on the change replaced or deleted.
        entries: The JSON text of the first entries from `changed_index` on, which may be truncated.
    """

    first_index: int
    last_index: int
    runs: tuple[TermRun, ...] = ()
    changed_index: int = 0
    deleted_count: int = 0
    entries: tuple[str, ...] = ()


class StateReported(msgspec.Struct, frozen=True, array_like=True, tag="own-state"):
    """A node's state has changed. Each process of a node, which `epoch` identifies, starts with no fields.

    In a simulated run, there is at most one such event per step, and `at_us` is exactly the time of that step.

    Attributes:
        fields: The JSON text of each field that changed, or "" if the field has become unknown.
        log: Set if the log changed. If it has become unknown, `fields` has "log".
    """

    at_us: Micros
    node: NodeId
    epoch: int
    fields: dict[str, str]
    log: ReportedLog | None = None


class StateFact(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A part of the proof of a violation, such as "votes for n1 in term 3", which `node` reported at `at_us`."""

    at_us: Micros
    node: NodeId
    text: str


def format_facts(facts: Iterable[StateFact], opened_us: Micros = 0) -> tuple[str, ...]:
    """Return the rows of a report's witness, with times that count from `opened_us`."""
    return tuple(f"{(fact.at_us - opened_us) / SECOND:8.4f} s, {fact.node}: {fact.text}" for fact in facts)


class StateViolated(msgspec.Struct, frozen=True, array_like=True, tag="own-violation"):
    """The state that `node` reported at `at_us` violates a check. A `CheckStatusChanged` with that time follows."""

    at_us: Micros
    node: NodeId
    check_name: str
    facts: tuple[StateFact, ...]
    evidence: str = ""


class ReportedState(msgspec.Struct, frozen=True):
    """The whole state of a node's process. `fields` holds JSON text, in the order in which it was first reported."""

    epoch: int = 0
    at_us: Micros = 0
    fields: dict[str, str] = {}
    log: ReportedLog | None = None

    def updated(self, event: StateReported) -> ReportedState:
        earlier = self if event.epoch == self.epoch else ReportedState()
        fields = {name: text for name, text in (earlier.fields | event.fields).items() if text}
        log = None if "log" in event.fields else event.log or earlier.log
        return ReportedState(event.epoch, event.at_us, dict(list(fields.items())[:FIELDS_MAX]), log)

    @property
    def raft_role(self) -> str:
        """The role as Raft's checks read it, or "". Without votes, `primary` need not mean a leader."""
        role = self.value("role")
        if not isinstance(role, str):
            return ""
        return to_raft_role(role) if "voted_for" in self.fields else role

    def value(self, name: str) -> Any:
        """Return a field's decoded value, or None if it is unknown or truncated."""
        try:
            return msgspec.json.decode(self.fields.get(name, "null"))
        except UNDECODABLE:
            return None


# The built-in nodes' report of a node about which nothing is known. Replace the fields that are.
BLANK_NODE_STATE: Final = NodeState(
    node="",
    at_us=0,
    epoch=0,
    role=Role.FOLLOWER.value,
    term=0,
    vote=None,
    leader=None,
    commit=0,
    applied=0,
    last_index=0,
    log=(),
    progress=(),
    quorum_age_us=-1,
    election_in_us=-1,
    reads_waiting=0,
    proposals_waiting=0,
    disk_busy_us=0,
    fsync_us=0,
    peer_statuses=(),
    gossip_rounds=0,
    membership_digest=0,
    sent=0,
    received=0,
    dropped=(),
    rtt=(),
    cpu_us=0,
    telemetry_lost=0,
    skew_us=0,
)
