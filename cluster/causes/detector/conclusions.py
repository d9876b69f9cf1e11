"""Concludes why a node is, was or is not suspected."""

from __future__ import annotations

from collections.abc import Sequence

from cluster.causes.blockers import Silence, describe_fast_clock, describe_silence
from cluster.causes.claims import Claim
from cluster.causes.detector.claims import PhiReading, SuspectedBy, SuspicionEnded, SuspicionStarted
from cluster.causes.detector.suspicions import registers_heartbeat
from cluster.causes.gossip.rendering import format_duration
from cluster.causes.trace import RunTrace
from cluster.causes.turn_queries import take_until_process_start


def conclude_suspicion(trace: RunTrace, chain: Sequence[Claim]) -> str:
    """Return the conclusion of an answer about the failure detector, or "" for any other answer."""
    match chain:
        case [SuspectedBy(), *detail]:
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
            reason = f"{reading.node} is paused" if is_paused else _explain_tolerance(reading)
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


def _explain_tolerance(reading: PhiReading) -> str:
    if reading.silence_us < reading.limit_us:
        limit = format_duration(reading.limit_us)
        return f"the silence at its last check, {format_duration(reading.silence_us)}, was below the limit of {limit}"
    if reading.grace_us:
        return f"its startup grace period lasts another {format_duration(reading.grace_us)}"
    if reading.holdoff_remaining_us:
        return f"its own pause suspends detection for another {format_duration(reading.holdoff_remaining_us)}"
    return "it has not checked φ since the silence reached the limit"
