"""The fields of a state line that say who printed it, and `Cluster`: the nodes that ran together in one test."""

import enum
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from cluster.check.states.fields import read_name
from cluster.check.states.log import is_number
from cluster.check.states.runner import NAME_CHARS_MAX, Case
from cluster.core.types import Micros
from cluster.telemetry.event_types.reported_state import ID_FIELD

TEST_FIELD: Final = "faultline_test"
INSTANCE_FIELD: Final = "faultline_instance"
SOURCE_FIELD: Final = "faultline_source"
_KILLED_FIELD: Final = "faultline_killed"
LINE_FIELDS: Final = (TEST_FIELD, INSTANCE_FIELD, _KILLED_FIELD, SOURCE_FIELD)  # they are not part of a node's state


class Ignored(enum.StrEnum):
    """Why a state line was not checked. The values are keys in the JSON report."""

    MALFORMED = "malformed"
    QUOTED = "quoted"
    NO_ID = "no_id"
    KILLED = "killed"
    REPLACED = "replaced"
    UNKNOWN_CLUSTER = "unknown_cluster"


class NodeLine(NamedTuple):
    """A text is "" if the line lacks its field, and `term` is then None."""

    own_id: str
    instance: str
    test: str
    is_killed: bool
    term: int | None
    vote: str

    @classmethod
    def read(cls, update: dict[str, Any]) -> NodeLine:
        term: Any = update.get("term")
        return cls(
            own_id=read_name(update.get(ID_FIELD))[:NAME_CHARS_MAX],
            instance=str(update.get(INSTANCE_FIELD, "")),
            test=str(update.get(TEST_FIELD, "")),
            is_killed=update.get(_KILLED_FIELD) is True,
            term=max(0, term) if is_number(term, -1) else None,
            vote=read_name(update.get("voted_for")),
        )


@dataclass(slots=True)
class Member:
    """One instance of a node. `last` is its last checked line that had a term."""

    cluster: Cluster
    first: NodeLine
    last: NodeLine
    is_killed: bool = False

    def is_started_over(self, line: NodeLine) -> bool:
        """Return whether `line` goes back to the initial state, so that it comes from another node of this name."""
        if line.is_killed or line.term is None:
            return False
        if line.term == 0:
            return bool(self.last.term)
        return line.term == 1 and line == self.first != self.last  # some programs start in term 1


@dataclass(eq=False, slots=True)
class Cluster:
    """The nodes that `owner` has started.

    Attributes:
        label: The value of `TEST_FIELD`, if there was one.
        boundary_count, root_count: The runner's counts when the last node joined, and when the first did.
        killed_boundary_count: The former count when the last node was killed, if all are.
        live_root_count: The latter count when a node that was not killed last reported.
        members: The current instances, by ID.
        is_labelled_by_nodes: Whether its nodes' own lines have the label, so that they can alternate with others.
        was_left: Whether another cluster has reported since the last node joined.
        is_interleaved: Whether its nodes went on reporting after that.
        is_guessed: Whether any of several parallel tests may have started each node.
        may_be_partial: Whether some of its nodes may have been left in another cluster, so that quorums are unknown.
        is_mixed: Whether it is known to hold the nodes of several clusters, so that its checks mean nothing.
        is_closed: Whether it gets no more lines.
    """

    owner: Case
    start_us: Micros
    label: str = ""
    boundary_count: int = 0
    root_count: int = 0
    killed_boundary_count: int | None = None
    live_root_count: int = 0
    members: dict[str, Member] = field(default_factory=dict)
    began_in_term_0: bool = False
    is_labelled_by_nodes: bool = False
    was_left: bool = False
    is_interleaved: bool = False
    is_guessed: bool = False
    may_be_partial: bool = False
    is_mixed: bool = False
    is_closed: bool = False

    @property
    def test(self) -> str:
        return self.label[:NAME_CHARS_MAX] or self.owner.name

    @property
    def has_instances(self) -> bool:
        return any(member.first.instance for member in self.members.values())

    def find_member(self, line: NodeLine) -> Member | None:
        member = self.members.get(line.own_id)
        if member and line.instance in ("", member.first.instance):
            return member
        return None

    def is_newcomer(self, line: NodeLine) -> bool:
        """Return whether `line` is the first of a node that has just started."""
        member = self.find_member(line)
        if member and member.is_started_over(line):
            return True
        if line.instance:
            return member is None
        return line.term == 0
