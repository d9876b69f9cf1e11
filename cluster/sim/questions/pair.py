"""Chooses the pair of reruns that the chart draws.

A reader takes every difference between the two lanes for an effect of the change. So the pair must differ wherever the
table has an effect, and nowhere else. Among such pairs, the one that is most like the real run and the medians wins.
"""

from collections.abc import Sequence
from typing import Final

from cluster.core.types import MS, Micros
from cluster.sim.questions import measures as m
from cluster.sim.questions.measures import Measure
from cluster.sim.questions.observation import Observation
from cluster.sim.questions.real_run import RealRun

Pair = tuple[Observation, Observation]  # without and with the change

_DRAWN: Final = (m.ELECTIONS, m.OUTAGE, m.SUSPICIONS, m.SLOW, m.RUMOR)  # the most visible first
# Two bars look alike unless one is half as long again, and longer by a few cells of a chart of a few seconds.
_VISIBLE_FACTOR: Final = 1.5
_VISIBLE_MIN_US: Final[Micros] = 100 * MS
_OTHER_WINNER_DISTANCE: Final = 0.3  # another name in a lane distracts as much as a figure that is a third off


def choose_pair(pairs: Sequence[Pair], measures: dict[str, Measure], real: RealRun) -> int:
    """Return the index of the pair to draw."""

    def rank(index: int) -> tuple[int, int, bool, bool, float]:
        before, after = (m.list_winners(seen, real.end_us) for seen in pairs[index])
        distance = _measure_distance(measures, index)
        if before != real.winners:
            distance += _OTHER_WINNER_DISTANCE
        if before != after and not measures[m.ELECTIONS].is_effect:
            distance += _OTHER_WINNER_DISTANCE
        return (
            len(list_missing_effects(measures, index)),
            len(list_chance_differences(measures, index)),
            has_unequal_faults(pairs[index]),
            bool(before) != bool(real.values[m.ELECTIONS]),
            distance,
        )

    return min(range(len(pairs)), key=rank)


def list_missing_effects(measures: dict[str, Measure], index: int) -> list[str]:
    """List the effects that a pair does not show."""
    return [name for name in m.list_effects(measures) if not shows_effect(name, measures[name], index)]


def shows_effect(name: str, measure: Measure, index: int) -> bool:
    before = measure.original[index]
    after = measure.changed[index]
    if before == after or (m.is_time(name) and not m.is_noticeable(before, after)):
        return False
    return (after > before) == measure.is_higher


def list_chance_differences(measures: dict[str, Measure], index: int) -> list[str]:
    """List the measures in which a pair's lanes visibly differ, although the table has no effect."""
    names = [name for name in _DRAWN if name in measures and not measures[name].is_effect]
    return [name for name in names if _looks_different(name, measures[name], index)]


def _looks_different(name: str, measure: Measure, index: int) -> bool:
    low, high = sorted((measure.original[index], measure.changed[index]))
    if name == m.ELECTIONS or not low:
        return low != high
    return m.is_time(name) and high > _VISIBLE_FACTOR * low and high - low > _VISIBLE_MIN_US


def has_unequal_faults(pair: Pair) -> bool:
    """Return whether a later fault began on one side only, as `crash leader` does if the other has no leader."""
    end_us = min(seen.end_us for seen in pair)
    before, after = ([fault.start_us for fault in seen.other_faults if fault.start_us < end_us] for seen in pair)
    return len(before) != len(after)


def _measure_distance(measures: dict[str, Measure], index: int) -> float:
    """Sum how far a pair is from the ideal: at the medians, and equal wherever there is no effect."""
    distance = 0.0
    for name, measure in measures.items():
        if name == m.NO_PROGRESS:
            continue
        before = measure.original[index]
        after = measure.changed[index]
        distance += _measure_share(name, before, m.median(measure.original))
        distance += _measure_share(name, after, m.median(measure.changed))
        if not measure.is_effect:
            distance += _measure_share(name, after, before)
    return distance


def _measure_share(name: str, value: int, ideal: int) -> float:
    return abs(value - ideal) / max(ideal, _VISIBLE_MIN_US if m.is_time(name) else 1)
