"""The metrics endpoint: its limits, its errors, and the monotonic counters behind it."""

import socket
import threading
from collections.abc import Iterator
from contextlib import ExitStack, suppress

import pytest

from tests.programs import needs
from tests.tui.metrics.scraping import parse, promtool_problems, render, request
from tui.cli import metrics_option, run
from tui.cli.exits import ENVIRONMENT, USAGE
from tui.metrics.series import LABEL_CHARS_MAX, SERIES_MAX, Metric, Sample, SeriesStore
from tui.metrics.server import ADDRESS, CONNECTIONS_MAX, MetricsServer, serve_metrics

pytestmark = pytest.mark.exhaustive

SENT = Metric("test_sent_total", "Messages sent.", ("node",))
TERM = Metric("test_term", "The current term.", ("node",))


@pytest.fixture
def server() -> Iterator[MetricsServer]:
    with serve_metrics(0, connection_s_max=600) as server:
        server.collector.set_source(lambda: [TERM.sample(3, "n1")])
        yield server


def connect(server: MetricsServer) -> socket.socket:
    return socket.create_connection((ADDRESS, server.port), timeout=60)


def is_closed_by_peer(connection: socket.socket) -> bool:
    try:
        return connection.recv(1) == b""
    except ConnectionResetError:
        return True


def test_counter_continues_across_restarts_and_never_falls() -> None:
    store = SeriesStore()
    totals = []
    for value, epoch in [(5, 1), (9, 1), (8, 1), (2, 2), (20, 3), (0, 4)]:
        store.update([SENT.sample(value, "n1", epoch=epoch)])
        totals.append(store.read()[SENT]["n1",])
    assert totals == [5, 9, 9, 11, 31, 31]


def test_absent_gauge_disappears_and_absent_counter_stays() -> None:
    store = SeriesStore()
    store.update([SENT.sample(5, "n1"), TERM.sample(2, "n1")])
    store.update([])
    assert store.read() == {SENT: {("n1",): 5}}


@pytest.mark.parametrize("metric", [SENT, TERM])
def test_series_and_labels_are_bounded(metric: Metric) -> None:
    store = SeriesStore()
    store.update(metric.sample(1, f"{number} {'x' * 999}") for number in range(2 * SERIES_MAX))
    assert [len(label) for (label,) in store.read()[metric]] == [LABEL_CHARS_MAX] * SERIES_MAX


@needs("promtool")
def test_label_value_stays_text() -> None:
    text = render([TERM.sample(1, 'a"} 1\nforged 2\\ \x1b \udc80')])
    assert [key[0] for key in parse(text)] == [TERM.name]
    assert not promtool_problems(text)


@needs("promtool")
def test_promtool_check_catches_a_unit_that_is_not_a_base_unit() -> None:
    assert promtool_problems(render([Metric("test_latency_ms", "Latency.").sample(1)]))


def test_replaced_source_contributes_its_final_counts(server: MetricsServer) -> None:
    server.collector.set_source(lambda: [SENT.sample(7, "n1", epoch="first lab")])
    server.collector.set_source(lambda: [SENT.sample(1, "n1", epoch="second lab")])
    assert parse(request(server.port)[1]) == {(SENT.name, "n1"): 8}


def test_only_loopback_names_and_the_metrics_path_are_served(server: MetricsServer) -> None:
    assert server.socket.getsockname()[0] == "127.0.0.1"
    assert request(server.port, "/metrics?x=1", Host="LocalHost:9000")[0] == 200
    assert request(server.port, "/")[0] == 404
    for host in ("example.test", "localhost.example.test:80"):
        status, body = request(server.port, Host=host)
        assert (status, TERM.name in body) == (403, False)


def test_stalled_client_does_not_delay_others(server: MetricsServer) -> None:
    with connect(server) as stalled:
        stalled.sendall(b"GET /metr")
        assert parse(request(server.port)[1]) == {(TERM.name, "n1"): 3}


def test_connection_beyond_the_limit_is_closed(server: MetricsServer) -> None:
    with ExitStack() as stack:
        first, *_, extra = [stack.enter_context(connect(server)) for _ in range(CONNECTIONS_MAX + 1)]
        assert is_closed_by_peer(extra)
        first.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
        assert first.recv(12) == b"HTTP/1.0 200"


def test_slow_client_is_disconnected_silently(capfd: pytest.CaptureFixture[str]) -> None:
    with serve_metrics(0, connection_s_max=0.1) as server, connect(server) as slow:
        with suppress(ConnectionError):  # on a busy machine, the deadline has already passed
            slow.sendall(b"GET /metrics HTTP/1.1\r\nHost: loc")
        assert is_closed_by_peer(slow)
    assert capfd.readouterr() == ("", "")


def test_following_a_new_source_does_not_wait_for_a_scrape(server: MetricsServer) -> None:
    is_sampling, may_finish = threading.Event(), threading.Event()
    released = []

    def slow_source() -> list[Sample]:
        is_sampling.set()
        released.append(may_finish.wait(60))
        return []

    server.collector.set_source(slow_source)
    assert is_sampling.wait(60)
    server.collector.set_source(list)
    may_finish.set()
    request(server.port)
    assert all(released)


@pytest.mark.parametrize("command", [["live", "--headless"], ["own", "sh", "--headless"], ["drill"]])
def test_port_in_use_gives_one_line(
    command: list[str], server: MetricsServer, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run([*command, "--metrics", str(server.port)]) == ENVIRONMENT
    (line,) = capsys.readouterr().err.splitlines()
    assert str(server.port) in line


@pytest.mark.parametrize("arguments", [["--metrics", "0.0.0.0:9000"], ["--metrics", "0", "--join", "observer"]])
def test_invalid_use_is_a_usage_error(arguments: list[str]) -> None:
    assert run(["drill", *arguments]) == USAGE


def test_missing_package_gives_the_install_command(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(metrics_option, "find_spec", lambda name: None)
    assert run(["live", "--headless", "--metrics", "0"]) == ENVIRONMENT
    (line,) = capsys.readouterr().err.splitlines()
    assert "prometheus-client>=" in line
