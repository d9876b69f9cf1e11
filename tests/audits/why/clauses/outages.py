"""Checks the clauses about a missing leader, a missing majority, and writes that are not committed."""

import re
from itertools import pairwise

from cluster.core.effects import FromClient
from cluster.core.kv.ops import Get
from cluster.core.types import MS
from tests.audits.why.clauses.registry import DURATION, FAULT, NODES, checks, is_any, list_numbers
from tests.audits.why.events import list_leaderless_periods


@checks(rf"there (has been|was) no (?:working )?leader for {DURATION}")
def _leaderless(records, tense, duration):
    """The outage began with the run, a fault, a step-down or an election, and no leader has been elected since."""
    elections = records.list_role_changes(after="leader")
    end_us = records.now_us if tense == "has been" else elections.pop().at_us
    starts_us = [records.turns[0].at_us, *(fault.at_us for fault in records.faults.values())]
    starts_us += [turn.at_us for turn in (*records.list_role_changes(before="leader"), *elections[-1:])]
    since_us = elections[-1].at_us if elections else 0
    return is_any(duration, [end_us - start_us for start_us in starts_us if start_us >= since_us])


@checks(r"there (?:is|has been) no leader")
def _no_leader(records):
    """A deposed leader may still believe that it leads, but the newest one does not."""
    periods = list_leaderless_periods(records.all, records.now_us)
    elected = records.list_role_changes(after="leader")[-1]
    is_deposed = records.value(elected.node, "role") != "leader"
    is_stopped = records.process_state(elected.node, records.now_us) != "up"
    return is_deposed or is_stopped or bool(periods and periods[-1][1] == records.now_us)


@checks(r"there (?:is|has been) no working leader")
def _no_working_leader(records):
    """The newest leader is stopped, or the active faults keep it from a majority of working disks."""
    leader = records.list_role_changes(after="leader")[-1].node
    lost = set(records.nodes) - set(records.list_running())
    if leader in lost:
        return True
    for number in records.list_active_faults(records.now_us):
        fault = records.faults[number]
        if re.match(r"cut |isolate |loss .* 100%", fault.text):
            lost |= {node for link in records.list_links(number) if leader in link for node in link} - {leader}
        elif re.match(r"crash |pause |disk \S+ (hang|fail)", fault.text):
            lost |= set(fault.targets)
    return len(records.nodes) - len(lost) < records.majority


@checks(r"there was no (?:working )?leader(?! for)")
def _was_leaderless(records):
    return bool(records.faults)


@checks(r"(n\d) still leads, but will step down unless it can write to disk again")
def _leads_without_disk(records, node):
    active = [records.faults[number] for number in records.list_active_faults(records.now_us)]
    is_broken = any(re.match(r"disk \S+ (hang|fail)", fault.text) and node in fault.targets for fault in active)
    return is_broken and records.value(node, "role") == "leader"


@checks(r"too few nodes (were running|could (?:reach each other and write to disk|reach each other|write to disk))")
@checks(r"no node with a recent enough (log) could reach a majority")
def _no_majority(records, lack):
    """The faults that the conclusion names left no majority at some time."""
    cited = {number for match in re.finditer(FAULT, records.conclusion) for number in list_numbers(match[1])}
    for fault in records.faults.values():
        active = records.list_active_faults(fault.at_us) & cited
        if lack == "were running":
            active = {number for number in active if records.faults[number].kind in ("crash", "pause")}
        if not records.has_majority(
            active, counts_disks="disk" in lack or lack == "log", counts_loss=True, counts_logs=lack == "log"
        ):
            return True
    return False


@checks(rf"{NODES} (?:is|are) (paused|down) and cannot vote")
def _stopped_voters(records, nodes, state):
    return all(records.process_state(node, records.now_us) == state for node in re.findall(r"n\d", nodes))


def _list_commit_times_us(records):
    times_us = []
    first_indexes = {}  # of the term of each leader
    for turn in records.turns:
        if role := turn.change("role"):
            first_indexes.pop(turn.node, None)
            if role.after == "leader":
                first_indexes[turn.node] = turn.change("last_index").after
        if (commit := turn.change("commit")) and commit.after > first_indexes.get(turn.node, commit.after):
            times_us.append(turn.at_us)
    return times_us


@checks(r"writes are committed only after a long wait")
def _late_commits(records):
    """An entry has been committed lately, but the next one has waited for three times as long."""
    leader = records.list_role_changes(after="leader")[-1].node
    commit = records.value(leader, "commit")
    appends = [(turn.at_us, turn.change("last_index")) for turn in records.turns if turn.node == leader]
    appended_us = max(at_us for at_us, last in appends if last and last.before <= commit < last.after)
    return records.now_us - appended_us >= max(300 * MS, 3 * (records.now_us - _list_commit_times_us(records)[-1]))


@checks(rf"(?:no write has been committed for|writes have resumed after a gap of) {DURATION}")
def _no_commits(records, duration):
    times_us = _list_commit_times_us(records)
    if "have resumed" in records.conclusion:
        return is_any(duration, [later - earlier for earlier, later in pairwise(times_us)])
    return is_any(duration, [records.now_us - times_us[-1]])


@checks(r"no write has reached (n\d) since its election")
def _no_requests(records, node):
    elected = records.list_role_changes(node, after="leader")[-1]
    inputs = [turn.input for turn in records.turns if turn.node == node and turn.step > elected.step]
    return not any(isinstance(each, FromClient) and not isinstance(each.operation, Get) for each in inputs)


@checks(r"entry (\d+) is not committed at (n\d)")
def _uncommitted(records, index, node):
    return records.value(node, "commit") < int(index)


def _count_copies(records):
    index, node = re.search(r"entry (\d+) is not committed at (n\d)", records.conclusion, re.IGNORECASE).groups()
    return records.count_copies(node, int(index))


@checks(r"it is on disk at (\d) of the (\d) voters needed")
def _too_few_copies(records, count, needed):
    return (int(count), int(needed)) == (_count_copies(records), records.majority)


@checks(r"n\d does not know that a majority has it on disk")
def _enough_copies(records):
    return _count_copies(records) >= records.majority


@checks(r"leader (n\d) had to wait for a majority to store entry (\d+)")
def _waited_for_entry(records, leader, index):
    changes = [turn.change("last_index") for turn in records.turns if turn.node == leader]
    is_appended = any(last and last.before < int(index) <= last.after for last in changes)
    return is_appended and bool(records.list_role_changes(leader, after="leader"))


@checks(r"none reached leader (n\d)|no client has sent one to the leader")
def _no_write_arrived(records, leader):
    """The leader has nothing to commit. A write that ends a past gap has reached it, of course."""
    leader = leader or records.list_role_changes(after="leader")[-1].node
    is_idle = records.value(leader, "last_index") == records.value(leader, "commit")
    return is_idle or "have resumed" in records.conclusion


@checks(r"clients may have been waiting(?: for another node)?|the cluster (?:can commit writes|itself could commit)")
def _leader_could_commit(records):
    return "have resumed" in records.conclusion or not _no_working_leader(records)
