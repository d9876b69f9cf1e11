"""Explains the Phi screen's picture: who is suspected, whether rightly, and what the other detector does."""

from typing import NamedTuple

from cluster.core.types import MS
from cluster.faults.plan import LinkFault
from cluster.telemetry.queries.ground_truth import find_present_truth
from cluster.telemetry.queries.outages import process_outages
from cluster.telemetry.queries.reachability import list_blocked_links
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.heartbeat_reports import NO_HEARTBEAT
from cluster.telemetry.view import ClusterView, SuspicionCause
from cluster.text.durations import format_precise_duration, round_to_ms
from tui.modes.lab.panes.detector.pair import NodePair
from tui.modes.lab.panes.detector.reading import (
    Disturbance,
    Reading,
    choose_phi_detector,
    describe_age,
    describe_length,
    is_suspended,
    list_disturbances,
)
from tui.widgets.drawing.spans import duration, join_names

_STATE_BY_CAUSE = {
    SuspicionCause.CRASHED: "down",
    SuspicionCause.PARTITIONED: "unreachable",
    SuspicionCause.PAUSED: "paused",
}


class Explanation(NamedTuple):
    """The sentences, of which the later ones can be left out for lack of room, and their style."""

    sentences: tuple[str, ...]
    style: str


def explain_reading(view: ClusterView, reading: Reading) -> Explanation:
    if obstacle := explain_obstacle(view, reading):
        return Explanation((obstacle,), "warn")
    if reading.causes:
        return Explanation((_explain_outage(view, reading), *_list_remarks(view, reading)), "warn")
    if reading.suspected_after_us:
        return Explanation((_explain_false_alarm(view, reading), *_list_remarks(view, reading)), "warn")
    return Explanation((_explain_ordinary_gap(view, reading),), "text")


def has_active_cause(view: ClusterView, reading: Reading) -> bool:
    """Return whether healing would change what the explanation describes."""
    if find_present_truth(view, *reading.pair).outages or view.nodes[reading.pair.observer].process != "up":
        return True
    if reading.causes:  # the outage has ended, and the sentence names no other fault
        return False
    if reading.is_ordinary and _find_bypassed_link(view, reading.pair):
        return True
    return any(each.is_active for each in _list_disturbances_of(view, reading))


def name_states(reading: Reading) -> str:
    """Return the peer's real state in the silence, such as `running` or `unreachable and paused`."""
    return join_names([_STATE_BY_CAUSE[cause] for cause in reading.causes]) or "running"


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


def name_disturbances(view: ClusterView, reading: Reading) -> str:
    """Return text such as " under loss all 70%", or "". Of several faults, none is singled out."""
    disturbances = _list_disturbances_of(view, reading)
    if not disturbances:
        return ""
    commands = [each.command for each in disturbances]
    if len(commands) > 1:
        commands = sorted({command.split()[0] for command in commands})
    if any(each.is_active for each in disturbances):
        return f" under {join_names(commands)}"
    return f" under {join_names(commands)}, now ended"


def explain_uncounted_time(view: ClusterView, reading: Reading) -> str:
    """Say how much of the silence the observer leaves out, and why."""
    observer = reading.pair.observer
    start_us = reading.find_start_us(view)
    pauses = [outage for outage in process_outages(view, observer) if outage.kind == "paused"]
    if pauses and lab_us(view, pauses[-1].ended_us or view.now_us) > start_us:
        reason = "it was paused itself"
    elif lab_us(view, view.tunings[-1].since_us) > start_us:
        reason = "the gossip interval has changed"
    elif view.story.places_changed_us and lab_us(view, view.story.places_changed_us) > start_us:
        reason = "the settings have changed"
    else:
        reason = "the host stalled it"
    verb = "did" if reading.ended_us else "does"
    uncounted = duration(reading.uncounted_us)
    return f"Of the {duration(reading.length_us)} of silence, {observer} {verb} not count {uncounted}: {reason}."


def _list_disturbances_of(view: ClusterView, reading: Reading) -> list[Disturbance]:
    return list_disturbances(view, reading.pair, reading.find_start_us(view), reading.end_us)


def _explain_ordinary_gap(view: ClusterView, reading: Reading) -> str:
    observer, peer = reading.pair
    sample = reading.sample
    if link := _find_bypassed_link(view, reading.pair):
        blocked = f"The link from {link.source} to {link.target} is blocked"
        return f"{blocked}, but other nodes relay the heartbeats, so the two still reach each other."
    faults = name_disturbances(view, reading)
    usual = f"{observer} gets a heartbeat of {peer} about every {duration(sample.mean_us)}{faults}"
    limit = format_precise_duration(sample.limit_us())
    if sample.tuning.detector == "timeout":
        return f"{usual}. The timeout allows {limit} of silence, and learns nothing."
    return f"{usual}. From such gaps, φ has learned to allow {limit} of silence."


def _explain_false_alarm(view: ClusterView, reading: Reading) -> str:
    observer, peer = reading.pair
    outcome = "False alarm" if reading.is_suspected else "No alarm"
    gap = f"{observer} measured {duration(reading.silence_us)} of silence{name_disturbances(view, reading)}"
    if reading.ended_us:
        return f"{outcome} {describe_age(view, reading)}: {peer} was running, but {gap}."
    return f"{outcome}: {peer} is running, but {gap}."


def _explain_outage(view: ClusterView, reading: Reading) -> str:
    observer, peer = reading.pair
    if reading.ended_us or not find_present_truth(view, observer, peer).outages:
        return _explain_past_outage(view, reading)
    rightly = f"so {observer} is right to suspect it"
    if reading.cause is SuspicionCause.CRASHED:
        outage = f"{peer} has crashed"
        suspicion = rightly
    elif reading.cause is SuspicionCause.PAUSED:
        outage = f"{peer} is only paused"
        suspicion = f"but {observer} suspects it: silence cannot tell a pause from a crash"
    elif SuspicionCause.PAUSED in reading.causes:
        outage = f"{peer} is unreachable, and also paused"
        suspicion = rightly
    elif _is_one_way(view, reading.pair):
        outage = f"{peer} runs behind a one-way partition"
        suspicion = f"and gossip needs both directions, {rightly}"
    else:
        outage = f"{peer} is running but unreachable"
        suspicion = rightly
    if reading.is_suspected:
        return f"{outage}, {suspicion}."
    limit = format_precise_duration(reading.sample.limit_us())
    return f"{outage}. {observer} trusts it until the silence reaches {limit}."


def _explain_past_outage(view: ClusterView, reading: Reading) -> str:
    observer, peer = reading.pair
    outage = f"{peer} was {name_states(reading)}, and silent for {describe_length(view, reading)}."
    if not reading.is_suspected:
        return f"{outage} {observer} kept trusting it."
    verb = "suspected" if reading.ended_us else "suspects"
    return f"{outage} {observer} {verb} it until its next heartbeat."


def _list_remarks(view: ClusterView, reading: Reading) -> list[str]:
    """Return what else a reader needs in order to make sense of the picture's figures, the most important first."""
    remarks = [explain_uncounted_time(view, reading)] if reading.has_uncounted_part else []
    if reading.is_delayed:  # the other detector would have waited too, so their limits say nothing
        return [*remarks, f"After a pause, {reading.pair.observer} waits for late heartbeats."]
    return [*remarks, _compare(reading)]


def _is_one_way(view: ClusterView, pair: NodePair) -> bool:
    sources = {link.source for link in list_blocked_links(view) if {link.source, link.target} == {*pair}}
    return len(sources) == 1


def _find_bypassed_link(view: ClusterView, pair: NodePair) -> LinkFault | None:
    """Return the blocked link of a connected pair, or else any blocked link if all nodes are running and connected."""
    blocked = list_blocked_links(view)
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
    name = f"A {format_precise_duration(sample.tuning.timeout_us)} timeout"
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
        return f"{name} would {'have been' if reading.ended_us else 'be'} wrong too."
    after_us = reading.suspected_after_us
    lag_ms = round_to_ms(after_us[other]) - round_to_ms(after_us[sample.tuning.detector])
    return f"{name} would have noticed {duration(abs(lag_ms) * MS)} {'later' if lag_ms > 0 else 'sooner'}."
