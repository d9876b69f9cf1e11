"""Reduces observations to numbers, and decides whether chance explains a difference between the two sides.

The test is the exact rank-sum test (Mann-Whitney). If a change does nothing, every way of dividing the reruns into two
sides is equally likely. For example, five reruns with an election against five without one is the most extreme of 252
divisions. With its mirror image, that gives p = 2/252.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterable, Sequence
from math import comb
from typing import Final

import msgspec

from cluster.check.invariants.check_quorum import CheckQuorum
from cluster.check.invariants.pre_vote_quorum import PreVoteQuorum
from cluster.core.types import MS, Micros
from cluster.sim.questions.observation import Observation, Period

ELECTIONS: Final = "elections"
TERM: Final = "highest_term"
OUTAGE: Final = "without_writes_us"
TWO_LEADERS: Final = "two_leaders_us"
SUSPICIONS: Final = "suspicions"
DETECTION: Final = "first_suspicion_us"
VIOLATIONS: Final = "failed_checks"

# Stricter than the usual 0.05, because each question tests several measures.
_P_VALUE_MAX = 0.01
# The observer samples the nodes, so a difference of a few samples may be an artifact, however often it recurs.
_TIME_DIFFERENCE_MIN_US: Micros = 15 * MS
# These checks only confirm that a safeguard is off.
_SAFEGUARD_CHECKS = (PreVoteQuorum.name, CheckQuorum.name)


class Measure(msgspec.Struct, frozen=True):
    """One number from each rerun of each side. `p_value` is how often chance alone gives such a difference."""

    original: tuple[int, ...]
    changed: tuple[int, ...]
    p_value: float
    is_effect: bool


def measure(seen: Observation, end_us: Micros) -> dict[str, int]:
    """Return the measures of one run up to `end_us`. `DETECTION` is missing if no suspicion began."""
    suspected_at_us = [period.start_us for period in seen.suspicions if seen.start_us <= period.start_us < end_us]
    terms = [
        period.term for period in (*seen.leaders, *seen.candidates, *seen.pre_candidates) if period.start_us < end_us
    ]
    values = {
        ELECTIONS: sum(at_us < end_us for at_us in seen.elected_at_us),
        TERM: max(terms, default=0),
        OUTAGE: _total_us(seen.outages, end_us),
        TWO_LEADERS: _total_us(seen.stale_leaders, end_us),
        SUSPICIONS: len(suspected_at_us),
        VIOLATIONS: len(list_failed_checks(seen, end_us)),
    }
    if suspected_at_us:
        values[DETECTION] = min(suspected_at_us) - seen.start_us
    return values


def list_failed_checks(seen: Observation, end_us: Micros) -> list[str]:
    return [name for name, at_us in seen.violations.items() if at_us <= end_us and name not in _SAFEGUARD_CHECKS]


def _total_us(periods: Iterable[Period], end_us: Micros) -> Micros:
    return sum(min(period.end_us, end_us) - period.start_us for period in periods if period.start_us < end_us)


def compare_sides(
    original: Sequence[Observation], changed: Sequence[Observation], end_us: Micros
) -> dict[str, Measure]:
    """Compare each measure that all reruns have. Both sides must have the same number of reruns."""
    runs = [measure(seen, end_us) for seen in (*original, *changed)]
    count = len(original)
    measures = {}
    for name in runs[0]:
        if not all(name in run for run in runs):
            continue
        before = tuple(run[name] for run in runs[:count])
        after = tuple(run[name] for run in runs[count:])
        p_value = compute_p_value(before, after)
        is_measurable = not name.endswith("_us") or abs(sum(after) - sum(before)) >= count * _TIME_DIFFERENCE_MIN_US
        measures[name] = Measure(before, after, p_value, is_effect=is_measurable and p_value < _P_VALUE_MAX)
    return measures


def compute_p_value(first: Sequence[int], second: Sequence[int]) -> float:
    """Return the share of all divisions of these values whose rank sums are at least as far apart as this one's."""
    ordered = sorted([*first, *second])
    # Equal values share their mean rank. Doubled and centered on zero, every rank is an integer.
    ranks = {value: bisect_left(ordered, value) + bisect_right(ordered, value) - len(ordered) for value in ordered}
    ways = [Counter[int]() for _ in range(len(first) + 1)]  # by the number of chosen values, and then by rank sum
    ways[0][0] = 1
    for value in ordered:
        for size in reversed(range(len(first))):
            for total, count in ways[size].items():
                ways[size + 1][total + ranks[value]] += count
    observed = abs(sum(ranks[value] for value in first))
    extreme = sum(count for total, count in ways[-1].items() if abs(total) >= observed)
    return extreme / comb(len(ordered), len(first))


def median(values: Sequence[int]) -> int:
    """Return the middle value, or the higher of the two, so that the result is one that a rerun had."""
    return sorted(values)[len(values) // 2]


def count_runs(values: Sequence[int]) -> int:
    """Count the reruns in which the measured thing happened at all."""
    return sum(value > 0 for value in values)


def find_typical_rerun(measures: dict[str, Measure]) -> int:
    """Return the index of the changed rerun that is nearest to the medians. Earlier measures take precedence."""
    columns = [measures[name].changed for name in (VIOLATIONS, ELECTIONS, SUSPICIONS, TERM, OUTAGE)]

    def list_distances(index: int) -> list[int]:
        return [abs(values[index] - median(values)) for values in columns]

    return min(range(len(columns[0])), key=list_distances)
