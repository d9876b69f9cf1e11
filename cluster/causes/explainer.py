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
from enum import Enum, auto
from typing import TYPE_CHECKING, ClassVar, Protocol

import msgspec

from cluster.causes.claims import Claim, Handled, MessageSummary
from cluster.core.types import NodeId
from cluster.telemetry.turns import LostMessage, SentMessage, TraceReport, Turn, Value
from cluster.telemetry.violations import ViolationDetail

if TYPE_CHECKING:
    from cluster.causes.pattern_parser import WordReader
    from cluster.causes.patterns import Pattern
    from cluster.causes.trace import Gap, RunTrace


class Prominence(Enum):
    """How the debugger displays messages of one kind, unless they change something important at the receiver."""

    NOTABLE = auto()  # drawn in the sequence diagram
    ROUTINE = auto()  # collapsed into a summary row in the diagram
    PERIODIC = auto()  # collapsed in the diagram, and only counted in a Mermaid export
    BACKGROUND = auto()  # like PERIODIC, and omitted from other exports and from lists of sent messages


class MessageKind(msgspec.Struct, frozen=True):
    """A kind of message, such as Raft's `VoteResponse`.

    Attributes:
        alias: Another name that patterns accept.
        is_response: Whether the message is a response. The diagram groups responses by receiver, and other messages by
            broadcast.
        awaited_by: The role that waits for this message, such as "candidate", or "". If the receiver has another role,
            the message is late, and the diagram may collapse it.
    """

    name: str
    prominence: Prominence = Prominence.NOTABLE
    alias: str = ""
    is_response: bool = False
    awaited_by: str = ""


class ArgumentType(Enum):
    """The type of the value that may follow an event's name in a pattern, such as the number in `commit 21`."""

    NUMBER = auto()
    KEY = auto()


class EventType(msgspec.Struct, frozen=True):
    """Something that a pattern can search for, such as a commit or a crash.

    The default syntax is `NAME [VALUE] [of NODES]` or `NODE NAME`.

    Attributes:
        matches: Checks whether the event occurred in a turn. None if it occurs outside turns, as a crash does.
        is_input: Whether the event is a node's input. The command `to PATTERN`, which runs to the next match, stops
            before an input, and after any other event.
        argument: The type of VALUE, if it is a number or a key.
        choices: The valid words for VALUE, if it is one of a fixed set.
        shorthands: Pairs of (word, value). In a pattern, the word alone means `NAME value`.
        parse_arguments: Replaces the default syntax. It parses the words after NAME and returns the completed pattern.
        check_trace: Raises `UsageError` if a trace cannot contain the event, as when an older release recorded it.
    """

    name: str
    description: str
    matches: Callable[[Turn, Pattern], bool] | None = None
    is_input: bool = False
    argument: ArgumentType | None = None
    choices: tuple[str, ...] = ()
    aliases: tuple[str, ...] = ()
    shorthands: tuple[tuple[str, str], ...] = ()
    # The pattern that it receives has `event` set, and also `at_nodes` if a node preceded the name.
    parse_arguments: Callable[[WordReader, Pattern], Pattern] | None = None
    check_trace: Callable[[RunTrace], None] | None = None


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


class ProtocolSet:
    """The explainers of all protocols in a run. If several can answer a question, the first one is used.

    Attributes:
        is_observed: Whether the nodes are a user's programs, which can only be observed from outside. Their messages
            are arbitrary JSON, and their state is mostly unknown.
        chain_turns_max: The maximum number of turns in a causal chain, or 0 for no limit.
    """

    is_observed = False
    chain_turns_max = 0

    def __init__(self, *explainers: Explainer) -> None:
        self.explainers = explainers
        self.message_kinds = {kind.name: kind for each in explainers for kind in each.message_kinds}
        self.message_fields = tuple([field for each in explainers for field in each.message_fields])
        self.fields = {field: initial for each in explainers for field, initial in each.fields.items()}
        self.notable_fields = frozenset([field for each in explainers for field in each.notable_fields])
        self.durable_fields = tuple([field for each in explainers for field in each.durable_fields])
        self.parts = {part: each for each in explainers for part in each.state_parts}
        self.background_kinds = self._kinds_with(Prominence.BACKGROUND)
        self.periodic_kinds = self._kinds_with(Prominence.PERIODIC) | self.background_kinds
        self._owners = {kind.name: each for each in explainers for kind in each.message_kinds}

    def _kinds_with(self, prominence: Prominence) -> frozenset[str]:
        return frozenset([name for name, kind in self.message_kinds.items() if kind.prominence is prominence])

    def add_kind(self, kind: MessageKind, owner: Explainer) -> None:
        """Add a kind of message that was discovered while tracing."""
        self.message_kinds[kind.name] = kind
        self._owners[kind.name] = owner

    def is_routine(self, sent: SentMessage, lost: LostMessage | None = None) -> bool:
        """Return whether the diagram may collapse a message. `lost` is the record of its loss, if it was lost."""
        return self.message_kinds[sent.kind].prominence is not Prominence.NOTABLE

    def explainer_of_invariant(self, invariant: str) -> Explainer:
        """Return the explainer that lists an invariant, or else the first one."""
        return next((each for each in self.explainers if invariant in each.invariants), self.explainers[0])

    def summarize(self, summary: MessageSummary, payload: object) -> MessageSummary:
        return self._owners[summary.kind].summarize(summary, payload)

    def grouping_key(self, sent: SentMessage) -> Hashable:
        return self._owners[sent.kind].grouping_key(sent)

    def event_claims(self, turn: Turn) -> list[Claim]:
        return [claim for each in self.explainers for claim in each.event_claims(turn)]

    def explain_turn(self, trace: RunTrace, turn: Turn) -> Causes | None:
        answers = (each.explain_turn(trace, turn) for each in self.explainers)
        return next((causes for causes in answers if causes is not None), None)

    def state_reports(self, trace: RunTrace, node: NodeId, step: int) -> tuple[TraceReport, ...]:
        return tuple([report for each in self.explainers for report in each.state_reports(trace, node, step)])
