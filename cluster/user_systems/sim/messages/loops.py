"""Detects a *message loop*: the same messages keep causing each other, with no timer or client between them.

A loop can be correct, as when a node polls a peer until a fault ends. It therefore stops a run only after many
messages, and only if the run is on course to exceed its message limit anyway.
"""

import re
from collections import Counter, defaultdict, deque
from collections.abc import Sequence
from typing import Final, NamedTuple

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.user_systems.protocol.message import Message, quote, raw_body
from cluster.user_systems.sim.setup import LoopStop

LOOP: Final = "loop"

# The *excess* counts the messages of the current burst above this rate. Below it, messages are not examined at all.
_ORDINARY_MESSAGES_PER_NODE_S = 100
_EXAMINED_EXCESS = 100
_KNOWN_LOOP_EXCESS = 500
_LOOP_EXCESS = 5_000
# A timer or the end of a fault may still end a loop. These allow for 2 s and 5 s of the fastest possible polling.
_LOOP_EXCESS_WITH_TIMERS = 20_000
_LOOP_EXCESS_WITH_FAULTS = 50_000
_WINDOW_US: Micros = 150 * MS
_SETTLING_US: Micros = 2 * _WINDOW_US
_SENDS_KEPT = 20_000
_RATE_SENDS = 300
_REPEATS_MIN = 3
_STARTS_MAX = 20
_ID_FIELD = re.compile(rb'"(?:msg_id|in_reply_to)":-?\d+')


class _Send(NamedTuple):
    """A sent message. `content` is a hash of its sender, its receiver and its body without IDs."""

    content: int
    sender: str
    dest: str
    sent_us: Micros
    due_us: Micros
    had_timer: bool
    is_response: bool
    text: str


class LoopDetector:
    """Watches one run. Call `record_turn` for each turn, and then `record_send` for each of its messages."""

    def __init__(self, nodes: Sequence[NodeId], stop: LoopStop) -> None:
        self._stop = stop
        self._wake_us: dict[str, Micros | None] = dict.fromkeys(nodes)
        self._now_us: Micros = 0
        self._had_timer = False
        self._excess = 0.0
        self._window_us: Micros = 0
        self._window_excess = 0.0
        self._searched_excess = 0.0
        self._disturbed_us = -_SETTLING_US  # when a fault was last active, or a message that it delayed arrives
        self._timer_us = -_SETTLING_US  # when a timer was last pending
        self._unscheduled: list[tuple[Message, Micros]] = []  # the network has yet to set their `due_us`
        self._sends: deque[_Send] = deque(maxlen=_SENDS_KEPT)

    def record_send(self, message: Message, now_us: Micros) -> None:
        self._unscheduled.append((message, now_us))

    def record_turn(self, node: NodeId, now_us: Micros, wake_us: Micros | None) -> None:
        allowance = (now_us - self._now_us) / SECOND * _ORDINARY_MESSAGES_PER_NODE_S * len(self._wake_us)
        self._excess = max(0.0, self._excess + len(self._unscheduled) - allowance)
        for message, sent_us in self._unscheduled:
            if message.fault:
                self._disturbed_us = max(self._disturbed_us, message.due_us)
            if self._excess > _EXAMINED_EXCESS:
                self._sends.append(_summarize(message, sent_us, self._had_timer))
        self._unscheduled.clear()
        if now_us - self._window_us >= _WINDOW_US:
            if self._excess <= self._window_excess:  # the burst has ended, and must not count towards the next one
                self._excess = self._searched_excess = 0.0
                self._sends.clear()
            self._window_us = now_us
            self._window_excess = self._excess
        previous_us = self._wake_us[node]
        self._had_timer = previous_us is not None and previous_us <= now_us
        self._wake_us[node] = wake_us
        self._now_us = now_us

    def should_stop(self, messages_left: int, end_us: Micros, *, has_faults: bool) -> bool:
        """Return whether a loop stops the run, which may send `messages_left` more messages until `end_us`."""
        if self._stop == "at-limit" or self._excess < max(_KNOWN_LOOP_EXCESS, 2 * self._searched_excess):
            return False
        if self._stop == "early":
            if self._excess < self._choose_excess_max(end_us, has_faults):
                return False
            messages_per_us = _RATE_SENDS / max(1, self._now_us - self._sends[-_RATE_SENDS].sent_us)
            if messages_per_us * (end_us - self._now_us) < messages_left:
                return False
        self._searched_excess = self._excess
        return bool(self.find_cycle())

    def _choose_excess_max(self, end_us: Micros, has_faults: bool) -> int:
        if has_faults:
            self._disturbed_us = max(self._disturbed_us, self._now_us)
        if any(wake_us is not None and wake_us < end_us for wake_us in self._wake_us.values()):
            self._timer_us = self._now_us
        # The messages that end a loop are still on their way just after the fault has ended or the timer has fired.
        if self._now_us < self._disturbed_us + _SETTLING_US:
            return _LOOP_EXCESS_WITH_FAULTS
        return _LOOP_EXCESS_WITH_TIMERS if self._now_us < self._timer_us + _SETTLING_US else _LOOP_EXCESS

    def find_cycle(self) -> tuple[str, ...]:
        """Describe the messages of one round of the loop. Return () if the recent traffic is not mostly a loop."""
        # A timer, a client or a service explains what a node sent in the same turn.
        prompted = {(send.dest, send.due_us) for send in self._sends if send.sender not in self._wake_us}
        reactions = [
            send
            for send in self._sends
            if send.sender in self._wake_us and not send.had_timer and (send.sender, send.sent_us) not in prompted
        ]
        totals = Counter(send.content for send in self._sends)
        counts = Counter(send.content for send in reactions)
        # A stalled thread resumes on a timer, so only some rounds of a loop appear as reactions.
        repeated = [send for send in reactions if counts[send.content] >= max(_REPEATS_MIN, totals[send.content] / 4)]
        if len(repeated) < len(self._sends) / 4:
            return ()
        # An acknowledgement often arrives together with the message that continues the loop, so responses go last.
        repeated.sort(key=lambda send: send.is_response)
        by_turn = defaultdict(list)
        for send in repeated:
            by_turn[send.sender, send.sent_us].append(send)
        starts = repeated[:: len(repeated) // _STARTS_MAX + 1]
        cycles = (_follow(start, dict(by_turn)) for start in starts)
        return next(filter(None, cycles), ())


def _summarize(message: Message, sent_us: Micros, had_timer: bool) -> _Send:
    body = raw_body(message)
    content = hash((message.sender, message.dest, _ID_FIELD.sub(b"", body)))
    text = f"m{message.id} {message.sender} → {message.dest}: {quote(body)}"
    is_response = message.header.in_reply_to is not None
    return _Send(content, message.sender, message.dest, sent_us, message.due_us, had_timer, is_response, text)


def _follow(start: _Send, by_turn: dict[tuple[str, Micros], list[_Send]]) -> tuple[str, ...]:
    """Describe the shortest chain of reactions from `start` to a repetition of it. This consumes `by_turn`."""
    causes: dict[_Send, _Send] = {}
    queue = deque([start])
    while queue:
        send = queue.popleft()
        for effect in by_turn.pop((send.dest, send.due_us), ()):
            causes[effect] = send
            queue.append(effect)
            if effect.content == start.content:
                chain = [effect]
                while chain[-1] is not start:
                    chain.append(causes[chain[-1]])
                return tuple(each.text for each in reversed(chain))
    return ()
