"""Adds the clients' outages and slow periods to the story, with the figures of the `ServiceReport`."""

from msgspec.structs import replace

from cluster.core.types import Micros
from cluster.telemetry.event_types.service_report import Periods
from cluster.telemetry.event_types.traffic import PHASE_RUNNING
from cluster.telemetry.events import OpsCounted
from cluster.telemetry.queries.zones import is_unserved, list_zone_services
from cluster.telemetry.reducers.freeze import lab_us, machine_us
from cluster.telemetry.run_story import causes
from cluster.telemetry.run_story.model import ALONE, Effect, EffectKind, EntryId, Story
from cluster.telemetry.view import ClusterView


def on_operations(event: OpsCounted, before: ClusterView, view: ClusterView) -> Story:
    if event.service is None:
        return _follow_old_recording(event, before, view)
    story = _follow_zones(_follow_outages(event, view), event, view)
    previous = before.ops.service if before.ops else None
    slow_us = event.service.slow_us - (previous.slow_us if previous else 0)
    if slow_us <= 0 or not (view.impact.meter.baseline.is_fast or view.zones):
        return story
    began_us, ended_us = _locate_newest(event.service.slow_periods, event, view, slow_us)
    cause = _find_continued_cause(event.service.slow_periods, slow_us, story, began_us)
    cause = cause or causes.explain_slowness(view, began_us, ended_us)
    story = replace(story, slow_cause=cause)
    if not cause and not view.faults:  # a busy machine delays a response now and then
        return story
    return _add_effect(story, cause, Effect(EffectKind.RESPONSES_SLOW, began_us, duration_us=slow_us))


def _follow_zones(story: Story, event: OpsCounted, view: ClusterView) -> Story:
    """Report the zones whose clients a partition has cut off, while there is no outage of the whole cluster."""
    for service in list_zone_services(view):
        zone = service.zone
        unserved = dict(story.unserved_causes)
        if is_unserved(view, service):
            if zone in unserved or story.outage_cause is not None:
                continue
            if cause := causes.explain_unserved_zone(view, zone):
                began_us = machine_us(view, lab_us(view, event.at_us) - service.unserved_us)
                story = _add_effect(story, cause, Effect(EffectKind.ZONE_UNSERVED, began_us, text=zone))
                story = replace(story, unserved_causes=unserved | {zone: cause})
        elif zone in unserved and event.rate and service.node:
            cause = unserved.pop(zone)
            repair = next((each.repair for each in story.obstacles if each.cause == cause), ALONE)
            story = story.with_effect(repair or cause, Effect(EffectKind.ZONE_SERVED, event.at_us, text=zone))
            story = replace(story, unserved_causes=unserved)
    return story


def _find_continued_cause(periods: Periods, new_us: Micros, story: Story, began_us: Micros) -> EntryId:
    """Return the cause of a slow period that has only grown, if that is still in place. It then has one figure."""
    has_grown = any(end_us - begin_us > new_us for begin_us, end_us in periods[-1:])
    is_in_place = any(each.cause == story.slow_cause and each.outlasts(began_us) for each in story.obstacles)
    return story.slow_cause if has_grown and is_in_place else ALONE


def _follow_outages(event: OpsCounted, view: ClusterView) -> Story:
    story = view.story
    report = event.service
    assert report is not None
    new_us = report.outage_us - story.outage_us
    if new_us <= 0 and story.outage_cause is None:
        return story
    began_us, ended_us = _locate_newest(report.outages, event, view, new_us)
    cause = story.outage_cause
    if cause is None:
        cause = causes.explain_outage(view, began_us, ended_us)
        if report.is_down:
            story = _add_effect(story, cause, Effect(EffectKind.REQUESTS_STALLED, began_us))
            story = replace(story, outage_cause=cause)
    if report.is_down and not report.is_final:
        return story

    has_clients = event.rate > 0 or view.has_user_nodes  # only the built-in workload reports its rate
    kind = EffectKind.REQUESTS_BACK if has_clients and not report.is_down else EffectKind.CLIENTS_STOPPED
    effect = Effect(kind, ended_us, duration_us=new_us, outage_count=report.outage_count - story.outage_count)
    story = _add_effect(story, cause, effect)
    return replace(story, outage_cause=None, outage_count=report.outage_count, outage_us=report.outage_us)


def _locate_newest(periods: Periods, event: OpsCounted, view: ClusterView, new_us: Micros) -> tuple[Micros, Micros]:
    """Return the machine times of the last period, or of its last `new_us` if the rest is in the story already."""
    assert event.service is not None
    now_us = event.service.now_us
    # A dashboard that has fallen far behind receives only the totals.
    begin_us, end_us = periods[-1] if periods else (now_us - new_us, now_us)
    begin_us = max(begin_us, end_us - new_us)
    shift_us = lab_us(view, event.at_us) - now_us
    return machine_us(view, begin_us + shift_us), machine_us(view, end_us + shift_us)


def _add_effect(story: Story, cause: EntryId, effect: Effect) -> Story:
    """Add an effect to its cause, even if the request that the cause held up was sent before it."""
    cause_us = next((entry.at_us for entry in story.entries if entry.id == cause), 0)
    return story.with_effect(cause, replace(effect, at_us=max(effect.at_us, cause_us)))


def _follow_old_recording(event: OpsCounted, before: ClusterView, view: ClusterView) -> Story:
    """Report when the requests to a user's system stop and resume, without a figure."""
    story = view.story
    last = before.ops
    if not view.has_user_nodes or view.frozen or last is None or not last.ok:
        return story
    if story.outage_cause is None:
        if view.traffic.phase != PHASE_RUNNING or event.ok > last.ok or event.unavailable_us <= last.unavailable_us:
            return story
        cause = causes.explain_outage(view, last.at_us, event.at_us)
        return replace(story.with_effect(cause, Effect(EffectKind.REQUESTS_STALLED, event.at_us)), outage_cause=cause)
    if event.ok == last.ok:
        return story
    story = story.with_effect(story.outage_cause, Effect(EffectKind.REQUESTS_BACK, event.at_us))
    return replace(story, outage_cause=None)
