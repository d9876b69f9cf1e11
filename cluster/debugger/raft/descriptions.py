"""Describes log entries, client operations and membership changes as text."""

from cluster.core.kv.ops import Stamped, decode_command
from cluster.core.raft.membership import decode_membership
from cluster.core.raft.messages import Entry, EntryKind
from cluster.debugger.answers.rendering import format_operation
from cluster.debugger.raft.rendering import describe_role_membership_change
from cluster.debugger.raft.summaries import build_raft_effects, summarize_operation
from cluster.telemetry.tracing.turns import Turn


def describe_operation(operation: object) -> str:
    """Describe a client operation: `put colour blue`."""
    return format_operation(summarize_operation(operation))


def describe_entry(entry: Entry) -> str:
    """Describe the content of a log entry: `put colour blue`."""
    if entry.kind == EntryKind.NOOP:
        return "no-op (new leader's first entry)"
    if entry.kind == EntryKind.CONFIG:
        membership = decode_membership(entry.data)
        others = (("outgoing voters", membership.outgoing), ("learners", membership.learners))
        return ", ".join(
            [f"voters {' '.join(membership.voters)}", *(f"{what} {' '.join(nodes)}" for what, nodes in others if nodes)]
        )
    command = decode_command(entry.data)
    if not isinstance(command, Stamped):
        return describe_operation(command)
    return "clock update" if command.write is None else describe_operation(command.write)


def describe_membership_change(turn: Turn) -> str:
    """Describe how a node's membership changed while it handled one input (`turn`). Return "" for no change."""
    return describe_role_membership_change(build_raft_effects(turn).role)


def describe_match_changes(turn: Turn) -> list[str]:
    """Return lines such as `n1's match index for n4: 15 → 16`."""
    lines = []
    for change in turn.match_changes:
        text = f"{turn.node}'s match index for {change.follower}: {change.before} → {change.after}"
        if change.follower != turn.sender:
            text += f", although the response is from {turn.sender}"
        lines.append(text)
    return lines
