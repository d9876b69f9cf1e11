"""Zones, placed clients and the settings of single nodes, in the simulator."""

import pytest
from msgspec.structs import replace

from cluster.check.service_reporter import ServiceReporter
from cluster.commands.zone_options import PRESETS
from cluster.core.types import MS, SECOND
from cluster.sim.repros.repro import build_repro, decode_repro, encode_repro, replay
from cluster.sim.run import run
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.sweep.options import build_template
from cluster.sim.workload.clients import find_client_number
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.history.history_line import HistoryLine


def build_setup(script=None, zones="three-regions", seed=0, bugs=(), tuning=(), nodes=None):
    template = build_template(
        nodes=nodes,
        steps=None,
        faults=None,
        bugs=bugs,
        calm=script is not None,
        tuning=tuning,
        gossip_checks=False,
        script=script and ("script", script),
        zones=zones,
    )
    return replace(template.setup, seed=seed)


def run_lines(script, **options):
    """Run a script that must violate nothing, and return the result of each line."""
    outcome = run(build_setup(script, **options))
    assert outcome.violation is None
    return [(result.outcome, result.detail) for line in outcome.lines for result in line.first_results.values()]


def measure_service(script, since_s, until_s):
    """Run the clients of a live lab from `since_s`, and return what they experience."""
    reporter = ServiceReporter(find_client_number)

    def listen(record):
        if not isinstance(record, HistoryLine):
            reporter.zones.handle_event(record)
        elif find_client_number(record.process) > 1:
            reporter.feed(record)

    simulation = SteppedRun(replace(build_setup(f"{script}\nat 60 heal"), clients=1), listen)
    while simulation.world.now < since_s * SECOND:
        simulation.advance(1)
    simulation.add_overrides([f"before {simulation.world.steps + 1} lab clients"])
    while simulation.world.now < until_s * SECOND:
        simulation.advance(1)
    return reporter.build_report(simulation.world.now)


@pytest.mark.parametrize(
    ("leader", "down", "theory_ms"),
    [
        ("us", "", (80, 160, 230)),
        ("eu", "", (160, 80, 300)),
        ("ap", "", (300, 370, 150)),
        ("us", "ap", (80, 160, 230)),
        ("us", "eu", (150, 230, 300)),
        ("eu", "us", (300, 220, 440)),
    ],
)
def test_write_latency_is_the_trip_to_the_leader_plus_the_commit(leader, down, theory_ms):
    script = f"at 0 transfer {leader}\n" + (f"at 2 crash {down}" if down else "")
    report = measure_service(script, since_s=6, until_s=20)
    assert [zone.zone for zone in report.zones] == ["us", "eu", "ap"]
    assert [zone.write_us / MS for zone in report.zones] == pytest.approx(theory_ms, abs=3)


@pytest.mark.parametrize("leader", ["us", "eu", "ap"])
@pytest.mark.parametrize("clients", ["us,eu,ap", "ap"])
def test_distance_is_neither_an_outage_nor_slow(leader, clients):
    report = measure_service(f"clients in {clients}\nat 0 transfer {leader}", since_s=5, until_s=15)
    assert (report.outage_count, report.slow_us) == (0, 0)


def test_slow_disks_and_a_paused_leader_are_still_noticed():
    report = measure_service("at 0 transfer us\nat 5 disk all slow 150ms for 3s", since_s=5, until_s=15)
    assert report.slow_us > 2 * SECOND
    assert report.outage_count == 0
    report = measure_service("at 0 transfer us\nat 5 pause leader 700ms", since_s=5, until_s=15)
    assert report.outage_count == 1


def test_isolated_zone_loses_its_clients_while_the_others_write():
    report = measure_service("at 0 transfer us\nat 4 isolate eu", since_s=5, until_s=15)
    is_unserved = {zone.zone: zone.unserved_us > 5 * SECOND for zone in report.zones}
    assert is_unserved == {"us": False, "eu": True, "ap": False}


def test_round_trip_changes_at_once_and_survives_heal_but_not_undo():
    script = "at 0 transfer us\nat 1 rtt eu us 120ms\nat 2 heal\n"
    assert measure_service(script, 5, 12).zones[0].write_us / MS == pytest.approx(120, abs=3)
    assert measure_service(script + "at 3 undo", 5, 12).zones[0].write_us / MS == pytest.approx(80, abs=3)


def test_read_at_a_node_says_when_it_is_stale():
    script = """
        at 0 transfer n1
        at 1 put x 1
        at 2 isolate eu for 3s
        at 3 put x 2 from us
        at 4 get x serializable at n3
        at 4 get x serializable at n2
        at 4 get x at n2
        at 4 get x serializable at n3 from us
    """
    stale, fresh, rejected, unreachable = run_lines(script)[4:]
    assert stale[1].startswith("x = 1 (n3, revision ")
    # The write commits through ap, in 150 ms.
    assert stale[1].endswith("stale: x = 2 was acknowledged 849 ms earlier")
    assert fresh[1].startswith("x = 2 (n2")
    assert "stale" not in fresh[1]
    assert rejected == (
        CommandOutcome.FAILED,
        "n2 rejected the read, because n1 leads: add 'serializable' to read n2's own copy",
    )
    assert unreachable == (CommandOutcome.FAILED, "n3 did not serve the read: timed out")


@pytest.mark.parametrize("seed", range(5))
def test_nodes_with_a_long_timeout_lose_the_election_even_after_a_restart(seed):
    script = """
        at 0 transfer n1
        at 1 set election-timeout 10s at n2,n3,n4
        at 2 crash n2,n3 for 100ms
        at 4 crash n1
        at 4 expect n5 leader within 15s
    """
    assert run_lines(script, zones="", seed=seed)[-1][0] is CommandOutcome.MET


@pytest.mark.parametrize(
    "script",
    [
        "at 0 set pre_vote off at n5\nat 1 isolate n5 for 2s",
        "at 0 set mtu_bytes 512 at n2\nat 1 undo",
        "at 0 set check_quorum off at leader\nat 1 isolate leader for 3s",
        "at 0 set election-timeout 2s at leader\nat 1 isolate leader for 6s",
        "at 0 set election-timeout 2s\nat 0 crash all for 1s\nat 8 isolate leader for 6s",
    ],
)
def test_valid_setting_fails_no_check(script):
    assert {outcome for outcome, _ in run_lines(script, zones="")} == {CommandOutcome.DONE}


def test_setting_of_one_node_does_not_excuse_another():
    script = "at 0 set check_quorum off at followers\nat 1 isolate leader for 3s"
    outcome = run(build_setup(script, zones="", bugs=["check_quorum"]))
    assert outcome.violation.check_name == "leaders are heard"


def test_short_timeout_is_warned_of_once():
    first, second = run_lines("at 0 set election-timeout 300ms at eu\nat 1 set election-timeout 400ms at ap")
    assert first[1] == (
        "election-timeout 300ms at eu (was 1s); elections may need several terms, "
        "because a timeout of 300ms is less than ten times the fastest commit (80ms)"
    )
    assert second[1] == "election-timeout 400ms at n5 (was 1s)"


@pytest.mark.parametrize("preset", PRESETS)
def test_preset_passes_under_random_faults(preset):
    for seed in range(3):
        outcome = run(build_setup(zones=preset, seed=seed))
        assert outcome.violation is None
        assert outcome.exercised.acked


def test_bug_is_caught_in_three_regions_and_its_repro_replays():
    outcomes = (run(build_setup(seed=seed, bugs=["serve_reads_locally"])) for seed in range(100))
    failure = next(outcome for outcome in outcomes if outcome.violation)
    repro = decode_repro(encode_repro(build_repro(failure)), "repro.json")
    assert repro.setup.zones.names == ("us", "eu", "ap")
    assert replay(repro)[1]


def test_moving_the_clients_is_not_slow():
    report = measure_service("clients in ap\nat 0 transfer eu\nat 8 clients in eu", since_s=5, until_s=12)
    assert (report.outage_count, report.slow_us) == (0, 0)


def test_shared_removes_a_nodes_own_setting():
    script = ["at 0.1 set election-timeout 3s at eu", *["at 0.2 set election-timeout shared at n3"] * 2]
    assert [detail for _, detail in run_lines("\n".join(script))[1:]] == [
        "election-timeout shared at n3 (was 3s)",
        "election-timeout shared at n3 (was 1s)",
    ]


def test_large_cluster_with_zones_gossips_as_slowly_as_a_live_one():
    """At the full rate, some nodes would suspect others before they had learned the gaps between heartbeats."""
    setup = build_setup("at 1 expect n1 not suspected for 1s", nodes=50)
    assert SteppedRun(setup).world.policy.gossip.interval_us == 250 * MS
