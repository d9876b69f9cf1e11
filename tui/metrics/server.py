"""Serves Prometheus metrics at `http://127.0.0.1:PORT/metrics`, from background threads.

The values come from a *source*, a function that returns the current sample of each metric. To use the server, enter
`serve_metrics` and pass a source to `server.collector.set_source`.

prometheus-client encodes the metrics. Its own HTTP server is not used, because that server limits neither the number of
connections nor their duration.

Invariants:
- The caller's event loop never waits for a scrape: it shares no lock with the server's threads.
- At most `CONNECTIONS_MAX` connections are open. A connection is closed after about `CONNECTION_S_MAX` seconds.
- No other process holds the listening socket, so the port is released even if this process is killed.
"""

import errno
import socket
import socketserver
import sys
import threading
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from typing import Any, Final

from prometheus_client import generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily
from prometheus_client.metrics_core import Metric as MetricFamily
from prometheus_client.registry import Collector

from cluster.core.errors import EnvironmentFailed
from tui.metrics.series import SampleSource, SeriesStore

ADDRESS: Final = "127.0.0.1"
CONNECTIONS_MAX: Final = 8
CONNECTION_S_MAX: Final = 5.0
# The source is also sampled between scrapes. Otherwise, a monitored process that restarts would lose its counter
# increments since the last scrape.
SAMPLE_INTERVAL_S: Final = 0.25
_SOURCES_MAX: Final = 16  # the most sources to keep: the current one, and replaced ones that await a final sample
_CONTENT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8"
# The accepted values of the Host header. Rejecting all others protects the metrics against DNS rebinding.
_LOOPBACK_HOSTS: Final = (ADDRESS, "localhost", "[::1]")

# A source is called from the server's threads, so it may read only immutable data.


class SourceCollector(Collector):
    """A prometheus-client collector that reads its values from the current source."""

    def __init__(self) -> None:
        self._sources = deque[SampleSource](maxlen=_SOURCES_MAX)  # the last one is current
        self._store = SeriesStore()
        self._lock = threading.Lock()

    def set_source(self, source: SampleSource) -> None:
        """Replace the source, without blocking. The previous source is sampled once more, for its final counts."""
        self._sources.append(source)

    def sample(self) -> None:
        with self._lock:
            while len(self._sources) > 1:
                self._store.update(self._sources.popleft()())
            if self._sources:
                self._store.update(self._sources[0]())

    def collect(self) -> Iterator[MetricFamily]:
        self.sample()
        with self._lock:
            found = self._store.read()
        for metric, series in found.items():
            family_type = CounterMetricFamily if metric.is_counter else GaugeMetricFamily
            family = family_type(metric.name, metric.help, labels=metric.labels)
            for labels, value in series.items():
                family.add_metric(labels, value)
            yield family


class MetricsServer(socketserver.ThreadingTCPServer):
    """The HTTP listener. Use `serve_metrics` to run it."""

    allow_reuse_address = True  # the next run can listen while this one's connections are in TIME_WAIT
    daemon_threads = True
    request_queue_size = 2 * CONNECTIONS_MAX

    def __init__(self, port: int, connection_s_max: float) -> None:
        self.collector = SourceCollector()
        self._connection_s_max = connection_s_max
        self._deadlines_s: dict[socket.socket, float] = {}
        super().__init__((ADDRESS, port), _ScrapeHandler)

    @property
    def port(self) -> int:
        return int(self.server_address[1])

    @property
    def url(self) -> str:
        return f"http://{ADDRESS}:{self.port}/metrics"

    def verify_request(self, request: Any, client_address: Any) -> bool:
        """Admit a connection unless too many are open."""
        if len(self._deadlines_s) >= CONNECTIONS_MAX:
            return False
        self._deadlines_s[request] = time.monotonic() + self._connection_s_max
        return True

    def shutdown_request(self, request: Any) -> None:
        self._deadlines_s.pop(request, None)
        super().shutdown_request(request)

    def service_actions(self) -> None:
        """Sample the source, and close the connections that have been open too long. `serve_forever` calls this."""
        self.collector.sample()
        # A socket timeout would not stop a client that trickles bytes.
        self.disconnect_expired(time.monotonic())

    def disconnect_expired(self, now_s: float) -> None:
        for connection, deadline_s in self._deadlines_s.copy().items():
            if deadline_s <= now_s:
                with suppress(OSError):  # its thread has just closed it
                    connection.shutdown(socket.SHUT_RDWR)

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Ignore a lost connection, because a traceback would be printed over the dashboard."""
        if not isinstance(sys.exception(), OSError):
            super().handle_error(request, client_address)


class _ScrapeHandler(BaseHTTPRequestHandler):
    server: MetricsServer
    server_version = "faultline"
    sys_version = ""
    error_content_type = "text/plain; charset=utf-8"
    error_message_format = "%(code)d %(message)s\n"

    def do_GET(self) -> None:
        host = self.headers.get("Host", ADDRESS).strip().lower()
        if host not in _LOOPBACK_HOSTS and host.rpartition(":")[0] not in _LOOPBACK_HOSTS:
            self.send_error(HTTPStatus.FORBIDDEN, f"The Host header must be {ADDRESS} or localhost")
        elif self.path.partition("?")[0] != "/metrics":
            self.send_error(HTTPStatus.NOT_FOUND, "The metrics are at /metrics")
        else:
            body = generate_latest(self.server.collector)
            self.send_response(HTTPStatus.OK)
            self.send_header("Content-Type", _CONTENT_TYPE)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        """Log nothing: standard error belongs to the dashboard or the report."""


@contextmanager
def serve_metrics(port: int, connection_s_max: float = CONNECTION_S_MAX) -> Iterator[MetricsServer]:
    """Serve metrics for the duration of the block. Port 0 is any free port. Raise `EnvironmentFailed` on error."""
    try:
        server = MetricsServer(port, connection_s_max)
    except OSError as error:
        reason = "the port is in use" if error.errno == errno.EADDRINUSE else error.strerror
        raise EnvironmentFailed(
            f"--metrics: cannot listen on {ADDRESS}:{port}: {reason}; choose another port"
        ) from None
    with server:
        threading.Thread(target=server.serve_forever, args=(SAMPLE_INTERVAL_S,), name="metrics", daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
            server.disconnect_expired(float("inf"))
