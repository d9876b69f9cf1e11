"""Explains the Phi screen's picture: who is suspected, whether rightly, and what the other detector does."""

from __future__ import annotations

from cluster.core.types import MS, Micros
from cluster.faults.plan import LinkFault
from cluster.telemetry.heartbeat_reports import NO_HEARTBEAT
from cluster.telemetry.view import ClusterView, SuspicionCause
from tui.modes.lab.panes.detector.pair import NodePair
from tui.modes.lab.panes.detector.reading import (
    Reading,
    choose_phi_detector,
    find_outage_cause,
    is_suspended,
    list_disturbances,
)
from tui.widgets.drawing.spans import duration, join_names


def explain_reading(view: ClusterView, reading: Reading) -> tuple[str, str]:
    """Return the text and its style."""
    if obstacle := explain_obstacle(view, reading):
        return obstacle, "warn"
    if reading.cause is not SuspicionCause.FALSE:
        remark = _explain_delay(reading) if reading.is_delayed else _compare(reading)
        return f"{_explain_outage(view, reading)} {remark}", "warn"
    observer, peer = reading.pair
    sample = reading.sample
    end_us = reading.ended_us or sample.lab_us
    faults = name_disturbances(view, reading.pair, end_us - reading.silence_us, end_us)
    if reading.suspected_after_us:
        gap = f"{observer} measured {duration(reading.silence_us)} of silence{faults}"
        outcome = "False alarm" if reading.is_suspected else "No alarm"
        return f"{outcome}: {peer} is running, but {gap}. {_compare(reading)}", "warn"
    if link := _find_bypassed_link(view, reading.pair):
        blocked = f"The link from {link.source} to {link.target} is blocked"
        return f"{blocked}, but other nodes relay the heartbeats, so the two still reach each other.", "text"
    usual = f"{observer} gets a heartbeat of {peer} about every {duration(sample.mean_us)}{faults}"
    limit = duration(sample.limit_us())
    if sample.tuning.detector == "timeout":
        return f"{usual}. The timeout allows {limit} of silence, and learns nothing.", "text"
    return f"{usual}. From such gaps, φ has learned to allow {limit} of silence.", "text"


def explain_obstacle(view: ClusterView, reading: Reading) -> str:
    """Explain why the observer does not simply compare the silence with its limit, or return ""."""
    observer, peer = reading.pair
    sample = reading.sample
    process = view.nodes[observer].process
    if is_suspended(view, reading.pair, sample):
        return (
            f"{peer} is silent beyond the limit, but {observer}'s own pauses suspend detection: "
            f"after each one, {observer} waits for late heartbeats before it suspects any node."
        )
    if process == "paused":
        return f"{observer} is paused itself, which suspends its detection until shortly after it resumes."
    if process != "up":
        return f"{observer} is {process}, so it monitors no node. These values are from its last report."
    if reading.silence_us == NO_HEARTBEAT:
        unheard = f"{observer} has had no heartbeat of {peer} yet"
        if sample.epoch > 1:
            unheard = f"{observer} has had no heartbeat of {peer} since its own restart"
        if sample.alive:
            return f"{unheard}. It counts no silence until its startup grace period is over."
        return f"{unheard}. Its startup grace period is over, so it suspects {peer}."
    # Less than a gossip round may be an error of rounding.
    if not sample.alive and reading.silence_us + sample.tuning.interval_us < sample.limit_us():
        return f"{observer} suspected {peer} under the earlier settings, and only a heartbeat ends a suspicion."
    return ""


def name_disturbances(view: ClusterView, pair: NodePair, start_us: Micros, end_us: Micros) -> str:
    """Return text such as " under loss all 70%", or "". Of several faults, none is singled out."""
    commands = [each.command for each in list_disturbances(view, pair, start_us, end_us)]
    if len(commands) > 1:
        commands = sorted({command.split()[0] for command in commands})
    return f" under {join_names(commands)}" if commands else ""


def _explain_outage(view: ClusterView, reading: Reading) -> str:
    observer, peer = reading.pair
    if reading.ended_us or find_outage_cause(view, reading.pair) is None:
        state = "down" if reading.cause is SuspicionCause.CRASHED else reading.cause
        outage = f"{peer} was {state}, and silent for {duration(reading.silence_us)}."
        if not reading.is_suspected:
            return f"{outage} {observer} kept trusting it."
        if reading.ended_us:
            return f"{outage} {observer} suspected it until its next heartbeat."
        return f"{outage} {observer} suspects it until its next heartbeat."
    if reading.cause is SuspicionCause.CRASHED:
        outage = f"{peer} has crashed"
        suspicion = f"so {observer} is right to suspect it"
    elif reading.cause is SuspicionCause.PAUSED:
        outage = f"{peer} is only paused"
        suspicion = f"but {observer} suspects it: silence cannot tell a pause from a crash"
    elif _is_one_way(view, reading.pair):
        outage = f"{peer} runs behind a one-way partition"
        suspicion = f"and gossip needs both directions, so {observer} suspects it"
    else:
        outage = f"{peer} is running but unreachable"
        suspicion = f"so {observer} suspects it: a partition looks like a crash"
    if reading.is_suspected:
        return f"{outage}, {suspicion}."
    return f"{outage}. {observer} trusts it until the silence reaches {duration(reading.sample.limit_us())}."


def _explain_delay(reading: Reading) -> str:
    sample = reading.sample
    delay_ms = reading.suspected_after_us[sample.tuning.detector] // MS - sample.limit_us() // MS
    return f"{reading.pair.observer}'s own pause delayed the suspicion by {duration(delay_ms * MS)}."


def _is_one_way(view: ClusterView, pair: NodePair) -> bool:
    sources = {link.source for link in view.plan.links if link.cut and link.source in pair and link.target in pair}
    return len(sources) == 1


def _find_bypassed_link(view: ClusterView, pair: NodePair) -> LinkFault | None:
    """Return the blocked link of a connected pair, or else any blocked link if all nodes are running and connected."""
    blocked = [link for link in view.plan.links if link.cut]
    for link in blocked:
        if link.source in pair and link.target in pair:
            return link
    is_separated = bool(view.connectivity and view.connectivity[-1].separated)
    if not blocked or is_separated or any(node.process != "up" for node in view.nodes.values()):
        return None
    return blocked[0]


def _compare(reading: Reading) -> str:
    """Say what the detector that is not active makes of the same silence."""
    sample = reading.sample
    other = "timeout"
    name = f"A {duration(sample.tuning.timeout_us)} timeout"
    if sample.tuning.detector == "timeout":
        other = choose_phi_detector(sample.tuning)
        name = "φ"
    is_harmless = reading.cause in (SuspicionCause.FALSE, SuspicionCause.PAUSED)
    if other not in reading.suspected_after_us:
        if not reading.ended_us:
            return f"{name} would still be waiting."
        verb = "tolerated" if is_harmless else "missed"
        return f"{name} would have {verb} it." if reading.is_suspected else f"{name} would have {verb} it too."
    if not reading.is_suspected:
        return f"{name} would have suspected it."
    if is_harmless:
        return f"{name} would be wrong too."
    lag_ms = reading.suspected_after_us[other] // MS - reading.suspected_after_us[sample.tuning.detector] // MS
    return f"{name} would have noticed {duration(abs(lag_ms) * MS)} {'later' if lag_ms > 0 else 'sooner'}."
