"""Finds why one node received nothing from another, for `why` answers about any protocol.

The possible causes are lost or delayed messages, and process, clock or disk faults. A *gap* is a period that is missing
from a node's trace. A *claim* is one line of the answer, and a *step* is one numbered event of the run.

A fault is listed if it caused a loss, or if it was active on one of the nodes at the time. Faults are not ranked.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

import msgspec

from cluster.causes import claims
from cluster.causes.claim_builders import build_external_event_claim, build_gap_claim, group_losses
from cluster.causes.claims import Claim, Losses
from cluster.causes.trace import Gap, RunTrace, TracedMessage
from cluster.core.types import NodeId
from cluster.telemetry.events import FaultBegan, FaultEnded, ProcessChanged
from cluster.telemetry.turns import LostMessage

_CLOCK_AND_DISK_FAULTS: Final = ("skew", "drift", "disk")
_DELAYING_FAULTS: Final = ("slow", "reorder", "throttle")


class Undelivered(msgspec.Struct, frozen=True):
    """Messages that had not arrived by some step.

    Attributes:
        lost: The lost messages grouped by cause, each group with the step of its first loss.
        pending: The ids of the messages that were still in flight.
        gaps: The gaps in the trace that make it unknown whether some messages arrived.
    """

    lost: list[tuple[int, Losses]]
    pending: tuple[int, ...]
    gaps: list[Gap]

    @property
    def fault_ids(self) -> set[int]:
        """The ids of the faults that caused the losses."""
        return {losses.fault for _, losses in self.lost}


def classify_undelivered(trace: RunTrace, deliveries: Iterable[TracedMessage], until_step: int) -> Undelivered:
    """Classify the messages that had not arrived by step `until_step`."""
    outcomes = [(delivery.sent.number, trace.message_outcome(delivery, until_step)) for delivery in deliveries]
    return Undelivered(
        lost=group_losses(trace, [outcome for _, outcome in outcomes if isinstance(outcome, LostMessage)]),
        pending=tuple([number for number, outcome in outcomes if outcome is None]),
        gaps=list(dict.fromkeys(outcome for _, outcome in outcomes if isinstance(outcome, Gap))),
    )


def gap_claims(trace: RunTrace, nodes: Iterable[NodeId], since_step: int, until_step: int) -> list[Claim]:
    """Return one claim for each of `nodes` that has a gap between the two steps, describing its newest gap."""
    return [
        build_gap_claim(gap, until_step)
        for node in nodes
        if (gap := trace.find_gap(node, since_step, until_step)) is not None
    ]


def relevant_fault_claims(
    trace: RunTrace,
    nodes: Sequence[NodeId],
    since_step: int,
    until_step: int,
    fault_ids: set[int],
    *,
    include_delays: bool = False,
) -> Iterator[Claim]:
    """List the faults that may explain missing messages between steps `since_step` and `until_step`, newest first.

    The result has:
    - The faults whose ids are in `fault_ids`.
    - The clock and disk faults on `nodes` and, with `include_delays`, the faults that delay their messages.
    - The stops and pauses of the processes of `nodes`.
    """
    ended = {
        record.event.id: record.step
        for record in trace.events
        if isinstance(record.event, FaultEnded) and record.step < until_step
    }
    kinds = (*_CLOCK_AND_DISK_FAULTS, *(_DELAYING_FAULTS if include_delays else ()))
    for record in reversed(trace.events):
        event = record.event
        if record.step > until_step:
            continue
        if isinstance(event, FaultBegan):
            active = (
                event.kind in kinds
                and ended.get(event.id, until_step) >= since_step
                and not set(nodes).isdisjoint(event.targets)
            )
            if active or event.id in fault_ids:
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
