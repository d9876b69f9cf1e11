"""Words the answer to a question as one sentence, after one about the zones' write latency if that changes.

It names the most important effects and, if there is room, says whether there is an election.
Words such as "no" and "still" are used only if they are true of every rerun. Its times are those of the two lanes, so
that a reader finds them in the chart.
"""

from collections.abc import Sequence

from cluster.core.types import Micros
from cluster.sim.questions import measures as m
from cluster.sim.questions.measures import Measure, count_runs, median
from cluster.sim.questions.observation import Observation, Period
from cluster.sim.questions.pair import Pair, shows_effect
from cluster.sim.questions.zone_writes import ZoneWrites, format_medians
from cluster.telemetry.display.check_names import display_check
from cluster.text.durations import format_duration
from cluster.text.phrases import join_words

_CLAUSES_MAX = 3  # fits three lines of 80 columns; the table below the sentence has every effect
# For each time: the words before it, the words if it occurs in some reruns, and the clause if it occurs in none.
_TIME_PHRASES = {
    m.RUMOR: ("the rumor reaches every node after", "", ""),
    m.OUTAGE: ("the outage lasts", "there is an outage", "the outage disappears"),
    m.SLOW: ("responses are slow for", "responses are slow", "no response is slow"),
    m.DETECTION: ("the first suspicion comes after", "", ""),
    m.TWO_LEADERS: ("two nodes act as leader for", "two nodes act as leader", "there are never two leaders"),
}
_ORDER = (m.VIOLATIONS, m.ELECTIONS, m.RUMOR, m.OUTAGE, m.TWO_LEADERS, m.SUSPICIONS, m.DETECTION, m.SLOW, m.TERM)


def build_sentence(
    premise: str,
    measures: dict[str, Measure],
    shown: int,
    pairs: Sequence[Pair],
    *,
    real: dict[str, int],
    shortest: Observation,
    zones: Sequence[ZoneWrites] = (),
) -> str:
    """Build the sentence. The chart draws the pair at `shown`, and the comparison stops at the end of `shortest`."""
    opening = premise[0].upper() + premise[1:]
    changed = [seen for _, seen in pairs]
    effects = m.list_effects(measures)
    elections = _describe_elections(measures[m.ELECTIONS], changed, has_real_election=real[m.ELECTIONS] > 0)
    latency = _describe_writes(zones)
    if latency and not effects:
        return f"{opening}, {latency}."
    if not effects:
        sameness = _describe_sameness(measures, pairs, zones)
        if shortest.stop_reason:
            sameness += f" in the first {format_duration(shortest.end_us - shortest.start_us)}"
        return f"{opening}, {sameness}: {_describe_unchanged_subject(measures, shown, elections)}."

    clauses = _list_clauses(measures, shown, changed, elections, shortest.end_us)
    if latency:
        others = ", and ".join(clauses[: _CLAUSES_MAX - 1])
        return f"{opening}, {latency}. {others[0].upper()}{others[1:]}."
    *first, last = clauses[:_CLAUSES_MAX]
    if first:
        last = f"and {last}"
    return ", ".join([opening, *first, last]) + "."


def _list_clauses(
    measures: dict[str, Measure], shown: int, changed: Sequence[Observation], elections: str, end_us: Micros
) -> list[str]:
    """Describe the effects, the most important first. `elections` is the clause about them."""
    effects = m.list_effects(measures)
    names = [name for name in _ORDER if name in effects]
    has_elections = any(measures[m.ELECTIONS].original + measures[m.ELECTIONS].changed)
    if m.ELECTIONS not in names and len(names) < _CLAUSES_MAX and (has_elections or m.RUMOR not in names):
        names.insert(0, m.ELECTIONS)
    if m.TERM in names and measures[m.TERM].is_higher:
        names.insert(0, names.pop())  # failed elections are the cause of the other effects
    elected = measures[m.ELECTIONS]
    if m.ELECTIONS in names and not elected.is_effect and count_runs(elected.original) != count_runs(elected.changed):
        names.remove(m.ELECTIONS)
        names.append(m.ELECTIONS)  # "which may be chance" must not seem to cover the effects
    if m.TERM in names and not has_elections:
        elections = "no leader is elected"  # "no election" would contradict the failed ones

    clauses = []
    for name in names:
        if name == m.ELECTIONS:
            clauses.append(elections)
        elif name == m.VIOLATIONS:
            checks = sorted({check for seen in changed for check in m.list_failed_checks(seen, end_us)})
            clauses.append(_describe_violations(measures[name], checks))
        else:
            clauses.append(_describe_effect(name, measures[name], shown, m.count_outages(changed[shown], end_us)))
    # A "still" before the election would also cover the outage, so they share a clause only if both disappear.
    has_both = names[:2] == [m.ELECTIONS, m.OUTAGE] and m.ELECTIONS in effects
    if has_both and not any(measures[m.ELECTIONS].changed + measures[m.OUTAGE].changed):
        clauses[:2] = [f"{elections} and no outage"]
    return clauses


def _describe_writes(zones: Sequence[ZoneWrites]) -> str:
    """Return a clause with each zone's median write latency, or "" if the change affects none and moves no clients."""
    if not any(zone.is_effect or bool(zone.original) != bool(zone.changed) for zone in zones):
        return ""
    unserved = [zone.zone for zone in zones if set(zone.changed) == {None}]
    times = [_describe_zone(zone) for zone in zones if zone.changed and zone.zone not in unserved]
    clauses = [f"clients in {join_words(unserved)} get no service"] if unserved else []
    if times:
        clauses.append(f"a write takes {join_words(times)}")
    return ", and ".join(clauses)


def _describe_zone(zone: ZoneWrites) -> str:
    after = f"{format_medians(zone.changed)} from {zone.zone}"
    if not zone.original:
        return after
    return f"{after} (was {format_medians(zone.original)})" if zone.may_differ else f"{after} (as before)"


def _describe_sameness(measures: dict[str, Measure], pairs: Sequence[Pair], zones: Sequence[ZoneWrites]) -> str:
    if any(zone.original != zone.changed for zone in zones):
        return "nothing clearly changes"
    if any(measure.original != measure.changed for name, measure in measures.items() if name != m.NO_PROGRESS):
        return "nothing clearly changes"
    if any(_list_untabulated(before) != _list_untabulated(after) for before, after in pairs):
        return "no figure in the table changes"
    return "nothing changes"


def _list_untabulated(seen: Observation) -> list[list[Period]]:
    """List the bars that the table at most counts, although the chart also shows their nodes and lengths."""
    return [seen.leaders, seen.candidates, seen.pre_candidates, seen.suspicions]


def _describe_unchanged_subject(measures: dict[str, Measure], shown: int, elections: str) -> str:
    """Return what the user most likely asked about, in an answer without effects."""
    if m.RUMOR not in measures or any(measures[m.ELECTIONS].original + measures[m.ELECTIONS].changed):
        return elections
    rumor = measures[m.RUMOR]
    before = _format_time(rumor.original[shown], is_unfinished=shown in rumor.original_unfinished)
    after = _format_time(rumor.changed[shown], is_unfinished=shown in rumor.changed_unfinished)
    return f"the rumor reaches every node after {after}, and after {before} without the change"


def _format_runs(measure: Measure) -> str:
    total = len(measure.changed)
    return f"in {count_runs(measure.changed)} of {total} reruns instead of {count_runs(measure.original)}"


def _format_means(measure: Measure) -> str:
    """Compare two counts by their means, because the medians of small counts can be equal despite an effect."""
    total = len(measure.changed)
    after = round(sum(measure.changed) / total, 1)
    before = round(sum(measure.original) / total, 1)
    return f"{after:g} instead of {before:g} on average"


def _format_time(duration_us: int, *, is_unfinished: bool) -> str:
    return f"at least {format_duration(duration_us)}" if is_unfinished else format_duration(duration_us)


def _describe_elections(elections: Measure, changed: Sequence[Observation], *, has_real_election: bool) -> str:
    total = len(elections.changed)
    before = count_runs(elections.original)
    after = count_runs(elections.changed)
    if not elections.is_effect:
        still = "still " if has_real_election == bool(after) else ""
        if before == after == 0:
            return f"there is {still}no election"
        if before == after == total:
            return f"there is {still}an election"
        if before == after:
            return f"{after} of {total} reruns have an election either way"
        return f"there is an election {_format_runs(elections)}, which may be chance"
    if after == 0:
        return "there is no election"
    if m.differs_in_number(elections):
        return f"the number of elections is {_format_means(elections)}"
    when = " after the fault ends" if all(map(_elects_only_after_fault, changed)) else ""
    if after == total and before == 0:
        return f"there is an election{when}"
    return f"there is an election{when} {_format_runs(elections)}"


def _elects_only_after_fault(seen: Observation) -> bool:
    if not seen.fault or seen.other_faults:
        return False
    return all(at_us >= seen.fault[0].end_us for at_us in seen.elected_at_us)


def _describe_effect(name: str, measure: Measure, shown: int, outage_count: int) -> str:
    if name == m.TERM:
        return _describe_term(measure, shown)
    if name == m.SUSPICIONS:
        return _describe_suspicions(measure)
    return _describe_time(name, measure, shown, outage_count)


def _describe_violations(violations: Measure, checks: Sequence[str]) -> str:
    if not checks:
        return "no check fails"
    names = ", ".join(map(display_check, checks))
    if m.differs_in_number(violations):
        return f"the number of failed checks is {_format_means(violations)}"
    return f"a check fails ({names}) {_format_runs(violations)}"


def _describe_term(term: Measure, shown: int) -> str:
    is_shown = shows_effect(m.TERM, term, shown)
    before = term.original[shown] if is_shown else median(term.original)
    after = term.changed[shown] if is_shown else median(term.changed)
    if after < before:
        return f"the highest term is {after} instead of {before}"
    return f"failed elections raise the term to {after} instead of {before}"


def _describe_suspicions(suspicions: Measure) -> str:
    if not any(suspicions.changed):
        return "no node becomes suspected"
    if m.differs_in_number(suspicions):
        return f"the number of suspicions is {_format_means(suspicions)}"
    if all(suspicions.changed) and not any(suspicions.original):
        return "a node becomes suspected"
    return f"a node becomes suspected {_format_runs(suspicions)}"


def _describe_time(name: str, measure: Measure, shown: int, outage_count: int) -> str:
    """`outage_count` is that of the lower lane."""
    lasts, happens, never = _TIME_PHRASES[name]
    if never and not any(measure.changed):
        return never
    before_us = measure.original[shown]
    after_us = measure.changed[shown]
    is_shown = shows_effect(name, measure, shown)
    if not after_us and is_shown and max(measure.changed) < min(measure.original) and not measure.changed_unfinished:
        before = _format_time(before_us, is_unfinished=shown in measure.original_unfinished)
        return f"{lasts} at most {format_duration(max(measure.changed))} instead of {before}"
    differs_in_runs = count_runs(measure.changed) != count_runs(measure.original)
    if happens and differs_in_runs and not (is_shown and after_us):
        return f"{happens} {_format_runs(measure)}"
    if not is_shown:
        after = format_duration(median(measure.changed))
        return f"{lasts} {after} instead of {format_duration(median(measure.original))} (medians of the reruns)"
    after = _format_time(after_us, is_unfinished=shown in measure.changed_unfinished)
    clause = f"{lasts} {after}"
    if name == m.OUTAGE and outage_count > 1:
        clause = f"{outage_count} outages last {after} in all"
    elif name == m.OUTAGE and not before_us:
        clause = f"there is an outage of {after}"
    if not before_us:
        return clause
    return f"{clause} instead of {_format_time(before_us, is_unfinished=shown in measure.original_unfinished)}"
