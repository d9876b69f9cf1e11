"""Judges statements about zones, their clients and the nodes' own settings.

A time for a commit or an acknowledgement is compared with those of the next few entries that the leader appends. Each
function takes the `Sample` and the values in the statement. It returns None if the run cannot decide.
"""

from functools import lru_cache
from typing import NamedTuple

from cluster.core.types import MS, SECOND
from tests.audits.screens import raft_claims as raft
from tests.audits.screens.sample import REPORT_INTERVAL_US
from tests.audits.screens.truth import COUNT_INTERVAL_US, NEVER_US

_ENTRIES = 5
_HORIZON_US = 3 * SECOND  # for those entries to be appended and committed
_BACKLOG = 50  # a follower that lacks this many entries is catching up
_MACHINE_US = 6 * MS  # a simulated machine's own link, disk and CPU add less than this to a commit


class Replication(NamedTuple):
    """The time from an entry's append to its commit, and to the arrival of each voter's acknowledgement."""

    commit_us: int
    acks_us: dict


@lru_cache(maxsize=1)
def _list_replications(sample):
    leader = sample.now.leader
    if not leader:
        return []
    term = sample.now.nodes[leader].term
    moments = sample.history.between(sample.at_us, min(sample.at_us + _HORIZON_US, sample.unchanged_until_us - 1))
    moments = [each for each in moments if (each.leader, each.nodes[leader].term) == (leader, term)]

    def find_us(node, field, index):
        reached = (
            each for each in moments if each.nodes[node].term == term and getattr(each.nodes[node], field) >= index
        )
        return next((each.at_us for each in reached), NEVER_US)

    replications = []
    first = sample.now.nodes[leader].last_index + 1
    for index in range(first, first + _ENTRIES):
        appended_us = find_us(leader, "last_index", index)
        committed_us = find_us(leader, "commit", index)
        if committed_us == NEVER_US:
            break
        acks_us = {
            node: find_us(node, "durable_index", index) + sample.now.delays_us.get((node, leader), 0) - appended_us
            for node in sample.now.nodes
        }
        replications.append(Replication(committed_us - appended_us, acks_us))
    return replications


def _is_calm(sample):
    """Return whether nothing but fixed delays holds up an entry, now or from the last two seconds."""
    recent = [fault for fault in sample.faults if fault.ended_us > sample.at_us - 2 * SECOND]
    is_steady = all(fault in sample.active_faults and fault.kind in ("cut", "isolate", "crash") for fault in recent)
    leaders = {moment.leader for moment in sample.history.between(sample.at_us - SECOND, sample.at_us)}
    lengths = [sample.now.nodes[node].last_index for node in sample.now.reached_by(sample.now.leader)]
    return is_steady and len(leaders) == 1 and max(lengths) - min(lengths) < _BACKLOG


def _is_lower_bound(sample, claimed_us, real_us):
    """No entry is faster, and in a calm cluster, some entry is about that fast."""
    if not real_us or min(real_us) > _HORIZON_US:
        return None
    is_reached = min(real_us) <= claimed_us + _MACHINE_US or not _is_calm(sample)
    return min(real_us) >= claimed_us - MS and is_reached


def _find_least_us(time):
    """Return the shortest duration that is rounded to this text."""
    return 0 if time is None else time.us - time.last_digit_us / 2


def commits_in(sample, time=None):
    sample.tell("commit time", time and time.us)
    return _is_lower_bound(sample, _find_least_us(time), [each.commit_us for each in _list_replications(sample)])


def acknowledges_in(sample, node, time=None):
    return _is_lower_bound(sample, _find_least_us(time), [each.acks_us[node] for each in _list_replications(sample)])


def _holds_for_most(sample, holds):
    """A backlog can change the order of acknowledgements for a while, so only a calm cluster can refute it."""
    replications = _list_replications(sample)
    if replications and 2 * sum(map(holds, replications)) > len(replications):
        return True
    return False if replications and _is_calm(sample) else None


def is_in_quorum(sample, node):
    if sample.history.highest_commit(sample.at_us) - sample.now.nodes[node].last_index >= 2 * _BACKLOG:
        return False
    return _holds_for_most(sample, lambda each: each.acks_us[node] <= each.commit_us)


def is_tied(sample, node):
    return _holds_for_most(sample, lambda each: abs(each.acks_us[node] - each.commit_us) <= _MACHINE_US)


def is_not_needed(sample, node):
    """A majority has the entry without this node, no later than with it."""

    def is_spare(each):
        others_us = sorted(ack_us for other, ack_us in each.acks_us.items() if other != node)
        return others_us[sample.now.majority - 1] <= each.commit_us

    return _holds_for_most(sample, is_spare)


def commits_through(sample, zone):
    nodes = sample.now.places.zones.nodes_in(zone)
    return _holds_for_most(
        sample, lambda each: any(abs(each.acks_us[node] - each.commit_us) <= _MACHINE_US for node in nodes)
    )


def leads_from(sample, node, zone):
    return raft.leads(sample, node) and is_in_zone(sample, node, zone)


def is_in_zone(sample, node, zone):
    return node in sample.now.places.zones.nodes_in(zone)


def holds_nodes(sample, nodes, zone):
    return all(is_in_zone(sample, node, zone) for node in nodes)


def has_leader(sample, zone):
    return any(is_in_zone(sample, moment.leader, zone) for moment in sample.recent)


def is_apart(sample, zone, time, other):
    return time.matches(sample.now.places.zones.round_trip_us(zone, other))


def is_apart_from_node(sample, zone, node, time):
    return is_apart(sample, zone, time, sample.now.places.zones.zone_of(node))


def is_apart_from_leader(sample, zone, time):
    return any(is_apart_from_node(sample, zone, moment.leader, time) for moment in sample.recent if moment.leader)


def is_zone_in_state(sample, zone, zonestate):
    nodes = sample.now.places.zones.nodes_in(zone)
    if zonestate in ("down", "paused"):
        return raft.are_in_state(sample, nodes, zonestate)
    is_lost = any(not moment.reached_by(moment.leader) & set(nodes) for moment in sample.recent)
    return is_lost and (zonestate == "unavailable" or raft.are_in_state(sample, nodes, "up"))


def has_own_setting(sample, node, setting):
    return setting == ", ".join(each.describe() for each in sample.now.places.settings_of(node))


def has_election_timeout(sample, node, time):
    return time.matches(sample.now.places.policy_of(node, sample.history.policy).raft.election_min_us)


def has_heartbeat_interval(sample, node, time):
    return time.matches(sample.now.places.policy_of(node, sample.history.policy).raft.heartbeat_us)


# ---- clients


def _list_successes(sample, zone):
    """Return the zone's successful requests up to the latest count of the clients' operations."""
    counted_us = sample.at_us - sample.at_us % COUNT_INTERVAL_US
    return [each for each in sample.history.successes[zone] if each.at_us <= counted_us], counted_us


def has_median(sample, zone, kind, time):
    """The figure is the median of the last few requests of its kind."""
    successes, counted_us = _list_successes(sample, zone)
    latencies_us = [each.latency_us for each in successes if each.is_read == (kind == "read")]
    medians_us = [sorted(latencies_us[-size:])[(min(size, len(latencies_us)) - 1) // 2] for size in range(1, 8)]
    is_served = counted_us - successes[-1].at_us < 2 * SECOND
    return is_served and any(map(time.matches, medians_us))


def is_unserved(sample, zone, time=None):
    """A client sends its next request within a tenth of a second, so the time counts from about the last success."""
    successes, counted_us = _list_successes(sample, zone)
    silence_us = counted_us - (successes[-1].at_us if successes else sample.history.clients_began_us)
    if time is None:
        return silence_us >= SECOND
    return -time.last_digit_us <= silence_us - time.us <= time.last_digit_us + REPORT_INTERVAL_US


def is_cut_off_from(sample, zone, node):
    nodes = sample.now.places.zones.nodes_in(zone)
    return raft.leads(sample, node) and all({(each, node), (node, each)} & sample.now.cut for each in nodes)


def _list_gaps_us(times_us, until_us):
    return [end_us - start_us for start_us, end_us in zip(times_us, [*times_us[1:], until_us], strict=True)]


def was_unserved(sample, zone, time=None):
    """The zone's long silences add up to at least this time."""
    times_us = [sample.history.clients_began_us, *(each.at_us for each in _list_successes(sample, zone)[0])]
    total_us = sum(gap_us for gap_us in _list_gaps_us(times_us, sample.at_us) if gap_us >= SECOND)
    return total_us > 0 and _find_least_us(time) <= total_us


def had_outage(sample, time):
    """No client had a success for this long, in gaps of at least a tenth of a second."""
    successes = [
        each.at_us for zone in sample.history.successes.values() for each in zone if each.at_us <= sample.at_us
    ]
    gaps_us = _list_gaps_us(sorted([sample.history.clients_began_us, *successes]), sample.at_us)
    return _find_least_us(time) <= sum(gap_us for gap_us in gaps_us if gap_us >= 100 * MS)
