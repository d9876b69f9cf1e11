"""The server and client through which instructors and observers join a running drill (`faultline drill --join`).

An instructor sees the root cause and may intervene. An observer sees only what the trainee sees.

Invariants:
- The drill continues while clients come and go, and is no longer listed once its process exits
  (`cluster.runtime.platform.named_sockets`).
- Only the same OS user may attach.
- Only an instructor receives the root cause before the drill ends.
"""

import asyncio
import os
import re
import time
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, suppress
from typing import Final, Literal

import msgspec

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.net.attach import AttachServer
from cluster.net.connection import FramedConnection
from cluster.net.framing import Codec
from cluster.runtime.platform.named_sockets import (
    list_named_sockets,
    named_socket,
    named_socket_address,
    peer_is_same_user,
)
from scenarios.drill.engine.session import DrillSession
from scenarios.drill.launch.instructor import INSTRUCTOR_HELP, Instructor, build_briefing, describe_objective
from scenarios.drill.model.plan import Plan
from scenarios.spec.model import IncidentSpec

Role = Literal["instructor", "observer"]
ATTACHED_CLIENTS_MAX = 16
_SOCKET_NAME_TEMPLATE: Final = "faultline-drill-{uid}-{pid}-{seed}"
_BACKLOG_MAX = 1_000  # recent events that a client receives when it attaches


class AttachRequest(msgspec.Struct, frozen=True, array_like=True, tag="sit"):
    """A client's first message, which declares its role."""

    role: Role


class InstructorLine(msgspec.Struct, frozen=True, array_like=True, tag="said"):
    """A command line from an instructor."""

    text: str


class DrillMessage(msgspec.Struct, frozen=True, array_like=True, tag="told"):
    """A drill event or the response to a command. `at_s` counts from the start of the drill."""

    at_s: float
    text: str


FROM_CLIENT: Codec[AttachRequest | InstructorLine] = Codec(AttachRequest | InstructorLine)
TO_CLIENT: Codec[DrillMessage] = Codec(DrillMessage)


class DrillAttachServer(AttachServer["_ClientConnection"]):
    """The instructors and observers of one drill. A client that attaches late first receives the recent events."""

    def __init__(self, session: DrillSession, spec: IncidentSpec, plan: Plan) -> None:
        super().__init__(ATTACHED_CLIENTS_MAX)
        self._session = session
        self._spec = spec
        self._plan = plan
        self._began_s = time.monotonic() - session.log().duration_s
        self._backlog: list[DrillMessage] = []
        self._ended = False
        session.listeners.append(self._broadcast)

    def _broadcast(self, text: str) -> None:
        event = DrillMessage(self.now_s, text)
        self._backlog = [*self._backlog, event][-_BACKLOG_MAX:]
        for client in self.clients:
            client.send(TO_CLIENT, event)

    @property
    def now_s(self) -> float:
        return round(time.monotonic() - self._began_s, 1)

    def admit(self, client: _ClientConnection, role: Role) -> None:
        """Send the introduction and the backlog, then attach the client."""
        if role == "instructor":
            client.instructor = Instructor(self._session)
        for text in self._build_introduction(role):
            client.send(TO_CLIENT, DrillMessage(0.0, text))
        for event in self._backlog:
            client.send(TO_CLIENT, event)
        self.attach(client)

    def _build_introduction(self, role: Role) -> list[str]:
        """Return a new client's first lines. For an observer, they must not reveal the root cause."""
        if role == "observer":
            return describe_objective(self._spec)
        return [*build_briefing(self._spec), INSTRUCTOR_HELP]

    def detach(self, client: _ClientConnection) -> None:
        super().detach(client)
        if client.instructor is not None:
            client.instructor.leave()

    def end(self, text: str) -> None:
        """Send a final message and close all connections. Only the first call has an effect."""
        if self._ended:
            return
        self._ended = True
        self._broadcast(text)
        self.close_clients()


class _ClientConnection(FramedConnection[AttachRequest | InstructorLine]):
    """The server's end of the connection to one instructor or observer."""

    def __init__(self, server: DrillAttachServer) -> None:
        super().__init__(FROM_CLIENT)
        self._server = server
        self.role: Role | None = None
        self.instructor: Instructor | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        if self._server.full or not peer_is_same_user(transport.get_extra_info("socket")):
            self.abort()

    def received(self, message: AttachRequest | InstructorLine) -> None:
        if isinstance(message, AttachRequest):
            if self.role is None:
                self.role = message.role
                self._server.admit(self, message.role)
            return
        if self.instructor is None:
            self._respond("observers cannot send commands")
            return
        try:
            response = self.instructor.execute(message.text, self._respond)
        except UsageError as error:
            response = str(error)
        self._respond(response)

    def _respond(self, text: str) -> None:
        self.send(TO_CLIENT, DrillMessage(self._server.now_s, text))

    def ended(self) -> None:
        self._server.detach(self)


@asynccontextmanager
async def serve_drill(session: DrillSession, spec: IncidentSpec, plan: Plan) -> AsyncIterator[DrillAttachServer]:
    """Accept instructors and observers for the duration of the block."""
    server = DrillAttachServer(session, spec, plan)
    with ExitStack() as cleanup:
        with suppress(OSError):  # a sandbox may forbid the socket; the drill then runs without other clients
            endpoint = cleanup.enter_context(named_socket(RunningDrill(os.getpid(), plan.seed).socket_name))
            await server.listen(lambda: _ClientConnection(server), endpoint)
            cleanup.callback(server.stop_listening)
        try:
            yield server
        finally:
            server.end("the trainee left before the drill finished")


class RunningDrill(msgspec.Struct, frozen=True, order=True):
    """A running drill, identified by its process id and seed."""

    pid: int
    seed: int

    @property
    def socket_name(self) -> str:
        return _SOCKET_NAME_TEMPLATE.format(uid=os.getuid(), pid=self.pid, seed=self.seed)

    @property
    def address(self) -> str:
        """The address to connect to. Raise `OSError` if the directory for named sockets is unusable."""
        return named_socket_address(self.socket_name)


def list_running_drills() -> list[RunningDrill]:
    """Return this user's running drills, ordered by pid. Raise `EnvironmentFailed` if they cannot be listed."""
    number = r"(\d+)"
    found = match_named_sockets(_SOCKET_NAME_TEMPLATE.format(uid=os.getuid(), pid=number, seed=number))
    return sorted({RunningDrill(int(pid), int(seed)) for pid, seed in found})


def match_named_sockets(pattern: str) -> list[tuple[str, ...]]:
    """Return the groups of `pattern` for each named socket that it matches.

    Raise `EnvironmentFailed` if the sockets cannot be listed.
    """
    try:
        names = list_named_sockets()
    except OSError as error:
        raise EnvironmentFailed(f"cannot list running drills: {error}") from error
    return [found.groups() for name in names if (found := re.fullmatch(pattern, name))]


class DrillClient(FramedConnection[DrillMessage]):
    """A client's connection to a drill.

    Attributes:
        messages: The received messages, followed by None when the connection ends.
        has_left: Whether this client ended the connection itself.
    """

    def __init__(self, role: Role) -> None:
        super().__init__(TO_CLIENT)
        self._role = role
        self.messages: asyncio.Queue[DrillMessage | None] = asyncio.Queue()
        self.has_left = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self.send(FROM_CLIENT, AttachRequest(self._role))

    def leave(self) -> None:
        """Disconnect. The drill continues."""
        self.has_left = True
        self.abort()

    def send_command(self, text: str) -> None:
        self.send(FROM_CLIENT, InstructorLine(text))

    def received(self, message: DrillMessage) -> None:
        self.messages.put_nowait(message)

    def ended(self) -> None:
        self.messages.put_nowait(None)


async def attach_to_drill(drill: RunningDrill, role: Role) -> DrillClient:
    """Attach to a running drill. Raise `OSError` if the connection fails."""
    client = DrillClient(role)
    await asyncio.get_running_loop().create_unix_connection(lambda: client, drill.address)
    return client
