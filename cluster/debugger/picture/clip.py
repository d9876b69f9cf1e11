"""`Clip`: gives each step of a period a screen time, so that a person can follow the messages.

A message takes well under a millisecond, and an election timeout takes hundreds. In slow motion, a clip therefore
*stretches* a flight: it postpones the step that receives the message, and every later step, until the message has
crossed the screen. If that would take too long, the lightest messages are omitted, unless they are lost.

In real time, nothing is stretched, so a flight stays on screen after its message has arrived. To keep flights that are
not stretched readable, only one of each weight is drawn per link and flight time. `Clip.omitted` has the others.
"""

from bisect import bisect_right
from collections.abc import Callable, Collection, Iterator, Sequence
from math import inf
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from cluster.core.types import SECOND, Micros, NodeId
from cluster.debugger.picture.contents import CLIENT, Exchange, list_exchanges
from cluster.debugger.picture.focus import RAFT, REJECTED_VOTE, RUMOUR, Focus, Label, Weight, explain_rejection
from cluster.debugger.traces.trace import Gap, RunTrace
from cluster.telemetry.tracing.turns import LostMessage, SentMessage, Turn

LOSS_SHOWN_S: Final = 0.6
REAL_TIME_FLIGHT_S: Final = 0.5
_EVENT_SHOWN_S: Final = 0.6  # long enough to read its note
_HALFWAY: Final = 0.5
_WAITING_S: Final = 5.0  # the screen time of a slow-motion clip, apart from its stretched flights
_WAITING_SLOWDOWN_MAX: Final = 50.0
_STRETCHED_MAX_S: Final = 22.0
_STRETCHED_WEIGHTS: Final = (Weight.VOTE, Weight.DATA, Weight.HEARTBEAT)
_REQUESTS_MAX: Final = 3  # a request and its redirections; more are a workload, which would hide the protocol
_BACKGROUND_NODES_MAX: Final = 9  # with more nodes, background messages are drawn only if they are lost


class Footage(NamedTuple):
    """The steps after `first_step`, up to `last_step`, of a traced run."""

    trace: RunTrace
    nodes: tuple[NodeId, ...]
    time_of_step: Callable[[int], Micros]
    first_step: int
    last_step: int

    def list_turns(self) -> Sequence[Turn]:
        return self.trace.turns_within(self.first_step, self.last_step)


class Flight(msgspec.Struct, frozen=True):
    """A message on screen. It moves until `arrived_s`, and then waits until it is received or lost at `ended_s`.

    It covers the part `span` of its journey. If a slow-motion clip ends while it is in flight, it stops halfway, and
    the next clip continues from there.
    """

    sent: SentMessage
    label: Label
    lost: LostMessage | None
    began_s: float
    arrived_s: float
    ended_s: float
    span: tuple[float, float] = (0.0, 1.0)

    def is_visible(self, screen_s: float) -> bool:
        return self.began_s <= screen_s < self.ended_s + (LOSS_SHOWN_S if self.lost else 0)

    def progress(self, screen_s: float) -> float:
        """Return the share of the journey that is over. A lost message's journey ends where it is lost."""
        start, end = self.span
        return start + (end - start) * min(1.0, (screen_s - self.began_s) / (self.arrived_s - self.began_s))


class _Message(NamedTuple):
    sent: SentMessage
    label: Label
    outcome: Turn | LostMessage | None


class Clip:
    """The screen times and flights of `footage`. Without slow motion, screen time is the trace's time in seconds."""

    def __init__(self, footage: Footage, focus: Focus, *, is_slow_motion: bool = True) -> None:
        self.footage = footage
        self.focus = focus
        self.is_slow_motion = is_slow_motion
        self._times_us = [footage.time_of_step(step) for step in range(footage.first_step, footage.last_step + 1)]
        self._screen_s = [at_us / SECOND for at_us in self._times_us]
        self.flights: list[Flight] = []
        self.omitted: list[Flight] = []
        self.exchanges = self._list_exchanges()
        messages = [*self._list_messages(), *self._list_requests()]
        stretched = self._slow_down(messages) if is_slow_motion else ()
        self._add_flights([*messages, *self._list_replies()], stretched)

    @property
    def end_s(self) -> float:
        """The screen time by which the last step's messages have stopped moving."""
        return self._screen_s[-1] + Weight.VOTE.value + LOSS_SHOWN_S

    def screen_time(self, step: int) -> float:
        index = max(0, step - self.footage.first_step)
        return self._screen_s[index] if index < len(self._screen_s) else inf

    def locate(self, screen_s: float) -> tuple[int, Micros]:
        """Return the last step that is shown by a screen time, and the true time then."""
        index = max(0, bisect_right(self._screen_s, screen_s) - 1)
        at_us = self._times_us[index]
        if not self.is_slow_motion:
            at_us = max(at_us, round(screen_s * SECOND))
        elif self._screen_s[0] < screen_s < self._screen_s[-1]:
            share = (screen_s - self._screen_s[index]) / (self._screen_s[index + 1] - self._screen_s[index])
            at_us += int(share * (self._times_us[index + 1] - at_us))
        return self.footage.first_step + index, at_us

    def _list_messages(self) -> Iterator[_Message]:
        """Yield the messages in focus that are sent or received in the clip, unless a gap hides their outcome."""
        trace = self.footage.trace
        turns = self.footage.list_turns()
        numbers = {turn.trigger for turn in turns if self.focus.includes_kind(turn.input_kind)}
        numbers |= {sent.number for turn in turns for sent in turn.sent if self.focus.includes_kind(sent.kind)}
        if self.focus.is_detailed:
            numbers.update(self._list_earlier_flights())
        last_step = max(trace.last_step, trace.losses[-1].step if trace.losses else 0)
        for message in filter(None, map(trace.find_message, sorted(numbers))):
            if message.sent.sender not in self.footage.nodes or message.sent.receiver not in self.footage.nodes:
                continue
            label = self.focus.label(message)
            if label is REJECTED_VOTE and self.focus.shows_details:
                label = explain_rejection(trace, message.sent)
            if label is not None and not isinstance(outcome := trace.message_outcome(message, last_step), Gap):
                yield _Message(message.sent, label, outcome)

    def _list_earlier_flights(self) -> Iterator[int]:
        """Yield the numbers of the messages in focus that are in flight when the clip begins."""
        trace, _, _, first_step, _ = self.footage
        for turn in trace.turns_within(0, first_step):
            for sent in turn.sent:
                message = trace.find_message(sent.number) if self.focus.includes_kind(sent.kind) else None
                if message is not None and trace.message_outcome(message, first_step) is None:
                    yield sent.number

    def _list_exchanges(self) -> list[Exchange]:
        trace, _, _, first_step, last_step = self.footage
        if self.focus.shows_details:
            return list_exchanges(trace, last_step)
        if self.focus.protocol != RAFT or not self.is_slow_motion:
            return []
        exchanges = [each for each in list_exchanges(trace, last_step, first_step) if each.uses_one_key]
        exchanges = [each for each in exchanges if self.focus.key in ("", each.key)]
        return exchanges if len(exchanges) <= _REQUESTS_MAX else []

    def _list_requests(self) -> Iterator[_Message]:
        for exchange in self.exchanges:
            if exchange.received.step > self.footage.first_step:
                yield _Message(exchange.trace_request(), exchange.label_request(), exchange.received)

    def _list_replies(self) -> Iterator[_Message]:
        """Yield the replies to the client. The trace lacks their arrival, so no step waits for them."""
        for exchange in self.exchanges:
            if (sent := exchange.trace_reply()) is not None and sent.step > self.footage.first_step:
                yield _Message(sent, exchange.label_reply(), exchange.replied)

    def _slow_down(self, messages: Sequence[_Message]) -> Collection[Weight]:
        """Compute slow-motion screen times, and return the weights of the messages that they stretch."""
        present = {message.label.weight for message in messages}
        weights = [weight for weight in _STRETCHED_WEIGHTS if weight in present]
        self._stretch(messages, weights)
        while self._screen_s[-1] > _STRETCHED_MAX_S and (len(weights) > 1 or weights == [Weight.HEARTBEAT]):
            weights.pop()
            self._stretch(messages, weights)
        return weights

    def _stretch(self, messages: Sequence[_Message], weights: Collection[Weight]) -> None:
        arrivals: dict[int, list[_Message]] = {}
        for message in messages:
            if isinstance(message.outcome, Turn) and message.label.weight in weights:
                arrivals.setdefault(message.outcome.step, []).append(message)
        times_us = self._times_us
        slowdown = _WAITING_S * SECOND / max(1, times_us[-1] - times_us[0])
        seconds_per_us = min(max(1.0, slowdown), _WAITING_SLOWDOWN_MAX) / SECOND
        # A script can crash and restart a node in no time, which nobody would see.
        events = self.footage.trace.events if self.focus.is_detailed else ()
        held_steps = {event.step for event in events if event.step > self.footage.first_step}
        self._screen_s = [0.0]
        for index in range(1, len(times_us)):
            screen_s = self._screen_s[-1] + (times_us[index] - times_us[index - 1]) * seconds_per_us
            if self.footage.first_step + index - 1 in held_steps:
                screen_s += _EVENT_SHOWN_S
            for message in arrivals.get(self.footage.first_step + index, ()):
                screen_s = max(screen_s, self.screen_time(message.sent.step) + message.label.weight.value)
            self._screen_s.append(screen_s)

    def _find_span(self, sent: SentMessage, *, is_unfinished: bool) -> tuple[float, float]:
        trace, _, _, first_step, last_step = self.footage
        # A message for a paused node does arrive, and waits in its socket.
        is_under_way = is_unfinished and trace.process_state(sent.receiver, last_step) != "paused"
        is_continued = sent.step <= first_step and sent.sender != CLIENT
        return _HALFWAY if is_continued else 0.0, _HALFWAY if is_under_way else 1.0

    def _add_flights(self, messages: Sequence[_Message], stretched: Collection[Weight]) -> None:
        taken_slots = set()
        is_crowded = len(self.footage.nodes) > _BACKGROUND_NODES_MAX
        is_about_rumour = self.focus.protocol == RUMOUR and self.is_slow_motion  # other gossip would hide its path
        for sent, label, outcome in messages:
            flight_s = label.weight.value if self.is_slow_motion else REAL_TIME_FLIGHT_S
            began_s = self.screen_time(sent.step) if self.is_slow_motion else sent.at_us / SECOND
            ended_s = max(began_s + flight_s, inf if outcome is None else self.screen_time(outcome.step))
            lost = outcome if isinstance(outcome, LostMessage) else None
            is_stretched = isinstance(outcome, Turn) and label.weight in stretched and ended_s < inf
            flight = Flight(sent, label, lost, began_s, ended_s if is_stretched else began_s + flight_s, ended_s)
            if self.is_slow_motion:
                flight = replace(flight, span=self._find_span(sent, is_unfinished=ended_s == inf))
            slot = (sent.sender, sent.receiver, label.weight, lost is None, began_s // flight_s)
            if label.weight is Weight.BACKGROUND:
                is_clutter = is_crowded or is_about_rumour
            else:
                is_clutter = self.is_slow_motion and label.weight not in stretched
            if (is_clutter and lost is None) or (slot in taken_slots and not is_stretched):
                self.omitted.append(flight)
            else:
                self.flights.append(flight)
                taken_slots.add(slot)
