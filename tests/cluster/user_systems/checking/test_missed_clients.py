"""Faults on servers that did not reach the application."""

import pytest

from cluster.telemetry.event_types.servers import ServerInfo, ServerPort
from cluster.telemetry.event_types.traffic import ALL_CLIENTS, LinkTraffic, TrafficCounted
from cluster.telemetry.events import FaultBegan, LabOpened
from cluster.user_systems.checking.idle_faults import CLIENT_ADVICE, IdleFaults
from cluster.user_systems.checking.missed_clients import MissedClients
from tests.cluster.commands.test_client_targets import inject

PORTS = (ServerPort("client", 1, 2), ServerPort("peer", 3, 4))
SERVERS = tuple(ServerInfo(node, node, "db", PORTS, client_address="127.0.0.1:1") for node in ("n1", "n2"))


def open_lab(workload=""):
    missed = MissedClients()
    missed.record(LabOpened(0, "", 0, (), (), "", 0, 0, "", 0, 0, 0, 0, 0, "", (), workload=workload, servers=SERVERS))
    return missed


def run_fault(missed, text, used=""):
    """Record an effective fault, and a client's request to the server `used`."""
    fault = inject(text)
    missed.record(FaultBegan(0, fault.id, fault.kind, fault.text, text, fault.targets, 0, "test"))
    links = (LinkTraffic(ALL_CLIENTS, used, 1, 1, 0, 0, 0, 0, 0, 0),) if used else ()
    missed.record(TrafficCounted(0, links=links, effective_faults=(fault.id,)))
    return missed.describe()


@pytest.mark.parametrize(
    ("text", "used", "advice"),
    [
        ("latency db1 5s", "n1", "'latency client>n1 5s'"),
        ("truncate all 0B once", "n2", "'truncate client>n2 0B once'"),
        ("latency db1.client 5s", "", CLIENT_ADVICE),
        ("latency db1.client 5s", "n2", CLIENT_ADVICE),
        ("partition client db2 | db1", "", CLIENT_ADVICE),
    ],
)
def test_fault_that_reached_only_servers_is_described(text, used, advice):
    (description,) = run_fault(open_lab(), text, used)
    assert advice in description


@pytest.mark.parametrize("used", ["", "n1"])
@pytest.mark.parametrize(
    "text",
    [
        *("partition db1 | db2", "isolate db1", "latency db1>db2 5s", "latency db2 5s", "latency db1.peer 5s"),
        *("partition db1.client | db2", "latency db2>db1.client 5s", "refuse db1"),
    ],
)
def test_deliberate_fault_is_accepted(text, used):
    assert run_fault(open_lab(), text, used) == []


@pytest.mark.parametrize("text", ["latency client 5s", "latency db1.client 5s", "isolate client db2"])
def test_earlier_test_does_not_count_as_use_of_the_proxy(text):
    missed = open_lab()
    assert run_fault(missed, text, "n1") == []
    missed.reset()
    assert run_fault(missed, text, "n1")


def test_workload_is_not_taken_for_an_application():
    assert run_fault(open_lab("lin-kv"), "latency db1 5s", "n1") == []


@pytest.mark.parametrize(
    ("text", "used", "count"), [("refuse db1", "", 1), ("refuse db1", "n1", 0), ("refuse db1.peer", "", 0)]
)
def test_refuse_of_an_unused_port_is_unconfirmed(text, used, count):
    missed = open_lab()
    run_fault(missed, text, used)
    assert len(missed.describe_unconfirmed()) == count


def test_idle_refuse_is_vacuous():
    idle = IdleFaults(has_servers=True)
    idle.record_active(inject("refuse db1"))
    assert CLIENT_ADVICE in idle.find_vacuity().reason


def test_blocked_response_counts_as_use_of_the_proxy():
    missed = open_lab()
    run_fault(missed, "latency db1.client 5s")
    assert missed.needs_counters()
    missed.record(TrafficCounted(0, links=(LinkTraffic("n1", ALL_CLIENTS, 0, 0, 1, 0, 0, 0, 0, 0),)))
    assert (missed.describe(), missed.needs_counters()) == ([], False)
