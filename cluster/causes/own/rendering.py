"""Renders the claims about user-supplied nodes (the lines of a `why` answer) as English text.

Importing this module registers its functions with `causes.rendering`. A turn is one node's handling of one input.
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
    """Return the change of leadership in a turn, if it has one."""
    role = turn.change("role")
    term = turn.change("term")
    return None if role is None or term is None else Leadership(role.after == "leader", int(term.after or 0))


def describe_leadership(turn: Turn) -> str:
    return describe_effect_list(leadership_of(turn))


@message_details.register
def _raw_details(message: RawSummary) -> str:
    return f"{message.body}, manual" if message.is_manual else message.body


@pending_state.register
def _raw_pending_state(message: RawSummary) -> str:
    return "not delivered yet"  # it may be held or in flight


@effect_phrases.register
def _leadership(effects: Leadership) -> list[str]:
    if not effects.is_leader:
        return ["no longer acts as leader"]
    return [f"acts as leader of term {effects.term}" if effects.term else "acts as leader"]


@input_text.register
def _role_evidence(input: RoleEvidence, node: NodeId) -> str:
    return f"{node} {input.evidence}"


@input_text.register
def _origin(input: Origin, node: NodeId) -> str:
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
    return f"{claim.node}  {claim.process}" + (
        f", {describe_effect_list(claim.leadership)}" if claim.leadership else ""
    )
