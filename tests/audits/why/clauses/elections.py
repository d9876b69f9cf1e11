"""Checks the clauses about who campaigned, who voted, and who won."""

import re
from itertools import groupby, pairwise

from cluster.core.raft.descriptions import summarize_rejection
from cluster.core.raft.messages import AppendEntries, RequestVote, RequestVoteResponse
from cluster.core.raft.reasons import VoteRule
from cluster.core.types import MS, SECOND
from cluster.telemetry.tracing.input_kinds import START
from tests.audits.why.clauses.registry import DURATION, NODES, checks, is_any, list_names

_HEALTHY_VOTE_US = 10 * MS  # a request, two disk writes and a response take less than half of this
_REJECTED = rf"{NODES} rejected (n\d)(?:'s (?:pre-vote|vote request))?(?: \d+ times)?"


@checks(r"(n\d) (?:became|is the) leader of term (\d+)")
def _won(records, node, term):
    return any(
        records.value(node, "term", turn.step) == int(term) for turn in records.list_role_changes(node, after="leader")
    )


@checks(r"(n\d) became leader in that time")
def _won_recently(records, node):
    return records.list_role_changes(after="leader")[-1].node == node


@checks(r"(n\d) had been elected during that fault")
def _elected_during_fault(records, node):
    faults = [fault for fault in records.faults.values() if node in fault.targets]
    return any(
        fault.at_us <= turn.at_us for fault in faults for turn in records.list_role_changes(node, after="leader")
    )


@checks(r"it was elected")
def _was_elected(records):
    return bool(records.list_role_changes(after="leader"))


@checks(r"(n\d)(?: started an election|'s election timer expired)")
def _started_election(records, node):
    candidacies = records.list_role_changes(node, after="candidate")
    return bool(candidacies) or any(turn.node == node for turn in records.list_timeouts())


@checks(r"(n\d) began a newer term without a pre-vote when it lost (n\d)")
def _skipped_pre_vote(records, node, leader):
    timeouts = [turn for turn in records.list_timeouts() if turn.node == node]
    return any(turn.change("term") for turn in timeouts) and bool(records.list_role_changes(leader, after="leader"))


@checks(r"it discarded entr(?:y|ies) (\d+)(?:\D{1,4}(\d+))?, which conflicted")
def _discarded(records, first, last):
    return any(turn.truncated_range == (int(first), int(last or first)) for turn in records.turns)


@checks(r"(n\d) stepped down")
def _stepped_down(records, node):
    return any(turn.input_kind != START for turn in records.list_role_changes(node, before="leader"))


@checks(r"(n\d) stepped down \w+ it saw the newer term (\d+) at (n\d)")
def _saw_term(records, node, term, sender):
    step_downs = records.list_role_changes(node, before="leader")
    return any(turn.sender == sender and turn.input.message.term == int(term) for turn in step_downs)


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
        sent.sender == node and isinstance(sent.message, RequestVote) for sent in records.keep_recent(records.sent)
    )


@checks(r"(n\d) lost because it timed out (\d+ ms|less than 1 ms) after (n\d)")
def _timed_out_later(records, rival, duration, winner):
    times_us = {turn.node: turn.at_us for turn in records.list_timeouts()}
    return is_any(duration.replace("less than 1", "0"), [times_us.get(rival, 0) - times_us[winner]])


@checks(rf"(n\d) lost because its log was behind that of {NODES}")
def _log_behind(records, rival, voters):
    rejecting = {
        turn.node
        for turn in records.keep_recent(records.turns)
        for report in turn.reports
        if getattr(report, "candidate", None) == rival
        and report.cause.candidate_log[::-1] < report.cause.voter_log[::-1]
    }
    return set(list_names(voters)) <= rejecting


@checks(rf"{NODES} split the vote in term (\d+)")
def _split_vote(records, nodes, term):
    candidates = records.list_candidates(int(term))
    most = max((len(records.list_supporters(node, int(term))) for node in candidates), default=0)
    return set(list_names(nodes)) <= candidates and most < records.majority


@checks(
    r"(n\d) had a majority in term (\d+), "
    r"but (n\d)'s vote (waited for a slow disk write until|had not arrived by) the next timeout"
)
def _late_majority(records, candidate, term, voter, obstacle):
    """The vote had not been sent, or had not been received, when the candidate gave up."""
    supporters = records.list_supporters(candidate, int(term))
    if len(supporters) < records.majority or voter not in supporters:
        return False
    own = [turn for turn in records.turns if turn.node == candidate]
    began = next(turn for turn in own if turn.change("term") and turn.change("term").after == int(term))
    ended = next(turn for turn in own if turn.step > began.step and (turn.change("role") or turn.change("term")))
    responses = [sent for sent in records.sent if isinstance(sent.message, RequestVoteResponse)]
    votes = [sent for sent in responses if (sent.sender, sent.receiver, sent.term) == (voter, candidate, int(term))]
    votes = [sent for sent in votes if not sent.message.pre and sent.step < ended.step]
    if "disk" in obstacle:
        return not votes and records.process_state(voter, ended.at_us) == "up"
    return not any(turn.trigger == sent.number for sent in votes for turn in own if turn.step < ended.step)


@checks(r"the voting was slow")
def _slow_voting(records):
    """Some node timed out, and none had won after the time that a healthy vote takes."""
    elections = records.list_role_changes(after="leader")
    for timeout in records.list_timeouts():
        if timeout.step > elections[0].step:
            won_us = next((turn.at_us for turn in elections if turn.step > timeout.step), records.now_us)
            if won_us - timeout.at_us > _HEALTHY_VOTE_US:
                return True
    return False


@checks(r"(\d+) elections? (?:had )?failed")
def _failed_elections(records, count):
    won = [0, *(records.value(turn.node, "term", turn.step) for turn in records.list_role_changes(after="leader"))]
    highest = max(records.value(node, "term") for node in records.nodes)
    return int(count) in [later - earlier - 1 for earlier, later in pairwise([*won, highest])]


@checks(r"(?:votes )?arrived after the next timeout")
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
    return all("candidate" in records.value(node, "role") for node in list_names(nodes))


@checks(r"(n\d) (?:has not been|was not) elected")
def _not_elected(records, node):
    return records.list_role_changes(node)[-1].change("role").after != "leader"


@checks(rf"{NODES} rejected (n\d)(?:'s (?:pre-vote|vote request))?(?: (\d+) times)?")
def _rejected(records, voters, candidate, count):
    rejections = records.list_rejections(candidate)
    counts = [_count_last_reason(rejections.get(voter, ())) for voter in list_names(voters)]
    return all(counts) and (count is None or {*counts} == {int(count)})


def _count_last_reason(votes):
    runs = [len(list(run)) for _, run in groupby(votes, key=lambda vote: (vote.cause.code, vote.cause.node))]
    return runs[-1] if runs else 0


def _list_last_rejections(records, voters, candidate):
    rejections = records.list_rejections(candidate)
    return [rejections[voter][-1].cause for voter in list_names(voters) if voter in rejections]


@checks(rf"{_REJECTED}, whose log ends (at|in term) (\d+) instead of (\d+)")
def _rejected_for_log(records, voters, candidate, unit, own, other):
    position = 0 if unit == "at" else 1
    causes = _list_last_rejections(records, voters, candidate)
    ends = {(cause.code, cause.candidate_log[position], cause.voter_log[position]) for cause in causes}
    return ends == {(VoteRule.LOG_BEHIND, int(own), int(other))}


@checks(rf"{_REJECTED}, because (?:it|they) still received (n\d)'s heartbeats")
def _rejected_for_leader(records, voters, candidate, leader):
    causes = _list_last_rejections(records, voters, candidate)
    return {(cause.code, cause.node) for cause in causes} == {(VoteRule.LEADER_LEASE, leader)}


@checks(rf"{_REJECTED}, because it was still the leader")
def _rejected_by_leader(records, voters, candidate):
    return {cause.code for cause in _list_last_rejections(records, voters, candidate)} == {VoteRule.OWN_LEASE}


@checks(rf"{NODES} rejected (n\d|it)(?:'s (?:pre-vote|vote request))?(?: \d+ times)?: “([^”]*)”")
def _rejected_in_own_words(records, voters, candidate, words):
    """The quoted reason must be that of a real rejection."""
    rejections = [vote for turn, vote in records.votes if turn.node in list_names(voters) and not vote.granted]
    rejections = [vote for vote in rejections if candidate in ("it", vote.candidate)]
    return any(words == summarize_rejection(vote.cause, vote.candidate) for vote in rejections)


@checks(rf"only {NODES} (?:can win|has a log that can win)")
def _only_electable(records, nodes):
    ends = records.list_log_ends(records.list_running())
    electable = [node for node in ends if sum(end <= ends[node] for end in ends.values()) >= records.majority]
    return electable == list_names(nodes)


@checks(rf"{NODES} can win, and (?:its timer has|their timers have) not expired")
def _timers_running(records, nodes):
    return all(_no_timeout(records, node) for node in list_names(nodes))


@checks(r"the nodes that could win were slow to stand")
def _slow_clocks(records):
    return any(re.match(r"drift \S+ 0", fault.text) for fault in records.faults.values())


@checks(r"the followers still hear from it, so none starts an election")
def _still_heard(records):
    heard_us = max(turn.at_us for turn in records.turns if turn.change("leader_heard_us"))
    return all(turn.at_us < heard_us for turn in records.list_timeouts())


@checks(r"the cluster had just started")
def _just_started(records):
    return len(records.list_role_changes(after="leader")) <= 1


@checks(r"(n\d) has a log that can win, and it never stood|no election timer has expired yet")
def _no_timeout(records, node):
    since_us = _find_outage_start_us(records)
    return not any(node in (None, turn.node) and turn.at_us > since_us for turn in records.list_timeouts())


def _find_outage_start_us(records):
    match = re.search(rf"no (?:working )?leader for {DURATION}", records.conclusion)
    if match is None:
        return max(each.at_us for each in (*records.faults.values(), *records.list_role_changes(before="leader")))
    number, unit = match[1].split()
    return records.now_us - float(number) * (MS if unit == "ms" else SECOND)
