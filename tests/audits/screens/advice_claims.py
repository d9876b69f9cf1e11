"""Judges the advice on the failure detector's settings, by running the same faults again with other settings.

Advice is right if it removes the false suspicions that the pause caused, and if it is not excessive: it exceeds the
smallest sufficient value by at most a half, or by 0.6 s if that is more.
"""

from cluster.core.types import MS, SECOND

_EXCESS_FACTOR_MAX = 1.5
_EXCESS_MAX_US = 600 * MS
_AFTER_PAUSE_US = 3 * SECOND  # a rerun waits this long for late heartbeats and suspicions
_ROUNDING_US = 100 * MS  # of a detection time


def _find_latest_pause(sample, peer):
    """Return the start and the end of the peer's latest pause."""
    began_us = ended_us = None
    for moment in reversed(sample.history.between(0, sample.at_us)):
        if moment.nodes[peer].process == "paused":
            began_us = moment.at_us
        elif began_us is None:
            ended_us = moment.at_us
        else:
            break
    return began_us, ended_us


def _is_falsely_suspected(history, peer, began_us, ended_us):
    """Return whether an observer suspected the peer in a silence that no outage but the pause had a part in."""
    for (observer, subject), silences in history.silences.items():
        for silence in silences:
            if subject != peer or "akka" not in silence.convictions or silence.began_us >= ended_us:
                continue
            suspected_us, _ = silence.convictions["akka"]
            moments = history.between(silence.began_us, suspected_us)
            outages = set().union(*(moment.outages(observer, peer) for moment in moments))
            if suspected_us >= began_us and outages <= {"paused"}:
                return True
    return False


def _is_sufficient(sample, peer, acceptable_pause_us):
    began_us, ended_us = _find_latest_pause(sample, peer)
    history = sample.history
    if acceptable_pause_us > history.policy.detect.acceptable_pause_us:
        command = f"tune acceptable-pause {int(acceptable_pause_us // MS)}ms"
        history = history.rerun(command, began_us - 1, ended_us + _AFTER_PAUSE_US)
    if history.at(began_us).nodes[peer].process != "paused":
        return None  # the pause has struck another node
    return not _is_falsely_suspected(history, peer, began_us, ended_us)


def removes_suspicion(sample, peer, time):
    return _is_sufficient(sample, peer, time.us)


def is_moderate(sample, peer, time):
    least_us = min(time.us / _EXCESS_FACTOR_MAX, time.us - _EXCESS_MAX_US)
    is_less_sufficient = _is_sufficient(sample, peer, least_us - MS)
    return None if is_less_sufficient is None else not is_less_sufficient


def has_cost(sample, peer, time, longest, before):
    """Some observer's limit is `before`. An acceptable pause of `time` makes it `longest`."""
    added_us = time.us - sample.history.policy.detect.acceptable_pause_us
    for observer in sample.now.nodes.keys() - {peer}:
        reported_us = sample.last_timers(observer).at_us
        limits_us = [limit_us for at_us, limit_us in sample.history.limits_us[observer, peer] if at_us <= reported_us]
        if max(abs(limits_us[-1] - before.us), abs(limits_us[-1] + added_us - longest.us)) <= _ROUNDING_US:
            return True
    return False
