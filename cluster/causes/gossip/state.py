"""Reconstructs a node's gossip state at any step of a trace, for the debugger's `why` and `show` commands.

A trace is a sequence of numbered *steps*. It records each *turn*, in which one node handles one input, together with
the *reports* that the node's protocols emitted in that turn.

Gossip and the failure detector emit reports called *updates*. An update is either a complete snapshot of their state or
a set of changes. The state at a step is the last snapshot with the later changes applied.

A node's gossip state has one *endpoint* per known node: a copy of that node's heartbeat and keys. For example,
`endpoints_at(trace, "n1", 500)["n3"]` is what n1 knew about n3 after step 500.

A *claim* is one statement in the debugger's output.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain
from typing import TypeVar

from msgspec.structs import replace

from cluster.causes.claims import Claim
from cluster.causes.debugger import NotReached
from cluster.causes.explainer import StateListing
from cluster.causes.gossip.claims import EndpointView, SettingsApplied
from cluster.causes.rendering import render
from cluster.causes.silence import gap_claims
from cluster.causes.trace import RunTrace
from cluster.core.effects import Retune
from cluster.core.gossip.snapshot import EndpointSnapshot
from cluster.core.types import NodeId
from cluster.telemetry.gossip_trace import DetectorUpdate, GossipUpdate
from cluster.telemetry.turns import RECORD, START, Turn

UpdateT = TypeVar("UpdateT", GossipUpdate, DetectorUpdate)
ReportT = TypeVar("ReportT")


def check_gossip_is_traced(trace: RunTrace) -> None:
    """Raise `NotReached` for a trace from a release that did not record gossip and failure detector state."""
    # A node's first turn reports this state. A client that subscribes later has none until the next snapshot.
    has_first_turn = bool(trace.turns) and trace.turns[0].input_kind in (START, RECORD)
    if has_first_turn and not any(reports_of(turn, DetectorUpdate) for turn in trace.turns):
        raise NotReached(
            "this recording is from an older release and has no gossip or failure detector state; "
            "record the lab again with --messages"
        )


def reports_of(turn: Turn, kind: type[ReportT]) -> list[ReportT]:
    """Return the reports of one type in a turn."""
    return [report for report in turn.reports if isinstance(report, kind)]


def turns_back_to_start(turns: Iterable[Turn]) -> Iterator[Turn]:
    """Yield one node's `turns` (newest first), and stop after the turn in which the process or the tracing started."""
    for turn in turns:
        yield turn
        if turn.input_kind in (START, RECORD):
            return


def turns_of_process_back_from(trace: RunTrace, turn: Turn) -> Iterator[Turn]:
    """Yield `turn`, then the earlier turns of the same process, newest first."""
    return turns_back_to_start(chain((turn,), trace.turns_before(turn)))


def updates_since_snapshot(trace: RunTrace, node: NodeId, step: int, kind: type[UpdateT]) -> list[tuple[Turn, UpdateT]]:
    """Return a node's updates of type `kind`, from its last snapshot up to `step`, oldest first.

    Return [] if there is no snapshot, or if the node's trace is incomplete after it.
    """
    updates: list[tuple[Turn, UpdateT]] = []
    for turn in turns_back_to_start(trace.turns_back_from(node, step)):
        for update in reports_of(turn, kind):
            updates.append((turn, update))
            if update.is_complete:
                return updates[::-1] if trace.find_gap(node, turn.step, step) is None else []
    return []


def endpoints_at(trace: RunTrace, node: NodeId, step: int) -> dict[NodeId, EndpointSnapshot]:
    """Return what `node` knows about each node after `step`. The result is empty if the trace does not show it."""
    endpoints: dict[NodeId, EndpointSnapshot] = {}
    heartbeats: dict[NodeId, int] = {}
    for _, update in updates_since_snapshot(trace, node, step, GossipUpdate):
        heartbeats.update({subject: heartbeat for subject, _, heartbeat in update.heartbeats})
        endpoints.update({endpoint.node: endpoint for endpoint in update.endpoints})
    return {
        subject: replace(endpoint, heartbeat=heartbeats.get(subject, endpoint.heartbeat))
        for subject, endpoint in endpoints.items()
    }


def endpoint_claim(step: int, node: NodeId, endpoint: EndpointSnapshot) -> EndpointView:
    """Build the claim that `endpoint` is part of the gossip state of `node` after `step`."""
    keys = tuple([(entry.key, entry.value) for entry in endpoint.keys if not entry.deleted])
    tombstones = tuple([entry.key for entry in endpoint.keys if entry.deleted])
    return EndpointView(
        step, node, endpoint.node, endpoint.generation, endpoint.heartbeat, endpoint.max_version, keys, tombstones
    )


def received_message_id(trace: RunTrace, turn: Turn) -> int:
    """Return the id of the message that a turn received, or 0 if its sending was not traced."""
    return turn.trigger if trace.find_message(turn.trigger) is not None else 0


def settings_change_claims(turns: Iterable[Turn]) -> list[Claim]:
    """Return a claim for the first of `turns` that changes the gossip or failure detector settings, or []."""
    for turn in turns:
        if isinstance(turn.input, Retune):
            detect = turn.input.detect
            gossip = turn.input.gossip
            detector = (detect.decider, detect.threshold, detect.acceptable_pause_us, detect.timeout_us)
            return [SettingsApplied(turn.step, turn.node, *detector, gossip.fanout, gossip.interval_us)]
    return []


def list_unavailable_state(trace: RunTrace, node: NodeId, step: int) -> StateListing:
    """Build the output of `show` for a node without a known state: it is down, untraced or not yet started."""
    if trace.process_state(node, step) == "down":
        return StateListing([f"{node} is down"])
    gaps = gap_claims(trace, (node,), 0, step)
    return StateListing([render(gap) for gap in gaps] or [f"{node} has not started yet"], gaps)
