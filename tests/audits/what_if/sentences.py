"""Checks each clause of an answer's sentence against its table and its lanes. An unknown clause is an error."""

import re
from statistics import mean, median_high

from cluster.core.types import MS, SECOND
from cluster.sim.questions.table import draw_table
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.events import CheckStatusChanged, FaultEnded, RoleReported
from tests.audits.what_if.raw_run import (
    DETECTION,
    ELECTIONS,
    FAILED_CHECKS,
    OUTAGE,
    SLOW,
    SUSPICIONS,
    TERM,
    TWO_LEADERS,
)

TIME = r"\d+(?:\.\d+)? m?s"
_BOUND = rf"(?:at least )?{TIME}"
_RUNS = r"in (\d+) of (\d+) reruns instead of (\d+)"
_ABSENCES = {
    "there is no election": ELECTIONS,
    "there is no outage": OUTAGE,
    "no leader is elected": ELECTIONS,
    "no response is slow": SLOW,
    "no check fails": FAILED_CHECKS,
    "no node becomes suspected": SUSPICIONS,
    "there are never two leaders": TWO_LEADERS,
}
_OCCURRENCES = {
    "there is an election": ELECTIONS,
    "there is an outage": OUTAGE,
    "responses are slow": SLOW,
    "two nodes act as leader": TWO_LEADERS,
    "a node becomes suspected": SUSPICIONS,
}
_DURATIONS = {
    "the outage lasts": OUTAGE,
    "there is an outage of": OUTAGE,
    "responses are slow for": SLOW,
    "two nodes act as leader for": TWO_LEADERS,
    "the first suspicion comes after": DETECTION,
}
_COUNTS = {"elections": ELECTIONS, "suspicions": SUSPICIONS, "failed checks": FAILED_CHECKS}
_LATENCY = re.compile(r"(\d[\d–]* ms(?: or none)?) from (\w+)(?: \((?:was ([^)]*)|(as before))\))?")
# A comma separates clauses, unless it is in parentheses, or in a list of zones or latencies.
_SEPARATOR = re.compile(r"(?:, and |, |: |\. )(?![^(]*\))(?!\d+[\d–]* ms|which|\w+(?:, \w+)* and \w+ get )")
_UNITS = {"ms": MS, "s": SECOND}
_LATENCY_SHARE_MAX = 0.05  # the manual says that a smaller difference does not count


def is_printed_as(text, duration_us):
    """Return whether the first time in the text is this duration, after rounding."""
    number, unit = re.search(TIME, text)[0].split()
    last_digit = 10 ** -len(number.partition(".")[2])
    return round(abs(duration_us / _UNITS[unit] - float(number)) / last_digit, 6) <= 0.5


def find_false_clauses(answer, upper, lower):
    """Describe each false clause. `upper` and `lower` are the two `Lane`s."""
    text = answer.sentence[len(answer.premise) :].removeprefix(", ").removesuffix(".")
    checks = _Checks(answer, upper, lower).list_patterns()
    for clause in _SEPARATOR.split(text):
        for pattern, check in checks:
            if found := re.fullmatch(pattern, clause[0].lower() + clause[1:]):
                if not check(*found.groups()):
                    yield f"'{clause}' is false"
                break
        else:
            yield f"the audit cannot read '{clause}'"


def _any_of(phrases):
    return f"({'|'.join(phrases)})"


def _count_runs(values):
    return sum(value > 0 for value in values)


class _Checks:
    """Each check takes the groups of its pattern, and returns whether the clause is true."""

    def __init__(self, answer, upper, lower):
        self._answer = answer
        self._measures = answer.measures
        self._upper = upper
        self._lower = lower

    def list_patterns(self):
        sameness = "(nothing changes|nothing clearly changes|no figure in the table changes)"
        return [
            (rf"{sameness}(?: in the first ({TIME}))?", self._check_sameness),
            (_any_of(_ABSENCES), lambda phrase: self._is_absent(_ABSENCES[phrase])),
            ("there is (still )?no election( and no outage)?", self._check_no_election),
            ("there is still an election", self._check_still_an_election),
            ("the outage disappears", lambda: self._is_absent(OUTAGE) and self._measures[OUTAGE].is_effect),
            (r"(\d+) of (\d+) reruns have an election either way", self._check_either_way),
            (
                rf"{_any_of(_OCCURRENCES)}( after the fault ends)?(?: {_RUNS})?(, which may be chance)?",
                self._check_occurrence,
            ),
            (rf"a check fails \((.*)\) {_RUNS}", self._check_failed_checks),
            (rf"the number of {_any_of(_COUNTS)} is ([\d.]+) instead of ([\d.]+) on average", self._check_means),
            (r"(the highest term is|failed elections raise the term to) (\d+) instead of (\d+)", self._check_term),
            (rf"{_any_of(_DURATIONS)} at most ({TIME}) instead of ({_BOUND})", self._check_longest),
            (rf"{_any_of(_DURATIONS)} ({_BOUND}) instead of ({_BOUND}) \(medians of the reruns\)", self._check_medians),
            (rf"{_any_of(_DURATIONS)} ({_BOUND})(?: instead of ({_BOUND}))?", self._check_one_time),
            (rf"(\d+) outages last ({_BOUND}) in all(?: instead of ({_BOUND}))?", self._check_outages),
            ("clients in (.*) get no service", self._check_no_service),
            ("a write takes (.*)", self._check_latencies),
        ]

    def _is_absent(self, name):
        return not any(self._measures[name].changed)

    def _has_runs(self, name, after, total, before):
        measure = self._measures[name]
        counts = (_count_runs(measure.changed), self._answer.seeds, _count_runs(measure.original))
        return (int(after), int(total), int(before)) == counts

    def _check_sameness(self, phrase, length):
        answer = self._answer
        if length and not is_printed_as(length, answer.end_us - answer.start_us):
            return False
        rows = [text for (text, _), *_ in draw_table(answer, 200)]
        if phrase == "nothing clearly changes":
            return not any(row.endswith("an effect") for row in rows)
        if phrase == "nothing changes" and self._upper.list_changes() != self._lower.list_changes():
            return False
        return all(len(set(re.split(" {2,}", row.strip())[2:])) == 1 for row in rows if row.startswith(" "))

    def _check_no_election(self, still, and_no_outage):
        names = (ELECTIONS, OUTAGE) if and_no_outage else (ELECTIONS,)
        for name in names:
            if still and (any(self._measures[name].original) or self._answer.real.get(name)):
                return False
        return all(map(self._is_absent, names))

    def _check_still_an_election(self):
        elections = self._measures[ELECTIONS]
        return all((*elections.original, *elections.changed, self._answer.real[ELECTIONS]))

    def _check_either_way(self, count, total):
        return self._has_runs(ELECTIONS, count, total, count)

    def _check_occurrence(self, phrase, after_fault, after, total, before, by_chance):
        name = _OCCURRENCES[phrase]
        measure = self._measures[name]
        if after_fault and not self._are_elections_after_fault():
            return False
        if total:
            return self._has_runs(name, after, total, before) and bool(by_chance) != measure.is_effect
        return all(measure.changed)

    def _are_elections_after_fault(self):
        raw = self._lower.raw
        ends_us = [event.at_us for event in raw.find(FaultEnded) if event.at_us >= self._answer.start_us]
        elected_us = [at_us for at_us in raw.list_election_times() if at_us >= self._answer.start_us]
        return bool(ends_us) and all(at_us >= ends_us[0] for at_us in elected_us)

    def _check_failed_checks(self, names, after, total, before):
        failed = set()
        for event in self._lower.raw.find(CheckStatusChanged):
            if event.state == "violated":
                failed.add(display_check(event.check_name))
        is_named = not self._lower.figures[FAILED_CHECKS] or any(name in names for name in failed)
        return is_named and self._has_runs(FAILED_CHECKS, after, total, before)

    def _check_means(self, noun, after, before):
        measure = self._measures[_COUNTS[noun]]
        means = (round(mean(measure.changed), 1), round(mean(measure.original), 1))
        return measure.is_effect and after != before and (float(after), float(before)) == means

    def _check_term(self, phrase, after, before):
        measure = self._measures[TERM]
        terms = (int(after), int(before))
        is_of_lanes = terms == (self._lower.figures[TERM], self._upper.figures[TERM])
        if not measure.is_effect or after == before:
            return False
        if not is_of_lanes:
            return terms == (median_high(measure.changed), median_high(measure.original))
        if phrase == "the highest term is":
            return True
        return terms[0] > terms[1] and self._count_failed_terms(self._lower) > self._count_failed_terms(self._upper)

    def _count_failed_terms(self, lane):
        reports = [event for event in lane.raw.find(RoleReported) if event.at_us < self._answer.end_us]
        return len({event.term for event in reports} - {event.term for event in reports if event.role == "leader"})

    def _check_longest(self, phrase, longest, before):
        name = _DURATIONS[phrase]
        measure = self._measures[name]
        is_longest = is_printed_as(longest, max(measure.changed)) and not measure.changed_unfinished
        return measure.is_effect and is_longest and self._upper.has_time(name, before)

    def _check_medians(self, phrase, after, before):
        measure = self._measures[_DURATIONS[phrase]]
        is_after_right = is_printed_as(after, median_high(measure.changed))
        is_before_right = is_printed_as(before, median_high(measure.original))
        return measure.is_effect and after != before and is_after_right and is_before_right

    def _check_one_time(self, phrase, after, before):
        name = _DURATIONS[phrase]
        if name == OUTAGE and self._lower.outage_count > 1:
            return False  # the sum of several outages is not the length of one
        return self._has_times(name, after, before)

    def _check_outages(self, count, after, before):
        return int(count) == self._lower.outage_count and self._has_times(OUTAGE, after, before)

    def _has_times(self, name, after, before):
        if before is None:
            is_before_right = not self._upper.figures[name]
        else:
            is_before_right = before != after and self._upper.has_time(name, before)
        return self._measures[name].is_effect and is_before_right and self._lower.has_time(name, after)

    def _check_no_service(self, names):
        zones = {zone.zone: zone for zone in self._answer.zones}
        return all(set(zones[name].changed) == {None} for name in re.split(", | and ", names))

    def _check_latencies(self, text):
        zones = {zone.zone: zone for zone in self._answer.zones}
        for after, name, before, as_before in _LATENCY.findall(text):
            zone = zones[name]
            if not _has_medians(after, zone.changed) or (before and not _has_medians(before, zone.original)):
                return False
            if as_before and not all(map(_is_same_latency, zone.original, zone.changed, strict=True)):
                return False
        return not re.sub(", | and ", "", _LATENCY.sub("", text))


def _has_medians(words, medians_us):
    figures = {round(median_us / MS + 1e-9) for median_us in medians_us if median_us is not None}
    admits_none = "none" in words or "no service" in words
    return figures.issuperset(map(int, re.findall(r"\d+", words))) and admits_none == (None in medians_us)


def _is_same_latency(before_us, after_us):
    if before_us is None or after_us is None:
        return before_us == after_us
    return abs(after_us - before_us) < max(MS, _LATENCY_SHARE_MAX * max(before_us, after_us))
