"""Works around a race in asyncio, which would fail whichever test the garbage collector next runs in.

A server accepts a connection in one iteration of the event loop, and creates its transport in the next. If the server
closes in between, asyncio abandons the socket, which later causes a `ResourceWarning`.
"""

from asyncio.selector_events import BaseSelectorEventLoop

_create_transport = BaseSelectorEventLoop._accept_connection2


async def _create_transport_or_close(loop, factory, connection, extra, ssl_context, server, *timeouts, **options):
    if server.is_serving():
        await _create_transport(loop, factory, connection, extra, ssl_context, server, *timeouts, **options)
    else:
        connection.close()


def close_late_connections() -> None:
    BaseSelectorEventLoop._accept_connection2 = _create_transport_or_close
