"""Adds each interval's harm to its faults, and keeps what the rest of the view forgets about old faults."""

from __future__ import annotations

from collections import Counter

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros
from cluster.telemetry.bounded import keep_newest
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.freeze import lab_duration_us
from cluster.telemetry.impact.meter import measure, take_reading
from cluster.telemetry.impact.model import Episode, Harm, Impact, Interval, Level, Source, Tally
from cluster.telemetry.run_story.model import Entry, Story, list_effects
from cluster.telemetry.traffic import PHASE_RUNNING
from cluster.telemetry.view import FAULTS_MAX, PAST_FAULTS_MAX, SAMPLE_INTERVAL_US, ClusterView, PastFault

INTERVALS_MAX = 1_800  # a quarter of an hour
OLDER_FAULTS_MAX = 400
PARTNERS_MAX = 8
_TALLIES_MAX = FAULTS_MAX + PAST_FAULTS_MAX + OLDER_FAULTS_MAX
# Requests that a fault has held up can time out after its end, and a node that returns can cause an election.
_AFTERMATH_US: Micros = 3 * SECOND
_MAIN_SHARE_MIN = 0.8  # a fault that misses more of an episode cannot explain it by itself
# A client that attaches receives the whole view in one frame, so an old entry keeps only a few small effects.
_KEPT_EFFECTS_MAX = 6
_KEPT_NAMES_MAX = 12


def is_schedule(fault: FaultBegan) -> bool:
    """Return whether the fault only starts other faults."""
    return fault.kind == "every"


def find_worst(impact: Impact) -> Episode:
    """Return the worst episode, or all that one fault did alone if that is worse."""
    worst = impact.worst
    for fault_id, tally in impact.tallies.items():
        if tally.alone.cost_us > worst.harm.cost_us:
            worst = Episode(harm=tally.alone, costs_us={fault_id: tally.alone.cost_us})
    return worst


def list_main_faults(episode: Episode) -> list[int]:
    """Return the IDs of the faults that were in place for most of an episode."""
    limit_us = _MAIN_SHARE_MIN * max(episode.costs_us.values(), default=0)
    return sorted(fault_id for fault_id, cost_us in episode.costs_us.items() if cost_us >= limit_us)


def with_interval(view: ClusterView, at_us: Micros) -> ClusterView:
    """Measure the interval that ends at `at_us`, unless it is too short to have a meaningful rate."""
    impact = view.impact
    last = impact.meter.reading
    length_us = lab_duration_us(view, last.at_us, at_us)
    if view.frozen or length_us < SAMPLE_INTERVAL_US // 2:
        return view
    reading = take_reading(view, at_us)
    has_stopped = reading.source is Source.APPLICATION and view.traffic.phase != PHASE_RUNNING
    if not last.at_us or reading.source is not last.source or has_stopped:
        return replace(view, impact=replace(impact, meter=replace(impact.meter, reading=reading)))

    present = _list_faults_since(view, last.at_us)
    faults = _add_recent_faults(view, present, last.at_us)
    meter, harm = measure(impact.meter, reading, length_us, has_faults=bool(faults))
    rate = max(0, reading.ok - last.ok) * SECOND / length_us
    interval = Interval(last.at_us, at_us, rate, classify_harm(harm))
    if harm.cost_us and faults:
        impact = _add_to_episode(impact, interval, harm, faults)
        impact = _add_to_tallies(impact, harm, faults)
    elif rate and present:
        impact = _add_healthy_time(impact, length_us, present)
    intervals = (*impact.intervals, interval)[-INTERVALS_MAX:]
    return replace(view, impact=replace(impact, meter=meter, intervals=intervals))


def classify_harm(harm: Harm) -> Level:
    if harm.outage_us:
        return Level.OUTAGE
    return Level.DEGRADED if harm.cost_us else Level.HEALTHY


def _list_faults_since(view: ClusterView, since_us: Micros) -> set[int]:
    faults = [active.fault for active in view.faults.values()]
    for past in reversed(view.past_faults):
        if past.ended_us < since_us:
            break
        faults.append(past.fault)
    return {fault.id for fault in faults if not is_schedule(fault)}


def _add_recent_faults(view: ClusterView, present: set[int], began_us: Micros) -> tuple[int, ...]:
    """Return the faults that could explain harm in an interval: the `present` ones, and some that have ended."""
    latest = view.impact.latest
    recent = _list_faults_since(view, began_us - _AFTERMATH_US)
    # Harm is reported up to an interval late, so a short fault can be over by then.
    just_ended = _list_faults_since(view, began_us - SAMPLE_INTERVAL_US)
    if latest.ended_us != began_us:
        faults = just_ended or recent
    elif present or view.impact.meter.was_serving:
        # A fault that came and went in the middle of an episode does not explain the rest of it.
        faults = just_ended | recent.intersection(list_main_faults(latest))
    else:  # the service has not come back since these faults
        faults = set(latest.last_faults)
    return tuple(sorted(faults))


def _add_to_episode(impact: Impact, interval: Interval, harm: Harm, faults: tuple[int, ...]) -> Impact:
    episode = impact.latest
    follows_outage = episode.ended_us == interval.began_us and impact.intervals[-1].level is Level.OUTAGE
    is_same_outage = follows_outage and interval.level is Level.OUTAGE
    if not is_same_outage and faults != episode.last_faults:
        episode = Episode()
    costs_us = Counter(episode.costs_us)
    for fault_id in faults:
        costs_us[fault_id] += harm.cost_us
    episode = replace(
        episode,
        ended_us=interval.ended_us,
        harm=episode.harm + harm,
        costs_us=dict(costs_us.most_common(PARTNERS_MAX)),
        last_faults=faults,
    )
    worst = max(impact.worst, episode, key=lambda each: each.harm.cost_us)
    return replace(impact, latest=episode, worst=worst)


def _add_to_tallies(impact: Impact, harm: Harm, faults: tuple[int, ...]) -> Impact:
    changed = {}
    for fault_id in faults:
        tally = impact.tallies.get(fault_id, Tally())
        if len(faults) == 1:
            changed[fault_id] = replace(tally, alone=tally.alone + harm)
        else:
            partners = sorted({*tally.partners, *faults} - {fault_id})
            changed[fault_id] = replace(tally, shared=tally.shared + harm, partners=tuple(partners[:PARTNERS_MAX]))
    return _with_tallies(impact, changed)


def _add_healthy_time(impact: Impact, length_us: Micros, faults: set[int]) -> Impact:
    changed = {}
    for fault_id in sorted(faults):
        tally = impact.tallies.get(fault_id, Tally())
        if not tally.total.cost_us:
            changed[fault_id] = replace(tally, healthy_us=tally.healthy_us + length_us)
    return _with_tallies(impact, changed)


def _with_tallies(impact: Impact, changed: dict[int, Tally]) -> Impact:
    return replace(impact, tallies=keep_newest(impact.tallies | changed, _TALLIES_MAX))


# ---- old faults -----------------------------------------------------------------------------------------------------


def with_older_fault(view: ClusterView, past: PastFault) -> ClusterView:
    """Keep a fault that leaves `view.past_faults`. At the limit, forget the oldest that is not among the worst."""
    older = [*view.older_faults, past]
    tallies = dict(view.impact.tallies)
    if len(older) > OLDER_FAULTS_MAX:
        worst = find_worst(view.impact).costs_us
        forgotten = min(older, key=lambda each: each.fault.id in worst)
        older.remove(forgotten)
        tallies.pop(forgotten.fault.id, None)
    return replace(view, older_faults=tuple(older), impact=replace(view.impact, tallies=tallies))


def with_evicted_entries(view: ClusterView, before: Story) -> ClusterView:
    """Keep the entries of faults and repairs that the story has dropped since `before`."""
    remaining = {entry.id for entry in view.story.entries}
    impact = view.impact
    for entry in before.entries:
        if entry.id in remaining or not entry.effects:
            continue
        for fault_id in entry.faults:
            tally = impact.tallies.get(fault_id, Tally())
            entries = (*tally.entries[:1], _shrink(entry))  # the fault and its repair
            impact = _with_tallies(impact, {fault_id: replace(tally, entries=entries)})
    return replace(view, impact=impact)


def _shrink(entry: Entry) -> Entry:
    effects = list_effects(entry)
    small = [effect for effect in effects if len(effect.nodes) + len(effect.subjects) <= _KEPT_NAMES_MAX]
    kept = tuple(small[:_KEPT_EFFECTS_MAX])
    return replace(entry, effects=kept, omitted=entry.omitted + len(effects) - len(kept))
