"""Zones, `rtt`, `clients` and `set … at` in a supervisor with fake processes."""

import asyncio

import msgspec
import pytest

from cluster.commands.places import Places
from cluster.commands.zone_options import parse_zones
from cluster.core.errors import UsageError
from cluster.core.types import MS
from cluster.lab.supervisor.data_dir import write_membership
from cluster.lab.supervisor.spec_completion import complete_spec
from cluster.reports.report import LabReport, Reporter
from cluster.sim.sweep.options import build_template
from cluster.telemetry.control import SetClientRoutes
from cluster.telemetry.events import NodeWarning, PlacesChanged
from cluster.telemetry.specs import LabSpec, NodeSpec
from cluster.telemetry.verdict import decide
from tests.cluster.lab.supervisor.fakes import fake_lab

ZONES = parse_zones("three-regions")


@pytest.fixture
async def lab(tmp_path):
    async with fake_lab(tmp_path, zones=ZONES) as lab:
        yield lab


class FakeClient:
    def __init__(self, lab):
        lab.lab.clients.register(self, "c1")

    def send_message(self, message):
        if isinstance(message, SetClientRoutes):
            self.routes = message.routes


def read_spec(lab, node):
    return msgspec.msgpack.decode(lab.children.payloads[f"{node}.{lab.lab.fleet.epoch(node)}"], type=NodeSpec)


async def test_zones_choose_the_profile_and_are_no_fault(lab):
    view = lab.event_hub.view
    assert (view.lab.profile, view.zones, view.plan.links) == ("lan", ZONES, ())
    assert lab.told[1].cause == "start"
    assert not lab.all_of(NodeWarning)


@pytest.mark.parametrize("options", [{"profile": "demo"}, {"tuning": (("election_timeout", "150ms"),)}])
async def test_short_election_timeout_is_reported_once(tmp_path, options):
    async with fake_lab(tmp_path, zones=ZONES, **options) as lab:
        assert "several terms" not in lab.order("rtt us eu 90ms")
        (warning,) = lab.all_of(NodeWarning)
        reporter = Reporter()
        reporter.feed(lab.told)
    assert "a timeout of 150ms is less than ten times the fastest commit (80ms)" in warning.message
    assert LabReport.build(reporter, decide([])).notes == [warning.message]


async def test_clients_follow_round_trips_and_faults_on_their_zone(lab):
    client = FakeClient(lab)
    lab.order("rtt us eu 90ms")
    lab.order("isolate eu")
    assert client.routes["eu"]["n1"].request.fault.cut
    assert client.routes["eu"]["n3"].request == (0, None)
    lab.order("heal")
    assert client.routes["eu"]["n1"].request == (45 * MS, None)
    assert lab.order("undo") == "reverted rtt us eu 90ms"
    assert client.routes["eu"]["n1"].request == (40 * MS, None)


async def test_node_that_was_down_starts_with_its_own_setting(lab):
    lab.order("crash n3")
    assert lab.order("set ack_before_fsync on at eu") == "ack_before_fsync on at eu (was off)"
    assert lab.lab.launcher.started_bugs == {"ack_before_fsync"}
    lab.order("heal")
    spec = read_spec(lab, "n3")
    assert spec.places.policy_of("n3", spec.policy).raft.ack_before_fsync


async def test_rejected_command_changes_nothing(lab):
    assert lab.refused("add n6") == "n6 needs a zone, as in 'add n6 in us'"
    assert "would exceed election-max" in lab.refused("set election-min 9s at n1")
    lab.refused("undo")
    assert len(lab.all_of(PlacesChanged)) == 1
    assert "n6" not in lab.lab.launcher.nodes


async def test_new_nodes_start_in_their_zones(lab):
    lab.executor.execute("ada", 0, "add n6 in ap")
    lab.executor.execute("ada", 0, "replace n3 n7")
    assert [read_spec(lab, node).places.zones.zone_of(node) for node in ("n6", "n7")] == ["ap", "eu"]
    await asyncio.sleep(0)  # the commands' tasks must start before they are cancelled


async def test_reset_keeps_the_zones_and_reverts_the_settings_of_nodes(lab):
    for line in ("rtt us eu 90ms", "clients in eu", "set election-timeout 3s at n5"):
        lab.order(line)
    zones = lab.event_hub.view.zones
    lab.executor.execute("ada", 0, "reset")
    async with asyncio.timeout(60):
        while lab.lab.fleet.epoch("n5") == 1:
            await asyncio.sleep(0)
            lab.kernel()
    assert read_spec(lab, "n5").places == lab.event_hub.view.places == Places(zones)
    assert (zones.round_trip_us("us", "eu"), zones.clients_in) == (90 * MS, ("eu",))
    assert lab.event_hub.view.undoable_places == ()


async def test_bug_in_set_counts_as_injected(tmp_path):
    tuning = (("pre_vote", "off"), ("check_quorum", "on"), ("fanout", "2"))
    async with fake_lab(tmp_path, tuning=tuning) as lab:
        opened = lab.event_hub.view.lab
    assert (opened.injected_bugs, opened.settings) == (("pre_vote",), (("check_quorum", "on"),))
    setup, _ = build_template(
        nodes=None, steps=None, faults=None, bugs=(), calm=False, tuning=tuning, gossip_checks=False, script=None
    )
    assert (setup.injected_bugs, setup.tuning) == (("pre_vote",), tuning[1:])


def test_set_is_checked_against_the_profile_of_the_zones():
    tuning = (("election_min_us", "1500ms"),)
    options = {"nodes": None, "steps": None, "faults": None, "bugs": (), "calm": False, "gossip_checks": False}
    assert build_template(**options, tuning=tuning, script=None, zones="three-regions").setup.tuning == tuning
    assert complete_spec(LabSpec(tuning=tuning), "three-regions").spec.tuning == tuning
    with pytest.raises(UsageError, match="would exceed election-max"):
        build_template(**options, tuning=tuning, script=None)


def test_zones_decide_the_size_unless_an_option_or_the_data_does(tmp_path):
    script = "zones us=n1,n2 eu=n3 rtt=80ms\nat 1 heal"
    assert complete_spec(LabSpec(nodes=0), script=script).spec.nodes == 3
    assert complete_spec(LabSpec(nodes=7), "three-regions").spec.zones.nodes_in("ap") == ("n5", "n6")
    (tmp_path / "opened").write_text("1\n")
    write_membership(tmp_path, LabSpec(nodes=4), ("n1", "n2", "n3", "n4"))
    stored = LabSpec(nodes=0, data_dir=str(tmp_path))
    assert len(complete_spec(stored, "three-regions").spec.zones.nodes) == 4
    with pytest.raises(UsageError, match="n4 is in no zone"):
        complete_spec(stored, script=script)
