"""`StatedRoles`: follows the leader of servers that have state lines, but no role probe."""

from collections.abc import Callable

from cluster.check.states.tracker import StateTracker
from cluster.core.types import SECOND, Micros, NodeId, Role
from cluster.telemetry.event_types.reported_state import to_raft_role


class StatedRoles:
    """Call `update` after each change of a server's state. `seen` has every role so far, in Raft's words."""

    def __init__(self, tracker: StateTracker) -> None:
        self._tracker = tracker
        self._latest: dict[NodeId, tuple[str, int]] = {}  # with their terms, the most recently changed last
        self.is_raft = False  # whether a server has the fields of the examples' state function
        self.seen: set[str] = set()
        self._terms: set[int] = set()

    @property
    def has_known_role(self) -> bool:
        return not self.seen.isdisjoint(Role)

    def update(self, node: NodeId) -> bool:
        """Return whether the server's role or term has changed."""
        self.is_raft |= self._tracker.uses_state_function(node)
        role, term = self._read(node)
        if not role or self._latest.get(node) == (role, term):
            return False
        self.seen.add(role)
        self._terms.add(term)
        self._latest.pop(node, None)
        self._latest[node] = (role, term)
        return True

    def find_leader(self, is_running: Callable[[NodeId], bool]) -> NodeId | None:
        """Return the running leader with the highest term."""
        claimants = (node for node in reversed(self._latest) if is_running(node) and self._read(node)[0] == Role.LEADER)
        return max(claimants, key=self._read, default=None)

    def describe_idleness(self) -> str:
        """Return what the state lines showed if they have no sign of an election, or ""."""
        if self.seen != {Role.FOLLOWER} or len(self._terms) > 1:
            return ""
        (term,) = self._terms
        return f"every state line showed a follower in term {term}"

    def explain_vacuity(self, waited_us: Micros) -> str:
        """Return why no election was checked, or "". `waited_us` is 0 unless the run has waited for one."""
        if self.is_raft and all(map(str.isdigit, self.seen)):
            return "no state line names its role, so no election was checked"
        # Followers alone may be the replicas of a primary that prints no state.
        holds_elections = self.is_raft or any(role.endswith(Role.CANDIDATE) for role in self.seen)
        # Any other role may be the program's word for its leader.
        if waited_us and holds_elections and all(role.endswith((Role.FOLLOWER, Role.CANDIDATE)) for role in self.seen):
            return f"no state line named a leader in {waited_us // SECOND} s"
        return ""

    def _read(self, node: NodeId) -> tuple[str, int]:
        fields = self._tracker.read_reported(node).fields
        return to_raft_role(fields.get("role", "")), fields.get("term", 0)
