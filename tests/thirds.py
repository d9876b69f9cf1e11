"""Divides the incidents into three groups whose slow tests take about equally long."""

from __future__ import annotations

import datetime as dt

from scenarios.catalog import load_incident, load_specs

# Runs per incident besides its metamorphic cases: both variants, no faults, no workload, and one with an extra fault.
RUNS = 5
_CONCURRENT_RUNS = 3  # fixed, so that the groups are the same on every machine


def select_incidents(third: str | None) -> dict[str, bool]:
    """Map each incident's slug to whether it is in `third`. Return an empty dict if `third` is None."""
    if third is None:
        return {}
    number = dt.date.today().toordinal() % 3 if third == "today" else int(third)  # noqa: DTZ011 - any time zone will do
    return {slug: group == number for slug, group in assign_thirds().items()}


def assign_thirds() -> dict[str, int]:
    """Map each incident's slug to its group. The longest incident goes first, always into the shortest group."""
    durations = {card.slug: _duration_s(card.slug) for card in load_specs()}
    totals = [0.0, 0.0, 0.0]
    groups = {}
    for slug in sorted(durations, key=lambda slug: (-durations[slug], slug)):
        groups[slug] = totals.index(min(totals))
        totals[groups[slug]] += durations[slug]
    return groups


def _duration_s(slug: str) -> float:
    """Estimate the wall time of an incident's slow tests. Runs overlap, unless the incident must run alone."""
    incident = load_incident(slug)
    scenario = incident.spec.scenario
    return (
        scenario.duration_s
        * (RUNS + len(incident.workload_module.METAMORPHIC))
        / (1 if scenario.must_run_alone else _CONCURRENT_RUNS)
    )
