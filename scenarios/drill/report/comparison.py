"""Compares the drill results of several people, and finds the weak areas of each person and of the whole group.

Where a field has `name=`, that is its key in JSON.

Invariants:
- An average never mixes drills that were scored under different versions of the scoring rules.
- An average omits team drills, and drills whose score is invalid or not comparable (see `exclusion_reason`).
"""

import unicodedata
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from statistics import fmean, median

import msgspec

from scenarios.drill.report.debrief.score_breakdown import explain_incomparability
from scenarios.drill.report.debrief.timeline import describe_plan
from scenarios.drill.report.lasting_changes import ChangeCount, count_lasting_changes
from scenarios.drill.report.results import Result, find_spec
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.drill.scoring.score import PART_NAMES, Reason

WEAK_PERCENT = 70  # a score part or incident family with a lower average is a weak area
DEDUCTIONS_LISTED_MAX = 3
TEAM_EXCLUSION_REASON = "the score belongs to a team"  # see `exclusion_reason`


class DeductionCount(msgspec.Struct, frozen=True):
    """How many drills lost points for one reason, and the points that they lost in total."""

    code: Reason
    drill_count: int = msgspec.field(name="drills")
    points: float


class Summary(msgspec.Struct, frozen=True):
    """The averages of one person or of the whole group. Percentages are of the available points.

    Attributes:
        name: The person; empty for the group.
        recovered_count, diagnosed_count: The number of drills with a recovery, and with a correct diagnosis.
        ack_s: The median time to acknowledge the page. Drills without an acknowledgement are omitted.
        mitigate_s: The median time to mitigate. Drills in which the service did not recover are omitted.
        part_percents: The mean percentage for each part of the score, such as "diagnosis".
        weak_parts: The parts below `WEAK_PERCENT`, weakest first.
        deductions: The most frequent reasons for lost points.
        weak_families: The incident families (topics) whose mean score is below `WEAK_PERCENT`, weakest first.
        lasting_changes: The total of the server drills; None if there are none.
    """

    name: str
    drill_count: int = msgspec.field(name="drills")
    mean_score: float
    recovered_count: int = msgspec.field(name="recovered")
    diagnosed_count: int = msgspec.field(name="diagnosed")
    ack_s: float | None
    mitigate_s: float | None
    part_percents: dict[str, int]
    weak_parts: dict[str, int]
    deductions: tuple[DeductionCount, ...]
    weak_families: dict[str, int]
    lasting_changes: ChangeCount | None = None


class Comparison(msgspec.Struct, frozen=True):
    """The summaries of the drills under one version of the scoring rules.

    Attributes:
        people: Ordered by mean score, highest first.
        overall: The summary of all their drills together.
        same_drills: Whether everybody ran the same incidents, seeds and difficulty levels.
    """

    rules_version: int = msgspec.field(name="rules")
    people: tuple[Summary, ...]
    overall: Summary = msgspec.field(name="team")
    same_drills: bool


def exclusion_reason(drill: SavedDrill) -> str:
    """Return why a drill is left out of averages, or "" if it counts."""
    return (
        drill.score.unscored_reason
        or explain_incomparability(drill)
        or (TEAM_EXCLUSION_REASON if drill.log.is_team_effort else "")
    )


def incident_family(drill: SavedDrill) -> str:
    spec = find_spec(drill)
    return spec.scenario.family if spec is not None else "unknown"


def compare(results: Iterable[Result]) -> list[Comparison]:
    """Summarize the results by version of the rules, newest first. Drills with an `exclusion_reason` are omitted."""
    by_rules: dict[int, list[Result]] = defaultdict(list)
    for result in results:
        if not exclusion_reason(result.drill):
            by_rules[result.drill.log.rules_version].append(result)
    return [_compare_people(rules, by_rules[rules]) for rules in sorted(by_rules, reverse=True)]


def _compare_people(rules_version: int, results: Sequence[Result]) -> Comparison:
    names: dict[str, str] = {}
    drills: dict[str, list[SavedDrill]] = defaultdict(list)
    for result in results:
        key = " ".join(unicodedata.normalize("NFKC", result.person).casefold().split())
        drills[names.setdefault(key, result.person)].append(result.drill)
    people = sorted((_summarize(name, own) for name, own in drills.items()), key=lambda person: -person.mean_score)
    exercises = {
        frozenset((drill.log.plan.slug, describe_plan(drill.log.plan)) for drill in own) for own in drills.values()
    }
    return Comparison(
        rules_version, tuple(people), _summarize("", [result.drill for result in results]), len(exercises) == 1
    )


def _summarize(name: str, drills: Sequence[SavedDrill]) -> Summary:
    scores = [drill.score for drill in drills]
    part_shares: dict[str, list[float]] = defaultdict(list)
    family_shares: dict[str, list[float]] = defaultdict(list)
    for drill in drills:
        family_shares[incident_family(drill)].append(drill.score.total / 100)
        for part, maximum in drill.score.max_points.items():
            part_shares[PART_NAMES[part]].append(drill.score.parts[part] / maximum)
    part_percents = _mean_percents(part_shares)
    return Summary(
        name=name,
        drill_count=len(drills),
        mean_score=round(fmean(score.total for score in scores), 1),
        recovered_count=sum(score.recovered for score in scores),
        diagnosed_count=sum(score.is_diagnosis_correct for score in scores),
        ack_s=_median_s(score.times.acknowledge_s for score in scores),
        mitigate_s=_median_s(score.times.recover_s for score in scores),
        part_percents=part_percents,
        weak_parts=_select_weak_areas(part_percents),
        deductions=_frequent_deductions(drills),
        weak_families=_select_weak_areas(_mean_percents(family_shares)),
        lasting_changes=count_lasting_changes(drills),
    )


def _mean_percents(shares_by_name: dict[str, list[float]]) -> dict[str, int]:
    return {name: round(100 * fmean(values)) for name, values in shares_by_name.items()}


def _select_weak_areas(percents: dict[str, int]) -> dict[str, int]:
    weak = [(name, percent) for name, percent in percents.items() if percent < WEAK_PERCENT]
    return dict(sorted(weak, key=lambda item: item[1]))


def _median_s(times: Iterable[float | None]) -> float | None:
    known = [seconds for seconds in times if seconds is not None]
    return round(median(known), 1) if known else None


def _frequent_deductions(drills: Sequence[SavedDrill]) -> tuple[DeductionCount, ...]:
    """Return the reasons that occur in the most drills. Among equally frequent ones, the costliest come first."""
    occurrences = Counter[Reason]()
    points: dict[Reason, float] = defaultdict(float)
    for drill in drills:
        occurrences.update({deduction.code for deduction in drill.score.deductions})
        for deduction in drill.score.deductions:
            points[deduction.code] += deduction.points
    counts = [DeductionCount(code, occurrences[code], round(lost, 1)) for code, lost in points.items()]
    counts.sort(key=lambda count: (-count.drill_count, -count.points))
    return tuple(counts[:DEDUCTIONS_LISTED_MAX])
