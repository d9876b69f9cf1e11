"""Explains why a node is or is not suspected of being down, for debugger commands such as `why n3 suspected`.

Invariant: all numbers come from the detector's state as recorded at the explained step, so a later change of settings
does not alter an explanation.
"""

from collections.abc import Sequence

import msgspec

from cluster.core.detect.events import VerdictChanged
from cluster.core.effects import FORGET, OperatorCommand
from cluster.core.raft.ready import ProcessResumed
from cluster.core.types import NodeId
from cluster.debugger.answers.claim_builders import build_turn_or_gap_claim
from cluster.debugger.answers.silence import PROCESS_FAULTS, faults_on, gap_claims, relevant_fault_claims
from cluster.debugger.claims import Claim, FaultStarted
from cluster.debugger.detector.claims import StaleHeartbeatCounted, SuspectedBy, SuspicionEnded, SuspicionStarted
from cluster.debugger.detector.state import describe_snapshot, detector_at
from cluster.debugger.gossip.claims import HeartbeatProduced
from cluster.debugger.gossip.heartbeats import (
    explain_missing_heartbeat,
    new_heartbeat_in,
    process_state,
    trace_relay_path,
)
from cluster.debugger.gossip.updates import settings_change_claims
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import iter_process_history, received_message_id, reports_of
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate
from cluster.telemetry.tracing.input_kinds import START, TRACE_STARTED
from cluster.telemetry.tracing.turns import Turn


class _Suspicion(msgspec.Struct, frozen=True):
    """An observer's newest suspicion of a subject. `ended` is None if the trace shows no heartbeat that ended it."""

    started: Turn
    ended: Turn | None = None


def describe_suspicion_changes(turn: Turn, subject: NodeId = "") -> list[Claim]:
    """Return a claim for each suspicion that began or ended in `turn`, optionally only for one `subject`."""
    return [
        (SuspicionStarted if verdict.convicted else SuspicionEnded)(
            turn.step, turn.node, verdict.subject, verdict.silence_us
        )
        for verdict in reports_of(turn, VerdictChanged)
        if subject in ("", verdict.subject)
    ]


def _newest_suspicions(trace: RunTrace, subject: NodeId, step: int) -> dict[NodeId, _Suspicion]:
    """Return each observer's newest traced suspicion of `subject` up to `step`."""
    found: dict[NodeId, _Suspicion] = {}
    for turn in trace.turns:
        if turn.step > step:
            break
        for verdict in reports_of(turn, VerdictChanged) if turn.reports else ():
            if verdict.subject != subject:
                continue
            if verdict.convicted:
                found[turn.node] = _Suspicion(turn)
            elif turn.node in found and trace.find_gap(turn.node, found[turn.node].started.step, turn.step) is None:
                found[turn.node] = _Suspicion(found[turn.node].started, turn)
    return found


def summarize_suspicions(trace: RunTrace, subject: NodeId, nodes: Sequence[NodeId], step: int) -> SuspectedBy:
    """Return a claim that lists the nodes that suspect `subject` as of `step`, and those that did earlier."""
    views = {node: detector_at(trace, node, step) for node in nodes if node != subject}
    observers = [node for node, view in views.items() if view is not None and view.suspects(subject)]
    running = [node for node in views if trace.process_state(node, step) != "down"]
    unknown = [node for node in running if views[node] is None and trace.find_gap(node, 0, step) is not None]
    suspicions = _newest_suspicions(trace, subject, step)
    earlier = [node for node in views if node in suspicions and node not in (*observers, *unknown)]
    return SuspectedBy(step, subject, tuple(observers), tuple(earlier), tuple(unknown))


def explain_all_observers(
    trace: RunTrace,
    subject: NodeId,
    nodes: Sequence[NodeId],
    step: int,
    *,
    negated: bool = False,
    prefers_newest: bool = False,
) -> list[Claim]:
    """List the observers that suspect `subject`, then explain one observer's view in detail.

    `negated` means that the question was `why n3 not suspected`. With `prefers_newest`, the observer is the last to
    have suspected `subject`, which is the one that completed a majority.
    """
    summary = summarize_suspicions(trace, subject, nodes, step)
    suspicions = _newest_suspicions(trace, subject, step)
    # Prefer the current suspicion that began first. If there is none and the subject is healthy, explain a past one.
    # Otherwise, and always for a negated question, choose the observer that is closest to suspecting the subject.
    if summary.observers and not negated:
        choose = max if prefers_newest else min
        observer = choose(
            summary.observers, key=lambda node: suspicions[node].started.step if node in suspicions else step
        )
    elif summary.earlier and not negated and not _is_faulty(trace, subject, step):
        observer = _first_of_newest_suspicions([suspicions[node] for node in summary.earlier])
        return [summary, *_explain_past_suspicion(trace, suspicions[observer], subject, step)]
    else:
        others = [node for node in nodes if node != subject and node not in summary.observers]
        observer = max(
            others or summary.observers, key=lambda node: _silence_fraction(trace, node, subject, step), default=""
        )
    return [summary, *(explain_one_observer(trace, observer, subject, step, negated=negated) if observer else ())]


def _is_faulty(trace: RunTrace, subject: NodeId, step: int) -> bool:
    """Check whether the subject is down, paused or affected by a partition, so that a suspicion is expected."""
    is_cut_off = any(fault.kind in ("cut", "isolate") for _, fault in faults_on(trace, (subject,), step, step))
    return is_cut_off or process_state(trace, subject, step) != "up"


def _first_of_newest_suspicions(suspicions: Sequence[_Suspicion]) -> NodeId:
    """Return the observer that was first to suspect, among the newest suspicion and those that overlap it in time."""
    newest = max([suspicion.started.step for suspicion in suspicions])
    concurrent = [each.started for each in suspicions if (each.ended or each.started).step >= newest]
    return min(concurrent, key=lambda turn: turn.step).node


def _silence_fraction(trace: RunTrace, observer: NodeId, subject: NodeId, step: int) -> float:
    """Return the silence so far divided by the silence that triggers a suspicion. Return -1 if it is unknown."""
    view = detector_at(trace, observer, step)
    if view is None or subject not in view.subjects:
        return -1
    reading, _ = describe_snapshot(step, observer, view.subjects[subject])
    return reading.silence_us / max(1, reading.limit_us)


def explain_one_observer(
    trace: RunTrace, observer: NodeId, subject: NodeId, step: int, *, negated: bool = False
) -> list[Claim]:
    """Explain why `observer` does or does not suspect `subject` as of `step`.

    `negated` means that the question was `why n3 not suspected`. The answer then covers only the current φ.
    """
    view = detector_at(trace, observer, step)
    suspicion = None if negated else _newest_suspicions(trace, subject, step).get(observer)
    if view is None or subject not in view.subjects:
        past = [] if suspicion is None else _explain_past_suspicion(trace, suspicion, subject, step)
        return [*_explain_unknown_pair(trace, observer, subject, step), *past]
    reading, _ = describe_snapshot(view.step, observer, view.subjects[subject])
    if suspicion is not None and reading.is_suspected and suspicion.ended is None:
        hidden = gap_claims(trace, (observer,), suspicion.started.step, step)
        return [*_move_faults_first(explain_suspicion_start(trace, suspicion.started, subject)), *hidden]
    # The suspicion has ended and the subject is healthy, so the question is about that past suspicion.
    if suspicion is not None and not reading.is_suspected and not _is_faulty(trace, subject, step):
        return [*_explain_past_suspicion(trace, suspicion, subject, step), reading]
    return explain_phi_reading(trace, observer, subject, step)


def explain_phi_reading(trace: RunTrace, observer: NodeId, subject: NodeId, step: int) -> list[Claim]:
    """Report the observer's current φ for `subject`, and explain the silence behind it."""
    view = detector_at(trace, observer, step)
    if view is None or subject not in view.subjects:
        return _explain_unknown_pair(trace, observer, subject, step)
    last_turn = next(trace.turns_back_from(observer, view.step))
    return [
        *describe_snapshot(view.step, observer, view.subjects[subject]),
        *_explain_silence(trace, last_turn, subject, step),
        *gap_claims(trace, (observer,), 0, step),  # a gap may hide a suspicion
    ]


def _explain_unknown_pair(trace: RunTrace, observer: NodeId, subject: NodeId, step: int) -> list[Claim]:
    """Explain why there is no φ: the observer forgot the subject or is down, or its trace is incomplete."""
    if trace.process_state(observer, step) != "down":
        command = OperatorCommand(FORGET, subject)
        forgot = next((turn for turn in trace.turns_back_from(observer, step) if turn.input == command), None)
        return gap_claims(trace, (observer,), 0, step) if forgot is None else [build_turn_or_gap_claim(trace, forgot)]
    last_turn = next(trace.turns_back_from(observer, step), None)
    since = 0 if last_turn is None else last_turn.step
    return list(relevant_fault_claims(trace, (observer,), since, step, kinds=PROCESS_FAULTS))


def _explain_past_suspicion(trace: RunTrace, suspicion: _Suspicion, subject: NodeId, step: int) -> list[Claim]:
    started = suspicion.started
    start, *causes = explain_suspicion_start(trace, started, subject)
    if suspicion.ended is not None:
        return _move_faults_first([start, *describe_suspicion_changes(suspicion.ended, subject), *causes])
    # The observer's process ended first, or a gap hides the heartbeat.
    later = [turn for turn in trace.turns_of(started.node, step) if turn.step > started.step]
    restarts = [build_turn_or_gap_claim(trace, turn) for turn in later if turn.input_kind == START]
    hidden = gap_claims(trace, (started.node,), started.step, step)
    return _move_faults_first([start, *restarts[:1], *causes, *hidden])


def _move_faults_first(explanation: list[Claim]) -> list[Claim]:
    """Move the `FaultStarted` claims to just after the first claim, so that the root cause is near the top."""
    return [explanation[0], *sorted(explanation[1:], key=lambda claim: not isinstance(claim, FaultStarted))]


def explain_suspicion_start(trace: RunTrace, turn: Turn, subject: NodeId) -> list[Claim]:
    """Explain the suspicion of `subject` that began in `turn`."""
    snapshots = [each for update in reports_of(turn, DetectorUpdate) for each in update.subjects]
    figures = [
        claim
        for each in snapshots
        if each.subject == subject
        for claim in describe_snapshot(turn.step, turn.node, each)
    ]
    return [*describe_suspicion_changes(turn, subject), *figures, *_explain_silence(trace, turn, subject, turn.step)]


def explain_suspicion_end(trace: RunTrace, turn: Turn, subject: NodeId) -> list[Claim]:
    """Explain the end of a suspicion in `turn`: the heartbeat that ended it, then why it began."""
    suspicion = _newest_suspicions(trace, subject, turn.step).get(turn.node)
    has_start = suspicion is not None and suspicion.ended is turn
    return [
        *describe_suspicion_changes(turn, subject),
        *_trace_heartbeat(trace, turn, subject),
        *(
            explain_suspicion_start(trace, suspicion.started, subject)
            if suspicion and has_start
            else gap_claims(trace, (turn.node,), 0, turn.step)
        ),
    ]


def _explain_silence(trace: RunTrace, turn: Turn, subject: NodeId, until_step: int) -> list[Claim]:
    """Explain why the node that handled `turn` had no recent heartbeat of `subject`.

    The claims show the last heartbeat that it received, and why no newer one arrived.
    """
    observer = turn.node
    pauses: list[Claim] = []
    for arrival in iter_process_history(trace, turn):
        if isinstance(arrival.input, ProcessResumed):
            pauses.append(build_turn_or_gap_claim(trace, arrival))
        if registers_heartbeat(arrival, subject):
            break
    origin = _trace_heartbeat(trace, arrival, subject) if registers_heartbeat(arrival, subject) else []
    if not origin and (restart := find_restart(trace, observer, turn.step)):
        origin = [build_turn_or_gap_claim(trace, restart)]
    hidden = gap_claims(trace, (observer,), arrival.step - (arrival.input_kind == TRACE_STARTED), until_step)
    since = min([arrival.step, *(claim.step for claim in origin if isinstance(claim, HeartbeatProduced))])
    return [
        *settings_change_claims(iter_process_history(trace, turn)),
        *pauses[:1],
        *origin,
        *hidden,
        *explain_missing_heartbeat(trace, observer, subject, since, until_step),
    ]


def find_restart(trace: RunTrace, node: NodeId, step: int) -> Turn | None:
    """Return the turn that started the node's current process, if the trace shows an earlier process."""
    turns = trace.turns_back_from(node, step)
    start = next((turn for turn in turns if turn.input_kind == START), None)
    has_earlier_turn = next(turns, None) is not None
    return start if has_earlier_turn else None


def registers_heartbeat(turn: Turn, subject: NodeId) -> bool:
    """Check whether the detector counted a heartbeat of `subject` in `turn`."""
    return any(subject in update.arrivals for update in reports_of(turn, DetectorUpdate))


def _trace_heartbeat(trace: RunTrace, arrival: Turn, subject: NodeId) -> list[Claim]:
    """Trace the heartbeat that was received in the turn `arrival` back to `subject`, through the relaying nodes."""
    if new_heartbeat_in(arrival, subject) is not None:
        return list(trace_relay_path(trace, arrival, subject))
    # The detector counted a heartbeat that was not newer than the previous one. Report that, and trace the last new
    # heartbeat instead.
    stale = StaleHeartbeatCounted(
        arrival.step, arrival.node, subject, arrival.sender, received_message_id(trace, arrival)
    )
    real = next(
        (turn for turn in iter_process_history(trace, arrival) if new_heartbeat_in(turn, subject) is not None),
        None,
    )
    return [stale, *(() if real is None else trace_relay_path(trace, real, subject))]
