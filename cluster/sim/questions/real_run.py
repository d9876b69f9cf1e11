"""Measures what really happened, which stands beside the reruns: the live run, or else the debugged one."""

from __future__ import annotations

from typing import NamedTuple

from cluster.core.types import Micros
from cluster.sim.questions import measures as m
from cluster.sim.questions.observation import Observation, Period, clip_periods
from cluster.sim.questions.question import Question
from cluster.sim.reenactment.plan import LiveOutcome


class RealRun(NamedTuple):
    """The measures that are known, up to `end_us`. Those in `unfinished` are lower bounds."""

    values: dict[str, int]
    unfinished: tuple[str, ...]
    end_us: Micros
    is_live: bool


def find_real_run(question: Question, actual: Observation, end_us: Micros) -> RealRun:
    """Measure the real run up to `end_us`, or as far as it is known. `actual` is the debugged run."""
    plan = question.setup.reenactment
    # A branch of a re-enactment has left the live run behind.
    live = None if plan is None or question.setup.overrides else plan.live
    if plan is not None and live is not None and plan.steered_until_us > question.start_us:
        seen = _observe_live_run(live, question.start_us, min(end_us, plan.steered_until_us))
        unknown = [m.TWO_LEADERS, m.VIOLATIONS]
        has_clients = live.outages is not None
    else:
        seen = actual
        unknown = []
        has_clients = not question.adds_clients  # the reruns' clients would have seen something else
    if not has_clients:
        unknown += [m.OUTAGE, m.SLOW]

    end_us = min(end_us, seen.end_us)
    values = {name: value for name, value in m.measure(seen, end_us).items() if name not in (*unknown, m.NO_PROGRESS)}
    unfinished = tuple(name for name in values if m.is_unfinished(seen, name, end_us))
    return RealRun(values, unfinished, end_us, is_live=seen is not actual)


def _observe_live_run(live: LiveOutcome, start_us: Micros, end_us: Micros) -> Observation:
    return Observation(
        start_us=start_us,
        end_us=end_us,
        elected_at_us=[at_us for at_us in live.elected_at_us if at_us >= start_us],
        candidates=[Period(at_us, end_us, term=term) for at_us, term in live.terms],
        suspicions=[Period(at_us, end_us) for at_us in live.suspected_at_us],
        client_outages=clip_periods(live.outages or (), start_us, end_us),
        slow=clip_periods(live.slow_periods, start_us, end_us),
    )
