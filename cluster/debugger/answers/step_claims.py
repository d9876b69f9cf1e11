"""Lists what happened at one step of a trace, for the debugger's output."""

from cluster.core.raft.ready import Persisted
from cluster.debugger import claims
from cluster.debugger.answers.claim_builders import (
    build_external_event_claim,
    build_gap_claim,
    build_sent_claims,
    build_turn_or_gap_claim,
)
from cluster.debugger.answers.why import describe_message_outcome
from cluster.debugger.claims import Claim
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import ProcessChanged
from cluster.telemetry.tracing.turns import ExternalEvent, Turn


def claims_at_step(trace: RunTrace, step: int) -> list[Claim]:
    """List everything that the trace contains for one step."""
    events = [build_external_event_claim(record) for record in trace.events_at(step)]
    for turn in trace.turns_at(step):
        events += [
            build_turn_or_gap_claim(trace, turn),
            *trace.protocols.describe_events(turn),
            *build_sent_claims(trace.protocols, turn),
        ]
    return [
        *events,
        *(
            describe_message_outcome(trace, record.number)
            for record in trace.losses
            if record.step == step and trace.find_message(record.number)
        ),
    ]


def writes_submitted_at(trace: RunTrace, step: int) -> list[Claim]:
    """List the disk writes submitted at `step`, each with the step at which it completed or was lost in a crash.

    This shows whether a node acknowledged data before it was durable.
    """
    return [_describe_write_outcome(trace, turn) for turn in trace.turns_at(step) if turn.writes]


def _describe_write_outcome(trace: RunTrace, turn: Turn) -> Claim:
    """Describe whether the turn's last disk write completed or was lost in a crash."""
    token = turn.writes[-1]
    stops = (record for record in trace.events if record.step >= turn.step and isinstance(record.event, ProcessChanged))
    crashed = next((record.step for record in stops if _is_crash_after(trace, record, turn)), None)
    later = trace.turns_of(turn.node, trace.last_step if crashed is None else crashed)[trace.turn_index(turn) + 1 :]
    # Writes complete in order, and one completion covers all earlier tokens of the same process.
    synced = next(
        (record.step for record in later if isinstance(record.input, Persisted) and record.input.token >= token), None
    )
    gap = trace.find_gap(turn.node, turn.step, synced or crashed or trace.last_step)
    if gap is not None:
        return build_gap_claim(gap, trace.last_step)
    return claims.WriteSubmitted(turn.step, turn.node, token, synced, crashed if synced is None else None)


def _is_crash_after(trace: RunTrace, external_event: ExternalEvent, turn: Turn) -> bool:
    event = external_event.event
    if not isinstance(event, ProcessChanged) or event.node != turn.node or event.state != "down":
        return False
    return external_event.step > turn.step or trace.process_state(turn.node, turn.step) == "down"
