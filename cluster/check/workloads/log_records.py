"""Parses the operations of Maelstrom's `kafka` workload, in which clients send messages to logs and poll them.

A *key* names one log. Keys are converted to strings, as they are in a JSON object.
"""

import json
from collections.abc import Hashable, Iterator
from typing import Any, NamedTuple

from cluster.check.workloads.history import Operation
from cluster.check.workloads.values import identify, is_array, malformed_value


class LogRecord(NamedTuple):
    """A message at an offset, as reported by a successful send or poll."""

    key: str
    offset: int
    message: Hashable
    operation: Operation


def parse_send_requests(send: Operation) -> list[tuple[str, Hashable]]:
    """Return the (key, message) pairs of a send, whose value is a list of `["send", key, message]` steps."""
    if not _is_step_list(send.value, "send", 3):
        raise malformed_value(send.line, "send", send.value, '[["send", key, message]]')
    return [(_key_name(key), identify(message)) for _, key, message in send.value]


def parse_send_results(send: Operation) -> list[LogRecord]:
    """Return the records that a successful send wrote."""
    if _is_step_list(send.result, "send", 3) and all(_is_offset_message_pair(pair) for _, _, pair in send.result):
        records = [LogRecord(_key_name(key), pair[0], identify(pair[1]), send) for _, key, pair in send.result]
        if [(record.key, record.message) for record in records] == parse_send_requests(send):
            return records
    expected = '[["send", key, [offset, message]]], with the key and message of the request'
    raise malformed_value(send.completion_line, "send result", send.result, expected)


def is_unrecorded(poll: Operation) -> bool:
    """Return whether a successful poll has its request in place of its result.

    Maelstrom writes its final polls to `history.edn` like this. Only `history.txt` has their results.
    """
    return _is_step_list(poll.result, "poll", 1) and len(poll.result) > 0


def parse_poll_results(poll: Operation) -> Iterator[LogRecord]:
    """Yield the records that a successful poll returned, in order."""
    if is_unrecorded(poll):
        return
    if not _is_step_list(poll.result, "poll", 2) or not all(_is_poll_result(batch) for _, batch in poll.result):
        expected = '[["poll", {key: [[offset, message], ...]}]]'
        raise malformed_value(poll.completion_line, "poll result", poll.result, expected)
    for _, batch in poll.result:
        for key, pairs in (batch or {}).items():
            for offset, message in pairs or ():
                yield LogRecord(_key_name(key), offset, identify(message), poll)


def parse_offsets(value: Any, line: int) -> dict[str, int]:
    """Parse the offsets of `commit_offsets` or `list_committed_offsets`, omitting keys whose offset is null.

    `line` is the operation's line number in the history, for error messages.
    """
    if value is None:
        return {}
    if not isinstance(value, dict) or not all(offset is None or type(offset) is int for offset in value.values()):
        raise malformed_value(line, "offsets", value, "{key: offset}")
    return {_key_name(key): offset for key, offset in value.items() if offset is not None}


def parse_keys(operation: Operation) -> list[str]:
    """Return the keys that an `assign` or a `list_committed_offsets` names."""
    if operation.value is not None and not is_array(operation.value):
        raise malformed_value(operation.line, f"{operation.f} request", operation.value, "a list of keys")
    return [_key_name(key) for key in operation.value or ()]


def _key_name(key: Any) -> str:
    return key if isinstance(key, str) else json.dumps(key)


def _is_step_list(value: Any, name: str, length: int) -> bool:
    return is_array(value) and all(is_array(step) and len(step) == length and step[0] == name for step in value)


def _is_offset_message_pair(pair: Any) -> bool:
    return is_array(pair) and len(pair) == 2 and type(pair[0]) is int


def _is_poll_result(batch: Any) -> bool:
    if batch is None:
        return True
    return isinstance(batch, dict) and all(
        pairs is None or (is_array(pairs) and all(map(_is_offset_message_pair, pairs))) for pairs in batch.values()
    )
