"""Checks the figures in an answer's sentence against its table and its lanes."""

import re
from statistics import mean, median

from cluster.core.types import MS, SECOND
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

# The first pattern that a clause contains gives its measure.
_SUBJECTS = {
    "first suspicion": DETECTION,
    r"\bterm\b": TERM,
    "check fails|failed checks": FAILED_CHECKS,
    "election": ELECTIONS,
    "suspect|suspicion": SUSPICIONS,
    "two nodes|two leaders": TWO_LEADERS,
    "slow": SLOW,
    "outage": OUTAGE,
}
# These words must be true of every changed rerun.
_DENIALS = {
    "no election|no leader is elected": ELECTIONS,
    "no outage": OUTAGE,
    "no response is slow": SLOW,
    "no check fails": FAILED_CHECKS,
    "no node becomes suspected": SUSPICIONS,
    "never two leaders": TWO_LEADERS,
}
_FIGURE = re.compile(
    r"(?P<instead>instead of (?:at least )?)?\b(?P<number>\d+(?:\.(?P<decimals>\d+))?)(?: (?P<unit>ms|s)\b)?"
    r"(?: of (?P<reruns>\d+))?"
)
_LATENCY = re.compile(r"(\d[\d–]* ms(?: or none)?) from (\w+)(?: \(was ([^)]*)\))?")
_UNITS = {"ms": MS, "s": SECOND, None: 1}


def find_false_clauses(answer, upper, lower):
    """Describe each clause that agrees with neither the table nor the lanes, whose figures are `upper` and `lower`."""
    text = re.sub(r"#\d+", "", answer.sentence[len(answer.premise) :])
    yield from _find_false_latencies(answer, text)
    text = _LATENCY.sub("", text)
    for clause in re.split(r"[,:;] |\. ", text):
        name = next((name for pattern, name in _SUBJECTS.items() if re.search(pattern, clause)), None)
        for figure in _FIGURE.finditer(clause):
            if name not in answer.measures:
                candidates = [answer.end_us - answer.start_us]
            elif figure["instead"]:
                candidates = _list_candidates(figure, name, answer.measures[name].original, upper)
            else:
                candidates = _list_candidates(figure, name, answer.measures[name].changed, lower)
            has_right_total = int(figure["reruns"] or answer.seeds) == answer.seeds
            if not has_right_total or not any(_is_printed_as(figure, value) for value in candidates):
                yield f"the sentence has '{figure[0]}' in '{clause}'"
        for pattern, denied in _DENIALS.items():
            if re.search(pattern, clause) and any(answer.measures[denied].changed):
                yield f"the sentence has '{clause}', unlike the table"


def _find_false_latencies(answer, text):
    zones = {zone.zone: zone for zone in answer.zones}
    for after, name, before in _LATENCY.findall(text):
        for words, medians_us in ((after, zones[name].changed), (before, zones[name].original)):
            figures = {round(median_us / MS + 1e-9) for median_us in medians_us if median_us is not None}
            if not figures.issuperset(map(int, re.findall(r"\d+", words))):
                yield f"the sentence has '{words}' for {name}"


def _list_candidates(figure, name, values, lane):
    if re.search(r"\d of \d+ reruns", figure.string):
        return [sum(value > 0 for value in values)]
    return [*values, mean(values), median(values), lane.get(name, values[0])]


def _is_printed_as(figure, value):
    """Return whether the value gives this figure if it is rounded or, as a measured time is, cut off."""
    last_digit = 10 ** -len(figure["decimals"] or "")
    excess = round((value / _UNITS[figure["unit"]] - float(figure["number"])) / last_digit, 6)
    is_cut_off = figure["unit"] is not None and 0 <= excess < 1
    return is_cut_off or abs(excess) <= 0.5
