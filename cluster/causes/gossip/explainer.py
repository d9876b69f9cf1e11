"""Connects the gossip explanations to the debugger: `why rumor`, `show n1 gossip` and the gossip invariants."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from cluster.causes.claims import Claim
from cluster.causes.explainer import Causes, Explainer, StateListing, ViolationSubject
from cluster.causes.gossip.rendering import format_endpoint
from cluster.causes.gossip.rumours import explain_infection, explain_rumour, matching_rumours, rumour_claims
from cluster.causes.gossip.state import endpoint_claim, endpoints_at
from cluster.causes.gossip.updates import check_gossip_is_traced, list_unavailable_state
from cluster.causes.gossip.violations import explain_gossip_violation
from cluster.causes.message_kinds import MessageKind, Prominence
from cluster.causes.pattern_events import EventType
from cluster.causes.pattern_parser import WordReader, read_targets
from cluster.causes.patterns import Pattern, resolve_targets
from cluster.causes.trace import RunTrace
from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.gossip_invariants import GOSSIP_INVARIANTS
from cluster.telemetry.gossip_trace import GossipUpdate
from cluster.telemetry.turns import GOSSIP, TraceReport, Turn


def _read_rumour(line: WordReader, pattern: Pattern) -> Pattern:
    """Parse the rest of `rumor [TEXT] [at NODES]`."""
    words = []
    while line.next_word not in ("", "at", "of"):
        words.append(line.take("").text)
    nodes = read_targets(line) if line.accept("at", "of") else pattern.at_nodes
    return replace(pattern, value=" ".join(words), at_nodes=nodes)


class GossipExplainer(Explainer):
    """Explains how rumors and keys spread."""

    message_kinds = (MessageKind(GOSSIP, Prominence.BACKGROUND),)
    events = (
        EventType(
            "rumor",
            "a node starts or learns a rumor",
            lambda turn, pattern: bool(matching_rumours(turn, pattern.value)),
            aliases=("rumour",),
            parse_arguments=_read_rumour,
            check_trace=check_gossip_is_traced,
        ),
    )
    state_parts = ("gossip",)
    invariants = GOSSIP_INVARIANTS

    def event_claims(self, turn: Turn) -> Sequence[Claim]:
        return rumour_claims(turn)

    def explain_turn(self, trace: RunTrace, turn: Turn) -> Causes | None:
        rumours = matching_rumours(turn, "")
        return Causes(explain_infection(trace, turn, rumours[-1])) if rumours else None

    def explain_pattern(
        self, trace: RunTrace, pattern: Pattern, nodes: Sequence[NodeId], step: int
    ) -> list[Claim] | None:
        if pattern.event != "rumor":
            return None
        return explain_rumour(trace, pattern.value, resolve_targets(trace, pattern.at_nodes, nodes, step), nodes, step)

    def explain_violation(
        self, trace: RunTrace, violation: ViolationSubject, nodes: Sequence[NodeId]
    ) -> list[Claim] | None:
        return explain_gossip_violation(trace, violation)

    def list_state(self, trace: RunTrace, node: NodeId, part: str, step: int) -> StateListing:
        check_gossip_is_traced(trace)
        endpoints = endpoints_at(trace, node, step)
        if not endpoints or trace.process_state(node, step) == "down":
            return list_unavailable_state(trace, node, step)
        views = [endpoint_claim(step, node, endpoints[subject]) for subject in sorted_by_number(endpoints)]
        width = max(map(len, endpoints))
        return StateListing([f"{view.subject:<{width}}  {format_endpoint(view)}" for view in views], views)

    def state_reports(self, trace: RunTrace, node: NodeId, step: int) -> Sequence[TraceReport]:
        endpoints = endpoints_at(trace, node, step)
        return [GossipUpdate((), tuple(endpoints.values()), True)] if endpoints else []
