"""Measures what really happened, which stands beside the reruns: the live run, or else the debugged one."""

from typing import Final, NamedTuple

from cluster.core.types import MS, Micros, NodeId
from cluster.sim.questions import measures as m
from cluster.sim.questions.observation import Observation, Period, clip_periods, select_outages
from cluster.sim.questions.question import Question
from cluster.sim.questions.zone_writes import Median
from cluster.sim.reenactment_plan import LiveOutcome

# A running lab reports a gap only when it can tell an outage from slowness, which takes up to this long.
_REPORT_DELAY_US: Final[Micros] = 1_600 * MS


class RealRun(NamedTuple):
    """The measures that are known, up to `end_us`. Those in `unfinished` are lower bounds.

    Attributes:
        winners: The nodes that won its elections.
        failed_checks: The names of the checks that failed in it.
    """

    values: dict[str, int]
    unfinished: tuple[str, ...]
    end_us: Micros
    is_live: bool
    winners: list[NodeId]
    failed_checks: list[str]


def find_real_run(question: Question, actual: Observation, end_us: Micros) -> RealRun:
    """Measure the real run up to `end_us`, or as far as it is known. `actual` is the debugged run."""
    plan = question.setup.reenactment
    live = None if plan is None else plan.live
    # A branch has left the live run behind, and so has a fault that the simulation began later than the live run did.
    if question.setup.overrides or is_moved(question) or question.is_forecast:
        live = None
    if plan is not None and live is not None and plan.steered_until_us > question.start_us:
        seen = _observe_live_run(live, question.start_us, min(end_us, plan.steered_until_us))
        unknown = [m.TWO_LEADERS, m.VIOLATIONS]
        is_too_early = seen.end_us < min(end_us, question.start_us + _REPORT_DELAY_US) and not seen.client_outages
        if live.outages is None or (is_too_early and not live.is_service_final):
            unknown += [m.OUTAGE, m.SLOW]
    else:
        seen = actual
        unknown = []

    end_us = min(end_us, seen.end_us)
    values = {name: value for name, value in m.measure(seen, end_us).items() if name not in (*unknown, m.NO_PROGRESS)}
    unfinished = tuple(name for name in values if m.is_unfinished(seen, name, end_us))
    return RealRun(
        values=values,
        unfinished=unfinished,
        end_us=end_us,
        is_live=seen is not actual,
        winners=m.list_winners(seen, end_us),
        failed_checks=m.list_failed_checks(seen, end_us),
    )


def find_live_writes(question: Question) -> dict[str, Median]:
    """Return the write latencies that the live lab measured at the end of the timed part, or last before it."""
    plan = question.setup.reenactment
    if plan is None or plan.live is None or question.setup.overrides:
        return {}
    at_us = question.start_us if question.is_forecast else question.writes_until_us
    latencies = {zone: plan.live.find_write_us(zone, at_us) for zone in question.setup.zones.names}
    return {zone: latency_us for zone, latency_us in latencies.items() if latency_us is not None}


def is_moved(question: Question) -> bool:
    """Return whether the question is about a live fault that had begun before the simulation starts."""
    plan = question.setup.reenactment
    if plan is None or plan.live is None or question.fault is None:
        return False
    return question.fault.id in plan.live.older_faults


def _observe_live_run(live: LiveOutcome, start_us: Micros, end_us: Micros) -> Observation:
    return Observation(
        start_us=start_us,
        end_us=end_us,
        elected_at_us=[at_us for at_us, _ in live.elections if at_us >= start_us],
        winners=[node for at_us, node in live.elections if at_us >= start_us],
        candidates=[Period(at_us, end_us, term=term) for at_us, term in live.terms],
        suspicions=[Period(at_us, end_us) for at_us in live.suspected_at_us],
        client_outages=select_outages(live.outages or (), start_us, end_us),
        slow=clip_periods(live.slow_periods, start_us, end_us),
    )
