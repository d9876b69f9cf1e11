"""Compares Raft logs: which entries are committed, where a log diverges, and how far it lags.

Invariant: an entry is said to be overwritten only if some node has committed a different entry at or before its index.
Differing from the leader is not enough, because the entry's holder may still win the next election (Raft §5.4.2).
"""

from collections.abc import Sequence
from enum import Enum
from typing import NamedTuple

from tui.widgets.logs_picture.description import Log, NodeLog

# Without a known obstacle, a follower that lacks this many committed entries or fewer is about to receive them.
IN_FLIGHT_MAX = 10


class Fate(Enum):
    """What happens to the entries of a log from the index at which it diverges."""

    UNDECIDED = "undecided"  # neither version is known to be committed
    OVERWRITTEN = "overwritten"
    CONFLICT = "conflict"  # both versions are committed, which violates state-machine safety
    ELECTED = "elected"  # a later leader lacked the committed version, which violates leader completeness


class Standing(NamedTuple):
    """One log in relation to the others.

    Attributes:
        committed: The last of its entries that any node knows to be committed.
        behind: How many committed entries it lacks, or 0 if those are only in flight.
        diverges_at: The first entry that is known to differ from the log of the node `rival`, or 0.
    """

    node: NodeLog
    log: Log
    committed: int
    behind: int
    diverges_at: int = 0
    fate: Fate | None = None
    rival: str = ""


class Comparison(NamedTuple):
    """The highest commit index, and the standing of each known log by the name of its node."""

    commit: int
    standings: dict[str, Standing]


def compare_logs(nodes: Sequence[NodeLog]) -> Comparison:
    logs = [(node, node.log) for node in nodes if node.log is not None]
    if not logs:
        return Comparison(0, {})
    committer, committed = max(logs, key=lambda each: (_own_commit(*each), each[0].state == "leader"))
    committed = committed._replace(last_index=_own_commit(committer, committed))
    standings = [_compare_with_committed(node, log, committer, committed) for node, log in logs]
    if len(logs) == len(nodes):
        standings = _mark_later_leaders(standings)
    newest = max((each for each in standings if not each.fate), key=_rank_as_leader)
    return Comparison(committed.last_index, {each.node.name: _compare_with_newest(each, newest) for each in standings})


def _own_commit(node: NodeLog, log: Log) -> int:
    return min(node.commit, log.last_index)


def _rank_as_leader(standing: Standing) -> tuple[bool, int, int]:
    return standing.node.state == "leader", standing.log.term_at(standing.log.last_index), standing.log.last_index


def _compare_with_committed(node: NodeLog, log: Log, committer: NodeLog, committed: Log) -> Standing:
    own_commit = _own_commit(node, log)
    diverges_at = _find_difference(log, committed)
    shared = diverges_at - 1 if diverges_at else min(log.last_index, committed.last_index)
    # Logs that share an entry are equal up to it (§5.3). After a snapshot, its term may be unknown.
    is_confirmed = log.term_at(shared) == committed.term_at(shared) != 0
    behind = committed.last_index - shared
    standing = Standing(node, log, max(own_commit, shared if is_confirmed else 0), behind)
    if diverges_at:
        fate = Fate.CONFLICT if diverges_at <= own_commit else Fate.OVERWRITTEN
        return standing._replace(diverges_at=diverges_at, fate=fate, rival=committer.name)
    return standing if node.obstacle or behind > IN_FLIGHT_MAX + node.in_flight else standing._replace(behind=0)


def _mark_later_leaders(standings: list[Standing]) -> list[Standing]:
    """Mark the diverged logs that are newer than all others. They win elections, so nothing will overwrite them."""
    term = max(each.log.term_at(each.log.last_index) for each in standings if not each.fate)
    marked = []
    for each in standings:
        is_newer = each.fate is Fate.OVERWRITTEN and each.log.term_at(each.log.last_index) > term
        marked.append(each._replace(fate=Fate.ELECTED) if is_newer else each)
    return marked


def _compare_with_newest(standing: Standing, newest: Standing) -> Standing:
    if standing.fate or (diverges_at := _find_difference(standing.log, newest.log)) <= standing.committed:
        return standing
    return standing._replace(diverges_at=diverges_at, fate=Fate.UNDECIDED, rival=newest.node.name)


def _find_difference(log: Log, other: Log) -> int:
    """Return the first index at which both logs have an entry, with terms that are known to differ, or 0."""
    if log.runs == other.runs:
        return 0
    for index in sorted({run.first_index for run in (*log.runs, *other.runs)}):
        if 0 != log.term_at(index) != other.term_at(index) != 0:
            return index
    return 0
