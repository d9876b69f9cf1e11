"""Reads the state updates that gossip and the failure detector write to the trace.

An *update* is either a complete snapshot of the protocol's state on one node, or a set of changes. The state at a step
is the last snapshot with the later changes applied.
"""

from collections.abc import Iterable

from cluster.core.effects import Retune
from cluster.core.types import NodeId
from cluster.debugger.answers.rendering import render
from cluster.debugger.answers.silence import gap_claims
from cluster.debugger.claims import Claim
from cluster.debugger.debugger import NotReached
from cluster.debugger.explainer import StateListing
from cluster.debugger.gossip.claims import SettingsApplied
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of, take_until_process_start
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate, GossipUpdate
from cluster.telemetry.tracing.input_kinds import START, TRACE_STARTED
from cluster.telemetry.tracing.turns import Turn


def check_gossip_is_traced(trace: RunTrace) -> None:
    """Raise `NotReached` for a trace from a release that did not record gossip and failure detector state."""
    # A node's first turn reports this state. A client that subscribes later has none until the next snapshot.
    has_first_turn = bool(trace.turns) and trace.turns[0].input_kind in (START, TRACE_STARTED)
    if has_first_turn and not any(reports_of(turn, DetectorUpdate) for turn in trace.turns):
        raise NotReached(
            "this recording is from an older release and has no gossip or failure detector state; "
            "record the lab again with --messages"
        )


def updates_since_snapshot[UpdateT: (GossipUpdate, DetectorUpdate)](
    trace: RunTrace, node: NodeId, step: int, kind: type[UpdateT]
) -> list[tuple[Turn, UpdateT]]:
    """Return a node's updates of type `kind`, from its last snapshot up to `step`, oldest first.

    Return [] if there is no snapshot, or if the node's trace is incomplete after it.
    """
    updates: list[tuple[Turn, UpdateT]] = []
    for turn in take_until_process_start(trace.turns_back_from(node, step)):
        for update in reports_of(turn, kind):
            updates.append((turn, update))
            if update.is_complete:
                return updates[::-1] if trace.find_gap(node, turn.step, step) is None else []
    return []


def settings_change_claims(turns: Iterable[Turn]) -> list[Claim]:
    """Return a claim for the first of `turns` that changes the gossip or failure detector settings, or []."""
    for turn in turns:
        if isinstance(turn.input, Retune):
            detect = turn.input.detect
            gossip = turn.input.gossip
            detector = (detect.decider, detect.threshold, detect.acceptable_pause_us, detect.timeout_us)
            return [SettingsApplied(turn.step, turn.node, *detector, gossip.fanout, gossip.interval_us)]
    return []


def build_no_state_listing(trace: RunTrace, node: NodeId, step: int) -> StateListing:
    """Build the output of the debugger's `show` command for a node that is down, untraced or not yet started."""
    if trace.process_state(node, step) == "down":
        return StateListing([f"{node} is down"])
    gaps = gap_claims(trace, (node,), 0, step)
    return StateListing([render(gap) for gap in gaps] or [f"{node} has not started yet"], gaps)
