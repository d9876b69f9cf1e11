"""A leader's part in changing the configuration (§6; dissertation chapter 4). What the steps are, `membership` says.

Law 1: a leader that is not among the voters any more does not count itself, leads until that is committed, and then hands over.
Law 2: whoever leaves is told so once it is committed. Whoever is down at that moment asks for votes later: pre-vote and the
       lease of the living leader make sure that nobody listens (dissertation §4.2.3), and the leader then tells it.
Law 3: a change that waits for its newcomers to catch up gives way to none: the next one joins it, and both are carried out.
       To give a newcomer up is to remove it; whoever it was to replace then stays.
"""

from __future__ import annotations

from cluster.core.errors import NotNow, UsageError
from cluster.core.raft.membership import Membership, encode_membership, next_configuration
from cluster.core.raft.messages import Entry, EntryKind, TimeoutNow
from cluster.core.raft.progress import REPLICATE
from cluster.core.raft.ready import Change, MembershipChanged, Transfer
from cluster.core.raft.reasons import RoleReason
from cluster.core.raft.replication import notify_removed, replicate
from cluster.core.raft.roles import RoleEvent
from cluster.core.raft.state import RaftState
from cluster.core.raft.terms import become_follower
from cluster.core.types import NODES_MAX, Micros, Role, sorted_by_number


def on_change(s: RaftState, change: Change, now: Micros) -> None:
    """Begin a change, or say why not (definitely: nothing was appended)."""
    s.ready.refused = why_refuse_change(s, change)
    if not s.ready.refused:
        s.ready.accepted = (s.log.last_index + 1, s.term)
        _append_configuration(s, _first_step_of_change(s, change), now)


def check(s: RaftState, wish: Change | Transfer) -> None:
    """Raises `UsageError` with the reason when this cannot be done, `NotNow` when it may be possible later, or elsewhere."""
    if s.role is not Role.LEADER:
        raise NotNow("not leader")
    if isinstance(wish, Change):
        if reason := why_refuse_change(s, wish):
            raise UsageError(reason) if why_never_possible(s.config, wish) else NotNow(reason)
    elif not s.config.votes(wish.target):
        raise UsageError(f"{wish.target} is not a voter")


def why_refuse_change(s: RaftState, change: Change) -> str:
    """The reason to refuse, "" to begin."""
    if s.role is not Role.LEADER:
        return "not leader"
    if s.handover is not None:
        return f"leadership transfer to {s.handover.target} in progress"
    if reason := why_never_possible(s.config, change):
        return reason
    if s.policy.overlapping_changes:
        return ""
    if s.config.joint or s.commit < s.history.newest_index:
        return f"another membership change is in progress: {s.config}"
    if s.commit < s.noop_index:
        return f"no entry of term {s.term} is committed yet"
    return ""


def why_never_possible(config: Membership, change: Change) -> str:
    """Why this group cannot be changed so, whenever it is asked; "" when it can."""
    voters, learners = target(config, change)
    if not voters:
        return "the cluster needs at least one voter"
    if len({*voters, *learners}) > NODES_MAX:
        return f"a cluster has at most {NODES_MAX} nodes"
    if voters == {*(config.goal or config.voters)} and learners == {*config.learners} - voters:
        return f"nothing to change: {config}"
    return ""


def target(config: Membership, change: Change) -> tuple[set[str], set[str]]:
    """(voters, learners) that the change asks for, together with the one that still waits for its newcomers (Law 3)."""
    waiting = {*config.goal} - {*config.voters}
    voters = {*config.goal} or {*config.voters}
    if waiting & {*change.remove, *change.learn}:
        voters |= {*config.voters}  # nobody takes the place of those who were to go
    voters = (voters | {*change.add}) - {*change.learn, *change.remove}
    learners = (({*config.learners} - waiting) | {*change.learn}) - {*change.remove, *change.add}
    return voters, learners


def advance_change(s: RaftState, now: Micros) -> None:
    """The next step by itself, once the newest configuration is committed."""
    config = s.config
    if s.commit < max(s.history.newest_index, s.noop_index):
        return
    all_told = notify_removed(s)
    s.change_pending = not (config.settled and s.node in config.voters and all_told)
    if config.joint:
        _append_configuration(s, Membership(config.voters, (), config.learners, config.goal), now)
    elif config.goal:
        _promote_learners(s, now)
    elif s.node not in config.voters:
        _resign(s, now)


def _promote_learners(s: RaftState, now: Micros) -> None:
    """Newcomers get their votes together; one that is silent is not waited for by the others."""
    config = s.config
    new = [node for node in config.goal if node not in config.voters]
    ready = [node for node in new if _caught_up(s, node)]
    if len(ready) == len(new):
        _append_configuration(s, next_configuration(config, config.goal, config.learners), now)
    elif ready and not any(_has_answered_lately(s, node) for node in new if node not in ready):
        _append_configuration(
            s, next_configuration(config, (*config.voters, *ready), config.learners, config.goal), now
        )


def _first_step_of_change(s: RaftState, change: Change) -> Membership:
    """The first step of a change."""
    config = s.config
    voters, learners = target(config, change)
    if s.policy.overlapping_changes:  # the mistake's author saw no need for steps
        return Membership(tuple(sorted_by_number(voters)), (), tuple(sorted_by_number(learners)))
    if all(node in config.voters or _caught_up(s, node) for node in voters):
        return next_configuration(config, voters, learners)
    # Who leaves for a newcomer goes when that has a vote; who just leaves goes at once, whoever else is waited for.
    leaving = set() if change.add else {*change.remove, *change.learn}
    return next_configuration(config, {*config.voters} - leaving or config.voters, learners, voters)


def _caught_up(s: RaftState, node: str) -> bool:
    """It holds all that there was at the last heartbeat: less than a heartbeat behind."""
    progress = s.progress.get(node)
    return node == s.node or (
        progress is not None and progress.state == REPLICATE and progress.match_index >= s.beat_index
    )


def _has_answered_lately(s: RaftState, node: str) -> bool:
    """It has been heard within an election timeout: it is only slow, or has just been told."""
    progress = s.progress.get(node)
    return progress is not None and s.now - progress.acked_us < s.policy.election_max_us


def _append_configuration(s: RaftState, config: Membership, now: Micros) -> None:
    s.append((Entry(s.term, EntryKind.CONFIG, encode_membership(config)),))
    s.ready.events.append(MembershipChanged(s.history.newest_index, s.term, config, committed=False))
    replicate(s, now)


def _resign(s: RaftState, now: Micros) -> None:
    """Law 1. The one that holds most is told to campaign at once, so that nobody has to wait for a timeout."""
    heir = max(s.electors, key=lambda node: s.progress[node].match_index, default=None)
    if heir is not None:
        s.send(heir, TimeoutNow(s.term))
    become_follower(s, RoleReason(RoleEvent.DEPARTED), now)
