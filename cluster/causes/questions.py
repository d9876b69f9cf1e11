"""Answers the debugger command `why PATTERN`, and describes the events and node states of one step.

A run's *trace* lists its events, which are numbered as *steps*. A *pattern* is a search expression such as
`role leader`, and a `Hit` is one match of a pattern in the trace (see `patterns`).

An answer is a list of *claims* (checkable statements). It covers the run up to the step at which the question is asked.
A parameter named `nodes` lists all nodes of the run.
"""

from __future__ import annotations

from cluster.causes import claims
from cluster.causes.claim_builders import claim_of_external_event, claim_of_turn, gap_claim, sent_claims
from cluster.causes.claims import Claim
from cluster.causes.trace import RunTrace
from cluster.causes.why import describe_message_outcome
from cluster.core.raft.ready import Persisted
from cluster.telemetry.events import ProcessChanged
from cluster.telemetry.turns import ExternalEvent, Turn


def claims_at_step(trace: RunTrace, step: int) -> list[Claim]:
    """List everything that the trace contains for one step."""
    events = [claim_of_external_event(record) for record in trace.events_at(step)]
    for turn in trace.turns_at(step):
        events += [claim_of_turn(trace, turn), *trace.protocols.event_claims(turn), *sent_claims(trace.protocols, turn)]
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
    return [_write_outcome(trace, turn) for turn in trace.turns_at(step) if turn.writes]


def _write_outcome(trace: RunTrace, turn: Turn) -> Claim:
    """Describe whether a turn (one node's handling of one input) had its last disk write completed or lost."""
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
        return gap_claim(gap, trace.last_step)
    return claims.WriteSubmitted(turn.step, turn.node, token, synced, crashed if synced is None else None)


def _is_crash_after(trace: RunTrace, external_event: ExternalEvent, turn: Turn) -> bool:
    event = external_event.event
    if not isinstance(event, ProcessChanged) or event.node != turn.node or event.state != "down":
        return False
    return external_event.step > turn.step or trace.process_state(turn.node, turn.step) == "down"
