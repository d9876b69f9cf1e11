"""`ProgressWatch`: notices when a Raft cluster could make progress for many election timeouts, but does not.

Raft promises progress only to a *healthy majority*: running voters without faults on their links, which every other
node has lost all contact with. A node that reaches only some of them may depose their leaders forever. A *stall* is a
time in which one such majority has no leader, or commits nothing although its leader has a pending write.

The election timeout is taken to be the longest *wait*: a time without a leader that ended with a new election.

A stall is only a note, because no finite wait proves that progress will never come. The watch never changes the run.
"""

from collections.abc import Sequence
from typing import Final

from cluster.check.states.tracker import StateTracker
from cluster.commands.targets import CLIENT, without_port
from cluster.commands.verbs import select_verbs
from cluster.core.types import MS, SECOND, Micros, NodeId, Role
from cluster.lab.supervisor.event_hub import EventHub
from cluster.telemetry.event_types.reported_state import StateReported, to_raft_role
from cluster.telemetry.events import Event, FaultBegan, FaultPlanChanged, ProcessChanged, RoleReported
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.phrases import join_words
from cluster.user_systems.protocol.outbox import Clock

_TIMEOUTS: Final = 8  # so many split votes in a row are very unlikely
_STALL_MIN_US: Final[Micros] = 5 * SECOND  # RPC libraries can wait for seconds before they reconnect
# Many nodes begin an election as soon as they start or resume, so a few waits may all be far below the timeout.
_WAITS_MIN: Final = 4
_UNMEASURED_STALL_MIN_US: Final[Micros] = 15 * SECOND
_WAIT_MIN_US: Final[Micros] = 100 * MS  # below the usual timeouts
_WRITES_MIN: Final = 3  # a correct leader may drop a request, such as one from before its election
# After another fault, such as a disk error, a clock step or an action, even a correct cluster may stay down.
_TRANSIENT_VERBS: Final = {"pause", "crash", "power", "stop", *select_verbs(lambda verb: verb.group == "network")}
_OTHER_ROLES: Final = ("", Role.FOLLOWER, Role.PRECANDIDATE, Role.CANDIDATE, Role.LEARNER, Role.OBSERVER)


class ProgressWatch:
    """Pass it the events, states and history, and call `update` regularly.

    Roles come from the nodes' state. If they report none, and `infers_leader` is set, leader messages show the leader.
    """

    def __init__(
        self, nodes: Sequence[NodeId], events: EventHub, tracker: StateTracker, clock: Clock, *, infers_leader: bool
    ) -> None:
        self._nodes = nodes
        self._events = events
        self._tracker = tracker
        self._clock = clock
        self._infers_leader = infers_leader
        self._waits_us: list[Micros] = []  # empty until the first election
        self._term_us: Micros = 0
        self._voters: set[NodeId] = set()  # that have reported a role
        self._inferred: dict[NodeId, int] = {}  # the term of each node that sends leader messages
        self._may_need_operator = False
        self._majority: list[NodeId] = []
        self._leader: NodeId | None = None
        self._commit = 0
        self._has_committed_all = False
        self._stalls: dict[str, tuple[Micros, str]] = {}  # the length and the text of each kind's longest
        self._restart()

    def _restart(self) -> None:
        self._led_us = self._clock.lab_us
        self._led_term = self._term = self._find_highest("term")
        self._end_pending()

    def _end_pending(self) -> None:
        self._pending_us: Micros | None = None
        self._write_count = 0

    def handle_event(self, event: Event) -> None:
        if isinstance(event, RoleReported) and self._infers_leader:
            self._inferred.pop(event.node, None)
            if event.role == Role.LEADER:
                self._inferred[event.node] = event.term
                self._record_election()
            self.update()
        elif isinstance(event, FaultBegan) and event.kind not in _TRANSIENT_VERBS:
            self._may_need_operator = True
            self._follow_majority()
        elif isinstance(event, FaultPlanChanged | ProcessChanged):
            if isinstance(event, ProcessChanged) and event.state == "down":
                self._inferred.pop(event.node, None)
            self._follow_majority()

    def handle_state(self, event: StateReported) -> None:
        if "voters" in event.fields:
            self._follow_majority()
        if "role" not in event.fields:
            return
        role = self._read_role(event.node)
        if role and role not in (Role.LEARNER, Role.OBSERVER) and event.node not in self._voters:
            self._voters.add(event.node)
            self._follow_majority()
        if role in (Role.CANDIDATE, Role.LEADER) and self._read(event.node, "term"):
            self._record_election()
        self.update()

    def handle_line(self, line: HistoryLine) -> None:
        if not line.is_write or line.node not in self._majority:
            return
        if line.kind == "ok":  # this outweighs a state that is reported late or not at all
            self._restart()
        elif line.node == self._leader and line.kind == "invoke":
            self._write_count += 1
        elif line.node == self._leader and line.kind == "fail":  # such as a compare-and-set, which may have committed
            self._write_count = 0

    def _record_election(self) -> None:
        if not self._waits_us:
            self._waits_us.append(self._clock.lab_us)
            self._term = self._find_highest("term")
            self._term_us = self._clock.lab_us

    def _follow_majority(self) -> None:
        if (majority := self._find_majority()) != self._majority:
            self._majority = majority
            self._leader = self._find_leader()
            self._restart()

    def _find_majority(self) -> list[NodeId]:
        view = self._events.view
        running = [node for node in self._nodes if view.nodes[node].process in ("starting", "up")]
        cut = {(link.source, link.target) for link in view.plan.links if link.cut}
        sides = ([other for other in running if (node, other) not in cut] for node in running)
        side = next(filter(self._is_quorum, sides), [])
        if not side or self._may_need_operator or any(view.nodes[node].process != "up" for node in side):
            return []
        members = {*side, CLIENT}
        for link in view.plan.links:
            if without_port(link.source) in members and without_port(link.target) in members:
                return []
        outsiders = set(running).difference(side)
        return side if all({(node, other), (other, node)} <= cut for node in side for other in outsiders) else []

    def _is_quorum(self, side: list[NodeId]) -> bool:
        # A node without a role may be a voter that has yet to report one, or may be a proxy.
        listed = (self._tracker.read_reported(node).fields.get("voters") for node in side)
        groups = filter(None, (self._nodes, self._voters, *listed))
        return all(2 * len(set(side).intersection(group)) > len(group) for group in groups)

    def update(self) -> None:
        if not (self._majority and self._waits_us):
            return
        now_us = self._clock.lab_us
        if (commit := self._find_highest("commit")) != self._commit:
            self._commit = commit
            self._end_pending()
        leader, term = self._find_leader(), self._find_highest("term")
        if term > self._term or (leader and not self._voters):  # without states, only its winner shows an election
            if self._leader is None and (wait_us := now_us - max(self._led_us, self._term_us)) >= _WAIT_MIN_US:
                self._waits_us.append(wait_us)
            self._term, self._term_us = term, now_us
        self._leader = leader
        if leader is None:
            if now_us - self._led_us >= _STALL_MIN_US:
                self._end_pending()  # the missing leader explains it
                self._record_stall("no leader", self._led_us, f"elected no leader{self._describe_terms()}")
            return
        self._led_us, self._led_term = now_us, term
        if not (pending := self._describe_pending(leader)):
            self._pending_us = None
        elif self._pending_us is None:
            self._pending_us = now_us
        elif now_us - self._pending_us >= _STALL_MIN_US:
            self._record_stall("no commit", self._pending_us, pending)

    def list_notes(self) -> dict[str, str]:
        """Describe the longest stall of each kind, if it lasted for many election timeouts."""
        limit_us = _TIMEOUTS * max(self._waits_us, default=0)
        if len(self._waits_us) < _WAITS_MIN:
            limit_us = max(limit_us, _UNMEASURED_STALL_MIN_US)
        return {kind: text for kind, (length_us, text) in self._stalls.items() if length_us >= limit_us}

    def _find_leader(self) -> NodeId | None:
        if not self._voters:
            return max(
                filter(self._inferred.__contains__, self._majority), key=self._inferred.__getitem__, default=None
            )
        # Any other role may be the program's word for its leader.
        claimants = (node for node in self._majority if self._read_role(node) not in _OTHER_ROLES)
        return max(claimants, key=lambda node: self._read(node, "term"), default=None)

    def _describe_pending(self, leader: NodeId) -> str:
        state = self._tracker.read_reported(leader)
        if state.log is not None and state.has("commit"):
            last = state.log.last_index
            self._has_committed_all |= 0 < last == self._commit
            # A commit index that counts from 0 is always one behind. Entries of earlier terms must wait for a new one.
            is_behind = last > self._commit + (not self._has_committed_all)
            if is_behind and state.log.holds(last) and state.log.term(last) == self._read(leader, "term"):
                return f"committed nothing after entry {self._commit}; the leader, {leader}, had entries up to {last}"
        if self._write_count >= _WRITES_MIN:
            return f"acknowledged no write, although the leader, {leader}, had some pending"
        return ""

    def _describe_terms(self) -> str:
        if self._term > self._led_term:
            return f"; the term rose from {self._led_term} to {self._term}"
        return f"; the term stayed at {self._term}" if self._term else ""

    def _record_stall(self, kind: str, began_us: Micros, symptom: str) -> None:
        now_us = self._clock.lab_us
        text = (
            f"no progress from {began_us / SECOND:.1f} s to {now_us / SECOND:.1f} s: "
            f"{join_words(self._majority)} were connected and had no fault, but {symptom}"
        )
        self._stalls[kind] = max(self._stalls.get(kind, (0, "")), (now_us - began_us, text))

    def _read(self, node: NodeId, name: str) -> int:
        return int(self._tracker.read_reported(node).fields.get(name, 0))

    def _read_role(self, node: NodeId) -> str:
        return to_raft_role(self._tracker.read_reported(node).fields.get("role", ""))

    def _find_highest(self, name: str) -> int:
        return max((self._read(node, name) for node in self._majority), default=0)
