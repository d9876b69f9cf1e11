"""Carries out membership changes, such as "replace n3 with n4", on the Raft leader (paper §6, thesis chapter 4).

`on_change` starts a change by appending a configuration to the log. Whenever the latest configuration is committed,
`advance_change` takes the next step. New nodes join as learners. They are promoted to voters once they have caught up.
A request that arrives in the meantime is merged into the pending change.

A leader that removes itself keeps leading until the removal is committed, but no longer counts towards the quorum. It
then transfers leadership.
"""

from cluster.core.errors import TemporarilyUnavailable, UsageError
from cluster.core.raft.membership import Membership, encode_membership, next_configuration
from cluster.core.raft.messages import Entry, EntryKind, TimeoutNow
from cluster.core.raft.progress import REPLICATE
from cluster.core.raft.ready import ChangeMembership, MembershipChanged, TransferLeadership
from cluster.core.raft.reasons import RoleReason
from cluster.core.raft.replication import notify_removed, replicate
from cluster.core.raft.roles import RoleEvent
from cluster.core.raft.state import RaftState
from cluster.core.raft.terms import become_follower
from cluster.core.types import NODES_MAX, Micros, Role, sorted_by_number


def on_change(state: RaftState, change: ChangeMembership, now: Micros) -> None:
    """Start a membership change, or reject it without appending anything."""
    state.ready.rejection = change_rejection_reason(state, change)
    if not state.ready.rejection:
        state.ready.accepted = (state.log.last_index + 1, state.term)
        _append_configuration(state, _first_configuration(state, change), now)


def check_request(state: RaftState, request: ChangeMembership | TransferLeadership) -> None:
    """Raise `UsageError` if the request is invalid, or `TemporarilyUnavailable` if a retry may succeed."""
    if state.role is not Role.LEADER:
        raise TemporarilyUnavailable("not leader")
    if isinstance(request, ChangeMembership):
        if reason := change_rejection_reason(state, request):
            raise UsageError(reason) if invalid_change_reason(state.config, request) else TemporarilyUnavailable(reason)
    elif not state.config.is_voter(request.target):
        raise UsageError(f"{request.target} is not a voter")


def change_rejection_reason(state: RaftState, change: ChangeMembership) -> str:
    """Return the reason why `change` cannot start at the moment, or "" if it can."""
    if state.role is not Role.LEADER:
        return "not leader"
    if state.transfer is not None:
        return f"leadership transfer to {state.transfer.target} in progress"
    if reason := invalid_change_reason(state.config, change):
        return reason
    if state.policy.overlapping_changes:
        return ""
    if state.config.is_joint or state.commit < state.history.newest_index:
        return f"another membership change is in progress: {state.config}"
    if state.commit < state.noop_index:
        return f"no entry of term {state.term} is committed yet"
    return ""


def invalid_change_reason(config: Membership, change: ChangeMembership) -> str:
    """Return the reason why `change` is invalid for `config` regardless of timing, or "" if it is valid."""
    voters, learners = target_membership(config, change)
    if not voters:
        return "the cluster needs at least one voter"
    if len({*voters, *learners}) > NODES_MAX:
        return f"a cluster has at most {NODES_MAX} nodes"
    if voters == {*(config.goal or config.voters)} and learners == {*config.learners} - voters:
        return f"nothing to change: {config}"
    return ""


def target_membership(config: Membership, change: ChangeMembership) -> tuple[set[str], set[str]]:
    """Return the final (voters, learners), once `change` and any change that `config` has pending are complete."""
    catching_up = {*config.goal} - {*config.voters}
    voters = {*config.goal} or {*config.voters}
    # Removing a node that is still catching up cancels its addition.
    if catching_up & {*change.remove, *change.add_learners}:
        voters |= {*config.voters}  # the replacement is cancelled, so keep the voters that were going to leave
    voters = (voters | {*change.add}) - {*change.add_learners, *change.remove}
    learners = (({*config.learners} - catching_up) | {*change.add_learners}) - {*change.remove, *change.add}
    return voters, learners


def advance_change(state: RaftState, now: Micros) -> None:
    """Take the next step of a membership change once the latest configuration is committed."""
    config = state.config
    if state.commit < max(state.history.newest_index, state.noop_index):
        return
    # A removed node is notified once its removal is committed. A node that was down at that time is notified when it
    # later requests a pre-vote. PreVote and the leader lease keep it from disrupting the cluster (thesis §4.2.3).
    all_notified = notify_removed(state)
    state.change_pending = not (config.is_settled and state.node in config.voters and all_notified)
    if config.is_joint:
        _append_configuration(state, Membership(config.voters, (), config.learners, config.goal), now)
    elif config.goal:
        _promote_learners(state, now)
    elif state.node not in config.voters:
        _step_down_after_removal(state, now)


def _promote_learners(state: RaftState, now: Micros) -> None:
    """Promote the new nodes that have caught up. Do nothing while a responsive new node is still catching up."""
    config = state.config
    new = [node for node in config.goal if node not in config.voters]
    caught_up = [node for node in new if _is_caught_up(state, node)]
    if len(caught_up) == len(new):
        _append_configuration(state, next_configuration(config, config.goal, config.learners), now)
    elif caught_up and not any(_responded_recently(state, node) for node in new if node not in caught_up):
        _append_configuration(
            state, next_configuration(config, (*config.voters, *caught_up), config.learners, config.goal), now
        )


def _first_configuration(state: RaftState, change: ChangeMembership) -> Membership:
    config = state.config
    voters, learners = target_membership(config, change)
    if state.policy.overlapping_changes:  # injected bug: go straight to the final configuration
        return Membership(tuple(sorted_by_number(voters)), (), tuple(sorted_by_number(learners)))
    if all(node in config.voters or _is_caught_up(state, node) for node in voters):
        return next_configuration(config, voters, learners)
    # A replaced voter leaves when its replacement is promoted. A plain removal takes effect without waiting.
    leaving = set() if change.add else {*change.remove, *change.add_learners}
    return next_configuration(config, {*config.voters} - leaving or config.voters, learners, voters)


def _is_caught_up(state: RaftState, node: str) -> bool:
    """Return whether `node` has every entry that the leader had at its last heartbeat."""
    progress = state.progress.get(node)
    return node == state.node or (
        progress is not None and progress.state == REPLICATE and progress.match_index >= state.broadcast_index
    )


def _responded_recently(state: RaftState, node: str) -> bool:
    """Return whether `node` responded, or was added, within the maximum election timeout."""
    progress = state.progress.get(node)
    return progress is not None and state.now - progress.acked_us < state.policy.election_max_us


def _append_configuration(state: RaftState, config: Membership, now: Micros) -> None:
    state.append((Entry(state.term, EntryKind.CONFIG, encode_membership(config)),))
    state.ready.events.append(MembershipChanged(state.history.newest_index, state.term, config, committed=False))
    replicate(state, now)


def _step_down_after_removal(state: RaftState, now: Micros) -> None:
    """Step down, and ask the most up-to-date voter to start an election without waiting for its timeout."""
    successor = max(state.other_voters, key=lambda node: state.progress[node].match_index, default=None)
    if successor is not None:
        state.send(successor, TimeoutNow(state.term))
    become_follower(state, RoleReason(RoleEvent.REMOVED), now)
