"""Renders claims about the failure detector as English text.

Importing this module registers its renderers with `answers.rendering`.
"""

from collections.abc import Sequence

from cluster.core.detect.phi import PHI_TENTHS_MAX
from cluster.debugger.answers.rendering import render
from cluster.debugger.detector import claims
from cluster.debugger.gossip.rendering import format_nodes, format_source
from cluster.text.durations import format_duration, format_precise_duration
from cluster.text.phrases import format_count


def format_phi(phi: float | None) -> str:
    """Format φ, with a `+` at the highest value that nodes report, or as `-` before the first heartbeat."""
    if phi is None:
        return "-"
    return f"{phi:.1f}+" if round(phi * 10) >= PHI_TENTHS_MAX else f"{phi:.1f}"


@render.register
def _render_suspicion_started(claim: claims.SuspicionStarted) -> str:
    return f"{claim.node} suspects {claim.subject} after {format_duration(claim.silence_us)} without a heartbeat"


@render.register
def _render_suspicion_ended(claim: claims.SuspicionEnded) -> str:
    silence = format_duration(claim.silence_us)
    return f"{claim.node} stops suspecting {claim.subject}: a heartbeat arrives after a silence of {silence}"


@render.register
def _render_phi_reading(claim: claims.PhiReading) -> str:
    silence = format_precise_duration(claim.silence_us)
    limit = format_precise_duration(claim.limit_us)
    if claim.grace_us:
        level = "no heartbeat yet"
    elif claim.phi is None:
        level = f"no heartbeat yet after {silence} (limit {limit})"
    elif claim.detector == "timeout":
        level = f"silent for {silence} (timeout {limit})"
    else:
        threshold = f"the {claim.detector} detector reaches its threshold of {claim.threshold:g} after {limit}"
        level = f"φ is {format_phi(claim.phi)} after a silence of {silence}; {threshold}"
    if claim.is_suspected:
        return f"{claim.node}'s assessment of {claim.subject}: {level}"
    text = f"{claim.node} does not suspect {claim.subject}: {level}"
    if claim.grace_us:
        return f"{text}; the startup grace period lasts another {format_duration(claim.grace_us)}"
    if claim.holdoff_remaining_us:
        return (
            f"{text}; {claim.node} was paused, "
            f"so it suspends detection for another {format_duration(claim.holdoff_remaining_us)}"
        )
    return text


@render.register
def _render_arrival_statistics(claim: claims.ArrivalStatistics) -> str:
    deviation = format_precise_duration(claim.std_us)
    if claim.effective_std_us != claim.std_us:
        deviation += f" (raised to the minimum, {format_precise_duration(claim.effective_std_us)})"
    mean = format_precise_duration(claim.mean_us)
    window = f"mean {mean}, deviation {deviation}, {format_count(claim.samples, 'sample')}"
    pause = f"acceptable pause {format_precise_duration(claim.acceptable_pause_us)}"
    return f"{claim.subject}'s heartbeat intervals at {claim.node}: {window}; {pause}"


@render.register
def _render_stale_heartbeat_counted(claim: claims.StaleHeartbeatCounted) -> str:
    source = format_source(claim.sender, claim.message_id)
    return f"{claim.node} treats {claim.subject}'s heartbeat ({source}) as new, although its counter did not increase"


@render.register
def _render_suspected_by(claim: claims.SuspectedBy) -> str:
    parts = [f"{claim.subject} is suspected by {format_nodes(claim.observers) or 'no node'}"]
    if claim.unknown and not claim.observers:
        parts[0] = f"none of the traced nodes suspects {claim.subject}"
    if claim.earlier:
        parts.append(f"previously suspected by {format_nodes(claim.earlier)}")
    if claim.unknown:
        parts.append(f"the detector state of {format_nodes(claim.unknown)} is unknown")
    return "; ".join(parts)


@render.register
def _render_suspects(claim: claims.Suspects) -> str:
    return f"{claim.node} suspects {format_nodes(claim.subjects)}"


def format_phi_table(rows: Sequence[tuple[claims.PhiReading, claims.ArrivalStatistics]]) -> list[str]:
    """Return the lines of `show NODE phi`: the settings, then one line for each monitored node."""
    first, first_window = rows[0]
    pause = format_precise_duration(first_window.acceptable_pause_us)
    lines = [
        f"detector {first.detector}, threshold {first.threshold:g}, acceptable pause {pause}; as of step {first.step}",
        f"{'node':<5}{'φ':>6}{'silence':>9}{'limit':>9}{'mean':>9}{'deviation':>11}{'samples':>9}  status",
    ]
    for reading, window in rows:
        silence, limit, mean, deviation = map(
            format_precise_duration, (reading.silence_us, reading.limit_us, window.mean_us, window.std_us)
        )
        figures = f"{format_phi(reading.phi):>6}{silence:>9}{limit:>9}{mean:>9}{deviation:>11}{window.samples:>9}"
        status = "no heartbeat yet" if reading.phi is None else "up"
        if reading.holdoff_remaining_us and reading.silence_us >= reading.limit_us:
            status = "detection suspended"
        lines.append(f"{reading.subject:<5}{figures}  {'suspected' if reading.is_suspected else status}")
    return lines
