"""Describes faults and their harm."""

from collections.abc import Sequence

from cluster.core.types import MS
from cluster.telemetry.impact.builder import PARTNERS_MAX, is_schedule
from cluster.telemetry.impact.model import SLOWNESS_DISCOUNT, ZONE_DISCOUNT, Harm, Source, Tally
from cluster.telemetry.reducers.freeze import lab_age_us
from cluster.telemetry.run_story.causes import AFTERMATH_US
from cluster.telemetry.run_story.model import ActionKind, EffectKind, Entry, has_effect
from cluster.telemetry.view import ClusterView
from cluster.text.phrases import join_words
from tui.modes.lab.panes.fault_selection import Fault
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.drawing.spans import count, duration

_REPORT_DELAY_US = 1_500 * MS  # clients can take this long to report harm
# The most important first.
_EFFECT_SUMMARIES = {
    EffectKind.EXITED: "a node exited",
    EffectKind.QUORUM_LOST: "quorum lost",
    EffectKind.ELECTED: "new leader",
    EffectKind.MARKED_FAILED: "marked failed",
    EffectKind.SUSPECTED: "suspected",
}


def list_numbers(fault_ids: Sequence[int], conjunction: str = "and") -> str:
    numbers = [f"#{fault_id}" for fault_id in fault_ids]
    if len(numbers) > PARTNERS_MAX // 2:  # the list may be incomplete, so give no count
        numbers[PARTNERS_MAX // 2 - 1 :] = ["others"]
    return join_words(numbers, conjunction)


def list_entries(view: ClusterView, fault: Fault) -> list[Entry]:
    """Return the story's entries of the fault and of its repair."""
    evicted = view.impact.tallies.get(fault.id, Tally()).entries
    return [*evicted, *(entry for entry in view.story.entries if fault.id in entry.faults)]


def is_too_new(view: ClusterView, fault: Fault) -> bool:
    """Return whether it is too early to call a fault harmless."""
    if view.closed:
        return False
    is_recent = fault.end is None or lab_age_us(view, fault.end.ended_us) < AFTERMATH_US
    if is_recent and view.impact.is_undecided:
        return True
    return lab_age_us(view, fault.start.at_us) < _REPORT_DELAY_US


def summarize_harm(harm: Harm) -> Label:
    """Name the largest part of the harm."""
    # The requests of an unserved zone fail, and the clients that remain may wait longer, but both matter less.
    if harm.zone_cost_us > max(harm.outage_us, harm.delay_cost_us):
        zone = max(harm.unserved_us, key=harm.unserved_us.__getitem__)
        time = duration(harm.unserved_us[zone])
        return Label((f"{zone} unserved for {time}", f"{zone} unserved", f"{time} unserved"), "bad")
    if harm.outage_us >= max(harm.failing_us, harm.delay_cost_us):
        return Label((f"{duration(harm.outage_us)} outage",), "bad")
    if harm.failing_us >= harm.delay_cost_us:
        return Label((f"{count(harm.failed, 'request')} failed", count(harm.failed, "error")), "warn")
    if _is_mostly_mild(harm):
        return Label((f"slower for {duration(harm.slower_us)}", "slower"), "warn")
    return Label((f"slow for {duration(harm.slow_us)}", "slow"), "warn")


def _is_mostly_mild(harm: Harm) -> bool:
    """Return whether the slow periods miss most of the delay. They never match it, as it counts whole intervals."""
    return 2 * harm.slow_us < harm.slower_us


def describe_harm(view: ClusterView, harm: Harm) -> str:
    """Describe every part of the harm, the largest first."""
    meter = view.impact.meter
    parts = []
    if harm.outage_us:
        outage = f"no request succeeded for a total of {duration(harm.outage_us)}"
        if meter.reading.source is Source.COMMITS:
            outage = f"nothing was committed for a total of {duration(harm.outage_us)} (sampled twice a second)"
        parts.append((harm.outage_us, outage))
    for zone, unserved_us in harm.unserved_us.items():
        parts.append((unserved_us // ZONE_DISCOUNT, f"no request from {zone} succeeded for {duration(unserved_us)}"))
    if harm.failed:
        # Most of them failed in a zone without service, if there was one, so that zone comes first.
        cost_us = 0 if harm.unserved_us else harm.failing_us
        parts.append((cost_us, f"{count(harm.failed, 'request')} failed"))
    median = f" (median up to {duration(harm.latency_us)})" if harm.latency_us else ""
    if _is_mostly_mild(harm):
        parts.append((harm.delay_cost_us, f"responses were slower than usual for {duration(harm.slower_us)}{median}"))
        if harm.slow_us:
            parts.append((harm.slow_us // SLOWNESS_DISCOUNT, f"they were slow for {duration(harm.slow_us)} of it"))
    elif harm.slow_us:
        parts.append((harm.delay_cost_us, f"responses were slow for {duration(harm.slow_us)}{median}"))
    return "; ".join(text for _, text in sorted(parts, reverse=True))


def summarize_outcome(view: ClusterView, fault: Fault) -> Label:
    """Say in a few words what followed a fault."""
    if is_schedule(fault.start):
        return Label(("repeats its command", "repeats"), "dim")
    tally = view.impact.tallies.get(fault.id, Tally())
    if not tally.total.cost_us:
        return _summarize_harmless(view, fault, tally)
    # An outage during which another fault begins or ends is still one outage, so the figure is the total.
    summary = summarize_harm(tally.total)
    if tally.alone.cost_us >= tally.shared.cost_us:
        return summary
    partners = list_numbers(tally.partners)
    # A long and mild fault would otherwise show the sum of all the outages that occur during it.
    if tally.healthy_us >= _REPORT_DELAY_US:
        if tally.alone.cost_us:
            return Label((f"harm mostly with {partners}", "harm mostly in overlaps"), "warn")
        return Label((f"no harm without {partners}", "no harm by itself"), "warn")
    wordings = [f"{summary.wordings[0]}, overlaps {partners}", *(f"{each} (overlap)" for each in summary.wordings)]
    return Label(tuple(wordings), summary.style)


def describe_overlap(tally: Tally) -> str:
    """Say how much of a fault's harm is also listed under other faults."""
    share = "all"
    if tally.alone.cost_us:
        share = "most" if tally.shared.cost_us > tally.alone.cost_us else "part"
    return f"{share} of this harm coincided with {list_numbers(tally.partners, 'or')}"


def _summarize_harmless(view: ClusterView, fault: Fault, tally: Tally) -> Label:
    if is_too_new(view, fault):
        return Label(("measuring…",), "dim")
    if not tally.healthy_us:
        text, style = "not measured", "dim"
    elif view.impact.meter.reading.source is Source.WORKLOAD:
        text, style = "no outage", "good"
    else:
        text, style = "no outage seen", "dim"
    entries = [entry for entry in list_entries(view, fault) if entry.kind is ActionKind.FAULT]
    for kind, effect in _EFFECT_SUMMARIES.items():
        if any(has_effect(entry, kind) for entry in entries):
            return Label((f"{effect}, {text}", effect), style)
    return Label((text,), style)
