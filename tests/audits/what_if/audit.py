"""Asks `what if` about generated runs and their re-enactments, and judges the answers.

To read the misses of seeds 100 to 199, run `python -m tests.audits.what_if.audit 100 200`. Add `places` for runs
with zones and settings of single nodes.
"""

import sys
from collections import Counter
from dataclasses import dataclass, field
from statistics import mean

from cluster.core.errors import UsageError
from cluster.core.types import MS
from tests.audits.what_if.cases import LOOKAHEAD_US, Case, list_fault_lines, sample_case
from tests.audits.what_if.direct_runs import DirectRuns, format_values
from tests.audits.what_if.labels import find_false_labels, read_chart
from tests.audits.what_if.lanes import Lane, agrees, find_false_figures, list_different_bars, read_figures
from tests.audits.what_if.raw_run import ELECTIONS, MEASURES, OUTAGE, SLOW, SUSPICIONS, TERM
from tests.audits.what_if.sentences import find_false_clauses

# What the audit requires. The report counts answers for each, but effects for `RECURS` and `SHOWN`.
ANSWERED = "the question is answered"
NO_CHANGE = "a change that changes nothing shows nothing"
IGNORED = "a detector setting does not affect Raft"
LANES = "the lanes agree with their raw events"
TABLE = "the lanes' figures are in the table"
SENTENCE = "every clause of the sentence is true"
LABELS = "every label of the lanes is true"
CONSISTENT = "the lanes do not contradict the table"
REAL = "the real values agree with the raw events"
OUTSIDE = "a real run outside the reruns is noted"
RECURS = "claimed effects recur in direct runs"
SHOWN = "real effects are shown"
WRITES = "the zones' medians agree with the raw history"
RULES = (ANSWERED, NO_CHANGE, IGNORED, LANES, WRITES, TABLE, SENTENCE, LABELS, CONSISTENT, REAL, OUTSIDE, RECURS, SHOWN)

_RAFT_MEASURES = (ELECTIONS, TERM, OUTAGE)
_LANE_MEASURES = (ELECTIONS, TERM, SUSPICIONS, OUTAGE, SLOW)
_STATE_INTERVAL_US = 100 * MS  # a live run is known up to its last report of a node's state


@dataclass
class Judgement:
    """An answer, with the errors of each trial of a rule. A trial that passed has none."""

    case: Case
    sentence: str = ""
    trials: list[tuple[str, list[str]]] = field(default_factory=list)
    lacks_direct_runs: bool = False

    def add(self, rule, errors):
        self.trials.append((rule, list(errors)))

    @property
    def errors(self):
        return [(rule, error) for rule, errors in self.trials for error in errors]

    def __str__(self):
        case = self.case
        kind = "re-enacted" if case.is_reenacted else "simulated"
        heading = f"seed {case.setup.seed}, {kind}, {case.setup.nodes} nodes, at fault #{case.fault}: {case.question}"
        errors = [f"ERROR ({rule}): {error}" for rule, error in self.errors]
        return "\n  ".join([heading, *list_fault_lines(case.setup), self.sentence or "(refused)", *errors])


class Judge:
    """Judges answers to the question of one case. They must cover the same period, because they share direct runs."""

    def __init__(self, case, answer):
        self._case = case
        self._measures = [name for name in MEASURES if not (case.setup.zones and name in (OUTAGE, SLOW))]
        self._period_us = (answer.start_us, answer.end_us)
        self._direct = DirectRuns(case, answer.start_us - case.fault_start_us, answer.end_us - case.fault_start_us)

    def judge(self, answer):
        judgement = self.judge_statements(answer)
        if not self._case.changes_nothing:
            self._judge_effects(answer, judgement)
        return judgement

    def judge_statements(self, answer):
        """Judge by the rules that need no direct runs."""
        case = self._case
        upper = read_figures(answer.unchanged, *self._period_us)
        lower = read_figures(answer.changed, *self._period_us)
        judgement = Judgement(case, answer.sentence)
        judgement.add(ANSWERED, [])
        if case.changes_nothing:
            judgement.add(NO_CHANGE, self._find_differences(answer))
        elif case.setting.startswith("tune"):
            judgement.add(IGNORED, _find_effects_on_raft(answer, upper, lower))
        judgement.add(LANES, self._find_false_lanes(answer))
        if case.setup.zones:
            judgement.add(WRITES, self._find_false_medians(answer))
        judgement.add(TABLE, self._find_figures_outside_table(answer))
        real = self._measure_real_run(answer)
        lanes = [Lane(answer, seen, raw, case.real) for _, seen, raw, _ in self._list_lanes(answer)]
        judgement.add(SENTENCE, find_false_clauses(answer, *lanes))
        judgement.add(LABELS, _find_false_labels(answer, lanes))
        judgement.add(CONSISTENT, _find_contradictions(answer, upper, lower))
        judgement.add(REAL, self._find_false_real_values(answer, real))
        judgement.add(OUTSIDE, _find_false_or_missing_notes(answer, real))
        return judgement

    def _find_differences(self, answer):
        for name in MEASURES:
            if _find_claimed_direction(answer, name):
                yield f"claims an effect on {name}"
        yield from (f"claims an effect on {zone.zone}" for zone in answer.zones if zone.may_differ)
        if names := list_different_bars(answer.unchanged, answer.changed, *self._period_us):
            yield f"the lanes differ in {', '.join(names)}"

    def _list_lanes(self, answer):
        """Return the title, the observation, the raw run and the table's column of both lanes."""
        return [
            ("upper", answer.unchanged, self._case.replay(answer.unchanged_overrides, answer.end_us), "original"),
            ("lower", answer.changed, self._case.replay(answer.overrides, answer.end_us), "changed"),
        ]

    def _find_false_lanes(self, answer):
        for title, lane, raw, _ in self._list_lanes(answer):
            end_us = min(answer.end_us, raw.end_us)
            for error in find_false_figures(lane, raw, answer.start_us, end_us):
                yield f"{title} lane: {error}"

    def _find_false_medians(self, answer):
        """A median leaves out each client's first write to a leader, so it need only be one of the middle writes."""
        for title, lane, raw, side in self._list_lanes(answer):
            for zone in answer.zones:
                median_us = lane.write_us.get(zone.zone)
                latencies_us = sorted(raw.list_write_latencies(zone.zone, answer.start_us, answer.writes_until_us))
                middle_us = latencies_us[len(latencies_us) // 8 : len(latencies_us) - len(latencies_us) // 8]
                if median_us not in (middle_us or [None]) or median_us not in (getattr(zone, side) or [median_us]):
                    yield f"{title} lane: {zone.zone} has {median_us}, but its writes took {latencies_us}"

    def _find_figures_outside_table(self, answer):
        for title, lane, raw, side in self._list_lanes(answer):
            figures = read_figures(lane, *self._period_us)
            figures[TERM] = raw.measure(*self._period_us)[TERM]  # it need not have a bar
            for name in _LANE_MEASURES:
                values = getattr(answer.measures[name], side)
                if not any(agrees(name, value, figures[name]) for value in values):
                    yield f"{title} lane: {name} is {figures[name]}, but the table has {format_values(name, values)}"

    def _measure_real_run(self, answer):
        case = self._case
        if not case.is_reenacted:
            case.real.advance_to(answer.end_us + LOOKAHEAD_US)
        # A re-enactment's clock separates simultaneous events, so its fault can begin a few microseconds late.
        return case.real.measure(case.fault_start_us, min(answer.end_us, answer.real_end_us))

    def _find_false_real_values(self, answer, real):
        case = self._case
        known_us = min(answer.end_us, case.real.end_us)
        if not known_us - _STATE_INTERVAL_US <= min(answer.end_us, answer.real_end_us) <= known_us:
            yield f"the real run is known until {known_us}, and not {answer.real_end_us}"
        for name in self._measures:
            if name not in answer.real:
                if name in _LANE_MEASURES:
                    yield f"the real {name} is missing"
            elif name not in real or not agrees(name, answer.real[name], real[name]):
                yield f"the real {name} is shown as {answer.real[name]}, but is {real.get(name)}"

    def _judge_effects(self, answer, judgement):
        direct = self._direct
        if not direct.is_available:
            judgement.lacks_direct_runs = True
            return
        for name in self._measures:
            claimed = _find_claimed_direction(answer, name)
            if claimed:
                recurs = direct.recurs(name, claimed)
                judgement.add(RECURS, [] if recurs else [self._describe_both(answer, name)])
            if real := direct.find_real_effect(name, is_shown=bool(claimed)):
                judgement.add(SHOWN, [] if real == claimed else [self._describe_both(answer, name)])

    def _describe_both(self, answer, name):
        table = "nothing"
        if measure := answer.measures.get(name):
            table = f"{format_values(name, measure.original)} -> {format_values(name, measure.changed)}"
        return f"{name}: the table has {table}; direct runs have {self._direct.describe(name)}"


def _find_claimed_direction(answer, name):
    """Return 1 or -1 if the table calls a rise or a fall of the measure an effect, or else 0."""
    measure = answer.measures.get(name)
    if measure is None or not measure.is_effect:
        return 0
    return 1 if mean(measure.changed) > mean(measure.original) else -1


def _find_false_labels(answer, lanes):
    for title, rows, lane in zip(("upper", "lower"), read_chart(answer), lanes, strict=True):
        yield from (f"{title} lane: {error}" for error in find_false_labels(answer, rows, lane))


def _has_note(answer, code, name):
    return any(note.code == code and note.measure == name for note in answer.notes)


def _find_effects_on_raft(answer, upper, lower):
    for name in _RAFT_MEASURES:
        if _find_claimed_direction(answer, name):
            yield f"claims an effect on {name}"
        # Suspicions steer gossip, whose messages shift the latencies of Raft's. That must not be visible.
        visible = MS if name == OUTAGE else 1
        if abs(upper[name] - lower[name]) >= visible:
            yield f"the lanes have {name} {upper[name]} and {lower[name]}"


def _find_contradictions(answer, upper, lower):
    for name in MEASURES:
        if name not in upper or name not in lower:
            continue
        lanes = f"the lanes have {upper[name]} and {lower[name]}"
        if direction := _find_claimed_direction(answer, name):
            if direction * (lower[name] - upper[name]) <= 0:
                yield f"{name} {'rises' if direction > 0 else 'falls'} in the table, but {lanes}"
        elif name in (ELECTIONS, OUTAGE, SUSPICIONS):
            is_visible = bool(upper[name]) != bool(lower[name])
            if is_visible and not _has_note(answer, "lanes_differ_by_chance", name):
                yield f"{name} is no effect, but {lanes}, without a note"


def _find_false_or_missing_notes(answer, real):
    is_whole = answer.real_end_us >= answer.end_us
    for name in (ELECTIONS, SUSPICIONS):
        values = answer.measures[name].original
        is_noted = _has_note(answer, "real_run_outside", name)
        # If the real run ends early, the event may have been yet to come.
        is_known = is_whole or real[name] > 0
        if is_known and not is_noted and all(bool(value) != bool(real[name]) for value in values):
            yield f"the real {name} is {real[name]}, the reruns have {format_values(name, values)}, and no note says so"
        if is_noted and is_whole and real[name] in values:
            yield f"a note puts the real {name} of {real[name]} outside {format_values(name, values)}"


def judge_case(case):
    try:
        answer = case.ask()
    except UsageError as error:
        return Judgement(case, trials=[(ANSWERED, [str(error)])])
    return Judge(case, answer).judge(answer)


def audit(seeds, *, with_places=False):
    """Return the judgement of one question for each seed."""
    judgements = []
    for seed in seeds:
        judgement = judge_case(sample_case(seed, with_places=with_places))
        judgement.case = judgement.case.without_runs()
        judgements.append(judgement)
    return judgements


def format_report(judgements):
    """List the wrong answers, the refused questions, and then how often each rule holds."""
    lines = [str(judgement) for judgement in judgements if judgement.errors and judgement.sentence]
    lines += [str(judgement) for judgement in judgements if not judgement.sentence]
    simulated = _count([judgement for judgement in judgements if not judgement.case.is_reenacted])
    reenacted = _count([judgement for judgement in judgements if judgement.case.is_reenacted])
    lines.append(f"{'':50}{'simulated':>12}{'re-enacted':>12}")
    lines += [f"{label:50}{simulated[label]:>12}{reenacted[label]:>12}" for label in simulated]
    return "\n".join(lines)


def _count(judgements):
    totals = Counter()
    passes = Counter()
    for judgement in judgements:
        for rule, errors in judgement.trials:
            totals[rule] += 1
            passes[rule] += not errors
    cells = {rule: f"{passes[rule]} of {totals[rule]}" for rule in RULES}
    cells["answers too rare for direct runs"] = str(sum(judgement.lacks_direct_runs for judgement in judgements))
    cells["right in every respect"] = f"{sum(not judgement.errors for judgement in judgements)} of {len(judgements)}"
    return cells


if __name__ == "__main__":
    found = audit(range(int(sys.argv[1]), int(sys.argv[2])), with_places="places" in sys.argv)
    sys.stdout.write(format_report(found) + "\n")
