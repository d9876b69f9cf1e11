"""Finds why one node received nothing from another, for `why` answers about any protocol.

The possible causes are lost or delayed messages, and process, clock or disk faults.

A fault is listed only if it lost or delayed one of the messages, or affected the process, clock or disk of one of the
nodes at the time. Faults are not ranked.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

import msgspec

from cluster.commands import Roster, parse
from cluster.commands.verbs import CLOCK_FAULTS, select_verbs
from cluster.core.types import MS, Micros, NodeId
from cluster.debugger import claims
from cluster.debugger.answers.claim_builders import build_external_event_claim, build_gap_claim, group_losses
from cluster.debugger.claims import Claim, Losses
from cluster.debugger.traces.trace import Gap, RunTrace, TracedMessage
from cluster.telemetry.events import FaultBegan, FaultEnded, ProcessChanged
from cluster.telemetry.tracing.turns import LostMessage, Turn

PROCESS_FAULTS: Final = ("crash", "pause")
_NODE_FAULTS: Final = (*PROCESS_FAULTS, *CLOCK_FAULTS, "disk", "wipe")
_DELAYING_FAULTS: Final = select_verbs(lambda verb: verb.message_effect in ("delay", "reorder"))
# A shorter time in flight explains nothing, because the protocols' timers are longer.
_DELAY_MIN_US: Final[Micros] = 20 * MS


class Undelivered(msgspec.Struct, frozen=True):
    """Messages that had not arrived by some step.

    Attributes:
        lost: The lost messages grouped by cause, each group with the step of its first loss.
        pending: The ids of the messages that were still in flight.
        gaps: The gaps in the trace that make it unknown whether some messages arrived.
        fault_ids: The ids of the faults that caused the losses.
    """

    lost: list[tuple[int, Losses]]
    pending: tuple[int, ...]
    gaps: list[Gap]
    fault_ids: set[int]


def classify_undelivered(trace: RunTrace, deliveries: Iterable[TracedMessage], until_step: int) -> Undelivered:
    """Classify the messages that had not arrived by step `until_step`."""
    outcomes = [(delivery.sent, trace.message_outcome(delivery, until_step)) for delivery in deliveries]
    lost = group_losses(trace, [outcome for _, outcome in outcomes if isinstance(outcome, LostMessage)])
    # The loss of a message to a crashed node does not record the fault.
    crashes = {
        fault.id
        for sent, outcome in outcomes
        if isinstance(outcome, LostMessage) and outcome.cause == "down"
        for _, fault in faults_on(trace, (sent.receiver,), outcome.step, outcome.step)
        if fault.kind == "crash"
    }
    return Undelivered(
        lost=lost,
        pending=tuple([sent.number for sent, outcome in outcomes if outcome is None]),
        gaps=list(dict.fromkeys(outcome for _, outcome in outcomes if isinstance(outcome, Gap))),
        fault_ids={losses.fault for _, losses in lost} | crashes,
    )


def gap_claims(trace: RunTrace, nodes: Iterable[NodeId], since_step: int, until_step: int) -> list[Claim]:
    """Return one claim for each of `nodes` that has a gap between the two steps, describing its newest gap."""
    return [
        build_gap_claim(gap, until_step)
        for node in nodes
        if (gap := trace.find_gap(node, since_step, until_step)) is not None
    ]


def find_delaying_faults(trace: RunTrace, messages: Iterable[TracedMessage], until_step: int) -> set[int]:
    """Return the ids of the faults that noticeably delayed one of `messages` before step `until_step`."""
    found: set[int] = set()
    for message in messages:
        sent = message.sent
        if time_in_flight_us(trace, message, until_step) < _DELAY_MIN_US:
            continue
        link = (sent.sender, sent.receiver)
        for _, fault in faults_on(trace, link, sent.step, sent.step):
            if fault.kind in _DELAYING_FAULTS and fault.id not in found and _covers_link(fault, link):
                found.add(fault.id)
    return found


def time_in_flight_us(trace: RunTrace, message: TracedMessage, until_step: int) -> Micros:
    """Return how long the network has held a message, or 0 if the message was lost or its outcome is unknown."""
    outcome = trace.message_outcome(message, until_step)
    if outcome is not None and not isinstance(outcome, Turn):
        return 0
    end = outcome or trace.last_turn_until(until_step)
    time_us = end.at_us - message.sent.at_us
    if time_us < _DELAY_MIN_US:
        return time_us
    # The time that a message waits for a paused receiver is not the network's.
    faults = faults_on(trace, (message.sent.receiver,), message.sent.step, end.step)
    return 0 if any(fault.kind in PROCESS_FAULTS for _, fault in faults) else time_us


def _covers_link(fault: FaultBegan, link: tuple[NodeId, NodeId]) -> bool:
    """Check whether a network fault applies to a directed link. Only the fault's command has the direction."""
    return link in parse(fault.text).affected_links(Roster(nodes=link, voters=link))


def relevant_fault_claims(
    trace: RunTrace,
    nodes: Sequence[NodeId],
    since_step: int,
    until_step: int,
    fault_ids: Collection[int] = (),
    kinds: Collection[str] = _NODE_FAULTS,
) -> Iterator[Claim]:
    """List the faults that may explain missing messages between steps `since_step` and `until_step`, newest first.

    The result has:
    - The faults whose ids are in `fault_ids`.
    - The faults of the given `kinds` on `nodes`. The default is the process, clock and disk faults.
    - The stops and pauses of the processes of `nodes`.
    """
    ended = {
        record.event.id: record.step
        for record in trace.events
        if isinstance(record.event, FaultEnded) and record.step < until_step
    }
    wanted = {fault.id for _, fault in faults_on(trace, nodes, since_step, until_step) if fault.kind in kinds}
    wanted.update(fault_ids)
    # A fault is reported again when it loses a target. Only the first report has the command that started it.
    starts = {record.event.id: record for record in reversed(trace.events) if isinstance(record.event, FaultBegan)}
    for record in reversed(trace.events):
        event = record.event
        if record.step > until_step:
            continue
        if isinstance(event, FaultBegan):
            if event.id in wanted and record is starts[event.id]:
                yield claims.FaultStarted(record.step, event.id, event.text, ended.get(event.id))
        elif (
            isinstance(event, ProcessChanged)
            and event.node in nodes
            and event.state != "up"
            and record.step >= since_step
        ):
            yield build_external_event_claim(record)


def faults_on(
    trace: RunTrace, nodes: Iterable[NodeId], since_step: int, until_step: int
) -> list[tuple[int, FaultBegan]]:
    """List the faults that targeted one of `nodes` at some time between two steps, each with the step of its start."""
    wanted = set(nodes)
    faults: dict[int, tuple[int, FaultBegan]] = {}
    affected: dict[int, set[NodeId]] = {}  # fault id -> its targets among `nodes`
    for record in trace.events:
        event = record.event
        if (
            isinstance(event, FaultBegan)
            and record.step <= until_step
            and (record.step <= since_step or event.id not in faults)
        ):
            faults[event.id] = (record.step, event)
            affected[event.id] = wanted.intersection(event.targets)
        elif isinstance(event, FaultEnded) and record.step <= since_step:
            affected.pop(event.id, None)
        for kind, node in _released_targets(event) if record.step <= since_step else ():
            for fault_id, targets in affected.items():
                if faults[fault_id][1].kind == kind:
                    targets.discard(node)
    return [faults[fault_id] for fault_id, targets in affected.items() if targets]


def _released_targets(event: object) -> list[tuple[str, NodeId]]:
    """Return the (fault kind, node) pairs that no longer apply after `event`.

    For example, when n1 comes up, the result is `[("crash", "n1"), ("pause", "n1")]`. A fault that paused both n1 and
    n2 still applies to n2.
    """
    if isinstance(event, ProcessChanged) and event.state == "up":
        return [("crash", event.node), ("pause", event.node)]
    if isinstance(event, FaultBegan) and event.kind == "crash":
        return [("pause", node) for node in event.targets]
    return []
