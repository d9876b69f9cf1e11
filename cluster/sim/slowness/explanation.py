"""Builds the answer to `why slow` for one zone in one period."""

from collections.abc import Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from cluster.commands.zones import Zones
from cluster.core.raft.quorum import majority
from cluster.core.types import MS, SECOND, Micros
from cluster.debugger.answers.rendering import format_operation
from cluster.debugger.debugger import NotReached
from cluster.debugger.raft.summaries import summarize_operation
from cluster.sim.branches.branch import Branch
from cluster.sim.questions.faults import RunFault, list_faults
from cluster.sim.slowness.answer import Shares, SlowWrite, Suggestion, ZoneLatency
from cluster.sim.slowness.critical_path import CriticalPath, PathFinder
from cluster.sim.slowness.periods import Period, measure_latency_us
from cluster.sim.slowness.sentence import build_sentence
from cluster.sim.slowness.shares import divide_latency, predict_saving_us

_SUGGESTIONS_MAX: Final = 2  # the answer still fits 24 lines
_SLOW_RESPONSE_US: Final[Micros] = 100 * MS  # without zones, `what if` does not notice a response that is faster


def explain_period(branch: Branch, period: Period, zone: str = "") -> SlowWrite:
    """Explain the median write of `zone`, or by default of the slowest. Raise `NotReached` if there is none."""
    medians = period.find_medians()
    if not medians or (zone and zone not in medians):
        raise NotReached(_describe_missing_writes(period, zone))
    zone = zone or max(medians, key=lambda name: measure_latency_us(medians[name]))
    paths = {name: PathFinder(branch, write).find() for name, write in medians.items()}
    path = paths[zone]
    zones = branch.trace.places_at(period.first_step).zones
    shares = divide_latency(path, zones)
    faults = {fault.id: fault for fault in list_faults(branch.trace, branch.nodes)}
    mentioned = {*shares.faults, *(fault for voter in path.voters for fault in voter.blocking_faults)}
    mentioned.update(fault for part in path.parts for fault in part.fault_delays_us)
    is_healthy = not any(each.at_us <= period.start_us < each.end_us for each in faults.values())
    suggestions = list(_suggest_dropping(branch, paths, zones, shares, faults))
    if is_healthy and zones:
        suggestions += _suggest_leaders(path, zones, zone, shares)
    answer = SlowWrite(
        branch=branch.name,
        zone=zone,
        start_us=period.start_us,
        end_us=period.end_us,
        client=medians[zone].client,
        operation=format_operation(replace(summarize_operation(medians[zone].operation), value=None)),
        index=path.entry_index,
        leader=path.leader,
        total_us=path.total_us,
        parts=path.parts,
        shares=shares,
        quorum=majority(len(path.voter_sets[0])),
        completed_by=path.completed_by,
        voters=path.voters,
        zones=tuple(_measure_zone(branch, period, name) for name in period.zones),
        fault_texts={number: faults[number].text for number in sorted(mentioned)},
        suggestions=tuple(suggestions[:_SUGGESTIONS_MAX]),
    )
    return replace(answer, sentence=build_sentence(answer, zones), notes=_list_warnings(branch))


def _find_live_us(branch: Branch, period: Period, zone: str) -> Micros | None:
    """Return the median that the live lab measured at the end of the period, if the branch repeats that."""
    plan = branch.setup.reenactment
    if plan is None or plan.live is None or branch.setup.overrides or period.start_us >= plan.steered_until_us:
        return None
    return plan.live.find_write_us(zone, period.end_us)


def _list_warnings(branch: Branch) -> tuple[str, ...]:
    plan = branch.setup.reenactment
    return () if plan is None or plan.is_faithful else (" ".join(plan.fidelity[:2]),)


def _describe_missing_writes(period: Period, zone: str) -> str:
    if zone and zone not in period.zones:
        return f"{zone} has no clients at this step: to move them there, run 'clients in {zone}'"
    origin = f" from {zone}" if zone else ""
    when = f"between {period.start_us / SECOND:.1f} s and {period.end_us / SECOND:.1f} s"
    if any(writes for name, writes in period.zones.items() if zone in ("", name)):
        return f"no write{origin} that began {when} was acknowledged: try 'why no writes'"
    return f"no write{origin} began {when}: go to another step"


def _measure_zone(branch: Branch, period: Period, zone: str) -> ZoneLatency:
    acknowledged = period.list_acknowledged(zone)
    failed = len(period.zones[zone]) - len(acknowledged)
    if not acknowledged:
        return ZoneLatency(zone, 0, failed, None, None, None)
    median_us = measure_latency_us(period.find_medians()[zone])
    slowest_us = measure_latency_us(acknowledged[-1])
    return ZoneLatency(zone, len(acknowledged), failed, median_us, slowest_us, _find_live_us(branch, period, zone))


def _suggest_dropping(
    branch: Branch, paths: Mapping[str, CriticalPath], zones: Zones, shares: Shares, faults: Mapping[int, RunFault]
) -> Iterator[Suggestion]:
    if not zones and paths[""].total_us < _SLOW_RESPONSE_US:
        return
    for number in shares.faults:
        predicted_us = {}
        for zone, path in paths.items():
            elected = branch.trace.last_change(path.leader, "role", path.appended.step)
            # Without a fault that preceded the election, another node might lead.
            if elected is not None and elected.step < faults[number].step:
                predicted_us[zone] = path.total_us - predict_saving_us(path, zones, {number})
        yield Suggestion(f"what if drop fault {number}", predicted_us)


def _suggest_leaders(path: CriticalPath, zones: Zones, zone: str, shares: Shares) -> list[Suggestion]:
    """Suggest a leader in each other zone, the best for the clients of `zone` first."""
    voters = path.voter_sets[0]
    leaders = {zones.zone_of(node): node for node in voters if zones.zone_of(node) != zones.zone_of(path.leader)}
    suggestions = []
    for name, leader in leaders.items():
        predicted_us = {
            each: zones.predict_write_us(each, leader, voters) + shares.other_us for each in zones.client_zones
        }
        suggestions.append(Suggestion(f"what if transfer {name}", predicted_us))
    return sorted(suggestions, key=lambda suggestion: suggestion.predicted_us[zone])
