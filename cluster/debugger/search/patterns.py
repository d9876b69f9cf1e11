"""Defines the debugger's search patterns and finds their matches in a trace.

For example, `to RequestVote from n4` goes to the next delivery of a vote request from n4, and `find crash` lists the
crashes. The module `pattern_parser` defines the syntax.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import lru_cache
from heapq import merge
from operator import attrgetter
from typing import Final

import msgspec

from cluster.commands.state_conditions import StateCondition
from cluster.commands.targets import is_client_name
from cluster.core.types import NodeId
from cluster.debugger.answers.claim_builders import responsible_fault_id, summarize_message
from cluster.debugger.answers.descriptions import describe_external_event, describe_turn
from cluster.debugger.answers.rendering import render
from cluster.debugger.claims import MessageLost
from cluster.debugger.pattern_events import ArgumentType, EventType
from cluster.debugger.protocol_set import ProtocolSet
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of
from cluster.telemetry.events import FaultBegan, ProcessChanged
from cluster.telemetry.tracing.input_kinds import DISK, REQUEST, TIMER, TRACE_STARTED
from cluster.telemetry.tracing.observed import Noted, ObservedMessage, StateChanged, compile_terms
from cluster.telemetry.tracing.turns import ExternalEvent, LostMessage, SentMessage, Turn

Targets = tuple[str, ...]  # node names, or the roles "leader" and "followers"
MESSAGE: Final = "message"  # the `Pattern.event` of a pattern that matches messages
ROLE_OR_LEADER_CHANGE: Final = "becomes"  # the event in which a node changes its role or its leader
STATE_CHANGE: Final = "state"  # the event in which a user-supplied node meets `Pattern.state_condition`
PARTITION: Final = "partition"  # the argument in `fault partition`, which matches the faults that partition the network
_PARTITION_KINDS: Final = ("cut", "isolate", "reject")
OPERATORS: Final[dict[str, Callable[[float, float], bool]]] = {
    "=": lambda a, b: a == b,
    "!=": lambda a, b: a != b,
    "<": lambda a, b: a < b,
    ">": lambda a, b: a > b,
    "<=": lambda a, b: a <= b,
    ">=": lambda a, b: a >= b,
}
_PROCESS_STATE_OF_EVENT = {"start": "up", "crash": "down", "pause": "paused"}


class Condition(msgspec.Struct, frozen=True):
    """A comparison with a field of a message. Booleans compare as numbers: yes is 1, and no is 0."""

    field: str
    operator: str  # of OPERATORS
    value: int


class Pattern(msgspec.Struct, frozen=True, kw_only=True):
    """A parsed search pattern. An empty field places no restriction.

    Attributes:
        text: The pattern as the user typed it.
        event: What to search for: `MESSAGE`, or the name of an `EventType`, such as "commit".

    Attributes for `MESSAGE`:
        kinds: The message kinds to match, such as "RequestVote".
        lost: Whether to match lost messages instead of received ones.
        conditions: The comparisons that a message must satisfy, such as `term > 1`.
        body_terms: The words or values that a message's body must contain. Only for user-supplied nodes.

    Attributes for other events:
        argument: The value after the event's name, such as "21" in `commit 21`.
        at_nodes: The nodes at which the event occurs.
        subjects: The nodes that the event is about, such as n3 in `n3 suspected`.
        is_negated: Whether the user asks why a state does not hold, as in `why n3 not suspected`.
    """

    text: str
    event: str
    kinds: tuple[str, ...] = ()
    sender: Targets = ()
    receiver: Targets = ()
    lost: bool = False
    conditions: tuple[Condition, ...] = ()
    body_terms: tuple[str, ...] = ()
    argument: str = ""
    at_nodes: Targets = ()
    subjects: Targets = ()
    is_negated: bool = False
    state_condition: StateCondition | None = None

    @property
    def nodes(self) -> Targets:
        """All nodes and roles that the pattern names."""
        return (*self.subjects, *self.at_nodes, *self.sender, *self.receiver)


class Match(msgspec.Struct, frozen=True):
    """One match of a pattern.

    Attributes:
        stop_step: The step at which the debugger stops. For a node's input, such as a received message or a timer, it
            is `step - 1`, so that the input is not handled yet. Otherwise it is `step`.
        text: A one-line description of the match.
        message_id: The id of the message that was received or lost, or 0 if there is none.
    """

    step: int
    stop_step: int = msgspec.field(name="stand")
    text: str
    message_id: int = msgspec.field(default=0, name="message")


def _has_input_kind(turn: Turn, pattern: Pattern) -> bool:
    return turn.input_kind == pattern.event


# The events that do not depend on a protocol.
_COMMON_EVENTS: Final = (
    EventType(TIMER, "a timer fires", _has_input_kind, is_input=True),
    EventType(DISK, "a disk write completes", _has_input_kind, is_input=True),
    EventType(REQUEST, "a node receives a client request", _has_input_kind, is_input=True),
    EventType("start", "a process starts"),
    EventType("crash", "a process exits", aliases=("kill",)),
    EventType("pause", "a process is paused"),
    EventType("fault", "a fault begins", argument=ArgumentType.NUMBER, shorthands=((PARTITION, PARTITION),)),
)


@lru_cache(maxsize=8)
def event_types(protocols: ProtocolSet) -> Mapping[str, EventType]:
    """Return the events, other than messages, that a pattern can match, by name."""
    own = [event for explainer in protocols.explainers for event in explainer.events]
    return {event.name: event for event in (*own, *_COMMON_EVENTS)}


def find_matches(trace: RunTrace, pattern: Pattern, after_step: int) -> Iterator[Match]:
    """Yield the matches after step `after_step`, oldest first."""
    if pattern.body_terms and trace.protocols.server_names:
        yield from _find_note_matches(trace, pattern, after_step)
    elif pattern.body_terms and not pattern.lost:  # a search in bodies matches both received and lost messages
        received = _find_received_matches(trace, pattern, after_step)
        yield from merge(received, _find_lost_matches(trace, pattern, after_step), key=attrgetter("step"))
    elif pattern.event == MESSAGE:
        yield from (
            _find_lost_matches(trace, pattern, after_step)
            if pattern.lost
            else _find_received_matches(trace, pattern, after_step)
        )
    elif pattern.event in ("fault", *_PROCESS_STATE_OF_EVENT):
        yield from (
            _build_external_event_match(record)
            for record in trace.events
            if record.step > after_step and _matches_external_event(trace, record, pattern)
        )
    else:
        event = event_types(trace.protocols).get(pattern.event)
        is_input = event is not None and event.is_input
        for turn in trace.turns_after(after_step):
            if _matches_turn(trace, turn, pattern):
                yield _build_turn_match(trace, turn, pattern, stop_before=is_input)


def find_matching_turn(trace: RunTrace, pattern: Pattern, match: Match) -> Turn | None:
    """Return the `Turn` in which a match occurred. Return None for a fault or a process start, crash or pause."""
    if match.message_id:
        return trace.handling_turn(match.message_id)
    if pattern.event in ("fault", *_PROCESS_STATE_OF_EVENT):
        return None
    if pattern.body_terms:
        return trace.turns_at(match.step)[0]
    return next(turn for turn in reversed(trace.turns_at(match.step)) if _matches_turn(trace, turn, pattern))


def _matches_turn(trace: RunTrace, turn: Turn, pattern: Pattern) -> bool:
    return _is_among_targets(trace, turn.node, pattern.at_nodes, turn.step) and matches_event(
        trace.protocols, turn, pattern
    )


# ---- messages --------------------------------------------------------------------------------------------------------


def _find_received_matches(trace: RunTrace, pattern: Pattern, after_step: int) -> Iterator[Match]:
    for turn in trace.turns_after(after_step):
        delivery = trace.find_message(turn.trigger) if turn.sender else None
        if delivery is not None and matches_message(trace, delivery.sent, pattern):
            yield _build_turn_match(trace, turn, pattern, stop_before=True)


def _find_note_matches(trace: RunTrace, pattern: Pattern, after_step: int) -> Iterator[Match]:
    """Search the servers' logs, suspicions and operations. Among other text, `tcp` and `lost` are ordinary words."""
    names = trace.protocols.name_servers
    keywords = re.findall(r"(?i)\b(?:lost|dropped)\b", pattern.text)
    terms = compile_terms((*pattern.body_terms, *pattern.kinds, *keywords, *map(names, pattern.receiver)))
    for turn in trace.turns_after(after_step):
        if isinstance(note := turn.input, Noted) and _is_among_targets(trace, turn.node, pattern.sender, turn.step):
            text = note.text if note.kind == "log" else names(note.text)
            if all(term.search(text) for term in terms):
                yield _build_turn_match(trace, turn, pattern, stop_before=False)


def _find_lost_matches(trace: RunTrace, pattern: Pattern, after_step: int) -> Iterator[Match]:
    for lost in trace.losses:
        delivery = trace.find_message(lost.number) if lost.step > after_step else None
        if delivery is not None and matches_message(trace, delivery.sent, pattern):
            yield _build_loss_match(trace, lost, delivery.sent)


def _build_loss_match(trace: RunTrace, lost: LostMessage, sent: SentMessage) -> Match:
    text = render(
        MessageLost(lost.step, summarize_message(trace.protocols, sent), lost.cause, responsible_fault_id(trace, lost))
    )
    return Match(lost.step, lost.step, text, sent.number)


def matches_message(trace: RunTrace, sent: SentMessage, pattern: Pattern) -> bool:
    # In the trace, all clients share one name. Only the router's record has the name of each.
    record = sent.message.record if isinstance(sent.message, ObservedMessage) else None
    sender, receiver = (sent.sender, sent.receiver) if record is None else (record.sender, record.dest)
    return (
        (not pattern.kinds or sent.kind in pattern.kinds)
        # Roles are as of the sending: `from leader` matches any node that considered itself leader at that time.
        and (sender in pattern.sender or _is_among_targets(trace, sent.sender, pattern.sender, sent.step))
        and (receiver in pattern.receiver or _is_among_targets(trace, sent.receiver, pattern.receiver, sent.step))
        and all(meets_condition(sent, condition) for condition in pattern.conditions)
        and all(
            isinstance(sent.message, ObservedMessage) and _mentions(sent.message, term) for term in pattern.body_terms
        )
    )


def _mentions(message: ObservedMessage, term: str) -> bool:
    """Check whether a message's body contains `term`, or `term` is a client that the message is from or to."""
    name = term.lower()
    if not is_client_name(name):
        return message.contains(term)
    record = message.record
    return name in (record.sender, record.src, record.dest) or message.contains(f'"{name}"')


def meets_condition(sent: SentMessage, condition: Condition) -> bool:
    """Check whether a message has the condition's field, and its value satisfies the comparison."""
    value = sent.fields.get(condition.field)
    return isinstance(value, int) and OPERATORS[condition.operator](value, condition.value)


# ---- nodes -----------------------------------------------------------------------------------------------------------


def resolve_targets(trace: RunTrace, targets: Sequence[str], nodes: Sequence[NodeId], step: int) -> list[NodeId]:
    """Convert node names and the roles `leader` and `followers` to the nodes that they mean at `step`.

    `leader` is the leader with the highest term, and `followers` are all other nodes.
    """
    leading = [
        (trace.int_value(node, "term", step), node) for node in nodes if trace.value(node, "role", step) == "leader"
    ]
    leader = max(leading, key=lambda record: record[0])[1] if leading else ""
    names = {"leader": [leader], "followers": [node for node in nodes if node != leader]}
    return [node for target in targets for node in names.get(target, [target]) if node]


def _is_among_targets(trace: RunTrace, node: NodeId, targets: Targets, step: int) -> bool:
    """Check whether `targets` (empty: any) includes a node, by name or by its role at `step`."""
    if not targets or node in targets:
        return True
    leads = bool({"leader", "followers"} & set(targets)) and trace.value(node, "role", step) == "leader"
    return ("leader" in targets and leads) or ("followers" in targets and not leads)


def matches_event(protocols: ProtocolSet, turn: Turn, pattern: Pattern) -> bool:
    """Check whether a turn contains the pattern's event, regardless of the node."""
    if pattern.event == ROLE_OR_LEADER_CHANGE:
        return turn.change("role") is not None or turn.change("leader") is not None
    if pattern.state_condition is not None:
        changes = {each.field: (each.before, each.after) for each in turn.changed}
        for report in reports_of(turn, StateChanged):
            changes |= report.actions
        return turn.input_kind != TRACE_STARTED and pattern.state_condition.matches(changes)
    matches = event_types(protocols)[pattern.event].matches
    return matches is not None and matches(turn, pattern)


def _build_turn_match(trace: RunTrace, turn: Turn, pattern: Pattern, *, stop_before: bool) -> Match:
    message_id = turn.trigger if trace.find_message(turn.trigger) else 0
    return Match(turn.step, turn.step - stop_before, describe_turn(trace, turn, pattern.subjects), message_id)


# ---- faults and processes --------------------------------------------------------------------------------------------


def _matches_external_event(trace: RunTrace, external_event: ExternalEvent, pattern: Pattern) -> bool:
    event = external_event.event
    if isinstance(event, ProcessChanged):
        # Use the role that the node had just before its process started, crashed or paused.
        is_target = _is_among_targets(trace, event.node, pattern.at_nodes, external_event.step - 1)
        return event.state == _PROCESS_STATE_OF_EVENT.get(pattern.event) and is_target
    if pattern.event != "fault" or not isinstance(event, FaultBegan):
        return False
    return event.kind in _PARTITION_KINDS if pattern.argument == PARTITION else pattern.argument in ("", str(event.id))


def _build_external_event_match(external_event: ExternalEvent) -> Match:
    return Match(external_event.step, external_event.step, describe_external_event(external_event))
