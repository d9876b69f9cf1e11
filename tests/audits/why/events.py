"""Finds the events that the audit asks about in the raw records of a run, and decides whether one recurs in a rerun.

Raft's events recur whichever node has them, because a rerun may have another leader. Suspicions keep their nodes.
"""

from bisect import bisect_right
from dataclasses import dataclass
from itertools import pairwise

from cluster.core.detect.events import VerdictChanged
from cluster.core.effects import ClientBatch, FromClient
from cluster.core.kv.ops import Get
from cluster.core.types import MS
from cluster.telemetry.events import CheckStatusChanged, ProcessChanged
from cluster.telemetry.tracing.input_kinds import START
from cluster.telemetry.tracing.turns import ExternalEvent, Turn

MOMENTS = ("election", "candidacy", "step-down", "suspicion", "violation")
# For each lasting state, how long it has lasted when the audit asks. A healthy cluster is far quicker than this.
STATE_AGES_US = {"uncommitted": 150 * MS, "no leader": 100 * MS, "no writes": 400 * MS, "campaign": 400 * MS}
KINDS = (*MOMENTS, *STATE_AGES_US)
_SAMPLE_INTERVAL_US = 100 * MS
# A rerun's clients write at other moments, and its nodes have other election timeouts.
SAME_TIME_US = 200 * MS


@dataclass(frozen=True)
class Event:
    """Something to explain with `why TOPIC` at the time `at_us`. Events of the same `series` are alike."""

    kind: str
    at_us: int
    topic: str
    series: tuple = ()
    step: int = 0  # 0 for a state, which is asked about at the last step up to `at_us`


def list_events(run, records, kind):
    """Return the events of one kind in the records of a generated run or of its rerun, oldest first."""
    key = (id(records), kind)  # the run keeps its reruns
    if key not in run.findings:
        run.findings[key] = [event for event in _FINDERS[kind](records, run.end_us) if event.at_us <= run.end_us]
    return run.findings[key]


def find_recurrences(event, previous_us, rerun_events):
    """Return the events of a rerun that stand for `event`. The one before it in its series was at `previous_us`."""
    alike = [other for other in rerun_events if other.series == event.series]
    if event.kind in MOMENTS:
        return [other for other in alike if other.at_us > previous_us]
    return [other for other in alike if abs(other.at_us - event.at_us) <= SAME_TIME_US]


def _list_turns(records):
    return [record for record in records if isinstance(record, Turn)]


def _find_role_changes(records, kind, matches):
    for turn in _list_turns(records):
        role = turn.change("role")
        if role is not None and turn.input_kind != START and matches(role):
            yield Event(kind, turn.at_us, str(turn.step), step=turn.step)


def _find_suspicions(records, end_us):
    for turn in _list_turns(records):
        for report in turn.reports:
            if isinstance(report, VerdictChanged) and report.convicted:
                topic = f"{report.subject} suspected by {turn.node}"
                yield Event("suspicion", turn.at_us, topic, (turn.node, report.subject), turn.step)


def _find_violations(records, end_us):
    for record in records:
        if isinstance(record, ExternalEvent) and isinstance(record.event, CheckStatusChanged):
            yield Event("violation", record.event.at_us, "violation", step=record.step)


def _find_uncommitted_entries(records, end_us):
    """Find the entries that a leader appended, and had neither committed nor lost some time later."""
    age_us = STATE_AGES_US["uncommitted"]
    roles = {}
    appended = []
    settled = {}  # node -> [(time, lowest index, highest index)] of the entries that it committed or lost
    for turn in _list_turns(records):
        if role := turn.change("role"):
            roles[turn.node] = role.after
        spans = settled.setdefault(turn.node, [])
        if commit := turn.change("commit"):
            spans.append((turn.at_us, 0, commit.after))
        if turn.truncated_range or turn.input_kind == START:
            spans.append((turn.at_us, 0, float("inf")))
        if (last := turn.change("last_index")) and roles.get(turn.node) == "leader":
            appended.append((turn, last.after, len(spans) - bool(commit)))
    for turn, index, first_span in appended:
        at_us = turn.at_us + age_us
        spans = settled[turn.node][first_span:]
        if not any(time_us <= at_us and lowest <= index <= highest for time_us, lowest, highest in spans):
            yield Event("uncommitted", at_us, f"commit {index} of {turn.node}")


def list_leaderless_periods(records, end_us):
    """Return the (start, end) of each period after the first election in which no running node was a leader."""
    roles = {}
    processes = {}
    changes = [(0, True)]
    for record in records:
        if isinstance(record, Turn) and (role := record.change("role")):
            roles[record.node] = role.after
            at_us = record.at_us
        elif isinstance(record, ExternalEvent) and isinstance(record.event, ProcessChanged):
            processes[record.event.node] = record.event.state
            if record.event.state == "down":
                roles[record.event.node] = "follower"
            at_us = record.event.at_us
        else:
            continue
        is_leaderless = not any(role == "leader" and processes[node] == "up" for node, role in roles.items())
        if is_leaderless != changes[-1][1]:
            changes.append((at_us, is_leaderless))
    periods = pairwise([*changes[1:], (end_us, False)])
    return [(start_us, until_us) for (start_us, is_leaderless), (until_us, _) in periods if is_leaderless]


def list_write_times(records):
    """Return the times at which a node answered a client's write after applying it."""
    writes = set()
    times_us = []
    for turn in _list_turns(records):
        for request in turn.input.requests if isinstance(turn.input, ClientBatch) else (turn.input,):
            if isinstance(request, FromClient) and not isinstance(request.operation, Get):
                writes.add(request.token)
        if turn.replies is None:  # a live trace has none, and every entry but a leader's first is a write
            times_us += [turn.at_us] if turn.change("commit") else []
        elif turn.change("applied") and turn.change("role") is None:
            times_us += [turn.at_us for reply in turn.replies if reply.token in writes]
    return times_us


def _sample_periods(kind, periods, topic=None):
    for start_us, until_us in periods:
        for at_us in range(start_us + STATE_AGES_US[kind], until_us, _SAMPLE_INTERVAL_US):
            yield Event(kind, at_us, topic or kind)


def _find_long_campaigns(records, end_us):
    """Find the running nodes that have had the role of a candidate or a precandidate for some time."""
    campaigns = {}  # node -> its role, and the time at which it took that role
    found = []

    def end(node, until_us):
        if node in campaigns:
            role, start_us = campaigns.pop(node)
            found.extend(_sample_periods("campaign", [(start_us, until_us)], f"role {role} of {node}"))

    for record in records:
        if isinstance(record, Turn) and (role := record.change("role")):
            end(record.node, record.at_us)
            if "candidate" in role.after:
                campaigns[record.node] = (role.after, record.at_us)
        elif isinstance(record, ExternalEvent) and isinstance(record.event, ProcessChanged):
            end(record.event.node, record.event.at_us)
    for node in list(campaigns):
        end(node, end_us)
    return sorted(found, key=lambda event: event.at_us)


def _find_write_stalls(records, end_us):
    times_us = list_write_times(records)
    return _sample_periods("no writes", pairwise([*times_us[: bisect_right(times_us, end_us)], end_us]))


_FINDERS = {
    "election": lambda records, _: _find_role_changes(records, "election", lambda role: role.after == "leader"),
    "candidacy": lambda records, _: _find_role_changes(records, "candidacy", lambda role: role.after == "candidate"),
    "step-down": lambda records, _: _find_role_changes(records, "step-down", lambda role: role.before == "leader"),
    "suspicion": _find_suspicions,
    "violation": _find_violations,
    "uncommitted": _find_uncommitted_entries,
    "no leader": lambda records, end_us: _sample_periods("no leader", list_leaderless_periods(records, end_us)),
    "no writes": _find_write_stalls,
    "campaign": _find_long_campaigns,
}
