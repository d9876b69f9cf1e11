"""Renders the debugger's explanations of a user's own program as English text.

The debugger answers `why` with *claims*, one per line, whose types are in `causes.own.claims`. Each private function
here formats one of those types. Importing this module registers them with the generic functions of `causes.rendering`.

A *turn* is one node's handling of one input. A user's node does not report its role, so whether it is the leader is
inferred from its messages.
"""

from __future__ import annotations

from cluster.causes.own.claims import FaultDropped, Leadership, NodeObserved, Origin, RawSummary, RoleEvidence
from cluster.causes.rendering import (
    describe_effect_list,
    effect_phrases,
    format_count,
    input_text,
    message_details,
    pending_state,
    render,
)
from cluster.commands import display_command
from cluster.core.types import NodeId
from cluster.telemetry.turns import Turn


def leadership_of(turn: Turn) -> Leadership | None:
    """Return whether the node became or ceased to be the leader in a turn, and in which term. None if neither."""
    role = turn.change("role")
    term = turn.change("term")
    return None if role is None or term is None else Leadership(role.after == "leader", int(term.after or 0))


def describe_leadership(turn: Turn) -> str:
    """Describe a turn's change of leadership, such as "acts as leader of term 3"."""
    return describe_effect_list(leadership_of(turn))


@message_details.register
def _raw_details(message: RawSummary) -> str:
    """Return the start of the message's body, marked "manual" if an operator sent or changed the message."""
    return f"{message.body}, manual" if message.is_manual else message.body


@pending_state.register
def _raw_pending_state(message: RawSummary) -> str:
    """Describe a message that has been neither received nor lost."""
    return "not delivered yet"  # it may be held or in flight


@effect_phrases.register
def _leadership(effects: Leadership) -> list[str]:
    if not effects.is_leader:
        return ["no longer acts as leader"]
    return [f"acts as leader of term {effects.term}" if effects.term else "acts as leader"]


@input_text.register
def _role_evidence(input: RoleEvidence, node: NodeId) -> str:
    """Describe the observation from which a node's role was inferred."""
    return f"{node} {input.evidence}"


@input_text.register
def _origin(input: Origin, node: NodeId) -> str:
    """Describe why a message was sent."""
    message = f"m{input.message}"
    match input.kind:
        case "client":
            return f"client {input.sender} sends the request {message}"
        case "timer":
            return f"{input.sender} sends {message} without any recent input, probably because a timer fired"
        case "edit":
            return f"an operator edits {message}, which {input.sender} sent"
        case "manual":
            return f"an operator sends {message}" + (f", a copy of m{input.cause}" if input.cause else "")
        case "duplicate":
            return f"a fault duplicates m{input.cause} as {message}"
    return f"{input.sender} sends {message}" + (f" after receiving m{input.cause}" if input.cause else "")


@render.register
def _fault_dropped(claim: FaultDropped) -> str:
    dropped = format_count(claim.count, "message")
    return f"fault #{claim.fault} ({display_command(claim.command)}) dropped {dropped}, starting with m{claim.message}"


@render.register
def _node_observed(claim: NodeObserved) -> str:
    """Describe the state of a node's process, and its leadership if it has any."""
    return f"{claim.node}  {claim.process}" + (
        f", {describe_effect_list(claim.leadership)}" if claim.leadership else ""
    )
