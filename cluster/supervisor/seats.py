"""The server's side of `Session`: who sits where, and what each has still to hear.

Law 1: a seat that reads too slowly loses periodic states (only the newest of each kind is kept), never a fact.
Law 2: a seat that is too slow even for facts is sent away, which it notices; nobody's memory grows with it.
Law 3: observers hear everything and command nothing.
Law 4: whoever rests keeps the seat, and hears nothing but the end.
Law 5: whoever gives thousands of commands at once waits for the others, not they for it; more than that is nobody's hand, and is cut off.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable

from msgspec.structs import replace

from cluster.clock.monotonic import now_us
from cluster.commands.words import LINE_CHARS_MAX
from cluster.core.errors import ProtocolError
from cluster.net.wire import CONTROL, heard_frames
from cluster.supervisor.control_connection import ConnectionHandler, ControlConnection
from cluster.supervisor.event_hub import EventHub
from cluster.telemetry.control import (
    Ask,
    Caught,
    ControlMessage,
    Goodbye,
    GoOn,
    HearTurns,
    Hello,
    PauseEvents,
    StopAt,
    Turns,
    Welcome,
)
from cluster.telemetry.events import (
    AppliedMark,
    Event,
    FaultHeard,
    Heartbeat,
    LabClosed,
    LeaderCommit,
    NodeState,
    OpsCounted,
    PlanChanged,
    SeatChanged,
    Shadow,
)
from cluster.telemetry.view import ClusterView

SEATS_MAX = 16
_NAME_CHARS_MAX = 40
_PENDING_MAX = 20_000
# Links of a plan that count as one event more: those of fifty nodes in halves take as much memory as fifty other events.
_LINKS_AS_ONE = 25
_COMMANDS_MAX = 2_000  # a script may have many for one moment (`seat.LiveSession.submit` spreads them)
_TURN_S = 0.005
_BATCH_MAX = 500
# Leading edge: a lone event leaves at once, a burst is sent together. What nobody waits for gathers longer, half a frame of the
# dashboard: fifty nodes send two hundred states a second, and every wake-up of a front costs more than the state in it.
_GATHER_S = 0.005
_GATHER_UNHURRIED_S = 0.04
_DELAYABLE_EVENTS = (NodeState, OpsCounted, Heartbeat, AppliedMark, LeaderCommit, FaultHeard, Shadow)

CommandHandler = Callable[[str, int, str], None]


class PendingEvents:
    """Events that a seat has not been sent yet, in order; of periodic ones only the newest, once the seat is slow."""

    def __init__(self, bound: int = _PENDING_MAX) -> None:
        self._bound = bound
        self._events: dict[int, Event] = {}  # place -> event, in order
        self._links = 0  # of all plans among them
        self._periodic: dict[tuple[str, ...], int] = {}
        self._next = 0

    def __len__(self) -> int:
        return len(self._events)

    def add(self, event: Event, coalesce: bool) -> bool:
        """False when it is full of facts."""
        kind = _periodic_kind(event)
        if kind is not None:
            older = self._periodic.get(kind)
            if coalesce and older is not None:
                self._events.pop(older, None)
            self._periodic[kind] = self._next
        elif len(self._events) + self._links // _LINKS_AS_ONE >= self._bound:
            return False
        self._links += _links_of(event)
        self._events[self._next] = event
        self._next += 1
        return True

    def take(self, count: int) -> tuple[Event, ...]:
        places = list(self._events)[:count]
        taken = tuple(self._events.pop(place) for place in places)
        self._links -= sum(map(_links_of, taken))
        return taken


def _links_of(event: Event) -> int:
    return len(event.plan.links) if isinstance(event, PlanChanged) else 0


def _periodic_kind(event: Event) -> tuple[str, ...] | None:
    match event:
        case NodeState(node=node):
            return ("state", node)
        case OpsCounted():
            return ("ops",)
        case Heartbeat():
            return ("tick",)
    return None


class Seat:
    """One seat: a guest of the control socket."""

    def __init__(self, seats: Seats, party: ControlConnection, name: str, observer: bool) -> None:
        self._seats = seats
        self._connection = party
        self.name = name
        self.observer = observer
        self._pending = PendingEvents()
        self._flush: asyncio.TimerHandle | None = None
        self._flushed_at = 0.0
        self.has_left = False  # said goodbye; stays only to hear the end
        self._is_resting = self._hears_turns = False
        self._turns: list[bytes] = []  # frames on their way
        self._turns_missed = 0
        self._stops = False  # the lab, at what it waits for
        self._unhandled_messages: deque[Ask | Goodbye | PauseEvents] = deque()  # and not obeyed yet (law 5)
        self._next_turn: asyncio.Handle | None = None

    def offer(self, event: Event) -> None:
        if self._is_resting and not isinstance(event, LabClosed):
            return
        if not self._pending.add(event, coalesce=self._connection.busy):
            self._connection.abort()
            return
        if not self._connection.busy:
            self._flush_by(
                self._flushed_at + (_GATHER_UNHURRIED_S if isinstance(event, _DELAYABLE_EVENTS) else _GATHER_S)
            )

    def offer_turns(self, turns: Turns, frame: bytes) -> None:
        """Those of some nodes together, and never kept: a seat that does not read in time misses them, and is told how many."""
        if not self._hears_turns or self._is_resting:
            return
        if self._connection.busy:
            self._turns_missed += 1
            return
        if self._turns_missed:
            frame = CONTROL.encode(replace(turns, missed=turns.missed + self._turns_missed))
            self._turns_missed = 0
        self._turns.append(frame)
        self._flush_by(self._flushed_at + _GATHER_UNHURRIED_S)

    def tell(self, caught: Caught) -> None:
        if self._hears_turns and not self._is_resting:
            self._connection.send(caught)

    def rest(self, rests: bool, view: ClusterView) -> None:
        """Law 4. What waits to be sent is in the `view` that it is welcomed with."""
        if rests == self._is_resting:
            return
        self._is_resting = rests
        self._pending = PendingEvents()
        self._turns.clear()
        if not rests:
            self._connection.send(Welcome(self.name, view))

    def _flush_by(self, due_s: float) -> None:
        if self._flush is not None:
            if self._flush.when() <= due_s:
                return
            self._flush.cancel()
        loop = asyncio.get_running_loop()
        self._flush = loop.call_at(max(loop.time(), due_s), self.flush)

    def flush(self, *, force: bool = False) -> None:
        """Send what waits, as far as the seat reads (`force`: all of it)."""
        if self._flush is not None:
            self._flush.cancel()
            self._flush = None
        self._flushed_at = asyncio.get_running_loop().time()
        if self._turns:  # before an event that was told after them
            self._connection.write(b"".join(self._turns))
            self._turns.clear()
        while len(self._pending) and (force or not self._connection.busy):
            for frame in heard_frames(self._pending.take(_BATCH_MAX)):
                self._connection.write(frame)

    # ---- Guest --------------------------------------------------------------------------------------------------

    def heard(self, message: ControlMessage) -> None:
        if isinstance(message, HearTurns):
            self._hears_turns = True
            return
        if isinstance(message, StopAt | GoOn) and not self.observer:
            self._stops |= isinstance(message, StopAt)
            self._seats.debugged(message)
            return
        if not isinstance(message, Ask | Goodbye | PauseEvents):
            raise ProtocolError(f"unexpected {type(message).__name__} from an attached client")
        if (
            isinstance(message, Ask) and len(message.text) > LINE_CHARS_MAX
        ):  # the answer repeats it to every seat and to the recording
            raise ProtocolError(f"command too long: {len(message.text)} characters")
        if len(self._unhandled_messages) >= _COMMANDS_MAX:
            raise ProtocolError(f"more than {_COMMANDS_MAX} pending commands from {self.name}")
        self._unhandled_messages.append(message)
        if self._next_turn is None:
            self._handle_some_messages(0.0)

    def _handle_some_messages(self, within_s: float = _TURN_S) -> None:
        """The first at once; what came with it has its turns, and everybody else theirs in between."""
        loop = asyncio.get_running_loop()
        end_s = loop.time() + within_s
        self._next_turn = loop.call_soon(self._handle_some_messages)
        while self._unhandled_messages:
            message = self._unhandled_messages.popleft()
            if isinstance(message, Ask):
                self._seats.asked(self, message.request, message.text)
            elif isinstance(message, PauseEvents):
                self._seats.rest(self, message.rests)
            else:
                self._seats.goodbye(self, message.end)
            if loop.time() >= end_s:
                return
        self._stop_turns()

    def _stop_turns(self) -> None:
        if self._next_turn is not None:
            self._next_turn.cancel()
            self._next_turn = None

    def writable(self) -> None:
        self.flush()

    def left(self) -> None:
        if self._flush is not None:
            self._flush.cancel()
        self._unhandled_messages.clear()
        self._stop_turns()
        if self._stops:  # nobody would know why everything stands
            self._seats.debugged(StopAt(()))
        self._seats.left(self)

    def close(self) -> None:
        self._connection.close()

    def abort(self) -> None:
        self._connection.abort()


class Seats:
    """All seats. `commanded(seat, request, text)` carries orders on.

    `deserted(end)` is called when no operator is left, or one asked for the end; True: the lab ends with that.
    """

    def __init__(self, event_hub: EventHub, commanded: CommandHandler, deserted: Callable[[bool], bool]) -> None:
        self._chronicle = event_hub
        self._on_command = commanded
        self._deserted = deserted
        self._seats: dict[str, Seat] = {}
        self._gone = asyncio.Event()
        self.debugged: Callable[[StopAt | GoOn], None] = lambda message: None
        self.operator_came = False
        event_hub.listen(self._offer_to_seats)

    def _offer_to_seats(self, event: Event) -> None:
        for seat in list(self._seats.values()):
            seat.offer(event)

    def pass_on(self, caught: Caught) -> None:
        """To those who hear turns."""
        for seat in self._seats.values():
            seat.tell(caught)

    def pass_on_turns(self, turns: Turns, frame: bytes) -> None:
        """To those who want to hear them. `frame`: the same as it came."""
        for seat in self._seats.values():
            seat.offer_turns(turns, frame)

    def greet(self, party: ControlConnection, hello: Hello) -> ConnectionHandler:
        if len(self._seats) >= SEATS_MAX:
            raise ProtocolError(f"too many attached clients (maximum {SEATS_MAX})")
        name = self._free_name("".join(filter(str.isprintable, hello.name[:_NAME_CHARS_MAX])) or "seat")
        seat = Seat(self, party, name, hello.observer)
        self.operator_came |= not hello.observer
        # Welcome first, then the seat is told of itself like everyone else: the view and the events after it have no gap.
        party.send(Welcome(name, self._chronicle.view))
        self._seats[name] = seat
        self._chronicle.tell(SeatChanged(now_us(), name, joined=True, observer=hello.observer))
        return seat

    def _free_name(self, wanted: str) -> str:
        if wanted not in self._seats:
            return wanted
        return next(f"{wanted}{n}" for n in range(2, SEATS_MAX + 3) if f"{wanted}{n}" not in self._seats)

    def asked(self, seat: Seat, request: int, text: str) -> None:
        self._on_command(seat.name, request, text)

    def rest(self, seat: Seat, rests: bool) -> None:
        seat.rest(rests, self._chronicle.view)

    def observes(self, name: str) -> bool:
        return name in self._seats and self._seats[name].observer

    def goodbye(self, seat: Seat, end: bool) -> None:
        """A seat that leaves a lab that ends with it still hears the end."""
        if not self._leave_seat(seat, end):
            self._seats.pop(seat.name, None)
            seat.close()

    def left(self, seat: Seat) -> None:
        self._leave_seat(seat, end=False)
        if self._seats.get(seat.name) is seat:
            del self._seats[seat.name]
            self._gone.set()

    def _leave_seat(self, seat: Seat, end: bool) -> bool:
        """Nobody sits there any more. True when the lab ends with that."""
        if seat.has_left or self._seats.get(seat.name) is not seat:
            return False
        seat.has_left = True
        self._chronicle.tell(SeatChanged(now_us(), seat.name, joined=False, observer=seat.observer))
        if seat.observer:
            return False
        if end or all(other.observer or other.has_left for other in self._seats.values()):
            return self._deserted(end)
        return False

    async def close(self) -> None:
        """Send everybody what is left to hear, hang up, and wait until that has happened."""
        for seat in list(self._seats.values()):
            seat.flush(force=True)
            seat.close()
        while self._seats:
            self._gone.clear()
            await self._gone.wait()

    def abort(self) -> None:
        """Whoever still does not read."""
        for seat in list(self._seats.values()):
            seat.abort()
