"""Other people at a drill: an instructor, who knows what it is about and may help, and observers, who know what whoever is on call knows.

Law 1: the drill continues while clients come and go, and is no longer listed once its process exits (`cluster.runtime.platform.named_socket`).
Law 2: only who is the same user may sit down, and only an instructor is told before the end what it is about.
"""

from __future__ import annotations

import asyncio
import os
import re
import time
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, suppress
from typing import Final, Literal

import msgspec

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.net.connection import FramedConnection
from cluster.net.framing import Codec
from cluster.runtime.platform import list_named_sockets, named_socket, named_socket_address, peer_is_same_user
from scenarios.card.model import Card
from scenarios.drill.debrief import telltale_sentence
from scenarios.drill.plan import Plan
from scenarios.drill.shift import Answer, Shift

Role = Literal["instructor", "observer"]
SEATS_MAX = 16
WORDS: Final = (
    "commands: hint TEXT (shown to the trainee) · note TEXT (for the debrief) · inject FAULT (such as pause payd 3s)"
    " · wait (hold the next batch) · go (release it) · leave"
)
_NAME: Final = "faultline-drill-{uid}-{pid}-{seed}"
_HEARD_MAX = 1_000


class SitDown(msgspec.Struct, frozen=True, array_like=True, tag="sit"):
    role: Role


class InstructorLine(msgspec.Struct, frozen=True, array_like=True, tag="said"):
    """By an instructor: a line of `WORDS`."""

    text: str


class DrillNews(msgspec.Struct, frozen=True, array_like=True, tag="told"):
    """What happened, or what came of a line. `at_s`: since the drill began."""

    at_s: float
    text: str


FROM_SEAT: Codec[SitDown | InstructorLine] = Codec(SitDown | InstructorLine)
TO_SEAT: Codec[DrillNews] = Codec(DrillNews)


class Seats:
    """Of one drill; `end(text)` is the last word, and the first one that is said counts."""

    def __init__(self, shift: Shift, card: Card, plan: Plan) -> None:
        self._shift = shift
        self._card = card
        self._plan = plan
        self._began_s = time.monotonic() - shift.log().lasted_s
        self._events_told: list[DrillNews] = []
        self._seats: list[_Seat] = []
        self._ended = False
        shift.listeners.append(self._hear)

    def _hear(self, text: str) -> None:
        told = DrillNews(self.now_s, text)
        self._events_told = [*self._events_told, told][-_HEARD_MAX:]
        for seat in self._seats:
            seat.send(TO_SEAT, told)

    @property
    def now_s(self) -> float:
        return round(time.monotonic() - self._began_s, 1)

    def sit_down(self, seat: _Seat, role: Role) -> None:
        """Everything so far, and then what comes."""
        for text in (*self._introduction(role), *((WORDS,) if role == "instructor" else ())):
            seat.send(TO_SEAT, DrillNews(0.0, text))
        for told in self._events_told:
            seat.send(TO_SEAT, told)
        self._seats.append(seat)

    @property
    def full(self) -> bool:
        return len(self._seats) >= SEATS_MAX

    def _introduction(self, role: Role) -> list[str]:
        """Law 2."""
        expected = f"service objective: {self._card.seed.task}"
        if role == "observer":
            return [expected]
        head = self._card.scenario
        drill = self._card.drill
        hints = [f"suggested hint: {hint}" for hint in drill.hints]
        return [
            f"{head.slug}: {head.title}",
            expected,
            f"root cause: {drill.right}",
            telltale_sentence(self._card),
            *hints,
        ]

    def stand_up(self, seat: _Seat) -> None:
        self._seats = [other for other in self._seats if other is not seat]
        if not any(other.role == "instructor" for other in self._seats):
            self._shift.wait(False)  # nobody is left who could say go

    def obey(self, text: str, answer: Answer) -> str:
        """What an instructor says; returns what came of it, or what is to come of it: `answer` hears that. Raises `UsageError`."""
        word, _, rest = " ".join(text.split()).partition(" ")
        match word.lower():
            case "hint" | "note" | "inject" if not rest:
                raise UsageError(
                    f"{word}: missing {'FAULT, such as pause payd 3s' if word.lower() == 'inject' else 'TEXT'}"
                )
            case "hint":
                self._shift.remark("hint", rest)
                return "hint sent to the trainee"
            case "note":
                self._shift.remark("note", rest)
                return "note saved for the debrief"
            case "inject":
                return self._shift.inject(rest, answer)
            case "wait" | "go":
                self._shift.wait(word.lower() == "wait")
                return "next batch on hold until you type go" if word.lower() == "wait" else "drill resumed"
        raise UsageError(f"unknown command {word!r}; {WORDS}")

    def end(self, text: str) -> None:
        if self._ended:
            return
        self._ended = True
        self._hear(text)
        for seat in self._seats:
            seat.close()


class _Seat(FramedConnection[SitDown | InstructorLine]):
    def __init__(self, seats: Seats) -> None:
        super().__init__(FROM_SEAT)
        self._seats = seats
        self.role: Role | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        if self._seats.full or not peer_is_same_user(transport.get_extra_info("socket")):
            self.abort()

    def received(self, message: SitDown | InstructorLine) -> None:
        if isinstance(message, SitDown):
            if self.role is None:
                self.role = message.role
                self._seats.sit_down(self, message.role)
            return
        try:
            answer = (
                self._seats.obey(message.text, self._answer)
                if self.role == "instructor"
                else "observers cannot send commands"
            )
        except UsageError as error:
            answer = str(error)
        self._answer(answer)

    def _answer(self, text: str) -> None:
        if not self.gone:
            self.send(TO_SEAT, DrillNews(self._seats.now_s, text))

    def close(self) -> None:
        """Once everything was sent."""
        if self._transport is not None:
            self._transport.close()

    def ended(self) -> None:
        self._seats.stand_up(self)


@asynccontextmanager
async def seats_at(shift: Shift, card: Card, plan: Plan) -> AsyncIterator[Seats]:
    """Accept instructors and observers for the duration of the block."""
    seats = Seats(shift, card, plan)
    with ExitStack() as cleanup:
        with suppress(OSError):  # a sandbox may forbid the socket; the drill then runs without other clients
            endpoint = cleanup.enter_context(named_socket(OpenDrill(os.getpid(), plan.seed).socket_name))
            server = await asyncio.get_running_loop().create_unix_server(lambda: _Seat(seats), sock=endpoint)
            cleanup.callback(server.close)
        try:
            yield seats
        finally:
            seats.end("the trainee left before the drill finished")


class OpenDrill(msgspec.Struct, frozen=True, order=True):
    """One that goes on. `pid`: of its process."""

    pid: int
    seed: int

    @property
    def socket_name(self) -> str:
        return _NAME.format(uid=os.getuid(), pid=self.pid, seed=self.seed)

    @property
    def address(self) -> str:
        """Return the address to connect to. Raises `OSError`."""
        return named_socket_address(self.socket_name)


def open_drills() -> list[OpenDrill]:
    """Return this user's running drills, ordered by pid. Raises `EnvironmentFailed` if they cannot be listed."""
    number = r"(\d+)"
    found = names_of_sockets(_NAME.format(uid=os.getuid(), pid=number, seed=number))
    return sorted({OpenDrill(int(pid), int(seed)) for pid, seed in found})


def names_of_sockets(pattern: str) -> list[tuple[str, ...]]:
    """Return the groups of `pattern` for each named socket that it matches. Raises `EnvironmentFailed` if they cannot be listed."""
    try:
        names = list_named_sockets()
    except OSError as error:
        raise EnvironmentFailed(f"cannot list running drills: {error}") from error
    return [found.groups() for name in names if (found := re.fullmatch(pattern, name))]


class Visit(FramedConnection[DrillNews]):
    """The other end: `heard` gets what is told, and None at the end."""

    def __init__(self, role: Role) -> None:
        super().__init__(TO_SEAT)
        self._role = role
        self.heard: asyncio.Queue[DrillNews | None] = asyncio.Queue()
        self.left = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self.send(FROM_SEAT, SitDown(self._role))

    def leave(self) -> None:
        """The drill goes on."""
        self.left = True
        self.abort()

    def say(self, text: str) -> None:
        self.send(FROM_SEAT, InstructorLine(text))

    def received(self, message: DrillNews) -> None:
        self.heard.put_nowait(message)

    def ended(self) -> None:
        self.heard.put_nowait(None)


async def visit(drill: OpenDrill, role: Role) -> Visit:
    """Sit down at it. Raises `OSError`."""
    visit = Visit(role)
    await asyncio.get_running_loop().create_unix_connection(lambda: visit, drill.address)
    return visit
