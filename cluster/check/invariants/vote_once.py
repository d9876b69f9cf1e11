"""One vote per term (Raft §5.2; votedFor is persistent in figure 2), including across restarts.

A node reports a vote to the monitor as soon as it decides, but sends the vote to the candidate only once it is durable.
A crash before then may safely lose the vote.

The monitor treats a vote as durable once a later `NodeState` shows the vote while the node's disk is idle. Every later
state in that term must still show the vote, because a node that forgets its vote can vote twice.
"""

from collections.abc import Mapping

from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId, Role
from cluster.telemetry.events import FaultBegan, NodeReady, NodeState, RoleReported, VoteReported

VOTES_KEPT_MAX = 64  # terms per node


class _Vote:
    __slots__ = ("at_us", "candidate", "is_durable")

    def __init__(self, candidate: NodeId, at_us: Micros) -> None:
        self.candidate = candidate
        self.at_us = at_us
        self.is_durable = False


class VoteOnce(Monitor):
    name = "one vote per term"

    def __init__(self) -> None:
        super().__init__()
        self._votes: dict[NodeId, dict[int, _Vote]] = {}
        self._epochs: dict[NodeId, int] = {}

    def handlers(self) -> Mapping[type, Handler]:
        return {
            VoteReported: self._on_vote_reported,
            RoleReported: self._on_role_reported,
            NodeState: self._on_node_state,
            NodeReady: self._on_node_ready,
            FaultBegan: self._on_fault_began,
        }

    def _on_vote_reported(self, event: VoteReported) -> Violation | None:
        if event.pre or not event.granted:
            return None
        return self._check_vote(event.node, event.term, event.candidate, event.at_us)

    def _on_role_reported(self, event: RoleReported) -> Violation | None:
        if event.role != Role.CANDIDATE:
            return None
        return self._check_vote(event.node, event.term, event.node, event.at_us)

    def _on_node_state(self, event: NodeState) -> Violation | None:
        if event.epoch < self._epochs.get(event.node, 0):
            return None  # a late report from the previous process
        if event.vote is None:
            return self._check_forgotten_vote(event)
        violation = self._check_vote(event.node, event.term, event.vote, event.at_us)
        vote = self._votes[event.node].get(event.term)
        if vote is not None and event.disk_busy_us == 0 and event.at_us >= vote.at_us:
            vote.is_durable = True
        return violation

    def _check_forgotten_vote(self, event: NodeState) -> Violation | None:
        vote = self._votes.get(event.node, {}).get(event.term)
        if vote is None or not vote.is_durable or event.at_us < vote.at_us:
            return None
        return self._violated(
            event.at_us,
            f"{event.node} lost its vote for {vote.candidate} in term {event.term}",
            Observation(event.node, vote.at_us, f"votes for {vote.candidate} in term {event.term}"),
            Observation(event.node, event.at_us, f"term {event.term}, no vote"),
        )

    def _on_node_ready(self, event: NodeReady) -> None:
        self._epochs[event.node] = event.epoch
        forget_oldest(self._epochs, NODES_KEPT_MAX)
        votes = self._votes.get(event.node, {})
        self._votes[event.node] = {term: vote for term, vote in votes.items() if vote.is_durable}

    def _on_fault_began(self, event: FaultBegan) -> None:
        if event.kind == "wipe":
            for node in event.targets:
                self._votes.pop(node, None)

    def _check_vote(self, node: NodeId, term: int, candidate: NodeId, at_us: Micros) -> Violation | None:
        votes = self._votes.setdefault(node, {})
        if len(self._votes) > NODES_KEPT_MAX:
            forget_oldest(self._votes, NODES_KEPT_MAX)
        known = votes.get(term)
        if known is None:
            self.checked += 1
            votes[term] = _Vote(candidate, at_us)
            forget_oldest(votes, VOTES_KEPT_MAX)
            return None
        if known.candidate == candidate:
            return None
        return self._violated(
            at_us,
            f"{node} voted for both {known.candidate} and {candidate} in term {term}",
            Observation(node, known.at_us, f"votes for {known.candidate} in term {term}"),
            Observation(node, at_us, f"votes for {candidate} in term {term}"),
        )
