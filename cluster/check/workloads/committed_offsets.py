"""Checks the committed offsets of Kafka-style logs, which Maelstrom does not check.

- `uncommitted-offset`, an anomaly: a listing returns an offset beyond the position at which a consumer resumes after
  the highest commit. A node may list either the committed offset or that position.
- `missing-commit`, a warning: a node's last listing omits an acknowledged commit. Consumers then receive messages
  again, but lose none.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from cluster.check.workloads.history import Operation
from cluster.check.workloads.log_records import parse_keys, parse_offsets
from cluster.check.workloads.result import AnomalyLog


class _Commit(NamedTuple):
    offset: int
    operation: Operation


def check_committed_offsets(
    operations: Sequence[Operation], message_offsets: Mapping[str, Sequence[int]], log: AnomalyLog, warnings: AnomalyLog
) -> None:
    """Compare the listings with the commits. `message_offsets` has the sorted offsets of each key's known messages."""
    commits: dict[str, list[_Commit]] = {}
    for operation in operations:
        if operation.f == "commit_offsets" and operation.outcome != "fail":
            for key, offset in parse_offsets(operation.value, operation.line).items():
                commits.setdefault(key, []).append(_Commit(offset, operation))
    listings = {
        operation: parse_offsets(operation.result, operation.completion_line)
        for operation in operations
        if operation.f == "list_committed_offsets" and operation.outcome == "ok"
    }
    _check_uncommitted(listings, commits, message_offsets, log)
    # Commits may replicate asynchronously, so only the last listings must show them.
    finals = [listing for listing in listings if listing.is_final]
    last = {(listing.node, key): listing for listing in finals or listings for key in parse_keys(listing)}
    for (_, key), listing in last.items():
        missing = _find_missing_commit(commits.get(key, ()), listing, listings[listing].get(key, 0))
        if missing is not None:
            details = {"key": key, "offset": missing.offset, "listed": listings[listing].get(key)}
            warnings.add_once(key, "missing-commit", missing.operation, listing, **details)


def _check_uncommitted(
    listings: Mapping[Operation, Mapping[str, int]],
    commits: Mapping[str, Sequence[_Commit]],
    message_offsets: Mapping[str, Sequence[int]],
    log: AnomalyLog,
) -> None:
    rising = {key: _select_rising(key_commits) for key, key_commits in commits.items()}
    for listing, listed in listings.items():
        for key, offset in listed.items():
            candidates = rising.get(key, [])
            earlier = bisect_left(candidates, listing.completed_at, key=lambda commit: commit.operation.invoked_at)
            highest, *witness = candidates[earlier - 1] if earlier else (-1,)
            offsets = message_offsets.get(key, ())
            following = bisect_right(offsets, highest)
            resume_at = offsets[following] if following < len(offsets) else highest + 1
            if offset > resume_at:
                log.add("uncommitted-offset", *witness, listing, key=key, offset=offset, highest=max(highest, 0))


def _select_rising(commits: Sequence[_Commit]) -> list[_Commit]:
    """Return the commits that raised the highest offset."""
    rising: list[_Commit] = []
    for commit in commits:
        if commit.offset > (rising[-1].offset if rising else -1):
            rising.append(commit)
    return rising


def _find_missing_commit(commits: Sequence[_Commit], listing: Operation, listed: int) -> _Commit | None:
    """Return the last commit acknowledged before `listing`, if `listed` is too low for any order of the commits."""
    acknowledged = [commit for commit in commits if commit.operation.completed_at < listing.invoked_at]
    if not acknowledged:
        return None
    last = acknowledged[-1]
    # A node may keep the latest commit, not the highest, so it may list any commit that is not before `last`.
    lowest = min(
        offset
        for offset, operation in commits
        if operation.completed_at > last.operation.invoked_at and operation.invoked_at < listing.completed_at
    )
    return last if listed < lowest else None
