"""Reads the figures that a lane draws, and compares them with the raw events of the lane's branch."""

from cluster.core.types import MS
from tests.audits.what_if.outages import clip, total_us
from tests.audits.what_if.raw_run import DETECTION, ELECTIONS, OUTAGE, SLOW, SUSPICIONS, TERM, TWO_LEADERS

# The product samples the roles every 5 ms, so a bar can begin or end that much too early.
_SAMPLE_US = 5 * MS
# How far a figure may be from the truth. Counts and outages must be exact.
_TOLERANCES = {
    SLOW: 20 * MS,  # a fifth of the shortest piece of slow time
    TWO_LEADERS: 4 * _SAMPLE_US,  # both ends of two periods
    DETECTION: MS,  # a re-enactment's clock separates simultaneous events by a microsecond each
}
_BARS = ("fault", "leaders", "stale_leaders", "candidates", "pre_candidates", "client_outages", "slow", "suspicions")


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
        OUTAGE: total_us(_list_pairs(lane.client_outages), start_us, end_us),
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
        if total_us([(span.start_us, span.end_us)], start_us, end_us) > 2 * _SAMPLE_US:
            terms += [term for role, term in span.roles.values() if role != "follower"]
    return max(terms)


def _find_false_leader(lane, spans, start_us, end_us):
    for at_us in range(start_us, end_us - _SAMPLE_US, _SAMPLE_US):
        drawn = [(bar.term, bar.node) for bar in lane.leaders if bar.start_us <= at_us < bar.end_us]
        near = [span for span in spans if span.start_us - _SAMPLE_US <= at_us <= span.end_us + _SAMPLE_US]
        true = [span.list_leaders()[-1:] for span in near]
        if drawn not in true:
            yield f"the leader at {at_us} is drawn as {drawn}, but is {true[0]}"
            return
