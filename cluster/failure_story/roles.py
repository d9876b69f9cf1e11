"""`Roles`: follows the nodes' roles, from their state lines or else from probes and messages, and describes them."""

from textwrap import shorten

from cluster.core.types import NodeId, Role
from cluster.failure_story.model import StoryLine
from cluster.telemetry.event_types.reported_state import (
    HOSTED_FIELD,
    ID_FIELD,
    ReportedState,
    StateReported,
    to_raft_role,
)
from cluster.telemetry.events import RoleReported
from cluster.text.event_phrases import format_election, format_predicate

_STATE_CHARS_MAX = 100  # with its label, two rows of a terminal


class Roles:
    """Add the events in order, and remove a node from `leaders` when its process ends.

    Attributes:
        leaders: The term of each node that leads.
        other_changes: The other role changes, such as a candidacy.
    """

    def __init__(self) -> None:
        self.leaders: dict[NodeId, int] = {}
        self.leader_changes: list[StoryLine] = []
        self.other_changes: list[StoryLine] = []
        self._stating: set[NodeId] = set()  # the nodes whose state has a role, which a probe reports only later

    def add_role(self, event: RoleReported, *, is_known: bool) -> None:
        """`is_known` is false if the role was only inferred from the silence of a stopped node."""
        if event.node in self._stating:
            return
        if event.role == Role.LEADER:
            self._add_election(event, event.term)
        elif self.leaders.pop(event.node, None) is not None and is_known:
            self.leader_changes.append(_describe_role(event, format_predicate("step down")))

    def add_state(self, event: StateReported, before: ReportedState | None) -> None:
        node = event.node
        state = (before or ReportedState()).updated(event)
        role = to_raft_role(str(state.value("role") or ""))
        if HOSTED_FIELD in state.fields:
            return
        term = state.value("term") or 0
        is_first = before is None or before.epoch != event.epoch
        if is_first and before is not None:
            self.leaders.pop(node, None)  # its last report can follow the news of its exit
        if role not in tuple(Role):  # another word may be the program's name for its leader
            self._stating.discard(node)
            return
        self._stating.add(node)
        if role == Role.LEADER:
            if self.leaders.get(node) != term:
                self._add_election(event, term)
        elif self.leaders.pop(node, None) is not None:
            self.leader_changes.append(_describe_role(event, format_predicate("step down")))
        elif "role" in event.fields and not is_first:
            self.other_changes.append(
                _describe_role(event, f"becomes a {role} in term {term}" if term else f"becomes a {role}")
            )

    def _add_election(self, event: RoleReported | StateReported, term: int) -> None:
        self.leaders[event.node] = term
        self.leader_changes.append(_describe_role(event, format_election(term)))


def _describe_role(event: RoleReported | StateReported, predicate: str) -> StoryLine:
    return StoryLine(event.at_us, "role", (event.node,), f"{event.node} {predicate}")


def describe_first_state(event: StateReported) -> StoryLine:
    """Describe the first report of a restarted process, as in "follower, term 1, vote for n2, log ends at 7"."""
    state = ReportedState().updated(event)
    vote = state.value("voted_for")
    words = {"role": state.value("role"), "voted_for": f"vote for {vote}" if vote else "no vote"}
    parts = [str(words.get(name, f"{name} {text}")) for name, text in state.fields.items() if name != ID_FIELD]
    parts += [f"log ends at {state.log.last_index}"] if state.log else []
    summary = shorten(", ".join(parts), _STATE_CHARS_MAX, placeholder=" …")
    return StoryLine(event.at_us, "state", (event.node,), f"{event.node}: first state after the restart: {summary}")
