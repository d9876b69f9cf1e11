"""`ProtocolSet`: combines the explainers of a run's protocols, such as Raft and gossip, into one.

Attributes and methods that are named like those of `Explainer` merge the results of all explainers.
"""

from __future__ import annotations

from collections.abc import Hashable
from typing import TYPE_CHECKING

from cluster.causes.claims import Claim, MessageSummary
from cluster.causes.message_kinds import MessageKind, Prominence
from cluster.core.types import NodeId
from cluster.telemetry.turns import LostMessage, SentMessage, TraceReport, Turn

if TYPE_CHECKING:
    from cluster.causes.explainer import Causes, Explainer
    from cluster.causes.trace import RunTrace


class ProtocolSet:
    """The explainers of all protocols in a run. If several can answer a question, the first one is used.

    Attributes:
        has_user_nodes: Whether the nodes are user-supplied programs, with arbitrary JSON messages and unknown state.
        causal_chain_turns_max: How many turns (inputs that nodes handled) `why` follows backwards, or 0 for no limit.
        explainer_by_listing: The explainer that offers each listing, such as "log" for `show n1 log`.
    """

    has_user_nodes = False
    causal_chain_turns_max = 0

    def __init__(self, *explainers: Explainer) -> None:
        self.explainers = explainers
        self.message_kinds = {kind.name: kind for each in explainers for kind in each.message_kinds}
        self.message_fields = tuple([field for each in explainers for field in each.message_fields])
        self.state_fields = {field: initial for each in explainers for field, initial in each.state_fields.items()}
        self.notable_fields = frozenset([field for each in explainers for field in each.notable_fields])
        self.durable_fields = tuple([field for each in explainers for field in each.durable_fields])
        self.explainer_by_listing = {part: each for each in explainers for part in each.listing_names}
        self.background_kinds = self._kinds_with(Prominence.BACKGROUND)
        self.counted_kinds = self._kinds_with(Prominence.COUNTED) | self.background_kinds
        self._owners = {kind.name: each for each in explainers for kind in each.message_kinds}

    def _kinds_with(self, prominence: Prominence) -> frozenset[str]:
        return frozenset([name for name, kind in self.message_kinds.items() if kind.prominence is prominence])

    def add_kind(self, kind: MessageKind, owner: Explainer) -> None:
        """Add a kind of message that was discovered while tracing."""
        self.message_kinds[kind.name] = kind
        self._owners[kind.name] = owner

    def is_collapsible(self, sent: SentMessage, lost: LostMessage | None = None) -> bool:
        """Return whether the diagram may collapse a message. `lost` is the record of its loss, if it was lost."""
        return self.message_kinds[sent.kind].prominence is not Prominence.DRAWN

    def explainer_of_invariant(self, invariant: str) -> Explainer:
        """Return the explainer that lists an invariant, or else the first one."""
        return next((each for each in self.explainers if invariant in each.invariants), self.explainers[0])

    def summarize(self, summary: MessageSummary, payload: object) -> MessageSummary:
        return self._owners[summary.kind].summarize(summary, payload)

    def grouping_key(self, sent: SentMessage) -> Hashable:
        return self._owners[sent.kind].grouping_key(sent)

    def describe_events(self, turn: Turn) -> list[Claim]:
        return [claim for each in self.explainers for claim in each.describe_events(turn)]

    def explain_turn(self, trace: RunTrace, turn: Turn) -> Causes | None:
        answers = (each.explain_turn(trace, turn) for each in self.explainers)
        return next((causes for causes in answers if causes is not None), None)

    def snapshot_state(self, trace: RunTrace, node: NodeId, step: int) -> tuple[TraceReport, ...]:
        return tuple([report for each in self.explainers for report in each.snapshot_state(trace, node, step)])
