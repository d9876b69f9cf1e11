"""The latencies of each zone's clients."""

import pytest
from msgspec.structs import replace

from cluster.check.zone_meter import ZoneMeter
from cluster.commands.places import Places
from cluster.commands.zone_options import parse_zones
from cluster.core.types import MS
from cluster.telemetry.events import PlacesChanged
from cluster.telemetry.history.history_line import HistoryLine

ZONES = parse_zones("us=n1,n2 eu=n3 rtt=40ms")


def place_client(meter, zone, at_ms):
    meter.handle_event(PlacesChanged(at_ms * MS, Places(replace(ZONES, clients_in=(zone,))), "command"))


def write(meter, start_ms, end_ms):
    for kind, at_ms in (("invoke", start_ms), ("ok", end_ms)):
        meter.feed(HistoryLine(at_us=at_ms * MS, process=1, kind=kind, f="write", key="k", value=("v",), node="n1"))


@pytest.mark.parametrize("start_ms", [90, 99], ids=["recorded late", "in flight"])
def test_request_belongs_to_the_zone_from_which_it_was_sent(start_ms):
    meter = ZoneMeter(lambda process: process)
    place_client(meter, "us", 0)
    place_client(meter, "eu", 100)
    write(meter, start_ms, start_ms + 2)
    write(meter, 200, 242)
    [eu] = meter.measure(300 * MS)
    assert eu.run_write_us == 42 * MS
    place_client(meter, "us", 300)
    [us] = meter.measure(300 * MS)
    assert us.run_write_us == 2 * MS


def test_latency_of_a_request_that_is_recorded_late_is_predicted_for_its_zone():
    meter = ZoneMeter(lambda process: process)
    place_client(meter, "eu", 0)
    place_client(meter, "us", 100)
    early = HistoryLine(at_us=90 * MS, process=1, kind="ok", f="write", key="k", value=("v",), node="n1")
    lines = [early, replace(early, at_us=110 * MS)]
    assert [meter.predict_latency_us(line) for line in lines] == [40 * MS, 0]
