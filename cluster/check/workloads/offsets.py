"""Checks Kafka-style logs, following Jepsen's Kafka checker.

Offsets need not be consecutive. A jump in offsets counts as a skip only if the history shows a message at one of the
offsets in between. The anomalies are:
- `inconsistent-offsets`: two messages have the same offset.
- `duplicate`: a message appears at more offsets than the number of times it was sent.
- `never-sent`: a poll returns a message before any client sent it.
- `aborted-read`: a poll returns a message although every attempt to send it failed.
- `lost-write`: no poll returns an acknowledged message, although one returns a higher offset.
- `nonmonotonic-poll`: a client's poll starts at or before the last offset that the client has already polled.
- `poll-skip`: a client's poll skips a known message after the last offset that the client has already polled.
- `int-nonmonotonic-poll`, `int-poll-skip`: the same two anomalies, between the messages of a single poll.
- `uncommitted-offset`: `list_committed_offsets` returns an offset that is higher than every committed one.

The history does not record where a poll starts. Clients are assumed to start at the beginning of a log, or to resume
after messages that some client has polled.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Iterable, Sequence

from cluster.check.workloads.history import NEVER, Operation
from cluster.check.workloads.log_records import (
    LogRecord,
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


def check_logs(operations: Sequence[Operation]) -> Result:
    return _LogChecker(operations).check()


class _LogChecker:
    def __init__(self, operations: Sequence[Operation]) -> None:
        self._operations = operations
        self._log = AnomalyLog()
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
        has_doubtful_loss = self._check_lost_writes()
        _check_committed_offsets(self._operations, self._log)
        metrics: dict[str, int | float] = {
            "acknowledged": len(self._acknowledged),
            "unpolled": sum(record[:3] not in self._polled for record in self._acknowledged),
        }
        doubt = Reason.INDEFINITE_POLL if has_doubtful_loss else self._find_vacuous_reason()
        return build_result(self._log.anomalies(), doubt, metrics)

    def _find_vacuous_reason(self) -> Reason | None:
        if not self._acknowledged and not self._polled:
            return Reason.NO_WRITE
        last_send = max((record.operation.invoked_at for record in self._acknowledged), default=0)
        if not any(poll.invoked_at > last_send for poll in self._polls):
            return Reason.NO_FINAL_READ
        return None if self._polled else Reason.NO_READ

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

    def _check_poll_order(self) -> None:
        positions: dict[str, dict[str, LogRecord]] = {}  # the last polled record, by process and key
        is_subscribed: dict[str, bool] = {}
        for operation in self._operations:
            process = operation.process
            if operation.f == "subscribe" or (operation.f == "assign" and operation.outcome == "ok"):
                is_subscribed[process] = operation.f == "subscribe"
            # A rebalance can move a subscriber at any time. Maelstrom's client advances even if its poll then fails.
            is_failed_poll = operation.f == "poll" and operation.outcome != "ok"
            if operation.f in _REPOSITIONING_FUNCTIONS or is_failed_poll or is_subscribed.get(process):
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

    def _check_lost_writes(self) -> bool:
        """Report the acknowledged messages that are certainly lost.

        Return True if some other message is missing but not proven lost, because a poll with an unknown outcome may
        have consumed it.
        """
        indefinite_polls = (one for one in self._operations if one.f == "poll" and one.outcome == "info")
        certain_until = min((poll.invoked_at for poll in indefinite_polls), default=NEVER)
        highest = _find_highest_offsets(self._polled.values())
        highest_certain = _find_highest_offsets(
            record for record in self._polled.values() if record.operation.completed_at < certain_until
        )
        has_doubt = False
        for key, offset, message, send in self._acknowledged:
            if (key, offset, message) in self._polled or key not in highest or highest[key].offset <= offset:
                continue
            higher = self._skipped_by.get((key, offset)) or highest_certain.get(key)
            if higher is None or higher.offset <= offset:
                has_doubt = True
                continue
            details = {"key": key, "element": value_of(message), "offset": offset, "polled": higher.offset}
            self._log.add("lost-write", send, higher.operation, **details)
        return has_doubt


def _find_highest_offsets(records: Iterable[LogRecord]) -> dict[str, LogRecord]:
    highest: dict[str, LogRecord] = {}
    for record in records:
        if record.key not in highest or record.offset > highest[record.key].offset:
            highest[record.key] = record
    return highest


def _check_committed_offsets(operations: Sequence[Operation], log: AnomalyLog) -> None:
    """Report the anomaly `uncommitted-offset`. Listing offset 0 for a log is always allowed, like omitting that log."""
    rising: dict[str, list[tuple[int, Operation]]] = {}  # the commits that raised each key's highest offset
    for operation in operations:
        if operation.f == "commit_offsets" and operation.outcome != "fail":
            for key, offset in parse_offsets(operation.value, operation.line).items():
                commits = rising.setdefault(key, [])
                if offset > (commits[-1][0] if commits else 0):
                    commits.append((offset, operation))
    for operation in operations:
        if operation.f == "list_committed_offsets" and operation.outcome == "ok":
            for key, offset in parse_offsets(operation.result, operation.completion_line).items():
                commits = rising.get(key, [])
                earlier = bisect_left(commits, operation.completed_at, key=lambda commit: commit[1].invoked_at)
                highest, *witness = commits[earlier - 1] if earlier else (0,)
                if offset > highest:
                    log.add("uncommitted-offset", *witness, operation, key=key, offset=offset, highest=highest)
