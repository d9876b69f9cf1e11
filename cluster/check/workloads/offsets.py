"""Checks Kafka-style logs, following Jepsen's Kafka checker.

Offsets need not be consecutive. A jump in offsets counts as a skip only if the history shows a message at one of the
offsets in between. The anomalies are:
- `inconsistent-offsets`: two messages have the same offset.
- `duplicate`: a message appears at more offsets than the number of times it was sent.
- `never-sent`: a poll returns a message before any client sent it.
- `aborted-read`: a poll returns a message although every attempt to send it failed.
- `lost-write`: no poll returns an acknowledged message, although one returns a higher offset.
- `unseen`: no poll returns an acknowledged message, although the final polls ran.
- `nonmonotonic-send`: a client's message has a lower offset than its previous message to that key.
- `nonmonotonic-poll`: a client's poll starts at or before the last offset that the client has already polled.
- `poll-skip`: a client's poll skips a known message after the last offset that the client has already polled.
- `int-nonmonotonic-poll`, `int-poll-skip`: the same two anomalies, between the messages of a single poll.

The *final polls* end the history. They poll every key from its beginning, and are repeated until all acknowledged
messages have been seen or a time limit passes.

The history does not record where a poll starts. Clients are assumed to start at the beginning of a log, or to resume
after messages that some client has polled.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Iterable, Mapping, Sequence
from typing import NamedTuple

from cluster.check.workloads.history import NEVER, Operation
from cluster.check.workloads.log_records import (
    LogRecord,
    is_unrecorded,
    parse_keys,
    parse_offsets,
    parse_poll_results,
    parse_send_requests,
    parse_send_results,
)
from cluster.check.workloads.result import AnomalyLog, Reason, Result, build_result
from cluster.check.workloads.values import value_of

# After these operations, a client's next poll may start at any offset, regardless of its earlier polls.
_REPOSITIONING_FUNCTIONS = ("assign", "subscribe", "crash")
LOG_FUNCTIONS = ("send", "poll", *_REPOSITIONING_FUNCTIONS, "commit_offsets", "list_committed_offsets")
# Maelstrom polls about five times a second for up to 10 s. Final polls that end well before that limit have converged.
_CONVERGED_WITHIN_NS = 9 * 10**9
_TEMPLATES = {
    "inconsistent-offsets": "offset {offset} of key {key} has two messages: {messages}",
    "never-sent": "a poll returned {element}{on_key}, which no client had sent",
    "lost-write": "message {element} at offset {offset} of key {key} was never polled, but offset {polled} was",
    "unseen": "message {element} at offset {offset} of key {key} was acknowledged, but even the final polls lack it",
    "nonmonotonic-send": "a client's message got offset {previous} of key {key}, and its next one got offset {offset}",
    "missing-commit": "offset {offset} of key {key} was committed, but a later listing returned {listed}",
    "unrecorded-polls": "this file lacks the results of the final polls, so {unpolled} messages were not checked; "
    "Maelstrom's history.txt has the results",
    "nonmonotonic-poll": "a client polled offset {previous} of key {key}, and its next poll returned offset {offset}",
    "int-nonmonotonic-poll": "one poll returned offset {previous} of key {key} and then offset {offset}",
    "poll-skip": "consecutive polls of key {key} went from offset {previous} to {offset}, skipping {skipped}",
    "int-poll-skip": "one poll of key {key} went from offset {previous} to {offset}, skipping {skipped}",
    "uncommitted-offset": "key {key} lists committed offset {offset}, but no client committed past {highest}",
}


def check_logs(operations: Sequence[Operation]) -> Result:
    return _LogChecker(operations).check()


class _LogChecker:
    def __init__(self, operations: Sequence[Operation]) -> None:
        self._operations = operations
        self._log = AnomalyLog(_TEMPLATES)
        self._warnings = AnomalyLog(_TEMPLATES)
        self._attempts: dict[tuple[str, Hashable], list[Operation]] = {}  # sends by key and message
        self._acknowledged: list[LogRecord] = []
        self._polls: dict[Operation, list[LogRecord]] = {}
        for operation in operations:
            if operation.f == "send":
                for request in parse_send_requests(operation):
                    self._attempts.setdefault(request, []).append(operation)
                if operation.outcome == "ok":
                    self._acknowledged += parse_send_results(operation)
            elif operation.f == "poll" and operation.outcome == "ok":
                self._polls[operation] = list(parse_poll_results(operation))
        # The earliest poll of each distinct record, in completion order.
        self._polled: dict[tuple[str, int, Hashable], LogRecord] = {}
        for poll in sorted(self._polls, key=lambda poll: poll.completed_at):
            for record in self._polls[poll]:
                self._polled.setdefault(record[:3], record)
        self._by_offset: dict[tuple[str, int], LogRecord] = {}
        self._offsets: dict[str, list[int]] = {}  # all known offsets, sorted
        self._skipped_by: dict[tuple[str, int], LogRecord] = {}  # the record that a client received instead

    def check(self) -> Result:
        self._index_offsets()
        self._check_origins()
        self._check_poll_order()
        self._check_send_order()
        unpolled = [record for record in self._acknowledged if record[:3] not in self._polled]
        doubt = self._check_unpolled(unpolled)
        check_committed_offsets(self._operations, self._offsets, self._log, self._warnings)
        if not self._acknowledged and not self._polled:
            doubt = Reason.NO_WRITE
        metrics: dict[str, int | float] = {"acknowledged": len(self._acknowledged), "unpolled": len(unpolled)}
        return build_result(self._log.anomalies(), doubt, metrics, self._warnings.anomalies())

    def _index_offsets(self) -> None:
        """Collect the known offsets, and report conflicts between offsets and messages."""
        by_message: dict[tuple[str, Hashable], dict[int, Operation]] = {}
        for record in [*self._acknowledged, *self._polled.values()]:
            key, offset, message, operation = record
            by_message.setdefault((key, message), {}).setdefault(offset, operation)
            first = self._by_offset.setdefault((key, offset), record)
            if first.message != message:
                details = {"key": key, "offset": offset, "messages": [value_of(first.message), value_of(message)]}
                self._log.add_once((key, offset), "inconsistent-offsets", first.operation, operation, **details)
        for (key, message), reports in by_message.items():
            sends = sum(send.outcome != "fail" for send in self._attempts.get((key, message), ()))
            if len(reports) > max(1, sends):
                self._log.add("duplicate", *reports.values(), key=key, element=value_of(message), offsets=list(reports))
        for key, offset in sorted(self._by_offset):
            self._offsets.setdefault(key, []).append(offset)

    def _check_origins(self) -> None:
        """Report polled messages that were never sent, or whose sends all failed."""
        first_polls: dict[tuple[str, Hashable], Operation] = {}
        for key, _, message, poll in self._polled.values():
            first_polls.setdefault((key, message), poll)
        for (key, message), poll in first_polls.items():
            sends = [send for send in self._attempts.get((key, message), ()) if send.invoked_at < poll.completed_at]
            if not sends:
                self._log.add("never-sent", poll, key=key, element=value_of(message))
            elif all(send.outcome == "fail" for send in sends):
                self._log.add("aborted-read", sends[0], poll, key=key, element=value_of(message))

    def _check_send_order(self) -> None:
        acknowledged = {(record.operation, record.key, record.message): record for record in self._acknowledged}
        polled = {(record.key, record.message): record for record in self._polled.values()}
        last_sent: dict[tuple[str, str], LogRecord] = {}  # by process and key
        for send in self._operations:
            if send.f != "send" or send.outcome == "fail":
                continue
            for key, message in parse_send_requests(send):
                record = acknowledged.get((send, key, message))
                if record is None and len(self._attempts[key, message]) == 1:
                    record = polled.get((key, message))  # a poll shows the offset of an indefinite send
                if record is None:
                    continue
                previous = last_sent.get((send.process, key))
                if previous is not None and record.offset < previous.offset:
                    details = {"key": key, "previous": previous.offset, "offset": record.offset}
                    self._log.add("nonmonotonic-send", previous.operation, send, record.operation, **details)
                if send.outcome == "ok":
                    last_sent[send.process, key] = record

    def _check_poll_order(self) -> None:
        positions: dict[str, dict[str, LogRecord]] = {}  # the last polled record, by process and key
        is_subscribed: dict[str, bool] = {}
        for operation in self._operations:
            process = operation.process
            if operation.f == "subscribe" or (operation.f == "assign" and operation.outcome == "ok"):
                is_subscribed[process] = operation.f == "subscribe"
            is_indefinite_poll = operation.f == "poll" and operation.outcome == "info"
            if operation.keeps_positions:
                if operation.outcome != "fail":
                    kept = positions.get(process, {})
                    positions[process] = {key: kept[key] for key in parse_keys(operation) if key in kept}
            # A rebalance can move a subscriber at any time.
            elif operation.f in _REPOSITIONING_FUNCTIONS or is_indefinite_poll or is_subscribed.get(process):
                positions.pop(process, None)
            position = positions.setdefault(process, {})
            for record in self._polls.get(operation, ()):
                if record.key in position:
                    self._check_consecutive_records(position[record.key], record)
                position[record.key] = record

    def _check_consecutive_records(self, previous: LogRecord, record: LogRecord) -> None:
        prefix = "int-" if previous.operation is record.operation else ""
        polls = (previous.operation, record.operation)
        key = record.key
        if record.offset <= previous.offset:
            self._log.add(f"{prefix}nonmonotonic-poll", *polls, key=key, previous=previous.offset, offset=record.offset)
            return
        offsets = self._offsets[key]
        expected = offsets[bisect_right(offsets, previous.offset)]
        if expected != record.offset:
            self._skipped_by.setdefault((key, expected), record)
            source = self._by_offset[key, expected].operation
            details = {"key": key, "previous": previous.offset, "offset": record.offset, "skipped": expected}
            self._log.add(f"{prefix}poll-skip", source, *polls, **details)

    def _check_unpolled(self, unpolled: Sequence[LogRecord]) -> Reason | None:
        """Report the unpolled messages that are certainly lost. Return why the fate of the others is unknown."""
        if not unpolled:
            return None
        final_polls = _select_final_polls(self._operations)
        unrecorded = [poll for poll in final_polls if is_unrecorded(poll)]
        remaining = self._check_lost_writes(unpolled)
        # A node whose last poll failed may have the messages. Maelstrom's own histories name no nodes.
        last_polls = {one.node: one for one in self._operations if one.f == "poll" and one.is_final and one.node}
        if final_polls and last_polls and all(poll.outcome != "ok" for poll in last_polls.values()):
            return Reason.FINAL_READ_FAILED
        if final_polls and not unrecorded:
            for key, offset, message, send in remaining:
                if send.completed_at < final_polls[-1].invoked_at:
                    self._log.add("unseen", send, final_polls[-1], key=key, element=value_of(message), offset=offset)
        highest = _find_highest_offsets(self._polled.values())
        if any(record.key in highest and record.offset < highest[record.key].offset for record in remaining):
            return Reason.UNRECORDED_POLLS if unrecorded else Reason.INDEFINITE_POLL
        if unrecorded:
            self._warnings.add("unrecorded-polls", unrecorded[-1], unpolled=len(unpolled))
            return None if _ended_early(self._operations, unrecorded) else Reason.UNRECORDED_POLLS
        last_send = max(record.operation.invoked_at for record in self._acknowledged)
        if not any(poll.invoked_at > last_send for poll in self._polls):
            return Reason.NO_FINAL_READ
        return Reason.UNPOLLED_MESSAGES if self._polled else Reason.NO_READ

    def _check_lost_writes(self, unpolled: Sequence[LogRecord]) -> list[LogRecord]:
        """Report the unpolled messages that a client passed over, and return the others.

        A higher offset proves nothing after a poll with an unknown result, which may have consumed the message.
        """
        if any(map(is_unrecorded, self._polls)):
            return list(unpolled)
        indefinite_polls = (one for one in self._operations if one.f == "poll" and one.outcome == "info")
        certain_until = min((poll.invoked_at for poll in indefinite_polls), default=NEVER)
        highest_certain = _find_highest_offsets(
            record for record in self._polled.values() if record.operation.completed_at < certain_until
        )
        remaining = []
        for record in unpolled:
            key, offset, message, send = record
            higher = self._skipped_by.get((key, offset)) or highest_certain.get(key)
            if higher is None or higher.offset <= offset:
                remaining.append(record)
                continue
            details = {"key": key, "element": value_of(message), "offset": offset, "polled": higher.offset}
            self._log.add("lost-write", send, higher.operation, **details)
        return remaining


def _select_final_polls(operations: Sequence[Operation]) -> list[Operation]:
    """Return the successful final polls: those that are marked as final, or whose process began a final `assign`.

    Jepsen's text formats have no marks. There, an `assign` is final if it follows a `crash` after the last send.
    """
    last_send = max(operation.invoked_at for operation in operations if operation.f == "send")
    crashes = (operation.invoked_at for operation in operations if operation.f == "crash")
    final_crash = min((crash for crash in crashes if crash > last_send), default=NEVER)
    is_marked = any(operation.is_final for operation in operations)
    final_processes = set()
    polls = []
    for operation in operations:
        if operation.outcome != "ok":
            continue
        if operation.f == "assign" and (operation.is_final if is_marked else operation.invoked_at > final_crash):
            final_processes.add(operation.process)
        elif operation.f == "poll" and (operation.is_final or operation.process in final_processes):
            polls.append(operation)
    return polls


def _ended_early(operations: Sequence[Operation], final_polls: Sequence[Operation]) -> bool:
    """Return whether the final polls all succeeded, and stopped before their time limit."""
    first = final_polls[0]
    ending = [operation for operation in operations if operation.invoked_at >= first.invoked_at]
    if first.invoked_ns is None or any(operation.f == "poll" and operation.outcome != "ok" for operation in ending):
        return False
    return max(operation.completed_ns or 0 for operation in ending) - first.invoked_ns < _CONVERGED_WITHIN_NS


def _find_highest_offsets(records: Iterable[LogRecord]) -> dict[str, LogRecord]:
    highest: dict[str, LogRecord] = {}
    for record in records:
        if record.key not in highest or record.offset > highest[record.key].offset:
            highest[record.key] = record
    return highest


class _Commit(NamedTuple):
    offset: int
    operation: Operation


def check_committed_offsets(
    operations: Sequence[Operation], message_offsets: Mapping[str, Sequence[int]], log: AnomalyLog, warnings: AnomalyLog
) -> None:
    """Compare the listings with the commits. `message_offsets` has the sorted offsets of each key's known messages.

    - `uncommitted-offset`, an anomaly: a listing returns an offset beyond the position at which a consumer resumes
      after the highest commit. A node may list either the committed offset or that position.
    - `missing-commit`, a warning: a node's last listing omits an acknowledged commit. Consumers then receive messages
      again, but lose none.
    """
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
