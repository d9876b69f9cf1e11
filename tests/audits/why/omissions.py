"""Finds what a conclusion leaves out, although the raw records show that it stands in the way right now."""

import re
from itertools import combinations

from cluster.core.raft.reasons import VoteRule
from cluster.debugger.debugger import ReadOnlyDebugger
from tests.audits.why.clauses.registry import NODES, list_names
from tests.audits.why.records import Records

_OUTAGES = ("no leader", "no writes", "violation")


def find_omissions(run, event, answer):
    """Return a line for each present obstacle that the answer should name, but does not."""
    records = Records(run, answer)
    errors = []
    if _is_about_missing_leader(event, answer):
        active = records.list_active_faults(records.now_us)
        if not records.has_majority(active) and records.has_majority(active & {*answer.faults}, counts_disks=True):
            errors.append("leaves out a fault that keeps a majority from forming")
    if match := re.search(rf"{NODES} (?:is|are) asking for votes", answer.conclusion):
        hopeless = [node for node in list_names(match[1]) if _is_rejected_for_good(records, node)]
        errors += [f"leaves out that {node} has been rejected, and cannot win" for node in hopeless]
    if event.kind == "campaign":
        errors += _find_missing_defeat(records, event.topic.split()[-1], answer)
    return errors


def list_justified_faults(run, event, answer):
    """Return the faults that an answer may name even if the event happens without them.

    For an outage, these help to keep a majority from forming. For a campaign, they are given as the cause of its start,
    which is judged as an event of its own.
    """
    records = Records(run, answer)
    if event.kind == "campaign":
        debugger = ReadOnlyDebugger(run.branch, None)
        debugger.step = records.list_role_changes(event.topic.split()[-1])[-1].step
        return set(debugger.execute(f"why {event.topic}").faults)
    if not _is_about_missing_leader(event, answer):
        return set()
    active = records.list_active_faults(records.now_us) & {*answer.faults}
    sufficient = (set(each) for size in (1, 2, 3) for each in combinations(sorted(active), size))
    return next((each for each in sufficient if not records.has_majority(each)), set())


def _is_about_missing_leader(event, answer):
    return event.kind in _OUTAGES and re.search(r"There (is|has been) no (working )?leader", answer.conclusion)


def _is_rejected_for_good(records, candidate):
    rejections = records.list_rejections(candidate)
    ahead = {voter for voter, votes in rejections.items() if votes[-1].cause.code is VoteRule.LOG_BEHIND}
    return bool(ahead) and len(set(records.list_running()) - ahead) < records.majority


def _find_missing_defeat(records, candidate, answer):
    _, has_reason, reason = answer.conclusion.partition(f"{candidate} has not been elected")
    if not has_reason or not reason.strip(". "):
        return [f"leaves out why {candidate} is not elected"]
    last_votes = {turn.node: vote for turn, vote in records.votes if vote.candidate == candidate}
    rejecting = {voter for voter in records.list_rejections(candidate) if not last_votes[voter].granted}
    is_decisive = len(records.nodes) - len(rejecting) < records.majority
    if is_decisive and "rejected" not in reason:
        return [f"leaves out that a majority rejects {candidate}"]
    return []
