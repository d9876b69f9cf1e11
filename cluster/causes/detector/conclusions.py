"""Concludes why a node is, was or is not suspected."""

from __future__ import annotations

from collections.abc import Sequence

from cluster.causes.blockers import Silence, describe_fast_clock, describe_silence
from cluster.causes.claims import Claim, InvariantViolated
from cluster.causes.detector.claims import PhiReading, SuspectedBy, SuspicionEnded, SuspicionStarted
from cluster.causes.detector.suspicions import find_restart, registers_heartbeat
from cluster.causes.gossip.rendering import format_duration
from cluster.causes.trace import RunTrace
from cluster.causes.turn_queries import take_until_process_start
from cluster.core.raft.ready import ProcessResumed


def conclude_suspicion(trace: RunTrace, chain: Sequence[Claim]) -> str:
    """Return the conclusion of an answer about the failure detector, or "" for any other answer."""
    match chain:
        case [SuspectedBy(), *detail] | [InvariantViolated(), SuspectedBy(), *detail]:
            return conclude_suspicion(trace, detail)
        case [SuspicionStarted() as started, *_]:
            return f"{started.node} suspected {started.subject} because {_explain_silence(trace, started)}"
        case [SuspicionEnded(node=node, subject=subject, silence_us=silence_us), *_]:
            silence = format_duration(silence_us)
            return f"{node} stopped suspecting {subject} because a heartbeat arrived after {silence} of silence"
        case [PhiReading(is_suspected=True) as reading, *_]:
            return f"{reading.node} suspects {reading.subject} because {_explain_silence(trace, reading)}"
        case [PhiReading() as reading, *later]:
            asked_step = max(claim.step for claim in (reading, *later))
            is_paused = trace.process_state(reading.node, asked_step) == "paused"
            reason = _explain_tolerance(trace, reading, is_paused=is_paused)
            return f"{reading.node} does not suspect {reading.subject} because {reason}"
    return ""


def _explain_silence(trace: RunTrace, claim: SuspicionStarted | PhiReading) -> str:
    for since in take_until_process_start(trace.turns_back_from(claim.node, claim.step)):
        if since.step < claim.step and registers_heartbeat(since, claim.subject):
            if fast_clock := describe_fast_clock(trace, since, claim.step, claim.silence_us):
                return fast_clock
            break
    silence = Silence(trace, since, claim.step, is_periodic=True)
    blocker = silence.find_gossip_blocker(claim.subject, claim.node, (claim.subject, claim.node))
    return describe_silence(blocker, claim.subject, format_duration(claim.silence_us))


def _explain_tolerance(trace: RunTrace, reading: PhiReading, *, is_paused: bool) -> str:
    is_suspended = reading.holdoff_remaining_us and reading.silence_us >= reading.limit_us
    if is_suspended and (pauses := _count_pauses(trace, reading)) > 1:
        return f"its own pauses, {pauses} during this silence, keep suspending detection"
    if is_paused:
        return f"{reading.node} is paused"
    has_restarted = reading.phi is None and find_restart(trace, reading.node, reading.step) is not None
    restart = f"{reading.node} restarted, and " if has_restarted else ""
    if reading.grace_us:
        return f"{restart}its startup grace period lasts another {format_duration(reading.grace_us)}"
    if is_suspended:
        return f"its own pause suspends detection for another {format_duration(reading.holdoff_remaining_us)}"
    if reading.silence_us >= reading.limit_us:
        return "it has not checked φ since the silence reached the limit"
    period = "since its startup grace period" if reading.phi is None else "at its last check"
    limit = format_duration(reading.limit_us)
    return f"{restart}the silence {period}, {format_duration(reading.silence_us)}, was below the limit of {limit}"


def _count_pauses(trace: RunTrace, reading: PhiReading) -> int:
    """Count the observer's pauses since the subject's last heartbeat."""
    pauses = 0
    for turn in take_until_process_start(trace.turns_back_from(reading.node, reading.step)):
        if registers_heartbeat(turn, reading.subject):
            break
        if isinstance(turn.input, ProcessResumed):
            pauses += 1
    return pauses
