"""Pre-vote (dissertation §9.6): a node begins a term only when a majority has said that it grants a pre-vote to it.

A node that cannot win and raises its term all the same deposes a healthy leader when it comes back from a cut.

Voters and candidate report through lines of their own, and a busy machine delays each as it likes. But what one node tells
arrives in order: who has told of a later moment has told all its promises. What the dead took with them is not held against anybody.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping

from cluster.check.invariants.monitor import TERMS_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.raft.roles import RoleEvent
from cluster.core.types import SECOND, Micros, NodeId, Role
from cluster.telemetry.events import GroupChanged, LabOpened, NodeState, ProcessChanged, RoleTaken, VoteGiven

# What a process that is killed has not told yet is younger than this.
UNTOLD_US: Micros = SECOND


class TermsBeginWithLeave(Monitor):
    name = "terms begin with leave"

    def __init__(self) -> None:
        super().__init__()
        self._quorum = 0  # 0: not told yet
        self._voters: dict[NodeId, None] = {}  # all that ever were
        self._pre_votes_granted: dict[
            tuple[NodeId, int], dict[NodeId, Micros]
        ] = {}  # candidate, term -> voters that would, when
        self._terms_to_judge: deque[RoleTaken] = deque(maxlen=TERMS_MAX)
        self._heard_up_to: dict[NodeId, Micros] = {}  # all that happened at a node up to here has been heard
        self._process_ended_at: dict[NodeId, Micros] = {}  # when its process ended last
        self._down: set[NodeId] = set()

    def handlers(self) -> Mapping[type, Handler]:
        return {
            LabOpened: self._on_lab_opened,
            GroupChanged: self._on_group_changed,
            VoteGiven: self._on_vote_given,
            RoleTaken: self._on_role_taken,
            NodeState: self._on_node_state,
            ProcessChanged: self._on_process_changed,
        }

    def _on_lab_opened(self, event: LabOpened) -> None:
        self._quorum, self._voters = event.quorum, dict.fromkeys(event.voters)

    def _on_group_changed(self, event: GroupChanged) -> None:
        """Another group has another majority, and a candidate may still know the one before: the smallest is enough."""
        halves = [half for half in event.membership.halves if half]
        self._quorum = min([self._quorum, *(len(half) // 2 + 1 for half in halves)])
        self._voters |= dict.fromkeys(voter for half in halves for voter in half)

    def _on_vote_given(self, event: VoteGiven) -> None:
        if event.pre and event.granted:
            # The first time counts: a question that arrives twice is answered twice.
            self._pre_votes_granted.setdefault((event.candidate, event.term), {}).setdefault(event.node, event.at_us)
            forget_oldest(self._pre_votes_granted, TERMS_MAX)

    def _on_role_taken(self, event: RoleTaken) -> None:
        # A leadership transfer skips the pre-vote (dissertation §3.10).
        is_transfer = event.cause is not None and event.cause.code is RoleEvent.HANDED_OVER
        if event.role == Role.CANDIDATE and self._quorum and not is_transfer:
            self._terms_to_judge.append(event)

    def _on_process_changed(self, event: ProcessChanged) -> None:
        if event.state == "down":
            self._process_ended_at[event.node] = event.at_us
            self._down.add(event.node)
        else:
            self._down.discard(event.node)

    def _on_node_state(self, event: NodeState) -> Violation | None:
        self._heard_up_to[event.node] = event.at_us
        found = None
        for begun in tuple(self._terms_to_judge) if self._terms_to_judge else ():
            if found is None and event.at_us > begun.at_us:
                found = self._check_pre_votes(begun, event.at_us)
        return found

    def _check_pre_votes(self, begun: RoleTaken, now: Micros) -> Violation | None:
        """As soon as it is certain, whoever has not told yet."""
        leave = self._pre_votes_granted.get((begun.node, begun.term), {})
        voters = [voter for voter, at_us in leave.items() if at_us <= begun.at_us and voter != begun.node]
        missing = self._quorum - 1 - len(voters)
        if missing > 0:
            others = [voter for voter in self._voters if voter != begun.node and voter not in voters]
            lost = [
                voter for voter in others if self._process_ended_at.get(voter, -UNTOLD_US) + UNTOLD_US > begun.at_us
            ]
            awaited = [
                voter
                for voter in others
                if voter not in {*lost, *self._down} and self._heard_up_to.get(voter, 0) <= begun.at_us
            ]
            if missing <= len(lost) + len(awaited):
                if not awaited:
                    self._terms_to_judge.remove(begun)  # nobody will ever know
                return None
        self._terms_to_judge.remove(begun)
        self.checked += 1
        if missing <= 0:
            return None
        return self._violated(
            now,
            f"{begun.node} started term {begun.term} with {len(voters)} of the {self._quorum - 1} pre-votes it needs from other nodes",
            *(
                Observation(voter, leave[voter], f"grants a pre-vote to {begun.node} in term {begun.term}")
                for voter in voters
            ),
            Observation(begun.node, begun.at_us, f"starts an election in term {begun.term}: {begun.why}"),
        )
