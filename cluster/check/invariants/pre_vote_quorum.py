"""Checks that a Raft node starts an election only after a majority has granted it a pre-vote (dissertation §9.6).

A pre-vote is a voter's statement that it would vote for the node. Without this rule, a partitioned node keeps raising
its term, and deposes a healthy leader when it reconnects.

Each voter reports the pre-votes that it grants, and `PreVoteQuorum` counts them. A report can be late or lost. A voter
whose report may be missing is therefore assumed to have granted its pre-vote. An election is a violation only if it
still lacks a majority.
"""

from collections import deque
from collections.abc import Mapping

from cluster.check.invariants.exemptions import list_nodes_without
from cluster.check.invariants.monitor import TERMS_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.raft.roles import RoleEvent
from cluster.core.types import SECOND, Micros, NodeId, Role
from cluster.telemetry.events import (
    LabOpened,
    MembershipReported,
    NodeState,
    PlacesChanged,
    ProcessChanged,
    RoleReported,
    VoteReported,
)

# If a process is killed, the reports that it made within this time before its death may be lost.
REPORT_LOSS_WINDOW_US: Micros = SECOND


class PreVoteQuorum(Monitor):
    """Checks each election against the reported pre-votes. Elections for a leadership transfer are exempt."""

    name = "terms begin with leave"  # the stored name; displayed as "pre-vote quorum"

    def __init__(self) -> None:
        super().__init__()
        self._quorum = 0  # 0 until `LabOpened`
        self._voters: dict[NodeId, None] = {}  # every node that has ever been a voter
        # (candidate, term) -> voter -> time of its pre-vote
        self._pre_votes_granted: dict[tuple[NodeId, int], dict[NodeId, Micros]] = {}
        self._unchecked_elections: deque[RoleReported] = deque(maxlen=TERMS_MAX)
        self._reported_up_to: dict[NodeId, Micros] = {}  # all of the node's reports up to this time have arrived
        self._process_ended_at: dict[NodeId, Micros] = {}  # time of the node's last exit
        self._down: set[NodeId] = set()
        self._exempt: set[NodeId] = set()

    def handlers(self) -> Mapping[type, Handler]:
        return {
            LabOpened: self._on_lab_opened,
            MembershipReported: self._on_membership_reported,
            VoteReported: self._on_vote_reported,
            RoleReported: self._on_role_reported,
            NodeState: self._on_node_state,
            ProcessChanged: self._on_process_changed,
            PlacesChanged: self._on_places_changed,
        }

    def _on_places_changed(self, event: PlacesChanged) -> None:
        self._exempt |= list_nodes_without("pre_vote", event)

    def _on_lab_opened(self, event: LabOpened) -> None:
        self._quorum = event.quorum
        self._voters = dict.fromkeys(event.voters)

    def _on_membership_reported(self, event: MembershipReported) -> None:
        """Update the quorum size. Keep the smallest so far, because a candidate may use an earlier configuration."""
        halves = [half for half in event.membership.voter_sets if half]
        self._quorum = min([self._quorum, *(len(half) // 2 + 1 for half in halves)])
        self._voters |= dict.fromkeys(voter for half in halves for voter in half)

    def _on_vote_reported(self, event: VoteReported) -> None:
        if event.pre and event.granted:
            # Keep the first grant: a duplicated request gets a second response.
            self._pre_votes_granted.setdefault((event.candidate, event.term), {}).setdefault(event.node, event.at_us)
            forget_oldest(self._pre_votes_granted, TERMS_MAX)

    def _on_role_reported(self, event: RoleReported) -> None:
        # A leadership transfer skips the pre-vote (dissertation §3.10).
        is_transfer = event.cause is not None and event.cause.code is RoleEvent.LEADERSHIP_TRANSFER
        if event.role == Role.CANDIDATE and self._quorum and not is_transfer and event.node not in self._exempt:
            self._unchecked_elections.append(event)

    def _on_process_changed(self, event: ProcessChanged) -> None:
        if event.state == "down":
            self._process_ended_at[event.node] = event.at_us
            self._down.add(event.node)
        else:
            self._down.discard(event.node)

    def _on_node_state(self, event: NodeState) -> Violation | None:
        self._reported_up_to[event.node] = event.at_us
        violation = None
        for election in tuple(self._unchecked_elections) if self._unchecked_elections else ():
            if violation is None and event.at_us > election.at_us:
                violation = self._check_pre_votes(election, event.at_us)
        return violation

    def _check_pre_votes(self, election: RoleReported, now: Micros) -> Violation | None:
        """Return a violation if the candidate in `election` had too few pre-votes.

        If missing reports could complete the majority, return None. The election is then checked again later, unless
        none of those reports can still arrive.
        """
        grants = self._pre_votes_granted.get((election.node, election.term), {})
        voters = [voter for voter, at_us in grants.items() if at_us <= election.at_us and voter != election.node]
        missing = self._quorum - 1 - len(voters)
        if missing > 0:
            others = [voter for voter in self._voters if voter != election.node and voter not in voters]
            # A voter that exited may have granted a pre-vote without reporting it.
            lost = [
                voter
                for voter in others
                if self._process_ended_at.get(voter, -REPORT_LOSS_WINDOW_US) + REPORT_LOSS_WINDOW_US > election.at_us
            ]
            # Each node's reports arrive in order. A running voter may therefore still report a pre-vote until one of
            # its reports has a time after the election.
            awaited = [
                voter
                for voter in others
                if voter not in {*lost, *self._down} and self._reported_up_to.get(voter, 0) <= election.at_us
            ]
            if missing <= len(lost) + len(awaited):
                if not awaited:
                    self._unchecked_elections.remove(election)  # undecidable: the missing reports were lost
                return None
        self._unchecked_elections.remove(election)
        self.checked += 1
        if missing <= 0:
            return None
        return self._violated(
            now,
            f"{election.node} started term {election.term} "
            f"with {len(voters)} of the {self._quorum - 1} pre-votes it needs from other nodes",
            *(
                Observation(voter, grants[voter], f"grants a pre-vote to {election.node} in term {election.term}")
                for voter in voters
            ),
            Observation(
                election.node, election.at_us, f"starts an election in term {election.term}: {election.reason}"
            ),
        )
