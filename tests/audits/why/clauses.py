"""Checks each clause of a conclusion, as the user reads it, against the raw records of the run.

A duration that no check covers counts as false, so that new wording cannot escape the audit.
"""

import re
from itertools import pairwise

from cluster.commands import display_command
from cluster.core.effects import FromClient
from cluster.core.kv.ops import Get
from cluster.core.raft.messages import AppendEntries, AppendEntriesResponse, RequestVote, RequestVoteResponse
from cluster.core.raft.ready import Persisted
from cluster.core.types import MS, SECOND
from cluster.telemetry.events import PlacesChanged, ProcessChanged
from cluster.telemetry.profiles import PROFILES
from cluster.telemetry.tracing.input_kinds import START, TIMER
from cluster.telemetry.tracing.turns import ExternalEvent, LostMessage, Turn
from tests.audits.why.events import list_leaderless_periods

DURATION = r"(\d+ ms|\d+\.\d s)"
OWN_AND_TRUE_DURATION = rf"(?:{DURATION} by its clock, but really for )?{DURATION}"
NODES = r"(n\d(?:(?:, | and )n\d)*)"
FAULT = r"\(faults? (#\d+(?:(?:, | and )#\d+)*)\)"
# The checker's own words, which open the answer about a violation.
_QUOTED_CHECK = re.compile(r"The check '.*?' failed: .*?\.(?: |$)(?!\d)")
# What each phrase says about the command of the fault that it cites.
_COMMANDS = {
    "down": "crash ",
    "crashed": "crash ",
    "paused": "pause ",
    "ran fast": r"drift \S+ [1-9]",
    "ran slow": r"drift \S+ 0",
    "jumped ahead": "skew ",
    "slow": r"disk \S+ slow",
    "hung": r"disk \S+ hang",
    "failed": r"disk \S+ fail",
    "partition": "cut |isolate ",
    "packet loss": "loss ",
    "throttled link": "throttle ",
    "slow link": "slow |reorder ",
}
CHECKS = []


def checks(pattern):
    def register(function):
        CHECKS.append((re.compile(pattern, re.IGNORECASE), function))
        return function

    return register


class Records:
    """The raw records of a run up to an answer."""

    def __init__(self, run, answer):
        self.now_us = answer.at_us
        self.all = [record for record in run.rerun(run.faults) if record.step <= answer.step]
        self.turns = [record for record in self.all if isinstance(record, Turn)]
        self.faults = {number: start.event for number, start in run.faults.items() if start.step <= answer.step}
        events = [record.event for record in self.all if isinstance(record, ExternalEvent)]
        self.place_changes = [event for event in events if isinstance(event, PlacesChanged)]
        self.nodes = run.branch.nodes
        self.majority = len(self.nodes) // 2 + 1
        self.sent = [sent for turn in self.turns for sent in turn.sent]
        self.conclusion = answer.conclusion
        self._role_changes = [(turn, role) for turn in self.turns if (role := turn.change("role"))]

    def list_role_changes(self, node=None, before=None, after=None):
        changes = [(turn, role) for turn, role in self._role_changes if node in (None, turn.node)]
        return [turn for turn, role in changes if before in (None, role.before) and after in (None, role.after)]

    def list_received(self, node, kind, before):
        """Return the turns in which `node` received a kind of message, before the turn `before`."""
        turns = [turn for turn in self.turns if turn.node == node and turn.step <= before.step and turn is not before]
        return [turn for turn in turns if turn.sender and isinstance(turn.input.message, kind)]

    def list_timeouts(self):
        """Return the turns in which an election timer expired."""
        step_downs = {id(turn) for turn in self.list_role_changes(before="leader")}
        resets = [turn for turn in self.turns if turn.input_kind == TIMER and turn.change("election_due_us")]
        return [turn for turn in resets if id(turn) not in step_downs]

    def value(self, node, field, step):
        changes = [turn.change(field) for turn in self.turns if turn.node == node and turn.step <= step]
        return next((change.after for change in reversed(changes) if change), 0)


def find_false_clauses(run, answer):
    """Return a line for each clause of the answer's conclusion that the records contradict."""
    records = Records(run, answer)
    text = _QUOTED_CHECK.sub("", answer.conclusion)
    errors = []
    checked = set()
    for pattern, is_true in CHECKS:
        for match in pattern.finditer(text):
            checked.update(range(*match.span()))
            if not is_true(records, *match.groups()):
                errors.append(f"false clause: {match[0]}")
    errors += [f"unchecked duration: {each[0]}" for each in re.finditer(DURATION, text) if each.start() not in checked]
    cited = {number for match in re.finditer(FAULT, text) for number in _numbers(match[1])}
    return errors + [f"`faults` has #{number}, but the words do not" for number in sorted({*answer.faults} - cited)]


def _names(text):
    return re.findall(r"n\d", text)


def _numbers(text):
    return [int(number) for number in re.findall(r"\d+", text)]


def _is_any(duration, true_durations_us):
    """Check whether a printed duration is one of the true ones, to its last digit."""
    number, unit = duration.split()
    unit_us, precision_us = (MS, MS) if unit == "ms" else (SECOND, 50 * MS)  # rounded to tenths
    return any(abs(float(number) * unit_us - true_us) <= precision_us for true_us in true_durations_us)


# ---- faults ----------------------------------------------------------------------------------------------------------


@checks(
    rf"{NODES}(?:'s clock|'s disk)? (?:was |were )?(down|crashed|paused|ran \w+|jumped ahead|slow|hung|failed) {FAULT}"
)
def _node_fault(records, nodes, phrase, numbers):
    faults = [records.faults.get(number) for number in _numbers(numbers)]
    return all(
        fault and re.match(_COMMANDS[phrase], fault.text) and set(_names(nodes)) <= set(fault.targets)
        for fault in faults
    )


@checks(rf"(partition|packet loss|throttled link|slow link)s? {FAULT}")
def _network_fault(records, phrase, numbers):
    faults = [records.faults.get(number) for number in _numbers(numbers)]
    has_loss = any(isinstance(record, LostMessage) and record.cause == "loss" for record in records.all)
    is_kind = all(fault and re.match(_COMMANDS[phrase.lower()], fault.text) for fault in faults)
    return is_kind and (has_loss or phrase.lower() != "packet loss")


@checks(rf"{FAULT} (?:blocked|dropped|held up|delayed) (n\d)'s traffic with {NODES}")
def _affected_links(records, numbers, leader, peers):
    """A fault can affect a link only if it has one of its ends as a target."""
    targets = {node for number in _numbers(numbers) for node in records.faults[number].targets}
    return leader in targets or set(_names(peers)) <= targets


@checks(r"(n\d) crashed \S+ \S+ and restarted")
def _restarted(records, node):
    return sum(turn.node == node and turn.input_kind == START for turn in records.turns) > 1


@checks(rf"each vote needed two writes of {DURATION}")
def _two_writes(records, duration):
    return any(f"slow {duration.replace(' ', '')}" in fault.text for fault in records.faults.values())


# ---- silences --------------------------------------------------------------------------------------------------------


@checks(rf"(?:silent for|none arrived for|no heartbeat from n\d arrived for|, only) {DURATION}")
def _silence(records, duration):
    if pair := re.search(r"(n\d) suspect(?:ed|s) (n\d) because", records.conclusion):
        return _is_any(duration, _list_gossip_silences_us(records, *pair.groups()))
    silences_us = []
    for timeout in records.list_timeouts():
        for node in records.nodes:
            last = {turn.sender: turn for turn in records.list_received(node, AppendEntries, timeout)}
            elections = [turn for turn in records.list_role_changes(after="leader") if turn.step < timeout.step]
            silences_us += [timeout.at_us - turn.at_us for turn in (*last.values(), *elections[-1:])]
    return _is_any(duration, silences_us)


def _list_gossip_silences_us(records, observer, subject):
    heard_us = 0
    for turn in (turn for turn in records.turns if turn.node == observer):
        if any(getattr(report, "convicted", None) is True and report.subject == subject for report in turn.reports):
            yield turn.at_us - heard_us
        if turn.input_kind == START or any(subject in getattr(report, "arrivals", ()) for report in turn.reports):
            heard_us = turn.at_us


@checks(rf"(n\d) stepped down \w+ no majority had responded for {OWN_AND_TRUE_DURATION}")
def _lost_quorum(records, leader, own_duration, duration):
    for turn in records.list_role_changes(leader, before="leader"):
        elected = [each for each in records.list_role_changes(leader, after="leader") if each.step < turn.step][-1]
        heard_us = dict.fromkeys(set(records.nodes) - {leader}, elected.at_us)
        for response in records.list_received(leader, AppendEntriesResponse, turn):
            heard_us[response.sender] = max(response.at_us, elected.at_us)
        quorum_us = sorted(heard_us.values())[1 - records.majority]
        if _is_any(duration, [turn.at_us - quorum_us]) and _is_reported(turn, own_duration):
            return True
    return False


@checks(rf"(n\d) stepped down \w+ a disk write had not completed for {OWN_AND_TRUE_DURATION}")
def _stalled_write(records, leader, own_duration, duration):
    pending_us = {}
    for turn in (turn for turn in records.turns if turn.node == leader):
        if turn.input_kind == START:
            pending_us = {}
        if isinstance(turn.input, Persisted):
            pending_us = {token: at_us for token, at_us in pending_us.items() if token > turn.input.token}
        is_step_down = (role := turn.change("role")) and role.before == "leader"
        if is_step_down and pending_us and _is_any(duration, [turn.at_us - min(pending_us.values())]):
            return _is_reported(turn, own_duration)
        pending_us |= dict.fromkeys(turn.writes, turn.at_us)
    return False


def _is_reported(step_down, duration):
    causes = [report.cause for report in step_down.reports if hasattr(getattr(report, "cause", None), "duration_ms")]
    return duration is None or _is_any(duration, [cause.duration_ms * MS for cause in causes])


# ---- elections -------------------------------------------------------------------------------------------------------


@checks(r"(n\d) (?:became|is the) leader of term (\d+)")
def _won(records, node, term):
    return any(
        records.value(node, "term", turn.step) == int(term) for turn in records.list_role_changes(node, after="leader")
    )


@checks(r"(n\d) became leader in that time")
def _won_recently(records, node):
    return records.list_role_changes(after="leader")[-1].node == node


@checks(r"(n\d) stepped down")
def _stepped_down(records, node):
    return any(turn.input_kind != START for turn in records.list_role_changes(node, before="leader"))


@checks(r"(n\d) stepped down \w+ it saw the newer term (\d+) at (n\d)")
def _saw_term(records, node, term, sender):
    step_downs = records.list_role_changes(node, before="leader")
    return any(turn.sender == sender and turn.input.message.term == int(term) for turn in step_downs)


def _list_recent(records, turns):
    """Keep the turns since the last election but one, if the conclusion is about the last, or else since the last."""
    elections = records.list_role_changes(after="leader")
    is_about_last = elections and elections[-1].step == records.all[-1].step
    earlier = elections[:-1] if is_about_last else elections
    return [turn for turn in turns if not earlier or turn.step > earlier[-1].step]


@checks(r"(n\d) timed out first")
def _timed_out_first(records, node):
    timeouts = records.list_timeouts()
    own = [turn for turn in timeouts if turn.node == node][-1]
    heard = records.list_received(node, AppendEntries, own)
    since = max([*heard, *records.list_role_changes(node, before="leader")], key=lambda turn: turn.step, default=own)
    return not any(since.step < turn.step < own.step and turn.node != node for turn in timeouts)


@checks(r"(n\d) had started its own election before (n\d) won")
def _campaigned_before_election(records, node, winner):
    timeouts = [turn.step for turn in records.list_timeouts() if turn.node == node]
    for elected in records.list_role_changes(winner, after="leader"):
        won_term = records.value(winner, "term", elected.step)
        for candidacy in records.turns:
            requests = [sent.message for sent in candidacy.sent if isinstance(sent.message, RequestVote)]
            is_newer = any(request.term > won_term and not request.pre for request in requests)
            if candidacy.node != node or not is_newer:
                continue
            started = [step for step in timeouts if step <= candidacy.step]
            if started and started[-1] < elected.step:
                return True
    return False


@checks(r"(n\d) lost (?:because|after)")
def _lost(records, node):
    return any(
        sent.sender == node and isinstance(sent.message, RequestVote) for sent in _list_recent(records, records.sent)
    )


@checks(r"(n\d) lost because it timed out (\d+ ms|less than 1 ms) after (n\d)")
def _timed_out_later(records, rival, duration, winner):
    times_us = {turn.node: turn.at_us for turn in records.list_timeouts()}
    return _is_any(duration.replace("less than 1", "0"), [times_us.get(rival, 0) - times_us[winner]])


@checks(rf"(n\d) lost because its log was behind that of {NODES}")
def _log_behind(records, rival, voters):
    rejecting = {
        turn.node
        for turn in _list_recent(records, records.turns)
        for report in turn.reports
        if getattr(report, "candidate", None) == rival
        and report.cause.candidate_log[::-1] < report.cause.voter_log[::-1]
    }
    return set(_names(voters)) <= rejecting


@checks(rf"{NODES} split the vote in term (\d+)")
def _split_vote(records, nodes, term):
    requests = [sent for sent in records.sent if isinstance(sent.message, RequestVote) and not sent.message.pre]
    candidates = {sent.sender for sent in requests if sent.term == int(term)}
    won = {records.value(turn.node, "term", turn.step) for turn in records.list_role_changes(after="leader")}
    return set(_names(nodes)) <= candidates and int(term) not in won


@checks(r"(\d+) elections? (?:had )?failed")
def _failed_elections(records, count):
    won = [0, *(records.value(turn.node, "term", turn.step) for turn in records.list_role_changes(after="leader"))]
    highest = max(records.value(node, "term", records.all[-1].step) for node in records.nodes)
    return int(count) in [later - earlier - 1 for earlier, later in pairwise([*won, highest])]


@checks(r"arrived after the next (?:election )?timeout")
def _late_votes(records):
    timeouts = records.list_timeouts()
    for vote in records.turns:
        message = vote.input.message if vote.sender else None
        if isinstance(message, RequestVoteResponse) and message.granted:
            for timeout in (turn for turn in timeouts if turn.node == vote.node and turn.step < vote.step):
                if records.value(vote.node, "term", timeout.step) >= message.term:
                    return True
    return False


@checks(rf"{NODES} (?:is|are) asking for votes")
def _campaigning(records, nodes):
    return all("candidate" in records.value(node, "role", records.all[-1].step) for node in _names(nodes))


@checks(r"(n\d) has a log that can win, and it never stood|no election timer has expired yet")
def _no_timeout(records, node):
    since_us = _find_outage_start_us(records)
    return not any(node in (None, turn.node) and turn.at_us > since_us for turn in records.list_timeouts())


def _find_outage_start_us(records):
    match = re.search(rf"no (?:working )?leader for {DURATION}", records.conclusion)
    if match is None:
        return max(fault.at_us for fault in records.faults.values())
    number, unit = match[1].split()
    return records.now_us - float(number) * (MS if unit == "ms" else SECOND)


# ---- outages ---------------------------------------------------------------------------------------------------------


@checks(rf"(has been|was) no (?:working )?leader for {DURATION}")
def _leaderless(records, tense, duration):
    """The outage began with a fault, a step-down or an election, and no leader has been elected since."""
    elections = records.list_role_changes(after="leader")
    end_us = records.now_us if tense == "has been" else elections.pop().at_us
    starts_us = [fault.at_us for fault in records.faults.values()]
    starts_us += [turn.at_us for turn in (*records.list_role_changes(before="leader"), *elections[-1:])]
    since_us = elections[-1].at_us if elections else 0
    return _is_any(duration, [end_us - start_us for start_us in starts_us if start_us >= since_us])


@checks(r"there (?:is|has been) no leader")
def _no_leader(records):
    """A deposed leader may still believe that it leads, but the newest one does not."""
    periods = list_leaderless_periods(records.all, records.now_us)
    elected = records.list_role_changes(after="leader")[-1]
    is_deposed = records.value(elected.node, "role", records.all[-1].step) != "leader"
    events = [record.event for record in records.all if isinstance(record, ExternalEvent)]
    states = [event.state for event in events if isinstance(event, ProcessChanged) and event.node == elected.node]
    return is_deposed or states[-1] != "up" or bool(periods and periods[-1][1] == records.now_us)


@checks(rf"(?:no write has been committed for|writes have resumed after a gap of) {DURATION}")
def _no_commits(records, duration):
    times_us = []
    first_indexes = {}  # of the term of each leader
    for turn in records.turns:
        if role := turn.change("role"):
            first_indexes.pop(turn.node, None)
            if role.after == "leader":
                first_indexes[turn.node] = turn.change("last_index").after
        if (commit := turn.change("commit")) and commit.after > first_indexes.get(turn.node, commit.after):
            times_us.append(turn.at_us)
    if "have resumed" in records.conclusion:
        return _is_any(duration, [later - earlier for earlier, later in pairwise(times_us)])
    return _is_any(duration, [records.now_us - times_us[-1]])


@checks(r"no write has reached (n\d) since its election")
def _no_requests(records, node):
    elected = records.list_role_changes(node, after="leader")[-1]
    inputs = [turn.input for turn in records.turns if turn.node == node and turn.step > elected.step]
    return not any(isinstance(each, FromClient) and not isinstance(each.operation, Get) for each in inputs)


@checks(r"entry (\d+) is not committed at (n\d)")
def _uncommitted(records, index, node):
    return records.value(node, "commit", records.all[-1].step) < int(index)


# ---- zones and settings ----------------------------------------------------------------------------------------------


@checks(r"'((?:set|rtt) [^']*)'")
def _command_has_run(records, command):
    return any(display_command(event.text) == command for event in records.place_changes)


@checks(r"the trace does not show why")
def _cause_is_unknown(records):
    """A setting or a distance is a cause that the trace does show."""
    return not records.place_changes


@checks(rf"round trip (?:to (n\d) in \w+ takes|to a majority takes|of) {DURATION}")
def _round_trip(records, node, duration):
    zones = [event.places.zones for event in records.place_changes]
    trips = [
        trip
        for each in zones
        for trip in each.round_trips
        if not node or each.zone_of(node) in (trip.first, trip.second)
    ]
    return _is_any(duration, [trip.duration_us for trip in trips])


@checks(rf"a timeout of {DURATION} is short|no follower votes for {DURATION}")
def _timeout(records, timeout, lease):
    places = records.place_changes[-1].places
    shared = PROFILES[places.zones.default_profile]
    timeouts_us = [places.policy_of(node, shared).raft.election_min_us for node in records.nodes]
    return _is_any(timeout, timeouts_us) if timeout else _is_any(lease, [0.9 * each for each in timeouts_us])
