"""Gives the messages of an experiment the same random latency and loss as in the original run.

The network derives these choices from a message's link and send time. A change that makes a node send one microsecond
later would therefore reshuffle the rest of the run. A *pin* lets such a message use its original send time instead.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Sequence
from operator import attrgetter

from cluster.core.types import MS, Micros
from cluster.server_file.secret_references import hide_secrets
from cluster.user_systems.protocol.message import Message
from cluster.user_systems.sim.setup import Pin

_SAME_TURN_US: Micros = 1 * MS
_SHIFT_MAX_US: Micros = 100 * MS
_sent_us = attrgetter("sent_us")


class Pins:
    """Matches the messages of one run to pins, which must be in time order. Their types lack the `secrets`."""

    def __init__(self, pins: Sequence[Pin], secrets: Sequence[str] = ()) -> None:
        self._secrets = secrets
        self._by_kind: dict[tuple[str, str, str], list[Pin]] = defaultdict(list)
        self._responses = {(pin.sender, pin.dest, pin.in_reply_to): pin for pin in pins}
        self._used: set[Pin] = set()
        for pin in pins:
            self._by_kind[pin.sender, pin.dest, hide_secrets(pin.type, secrets)].append(pin)

    def apply(self, message: Message, now_us: Micros, number: int) -> tuple[Micros, int]:
        """Return the send time and the number from which to derive a message's choices, and set any forced delay."""
        pin = self._match(message, now_us, number) if self._by_kind else None
        if pin is None:
            return now_us, number
        # A pin can match again, so that an additional message does not displace all later ones.
        if pin not in self._used:
            self._used.add(pin)
            message.forced_delay_us = pin.delay_us
        return pin.sent_us, pin.number

    def _match(self, message: Message, now_us: Micros, number: int) -> Pin | None:
        pins = self._by_kind.get((message.sender, message.dest, hide_secrets(message.type, self._secrets)), [])

        def find_nearest(shift_max_us: Micros) -> Pin | None:
            first = bisect_left(pins, now_us - shift_max_us, key=_sent_us)
            nearby = pins[first : bisect_right(pins, now_us + shift_max_us, key=_sent_us)]
            return min(nearby, key=lambda pin: (abs(pin.sent_us - now_us), abs(pin.number - number)), default=None)

        request = message.header.in_reply_to
        response = self._responses.get((message.sender, message.dest, request)) if type(request) is int else None
        return find_nearest(_SAME_TURN_US) or response or find_nearest(_SHIFT_MAX_US)
