"""The interface through which a protocol, such as Raft or gossip, plugs into the debugger.

For example, Raft's `Explainer` lets the user search for `role leader` and ask `why commit 21`.

The debugger reads a *trace*, the record of a run, which is divided into numbered *steps*. A *turn* is one node's
handling of one input, such as a message or a timer. A *pattern* is a search expression, such as `role leader`. A
*claim* is one line of the answer to a `why` command. A *causal chain* is an answer that follows a turn's causes back
through earlier turns. The *diagram* is the debugger's sequence diagram of the trace, and an *export* is a file, such as
a Mermaid diagram, that is generated from the trace.

To add a protocol, subclass `Explainer`, register the text of its claims with `rendering.render`, and include the
explainer in the trace's `ProtocolSet`.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping, Sequence
from typing import TYPE_CHECKING, ClassVar, Protocol

import msgspec

from cluster.causes.claims import Claim, Handled, MessageSummary
from cluster.causes.message_kinds import MessageKind
from cluster.causes.pattern_events import EventType
from cluster.causes.protocol_set import ProtocolSet as ProtocolSet  # MOVED
from cluster.core.types import NodeId
from cluster.telemetry.turns import SentMessage, TraceReport, Turn, Value
from cluster.telemetry.violations import ViolationDetail

if TYPE_CHECKING:
    from cluster.causes.patterns import Pattern
    from cluster.causes.trace import Gap, RunTrace


class Causes(msgspec.Struct, frozen=True):
    """The direct causes of a turn, which are one link in a causal chain.

    Attributes:
        continues_at: The earlier turn to explain next, a `Gap` if that part of the trace is missing, or None if the
            chain ends here.
    """

    claims: Sequence[Claim]
    continues_at: Turn | Gap | None = None


class StateListing(msgspec.Struct, frozen=True):
    """The output of a command such as `show n1 log`. `claims` is the same content as structured data, if available."""

    lines: Sequence[str]
    claims: Sequence[Claim] = ()


class ViolationSubject(msgspec.Struct, frozen=True):
    """The violation to explain: `invariant` was violated at `step`.

    `cited_nodes` are the nodes named in the checker's evidence records, or None if it cites no records.
    """

    step: int
    invariant: str
    detail: ViolationDetail
    cited_nodes: tuple[NodeId, ...] | None


class TraceIndex(Protocol):
    """Data that a protocol derives from the turns as they are traced. Look it up with `RunTrace.index`."""

    def add(self, turn: Turn) -> None: ...


class Explainer:
    """The base class for a protocol's debugger support.

    Override only what the protocol needs. Listing `message_kinds` is enough for searches, causal chains, the diagram
    and the exports. When a method returns None, the debugger uses its default behaviour.

    Attributes:
        events: The protocol's events that a pattern can search for.
        message_fields: The parts of a message's payload that a pattern can compare, as in `with term > 1`.
        fields: The node's state variables that the trace records, such as "role", with their initial values.
        notable_fields: Those of `fields` whose change is important. The diagram always draws a message that changes
            one.
        durable_fields: Those of `fields` that survive a restart.
        state_parts: The listings that `show` offers for a node, such as "log" in `show n1 log`.
        invariants: The invariants that `explain_violation` handles.
        indexes: The `TraceIndex` classes that the trace keeps up to date for this protocol.
    """

    message_kinds: ClassVar[Sequence[MessageKind]] = ()
    message_fields: ClassVar[Sequence[str]] = ()
    events: ClassVar[Sequence[EventType]] = ()
    # Three field names have a special meaning. The fields "role" and "term" determine which nodes the words `leader`
    # and `followers` select. A pattern that is only a node name matches any change of the fields "role" and "leader".
    fields: ClassVar[Mapping[str, Value]] = {}
    notable_fields: ClassVar[Sequence[str]] = ()
    # If a process starts with a non-initial value in one of these, the node must have run before.
    durable_fields: ClassVar[Sequence[str]] = ()
    state_parts: ClassVar[Sequence[str]] = ()
    invariants: ClassVar[Sequence[str]] = ()
    indexes: ClassVar[Sequence[type[TraceIndex]]] = ()

    # ---- single records -----------------------------------------------------------------------------------------

    def summarize(self, summary: MessageSummary, payload: object) -> MessageSummary:
        """Return `summary` with the important values from the message's payload added."""
        return summary

    def grouping_key(self, sent: SentMessage) -> Hashable:
        """Return a key for the message's content. Only messages with equal keys can share a row in the diagram."""
        return None

    def refine_description(self, handled: Handled, turn: Turn) -> Handled:
        """Return `handled`, the generic claim about `turn`, with protocol-specific details added."""
        return handled

    def event_claims(self, turn: Turn) -> Sequence[Claim]:
        """Return a claim for each notable occurrence in a turn, such as a new suspicion. The diagram draws them."""
        return ()

    # ---- causes -------------------------------------------------------------------------------------------------

    def explain_turn(self, trace: RunTrace, turn: Turn) -> Causes | None:
        """Find the protocol-specific causes of a turn. By default, the turn's input is its only cause."""
        return None

    def find_decision(self, trace: RunTrace, sent: SentMessage, sending_turn: Turn) -> Turn | None:
        """Return the earlier turn that decided to send `sent`, if the node delayed sending until `sending_turn`.

        For example, a Raft node decides on a vote, but sends it only after writing it to disk.
        """
        return None

    def find_later_messages(self, trace: RunTrace, turn: Turn) -> Sequence[int]:
        """Find the ids of the messages that `turn` decided to send, but that were sent in later turns."""
        return ()

    def explain_pattern(
        self, trace: RunTrace, pattern: Pattern, nodes: Sequence[NodeId], step: int
    ) -> list[Claim] | None:
        """Answer `why PATTERN` at `step`. By default, the causes of the newest match are listed."""
        return None

    def subject_finder(
        self, trace: RunTrace, pattern: Pattern, nodes: Sequence[NodeId], step: int
    ) -> Callable[[], tuple[int, str] | None] | None:
        """Return a function that finds the step at which the subject of `why PATTERN` first appears in the trace.

        The subject of `why commit 21` is entry 21, which appears when it is appended. If the question has no answer yet
        at `step`, the debugger suggests going to the step that the function finds. If there is no function, it suggests
        the pattern's next match.

        The function returns (step, description), or None if the trace does not contain the subject yet.
        """
        return None

    def explain_violation(
        self, trace: RunTrace, violation: ViolationSubject, nodes: Sequence[NodeId]
    ) -> list[Claim] | None:
        """Find the causes of a violation. By default, the causes of its step are listed."""
        return None

    # ---- node state ---------------------------------------------------------------------------------------------

    def describe_status(self, trace: RunTrace, node: NodeId, step: int) -> Sequence[Claim]:
        """Describe a node's state for `show NODE`."""
        return ()

    def diagnose_node(self, trace: RunTrace, node: NodeId, nodes: Sequence[NodeId], step: int) -> Sequence[Claim]:
        """List what is unusual about a node at `step`, for `why NODE`."""
        return ()

    def list_state(self, trace: RunTrace, node: NodeId, part: str, step: int) -> StateListing:
        """Return the listing named `part`, one of `state_parts`. Raise `UsageError` if the trace lacks the data."""
        raise NotImplementedError(part)

    def state_reports(self, trace: RunTrace, node: NodeId, step: int) -> Sequence[TraceReport]:
        """Return records of a node's whole state at `step`. They replace the earlier steps when a trace is trimmed."""
        return ()
