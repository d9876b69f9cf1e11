"""Judges statements about suspicions, silences and the rumor.

Each function takes the `Sample` and the values in the statement. It returns None if the run cannot decide. On the φ
screen, the observer and the peer default to the pair that the screen shows.
"""

from functools import lru_cache
from itertools import pairwise, takewhile

from cluster.core.types import MS, SECOND
from tests.audits.screens.raft_claims import FAULT_KINDS
from tests.audits.screens.sample import REPORT_INTERVAL_US

# The words for a peer's real state. "" means that it is running and reachable.
OUTAGES = {
    "crashed": "down",
    "down": "down",
    "paused": "paused",
    "paused (alive)": "paused",
    "only paused": "paused",
    "partitioned": "unreachable",
    "unreachable": "unreachable",
    "cut off": "unreachable",
    "false": "",
    "false alarm": "",
    "but reachable": "",
}
_CLOCK_FAULTS = ("skew", "drift")


def _complete(sample, observer, peer):
    return observer or sample.source.pair[0], peer or sample.source.pair[1]


# ---- who is suspected


def suspects(sample, observer=None, peer=None, is_suspected=True):
    observer, peer = _complete(sample, observer, peer)
    if observer in sample.now.running:
        sample.tell(("suspects", observer, peer), is_suspected)
    return is_suspected in sample.opinions(observer, peer)


def trusts(sample, observer=None, peer=None):
    return suspects(sample, observer, peer, is_suspected=False)


def all_suspect(sample, nodes, peers):
    return all(suspects(sample, observer, peer) for observer in nodes for peer in peers)


def _count_suspecting(sample, peer):
    """Return the least and the greatest number of running nodes that suspect a peer, and the number of opinions."""
    opinions = [sample.opinions(observer, peer) for observer in sample.now.running - {peer}]
    return sum(each == {True} for each in opinions), sum(True in each for each in opinions), len(opinions)


def are_suspected_by_majority(sample, peers):
    unsure = sum(map(sample.has_just_started, sample.now.running))  # they may have no opinion yet
    for peer in sample.now.nodes:
        least, most, total = _count_suspecting(sample, peer)
        sample.tell(("a majority suspects", peer), peer in peers)
        if 2 * most <= total - unsure if peer in peers else 2 * least > total:
            return False
    return True


def is_suspected_by_majority(sample, peer):
    sample.tell(("a majority suspects", peer), True)
    _, most, total = _count_suspecting(sample, peer)
    return 2 * most > total - sum(map(sample.has_just_started, sample.now.running))


def are_suspected_by_minority(sample, peers, observer=None):
    if observer and not all_suspect(sample, [observer], peers):
        return False
    return are_suspected_by_majority(sample, []) and all(_count_suspecting(sample, peer)[1] for peer in peers)


def has_no_suspects(sample):
    pairs = [(observer, peer) for observer in sample.now.running for peer in sample.now.nodes if peer != observer]
    return all(trusts(sample, *pair) for pair in pairs)


def has_no_reports(sample):
    return all(map(sample.has_just_started, sample.now.running))


def see_alive(sample, nodes, found):
    total = len(sample.now.nodes)
    return all(found in {total - len(state.suspects) for state in sample.reported(node)} for node in nodes)


def changed_opinion(sample, observer, peer, time, verb):
    is_suspected = verb == "suspected"
    times_us = [each.at_us for each in sample.verdicts if each[1:] == (observer, peer, is_suspected)]
    return any(time.matches(sample.at_us - at_us) for at_us in times_us)


def will_suspect(sample, observer, peer):
    """The prediction has no condition in its words, so it is false if a heartbeat is about to arrive."""
    return sample.foresees(2_000 * MS, lambda moment: peer in moment.nodes[observer].suspects)


# ---- whether rightly


def _list_suspicions_us(sample, observer, peer):
    return [each.at_us for each in sample.verdicts if each[1:] == (observer, peer, True)]


@lru_cache(maxsize=1_000)
def _explain_suspicion(history, observer, peer, at_us):
    """Return the outages that may be given as a suspicion's cause. "" is among them unless an outage is to blame.

    An outage is to blame if it lasts at the time of the suspicion, or if outages fill most of the silence. The
    observer does not count its own pauses, so an outage during one of them has added nothing.
    """
    start_us = history.last_heartbeat_us(observer, peer, at_us - 1)
    causes = set().union(*(moment.outages(observer, peer) for moment in history.between(start_us, at_us)))
    counted_us = history.measure_us(start_us, at_us, lambda moment: observer in moment.running)
    stopped_us = history.measure_us(
        start_us, at_us, lambda moment: observer in moment.running and moment.outages(observer, peer)
    )
    is_to_blame = history.at(at_us).outages(observer, peer) or 3 * stopped_us > 2 * counted_us
    if "unreachable" in history.at(at_us).outages(observer, peer):
        causes.discard("paused")  # which the screens count as a wrong suspicion
    return causes if is_to_blame else causes | {""}


def was_suspected_for(sample, observer, peer, cause):
    """Judge the cause that is given for one of the pair's suspicions, when it began."""
    suspicions_us = _list_suspicions_us(sample, observer, peer)
    return any(OUTAGES[cause] in _explain_suspicion(sample.history, observer, peer, at_us) for at_us in suspicions_us)


def is_peer_in_state(sample, cause, observer=None, peer=None):
    """Judge the peer's present state, as the cause of its silence."""
    observer, peer = _complete(sample, observer, peer)
    outages = sample.now.outages(observer, peer)
    if observer in sample.now.running:
        sample.tell(("why silent", observer, peer), OUTAGES[cause])
    if cause == "only paused":
        return outages == {"paused"}
    if cause == "false alarm":
        suspicions_us = _list_suspicions_us(sample, observer, peer)
        return not outages and "" in _explain_suspicion(sample.history, observer, peer, suspicions_us[-1])
    return OUTAGES[cause] in outages if OUTAGES[cause] else not outages


def are_peers_in_state(sample, nodes, verb, peers, cause):
    judge_opinion = suspects if verb.startswith("suspect") else trusts
    pairs = [(observer, peer) for observer in nodes for peer in peers]
    return all(judge_opinion(sample, *pair) and is_peer_in_state(sample, cause, *pair) for pair in pairs)


def is_running_but_unreachable(sample, peer):
    return peer in sample.now.running and is_peer_in_state(sample, "unreachable", peer=peer)


def is_unreachable_and_paused(sample, peer):
    return sample.now.outages(sample.source.pair[0], peer) == {"unreachable", "paused"}


def is_rightly_suspected(sample):
    return suspects(sample) and bool(sample.now.outages(*sample.source.pair) & {"down", "unreachable"})


def had_false_alarm(sample, peer, number=0):
    """A suspicion without an outage to blame has ended this many whole seconds ago."""
    observer = sample.source.pair[0]
    verdicts = [each for each in sample.verdicts if (each.observer, each.peer) == (observer, peer)]
    for began, ended in pairwise(verdicts):
        age_us = sample.at_us - ended.at_us
        is_that_old = number * SECOND - 10 * MS <= age_us <= (number + 1) * SECOND + 10 * MS
        if began.is_suspected and is_that_old and "" in _explain_suspicion(sample.history, observer, peer, began.at_us):
            return True
    return False


def has_named_fault_ended(sample, verb):
    kind = FAULT_KINDS.get(verb, verb)
    return any(fault.kind == kind and fault not in sample.active_faults for fault in sample.faults)


def is_back(sample, peer):
    observer = sample.source.pair[0]
    start_us = sample.history.last_heartbeat_us(observer, peer, sample.report_times_us(observer)[-1])
    had_outage = any(moment.outages(observer, peer) for moment in sample.history.between(start_us, sample.at_us))
    return had_outage and not sample.now.outages(observer, peer)


def reach_each_other(sample, node, peer):
    return (node, peer) in sample.now.dead_links and not sample.now.is_unreachable(node, peer)


def is_false_alarm_now(sample, peer):
    """A sentence in the present tense, without an age, must be about a suspicion that still holds."""
    return True in sample.opinions(sample.source.pair[0], peer) and is_peer_in_state(sample, "false alarm", peer=peer)


def is_named_fault_active(sample, verb):
    """Advice to heal must be about the fault that the sentence names."""
    return any(fault.kind == FAULT_KINDS.get(verb, verb) for fault in sample.active_faults)


def is_outage_healable(sample, peer):
    return bool(sample.now.outages(sample.source.pair[0], peer))


def was_suspected_in_pause(sample, peer, time):
    began_us = 0
    for before, after in pairwise(sample.history.between(0, sample.at_us)):
        if before.nodes[peer].process != "paused":
            began_us = after.at_us
        elif after.nodes[peer].process != "paused" and time.matches(after.at_us - began_us):
            return any(each.peer == peer and each.is_suspected and each.at_us > began_us for each in sample.verdicts)
    return False


# ---- silences


def is_silent_for(sample, time, peer=None):
    observer, peer = _complete(sample, None, peer)
    times_us = sample.report_times_us(observer)
    return any(time.matches(at_us - sample.history.last_heartbeat_us(observer, peer, at_us)) for at_us in times_us)


def _find_silences(sample, time, peer):
    """Return the start and the end of the silences of this length, ended or not."""
    observer, peer = _complete(sample, None, peer)
    arrivals_us = [at_us for at_us in sample.history.heartbeats_us[observer, peer] if at_us <= sample.at_us]
    silences = [(start_us, end_us) for start_us, end_us in pairwise(arrivals_us) if time.matches(end_us - start_us)]
    for at_us in sample.report_times_us(observer):
        start_us = sample.history.last_heartbeat_us(observer, peer, at_us)
        if time.matches(at_us - start_us):
            return [*silences, (start_us, at_us)]
    return silences


def was_silent_for(sample, time, peer=None):
    return bool(_find_silences(sample, time, peer))


def was_silent_because(sample, peer, cause, time):
    """Judge the cause alone, because `was_silent_for` judges the length."""
    observer = sample.source.pair[0]
    silences = _find_silences(sample, time, peer)
    moments = [moment for silence in silences for moment in sample.history.between(*silence)]
    return any(OUTAGES[cause] in moment.outages(observer, peer) for moment in moments) if silences else None


def measured_silence(sample, time, observer=None):
    """An observer's own measurement follows its clock."""
    observer = observer or sample.source.pair[0]
    if was_silent_for(sample, time) or _is_counted_part_of_a_silence(sample, observer, time):
        return True
    peer = sample.source.pair[1]
    ended_us = [each.counted_us for each in sample.history.silences[observer, peer] if each.ended_us <= sample.at_us]
    ongoing_us = sample.history.policy.detect.timeout_us - sample.last_timers(observer).left_us[peer, "timeout"]
    return any(map(time.matches, [*ended_us, ongoing_us]))


def was_whole_silence(sample, time):
    has_clock_fault = any(
        each.kind in _CLOCK_FAULTS and sample.source.pair[0] in each.targets for each in sample.faults
    )
    return was_silent_for(sample, time) or (None if has_clock_fault else False)


def _is_counted_part_of_a_silence(sample, observer, time):
    """An observer leaves out its own pauses. Its last report before one is up to a report interval older."""
    arrivals_us = [at_us for at_us in sample.history.heartbeats_us[sample.source.pair] if at_us <= sample.at_us]
    time = time._replace(last_digit_us=time.last_digit_us + REPORT_INTERVAL_US)
    for start_us, end_us in pairwise([*arrivals_us, sample.at_us]):
        paused_us = sample.history.measure_us(start_us, end_us, lambda moment: observer not in moment.running)
        if paused_us and time.matches(end_us - start_us - paused_us):
            return True
    return False


def was_paused_for(sample, time):
    """The time that the observer does not count is the time for which it was paused, in some silence of the peer."""
    observer, peer = sample.source.pair
    if any(fault.kind in _CLOCK_FAULTS and observer in fault.targets for fault in sample.faults):
        return None
    arrivals_us = [at_us for at_us in sample.history.heartbeats_us[observer, peer] if at_us <= sample.at_us]
    # The observer notices a pause by the gap since its last timer, and reports up to one interval before a pause.
    time = time._replace(last_digit_us=time.last_digit_us + REPORT_INTERVAL_US)
    for start_us, end_us in pairwise([*arrivals_us, sample.at_us]):
        if time.matches(sample.history.measure_us(start_us, end_us, lambda moment: observer not in moment.running)):
            return True
    return False


def is_level_consistent(sample, number):
    """The level that the screen shows has reached the threshold only if the observer suspects, or is holding back."""
    observer, peer = sample.source.pair
    if number < sample.now.places.policy_of(observer, sample.history.policy).detect.threshold:
        return trusts(sample, observer, peer)
    return True in sample.opinions(observer, peer) or (None if was_observer_paused(sample) else False)


def has_limit(sample, time):
    """The screen may show an earlier silence, so any limit that the observer has had will do."""
    limits = sample.history.limits_us[sample.source.pair]
    time = time._replace(last_digit_us=max(time.last_digit_us, 5 * MS))  # it is derived from whole milliseconds
    return any(at_us <= sample.at_us and time.matches(limit_us) for at_us, limit_us in limits)


def was_detected_in(sample, observer, peer, time):
    suspected_us = _list_suspicions_us(sample, observer, peer)[-1]
    return any(time.matches(suspected_us - each) for each in sample.history.fault_changes_us)


def would_timeout_be_wrong(sample):
    """A suspicion is right if the peer is down or unreachable, so judge only one that still holds."""
    observer, peer = sample.source.pair
    if sample.opinions(observer, peer) != {True}:
        return None
    return not sample.now.outages(observer, peer) - {"paused"}


def ever_suspected(sample, observer=None, peer=None):
    return bool(_list_suspicions_us(sample, *_complete(sample, observer, peer)))


def gets_heartbeats(sample, observer, peer):
    return not sample.now.outages(observer, peer) and trusts(sample, observer, peer)


def has_no_heartbeat_yet(sample, observer=None, peer=None):
    observer, peer = _complete(sample, observer, peer)
    oldest_us = sample.report_times_us(observer)[-1]
    start_us = sample.history.last_heartbeat_us(observer, peer, oldest_us)
    return not start_us or any(
        moment.nodes[observer].process == "down" for moment in sample.history.between(start_us, sample.at_us)
    )


def was_observer_paused(sample, observer=None):
    observer = observer or sample.source.pair[0]
    return any(fault.kind == "pause" and observer in fault.targets for fault in sample.faults)


def list_suspects_by_accuracy(sample, outages):
    """Return the peers that a running observer has suspected while one of `outages` held. "" means none."""
    found = set()
    for moment in takewhile(lambda each: each.at_us <= sample.at_us, sample.history.suspicion_moments):
        for observer in moment.running:
            for peer in moment.nodes[observer].suspects:
                present = moment.outages(observer, peer)
                if present - {"paused"}:
                    present.discard("paused")
                if (present or {""}) & outages:
                    found.add(peer)
    for verdict in sample.verdicts:  # a suspicion can begin just after its outage has ended
        if (
            verdict.is_suspected
            and _explain_suspicion(sample.history, verdict.observer, verdict.peer, verdict.at_us) & outages
        ):
            found.add(verdict.peer)
    return found


def were_suspected_rightly(sample, peers):
    return set(peers) <= list_suspects_by_accuracy(sample, {"down", "unreachable"})


def were_suspected_in_pause(sample, peers):
    return set(peers) <= list_suspects_by_accuracy(sample, {"paused"})


def were_suspected_falsely(sample, peers):
    suspicions = [each for each in sample.verdicts if each.is_suspected]
    false = {
        each.peer
        for each in suspicions
        if "" in _explain_suspicion(sample.history, each.observer, each.peer, each.at_us)
    }
    return set(peers) <= false


def was_nobody_suspected(sample):
    return not sample.verdicts


def _bound_alarms(sample, detector, outages):
    """Return the least and the greatest number of a detector's suspicions that may have one of these causes."""
    causes = []
    for pair, silences in sample.history.silences.items():
        times_us = [each.convictions[detector][0] for each in silences if detector in each.convictions]
        causes += [_explain_suspicion(sample.history, *pair, at_us) for at_us in times_us if at_us <= sample.at_us]
    return sum(each <= outages for each in causes), sum(bool(each & outages) for each in causes)


def _count_alarms(sample, number, outages):
    least, most = _bound_alarms(sample, "akka", outages)
    return least <= number <= most


def count_false_alarms(sample, number):
    return _count_alarms(sample, number, {""})


def count_pause_alarms(sample, number):
    return _count_alarms(sample, number, {"paused"})


def count_true_alarms(sample, number):
    return _count_alarms(sample, number, {"down", "unreachable"})


def has_fewer_false_alarms(sample, detector="akka"):
    other = "timeout" if detector == "akka" else "akka"
    return _bound_alarms(sample, detector, {""})[0] < _bound_alarms(sample, other, {""})[1]


# ---- the rumor. Its arrivals are reported at once.


def _list_holders(sample):
    return {name for name, node in sample.now.nodes.items() if node.has_rumor}


def count_holders(sample, found, total=None):
    sample.tell("nodes with the rumor", found)
    return len(_list_holders(sample)) == found and (total or found) == len(sample.now.nodes)


def has_rumor(sample, node):
    return node in _list_holders(sample)


def lack_rumor(sample, nodes):
    return not _list_holders(sample) & set(nodes)


def has_no_rumor_started(sample):
    return not any(receipt.at_us <= sample.at_us for receipt in sample.history.receipts)


def is_rumor_gone(sample):
    return not _list_holders(sample)


def is_rumor_withdrawn(sample):
    origin = sample.history.receipts[0].node
    moments = sample.history.between(sample.history.receipts[0].at_us, sample.at_us)
    return any(
        before.nodes[origin].process == "down" != after.nodes[origin].process for before, after in pairwise(moments)
    )


def is_no_rumor_spreading(sample):
    return has_no_rumor_started(sample) or is_rumor_withdrawn(sample)


def are_cut_off(sample, nodes):
    holders = _list_holders(sample)
    return all(sample.now.is_unreachable(node, holder) for node in nodes for holder in holders)


def wait_for_paused_holder(sample, nodes):
    now = sample.now
    reachable = [holder for node in nodes for holder in _list_holders(sample) if not now.is_unreachable(node, holder)]
    return bool(reachable) and now.running.isdisjoint(reachable)


def received(sample, node, sender=None, time=None):
    receipts = [each for each in sample.history.receipts if each.node == node and each.at_us <= sample.at_us]
    began_us = sample.history.receipts[0].at_us
    return any(
        sender in (None, each.sender) and (time is None or time.matches(each.at_us - began_us)) for each in receipts
    )


def received_last(sample, node, sender, time):
    receipts = [each for each in sample.history.receipts if each.at_us <= sample.at_us]
    last = {each.node for each in receipts if each.at_us == receipts[-1].at_us}  # several can tie
    return node in last and received(sample, node, sender, time)


def spread_before_partition(sample):
    last_us = max(each.at_us for each in sample.history.receipts if each.at_us <= sample.at_us)
    return any(fault.kind in ("cut", "isolate") and fault.began_us >= last_us for fault in sample.active_faults)
