"""Judges what the φ screen says about the silence that it shows: what each detector made of it, or will.

The picture identifies that silence by its length, if it has ended. Otherwise it is the one of the last report.
"""

import re

from cluster.core.types import MS, SECOND
from tests.audits.screens.durations import DURATION, RESOLUTION_US, parse_duration


def _list_shown(sample):
    """Return the silences that the picture may be showing."""
    pair = sample.source.pair
    picture = next(each.text for each in reversed(sample.texts) if (each.pane, each.pair) == ("phipicture", pair))
    reported_us = sample.last_timers(pair[0]).at_us
    silences = sample.history.silences[pair]
    current = [each for each in silences if each.began_us <= reported_us][-1]
    ended = [each for each in silences if each.ended_us <= sample.at_us]
    if found := re.search(f"was silent for ({DURATION})", picture):
        return [each for each in ended if parse_duration(found[1]).matches(each.ended_us - each.began_us)]
    if found := re.search(f"{pair[0]} counted ({DURATION})", picture):
        return [*(each for each in ended if parse_duration(found[1]).matches(each.counted_us)), current]
    return [current]


def _list_convictions(sample):
    """Return, for each silence that may be shown, the counted silence after which each detector convicted."""
    reported_us = sample.last_timers(sample.source.pair[0]).at_us
    timeout_us = sample.history.policy.detect.timeout_us
    found = []
    for silence in _list_shown(sample):
        reported = {name: after_us for name, (at_us, after_us) in silence.convictions.items() if at_us <= reported_us}
        found.append(reported)
        if reported_us < silence.ended_us <= sample.at_us:  # the start and the end of a suspicion are reported at once
            found.append({name: after_us for name, (_, after_us) in silence.convictions.items()})
        if abs(silence.counted_us - timeout_us) <= RESOLUTION_US:  # the reports cannot tell which came first
            found.append(reported | {"timeout": timeout_us})
            found.append({name: after_us for name, after_us in reported.items() if name != "timeout"})
    # A clock that jumps passes the timeout's limit too, so that limit is as true a figure as the one after the jump.
    return [*found, *(each | {"timeout": timeout_us} for each in found if "timeout" in each)]


def _allow_for_limit(time):
    """A limit is derived from a mean and a deviation in whole milliseconds."""
    return time._replace(last_digit_us=max(time.last_digit_us, 5 * MS))


def convicted(sample, detector="timeout", time=None):
    after_us = [each[detector] for each in _list_convictions(sample) if detector in each]
    return any(time is None or _allow_for_limit(time).matches(each) for each in after_us)


def tolerated(sample, detector="timeout"):
    return any(detector not in each for each in _list_convictions(sample))


def kept_trusting(sample):
    return tolerated(sample, "akka")


def noticed_later(sample, time):
    both = [each for each in _list_convictions(sample) if each.keys() >= {"akka", "timeout"}]
    return any(_allow_for_limit(time).matches(each["timeout"] - each["akka"]) for each in both)


def noticed_sooner(sample, time):
    return noticed_later(sample, time._replace(us=-time.us))


def reached_level(sample, number):
    """A level at the threshold means a suspicion, unless the observer's own pause has held that back."""
    observer = sample.source.pair[0]
    if number < sample.now.places.policy_of(observer, sample.history.policy).detect.threshold:
        return kept_trusting(sample)
    was_paused = any(fault.kind == "pause" and observer in fault.targets for fault in sample.faults)
    return convicted(sample, "akka") or (None if was_paused else False)


def ended_ago(sample, number=0):
    """The silence ended, or was last reported, this many whole seconds ago."""
    reported_us = sample.last_timers(sample.source.pair[0]).at_us
    ages_us = [sample.at_us - each.ended_us for each in _list_shown(sample)]
    ages_us += [sample.at_us - reported_us for each in _list_shown(sample) if each.ended_us > reported_us]
    return any(number * SECOND - 10 * MS <= age_us <= (number + 1) * SECOND + 10 * MS for age_us in ages_us)


def has_time_left(sample, detector, time):
    observer, peer = sample.source.pair
    return _allow_for_limit(time).matches(sample.last_timers(observer).left_us[peer, detector])
