"""`ProtocolSet`: gives the debugger one interface to all protocols of a run, such as Raft and gossip.

Each protocol supplies an `Explainer`, a plug-in that declares its messages and state and explains its behaviour.
"""

from collections.abc import Hashable, Mapping
from typing import TYPE_CHECKING

from cluster.commands.dialect import LAB
from cluster.core.types import NodeId
from cluster.debugger.claims import Claim, MessageSummary
from cluster.debugger.message_kinds import MessageKind, Prominence
from cluster.telemetry.display.server_names import substitute_names
from cluster.telemetry.tracing.turns import LostMessage, SentMessage, TraceReport, Turn

if TYPE_CHECKING:
    from cluster.debugger.explainer import Causes, Explainer
    from cluster.debugger.traces.trace import RunTrace


class ProtocolSet:
    """The explainers of a run, in order of priority.

    Declarations such as `message_kinds` and `state_fields` are the union of those of all explainers.

    Attributes:
        has_user_nodes: Whether the nodes are user-supplied programs, with arbitrary JSON messages.
        server_names: The name of each node, if the nodes are servers.
        reported_fields: The lower-case names of the state fields that user-supplied nodes have reported so far.
        causal_chain_turns_max: How many turns the `why` command follows backwards, or 0 for no limit.
        explainer_by_listing: For each NAME in the command `show NODE NAME`, such as "log", the explainer that answers.
        background_kinds: The message kinds, such as gossip, that exports and lists of sent messages omit.
        counted_kinds: The message kinds that a Mermaid export reduces to a count.
    """

    has_user_nodes = False
    server_names: Mapping[NodeId, str] = {}
    dialect = LAB
    reported_fields: frozenset[str] = frozenset()
    causal_chain_turns_max = 0

    def __init__(self, *explainers: Explainer) -> None:
        self.explainers = explainers
        self.message_kinds = {kind.name: kind for each in explainers for kind in each.message_kinds}
        self.message_fields = tuple([field for each in explainers for field in each.message_fields])
        self.state_fields = {field: initial for each in explainers for field, initial in each.state_fields.items()}
        self.notable_fields = frozenset([field for each in explainers for field in each.notable_fields])
        self.durable_fields = tuple([field for each in explainers for field in each.durable_fields])
        self.explainer_by_listing = {name: each for each in explainers for name in each.listing_names}
        self.background_kinds = self._kinds_with(Prominence.BACKGROUND)
        self.counted_kinds = self._kinds_with(Prominence.COUNTED) | self.background_kinds
        self._explainer_by_kind = {kind.name: each for each in explainers for kind in each.message_kinds}

    def _kinds_with(self, prominence: Prominence) -> frozenset[str]:
        return frozenset([name for name, kind in self.message_kinds.items() if kind.prominence is prominence])

    def name_servers(self, text: str) -> str:
        """Replace node IDs with server names, except in the quoted log line with which `text` may end."""
        own_text, quote, logged = text.partition("“")
        return substitute_names(self.server_names, own_text) + quote + logged

    def add_kind(self, kind: MessageKind, explainer: Explainer) -> None:
        """Add a kind of message that was discovered while tracing."""
        self.message_kinds[kind.name] = kind
        self._explainer_by_kind[kind.name] = explainer

    def is_collapsible(self, sent: SentMessage, lost: LostMessage | None = None) -> bool:
        """Check whether the sequence diagram may hide a message in a summary row.

        If the message was lost, `lost` describes the loss.
        """
        return self.message_kinds[sent.kind].prominence is not Prominence.DRAWN

    def explainer_of_invariant(self, invariant: str) -> Explainer:
        """Return the explainer that handles `invariant`. If none does, return the first explainer."""
        return next((each for each in self.explainers if invariant in each.invariants), self.explainers[0])

    def summarize(self, summary: MessageSummary, payload: object) -> MessageSummary:
        """Add the payload's important values to `summary`, using the explainer of the message's kind."""
        return self._explainer_by_kind[summary.kind].summarize(summary, payload)

    def grouping_key(self, sent: SentMessage) -> Hashable:
        """Return the key by which the diagram groups similar messages, using the explainer of the message's kind."""
        return self._explainer_by_kind[sent.kind].grouping_key(sent)

    def describe_events(self, turn: Turn) -> list[Claim]:
        """List the notable events of a turn, such as a new suspicion, from all explainers."""
        return [claim for each in self.explainers for claim in each.describe_events(turn)]

    def explain_turn(self, trace: RunTrace, turn: Turn) -> Causes | None:
        """Return the causes of a turn from the first explainer that knows any, or None."""
        answers = (each.explain_turn(trace, turn) for each in self.explainers)
        return next((causes for causes in answers if causes is not None), None)

    def snapshot_state(self, trace: RunTrace, node: NodeId, step: int) -> tuple[TraceReport, ...]:
        """Return a node's state at `step` as trace records, from all explainers."""
        return tuple([report for each in self.explainers for report in each.snapshot_state(trace, node, step)])
