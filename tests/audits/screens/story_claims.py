"""Judges the effects that the EVENTS pane and the faults screen list under an action, and the faults' harm.

Each function takes the `Sample` and the values in the statement. It returns None if the run cannot decide.
"""

import re
from bisect import bisect_right
from functools import partial
from itertools import pairwise

from cluster.core.types import MS, SECOND
from tests.audits.screens import zone_claims
from tests.audits.screens.raft_claims import FAULT_KINDS
from tests.audits.screens.sample import REPORT_INTERVAL_US

# The faults screen is redrawn with each measurement of the clients: twice a second, at the next report.
_REDRAW_US = SECOND // 2 + REPORT_INTERVAL_US
_AFTERMATH_US = 3 * SECOND  # for this long after its end, a fault shares the blame for an outage
_MEASURING_US = 1_500 * MS  # clients can take this long to report harm
_HEADING = re.compile(r"^00:(\d\d) ", re.MULTILINE)
_PAIRS = re.compile(r"φ ((?:n\d ?)+) suspects? ((?:n\d ?)+)")


def _list_action_times_us(sample):
    """Return the times of the actions in the second that the heading above the statement gives."""
    headings = _HEADING.findall(sample.source.text, 0, sample.match.end())
    times_us = [
        0,
        *sample.history.places_changes_us,
        *sample.history.fault_changes_us,
        *(each.at_us for each in sample.history.receipts[:1]),
    ]
    return [at_us for at_us in times_us if headings and at_us // SECOND == int(headings[-1])]


def _follows_action(sample, time, times_us):
    return any(time.matches(at_us - action_us) for action_us in _list_action_times_us(sample) for at_us in times_us)


def began_in_second(sample, number, verb):
    return any(each.kind == FAULT_KINDS.get(verb, verb) and each.began_us // SECOND == number for each in sample.faults)


def ended_in_second(sample, number):
    return any(fault.ended_us // SECOND == number for fault in sample.faults if fault.ended_us <= sample.at_us)


def was_elected(sample, time, node, term=None):
    elections = [each for each in sample.history.role_changes if (each[1], each[3].role) == (node, "leader")]
    return _follows_action(sample, time, [at_us for at_us, _, _, new in elections if term in (None, new.term)])


def stepped_down(sample, time, node):
    changes = sample.history.role_changes
    return _follows_action(sample, time, [at for at, name, old, _ in changes if (name, old.role) == (node, "leader")])


def changed_opinions(sample, time, nodes, verb, peers):
    """Every observer changed its opinion of every peer since the action, and one of them at this time."""
    since_us = min(_list_action_times_us(sample), default=0)
    verdicts = [each for each in sample.verdicts if each.at_us >= since_us and each.is_suspected == (verb == "suspect")]
    verdicts = [each for each in verdicts if each.observer in nodes and each.peer in peers]
    if len({(each.observer, each.peer) for each in verdicts}) < len(nodes) * len(peers):
        return False
    return _follows_action(sample, time, [each.at_us for each in verdicts])


def lost_quorum(sample, time, node=None):
    def is_lost(moment):
        return len(moment.reached_by(node)) < moment.majority if node else not moment.has_writable_majority

    return _follows_action(
        sample, time, [each.at_us for each in sample.history.between(0, sample.at_us) if is_lost(each)]
    )


def regained_quorum(sample, time):
    moments = sample.history.between(0, sample.at_us)
    has_quorum = [(each.at_us, each.has_writable_majority) for each in moments]
    return _follows_action(sample, time, [at_us for (_, had), (at_us, has) in pairwise(has_quorum) if has and not had])


def committed_again(sample, time):
    """Commits are learned from reports, so one must have happened in the report interval before this time."""
    commits_us = _list_commit_times_us(sample)
    late_us = [at_us + delay_us for at_us in commits_us for delay_us in range(0, REPORT_INTERVAL_US + 1, 4 * MS)]
    return _follows_action(sample, time, late_us)


def rumor_arrived(sample, time, nodes=None):
    """The nodes, or else all, have received the rumor, and one of them at this time."""
    nodes = set(nodes or sample.now.nodes)
    receipts = [each for each in sample.history.receipts if each.node in nodes and each.at_us <= sample.at_us]
    has_reached_all = {each.node for each in receipts} == nodes
    return has_reached_all and _follows_action(sample, time, [each.at_us for each in receipts])


def _list_single_fault_suspicions(sample):
    """Return the suspicions that began during the only fault so far, or None if they may have several causes."""
    if len(sample.faults) != 1:
        return None
    (fault,) = sample.faults
    return [each for each in sample.verdicts if each.is_suspected and each.at_us >= fault.began_us]


def shows_first_suspicion(sample, time):
    """Judge the first suspicion that is listed. A fault's effects must not seem to begin later than they did."""
    if "suspect" in sample.source.text[: sample.match.start()].partition("\n00:")[2]:
        return True  # not the first
    suspicions = _list_single_fault_suspicions(sample)
    if not suspicions or suspicions[0].at_us > sample.faults[0].ended_us:
        return None
    first_us = suspicions[0].at_us - sample.faults[0].began_us
    return time.us <= first_us + SECOND // 2  # a line stands for a group of suspicions, and has the time of one


def count_suspicions(sample, number):
    """The number and the suspicions that have lines of their own add up to all."""
    suspicions = _list_single_fault_suspicions(sample)
    if suspicions is None or sample.faults[0].ended_us <= sample.at_us:
        return None
    text = sample.source.text
    listed = sum(len(nodes.split()) * len(peers.split()) for nodes, peers in _PAIRS.findall(text))
    listed += sum(map(int, re.findall(r"Cause unclear: (\d+)", text)))
    if "more)" in text or "…" in text:  # a small pane hides lines
        return number <= len(suspicions)
    return listed + number == len(suspicions)


def overlapped(sample, number):
    """The fault was active together with another, or within the time in which a failover may still be under way."""
    fault = sample.history.faults[number]
    for other in sample.faults:
        gap_us = max(other.began_us - fault.ended_us, fault.began_us - other.ended_us)
        if other is not fault and gap_us <= _AFTERMATH_US:
            return True
    return False


def _list_redraw_times_us(sample):
    return range(sample.at_us - _REDRAW_US, sample.at_us + 1, MS)


def has_lasted(sample, number, time):
    fault = sample.history.faults[number]
    ages_us = [at_us - fault.began_us for at_us in _list_redraw_times_us(sample)]
    return fault in sample.active_faults and any(map(time.matches, ages_us))


def has_time_left(sample, number, time):
    fault = sample.history.faults[number]
    return any(time.matches(fault.until_us - at_us) for at_us in _list_redraw_times_us(sample))


def lasted(sample, number, time):
    fault = sample.history.faults[number]
    return fault.ended_us <= sample.at_us and time.matches(fault.ended_us - fault.began_us)


def _list_commit_times_us(sample):
    return [at_us for at_us in sample.history.commit_times_us if at_us <= sample.at_us]


def _list_commit_gaps_us(sample):
    return [end_us - start_us for start_us, end_us in pairwise([*_list_commit_times_us(sample), sample.at_us])]


def had_outage(sample, time):
    """Commits are sampled twice a second, so each outage may be measured that much too long, but not invented."""
    if sample.history.clients_began_us is not None:
        return zone_claims.had_outage(sample, time)
    gaps_us = [gap_us for gap_us in _list_commit_gaps_us(sample) if gap_us > SECOND // 3]
    return time.us <= sum(gaps_us) + len(gaps_us) * SECOND // 2


def had_no_outage(sample):
    """The screen admits that it can miss a short outage. Two seconds are not short."""
    return max(_list_commit_gaps_us(sample)) < 2 * SECOND


def _list_aftermath_changes(sample, number, changes):
    """Return those of the (time, ...) records that fall into a fault or its aftermath."""
    fault = sample.history.faults[number]
    return [each for each in changes if fault.began_us <= each[0] <= min(sample.at_us, fault.ended_us + _AFTERMATH_US)]


def was_followed_by_election(sample, number):
    changes = _list_aftermath_changes(sample, number, sample.history.role_changes)
    return any(new.role == "leader" for _, _, _, new in changes)


def was_followed_by_suspicion(sample, number):
    return any(each.is_suspected for each in _list_aftermath_changes(sample, number, sample.verdicts))


def _measure_longest_gap_us(sample, start_us, end_us):
    commits_us = [at_us for at_us in _list_commit_times_us(sample) if start_us < at_us < end_us]
    return max(after - before for before, after in pairwise([start_us, *commits_us, end_us]))


def caused_no_outage(sample, number):
    """As for the whole run, two seconds without a commit are too long to miss."""
    fault = sample.history.faults[number]
    return _measure_longest_gap_us(sample, fault.began_us, min(fault.ended_us, sample.at_us)) < 2 * SECOND


def is_being_measured(sample, number):
    """The fault is too new for its harm to be known. Or else the clients have had to wait, which is not judged."""
    return sample.at_us - sample.history.faults[number].began_us <= _MEASURING_US + _REDRAW_US or None


def has_measured_no_fault(sample):
    """No fault has lasted for two measurements with commits throughout."""
    for fault in sample.faults:
        start_us = max(fault.began_us, sample.history.clients_began_us or 0)
        end_us = min(fault.ended_us, sample.at_us)
        if end_us - start_us > 2 * _REDRAW_US and _measure_longest_gap_us(sample, start_us, end_us) < SECOND // 4:
            return False
    return True


def has_peak_rate(sample, number):
    """The peak is no higher than the best half second, and no lower than the mean since the first fault."""
    history = sample.history
    times_us = _list_commit_times_us(sample)
    count_until = history.highest_commit
    if history.clients_began_us is not None:
        times_us = sorted(each.at_us for zone in history.successes.values() for each in zone)
        count_until = partial(bisect_right, times_us)
    # Commits are learned from reports, so half a second can be credited with those of one more report interval.
    most = max(count_until(at_us + _REDRAW_US) - count_until(at_us - 1) for at_us in times_us if at_us <= sample.at_us)
    start_us = sample.faults[0].began_us if sample.faults else sample.at_us
    end_us = sample.at_us - _REDRAW_US
    least = 0
    if end_us - start_us > SECOND:
        least = (count_until(end_us) - count_until(start_us + _REDRAW_US)) * SECOND / (sample.at_us - start_us)
    return least <= number <= 2 * most


def count_cleared(sample, number, time=None):
    """At least so many suspicions have ended since the action, and one of them at this time."""
    since_us = min(_list_action_times_us(sample), default=0) if time else 0
    cleared_us = [each.at_us for each in sample.verdicts if not each.is_suspected and each.at_us >= since_us]
    return number <= len(cleared_us) and (time is None or _follows_action(sample, time, cleared_us))


def count_unexplained(sample, number, time):
    """At least so many suspicions have begun since this time after a fault's start, and one of them just then."""
    began_us = [each.at_us for each in sample.verdicts if each.is_suspected]
    firsts_us = [at_us for at_us in began_us for fault in sample.faults if time.matches(at_us - fault.began_us)]
    return bool(firsts_us) and number <= sum(at_us >= min(firsts_us) for at_us in began_us)


# ---- effects that no action explains, which have a line and a clock time of their own


def was_elected_in_second(sample, number, node, term):
    changes = [each for each in sample.history.role_changes if each[0] // SECOND == number]
    return any((name, new.role, new.term) == (node, "leader", term) for _, name, _, new in changes)


def stepped_down_in_second(sample, number, node):
    changes = [each for each in sample.history.role_changes if each[0] // SECOND == number]
    return any((name, old.role) == (node, "leader") for _, name, old, _ in changes)


def changed_opinions_in_second(sample, number, nodes, verb, peers):
    verdicts = [each for each in sample.verdicts if each.is_suspected == (verb == "suspect")]
    verdicts = [each for each in verdicts if each.observer in nodes and each.peer in peers]
    pairs = {(each.observer, each.peer) for each in verdicts}
    return len(pairs) == len(nodes) * len(peers) and any(each.at_us // SECOND == number for each in verdicts)
