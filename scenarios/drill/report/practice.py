"""Schedules when each incident is due for practice again, based on the user's saved drills.

The schedule uses spaced repetition: each success lengthens the interval (`REVIEW_INTERVAL_DAYS`). Consecutive drills
also alternate between families.
"""

from collections.abc import Iterable, Sequence

from scenarios.drill.saved.resumable import DAY_S
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.spec.model import IncidentSpec

# Days until an incident is due again after 1, 2, 3, ... consecutive successes. After a failure it is due the next day.
REVIEW_INTERVAL_DAYS = (1, 3, 7, 21, 60)
DUE_MAX = 3  # a longer list of due incidents discourages practice


def next_due_s(drills: Sequence[SavedDrill]) -> float:
    """Return when an incident is next due, given its drills in time order.

    The interval grows with each consecutive drill that succeeded without hints. Any other drill resets the interval.
    """
    successes = 0
    for drill in drills:
        successes = successes + 1 if drill.succeeded and not drill.score.hints else 0
    return drills[-1].at_s + REVIEW_INTERVAL_DAYS[min(max(successes - 1, 0), len(REVIEW_INTERVAL_DAYS) - 1)] * DAY_S


def due_times_by_slug(drills: Sequence[SavedDrill]) -> dict[str, float]:
    """Return the due time of each practised incident, by slug."""
    by_slug: dict[str, list[SavedDrill]] = {}
    for drill in drills:
        if drill.is_own_practice:
            by_slug.setdefault(drill.log.plan.slug, []).append(drill)
    return {slug: next_due_s(past_drills) for slug, past_drills in by_slug.items()}


def list_due_drills(specs: Iterable[IncidentSpec], drills: Sequence[SavedDrill], now_s: float) -> list[SavedDrill]:
    """Return the latest drill of each incident that is due, the most overdue first.

    The list has at most one incident per family, and at most `DUE_MAX` in total.
    """
    families = {spec.slug: spec.scenario.family for spec in specs}
    last = {drill.log.plan.slug: drill for drill in drills if drill.is_own_practice}
    found: dict[str, SavedDrill] = {}
    for slug, at_s in sorted(due_times_by_slug(drills).items(), key=lambda item: item[1]):
        if at_s <= now_s:
            found.setdefault(families.get(slug, slug), last[slug])
    return [*found.values()][:DUE_MAX]


def next_due_incident(
    specs: Iterable[IncidentSpec], drills: Sequence[SavedDrill], now_s: float, tie_breaker: int
) -> IncidentSpec:
    """Pick the incident to practise next. `tie_breaker` selects among equally suitable incidents.

    Due and unpractised incidents come first. Among them, prefer a different family from the last drill, and then the
    most overdue.
    """
    drills = [drill for drill in drills if drill.is_own_practice]
    by_slug = {spec.slug: [drill for drill in drills if drill.log.plan.slug == spec.slug] for spec in specs}
    families = {spec.slug: spec.scenario.family for spec in specs}
    last_family = families.get(drills[-1].log.plan.slug, "") if drills else ""

    def order(spec: IncidentSpec) -> tuple[bool, bool, float]:
        past_drills = by_slug[spec.slug]
        overdue_s = now_s - next_due_s(past_drills) if past_drills else 0.0
        return overdue_s < 0, families[spec.slug] == last_family, -overdue_s

    ordered = sorted(specs, key=order)
    tied = [spec for spec in ordered if order(spec) == order(ordered[0])]
    return tied[tie_breaker % len(tied)]
