"""Opens the socket of the server that shares a screen with browsers, and accepts its connections.

A connection is *pending* until it has authenticated. This module limits how many connections are pending, and for how
long, so that idle connections cannot lock viewers out. asyncio's own server cannot do this, because it reports a
connection only after the TLS handshake.
"""

import asyncio
import os
import socket
import ssl
from collections.abc import Callable
from typing import Final, NoReturn

from cluster.core.errors import EnvironmentFailed, UsageError
from tui.web.limits import Limits, RateLimiter
from tui.web.settings import ShareSettings

BACKLOG: Final = 256
# The pause after `accept` fails, for example because the process has no free file descriptor.
ACCEPT_RETRY_S: Final = 0.1


def open_socket(settings: ShareSettings) -> socket.socket:
    """Return a listening socket that child processes do not inherit. Raise `EnvironmentFailed` on failure."""
    family = socket.AF_INET6 if ":" in settings.bind else socket.AF_INET
    try:
        listening = socket.create_server((settings.bind, settings.port), family=family, backlog=BACKLOG)
    except OSError as error:
        raise EnvironmentFailed(
            f"cannot listen on {settings.bind} port {settings.port}: {os.strerror(error.errno or 0)} "
            "(change --share-port or --share-bind)"
        ) from error
    listening.setblocking(False)
    return listening


def load_tls_context(settings: ShareSettings) -> ssl.SSLContext | None:
    """Return the server's TLS context, or None without a certificate. Raise `UsageError` if a file is unusable."""
    if settings.certificate is None:
        return None

    def reject_passphrase() -> NoReturn:
        raise UsageError("--share-key: the private key is encrypted; decrypt it with `openssl pkey`")

    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    try:
        context.load_cert_chain(settings.certificate, settings.private_key, reject_passphrase)
    except OSError as error:
        cause = "expected a PEM certificate and its private key" if isinstance(error, ssl.SSLError) else error.strerror
        files = " and ".join(str(path) for path in (settings.certificate, settings.private_key) if path is not None)
        raise UsageError(f"cannot load the TLS certificate from {files}: {cause}") from error
    return context


class Listener:
    """Accepts connections and serves each with a protocol from `create_protocol`.

    Call `keep` once a connection has authenticated. Otherwise it is aborted after `Limits.pending_s` seconds.
    """

    def __init__(
        self,
        listening: socket.socket,
        tls: ssl.SSLContext | None,
        create_protocol: Callable[[], asyncio.Protocol],
        limits: Limits,
    ) -> None:
        self._listening = listening
        # Accepted sockets inherit this. The kernel would otherwise buffer minutes of frames for a slow viewer.
        listening.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, limits.send_buffer_bytes)
        self._tls = tls
        self._create_protocol = create_protocol
        self._limits = limits
        self._pending: dict[socket.socket, asyncio.Task[None]] = {}  # oldest first

    async def run(self) -> None:
        """Accept connections until cancelled, then abort the pending ones."""
        loop = asyncio.get_running_loop()
        rate = RateLimiter(self._limits.connections_per_s, self._limits.connection_burst)
        async with asyncio.TaskGroup() as tasks:
            while True:
                while not rate.allow(loop.time()):  # noqa: ASYNC110 (waits for time to pass, not for an event)
                    await asyncio.sleep(1 / self._limits.connections_per_s)
                try:
                    accepted, _ = await loop.sock_accept(self._listening)
                except OSError:
                    await asyncio.sleep(ACCEPT_RETRY_S)
                    continue
                self._evict_if_full()
                self._pending[accepted] = tasks.create_task(self._serve(accepted))
                await asyncio.sleep(0)  # `sock_accept` does not yield while the backlog has connections

    def keep(self, transport: asyncio.BaseTransport) -> None:
        """Mark a connection as authenticated. The caller becomes responsible for closing it."""
        descriptor = transport.get_extra_info("socket").fileno()
        for accepted in [each for each in self._pending if each.fileno() == descriptor]:
            self._pending.pop(accepted).cancel()

    def _evict_if_full(self) -> None:
        for closed in [each for each in self._pending if each.fileno() < 0]:
            self._pending.pop(closed).cancel()
        if len(self._pending) >= self._limits.pending_connections:
            oldest = next(iter(self._pending))
            self._pending.pop(oldest).cancel()
            _shut_down(oldest)

    async def _serve(self, accepted: socket.socket) -> None:
        """Start the protocol on a connection, and shut the connection down if it is still pending at its deadline."""
        loop = asyncio.get_running_loop()
        try:
            async with asyncio.timeout(self._limits.pending_s):
                await loop.connect_accepted_socket(self._create_protocol, accepted, ssl=self._tls)
                await loop.create_future()
        except OSError:  # the deadline has passed, the TLS handshake failed, or the peer has disconnected
            pass
        finally:
            if self._pending.pop(accepted, None) is not None:
                _shut_down(accepted)


def _shut_down(connection: socket.socket) -> None:
    """End a connection in both directions. Its transport then reads the end of the stream and closes the socket."""
    try:
        connection.shutdown(socket.SHUT_RDWR)
    except OSError:  # already closed
        pass
