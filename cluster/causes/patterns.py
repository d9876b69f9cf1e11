"""Search patterns, and matching them against a trace: `RequestVote from n4`, `role leader`, `commit 21 of n1`, `crash`.

For an input (a message, timer, disk write or request), the debugger stops just before the matching step. For an effect,
it stops after the step. Roles are resolved per step: `from leader` matches any node that considered itself leader then.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

import msgspec

from cluster.causes.claims import MessageLost
from cluster.causes.descriptions import describe_external_event, describe_turn
from cluster.causes.observations import operation_of, requests_of, responsible_fault, summarize
from cluster.causes.rendering import render
from cluster.causes.trace import RunTrace
from cluster.core.kv.ops import Cas, Get, Put
from cluster.core.raft.ready import VoteDecided
from cluster.core.types import NodeId
from cluster.telemetry.events import FaultBegan, ProcessChanged
from cluster.telemetry.turns import DISK, REQUEST, TIMER, ExternalEvent, LostMessage, SentMessage, Turn

Targets = tuple[str, ...]
MESSAGE: Final = "message"
BECOMES: Final = "becomes"  # a node changes its role or its leader
PARTITION: Final = "partition"  # as the value of `fault`: any fault that partitions the network
_PARTITION_KINDS: Final = ("cut", "isolate")
OPERATORS: Final[dict[str, Callable[[float, float], bool]]] = {
    "=": lambda a, b: a == b,
    "!=": lambda a, b: a != b,
    "<": lambda a, b: a < b,
    ">": lambda a, b: a > b,
    "<=": lambda a, b: a <= b,
    ">=": lambda a, b: a >= b,
}
# The events, other than messages, that a pattern can match, with their descriptions.
EVENT_DESCRIPTIONS: Final = {
    "role": "a node becomes leader, candidate, precandidate or follower",
    "term": "a node enters a term",
    "vote": "a node grants a vote",
    "refused": "a node rejects a vote request",
    "commit": "a node's commit index reaches an entry",
    "cut": "a node truncates its log",
    "timer": "a timer fires",
    "disk": "a disk write completes",
    "request": "a node receives a client request",
    "get": "a node receives a read",
    "put": "a node receives a write",
    "cas": "a node receives a compare-and-swap",
    "start": "a process starts",
    "crash": "a process exits",
    "pause": "a process is paused",
    "fault": "a fault begins",
}
_OPERATIONS: Final[dict[str, type[Get | Put | Cas]]] = {"get": Get, "put": Put, "cas": Cas}
_INPUT_OF_EVENT = {"timer": TIMER, "disk": DISK, "request": REQUEST, **dict.fromkeys(_OPERATIONS, REQUEST)}
_PROCESS_STATE_OF_EVENT = {"start": "up", "crash": "down", "pause": "paused"}


class Condition(msgspec.Struct, frozen=True):
    """A comparison with a field of a message. Booleans compare as numbers: yes is 1, and no is 0."""

    field: str
    operator: str  # of OPERATORS
    value: int


class Pattern(msgspec.Struct, frozen=True, kw_only=True):
    """A parsed search pattern.

    Attributes:
        text: The pattern as the user typed it.
        what: `MESSAGE`, `BECOMES` or an event name such as "commit".
        kinds: The message kinds to match; empty for any.
        value: The event's argument, such as a role, an index or a key; "" for any.
        of: The nodes at which the event occurs; empty for any.
    """

    text: str
    what: str
    kinds: tuple[str, ...] = ()
    sender: Targets = ()
    receiver: Targets = ()
    lost: bool = False
    conditions: tuple[Condition, ...] = ()
    value: str = ""
    of: Targets = ()


class Hit(msgspec.Struct, frozen=True):
    """A match at `step`. `stop_step` is the step at which the debugger stops: one earlier for an input."""

    step: int
    stop_step: int = msgspec.field(name="stand")
    text: str
    message: int = 0


def find_hits(trace: RunTrace, pattern: Pattern, after: int) -> Iterator[Hit]:
    """Yield the matches after step `after`, oldest first."""
    if pattern.what == MESSAGE:
        yield from _hits_of_lost(trace, pattern, after) if pattern.lost else _hits_of_received(trace, pattern, after)
    elif pattern.what in ("fault", *_PROCESS_STATE_OF_EVENT):
        yield from (
            _hit_of_external_event(record)
            for record in trace.events
            if record.step > after and _matches_external_event(record, pattern)
        )
    else:
        for turn in trace.turns_after(after):
            if _matches_turn(trace, turn, pattern):
                yield _hit_of_turn(trace, turn, before=pattern.what in _INPUT_OF_EVENT)


def matching_turn(trace: RunTrace, pattern: Pattern, hit: Hit) -> Turn | None:
    """Return the turn behind a hit, or None for a fault or a process change. A step can contain several turns."""
    if hit.message:
        return trace.handler_of(hit.message)
    if pattern.what in ("fault", *_PROCESS_STATE_OF_EVENT):
        return None
    return next(turn for turn in reversed(trace.turns_at(hit.step)) if _matches_turn(trace, turn, pattern))


def _matches_turn(trace: RunTrace, turn: Turn, pattern: Pattern) -> bool:
    return _is_among_targets(trace, turn.node, pattern.of, turn.step) and matches_event(turn, pattern)


# ---- messages --------------------------------------------------------------------------------------------------------


def _hits_of_received(trace: RunTrace, pattern: Pattern, after: int) -> Iterator[Hit]:
    for turn in trace.turns_after(after):
        delivery = trace.message(turn.trigger) if turn.sender else None
        if delivery is not None and _matches_message(trace, delivery.sent, pattern):
            yield _hit_of_turn(trace, turn, before=True)


def _hits_of_lost(trace: RunTrace, pattern: Pattern, after: int) -> Iterator[Hit]:
    for lost in trace.losses:
        delivery = trace.message(lost.number) if lost.step > after else None
        if delivery is not None and _matches_message(trace, delivery.sent, pattern):
            yield _hit_of_loss(trace, lost, delivery.sent)


def _hit_of_loss(trace: RunTrace, lost: LostMessage, sent: SentMessage) -> Hit:
    text = render(MessageLost(lost.step, summarize(sent), lost.why, responsible_fault(trace, lost)))
    return Hit(lost.step, lost.step, text, sent.number)


def _matches_message(trace: RunTrace, sent: SentMessage, pattern: Pattern) -> bool:
    return (
        (not pattern.kinds or sent.kind in pattern.kinds)
        and _is_among_targets(trace, sent.sender, pattern.sender, sent.step)
        and _is_among_targets(trace, sent.receiver, pattern.receiver, sent.step)
        and all(meets_condition(sent, condition) for condition in pattern.conditions)
    )


def meets_condition(sent: SentMessage, condition: Condition) -> bool:
    """Check whether a message has the condition's field, and its value satisfies the comparison."""
    value = sent.fields.get(condition.field)
    return isinstance(value, int) and OPERATORS[condition.operator](value, condition.value)


# ---- nodes -----------------------------------------------------------------------------------------------------------


def _is_among_targets(trace: RunTrace, node: NodeId, targets: Targets, step: int) -> bool:
    """Check whether `targets` (empty: any) includes a node, by name or by its role at `step`."""
    if not targets or node in targets:
        return True
    leads = bool({"leader", "followers"} & set(targets)) and trace.value(node, "role", step) == "leader"
    return ("leader" in targets and leads) or ("followers" in targets and not leads)


def matches_event(turn: Turn, pattern: Pattern) -> bool:
    """Check whether a turn contains the pattern's event, regardless of the node."""
    what = pattern.what
    value = pattern.value
    if what in _INPUT_OF_EVENT:
        return turn.input_kind == _INPUT_OF_EVENT[what] and (
            what not in _OPERATIONS or _has_request(turn, _OPERATIONS[what], value)
        )
    if what == "cut":
        return turn.truncated is not None
    if what in ("vote", "refused"):
        granted = what == "vote"
        return any(
            isinstance(report, VoteDecided) and report.granted is granted and not report.pre for report in turn.reports
        )
    if what == BECOMES:
        return turn.change("role") is not None or turn.change("leader") is not None
    changed = turn.change(what)
    if changed is None:
        return False
    if what == "commit" and value:
        return (
            isinstance(changed.after, int)
            and isinstance(changed.before, int)
            and changed.before < int(value) <= changed.after
        )
    return not value or str(changed.after) == value


def _has_request(turn: Turn, kind: type[Get | Put | Cas], key: str) -> bool:
    """Check whether a turn handled a `kind` request for `key`. Workload keys have prefixes, so a suffix matches."""
    operations = [operation_of(request) for request in requests_of(turn)]
    return any(
        isinstance(operation, kind) and (not key or f"/{operation.key}".endswith(f"/{key}")) for operation in operations
    )


def _hit_of_turn(trace: RunTrace, turn: Turn, *, before: bool) -> Hit:
    delivery = trace.message(turn.trigger)
    sent = None if delivery is None else delivery.sent
    return Hit(turn.step, turn.step - before, describe_turn(turn, sent), 0 if sent is None else sent.number)


# ---- faults and processes --------------------------------------------------------------------------------------------


def _matches_external_event(external_event: ExternalEvent, pattern: Pattern) -> bool:
    event = external_event.event
    if isinstance(event, ProcessChanged):
        return event.state == _PROCESS_STATE_OF_EVENT.get(pattern.what) and (not pattern.of or event.node in pattern.of)
    if pattern.what != "fault" or not isinstance(event, FaultBegan):
        return False
    return event.kind in _PARTITION_KINDS if pattern.value == PARTITION else pattern.value in ("", str(event.id))


def _hit_of_external_event(external_event: ExternalEvent) -> Hit:
    return Hit(external_event.step, external_event.step, describe_external_event(external_event))
