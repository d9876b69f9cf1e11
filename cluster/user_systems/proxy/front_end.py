"""The part of a proxy that owns its sockets and tasks: it accepts callers, dials targets and closes connections.

A proxy supplies the policy: which link a new connection belongs to (`Admit`), and its faults (a subclass of `Relay`).
"""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import ExitStack
from enum import StrEnum
from typing import Final

from cluster.net.dials import OWN_DIALS
from cluster.runtime.platform.socket_owners import TcpAddress
from cluster.runtime.platform.sockets import set_connection_option
from cluster.user_systems.proxy.relay import Relay, RelayEnd, reset_on_close

HOST: Final = "127.0.0.1"

_BACKLOG: Final = 256
_ACCEPT_RETRY_S: Final = 0.1


class Refusal(StrEnum):
    """Why the proxy reset or refused a new connection, other than for a fault."""

    OTHER_USER = "other_user"
    UNKNOWN_USER = "unknown_user"  # the caller of an attached or private server closed its socket before the lookup
    UNKNOWN_OWNER = "unknown_owner"  # the caller could not be identified
    UNKNOWN_SENDER = "unknown_sender"  # of a datagram, which could therefore be crossing a partition
    CONNECTION_LIMIT = "connection_limit"
    TARGET_DOWN = "target_down"
    PORT_TAKEN = "port_taken"


Address = TcpAddress | str  # a string is the path of a Unix socket
# Takes an accepted socket and its peer address. Returns its relay, a reason to reset it, or None to close it.
type Admit[RelayT: Relay] = Callable[[socket.socket, TcpAddress], Awaitable[RelayT | Refusal | None]]


class FrontEnd[RelayT: Relay]:
    """The sockets and tasks of one proxy. Call `close` before leaving the task group.

    Attributes:
        connections: The open connections. Each must remove itself when it has closed.
    """

    def __init__(self, tasks: asyncio.TaskGroup, connections_max: int, on_refused: Callable[[Refusal], None]) -> None:
        self.connections: set[RelayT] = set()
        self._task_group = tasks
        self._connections_max = connections_max
        self._on_refused = on_refused
        self._listening: set[socket.socket] = set()
        self._admitting: set[socket.socket] = set()
        self._tasks: set[asyncio.Task[None]] = set()

    def listen(self, address: Address, admit: Admit[RelayT]) -> socket.socket:
        """Accept connections at `address`, and return the listening socket. Raise `OSError` if binding fails."""
        family = socket.AF_UNIX if isinstance(address, str) else socket.AF_INET
        listening = create_listener(address, socket.socket(family))
        self.accept_on(listening, admit)
        return listening

    def accept_on(self, listening: socket.socket, admit: Admit[RelayT]) -> None:
        """Take over a socket from `create_listener`."""
        self._listening.add(listening)
        self._start_accepting(listening, admit)

    def stop_listening(self, listening: socket.socket) -> None:
        self._listening.remove(listening)
        asyncio.get_running_loop().remove_reader(listening)
        listening.close()

    def dial(
        self,
        end: RelayEnd,
        target: Address,
        on_failure: Callable[[OSError], None],
        create_socket: Callable[[], socket.socket] | None = None,
    ) -> asyncio.Task[None]:
        """Start a task that connects `end` to the target. `create_socket` is for a target in another network."""
        return self.start(_connect(end, target, on_failure, create_socket))

    def start(self, work: Coroutine[None, None, None]) -> asyncio.Task[None]:
        """Run `work` as a task that `close` cancels."""
        task = self._task_group.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def close(self) -> None:
        """Stop listening, reset all connections and cancel the tasks."""
        for listening in tuple(self._listening):
            self.stop_listening(listening)
        for connection in tuple(self.connections):
            connection.reset()
        for task in self._tasks:
            task.cancel()
        while self._admitting:
            self._admitting.pop().close()

    def _start_accepting(self, listening: socket.socket, admit: Admit[RelayT]) -> None:
        if listening in self._listening:
            asyncio.get_running_loop().add_reader(listening, self._accept, listening, admit)

    def _accept(self, listening: socket.socket, admit: Admit[RelayT]) -> None:
        try:
            accepted, source = listening.accept()
        except BlockingIOError, ConnectionAbortedError:
            return
        except OSError:  # out of descriptors; the socket stays readable, so retrying at once would spin
            loop = asyncio.get_running_loop()
            loop.remove_reader(listening)
            loop.call_later(_ACCEPT_RETRY_S, self._start_accepting, listening, admit)
            return
        if not source and accepted.family == socket.AF_INET:  # macOS: the connection was reset before it was accepted
            self._refuse(accepted, Refusal.UNKNOWN_OWNER)
        elif len(self.connections) + len(self._admitting) >= self._connections_max:
            self._refuse(accepted, Refusal.CONNECTION_LIMIT)
        else:
            self._admitting.add(accepted)
            self.start(self._relay_if_admitted(accepted, source, admit))

    async def _relay_if_admitted(self, accepted: socket.socket, source: TcpAddress, admit: Admit[RelayT]) -> None:
        outcome = await admit(accepted, source)
        self._admitting.remove(accepted)
        if outcome is None:
            accepted.close()
        elif isinstance(outcome, Refusal):
            self._refuse(accepted, outcome)
        else:
            await self._attach(accepted, outcome)

    async def _attach(self, accepted: socket.socket, connection: RelayT) -> None:
        self.connections.add(connection)
        if accepted.family == socket.AF_INET:
            set_connection_option(accepted, socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            await asyncio.get_running_loop().connect_accepted_socket(lambda: connection.caller_end, accepted)
        except OSError:
            accepted.close()
            connection.reset()

    def _refuse(self, accepted: socket.socket, reason: Refusal) -> None:
        self._on_refused(reason)
        with accepted:
            reset_on_close(accepted)


def create_listener(address: Address, unbound: socket.socket) -> socket.socket:
    """Make a new socket listen at `address`, and return it. If that fails, close it and raise `OSError`."""
    with ExitStack() as on_failure:
        on_failure.enter_context(unbound)
        unbound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        unbound.bind(address)
        unbound.listen(_BACKLOG)
        unbound.setblocking(False)
        on_failure.pop_all()
    return unbound


async def _connect(
    end: RelayEnd,
    target: Address,
    on_failure: Callable[[OSError], None],
    create_socket: Callable[[], socket.socket] | None,
) -> None:
    loop = asyncio.get_running_loop()
    try:
        if isinstance(target, str):
            await loop.create_unix_connection(lambda: end, target)
        elif create_socket is None:
            OWN_DIALS.begin(target[1])
            transport, _ = await loop.create_connection(lambda: end, *target)
            OWN_DIALS.finish(target[1], transport)
        else:
            connection = await _connect_socket(create_socket(), target)
            await loop.create_connection(lambda: end, sock=connection)
            if not end.is_open:
                # uvloop has closed the descriptor before adopting the socket object. That object would close the
                # same number again, when it belongs to another connection.
                connection.detach()
    except OSError as error:
        on_failure(error)


async def _connect_socket(connection: socket.socket, target: TcpAddress) -> socket.socket:
    with ExitStack() as on_failure:
        on_failure.enter_context(connection)
        connection.setblocking(False)
        await asyncio.get_running_loop().sock_connect(connection, target)
        on_failure.pop_all()
    return connection
