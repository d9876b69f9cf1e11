"""The HTTP server for sharing a screen with browsers: serves one web page, its WebSocket, and file downloads.

A browser authenticates with the secret token of a link.

Invariants:
- A request is rejected unless its `Host` header names this server.
- A request is rejected if its `Origin` header names another site. A WebSocket request must have this header.
- Without a token, only the page's static files are available. No request path is used as a file name.
- Requests are not logged.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from importlib import resources
from typing import Final
from urllib.parse import quote

from aiohttp import hdrs, web

from tui.web.limits import Limits
from tui.web.links import LinkTable
from tui.web.listener import Listener, load_tls_context, open_socket
from tui.web.messages import CloseCode
from tui.web.settings import ShareSettings
from tui.web.websocket import CLOSE_TIMEOUT_S, WebSocketConnection

SOCKET_PATH: Final = "/socket"
DOWNLOAD_PATH: Final = "/download/"
_CONTENT_TYPES: Final = {"html": "text/html", "css": "text/css", "js": "text/javascript", "svg": "image/svg+xml"}
SECURITY_HEADERS: Final = {
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
        "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
    ),
    "Cache-Control": "no-store",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Referrer-Policy": "no-referrer",
    "Server": "faultline",
    "X-Content-Type-Options": "nosniff",
}
# aiohttp would log malformed requests, which can contain a token, to the terminal that the dashboard is using.
_SILENT_LOGGER: Final = logging.Logger(__name__, logging.CRITICAL + 1)


@asynccontextmanager
async def serve(
    settings: ShareSettings, limits: Limits | None = None, on_error: Callable[[Exception], None] | None = None
) -> AsyncIterator[LinkTable]:
    """Run a server for the duration of the block, and yield its table of links, which is initially empty.

    At the end of the block, viewers are notified that the session has ended. `on_error` receives the exceptions of
    handlers and downloads; by default, the event loop logs them. Raise `UsageError` for invalid settings, and
    `EnvironmentFailed` if the address is unavailable.
    """
    settings.validate()
    limits = limits or Limits()
    tls = load_tls_context(settings)
    with open_socket(settings) as listening:
        table = LinkTable(str(settings.base_url(listening.getsockname()[1])), limits)
        site = _Site(settings, table, lambda transport: listener.keep(transport), on_error or _log_error)
        http = web.Server(
            site.handle,
            logger=_SILENT_LOGGER,
            access_log=None,
            max_line_size=limits.header_bytes,
            max_field_size=limits.header_bytes,
            auto_decompress=False,
            lingering_time=0,
        )
        listener: Listener = Listener(listening, tls, http, limits)
        failure: Exception | None = None
        async with asyncio.TaskGroup() as tasks:
            accepting = tasks.create_task(listener.run())
            try:
                yield table
            except Exception as error:  # noqa: BLE001 (raised below, so that the task group does not wrap it)
                failure = error
            finally:
                site.close()
                accepting.cancel()
                await site.wait_closed()
        await http.shutdown(CLOSE_TIMEOUT_S)
    if failure is not None:
        raise failure


class _Site:
    """Checks and routes HTTP requests. It calls `keep` to report that a connection has authenticated."""

    def __init__(
        self,
        settings: ShareSettings,
        table: LinkTable,
        keep: Callable[[asyncio.BaseTransport], None],
        on_error: Callable[[Exception], None],
    ) -> None:
        self._settings = settings
        self._table = table
        self._keep = keep
        self._on_error = on_error
        self._prefix = settings.public_url.prefix if settings.public_url is not None else ""
        self._files = _load_static_files()
        self._connections: dict[WebSocketConnection, asyncio.Event] = {}  # the event is set once it has closed
        self._is_closed = False

    def close(self) -> None:
        """Start closing every WebSocket, with the code for the end of the session."""
        self._is_closed = True
        for connection in self._connections:
            connection.close(CloseCode.ENDED)

    async def wait_closed(self) -> None:
        for closed in list(self._connections.values()):
            await closed.wait()

    async def handle(self, request: web.BaseRequest) -> web.StreamResponse:
        try:
            return await self._route(request)
        except ConnectionError:
            return _respond(400, "connection lost")
        except Exception as error:  # noqa: BLE001 (a bug in one handler must not stop the host)
            self._on_error(error)
            return _respond(500, "internal error")

    async def _route(self, request: web.BaseRequest) -> web.StreamResponse:
        host = request.headers.get(hdrs.HOST, "")
        origin = request.headers.get(hdrs.ORIGIN)
        if not self._settings.allows_host(host):
            return _respond(421, "unknown host name: start faultline with --public-url to allow it")
        if origin is not None and not self._settings.allows_origin(origin, host):
            return _respond(403, "origin not allowed: if you use a proxy, start faultline with --public-url")
        if request.method not in (hdrs.METH_GET, hdrs.METH_HEAD) or request.body_exists:
            return _respond(405, "only GET and HEAD requests without a body are supported", {"Allow": "GET, HEAD"})
        path = request.path
        if path.startswith(f"{self._prefix}/"):  # a proxy may or may not remove the prefix
            path = path.removeprefix(self._prefix)
        if path == SOCKET_PATH and origin is not None:
            return await self._serve_websocket(request)
        if path in self._files:
            content_type, content = self._files[path]
            return _respond(200, content, {"Content-Type": f"{content_type}; charset=utf-8"})
        if request.path == self._prefix:
            return _respond(307, "", {"Location": f"{self._prefix}/"})  # the page's URLs are relative
        if path == SOCKET_PATH:
            return _respond(403, "missing Origin header")
        if path.startswith(DOWNLOAD_PATH):
            return self._serve_download(request, path.removeprefix(DOWNLOAD_PATH))
        return _respond(404, "not found")

    async def _serve_websocket(self, request: web.BaseRequest) -> web.StreamResponse:
        limits = self._table.limits
        socket = web.WebSocketResponse(
            timeout=CLOSE_TIMEOUT_S, autoping=False, compress=False, max_msg_size=limits.message_bytes
        )
        transport = request.transport
        if transport is None or not socket.can_prepare(request):
            return _respond(400, "expected a WebSocket upgrade: a proxy must forward the Upgrade header")
        await socket.prepare(request)
        connection = WebSocketConnection(socket, transport, limits)
        if self._is_closed:
            connection.close(CloseCode.ENDED)
        self._connections[connection] = asyncio.Event()
        try:
            await connection.serve(self._table, lambda: self._keep(transport))
        finally:
            self._connections.pop(connection).set()
        return socket

    def _serve_download(self, request: web.BaseRequest, name: str) -> web.Response:
        scheme, _, token = request.headers.get(hdrs.AUTHORIZATION, "").partition(" ")
        link = self._table.find(token) if scheme.lower() == "bearer" else None
        if link is None:
            return _respond(401, "missing, invalid or revoked token", {"WWW-Authenticate": "Bearer"})
        if not link.download_rate.allow(asyncio.get_running_loop().time()):
            return _respond(429, "too many downloads", {"Retry-After": "1"})
        content = link.downloads[name]() if name in link.downloads else None
        if content is None:
            return _respond(404, "not available")
        disposition = f"attachment; filename*=UTF-8''{quote(name, safe='')}"
        return _respond(200, content, {"Content-Type": "application/octet-stream", "Content-Disposition": disposition})


def _respond(status: int, content: str | bytes, headers: dict[str, str] | None = None) -> web.Response:
    """Build a response that closes its connection. Text is sent as one line of plain text."""
    response = web.Response(
        status=status,
        body=f"{content}\n".encode() if isinstance(content, str) else content,
        headers={"Content-Type": "text/plain; charset=utf-8", **SECURITY_HEADERS, **(headers or {})},
    )
    response.force_close()
    return response


def _load_static_files() -> dict[str, tuple[str, bytes]]:
    """Return the content type and content of each file of the page, by URL path."""
    files = {
        f"/{file.name}": (content_type, file.read_bytes())
        for file in (resources.files("tui.browser") / "static").iterdir()
        if (content_type := _CONTENT_TYPES.get(file.name.rpartition(".")[2]))
    }
    files["/"] = files.pop("/index.html")
    return files


def _log_error(error: Exception) -> None:
    asyncio.get_running_loop().call_exception_handler({"message": "error in the sharing server", "exception": error})
