"""Which of an application's requests are reported in real time."""

import pytest

from cluster.telemetry.event_types.traffic import ALL_CLIENTS
from cluster.user_systems.application.kinds import Route
from cluster.user_systems.application.work import WorkTally
from cluster.user_systems.protocol import control
from cluster.user_systems.proxy import request_tap
from tests.cluster.user_systems.proxy.network import receive, running_network, send


def open_tap(monkeypatch):
    monkeypatch.setattr(request_tap, "now_us", lambda: 1)
    reports = []
    return request_tap.RequestTap(reports.append, WorkTally(()), keeps_values=True, passwords=()), reports


def test_rate_limit_spares_other_shapes_outcomes_and_struck_requests(monkeypatch):
    tap, reports = open_tap(monkeypatch)
    sent = []
    reader = tap.log.open(Route("n2", "n1.http"), lambda _, exchanges: sent.extend(exchanges))
    reader.read_sent(b"GET /poll HTTP/1.1\r\n\r\n" * (request_tap.SHAPE_REQUESTS_PER_S_MAX + 5), 1)
    reader.read_sent(b"GET /pay HTTP/1.1\r\n\r\n", 1)
    tap.report()
    assert (reports[0].event.skipped, reports[0].event.records[-1].text) == (5, "GET /pay")
    reader.read_received(b"HTTP/1.1 204 OK\r\n\r\n", 2)
    reader.read_sent(b"GET /poll HTTP/1.1\r\n\r\n", 2)
    tap.report(has_struck=True)
    assert [record.id for record in reports[1].event.records] == [1, sent[-1].id]


def test_setup_steps_and_checks_are_not_reported(monkeypatch):
    tap, reports = open_tap(monkeypatch)
    reader = tap.log.open(Route(ALL_CLIENTS, "n1.http"), lambda *_: None)
    for path in ("setup", "work", "check"):
        tap.logs_clients = path == "work"
        reader.read_sent(f"GET /{path} HTTP/1.1\r\n\r\n".encode(), 1)
        tap.report()
    assert [(each.event.records[0].text, each.event.skipped) for each in reports] == [("GET /work", 0)]


def test_later_fate_and_undecoded_connection_are_reported(monkeypatch):
    tap, reports = open_tap(monkeypatch)
    reader = tap.log.open(Route("n2", "n1.client"), lambda *_: None)
    reader.read_sent(b"MULTI\r\nDEL k\r\nEXEC\r\n", 1)
    for data in (b"+OK\r\n+QUEUED\r\n", b"*1\r\n:1\r\n", b"garbage"):
        reader.read_received(data, 2)
        tap.report()
    assert [record.fate for each in reports for record in each.event.records if record.fate] == ["open", "committed"]
    assert reports[-1].event.undecoded == 1


HEAD = b"POST /ship HTTP/1.1\r\nContent-Length: 2\r\n\r\n"


@pytest.mark.exhaustive
@pytest.mark.processes
@pytest.mark.parametrize(("pattern", "is_lost"), [("POST /ship", True), ("POST /ship (charge)", False)])
async def test_server_receives_the_head_of_a_request_only_if_that_is_not_lost(monkeypatch, pattern, is_lost):
    tap, _ = open_tap(monkeypatch)
    tap.handle_control(control.ArmFault(1, ("n1",), pattern, "lose-request"))
    async with running_network(tap=tap) as network:
        caller = await network.dial("n1")
        target = await network.accept()
        await send(caller, HEAD)
        if is_lost:
            with pytest.raises(ConnectionResetError):
                await receive(target)
        else:
            assert await receive(target, len(HEAD)) == HEAD
