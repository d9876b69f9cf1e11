"""Records messages for the UI's timeline, up to a rate limit.

A `MessageRecord` holds a message's state (in flight, held back by the user, delivered or dropped) and its *cause*. For
example, the cause of a response is its request, and the cause of a heartbeat is a timer.
"""

import re
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from cluster.core.types import MS, SECOND, Micros
from cluster.server_file.passwords import MASK, mask_passwords
from cluster.server_file.secret_references import hide_secrets
from cluster.telemetry.event_types.messages import (
    BODY_CHARS_MAX,
    MESSAGE_HELD,
    MESSAGE_IN_FLIGHT,
    Alteration,
    MessageRecord,
    MessagesLogged,
)
from cluster.user_systems.protocol.message import TYPE_CHARS_MAX, Message, raw_body
from cluster.user_systems.protocol.outbox import Clock

RECORDS_PER_S_MAX: Final = 2_000
# If a node sends a message within this time of receiving one, the received message counts as the cause. Otherwise the
# cause is assumed to be a timer.
CAUSE_WINDOW_US: Final[Micros] = 50 * MS

_REST_OF_STRING = r'(?:[^"\\]|\\.)*"?'
_RECENT_MESSAGES_MAX = 2_000
_RECENT_LINE_BYTES_MAX = 4_096
_BATCH_RECORDS_MAX = 500
_ROUND_TRIP_WEIGHT = 8  # a new sample moves the smoothed response time by 1/8 of the difference


class MessageLog:
    """Collects new and changed records until `take_changes` is called.

    Attributes:
        budget: How many more messages the rate limit allows. The caller checks it before calling `add`.
        skipped: The number of messages that were not recorded since the last `take_changes`. The caller increments it.
        recent: The latest recorded messages by ID, except very large ones. The `dup` command can send one again.
        round_trip_us: The smoothed response time of each process.
        secrets: The values to mask in the records. The messages themselves keep them.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._undelivered: dict[int, MessageRecord] = {}
        self._changed: dict[int, MessageRecord] = {}
        # (src, msg_id) -> dest -> (message ID, lab time). A sender may use one `msg_id` for several receivers.
        self._requests: dict[tuple[str, int], dict[str, tuple[int, Micros]]] = {}
        self._refilled_us: Micros = 0
        self._records_per_s = RECORDS_PER_S_MAX
        self.budget = RECORDS_PER_S_MAX
        self.body_chars_max = BODY_CHARS_MAX
        self.secrets: Sequence[str] = ()
        self.skipped = 0
        self.recent: dict[int, Message] = {}
        self.round_trip_us: dict[str, Micros] = {}

    def set_rate_limit(self, records_per_s: int) -> None:
        self._records_per_s = self.budget = records_per_s

    def add(self, message: Message, cause_id: int = 0, cause_kind: str = "") -> None:
        """Record a new message and its cause.

        Args:
            cause_id: The ID of the message that led to this one, or 0.
            cause_kind: Why the message was sent: "input" (the node had received a message), "timer", "client", "manual"
                (the user sent it) or "duplicate".
        """
        self.budget -= 1
        message.is_logged = True
        # A recorded request overrides the given cause of its response, unless an operator created or changed the
        # response.
        if (request := self._match_request(message)) and not message.is_manual:
            cause_id = request
            cause_kind = "request"
        record = MessageRecord(
            id=message.id,
            sent_us=self._clock.machine_us,
            sender=message.sender,
            src=message.src[:TYPE_CHARS_MAX],
            dest=message.dest,
            type=message.type,
            body=self._format_body(message),
            size_bytes=len(message.line) + 1,
            state=MESSAGE_IN_FLIGHT,
            changed_us=self._clock.machine_us,
            cause=cause_id,
            cause_kind=cause_kind,
            is_manual=message.is_manual,
            alteration=self._mask_alteration(message.alteration),
        )
        if self.secrets:  # readers group messages by these names, so different secrets must stay different
            src = hide_secrets(message.src, self.secrets)[:TYPE_CHARS_MAX]
            record = replace(record, src=src, type=hide_secrets(message.type, self.secrets))
        self._undelivered[message.id] = self._changed[message.id] = record
        if len(message.line) <= _RECENT_LINE_BYTES_MAX:
            self.recent[message.id] = message

    def _match_request(self, message: Message) -> int:
        """Return the ID of the request that `message` responds to, or 0.

        If `message` is itself a request, remember it so that its response can be matched later.
        """
        header = message.header
        if type(header.msg_id) is int:
            by_dest = self._requests.setdefault((message.src[:TYPE_CHARS_MAX], header.msg_id), {})
            by_dest[message.dest] = (message.id, self._clock.lab_us)
        if type(header.in_reply_to) is not int:
            return 0
        key = (message.dest, header.in_reply_to)
        if key not in self._requests:
            return 0
        by_dest = self._requests[key]
        # Another node responds if the request was forwarded.
        request, sent_us = by_dest.pop(message.sender) if message.sender in by_dest else by_dest.popitem()[1]
        if not by_dest:
            del self._requests[key]
        sample_us = self._clock.lab_us - sent_us
        smoothed_us = self.round_trip_us.get(message.sender, sample_us)
        self.round_trip_us[message.sender] = smoothed_us + (sample_us - smoothed_us) // _ROUND_TRIP_WEIGHT
        return request

    def update(self, message: Message, state: str, reason: str = "") -> None:
        """Record the new state of a message for which `add` was called."""
        record = self._undelivered.pop(message.id)
        alteration = self._mask_alteration(message.alteration)
        self._changed[message.id] = record = replace(
            record,
            state=state,
            reason=reason,
            changed_us=self._clock.machine_us,
            fault=message.fault,
            is_manual=message.is_manual,
            body=record.body if alteration is record.alteration else self._format_body(message),
            alteration=alteration,
        )
        if state in (MESSAGE_IN_FLIGHT, MESSAGE_HELD):
            self._undelivered[message.id] = record

    def take_changes(self) -> list[MessagesLogged]:
        """Return the changes since the last call, and refill the budget."""
        now_us = self._clock.machine_us
        refill = (now_us - self._refilled_us) * self._records_per_s // SECOND
        self.budget = min(self._records_per_s, self.budget + refill)
        self._refilled_us = now_us
        if len(self.recent) > 2 * _RECENT_MESSAGES_MAX:
            self.recent = dict(list(self.recent.items())[-_RECENT_MESSAGES_MAX:])
        if len(self._requests) > 2 * _RECENT_MESSAGES_MAX:
            self._requests = dict(list(self._requests.items())[-_RECENT_MESSAGES_MAX:])
        records = tuple(self._changed.values())
        self._changed.clear()
        events = [
            MessagesLogged(now_us, records[start : start + _BATCH_RECORDS_MAX], 0 if start else self.skipped)
            for start in range(0, max(len(records), bool(self.skipped)), _BATCH_RECORDS_MAX)
        ]
        self.skipped = 0
        return events

    def _format_body(self, message: Message) -> str:
        body = raw_body(message)
        if self.secrets:
            text = self._hide_altered_secret(body.decode(errors="ignore"), message.alteration)
            body = mask_passwords(text, self.secrets).encode()
        return body[: self.body_chars_max].decode(errors="ignore")

    def _mask_alteration(self, alteration: Alteration | None) -> Alteration | None:
        if alteration is None:
            return None
        path = mask_passwords(alteration.path, self.secrets)
        before = mask_passwords(alteration.before, self.secrets)
        after = mask_passwords(alteration.after, self.secrets)
        if before != alteration.before:  # `corrupt` changes only one character of it
            after = f'"{MASK}"'
        masked = Alteration(path, before, after)
        return alteration if masked == alteration else masked

    def _hide_altered_secret(self, body: str, alteration: Alteration | None) -> str:
        if alteration is None or mask_passwords(alteration.before, self.secrets) == alteration.before:
            return body
        start = alteration.after.removesuffix("…")
        rest = "" if start == alteration.after else _REST_OF_STRING
        return re.sub(re.escape(start) + rest, f'"{MASK}"', body)
