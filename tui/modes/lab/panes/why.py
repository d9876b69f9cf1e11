"""The WHY pane: explanations of a missing leader, uncommitted entries, lagging followers and rejected votes.

Every explanation is computed from node and supervisor reports. The pane is never empty: it also reports a healthy
cluster.
"""

from msgspec.structs import replace

from cluster.core.raft.reasons import VoteReason
from cluster.core.types import NodeId
from cluster.telemetry.events import NodeState, PeerProgress, VoteReported
from cluster.telemetry.queries.quorum import (
    NO_LEADER,
    blocked_links,
    cluster_status,
    count_reachable_voters,
    count_voters,
    current_leader,
    has_quorum_contact,
    has_working_disk,
    is_running,
    largest_voter_group,
    quorum_size,
    reachable_voters,
    voters_of,
)
from cluster.telemetry.reducers.freeze import lab_age_us
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import faulty_links, highest_term, is_partitioned, side_letter
from tui.modes.lab.panes.causes import explain_disk_problem, explain_follower_lag, explain_stopped_process
from tui.modes.lab.panes.node_logs import compare_node_logs
from tui.modes.lab.panes.situations.lab import narrate_overload, narrate_unstable_leadership
from tui.state import Row, Span, UiState
from tui.widgets.drawing.node_glyphs import display_states
from tui.widgets.drawing.spans import count, duration, fit, fit_paragraphs, join_names, wrap_to_rows
from tui.widgets.logs_picture.comparison import Fate

# Older vote rejections are no longer relevant.
REJECTION_AGE_MAX_US = 60_000_000
REJECTIONS_MAX = 6


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return each question and its answers, wrapped to the width."""
    if not voters_of(view):
        return fit([[Span("The cluster is starting.", "dim")]], width, height, ascii=ui.ascii)
    paragraphs: list[list[Row]] = []
    for question, *answers in explain_problems(view):
        gap: list[Row] = [(Span(""),)] if paragraphs and height > 12 else []
        paragraphs.append([*gap, *wrap_to_rows(question[0], width, question[1], lines_max=3 if answers else 5)])
        paragraphs += [wrap_to_rows(text, width, style, prefix="  ", lines_max=4) for text, style in answers]
    return fit(fit_paragraphs(paragraphs, height, "  … more"), width, height, ascii=ui.ascii)


def explain_problems(view: ClusterView) -> list[list[Span]]:
    """Return a block (a question and its answers) per problem, or a healthy status, then the rejected votes."""
    problems = [
        block
        for block in (
            explain_instability(view),
            explain_missing_leader(view),
            explain_stale_leaders(view),
            *(explain_blocked_commits(view) or [explain_lagging_followers(view)]),
        )
        if block
    ]
    if not problems and (status := cluster_status(view)).reason:  # no entry is pending yet
        problems = [[Span(f"Leader {status.leader} cannot commit: {status.reason}.", "bad")]]
    rejections = explain_vote_rejections(view)
    first = problems or [[Span(_describe_healthy(view, has_rejections=bool(rejections)), "good")]]
    return [*first, rejections] if rejections else first


def explain_instability(view: ClusterView) -> list[Span]:
    """Report an overloaded machine or unstable leadership, as the narrator does."""
    sentence = narrate_overload(view) or narrate_unstable_leadership(view)
    return [sentence] if sentence else []


def _describe_healthy(view: ClusterView, *, has_rejections: bool) -> str:
    leader = current_leader(view)
    assert leader is not None, "without a leader there is a block to show"
    voters = voters_of(view)
    running = [v for v in voters if not explain_stopped_process(view, v)]
    waiting = leader.last_index - leader.commit
    in_flight_note = f" ({waiting} more in flight)" if waiting > 0 else ""
    ending = "." if has_rejections else ". No votes were rejected in the last minute."
    return (
        f"No problems: {leader.node} is the leader in term {leader.term}, {len(running)} of {len(voters)} voters "
        f"are running, and the commit index is {leader.commit}{in_flight_note}{ending}"
    )


# ---- why is there no leader ---------------------------------------------------------------------------------------


def explain_missing_leader(view: ClusterView) -> list[Span]:
    """Explain why there is no working leader, or return [] if the leader has quorum contact."""
    leader = current_leader(view)
    blocked = blocked_links(view)
    if leader is not None and has_quorum_contact(view, leader):
        return []
    lines: list[Span] = [Span(_leadership_question(view, leader), "bad")]
    lines += [Span(text) for text in _describe_unavailable_voters(view)]
    group = largest_voter_group(view, blocked)
    connected = count_voters(view, group)
    quorum = connected.needed
    total = connected.total
    if not connected.is_majority:
        lines.append(Span(_describe_missing_quorum(view, group, quorum, total), "bad"))
        return lines
    writable = [voter for voter in group if has_working_disk(view, voter)]
    if not count_voters(view, writable).is_majority:
        writable_text = (
            f"only {join_names(writable)} can write to disk" if writable else "no reachable voter can write to disk"
        )
        lines.append(Span(f"Votes must be persisted, but {writable_text}. A quorum is {quorum} of {total}.", "bad"))
        return lines
    if (status := cluster_status(view)).status == NO_LEADER and not status.voters.is_majority:
        lines.append(Span(f"No voter with a working disk reaches {quorum} of {total} such voters.", "bad"))
        return lines
    names = join_names(group)
    if leader is not None and leader.node not in group:
        lines.append(Span(f"{names} form a quorum ({connected}) and will elect a leader after an election timeout."))
    else:
        lines.append(Span(f"{names} can elect a leader: {connected} voters are connected, {quorum} needed."))
    lines += _describe_candidates(view, group)
    return lines


def _leadership_question(view: ClusterView, leader: NodeState | None) -> str:
    if leader is None and not view.leader_terms:
        since = lab_age_us(view, view.lab.at_us) if view.lab else 0
        return f"Why is there no leader yet? The lab started {duration(since)} ago."
    if leader is None:
        ended = view.leader_terms[-1].ended_us
        detail = (
            f"The last leader was lost {duration(lab_age_us(view, ended))} ago."
            if ended
            else "No node reports the leader role."
        )
        return f"Why is there no leader? {detail}"
    process = view.nodes[leader.node].process
    state = "is paused" if process == "paused" else "has lost contact with a quorum"
    return f"Why is there no working leader? Leader {leader.node} (term {leader.term}) {state}."


def _describe_unavailable_voters(view: ClusterView) -> list[str]:
    """Describe the voters whose process or disk keeps them from voting."""
    voters = voters_of(view)
    if all(view.nodes[v].process == "starting" for v in voters):
        return ["All voters are still starting."]
    process_causes = [(v, explain_stopped_process(view, v)) for v in voters]
    texts = [
        f"{v} is {cause}" if view.nodes[v].process == "starting" else f"{v} has been {cause}"
        for v, cause in process_causes
        if cause
    ]
    texts += [f"{v}'s {cause}" for v, cause in ((v, explain_disk_problem(view, v)) for v in voters) if cause]
    return [join_names(texts, 8) + "."] if texts else []


def _describe_missing_quorum(view: ClusterView, voters: list[NodeId], quorum: int, voter_count: int) -> str:
    needed = f"a quorum is {quorum} of {voter_count}"
    if not voters:
        return f"No voter is running yet; {needed}." if not view.leader_terms else f"No voter is running; {needed}."
    if view.group is not None and view.group.membership.is_joint:
        membership = view.group.membership
        return (
            f"The membership change needs a majority of both {join_names(membership.outgoing)} (old) "
            f"and {join_names(membership.voters)} (new)."
        )
    if is_partitioned(view):
        sides = []
        for side, members in enumerate(view.sides):
            running = [v for v in voters_of(view) if v in members and is_running(view.nodes[v])]
            sides.append(f"{len(running)} on side {side_letter(side)}")
        return f"No side has a quorum. Running voters: {join_names(sides)}; {needed}."
    if len(voters) == 1:
        return f"{voters[0]} reaches no other running voter, and {needed}: no candidate can win."
    return (
        f"At most {count(len(voters), 'voter')} are connected ({join_names(voters)}), and {needed}: "
        "no candidate can win."
    )


def _describe_candidates(view: ClusterView, group: list[NodeId]) -> list[Span]:
    """Describe the candidates and their votes, or the next election timeout."""
    states = [view.nodes[v].state for v in group]
    candidates = [s for s in states if s is not None and s.role in ("candidate", "precandidate")]
    lines: list[Span] = []
    for state in candidates:
        term = state.term + (state.role == "precandidate")
        activity = "is requesting pre-votes" if state.role == "precandidate" else "is a candidate"
        votes = _describe_votes(view, state.node, term, state.role == "precandidate")
        lines.append(Span(f"{state.node} {activity} for term {term}{votes}.", "candidate"))
    waiting = [s for s in states if s is not None and s.role == "follower" and s.election_in_us >= 0]
    if not candidates and waiting:
        first = min(waiting, key=lambda s: s.election_in_us)
        timeout = duration(first.election_in_us)
        lines.append(Span(f"No candidate yet: {first.node}'s election timeout expires first, in {timeout}.", "dim"))
    return lines


def _describe_votes(view: ClusterView, candidate: NodeId, term: int, is_pre_vote: bool) -> str:
    votes = {
        v.node: v.granted for v in view.votes if v.candidate == candidate and v.term == term and v.pre == is_pre_vote
    }
    granting = [node for node, granted in votes.items() if granted and node != candidate]
    rejecting = [node for node, granted in votes.items() if not granted]
    if not votes:
        return ": no responses yet"
    parts = [f"granted by {join_names(granting)}"] if granting else []
    parts += [f"rejected by {join_names(rejecting)}"] if rejecting else []
    return ": " + ", ".join(parts) + f" ({quorum_size(view)} needed, including its own)"


def explain_stale_leaders(view: ClusterView) -> list[Span]:
    """Describe running nodes that still act as leader although the cluster has moved to a later term."""
    stale = [node.state for name, node in view.nodes.items() if node.state and display_states(view)[name] == "stale"]
    if not stale:
        return []
    blocked = blocked_links(view)
    quorum = quorum_size(view)
    lines: list[Span] = [Span("Which leaders are stale?", "stale")]
    for state in stale:
        reached = len(reachable_voters(view, blocked, state.node))
        text = f"{state.node} (term {state.term}) reaches {count(reached, 'voter')} including itself and needs {quorum}"
        outlook = "It cannot commit." if reached < quorum else "It will see the newer term and step down."
        lines.append(Span(f"{text}. {outlook}"))
    return lines


# ---- why is entry N not committed ---------------------------------------------------------------------------------


def explain_blocked_commits(view: ClusterView) -> list[list[Span]]:
    """Return a block for each leader that cannot commit its next entry, showing which voters have the entry."""
    leaders = [
        node.state
        for node in view.nodes.values()
        if node.state is not None and node.state.role == "leader" and node.process != "down"
    ]
    return [
        block
        for leader in sorted(leaders, key=lambda state: -state.term)
        if (block := _explain_uncommitted_entry(view, leader))
    ]


def _explain_uncommitted_entry(view: ClusterView, leader: NodeState) -> list[Span]:
    entry = leader.commit + 1
    if leader.last_index < entry:
        return []
    blocked = blocked_links(view)
    quorum = quorum_size(view)
    own_disk = explain_disk_problem(view, leader.node)
    holders = [leader.node] if not own_disk else []
    lacking: list[PeerProgress] = []
    for peer in leader.progress:
        if peer.match_index >= entry:
            holders.append(peer.node)
        else:
            lacking.append(peer)
    links = faulty_links(view)
    causes_by_node = [(peer.node, explain_follower_lag(view, links, leader, peer)) for peer in lacking]
    healthy = [node for node, cause in causes_by_node if not cause]
    if len(holders) + len(healthy) >= quorum and has_quorum_contact(view, leader):
        return []  # the entry is in flight and will commit
    waiting = leader.last_index - leader.commit
    more = f" (and {count(waiting - 1, 'more', 'more')} after it)" if waiting > 1 else ""
    lines: list[Span] = [Span(f"Why has {leader.node} (term {leader.term}) not committed entry {entry}{more}?", "warn")]
    holders_text = (
        f"only {join_names(holders)} {'has' if len(holders) == 1 else 'have'} it"
        if holders
        else "no voter has acknowledged it"
    )
    lines.append(Span(f"The entry must reach {quorum} of {len(voters_of(view))} voters; {holders_text}."))
    if own_disk:
        lines.append(Span(f"{leader.node}'s own {own_disk}, so its copy does not count.", "bad"))
    for cause, nodes in _group_by_cause(causes_by_node).items():
        lines.append(Span(f"{join_names(nodes)}: {cause or 'sent, not yet acknowledged'}."))
    if not count_reachable_voters(view, leader.node).is_majority:
        lines.append(Span(_describe_entry_outlook(view, leader, blocked), "bad"))
    return lines


def explain_lagging_followers(view: ClusterView) -> list[Span]:
    """List the followers that a working leader cannot keep up to date, grouped by cause."""
    leader = current_leader(view)
    if leader is None or not has_quorum_contact(view, leader):
        return []
    links = faulty_links(view)
    causes = _group_by_cause([(peer.node, explain_follower_lag(view, links, leader, peer)) for peer in leader.progress])
    lines = [Span(f"{join_names(nodes)}: {cause}.") for cause, nodes in causes.items() if cause]
    if not lines:
        return []
    lags = {peer.node: leader.last_index - peer.match_index for peer in leader.progress}
    behind = sum(1 for cause, nodes in causes.items() for node in nodes if cause and lags[node])
    commit_text = f"Leader {leader.node} (term {leader.term}) has committed up to entry {leader.commit}."
    question = "Which followers are lagging?" if behind else "Which followers may fall behind?"
    return [Span(question, "warn"), *lines, Span(commit_text, "good")]


def _group_by_cause(causes_by_node: list[tuple[NodeId, str]]) -> dict[str, list[NodeId]]:
    groups: dict[str, list[NodeId]] = {}
    for node, cause in causes_by_node:
        groups.setdefault(cause, []).append(node)
    return groups


def _describe_entry_outlook(
    view: ClusterView, leader: NodeState, blocked_links: dict[tuple[NodeId, NodeId], int]
) -> str:
    reachable = len(reachable_voters(view, blocked_links, leader.node))
    if leader.term < highest_term(view):
        newer = current_leader(view)
        successor_note = (
            f", and {newer.node} is now the leader in term {newer.term}"
            if newer is not None and newer.term > leader.term
            else ""
        )
        standing = compare_node_logs(view).standings.get(leader.node)
        fate = (
            f"entries from {standing.diverges_at} on will be"
            if standing is not None and standing.fate is Fate.OVERWRITTEN
            else "uncommitted entries may be"
        )
        return f"{leader.node} reaches {count(reachable, 'voter')}{successor_note}. {leader.node}'s {fate} overwritten."
    return (
        f"{leader.node} reaches {reachable} of the {quorum_size(view)} voters it needs. The entry is pending, not lost."
    )


# ---- why was this vote rejected -----------------------------------------------------------------------------------


def explain_vote_rejections(view: ClusterView) -> list[Span]:
    """List the newest vote rejections, one line per candidate, term and reason."""
    grouped: dict[tuple[NodeId, int, bool, VoteReason | str], list[VoteReported]] = {}
    for vote in view.votes:
        if not vote.granted and lab_age_us(view, vote.at_us) <= REJECTION_AGE_MAX_US:
            reason = vote.reason if vote.cause is None else replace(vote.cause, age_ms=0)
            grouped.setdefault((vote.candidate, vote.term, vote.pre, reason), []).append(vote)
    if not grouped:
        return []
    newest = sorted(grouped.values(), key=lambda votes: -votes[-1].at_us)
    lines: list[Span] = [Span("Why were votes rejected?", "title")]
    return lines + [Span(_describe_rejection(view, votes)) for votes in newest[:REJECTIONS_MAX]]


def _describe_rejection(view: ClusterView, votes: list[VoteReported]) -> str:
    vote = votes[-1]
    vote_kind = "pre-vote" if vote.pre else "vote"
    voters = list(dict.fromkeys(other.node for other in votes))
    repeat_note = f", {len(votes)} times" if len(votes) > len(voters) else ""
    age = duration(lab_age_us(view, vote.at_us))
    reason = vote.reason or "no reason given"
    request = f"{vote.candidate}'s {vote_kind} request for term {vote.term}"
    return f"{age} ago{repeat_note}: {join_names(voters)} rejected {request}: “{reason}”"
