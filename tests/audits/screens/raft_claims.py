"""Judges statements about processes, faults, leaders, quorums and logs.

Each function takes the `Sample` and the values in the statement. It returns None if the run cannot decide.
"""

from functools import lru_cache

from cluster.core.types import MS, SECOND
from tests.audits.screens.sample import REPORT_INTERVAL_US

# A steady client writes every 50 ms, and the screens allow a second for a commit before they call it stalled.
STALL_US = SECOND
# The words for a node's state.
ROLES = {"pre-candidate": "precandidate", "pre-cand.": "precandidate", "stale leader": "stale", "leader?": "stale"}
FAULT_KINDS = {"latency": "slow", "partition": "cut", "isolated": "isolate"}  # the others are shown as they are named
DISK_MODES = {"hang": "hang", "hangs": "hang", "fail": "fail", "fails": "fail", "slow": "slow", "adds": "slow"}


def _commits_between(sample, node, start_us, end_us):
    history = sample.history
    return history.at(end_us).nodes[node].commit > history.at(start_us).nodes[node].commit


def _is_stalled(sample, node):
    """Return whether the leader has had entries to commit for long enough to notice, and has committed none."""
    start_us = sample.at_us - STALL_US - 2 * REPORT_INTERVAL_US  # a report at each end
    states = [moment.nodes[node] for moment in sample.history.between(start_us, sample.at_us)]
    is_waiting = all(state.role == "leader" and state.last_index > state.commit for state in states)
    return is_waiting and states[0].commit == states[-1].commit


# ---- processes and faults


def are_in_state(sample, nodes, state):
    return all(sample.now.nodes[node].process == state for node in nodes)


def has_state(sample, node, state, term=None):
    state = ROLES.get(state.lower(), state.lower())
    real = sample.now.nodes[node]
    if term is not None and term not in {each.term for each in sample.reported(node)}:
        return False
    if state in ("down", "paused") or real.process != "up":
        return real.process == state
    if state == "starting":
        return sample.has_just_started(node)
    sample.tell(("leads", node), state == "leader")
    if state in ("leader", "stale"):
        return any(
            each.nodes[node].role == "leader" and (each.leader == node) == (state == "leader") for each in sample.recent
        )
    return state in {each.role for each in sample.reported(node)}


def has_been_stopped(sample, node, state, time):
    since_us = 0
    for moment in reversed(sample.history.between(0, sample.at_us)):
        if moment.nodes[node].process != state:
            break
        since_us = moment.at_us
    return are_in_state(sample, [node], state) and time.matches(sample.at_us - since_us)


def count_faults(sample, number=0):
    return len(sample.active_faults) == number


def is_fault_active(sample, verb, node=None, time=None, number=None):
    """Judge that a fault of a kind is active, and if given, that it strikes the node and has this time left."""
    faults = [fault for fault in sample.active_faults if fault.kind == FAULT_KINDS.get(verb, verb)]
    faults = [fault for fault in faults if number in (None, fault.number)]
    faults = [fault for fault in faults if node is None or node in fault.targets]
    return any(time is None or time.matches(fault.until_us - sample.at_us) for fault in faults)


def is_numbered_fault_active(sample, number):
    return sample.history.faults[number] in sample.active_faults


def has_pause_left(sample, node, time):
    return is_fault_active(sample, "pause", node, time)


def can_heal(sample):
    return bool(sample.active_faults)


def can_restart(sample, nodes):
    return are_in_state(sample, nodes, "down")


def is_healthy(sample):
    return not sample.active_faults and len(sample.now.running) == len(sample.now.nodes)


def has_disk_fault(sample, node, state):
    return sample.now.disks.get(node) == DISK_MODES[state]


def count_disk_faults(sample, number, state):
    modes = {"hang": ("hang", "fail"), "fail": ("fail",), "slow": ("slow", "hang", "fail")}[DISK_MODES[state]]
    faulty = {node for node, mode in sample.now.disks.items() if mode in modes}
    stuck = {node for node in sample.now.running if max(_list_write_waits_us(sample, node)) >= STALL_US - MS}
    return len(faulty | stuck) >= number


@lru_cache(maxsize=10)
def _list_write_waits_us(sample, node):
    times_us = sample.report_times_us(node)
    writes = [write for write in sample.history.writes[node] if write.ended_us >= times_us[-1]]
    return [
        max((at_us - write.began_us for write in writes if write.began_us <= at_us <= write.ended_us), default=0)
        for at_us in times_us
    ]


def has_pending_write(sample, time, node=None):
    node = node or sample.source.pair[0]
    return any(map(time.matches, _list_write_waits_us(sample, node)))


def has_stalled_disk(sample, node):
    return max(_list_write_waits_us(sample, node)) > 2 * REPORT_INTERVAL_US


def is_host_slow(sample):
    return False  # a simulated host never is


def is_split(sample):
    names = list(sample.now.nodes)
    return any(sample.now.is_unreachable(names[0], name) for name in names)


def are_cut_off_from_leader(sample, nodes):
    return all({(node, sample.now.leader), (sample.now.leader, node)} & sample.now.dead_links for node in nodes)


def count_dead_links(sample, number):
    return len(set(map(frozenset, sample.now.dead_links))) == number


def is_link_dead(sample, node, peer):
    return (node, peer) in sample.now.dead_links


# ---- leaders


def leads(sample, node, term=None):
    sample.tell("leader", node)
    return any(moment.leader == node and term in (None, moment.nodes[node].term) for moment in sample.recent)


def leads_and_runs(sample, node, term):
    sample.tell(("leads", node), True)
    return leads(sample, node, term) and node in sample.now.running


def leads_but_is_paused(sample, node, term):
    return leads(sample, node, term) and are_in_state(sample, [node], "paused")


def has_no_leader(sample):
    return any(moment.leader not in moment.running for moment in sample.recent)


def is_stale(sample, node, term=None):
    return has_state(sample, node, "stale", term)


def is_superseded(sample, node, term):
    return sample.now.leader != node and had_term(sample, node, term)


def has_no_leader_in_reach(sample, node):
    if sample.now.leader not in sample.now.reached_by(node) or has_no_leader(sample):
        return True
    return any(state.role != "follower" for state in sample.reported(node))


def had_term(sample, node, term, time=None):
    """Judge that a node led a term, for this long until it stepped down, crashed or was succeeded."""
    began_us = None
    ends_us = [sample.at_us]
    for at_us, name, old, new in sample.history.role_changes:
        if (name, new.role, new.term) == (node, "leader", term):
            began_us = at_us
        elif (name, old.role, old.term) == (node, "leader", term) or (new.role == "leader" and new.term > term):
            ends_us.append(at_us)
    if began_us is None or began_us >= min(ends_us):
        return False
    return time is None or time.matches(min(ends_us) - began_us)


def followed_gap(sample, term, time):
    """Judge the time from the end of the previous leader, or from the start, to the term's election."""
    changes = [each for each in sample.history.role_changes if each[0] <= sample.at_us]
    (elected_us,) = (at_us for at_us, _, _, new in changes if (new.role, new.term) == ("leader", term))
    ends = [(old.term, at_us) for at_us, _, old, _ in changes if old.role == "leader" and old.term < term]
    return time.matches(elected_us - max(ends, default=(0, 0))[1])


def follows(sample, term, node=None):
    return (term, node) in {(state.term, state.leader) for state in sample.reported(sample.source.pair[0])}


def count_terms(sample, number):
    changes = sample.history.role_changes
    return sum(at_us <= sample.at_us and new.role == "leader" for at_us, _, _, new in changes) == number


def count_elections_without_fault(sample, number):
    """Every election after the first follows a fault in these runs. Allow for a slow one."""
    starts_us = [at_us for at_us, _, _, new in sample.history.role_changes if new.role == "candidate"]
    faults = sample.faults
    calm_us = [at for at in starts_us if not any(each.began_us <= at < each.ended_us + SECOND for each in faults)]
    return sum(faults[0].began_us < at_us <= sample.at_us for at_us in calm_us) >= number


def will_step_down(sample, node):
    # Twice the longest timeout, on the leader's clock.
    within_us = 2 * sample.history.policy.raft.storage_stall_us / min(1, sample.now.drifts.get(node, 1))
    return sample.foresees(within_us, lambda moment: moment.nodes[node].role != "leader")


def will_start_election(sample):
    policies = [sample.now.places.policy_of(node, sample.history.policy) for node in sample.now.nodes]
    within_us = 2 * max(policy.raft.election_max_us for policy in policies) / min([1, *sample.now.drifts.values()])
    return sample.foresees(
        within_us, lambda moment: any(moment.nodes[name].role != "follower" for name in moment.running)
    )


def cannot_elect(sample, nodes=None):
    """Votes that were already on their way may still elect a leader, so count only later candidates."""
    elected = [
        name
        for at_us, name, _, new in sample.history.role_changes
        if new.role == "leader" and sample.at_us + 2 * REPORT_INTERVAL_US < at_us < sample.unchanged_until_us
    ]
    return not set(elected) & set(nodes or sample.now.nodes)


# ---- quorums


def can_commit(sample, node=None):
    sample.tell("some leader can commit", True)
    leader = node or sample.now.leader
    return sample.now.can_commit(leader) and not _is_stalled(sample, leader)


def cannot_commit(sample, node=None):
    """A leader that could commit, as far as faults tell, must have made no progress for a report interval."""
    leader = sample.now.leader
    if node not in (None, leader):
        return True
    sample.tell("some leader can commit", False)
    if not all(moment.can_commit(leader) for moment in sample.recent):
        return True
    return not _commits_between(
        sample, leader, sample.at_us - 2 * REPORT_INTERVAL_US, sample.at_us - REPORT_INTERVAL_US
    )


def has_not_committed(sample, time):
    moments = sample.history.between(sample.at_us - time.us, sample.at_us - REPORT_INTERVAL_US)
    commits = [max(node.commit for node in moment.nodes.values()) for moment in moments]
    return max(commits) == commits[0]


def reaches(sample, node, found, total=None):
    return len(sample.now.reached_by(node)) == found and total in (None, len(sample.now.nodes))


def reaches_exactly(sample, nodes):
    return sample.now.reached_by(sample.source.pair[0]) == set(nodes)


def count_running(sample, found, total):
    return (found, total) == (len(sample.now.running), len(sample.now.nodes))


def count_connected(sample, found, total):
    return (found, total) == (sample.now.largest_group(sample.now.running), len(sample.now.nodes))


def _count_usable(sample, nodes):
    """Return the range of the number of voters that can write. A disk that is far behind may or may not count."""
    now = sample.now
    writable = now.writable & set(nodes)
    slow = {node for node in writable if max(_list_write_waits_us(sample, node)) > STALL_US // 2}
    counts = []
    for among in (writable - slow, writable):
        has_leader = now.leader in now.running and now.leader in nodes
        counts.append(len(now.reached_by(now.leader, among)) if has_leader else now.largest_group(among))
    return range(counts[0], counts[1] + 1)


def count_writable(sample, found, total):
    return found in _count_usable(sample, sample.now.nodes) and total == len(sample.now.nodes)


def is_majority(sample, number):
    return number == sample.now.majority


def tolerates(sample, number=0):
    return number + sample.now.majority in _count_usable(sample, sample.now.nodes)


def needs_more(sample, number):
    return number == sample.now.majority - len(sample.now.running)


def has_no_quorum(sample):
    return sample.now.largest_group(sample.now.running) < sample.now.majority


def has_status(sample, status, found=None, total=None, nodes=None):
    """Judge the status of a side. Without `nodes`, some side must have it."""
    if found is None:  # a narrow side has no room for the count
        counts = range(len(nodes) + 1)
        return any(_has_side_status(sample, status, each, nodes) for each in counts)
    if total != len(sample.now.nodes):
        return False
    if nodes is None:
        sides = [nodes for fact, nodes in sample.facts.items() if fact == ("side", status, found)]
        return bool(sides)  # the cluster picture's headings are read first, and judged
    sample.tell(("side", status, found), True)
    return _has_side_status(sample, status, found, nodes)


def _has_side_status(sample, status, found, nodes):
    now = sample.now
    running = now.running & set(nodes)
    connected = now.largest_group(running)
    has_leader = now.leader in running
    if status == "NO QUORUM":
        return found == connected < now.majority
    if status == "QUORUM":
        return has_leader and can_commit(sample) and found in _count_usable(sample, nodes)
    if status == "NO LEADER":
        return connected >= now.majority and not has_leader and found in _count_usable(sample, nodes)
    is_counted = found in _count_usable(sample, nodes) or found == len(now.reached_by(now.leader))
    return has_leader and cannot_commit(sample) and is_counted


def has_no_responses(sample, node):
    return cannot_commit(sample, node)


def had_quorum_contact(sample, time, node=None):
    """A leader that has committed an entry has heard from a quorum since it created that entry."""
    node = node or sample.source.pair[0]
    last_index = sample.history.at(sample.at_us - time.us + 2 * MS).nodes[node].last_index
    return min(state.commit for state in sample.reported(node)) <= last_index


# ---- logs


def _list_log_states(sample):
    return [state for node in sample.now.nodes for state in sample.reported(node)]


def has_commit(sample, node, number):
    """A leader's commit index may come from a follower's newer report."""
    commits = [state.commit for state in sample.reported(node)]
    return min(commits) <= number <= max(commits)


def has_matched(sample, node, number):
    """The leader knows no more than the follower has ever had."""
    return any(number <= moment.nodes[node].last_index for moment in reversed(sample.history.between(0, sample.at_us)))


def has_log(sample, last, number):
    states = sample.reported(sample.source.pair[0])
    return (last, number) in {(state.last_index, state.commit) for state in states}


def _find_oldest_commit(sample):
    """Return the lowest commit index that may pass for the cluster's. The logs are shown as of the leader's report."""
    nodes = [sample.now.leader] if sample.now.leader else sample.now.running or sample.now.nodes
    return max(min(state.commit for state in sample.reported(node)) for node in nodes)


def is_committed_up_to(sample, number):
    newest = sample.history.highest_commit(sample.at_us)
    is_recent = number >= _find_oldest_commit(sample) or any(map(sample.has_just_started, sample.now.nodes))
    return number <= newest and is_recent


def _lag_range(sample, node):
    """Return the least and the greatest lag that the reports allow, by the node's log, disk or commit index."""
    newest = max(state.commit for state in _list_log_states(sample))
    states = sample.reported(node)
    least_held = min(min(state.commit, state.durable_index) for state in states)
    return _find_oldest_commit(sample) - max(state.last_index for state in states), newest - least_held


def lag(sample, nodes, number):
    return all(least <= number <= most for least, most in (_lag_range(sample, node) for node in nodes))


def lags(sample, node, number):
    return lag(sample, [node], number)


def is_in_sync(sample, node):
    in_flight = 10  # half a second of writes
    return _lag_range(sample, node)[0] <= in_flight


def is_held_by(sample, index, found, total):
    """Count the voters whose logs reach the index."""
    lengths = [[state.last_index for state in sample.reported(node)] for node in sample.now.nodes]
    certain = sum(min(each) >= index for each in lengths)
    possible = sum(max(each) >= index for each in lengths)
    return certain <= found <= possible and total == len(lengths)


def is_commit_held(sample, node, index, number):
    """The leader counts the acknowledgements that it has received, so more nodes may have the entry."""
    is_reported = index in {state.commit for state in sample.reported(node)}
    moments = sample.history.between(sample.report_times_us(node)[-1], sample.at_us)
    holders = {name for moment in moments for name, each in moment.nodes.items() if each.last_index >= index}
    return is_reported and number <= len(holders)


def are_writes_durable(sample, number):
    commit = max(node.commit for node in sample.now.nodes.values())
    return sum(node.last_index >= commit for node in sample.now.nodes.values()) >= number


def count_pending(sample, number):
    return number in {state.last_index - state.commit for state in sample.reported(sample.now.leader)}


def has_write_rate(sample, node, number):
    """The rate is a mean over about two seconds, which ended up to half a second and a report ago."""
    rates = []
    for end_us in range(sample.at_us, max(0, sample.at_us - 7 * REPORT_INTERVAL_US), -REPORT_INTERVAL_US // 2):
        start_us = max(0, end_us - 2 * SECOND)
        commits = [sample.history.highest_commit(at_us) for at_us in (start_us, end_us)]
        rates.append((commits[1] - commits[0]) * SECOND / (end_us - start_us))
    return 0.9 * min(rates) - 1 <= number <= 1.1 * max(rates) + 1


def _has_entry(states, index, term):
    return any(state.term_at(index) == term for state in states)


def _find_committed_term(sample, index):
    """Return the term of the entry that is committed at an index by now, or 0."""
    moments = reversed(sample.history.between(0, sample.at_us))
    terms = (node.term_at(index) for each in moments for node in each.nodes.values() if node.commit >= index)
    return next(filter(None, terms), 0)  # a snapshot may have replaced the entry since


def will_be_overwritten(sample, index, nodes=None, last=None):
    """Each node has an entry there, and another one is committed."""
    committed = _find_committed_term(sample, index)

    def has_other(state):
        return state.term_at(index) not in (0, committed) and state.last_index >= (last or index)

    holders = [sample.reported(node) for node in nodes or sample.source.pair[:1]]
    is_held = [any(state.term_at(index) not in (0, committed) for state in states) for states in holders]
    return committed > 0 and all(is_held) and any(has_other(state) for states in holders for state in states)


def has_committed_entry(sample, node, index, term):
    return any(state.commit >= index for state in sample.reported(node)) and _find_committed_term(sample, index) == term


def discarded(sample, nodes, index, term):
    """Each node had another entry there, and now has that of the term."""
    moments = sample.history.between(0, sample.at_us)
    had_other = all(any(each.nodes[node].term_at(index) not in (0, term) for each in moments) for node in nodes)
    return had_other and any(_has_entry(sample.reported(node), index, term) for node in nodes)


def diverge_at(sample, index):
    return len({state.term_at(index) for state in _list_log_states(sample)} - {0}) > 1


def _list_leaderless_periods_us(sample):
    """Return the length of each period in which the newest leader had stepped down or crashed, or none was elected."""
    lengths_us = []
    since_us = 0
    newest_term = 0
    for at_us, _, old, new in sample.history.role_changes:
        if at_us > sample.at_us:
            break
        if new.role == "leader":
            lengths_us += [] if since_us is None else [at_us - since_us]
            since_us = None
            newest_term = new.term
        elif (old.role, old.term) == ("leader", newest_term):
            since_us = at_us
    return lengths_us if since_us is None else [*lengths_us, sample.at_us - since_us]


def count_gaps(sample, number, time, longest):
    lengths_us = _list_leaderless_periods_us(sample)
    return len(lengths_us) == number and time.matches(sum(lengths_us)) and longest.matches(max(lengths_us))


def had_gap(sample, time):
    return any(map(time.matches, _list_leaderless_periods_us(sample)))


# ---- the inspector, which shows the selected node


def _list_own_states(sample):
    return sample.reported(sample.source.pair[0])


def is_process_in_state(sample, state, time=None):
    node = sample.source.pair[0]
    state = "up" if state == "running" else state
    return has_been_stopped(sample, node, state, time) if time else are_in_state(sample, [node], state)


def has_role(sample, state, term):
    return (ROLES.get(state, state), term) in {(each.role, each.term) for each in _list_own_states(sample)}


def voted_for(sample, node=None):
    return node in {state.vote for state in _list_own_states(sample)}


def voted_for_itself(sample):
    return voted_for(sample, sample.source.pair[0])


def has_applied(sample, number):
    return number in {state.applied for state in _list_own_states(sample)}


def count_uncommitted(sample, number):
    return number in {state.last_index - state.commit for state in _list_own_states(sample)}


def has_election_timer(sample, time):
    return time.matches(max(0, sample.last_timers(sample.source.pair[0]).election_us))


def is_stopped(sample):
    return sample.source.pair[0] not in sample.now.running


def is_disk_idle(sample):
    return min(_list_write_waits_us(sample, sample.source.pair[0])) == 0


def has_fsync_median(sample, time):
    """The median of some recent writes is positive, and no longer than the longest so far."""
    writes = [write for write in sample.history.writes[sample.source.pair[0]] if write.ended_us <= sample.at_us]
    lengths_us = [write.ended_us - write.began_us for write in writes]
    return bool(lengths_us) and 0 < time.us <= max(lengths_us)
