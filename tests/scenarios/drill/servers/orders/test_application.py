"""The application's requests and audits, on a store that runs inside the test."""

import asyncio
import random

import pytest

from cluster.core.types import MS, SECOND
from cluster.telemetry.events import CommandDone
from scenarios.drill.servers.orders import application
from scenarios.drill.servers.orders.application import Application, Request
from scenarios.drill.servers.orders.ledger import Ledger
from tests.scenarios.drill.servers.virtual_time import run_in_virtual_time

NOW_S = 7


class Store:
    """Responds after 250 ms. Each entry of `failing` makes one request for that key fail."""

    def __init__(self, failing=()):
        self.values = {}
        self.failing = list(failing)
        self.requested = []

    async def execute(self, text):
        verb, key, *value = text.split()
        self.requested.append(key)
        at_us = NOW_S * SECOND + 250 * MS
        if key in self.failing:
            self.failing.remove(key)
            return CommandDone(at_us, "app", 1, text, False, "error: timeout")
        if verb == "put":
            (self.values[key],) = value
        return CommandDone(at_us, "app", 1, text, True, "", value=self.values.get(key) if verb == "get" else None)


@pytest.fixture(autouse=True)
def _stop_time(monkeypatch):
    monkeypatch.setattr(application, "now_us", lambda: NOW_S * SECOND)
    monkeypatch.setattr(application, "_AUDIT_PAUSE_S", 0)


def write_orders(store, count):
    ledger = Ledger()
    for order in range(count):
        store.values[f"order-{order}"] = str(order)
        ledger.record_write(order, 1, 2)
    return ledger


def serve(store, ledger, count):
    return run_in_virtual_time(collect_requests(store, ledger, count))


async def collect_requests(store, ledger, count):
    requests = asyncio.Queue()
    async with asyncio.TaskGroup() as tasks:
        traffic = tasks.create_task(
            Application(store, ledger, lambda: NOW_S, requests.put_nowait).run(random.Random(1))
        )
        served = [await requests.get() for _ in range(count)]
        traffic.cancel()
    return served


async def test_audit_retries_failed_reads_and_finds_missing_and_changed_orders():
    store = Store(failing=["order-19", "order-1000", "order-18", "order-1000", "order-3"])
    ledger = write_orders(store, 20)
    del store.values["order-3"]
    store.values["order-4"] = "5"
    await Application(store, ledger, lambda: NOW_S, pytest.fail).audit()
    assert set(ledger.acknowledged) - set(ledger.present) == {3, 4}
    assert (ledger.count_unread_since(NOW_S), ledger.read_count) == (0, 20)
    assert store.requested[:4] == ["order-19", "order-1000", "order-18", "order-1000"], "one read at a time"


@pytest.mark.parametrize(
    ("failing", "latency_max_s", "lost"),
    [
        pytest.param(["order-7"] * 20, 0.5, 1, id="only this order is rejected"),
        pytest.param(["order-7"] * 4, 0.5, 0, id="briefly"),
        pytest.param(["order-7", "order-1000"] * 20, 0.5, 0, id="other keys fail too"),
        pytest.param(["order-7"] * 20, 0.1, 0, id="timeouts"),
    ],
)
async def test_order_that_stays_unreadable_on_working_servers_is_lost(monkeypatch, failing, latency_max_s, lost):
    monkeypatch.setattr(application, "LATENCY_MAX_S", latency_max_s)
    store = Store(failing)
    ledger = write_orders(store, 20)
    await Application(store, ledger, lambda: NOW_S, pytest.fail).audit()
    assert (ledger.lost_count, ledger.count_unread_since(NOW_S)) == (lost, 0)


def test_only_acknowledged_orders_are_read():
    assert serve(Store(failing=["order-1001"]), Ledger(), 3) == [
        Request("write", 1001, 7, 7.25, "timeout"),
        Request("write", 1002, 7, 7.25),
        Request("read", 1002, 7, 7.25),
    ]


def test_read_of_a_missing_order_fails_and_starts_an_audit():
    store = Store()
    ledger = write_orders(store, 50)
    store.values.clear()
    write, read, *_ = serve(store, ledger, 40)
    assert (write.has_failed, read.has_failed, ledger.lost_count) == (False, True, 50)


def test_single_order_that_the_cause_removed_fails_requests_until_it_is_restored():
    store = Store()
    ledger = write_orders(store, 500)
    ledger.onset_s = (3, 5)
    del store.values["order-7"]
    ledger.record_read(7, 4, 4, is_present=False)
    assert sum(request.has_failed for request in serve(store, ledger, 40)) == 10
    assert len(store.requested) < 50, "a known loss starts no further audits"
    store.values["order-7"] = "7"
    assert not any(request.has_failed for request in serve(store, ledger, 40))
    assert ledger.lost_count == 0
