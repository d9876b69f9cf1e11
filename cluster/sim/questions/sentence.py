"""Words the answer to a question as one sentence.

The sentence always says whether there is an election. It mentions any other measure only if that shows an effect.
Words such as "no" and "still" are used only if they are true of every rerun. Other numbers are medians.
"""

from __future__ import annotations

from collections.abc import Sequence

from cluster.sim.questions import measures as m
from cluster.sim.questions.faults import format_duration
from cluster.sim.questions.measures import Measure, count_runs, median
from cluster.sim.questions.observation import Observation
from cluster.telemetry.check_names import display_check

_CLAUSES_MAX = 3  # fits three lines of 80 columns; the table below the sentence has every effect


def build_sentence(
    premise: str,
    measures: dict[str, Measure],
    changed: Sequence[Observation],
    *,
    actual: Observation,
    shortest: Observation,
) -> str:
    """Build the sentence. `actual` is the debugged run, and the comparison stops at the end of `shortest`."""
    opening = premise[0].upper() + premise[1:]
    if shortest.stop_reason:
        opening += f", in the {format_duration(shortest.end_us - shortest.start_us)} until {shortest.stop_reason}"
    caveat = _describe_untypical_run(measures[m.ELECTIONS], m.measure(actual, shortest.end_us)[m.ELECTIONS])
    elections = _describe_elections(measures[m.ELECTIONS], changed, is_run_typical=not caveat) + caveat
    if not any(measure.is_effect for measure in measures.values()):
        return f"{opening}, nothing differs by more than chance: {elections}."
    clauses = [elections]
    if has_futile_terms(measures):
        if not any(measures[m.ELECTIONS].original + measures[m.ELECTIONS].changed):
            clauses = ["no leader is elected"]  # "no election" would contradict the failed ones
        clauses.insert(0, _describe_term(measures[m.TERM]))
    if measures[m.VIOLATIONS].is_effect:
        checks = sorted({name for seen in changed for name in m.list_failed_checks(seen, shortest.end_us)})
        names = f" ({', '.join(map(display_check, checks))})" if checks else ""
        clauses.insert(0, f"a check fails{names} {_format_runs(measures[m.VIOLATIONS])}")
    for name, describe in _DESCRIBERS.items():
        if name in measures and measures[name].is_effect:
            clauses.append(describe(measures[name]))
    *first, last = clauses[:_CLAUSES_MAX]
    if first:
        last = f"and {last}"
    return ", ".join([opening, *first, last]) + "."


def _format_runs(measure: Measure) -> str:
    return (
        f"in {count_runs(measure.changed)} of {len(measure.changed)} reruns instead of {count_runs(measure.original)}"
    )


def _describe_untypical_run(elections: Measure, actual: int) -> str:
    """Return a caveat if the debugged run differs from all of its reruns. The chart would then suggest an effect."""
    if actual and not any(elections.original):
        return " (no unchanged rerun repeats this run's election)"
    if not actual and all(elections.original):
        return " (unlike this run, every unchanged rerun has one)"
    return ""


def _describe_elections(elections: Measure, changed: Sequence[Observation], *, is_run_typical: bool) -> str:
    total = len(elections.changed)
    before = count_runs(elections.original)
    after = count_runs(elections.changed)
    if not elections.is_effect:
        still = "still " if is_run_typical else ""
        if before == after == 0:
            return f"there is {still}no election"
        if before == after == total:
            return f"there is {still}an election"
        return f"{after} of {total} reruns have an election ({before} without the change, which chance can explain)"
    if after == 0:
        return "there is no election"
    if before == after:
        return f"the number of elections is {_format_means(elections)}"
    when = " after the fault ends" if all(map(_elects_only_after_fault, changed)) else ""
    if after == total and before == 0:
        return f"there is an election{when}"
    return f"there is an election{when} {_format_runs(elections)}"


def _format_means(measure: Measure) -> str:
    """Compare two counts by their means, because the medians of small counts can be equal despite an effect."""
    total = len(measure.changed)
    after = round(sum(measure.changed) / total, 1)
    before = round(sum(measure.original) / total, 1)
    return f"{after:g} instead of {before:g} on average"


def _elects_only_after_fault(seen: Observation) -> bool:
    return bool(seen.fault) and all(at_us >= seen.fault[0].end_us for at_us in seen.elected_at_us)


def has_futile_terms(measures: dict[str, Measure]) -> bool:
    """Return whether the term differs by more than the elections that were won can explain."""
    term = measures[m.TERM]
    elections = measures[m.ELECTIONS]
    extra_terms = median(term.changed) - median(term.original)
    extra_elections = median(elections.changed) - median(elections.original)
    return term.is_effect and extra_terms != extra_elections


def _describe_term(term: Measure) -> str:
    after = median(term.changed)
    before = median(term.original)
    if after < before:
        return f"the highest term is {after} instead of {before}"
    return f"failed elections raise the term to about {after} instead of {before}"


def _describe_time(measure: Measure, happens: str, never: str) -> str:
    after = median(measure.changed)
    before = median(measure.original)
    if not any(measure.changed):
        return never
    if not after:
        return f"{happens} {_format_runs(measure)}"
    if not before:
        return f"{happens} for about {format_duration(after)}"
    return f"{happens} for {format_duration(after)} instead of {format_duration(before)} (medians of the reruns)"


def _describe_outage(outage: Measure) -> str:
    return _describe_time(outage, "writes stop", "writes never stop")


def _describe_two_leaders(overlap: Measure) -> str:
    return _describe_time(overlap, "two nodes act as leader", "there are never two leaders")


def _describe_suspicions(suspicions: Measure) -> str:
    if not any(suspicions.changed):
        return "no node becomes suspected"
    if count_runs(suspicions.changed) != count_runs(suspicions.original):
        return f"a node becomes suspected {_format_runs(suspicions)}"
    return f"the number of suspicions is {_format_means(suspicions)}"


def _describe_detection(delay: Measure) -> str:
    after = format_duration(median(delay.changed))
    return f"the first suspicion comes after about {after} instead of {format_duration(median(delay.original))}"


_DESCRIBERS = {
    m.OUTAGE: _describe_outage,
    m.SUSPICIONS: _describe_suspicions,
    m.DETECTION: _describe_detection,
    m.TWO_LEADERS: _describe_two_leaders,
}
