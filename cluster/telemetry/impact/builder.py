"""Adds each interval's harm to its faults, and keeps what the rest of the view forgets about old faults."""

from collections import Counter

from msgspec.structs import replace

from cluster.core.types import MS, SECOND, Micros
from cluster.telemetry.event_types.service_report import ServiceReport
from cluster.telemetry.event_types.traffic import PHASE_RUNNING
from cluster.telemetry.events import FaultBegan, SuspicionChanged
from cluster.telemetry.impact.meter import measure, take_reading, with_totals
from cluster.telemetry.impact.model import Episode, Harm, Impact, Interval, Level, Reading, Source, Tally
from cluster.telemetry.reducers.bounded import keep_newest
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.run_story.causes import AFTERMATH_US
from cluster.telemetry.run_story.model import ALONE, Entry, Story, list_effects
from cluster.telemetry.view import FAULTS_MAX, PAST_FAULTS_MAX, SAMPLE_INTERVAL_US, ClusterView, PastFault

INTERVALS_MAX = 1_800  # a quarter of an hour
OLDER_FAULTS_MAX = 400
PARTNERS_MAX = 8
_TALLIES_MAX = FAULTS_MAX + PAST_FAULTS_MAX + OLDER_FAULTS_MAX
_INTERVAL_MIN_US: Micros = SAMPLE_INTERVAL_US // 2  # a shorter one has no meaningful rate
_WAITING_MAX = 10  # a gap is decided within three seconds, unless the reports of the clients have stopped
_LEAD_US: Micros = 100 * MS  # a gap starts with the request that a fault holds up, which was sent before the fault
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
    """Add the interval that ends at `at_us`, unless it is too short, and measure those that need wait no longer."""
    impact = view.impact
    last = impact.newest_reading
    length_us = lab_duration_us(view, last.at_us, at_us)
    report = view.ops.service if view.ops else None
    is_final = report is not None and report.is_final
    if view.frozen or (length_us < _INTERVAL_MIN_US and not is_final):
        return view
    reading = take_reading(view, at_us)
    has_stopped = reading.source is Source.APPLICATION and view.traffic.phase != PHASE_RUNNING
    if not last.at_us or reading.source is not last.source or has_stopped:
        return replace(view, impact=replace(impact, meter=replace(impact.meter, reading=reading), waiting=()))

    rate = max(0, reading.ok - last.ok) * SECOND / max(length_us, _INTERVAL_MIN_US)
    intervals = (*impact.intervals, Interval(last.at_us, at_us, rate, Level.HEALTHY))[-INTERVALS_MAX:]
    view = replace(view, impact=replace(impact, intervals=intervals, waiting=(*impact.waiting, reading)))
    if report is None or reading.source is not Source.WORKLOAD:
        return _with_harm(view, reading)
    view = _with_reported_harm(view, report, at_us)
    is_unserved = not rate and reading.pending > 0
    is_undecided = bool(view.impact.waiting) and (is_unserved or report.is_down or bool(report.likely_outages))
    return replace(view, impact=replace(view.impact, is_undecided=is_undecided))


def _with_reported_harm(view: ClusterView, report: ServiceReport, at_us: Micros) -> ClusterView:
    """Measure the waiting intervals that the report covers."""
    # An outage that is over is shown in full at once, as EVENTS shows it.
    is_new = report.outage_us > (view.impact.meter.reading.outage_us or 0)
    has_recovered = is_new and not report.is_down and not report.likely_outages
    for reading in view.impact.waiting:
        until_us = report.now_us - lab_duration_us(view, reading.at_us, at_us)
        is_overdue = len(view.impact.waiting) > _WAITING_MAX
        if until_us > report.decided_us and not (has_recovered or is_overdue):
            break
        view = _with_harm(view, with_totals(reading, view.impact.meter.reading, report, until_us))
    return view


def _with_harm(view: ClusterView, reading: Reading) -> ClusterView:
    """Measure the oldest waiting interval, which ends with `reading`."""
    impact = view.impact
    position = len(impact.intervals) - len(impact.waiting)
    interval = impact.intervals[position]
    length_us = lab_duration_us(view, interval.began_us, interval.ended_us)
    present = _list_faults(view, interval.began_us, interval.ended_us)
    faults = _add_recent_faults(view, present, interval)
    meter, harm = measure(impact.meter, reading, length_us, has_faults=bool(faults))
    earlier = impact.intervals[:position]
    is_after_outage = bool(earlier) and earlier[-1].level is Level.OUTAGE
    is_outage_start = 0 < harm.outage_us < _LEAD_US and not is_after_outage  # no whole outage is this short
    if is_outage_start or (not faults and (harm.outage_us or harm.slow_us)):
        faults = tuple(sorted({*faults, *_list_faults(view, interval.ended_us, interval.ended_us + _LEAD_US)}))

    interval = replace(interval, level=classify_harm(harm))
    if harm.cost_us and faults:
        impact = _add_to_episode(impact, interval, harm, faults, is_after_outage=is_after_outage)
        impact = _add_to_tallies(impact, harm, faults)
    elif interval.rate and present:
        impact = _add_healthy_time(impact, length_us, present)
    intervals = (*earlier, interval, *impact.intervals[position + 1 :])
    return replace(view, impact=replace(impact, meter=meter, intervals=intervals, waiting=impact.waiting[1:]))


def classify_harm(harm: Harm) -> Level:
    if harm.outage_us:
        return Level.OUTAGE
    return Level.DEGRADED if harm.cost_us else Level.HEALTHY


def _list_faults(view: ClusterView, since_us: Micros, until_us: Micros) -> set[int]:
    faults = [active.fault for active in view.faults.values()]
    for past in reversed(view.past_faults):
        if past.ended_us < since_us:
            break
        faults.append(past.fault)
    return {fault.id for fault in faults if fault.at_us <= until_us and not is_schedule(fault)}


def _add_recent_faults(view: ClusterView, present: set[int], interval: Interval) -> tuple[int, ...]:
    """Return the faults that could explain harm in an interval: the `present` ones, and some that have ended."""
    latest = view.impact.latest
    began_us = interval.began_us
    recent = _list_faults(view, began_us - AFTERMATH_US, interval.ended_us)
    # A request can fail up to an interval late, so a short fault can be over by then.
    just_ended = _list_faults(view, began_us - SAMPLE_INTERVAL_US, interval.ended_us)
    if latest.ended_us != began_us:
        faults = just_ended or recent
    elif present or view.impact.meter.was_serving:
        # A fault that came and went in the middle of an episode does not explain the rest of it.
        faults = just_ended | recent.intersection(list_main_faults(latest))
    else:  # the service has not come back since these faults
        faults = set(latest.last_faults)
    return tuple(sorted(faults))


def _add_to_episode(
    impact: Impact, interval: Interval, harm: Harm, faults: tuple[int, ...], *, is_after_outage: bool
) -> Impact:
    episode = impact.latest
    follows_outage = episode.ended_us == interval.began_us and is_after_outage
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


def with_unexplained_suspicion(view: ClusterView, event: SuspicionChanged) -> ClusterView:
    """Count a suspicion for every active fault, if the story has put it under none of them."""
    if view.story.suspicion_causes.get(event.node, {}).get(event.subject) != ALONE:
        return view
    changed = {}
    for fault_id in sorted(_list_faults(view, event.at_us, event.at_us)):
        tally = view.impact.tallies.get(fault_id, Tally())
        first_us = min(tally.unexplained_us or event.at_us, event.at_us)
        changed[fault_id] = replace(tally, unexplained_count=tally.unexplained_count + 1, unexplained_us=first_us)
    return replace(view, impact=_with_tallies(view.impact, changed)) if changed else view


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
