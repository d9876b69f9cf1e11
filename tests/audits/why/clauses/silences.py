"""Checks the clauses about what a node waited for in vain: a heartbeat, a majority's responses, or its disk."""

import re

from cluster.core.raft.messages import AppendEntries, AppendEntriesResponse, InstallSnapshot, InstallSnapshotResponse
from cluster.core.raft.ready import Persisted
from cluster.core.types import MS
from cluster.telemetry.tracing.input_kinds import START
from tests.audits.why.clauses.registry import DURATION, checks, is_any

OWN_AND_TRUE_DURATION = rf"(?:{DURATION} by its clock, but really for )?{DURATION}"


@checks(r"(n\d) suspect(?:ed|s) (n\d)")
def _suspected(records, observer, subject):
    return any(True for _ in _list_gossip_silences_us(records, observer, subject))


@checks(rf"(?:silent for|none arrived for|no heartbeat from n\d arrived for) {DURATION}")
@checks(rf"only {DURATION} after n\d's last heartbeat")
def _silence(records, duration):
    if pair := re.search(r"(n\d) suspect(?:ed|s) (n\d) because", records.conclusion):
        return is_any(duration, _list_gossip_silences_us(records, *pair.groups()))
    silences_us = []
    for timeout in records.list_timeouts():
        for node in records.nodes:
            last = {turn.sender: turn for turn in records.list_received(node, AppendEntries | InstallSnapshot, timeout)}
            elections = [turn for turn in records.list_role_changes(after="leader") if turn.step < timeout.step]
            silences_us += [timeout.at_us - turn.at_us for turn in (*last.values(), *elections[-1:])]
    return is_any(duration, silences_us)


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
        for response in records.list_received(leader, AppendEntriesResponse | InstallSnapshotResponse, turn):
            heard_us[response.sender] = max(response.at_us, elected.at_us)
        quorum_us = sorted(heard_us.values())[1 - records.majority]
        if is_any(duration, [turn.at_us - quorum_us]) and _is_reported(turn, own_duration):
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
        if is_step_down and pending_us and is_any(duration, [turn.at_us - min(pending_us.values())]):
            return _is_reported(turn, own_duration)
        pending_us |= dict.fromkeys(turn.writes, turn.at_us)
    return False


def _is_reported(step_down, duration):
    causes = [report.cause for report in step_down.reports if hasattr(getattr(report, "cause", None), "duration_ms")]
    return duration is None or is_any(duration, [cause.duration_ms * MS for cause in causes])
