"""A re-enactment has the live run's zones, distances and settings of single nodes."""

from statistics import median

import pytest
from msgspec.structs import replace

from cluster.commands.zone_options import parse_zones
from cluster.core.types import MS, SECOND
from cluster.lab.supervisor.operation_stats import OperationStats
from cluster.lab.supervisor.profiles import count_clients
from cluster.sim.reenactment.live_run import UsedEventFilter
from cluster.sim.reenactment.script import format_script
from cluster.sim.reenactment.search import PRESENT, reenact
from cluster.sim.run import run
from cluster.sim.workload.clients import find_client_number
from cluster.sim.workload.lab_clients import count_lab_clients
from cluster.telemetry import events as e
from cluster.telemetry.event_types.service_report import ServiceReport, ZoneService
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.specs import LabSpec
from tests.cluster.sim.reenactment.live_runs import list_events, list_leaders, play

REGIONS = "us=n1 eu=n2 ap=n3 us:eu=80ms us:ap=150ms eu:ap=220ms"
CHANGES = (
    "at 1 rtt us eu 90ms; at 1.1 rtt us eu 200ms; at 1.2 undo; at 1.3 clients in eu; at 1.4 undo;"
    "at 1.5 set election-timeout 2s at ap; at 1.6 set election-timeout 3s at eu,ap; at 1.7 undo"
)


def count_operations(at_us, write_us):
    zone = ZoneService("eu", (2,), "n1", write_us, None, 0)
    service = ServiceReport(at_us, at_us, 0, 0, 0, 0, zones=(zone,))
    return e.OpsCounted(at_us, 1, 1, 0, 0, 0, 0, 40, service=service)


def find_last_places(events):
    return [event.places for event in events if isinstance(event, e.PlacesChanged)][-1]


def test_simulated_lab_has_as_many_clients_as_a_live_one():
    zones = parse_zones("three-regions")
    assert count_lab_clients(zones) == count_clients(LabSpec(zones=zones))


def test_script_has_the_zones_and_the_values_after_undo():
    lab, *events = play(f"{CHANGES}; at 2 pause eu 1s", zones=REGIONS)
    header, _, *lines = format_script([replace(lab, settings=(("heartbeat_us", "50ms"),)), *events]).splitlines()
    assert "--zones three-regions --set heartbeat-interval=50ms" in header
    assert [line.split(" ", 2)[2] for line in lines] == [
        *("rtt us eu 90ms", "rtt us eu 200ms", "rtt us eu 90ms", "clients in eu", "clients in us,eu,ap"),
        *("set election-timeout 2s at n3", "set election-timeout 3s at n2,n3"),
        *("set election-timeout shared at n2", "set election-timeout 2s at n3"),
        "pause n2 for 1s",
    ]


def test_steady_latency_adds_no_milestone():
    latencies_ms = {1: 160, 4: 162, 7: 159, 10: 240, 11: 300, 13: 300, 16: 301}
    reports = [count_operations(at_s * SECOND, ms * MS) for at_s, ms in latencies_ms.items()]
    assert [event.at_us // SECOND for event in filter(UsedEventFilter(), reports)] == [1, 10, 13]


@pytest.mark.exhaustive
@pytest.mark.parametrize("idle_us", [0, 300 * SECOND], ids=["whole run", "late start"])
def test_leaders_and_places_are_those_of_the_live_run(idle_us):
    live = play(f"{CHANGES}; at 6 crash leader for 5s", zones=REGIONS)
    live = [replace(each, at_us=each.at_us + idle_us) if each.at_us > 6 * SECOND else each for each in live]
    setup = reenact(live)
    simulated = list_events(setup)
    assert setup.reenactment.is_faithful
    assert len(list_leaders(live)) == 2
    assert list_leaders(simulated) == list_leaders(live)
    assert find_last_places(simulated) == find_last_places(live)
    assert [each.node for each in find_last_places(live).settings] == ["n3"]


@pytest.mark.exhaustive
def test_lab_without_faults_is_reenacted_with_each_distance_once_and_the_live_latency():
    live = [*play("at 1 transfer us; at 2 get x serializable at ap", zones=REGIONS)]
    live += [count_operations(5 * SECOND, 170 * MS), count_operations(100 * SECOND, 165 * MS)]
    setup = reenact(live)
    plan = setup.reenactment
    assert setup == reenact(live, fault_id=PRESENT)
    assert plan.opens_at_us == 100 * SECOND
    assert [plan.live.find_write_us("eu", at_s * SECOND) for at_s in (99, 100)] == [170 * MS, 165 * MS]

    records = []
    run(setup, records.append)
    invoked_us = {}
    latencies_us = []
    for line in records:
        if not isinstance(line, HistoryLine) or setup.zones.zone_of_client(find_client_number(line.process)) != "eu":
            continue
        if line.kind == "invoke":
            invoked_us[line.process] = line.at_us
        elif line.kind == "ok" and line.f == "write":
            latencies_us.append(line.at_us - invoked_us[line.process])
    assert 160 * MS < median(latencies_us) < 163 * MS


@pytest.mark.exhaustive
@pytest.mark.parametrize("leader", ["us", "eu", "ap"])
def test_clients_of_a_healthy_lab_keep_their_rate_and_are_never_slow(leader):
    live = [*play(f"at 1 transfer {leader}", nodes=5, zones="three-regions"), count_operations(100 * SECOND, 1)]
    setup = reenact(live)
    records = []
    run(setup, records.append)
    since_us = setup.reenactment.start_us + 3 * SECOND
    stats = OperationStats()
    stats.service.zones._find_client = find_client_number
    for record in records:
        if not isinstance(record, HistoryLine):
            stats.service.zones.handle_event(record)
        elif since_us <= record.at_us < since_us + 10 * SECOND:
            stats.count(record)
            stats.gaps.feed(record)
            stats.service.feed(record)
    counted = stats.build_event(since_us + 10 * SECOND)
    assert counted.invoked >= 390
    assert (counted.failed, counted.unknown, counted.unavailable_us) == (0, 0, 0)
    assert (counted.service.outage_count, counted.service.slow_us) == (0, 0)
