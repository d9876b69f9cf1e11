"""The interface through which a protocol adds its messages, events and explanations to the debugger.

To make a protocol debuggable, subclass `Explainer`, register the text of its claims with `rendering.render`, and give
the trace a `ProtocolSet` that contains the explainer. Every member has a default, so a protocol that only lists its
message kinds already gets searches, causal chains, the diagram and the exports.

A turn is one node's handling of one input, a step is one numbered event of the run, and a claim is one checkable line
of an answer. A pattern is a search expression such as `role leader` (see `patterns`).

A node's *fields* are the state variables whose changes the trace records (`Explainer.fields`). The debugger itself uses
three fields, if a protocol has them:
- "role" and "term" determine which nodes the targets `leader` and `followers` select.
- A pattern that is only a node name, such as `n3`, matches any change of that node's "role" or "leader".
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
    """How prominently a kind of message is shown when it changes nothing important, from most to least prominent."""

    NOTABLE = auto()  # always has its own row in the diagram
    ROUTINE = auto()  # collapsed in the diagram
    PERIODIC = auto()  # like ROUTINE; in addition, a Mermaid export only counts these messages
    BACKGROUND = auto()  # like PERIODIC; also omitted from other exports and from a step's list of sent messages


class MessageKind(msgspec.Struct, frozen=True):
    """A kind of message.

    Attributes:
        alias: Another name that patterns accept.
        is_response: Whether this kind is a response. In the diagram, similar responses to one node share a row. For
            other kinds, the messages of one broadcast share a row.
        awaited_by: The role in which a node waits for this kind of message, or "". If the receiver has another role,
            the message arrived too late to matter, and the diagram may collapse it.
    """

    name: str
    prominence: Prominence = Prominence.NOTABLE
    alias: str = ""
    is_response: bool = False
    awaited_by: str = ""


class ArgumentType(Enum):
    """The type of the optional word after an event's name."""

    NUMBER = auto()
    KEY = auto()


class EventType(msgspec.Struct, frozen=True):
    """An event that `to`, `find`, `break` and `why` accept, by default as `NAME [VALUE] [of NODES]` or `NODE NAME`.

    Attributes:
        matches: A function that checks whether a turn contains the event. It is None for an event that is not part of
            any turn, such as a crash.
        is_input: Whether the event is a node's input, such as a timer. The `to` command stops just before an input, but
            just after any other event.
        choices: The valid values, if the event's value is one of a few words.
        shorthands: Words that stand for the event with a value, as (word, value).
        parse_arguments: A custom parser for the words after the event's name. It receives a partial pattern and returns
            the complete one. The partial pattern has `event` set, and also `at_nodes` if a node preceded the name.
        check_trace: A function that raises `UsageError` if a trace cannot contain the event, for example because an
            older release recorded the trace.
    """

    name: str
    description: str
    matches: Callable[[Turn, Pattern], bool] | None = None
    is_input: bool = False
    argument: ArgumentType | None = None
    choices: tuple[str, ...] = ()
    aliases: tuple[str, ...] = ()
    shorthands: tuple[tuple[str, str], ...] = ()
    parse_arguments: Callable[[WordReader, Pattern], Pattern] | None = None
    check_trace: Callable[[RunTrace], None] | None = None


class Causes(msgspec.Struct, frozen=True):
    """The causes of a turn.

    `continues_at` is where the causal chain continues, if anywhere: an earlier turn, or a gap (a period that is missing
    from the trace).
    """

    claims: Sequence[Claim]
    continues_at: Turn | Gap | None = None


class StateListing(msgspec.Struct, frozen=True):
    """The output of `show NODE PART`. `claims` repeats the lines as structured data, if the part has such a form."""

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
    """What the debugger knows about one protocol. A method that returns None leaves the answer to the generic code.

    Attributes:
        message_fields: The payload fields that a pattern can compare, as in `with term > 1`.
        fields: The node fields whose changes are traced, with their initial values.
        notable_fields: The fields whose change gives a message its own row in the diagram.
        durable_fields: The fields that survive a restart. If a process starts with a non-initial value in one of them,
            the node must have run before.
        state_parts: The parts of a node's state that `show NODE PART` can list, such as "log".
        invariants: The invariants that `explain_violation` handles.
    """

    message_kinds: ClassVar[Sequence[MessageKind]] = ()
    message_fields: ClassVar[Sequence[str]] = ()
    events: ClassVar[Sequence[EventType]] = ()
    fields: ClassVar[Mapping[str, Value]] = {}
    notable_fields: ClassVar[Sequence[str]] = ()
    durable_fields: ClassVar[Sequence[str]] = ()
    state_parts: ClassVar[Sequence[str]] = ()
    invariants: ClassVar[Sequence[str]] = ()
    indexes: ClassVar[Sequence[type[TraceIndex]]] = ()

    # ---- single records -----------------------------------------------------------------------------------------

    def summarize(self, summary: MessageSummary, payload: object) -> MessageSummary:
        """Add the important fields of one of this protocol's messages to its summary."""
        return summary

    def grouping_key(self, sent: SentMessage) -> Hashable:
        """Return a value that is equal for this protocol's messages if they may share a row in the diagram."""
        return None

    def refine_description(self, handled: Handled, turn: Turn) -> Handled:
        """Add details of the input, or the effects, to the description of a turn."""
        return handled

    def event_claims(self, turn: Turn) -> Sequence[Claim]:
        """List the events of a turn that deserve a line of their own, and a row in the diagram."""
        return ()

    # ---- causes -------------------------------------------------------------------------------------------------

    def explain_turn(self, trace: RunTrace, turn: Turn) -> Causes | None:
        """Find the protocol-specific causes of a turn. By default, the turn's input is its only cause."""
        return None

    def find_decision(self, trace: RunTrace, sent: SentMessage, sending_turn: Turn) -> Turn | None:
        """Find the turn that decided to send `sent`, if sending was deferred to the later turn `sending_turn`.

        For example, a Raft node sends its vote only after the disk write of that vote has completed.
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
        """Return a search function for a `why` question that was asked too early, or None to use the default search.

        For example, `why commit 21` has no answer before entry 21 exists. The search function looks in the trace for
        the first step at which the question has an answer, so that the debugger can suggest that step. The function
        returns (step, description), or None if the trace has no such step yet.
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
        """List one part of a node's state (see `state_parts`).

        Raise `UsageError` if the trace does not have that part.
        """
        raise NotImplementedError(part)

    def state_reports(self, trace: RunTrace, node: NodeId, step: int) -> Sequence[TraceReport]:
        """Return a snapshot of a node's protocol state at `step`. It replaces the earlier steps in a trimmed trace."""
        return ()


class ProtocolSet:
    """The explainers of a run's protocols. If several of them can answer a question, the first one is used.

    Attributes:
        is_observed: Whether the nodes are user-supplied programs, which can be observed only from outside. Their
            messages are arbitrary JSON, and most of their state is unknown.
        chain_turns_max: The number of turns after which a causal chain is cut off, or 0 to follow it to its end.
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
        """Return whether the diagram may collapse the message's delivery, or its loss."""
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
