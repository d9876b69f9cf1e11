"""`Explainer`: the interface through which a protocol, such as Raft or gossip, plugs into the debugger.

For example, Raft's explainer lets the user search the trace for `role leader` and ask `why commit 21`.

To add a protocol, subclass `Explainer`, register the text of its claims with `answers.rendering.render`, and include
the explainer in the trace's `ProtocolSet`. `tests/cluster/debugger/test_other_protocol.py` is a complete example.
`compare` and the timeline's captions are specific to the built-in cluster. A new `Claim` also needs a verifier in
`tests/cluster/debugger/`, which compares every field with the real state of a rerun.
"""

from collections.abc import Callable, Hashable, Mapping, Sequence
from typing import TYPE_CHECKING, ClassVar, Protocol

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.debugger.blockers import Cause
from cluster.debugger.claims import Claim, InputHandled, Lack, MessageSummary
from cluster.debugger.message_kinds import MessageKind
from cluster.debugger.pattern_events import EventType
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.tracing.turns import SentMessage, TraceReport, Turn, Value

if TYPE_CHECKING:
    from cluster.debugger.search.patterns import Pattern
    from cluster.debugger.traces.trace import Gap, RunTrace


class Causes(msgspec.Struct, frozen=True):
    """The direct causes of a turn.

    Attributes:
        continues_at: The earlier turn to explain next, a `Gap` if that part of the trace is missing, or None to stop.
    """

    claims: Sequence[Claim]
    continues_at: Turn | Gap | None = None


class StateListing(msgspec.Struct, frozen=True):
    """The output of a command such as `show n1 log`. `claims` is the same content as structured data, if available."""

    lines: Sequence[str]
    claims: Sequence[Claim] = ()


class ViolationQuery(msgspec.Struct, frozen=True):
    """The violation that the user asks about: `invariant` was violated at `step`.

    `cited_nodes` are the nodes that the checker's proof names, or None if there is no proof. `proof_steps` are the
    steps of the proof's items, in ascending order.
    """

    step: int
    invariant: str
    detail: ViolationDetail
    cited_nodes: tuple[NodeId, ...] | None
    proof_steps: tuple[int, ...] = ()
    at_us: Micros = 0


class SuggestedStep(msgspec.Struct, frozen=True):
    """A step that the user could go to, and what happens there, such as "n1 appends entry 21"."""

    step: int
    description: str


class TraceIndex(Protocol):
    """Data that a protocol derives from the turns as they are traced. See `RunTrace.protocol_index`."""

    def add(self, turn: Turn) -> None: ...


class Explainer:
    """The base class for a protocol's debugger support.

    Override only what the protocol needs. Listing `message_kinds` is enough for searches, `why`, the sequence diagram
    and the exports. When a method returns None, the debugger uses its default behaviour.

    Attributes:
        message_kinds: The types of message that the protocol sends.
        message_fields: The parts of a message's payload that a search can compare, as in `with term > 1`.
        events: The events that the user can search for.
        state_fields: The node's state variables that the trace records, with their initial values. The debugger
            itself reads three of them, if present:
            - "role": The node's role. The value "leader" marks the node as a leader.
            - "term": If several nodes lead, commands treat the one with the highest term as the leader.
            - "leader": The leader that the node follows.
            A search for a node name, as in `to n1`, finds the changes of "role" and "leader".
        notable_fields: The state fields that are so important that the diagram draws every message that changes one.
        durable_fields: The state fields that survive a restart. If a node starts with a non-initial value in one of
            them, the debugger concludes that the trace lacks the node's earlier turns.
        listing_names: The listings that `build_listing` offers, such as "log" for `show n1 log`.
        invariants: The invariants that `explain_violation` handles.
        indexes: The `TraceIndex` classes that the trace keeps up to date for this protocol.
    """

    message_kinds: ClassVar[Sequence[MessageKind]] = ()
    message_fields: ClassVar[Sequence[str]] = ()
    events: ClassVar[Sequence[EventType]] = ()
    state_fields: ClassVar[Mapping[str, Value]] = {}
    notable_fields: ClassVar[Sequence[str]] = ()
    durable_fields: ClassVar[Sequence[str]] = ()
    listing_names: ClassVar[Sequence[str]] = ()
    invariants: ClassVar[Sequence[str]] = ()
    indexes: ClassVar[Sequence[type[TraceIndex]]] = ()

    # ---- single records -----------------------------------------------------------------------------------------

    def summarize(self, summary: MessageSummary, payload: object) -> MessageSummary:
        """Return `summary` with the important values from the message's payload added."""
        return summary

    def grouping_key(self, sent: SentMessage) -> Hashable:
        """Return a key for the message's content. Only messages with equal keys can share a row in the diagram."""
        return None

    def add_turn_details(self, claim: InputHandled, turn: Turn) -> InputHandled:
        """Return `claim`, the generic description of `turn`, with protocol-specific details added."""
        return claim

    def list_output(self, trace: RunTrace, turn: Turn) -> Sequence[Claim]:
        """List what the node logged during a turn, to show below that step."""
        return ()

    def find_output(self, trace: RunTrace, pattern: Pattern) -> Sequence[Claim]:
        """List the logged lines that match a search for text."""
        return ()

    def show_message(self, trace: RunTrace, message_id: int) -> Sequence[str]:
        """Return the lines that `show m906` prints below the message's summary."""
        return ()

    def explain_unknown(self, trace: RunTrace, step: int) -> Sequence[Claim]:
        """Explain why a run that ended at `step` could not be checked, if that is known."""
        return ()

    def describe_failure(self, check: str) -> Sequence[str]:
        """Return the lines of text with which `why violation` begins."""
        return ()

    def describe_events(self, turn: Turn) -> Sequence[Claim]:
        """Return a claim for each notable event in a turn, such as a new suspicion. The diagram draws them."""
        return ()

    # ---- causes -------------------------------------------------------------------------------------------------

    def explain_turn(self, trace: RunTrace, turn: Turn) -> Causes | None:
        """Find the protocol-specific causes of a turn. By default, the turn's input is its only cause."""
        return None

    def find_deciding_turn(self, trace: RunTrace, sent: SentMessage, sending_turn: Turn) -> Turn | None:
        """Return the earlier turn that decided to send `sent`, if the node delayed sending until `sending_turn`.

        For example, a Raft node decides on a vote, but sends it only after writing it to disk.
        """
        return None

    def find_caused_messages(self, trace: RunTrace, turn: Turn) -> Sequence[int]:
        """Return the ids of the messages that `turn` caused the node to send in later turns."""
        return ()

    def explain_pattern(
        self, trace: RunTrace, pattern: Pattern, nodes: Sequence[NodeId], step: int
    ) -> list[Claim] | None:
        """Answer a question such as `why commit 21` at `step`. The default explains the newest match of `pattern`."""
        return None

    def suggest_step(
        self, trace: RunTrace, pattern: Pattern, nodes: Sequence[NodeId], step: int, extend_trace: Callable[[], bool]
    ) -> SuggestedStep | None:
        """Suggest a later step to go to when `why PATTERN` finds nothing up to `step`. The default is the next match.

        For `why commit 21`, Raft suggests the step that appends entry 21. To look further ahead, call `extend_trace`,
        which adds steps to `trace` and returns False once the run has ended.
        """
        return None

    def explain_violation(
        self, trace: RunTrace, violation: ViolationQuery, nodes: Sequence[NodeId]
    ) -> list[Claim] | None:
        """Find the causes of a violation. The default lists the causes of the step at which it occurred."""
        return None

    def explain_outage(self, trace: RunTrace, lacks: Lack, step: int, at_us: Micros) -> Sequence[Claim]:
        """Answer `why no leader` or `why no writes` at `step`, whose time is `at_us`."""
        return ()

    def conclude(self, trace: RunTrace, chain: Sequence[Claim]) -> Cause:
        """State the causes of the first claim of an answer, without a final full stop. No text selects the default."""
        return Cause()

    # ---- node state ---------------------------------------------------------------------------------------------

    def describe_status(self, trace: RunTrace, node: NodeId, step: int) -> Sequence[Claim]:
        """Describe a node's state for `show NODE`."""
        return ()

    def list_outcome(self, trace: RunTrace, event: Claim, step: int) -> Sequence[Claim]:
        """List what has come of an explained event by `step`, such as the rejections of a campaign."""
        return ()

    def diagnose_node(self, trace: RunTrace, node: NodeId, nodes: Sequence[NodeId], step: int) -> Sequence[Claim]:
        """List what is unusual about a node at `step`, for `why NODE`."""
        return ()

    def build_listing(self, trace: RunTrace, node: NodeId, name: str, step: int) -> StateListing:
        """Return the output of `show NODE NAME`. Raise `UsageError` if the trace lacks the data."""
        raise NotImplementedError(name)

    def snapshot_state(self, trace: RunTrace, node: NodeId, step: int) -> Sequence[TraceReport]:
        """Return a node's state at `step` as trace records, to stand in for earlier steps that are discarded."""
        return ()
