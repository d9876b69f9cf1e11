"""The limits and timeouts of the web server that shares a terminal screen with browsers.

`docs/reference/reference.md` lists the limits for users.
"""

from typing import Final, NamedTuple

# Limits on the fields of a browser's messages. The page's script has the same values.
TEXT_CHARS_MAX: Final = 64
PASTE_CHARS_MAX: Final = 2_000
COLUMNS_MAX: Final = 300
ROWS_MAX: Final = 100


class Limits(NamedTuple):
    """The limits of one server.

    Attributes:
        viewers: The number of viewers, in total for all share URLs.
        pending_connections: Connections that have not authenticated, including TLS handshakes and HTTP requests. A
            further one replaces the oldest, so that idle connections cannot lock viewers out.
        pending_s: How long a connection may stay open without authenticating.
        header_bytes: The length of the request line and of each HTTP header.
        message_bytes: The size of a message from a browser.
        messages_per_s: The sustained rate of messages from one viewer. Each typed character counts as a message.
        message_burst: The number of messages that may arrive at once.
        connections_per_s: The rate at which connections are accepted. Further ones wait in the listen backlog.
        connection_burst: The number of connections that may be accepted at once.
        downloads_per_s: The sustained rate of downloads through one share URL.
        download_burst: The number of downloads that may be requested at once.
        send_buffer_bytes: The kernel's send buffer for one connection. A viewer skips frames while it is full.
        send_queue_bytes: Unsent data for one viewer outside the kernel. A viewer that exceeds it is disconnected.
        ping_interval_s: The time between pings. A page that receives nothing for four intervals marks its screen as
            stale, which must happen within 5 s.
        missed_pings: The number of consecutive unanswered pings after which a viewer is disconnected.
    """

    viewers: int = 200
    pending_connections: int = 128
    pending_s: float = 10.0
    header_bytes: int = 8_190
    message_bytes: int = 16_384
    messages_per_s: float = 100.0
    message_burst: int = 300
    connections_per_s: float = 200.0
    connection_burst: int = 256
    downloads_per_s: float = 2.0
    download_burst: int = 20
    send_buffer_bytes: int = 65_536
    send_queue_bytes: int = 4_194_304
    ping_interval_s: float = 1.0
    missed_pings: int = 60


class RateLimiter:
    """A token bucket that allows `burst` events at once, and `rate_per_s` on average."""

    def __init__(self, rate_per_s: float, burst: int) -> None:
        self._rate_per_s = rate_per_s
        self._burst = burst
        self._available = float(burst)
        self._updated_s = float("-inf")

    def allow(self, now_s: float, events: int = 1) -> bool:
        """Return whether `events` further events are within the limit, and count them if so."""
        self._available = min(self._burst, self._available + (now_s - self._updated_s) * self._rate_per_s)
        self._updated_s = now_s
        if self._available < events:
            return False
        self._available -= events
        return True
