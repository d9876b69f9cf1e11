"""The debugger's plug-in for gossip, which answers commands such as `why rumor` and `show n1 gossip`."""

from collections.abc import Sequence

from msgspec.structs import replace

from cluster.core.types import NodeId, sorted_by_number
from cluster.debugger.blockers import Cause
from cluster.debugger.claims import Claim
from cluster.debugger.explainer import Causes, Explainer, StateListing, ViolationQuery
from cluster.debugger.gossip.conclusions import conclude_rumour
from cluster.debugger.gossip.rendering import format_endpoint
from cluster.debugger.gossip.rumours import explain_infection, explain_rumour, matching_rumours, rumour_claims
from cluster.debugger.gossip.state import build_endpoint_claim, endpoints_at
from cluster.debugger.gossip.updates import build_no_state_listing, check_gossip_is_traced
from cluster.debugger.gossip.violations import explain_gossip_violation
from cluster.debugger.message_kinds import MessageKind, Prominence
from cluster.debugger.pattern_events import EventType
from cluster.debugger.search.pattern_parser import WordReader, read_targets
from cluster.debugger.search.patterns import Pattern, resolve_targets
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.event_types.gossip_invariants import GOSSIP_INVARIANTS
from cluster.telemetry.tracing.gossip_trace import GossipUpdate
from cluster.telemetry.tracing.input_kinds import GOSSIP
from cluster.telemetry.tracing.turns import TraceReport, Turn


def _parse_rumour_pattern(line: WordReader, pattern: Pattern) -> Pattern:
    """Parse the rest of `rumor [TEXT] [at NODES]`."""
    words = []
    while line.next_word not in ("", "at", "of"):
        words.append(line.take("").text)
    nodes = read_targets(line) if line.accept("at", "of") else pattern.at_nodes
    return replace(pattern, argument=" ".join(words), at_nodes=nodes)


class GossipExplainer(Explainer):
    """Explains how rumors and keys spread."""

    message_kinds = (MessageKind(GOSSIP, Prominence.BACKGROUND),)  # too frequent to draw individually
    events = (
        EventType(
            "rumor",
            "a node starts or learns a rumor",
            lambda turn, pattern: bool(matching_rumours(turn, pattern.argument)),
            aliases=("rumour",),
            parse_arguments=_parse_rumour_pattern,
            check_trace=check_gossip_is_traced,
        ),
    )
    listing_names = ("gossip",)  # as in `show n1 gossip`
    invariants = GOSSIP_INVARIANTS

    def describe_events(self, turn: Turn) -> Sequence[Claim]:
        """List the rumors that the node started or learned in a turn."""
        return rumour_claims(turn)

    def explain_turn(self, trace: RunTrace, turn: Turn) -> Causes | None:
        """If the node learned a rumor in a turn, trace the rumor back to its origin."""
        rumours = matching_rumours(turn, "")
        return Causes(explain_infection(trace, turn, rumours[-1])) if rumours else None

    def explain_pattern(
        self, trace: RunTrace, pattern: Pattern, nodes: Sequence[NodeId], step: int
    ) -> list[Claim] | None:
        """Answer `why rumor`. Return None for any other search pattern."""
        if pattern.event != "rumor":
            return None
        return explain_rumour(
            trace, pattern.argument, resolve_targets(trace, pattern.at_nodes, nodes, step), nodes, step
        )

    def explain_violation(
        self, trace: RunTrace, violation: ViolationQuery, nodes: Sequence[NodeId]
    ) -> list[Claim] | None:
        return explain_gossip_violation(trace, violation)

    def conclude(self, trace: RunTrace, chain: Sequence[Claim]) -> Cause:
        return conclude_rumour(trace, chain)

    def build_listing(self, trace: RunTrace, node: NodeId, name: str, step: int) -> StateListing:
        """List what `node` knows about each node, for `show NODE gossip`."""
        check_gossip_is_traced(trace)
        endpoints = endpoints_at(trace, node, step)
        if not endpoints or trace.process_state(node, step) == "down":
            return build_no_state_listing(trace, node, step)
        views = [build_endpoint_claim(step, node, endpoints[subject]) for subject in sorted_by_number(endpoints)]
        width = max(map(len, endpoints))
        return StateListing([f"{view.subject:<{width}}  {format_endpoint(view)}" for view in views], views)

    def snapshot_state(self, trace: RunTrace, node: NodeId, step: int) -> Sequence[TraceReport]:
        """Return a node's whole gossip state at `step` as a trace record, so that earlier steps can be discarded."""
        endpoints = endpoints_at(trace, node, step)
        return [GossipUpdate((), tuple(endpoints.values()), True)] if endpoints else []
