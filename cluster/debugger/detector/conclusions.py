"""Concludes why a node is, was or is not suspected."""

from collections.abc import Sequence

from cluster.commands.verbs import CLOCK_FAULTS
from cluster.core.policy import DetectPolicy
from cluster.core.raft.ready import ProcessResumed
from cluster.core.types import Micros, NodeId
from cluster.debugger.answers.hindrances import Conditions
from cluster.debugger.answers.settings import cite_round_trips, cite_settings
from cluster.debugger.answers.silence import faults_on
from cluster.debugger.blockers import (
    Cause,
    describe_blockers,
    describe_hasteners,
    describe_silence,
    find_blockers,
)
from cluster.debugger.claims import Claim, InvariantViolated
from cluster.debugger.detector.claims import PhiReading, SuspectedBy, SuspicionEnded, SuspicionStarted
from cluster.debugger.detector.state import detector_at, silence_limit_us
from cluster.debugger.detector.suspicions import find_restart, registers_heartbeat
from cluster.debugger.gossip.claims import HeartbeatProduced
from cluster.debugger.gossip.heartbeats import new_heartbeat_in, trace_relay_path
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import take_until_process_start
from cluster.telemetry.tracing.input_kinds import TRACE_STARTED
from cluster.telemetry.tracing.turns import Turn
from cluster.text.durations import format_duration, format_precise_duration


def conclude_suspicion(trace: RunTrace, chain: Sequence[Claim]) -> Cause:
    """Return the conclusion of an answer about the failure detector, or none for any other answer."""
    match chain:
        case [SuspectedBy(), *detail] | [InvariantViolated(), SuspectedBy(), *detail]:
            return conclude_suspicion(trace, detail)
        case [SuspicionStarted() as started, *_]:
            return _explain_silence(trace, started).within(f"{started.node} suspected {started.subject} because ")
        case [SuspicionEnded(node=node, subject=subject, silence_us=silence_us) as ended, *_]:
            silence = f"{format_duration(silence_us)} of silence{_mark_own_clock(trace, ended)}"
            return Cause(f"{node} stopped suspecting {subject} because a heartbeat arrived after {silence}")
        case [PhiReading(is_suspected=True) as reading, *_]:
            return _explain_silence(trace, reading).within(f"{reading.node} suspects {reading.subject} because ")
        case [PhiReading() as reading, *later]:
            asked_step = max(claim.step for claim in (reading, *later))
            is_paused = trace.process_state(reading.node, asked_step) == "paused"
            reason = _explain_tolerance(trace, reading, is_paused=is_paused)
            cause = Cause(f"{reading.node} does not suspect {reading.subject} because {reason}")
            return cause.then(f". {reading.node}'s limit is set by ", _cite_detector_settings(trace, reading))
    return Cause()


def _mark_own_clock(trace: RunTrace, claim: SuspicionStarted | SuspicionEnded | PhiReading) -> str:
    """Return the words that mark a duration as the observer's own reading, if its clock has had a fault."""
    faults = faults_on(trace, (claim.node,), 0, claim.step)
    return ", by its own clock" if any(fault.kind in CLOCK_FAULTS for _, fault in faults) else ""


def _explain_silence(trace: RunTrace, claim: SuspicionStarted | PhiReading) -> Cause:
    for since in take_until_process_start(trace.turns_back_from(claim.node, claim.step)):
        if since.step < claim.step and registers_heartbeat(since, claim.subject):
            break
    end_us = trace.last_turn_until(claim.step).at_us
    if trace.find_gap(claim.node, since.step - (since.input_kind == TRACE_STARTED), claim.step) is None:
        heard_us = since.at_us
        silence = format_duration(end_us - heard_us)
    else:
        heard_us = end_us - claim.silence_us
        silence = f"{format_duration(claim.silence_us)}{_mark_own_clock(trace, claim)}"
    conditions = Conditions(trace, heard_us, end_us, claim.step, is_background=True)
    produced_us = min(heard_us, _find_production_us(trace, since, claim.subject))
    wait = conditions.build_gossip_wait(claim.subject, claim.node, produced_us, _find_limit_us(trace, claim))
    findings = find_blockers([wait])
    messages = f"{claim.subject}'s heartbeats"
    setting = _blame_settings(trace, claim, heard_us)
    if not findings.causes and not setting.text:
        # Latency that began before the last heartbeat set out can still lengthen the exchange that brings the next.
        wait = conditions.build_gossip_wait(claim.subject, claim.node)
        findings = find_blockers([wait], is_last_resort=True)
    relays = [each for each in findings.causes if each.node not in ("", claim.subject, claim.node)]
    others = [each for each in findings.causes if each not in relays]
    if relays and not all(each.node for each in others):
        cause = describe_blockers(others, messages)
        cause = cause.then(", and no other node could relay them: ", describe_blockers(relays, ""))
        cause = cause.within("", f". None arrived for {silence}").then(". Also, ", setting)
    else:  # the relays matter only if the direct link is at fault
        cause = describe_silence(others, claim.subject, silence, setting)
    hasteners = [each for each in findings.hasteners if each.node in ("", claim.subject, claim.node)]
    return cause.then(". ", describe_hasteners(hasteners, messages))


def _blame_settings(trace: RunTrace, claim: SuspicionStarted | PhiReading, heard_us: Micros) -> Cause:
    """Return a clause about the commands that set how long a silence lasts, or how much of it the observer takes."""
    limit = _cite_detector_settings(trace, claim).introduced_by(f"{claim.node}'s limit is set by ")
    rate = cite_settings(trace, [claim.subject], ["interval_us", "heartbeats"], claim.step)
    distance = cite_round_trips(trace, claim.node, [claim.subject], claim.step, since_us=heard_us)
    cause = limit.then(", and ", rate.introduced_by(f"{claim.subject}'s heartbeats are set by "))
    return cause.then(", and ", distance.introduced_by("their distance had just changed with "))


def _cite_detector_settings(trace: RunTrace, claim: SuspicionStarted | PhiReading) -> Cause:
    return cite_settings(trace, [claim.node], DetectPolicy.__struct_fields__, claim.step)


def _find_production_us(trace: RunTrace, arrival: Turn, subject: NodeId) -> Micros:
    """Return when the heartbeat that arrived in a turn set out, as far as the trace shows."""
    if new_heartbeat_in(arrival, subject) is None:
        return arrival.at_us
    steps = [claim.step for claim in trace_relay_path(trace, arrival, subject) if isinstance(claim, HeartbeatProduced)]
    return trace.last_turn_until(min(steps, default=arrival.step)).at_us


def _find_limit_us(trace: RunTrace, claim: SuspicionStarted | PhiReading) -> Micros:
    """Return the silence after which the observer suspects the subject. A clock jump can far exceed it."""
    view = detector_at(trace, claim.node, claim.step)
    if view is None or claim.subject not in view.subjects:
        return claim.silence_us
    return silence_limit_us(view.subjects[claim.subject])


def _explain_tolerance(trace: RunTrace, reading: PhiReading, *, is_paused: bool) -> str:
    is_suspended = reading.holdoff_remaining_us and reading.silence_us >= reading.limit_us
    if is_suspended and (pauses := _count_pauses(trace, reading)) > 1:
        return f"its own pauses, {pauses} during this silence, keep suspending detection"
    if is_paused:
        return f"{reading.node} is paused"
    has_restarted = reading.phi is None and find_restart(trace, reading.node, reading.step) is not None
    restart = f"{reading.node} restarted, and " if has_restarted else ""
    clock = _mark_own_clock(trace, reading)
    if reading.grace_us:
        return f"{restart}its startup grace period lasts another {format_duration(reading.grace_us)}{clock}"
    if is_suspended:
        return f"its own pause suspends detection for another {format_duration(reading.holdoff_remaining_us)}{clock}"
    if reading.silence_us >= reading.limit_us:
        return "it has not checked φ since the silence reached the limit"
    period = "since its startup grace period" if reading.phi is None else "at its last check"
    limit = format_precise_duration(reading.limit_us)
    silence = format_precise_duration(reading.silence_us)
    return f"{restart}the silence {period}, {silence}, was below the limit of {limit}{clock}"


def _count_pauses(trace: RunTrace, reading: PhiReading) -> int:
    """Count the observer's pauses since the subject's last heartbeat."""
    pauses = 0
    for turn in take_until_process_start(trace.turns_back_from(reading.node, reading.step)):
        if registers_heartbeat(turn, reading.subject):
            break
        if isinstance(turn.input, ProcessResumed):
            pauses += 1
    return pauses
