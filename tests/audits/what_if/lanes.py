"""Reads the figures that a lane draws, and compares them with the raw events of the lane's branch."""

from cluster.core.types import MS
from cluster.telemetry.events import RoleReported
from tests.audits.what_if.outages import clip, select_whole, total_us
from tests.audits.what_if.raw_run import DETECTION, ELECTIONS, OUTAGE, SLOW, SUSPICIONS, TERM, TWO_LEADERS
from tests.audits.what_if.sentences import is_printed_as

# The product samples the roles every 5 ms, so a bar can begin or end that much too early.
SAMPLE_US = 5 * MS
# How far a figure may be from the truth. Counts and outages must be exact.
_TOLERANCES = {
    SLOW: 20 * MS,  # a fifth of the shortest piece of slow time
    TWO_LEADERS: 4 * SAMPLE_US,  # both ends of two periods
    DETECTION: MS,  # a re-enactment's clock separates simultaneous events by a microsecond each
}
_OLDER_MIN_US = 100 * MS  # a client that has just been added sends its first request within this time
_BARS = ("fault", "leaders", "stale_leaders", "candidates", "pre_candidates", "client_outages", "slow", "suspicions")


class Lane:
    """One lane, with the truth that the sentence and the labels are checked against.

    The raw run has no exact figure for every time. Those are taken from the lane's bars, which another rule checks.

    Attributes:
        outage_head_us: How long before the period an outage began, or 0.
    """

    def __init__(self, answer, seen, raw, real):
        self.seen = seen
        self.raw = raw
        self._period_us = (answer.start_us, answer.end_us)
        drawn = read_figures(seen, *self._period_us)
        self.figures = drawn | raw.measure(*self._period_us) | {name: drawn[name] for name in (SLOW, TWO_LEADERS)}
        outages = _list_pairs(seen.client_outages) if raw.zones else raw.find_outages_and_slow_time()[0]
        self._outages = select_whole(outages, *self._period_us)
        self.outage_count = len(self._outages)
        self.outage_head_us = max([0, *(answer.start_us - start_us for start_us, _ in self._outages)])
        self._real_outages = [] if raw.zones else real.find_outages_and_slow_time()[0]

    def has_time(self, name, text):
        """Return whether the text has this lane's figure, with "at least" if and only if it may be too low."""
        if not is_printed_as(text, self.figures[name]):
            return False
        is_bound = text.startswith("at least")
        periods = {OUTAGE: self._outages, TWO_LEADERS: _list_pairs(self.seen.stale_leaders)}.get(name, [])
        if any(start_us < self._period_us[1] <= end_us for start_us, end_us in periods):
            return is_bound
        if name != OUTAGE or not periods or self._has_success_before(periods[0][0]):
            return not is_bound
        # The clients have just been added, so only the real run's own can show that the outage is older.
        first_us = periods[0][0]
        is_older = any(start_us + _OLDER_MIN_US < first_us < end_us for start_us, end_us in self._real_outages)
        return is_bound or not is_older

    def list_changes(self):
        """List the raw changes of leadership and suspicion, and the start of each campaign, in the period."""
        start_us, end_us = self._period_us
        roles = [(each.at_us, each.node, each.role) for each in self.raw.find(RoleReported) if each.role != "follower"]
        return [change for change in [*roles, *self.raw.list_suspicions()] if start_us <= change[0] < end_us]

    def _has_success_before(self, at_us):
        return any(line.kind == "ok" and line.at_us <= at_us for line in self.raw.list_history())


def agrees(name, shown, true):
    return abs(shown - true) <= _TOLERANCES.get(name, 0)


def _list_pairs(periods):
    return [(period.start_us, period.end_us) for period in periods]


def _list_new_suspicions(lane, start_us, end_us):
    return sorted((period.start_us, period.node) for period in lane.suspicions if start_us <= period.start_us < end_us)


def read_figures(lane, start_us, end_us):
    """Return the measures that a reader can take from the bars of a lane."""
    bars = [*lane.leaders, *lane.candidates, *lane.pre_candidates]
    suspicions = _list_new_suspicions(lane, start_us, end_us)
    figures = {
        ELECTIONS: sum(start_us <= at_us < end_us for at_us in lane.elected_at_us),
        TERM: max((bar.term for bar in bars if bar.start_us < end_us), default=0),
        SUSPICIONS: len(suspicions),
        OUTAGE: total_us(select_whole(_list_pairs(lane.client_outages), start_us, end_us), 0, end_us),
        SLOW: total_us(_list_pairs(lane.slow), start_us, end_us),
        TWO_LEADERS: total_us(_list_pairs(lane.stale_leaders), start_us, end_us),
    }
    if suspicions:
        figures[DETECTION] = suspicions[0][0] - start_us
    return figures


def list_different_bars(upper, lower, start_us, end_us):
    """Return the names of the kinds of bar in which two lanes differ."""

    def list_visible(periods):
        return [
            (each.node, each.term, part) for each in periods for part in clip(_list_pairs([each]), start_us, end_us)
        ]

    return [name for name in _BARS if list_visible(getattr(upper, name)) != list_visible(getattr(lower, name))]


def find_false_figures(lane, raw, start_us, end_us):
    """Describe each way in which a lane differs from the raw run of its branch."""
    drawn = read_figures(lane, start_us, end_us)
    true = raw.measure(start_us, end_us)
    for name in (ELECTIONS, SUSPICIONS, OUTAGE, SLOW, TWO_LEADERS):
        if name in true and not agrees(name, drawn[name], true[name]):
            yield f"{name} is drawn as {drawn[name]}, but is {true[name]}"
    suspicions = sorted(each for each in raw.list_suspicions() if start_us <= each[0] < end_us)
    if drawn[SUSPICIONS] == true[SUSPICIONS] and _list_new_suspicions(lane, start_us, end_us) != suspicions:
        yield "suspicions are drawn at other times, or of other nodes"
    outages = clip(raw.find_outages_and_slow_time()[0], start_us, end_us)
    if drawn[OUTAGE] == true.get(OUTAGE) and clip(_list_pairs(lane.client_outages), start_us, end_us) != outages:
        yield "outages are drawn at other times"
    spans = raw.list_spans()
    # A term has no bar if its only candidate is down, or campaigned between two samples.
    if not _find_highest_lasting_term(spans, start_us, end_us) <= drawn[TERM] <= true[TERM]:
        yield f"{TERM} is drawn as {drawn[TERM]}, but is {true[TERM]}"
    yield from _find_false_leader(lane, spans, start_us, end_us)


def _find_highest_lasting_term(spans, start_us, end_us):
    terms = [0]
    for span in spans:
        if total_us([(span.start_us, span.end_us)], start_us, end_us) > 2 * SAMPLE_US:
            terms += [term for role, term in span.roles.values() if role != "follower"]
    return max(terms)


def _find_false_leader(lane, spans, start_us, end_us):
    for at_us in range(start_us, end_us - SAMPLE_US, SAMPLE_US):
        drawn = [(bar.term, bar.node) for bar in lane.leaders if bar.start_us <= at_us < bar.end_us]
        near = [span for span in spans if span.start_us - SAMPLE_US <= at_us <= span.end_us + SAMPLE_US]
        true = [span.list_leaders()[-1:] for span in near]
        if drawn not in true:
            yield f"the leader at {at_us} is drawn as {drawn}, but is {true[0]}"
            return
