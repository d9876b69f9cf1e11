"""Reduces observations to numbers, and decides whether chance explains a difference between the two sides.

The test is the exact rank-sum test (Mann-Whitney). If a change does nothing, every way of dividing the reruns into two
sides is equally likely. For example, five reruns with an election against five without one is the most extreme of 252
divisions. With its mirror image, that gives p = 2/252.

That test ignores that the two reruns of a pair share their random numbers. If a fault is only shortened, both have the
same suspicions until then, and the sides overlap although the changed rerun has fewer in every pair. The sign test sees
that, so it can decide a close call.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from math import comb
from operator import lt
from typing import Final

import msgspec

from cluster.core.types import MS, Micros, NodeId
from cluster.sim.checking.safeguards import CHECK_BY_SAFEGUARD
from cluster.sim.questions.observation import Observation, Period
from cluster.sim.questions.zone_writes import Median, ZoneWrites, find_typical, is_different, rank

ELECTIONS: Final = "elections"
TERM: Final = "highest_term"
OUTAGE: Final = "outage_us"
SLOW: Final = "slow_us"
TWO_LEADERS: Final = "two_leaders_us"
SUSPICIONS: Final = "suspicions"
DETECTION: Final = "first_suspicion_us"
VIOLATIONS: Final = "failed_checks"
RUMOR: Final = "rumor_spread_us"
NO_PROGRESS: Final = "without_writes_us"  # only in the JSON output

# Stricter than the usual 0.05, because each question tests several measures.
_P_VALUE_MAX = 0.01
# A real effect whose sides overlap often ends below this with five to ten seeds, and below `_P_VALUE_MAX` with twice as
# many. The second test raises the rate of false effects to at most twice `_P_VALUE_MAX`.
_CLOSE_CALL_P_VALUE_MAX = 0.2
# The observer samples the nodes, so a difference of a few samples may be an artifact, however often it recurs.
_TIME_DIFFERENCE_MIN_US: Micros = 15 * MS
# Nobody would notice a difference of less than a tenth, unless it is large in itself.
_TIME_SHARE_MIN = 0.1
_TIME_DIFFERENCE_LARGE_US: Micros = 100 * MS


class Measure(msgspec.Struct, frozen=True):
    """One number from each rerun of each side. `p_value` is how often chance alone gives such a difference.

    Attributes:
        original_unfinished, changed_unfinished: The reruns, by index, whose time is only a lower bound, because the
            measured period outlasts the comparison, or began before the clients did.
    """

    original: tuple[int, ...]
    changed: tuple[int, ...]
    p_value: float
    is_effect: bool
    original_unfinished: tuple[int, ...] = ()
    changed_unfinished: tuple[int, ...] = ()

    @property
    def is_significant(self) -> bool:
        return self.p_value < _P_VALUE_MAX

    @property
    def is_higher(self) -> bool:
        """Whether a changed rerun has the higher value more often than not."""
        return sum((after > before) - (after < before) for before in self.original for after in self.changed) > 0


def measure(seen: Observation, end_us: Micros) -> dict[str, int]:
    """Return the measures of one run up to `end_us`. `DETECTION` and `RUMOR` are missing if there was none."""
    suspected_at_us = [period.start_us for period in seen.suspicions if seen.start_us <= period.start_us < end_us]
    terms = [
        period.term for period in (*seen.leaders, *seen.candidates, *seen.pre_candidates) if period.start_us < end_us
    ]
    values = {
        ELECTIONS: sum(at_us < end_us for at_us in seen.elected_at_us),
        TERM: max([seen.first_term, *terms]),
        OUTAGE: _total_us(seen.client_outages, end_us),
        SLOW: _total_us(seen.slow, end_us),
        NO_PROGRESS: _total_us(seen.outages, end_us),
        TWO_LEADERS: _total_us(seen.stale_leaders, end_us),
        SUSPICIONS: len(suspected_at_us),
        VIOLATIONS: len(list_failed_checks(seen, end_us)),
    }
    if suspected_at_us:
        values[DETECTION] = min(suspected_at_us) - seen.start_us
    if seen.rumor and seen.rumor[0].start_us < end_us:
        values[RUMOR] = _total_us(seen.rumor, end_us)
    return values


def is_unfinished(seen: Observation, name: str, end_us: Micros) -> bool:
    """Return whether a measured time is only a lower bound, as it is if it outlasts `end_us`."""
    if name == OUTAGE and seen.lacks_outage_start:
        return True
    periods = {OUTAGE: seen.client_outages, RUMOR: seen.rumor, TWO_LEADERS: seen.stale_leaders}.get(name, [])
    return any(period.start_us < end_us <= period.end_us for period in periods)


def is_time(name: str) -> bool:
    return name.endswith("_us")


def is_noticeable(before_us: float, after_us: float) -> bool:
    """Return whether the difference between two times is large enough to matter."""
    share_us = min(_TIME_SHARE_MIN * max(before_us, after_us), _TIME_DIFFERENCE_LARGE_US)
    return abs(after_us - before_us) >= max(share_us, _TIME_DIFFERENCE_MIN_US)


def list_failed_checks(seen: Observation, end_us: Micros) -> list[str]:
    """List the checks that have failed by then, except those that only confirm that a safeguard is off."""
    failed = [name for name, at_us in seen.violations.items() if at_us <= end_us]
    return [name for name in failed if name not in CHECK_BY_SAFEGUARD.values()]


def count_outages(seen: Observation, end_us: Micros) -> int:
    return sum(outage.start_us < end_us for outage in seen.client_outages)


def list_winners(seen: Observation, end_us: Micros) -> list[NodeId]:
    return [node for node, at_us in zip(seen.winners, seen.elected_at_us, strict=False) if at_us < end_us]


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
        p_value = compute_paired_p_value(before, after)
        measures[name] = Measure(
            original=before,
            changed=after,
            p_value=p_value,
            is_effect=_is_large(name, before, after) and p_value < _P_VALUE_MAX,
            original_unfinished=_list_unfinished(original, name, end_us),
            changed_unfinished=_list_unfinished(changed, name, end_us),
        )
    return measures


def _is_large(name: str, before: Sequence[int], after: Sequence[int]) -> bool:
    return not is_time(name) or is_noticeable(sum(before) / len(before), sum(after) / len(after))


def is_close_call(name: str, measure: Measure) -> bool:
    """Return whether a difference that is no effect may well become one with more seeds."""
    if name == NO_PROGRESS or not _is_large(name, measure.original, measure.changed):
        return False
    return _P_VALUE_MAX <= measure.p_value < _CLOSE_CALL_P_VALUE_MAX


def compare_zones(
    names: Sequence[str], original: Sequence[Observation], changed: Sequence[Observation], real: Mapping[str, Median]
) -> tuple[ZoneWrites, ...]:
    """Compare the write latency of each of these zones that has clients on either side."""
    zones = []
    for name in names:
        before, after = (_list_medians(side, name) for side in (original, changed))
        is_effect = False
        if before and after and is_different(find_typical(before), find_typical(after)):
            is_effect = compute_p_value([*map(rank, before)], [*map(rank, after)]) < _P_VALUE_MAX
        if before or after:
            known = (real[name],) if name in real else ()
            zones.append(ZoneWrites(zone=name, real=known, original=before, changed=after, is_effect=is_effect))
    return tuple(zones)


def _list_medians(side: Sequence[Observation], zone: str) -> tuple[Median, ...]:
    return tuple(seen.write_us[zone] for seen in side) if all(zone in seen.write_us for seen in side) else ()


def _list_unfinished(side: Sequence[Observation], name: str, end_us: Micros) -> tuple[int, ...]:
    return tuple(index for index, seen in enumerate(side) if is_unfinished(seen, name, end_us))


def compute_paired_p_value(before: Sequence[int], after: Sequence[int]) -> float:
    """Return the p-value of the rank-sum test or, if that is a close call and the pairs agree, of the sign test."""
    p_value = compute_p_value(before, after)
    # Pairs also agree on a difference that is far smaller than the one between seeds, which nobody would notice.
    if p_value >= _CLOSE_CALL_P_VALUE_MAX:
        return p_value
    rises = sum(map(lt, before, after, strict=True))
    falls = sum(map(lt, after, before, strict=True))
    as_extreme = sum(comb(rises + falls, count) for count in range(min(rises, falls) + 1))
    sign_p_value = 2 * as_extreme / (1 << (rises + falls))
    return min(p_value, 2 * sign_p_value)  # doubled, because it is a second chance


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


def differs_in_number(measure: Measure) -> bool:
    """Return whether the effect on a count lies in how often something happens, and not in whether it does."""
    # If under half of the reruns change between "never" and "at all", that alone is rarely significant.
    changed_runs = abs(count_runs(measure.changed) - count_runs(measure.original))
    return (
        measure.is_effect and max(*measure.original, *measure.changed) > 1 and 2 * changed_runs < len(measure.changed)
    )


def list_effects(measures: dict[str, Measure]) -> list[str]:
    """List the effects that the answer shows."""
    effects = [name for name, measure in measures.items() if measure.is_effect and name != NO_PROGRESS]
    if TERM in effects and not _has_futile_terms(measures):
        effects.remove(TERM)
    return effects


def _has_futile_terms(measures: dict[str, Measure]) -> bool:
    """Return whether the term differs by more than the elections that were won can explain."""
    extra_terms = median(measures[TERM].changed) - median(measures[TERM].original)
    extra_elections = median(measures[ELECTIONS].changed) - median(measures[ELECTIONS].original)
    if measures[ELECTIONS].is_effect:
        return abs(extra_terms - extra_elections) > 1  # one split vote is part of an ordinary election
    return extra_terms != 0
