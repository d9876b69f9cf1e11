"""Renders the debugger's output for user-supplied nodes as English text.

Each line of output states one *claim*, a fact about the run. For example, `FaultDropped` says that a fault dropped a
message. A line about a `Turn` (one action of one node) has two parts, which are rendered separately:
- The *input* says what prompted the action, as in "n1 sends m7 after receiving m5".
- The *effects* say what changed, as in "acts as leader of term 3".

Importing this module registers the functions with `causes.rendering`.
"""

from __future__ import annotations

from cluster.causes.own.claims import (
    FaultDropped,
    Leadership,
    NodeObserved,
    RoleEvidence,
    SendCause,
    UserMessageSummary,
)
from cluster.causes.rendering import (
    describe_effect_list,
    format_count,
    format_input,
    format_message_details,
    format_pending_state,
    list_effect_phrases,
    render,
)
from cluster.commands import display_command
from cluster.core.types import NodeId
from cluster.telemetry.turns import Turn


def find_leadership_change(turn: Turn) -> Leadership | None:
    """Return the node's new leadership status if a turn changed it, or else None."""
    role = turn.change("role")
    term = turn.change("term")
    return None if role is None or term is None else Leadership(role.after == "leader", int(term.after or 0))


def describe_leadership(turn: Turn) -> str:
    """Describe a turn's change of leadership, such as "acts as leader of term 3"."""
    return describe_effect_list(find_leadership_change(turn))


@format_message_details.register
def _render_message_details(message: UserMessageSummary) -> str:
    """Return the start of the message's body, marked "manual" if an operator sent or changed the message."""
    return f"{message.body}, manual" if message.is_manual else message.body


@format_pending_state.register
def _render_pending_state(message: UserMessageSummary) -> str:
    """Describe a message that has been neither received nor lost."""
    return "not delivered yet"  # it may be held or in flight


@list_effect_phrases.register
def _render_leadership(effects: Leadership) -> list[str]:
    if not effects.is_leader:
        return ["no longer acts as leader"]
    return [f"acts as leader of term {effects.term}" if effects.term else "acts as leader"]


@format_input.register
def _render_role_evidence(input: RoleEvidence, node: NodeId) -> str:
    """Describe the messages from which a node's role was inferred."""
    return f"{node} {input.evidence}"


@format_input.register
def _render_send_cause(input: SendCause, node: NodeId) -> str:
    """Describe why a message was sent."""
    message = f"m{input.message_id}"
    match input.kind:
        case "client":
            return f"client {input.sender} sends the request {message}"
        case "timer":
            return f"{input.sender} sends {message} without any recent input, probably because a timer fired"
        case "edit":
            return f"an operator edits {message}, which {input.sender} sent"
        case "manual":
            return f"an operator sends {message}" + (
                f", a copy of m{input.cause_message_id}" if input.cause_message_id else ""
            )
        case "duplicate":
            return f"a fault duplicates m{input.cause_message_id} as {message}"
    return f"{input.sender} sends {message}" + (
        f" after receiving m{input.cause_message_id}" if input.cause_message_id else ""
    )


@render.register
def _render_fault_dropped(claim: FaultDropped) -> str:
    dropped = format_count(claim.count, "message")
    command = display_command(claim.command)
    return f"fault #{claim.fault_id} ({command}) dropped {dropped}, starting with m{claim.message_id}"


@render.register
def _render_node_observed(claim: NodeObserved) -> str:
    """Describe the state of a node's process, and whether the node acts as leader."""
    return f"{claim.node}  {claim.process_state}" + (
        f", {describe_effect_list(claim.leadership)}" if claim.leadership else ""
    )
