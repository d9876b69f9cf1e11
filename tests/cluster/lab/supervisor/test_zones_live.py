"""Zones and the settings of single nodes, with real processes. Distance guarantees each lower bound."""

from contextlib import closing

import pytest

from cluster.commands.zone_options import parse_zones
from cluster.core.types import MS
from cluster.lab.session.recorded_reenactment import read_used_events
from cluster.lab.session.recording import Recording
from cluster.reports.report import Reporter
from cluster.sim.reenactment.script import format_script
from cluster.telemetry.specs import LabSpec
from tests.cluster.lab.supervisor.test_tuning_live import tuning_of

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]


def has_measured_every_zone(view):
    services = view.ops.service.zones if view.ops else ()
    return len(services) == 3 and all(service.write_us and service.read_us for service in services)


def list_thresholds(view):
    return [tuning.threshold for node in view.nodes if (tuning := tuning_of(view, node))]


async def test_three_regions(labs, tmp_path):
    recording = str(tmp_path / "a.flt")
    zones = parse_zones("three-regions", ("n1", "n2", "n3"))
    # With this seed n1 campaigns first, and with this profile a busy machine starts no election.
    lab = await labs.open(LabSpec(nodes=3, seed=3, profile="wan", zones=zones, workload_rate=20, record=recording))
    await lab.order("transfer us")
    view = await lab.until(has_measured_every_zone)
    assert not view.plan.links
    us, eu, ap = Reporter(view).document()["zones"]
    assert us["write_median_ms"] >= 80
    assert eu["write_median_ms"] >= 160
    assert ap["write_median_ms"] >= 230
    view = await lab.until(lambda view: len(view.nodes["n1"].state.rtt) == 2)
    assert dict(view.nodes["n1"].state.rtt)["n3"] >= 150 * MS

    assert (await lab.ask("get x at eu")).answer.startswith("n2 rejected the read, because n1 leads")
    await lab.order("isolate eu")
    await lab.order("put x 1 from us")
    stale = await lab.order("get x serializable at eu")
    assert stale.answer.startswith("x does not exist (n2")
    assert "stale: x = 1 was acknowledged" in stale.answer
    assert (await lab.ask("get x serializable at eu from us")).answer == "n2 did not serve the read: timeout"

    await lab.order("set fanout 1")
    await lab.order("pause n2 1min")
    await lab.order("set threshold 12 at eu")
    await lab.order("heal")
    view = await lab.until(lambda view: list_thresholds(view) == [8, 12, 8])
    assert tuning_of(view, "n2").fanout == 3, "a `set` without `at` waits for the next start"
    await lab.order("undo")
    await lab.until(lambda view: list_thresholds(view) == [8, 8, 8])
    assert (await lab.until(lambda view: view.acked)).acked.lost == 0

    await lab.session.close(end=True)
    await lab.over()
    with closing(Recording(recording)) as recorded:
        script = format_script(read_used_events(recorded))
    for expected in ("--zones three-regions", "put x 1 from us", "get x serializable at eu"):
        assert expected in script
    assert script.endswith("set threshold shared at n2\n")
