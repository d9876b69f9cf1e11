"""Zones and the settings of single nodes in the debugger: its commands, `why`, `why slow` and `what if`."""

import json

import msgspec
import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import MS
from cluster.debugger.debugger import NotReached, ReadOnlyDebugger
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.repros.repro import decode_repro, replay
from tests.cluster.sim.test_zones import build_setup


def open_debugger(script, *commands, write=None, clients=0, **options):
    debugger = Debugger(replace(build_setup(script, **options), clients=clients, keep_going=True), write)
    for command in commands:
        debugger.execute(command)
    return debugger


def in_three_regions(script="", *commands, **options):
    """n1 leads from us, and the script's time 2 is before the run's time 5."""
    return open_debugger(f"at 0 transfer n1\n{script}\nat 14 heal", *commands, seed=4, **options)


def test_zone_commands_branch_answer_reads_and_are_saved():
    files = {}
    commands = ("to 3s", "put x 1", "continue 1s", "isolate eu", "put x 2 from us", "continue 1s")
    debugger = in_three_regions("", *commands, write=files.__setitem__)
    assert "stale: x = 2 was acknowledged" in debugger.execute("get x serializable at n3").text[1]
    assert debugger.execute("rtt us eu 80ms").no_effect == "the round trip between us and eu is already 80ms"
    debugger.execute("set election-timeout 3s at eu")
    assert "  set election-timeout 3s at n3,n4" in debugger.execute("step").text
    assert debugger.execute("set election-timeout 3s at eu").no_effect == "election-timeout is already 3s at eu"
    debugger.execute("save zones.json")
    assert replay(decode_repro(files["zones.json"], "zones.json"))[1]


# ---- why slow --------------------------------------------------------------------------------------------------------


def test_healthy_write_is_all_distance():
    answer = in_three_regions("", "to 8s").execute("why slow")
    assert answer.conclusion.startswith("The median write from ap takes 231 ms. Nothing is slow beyond distance")
    document = json.loads(msgspec.json.encode(answer))["slow"]
    assert sum(part["duration_us"] for part in document["parts"]) == document["total_us"]
    assert document["completed_by"] in ("n3", "n4")
    assert document["suggestions"][0]["command"] == "what if transfer ap"
    assert document["suggestions"][0]["predicted_us"]["ap"] == pytest.approx(151 * MS, abs=2 * MS)


def test_lost_zone_is_blamed_for_the_detour():
    debugger = in_three_regions("at 2 isolate eu for 8s", "to 7s")
    answer = debugger.execute("why slow from us").slow
    assert (answer.completed_by, answer.shares.faults, answer.shares.distance_us) == ("n5", (1,), 80 * MS)
    assert answer.shares.faults_us == pytest.approx(70 * MS, abs=2 * MS)
    with pytest.raises(NotReached, match=r"no write from eu .* try 'why no writes'"):
        debugger.execute("why slow from eu")
    assert debugger.execute("why no writes").conclusion == (
        "The cluster can commit writes, but a partition (fault #1) blocked the traffic between n1 and the clients "
        "in eu."
    )


def test_printed_parts_add_up_without_zones():
    debugger = open_debugger("at 1 disk followers slow 120ms for 2s\nat 4 heal", zones="")
    answer = debugger.execute("why slow")
    assert answer.faults == (1,)
    first = next(number for number, line in enumerate(answer.text) if line.startswith("CRITICAL PATH")) + 1
    *parts, total = (
        int(line.split(" ms")[0].split()[-1]) for line in answer.text[first : answer.text.index("", first)]
    )
    assert sum(parts) == total >= 120


def test_why_slow_says_what_it_needs():
    debugger = open_debugger("at 1 heal", zones="")
    with pytest.raises(UsageError, match="this lab has no zones"):
        debugger.execute("why slow from eu")
    with pytest.raises(UsageError, match="--what-if"):
        ReadOnlyDebugger(debugger.run, None).execute("why slow")


# ---- why -------------------------------------------------------------------------------------------------------------


def test_short_timeout_without_pre_vote_is_named_as_the_cause_of_an_election():
    script = "at 0 transfer n1\nat 1 set pre_vote off at n5\nat 1.1 set election-timeout 20ms at n5\nat 3 workload off"
    answer = open_debugger(script, "to 1.2s", "to role candidate", zones="").execute("why")
    assert "n5's election timeout is that short because of 'set election-timeout 20ms at n5'" in answer.conclusion
    assert "n5 skips the pre-vote because of 'set pre_vote off at n5'" in answer.conclusion
    assert any(line.endswith("  set pre_vote off at n5") for line in answer.text[1:])


def test_own_threshold_is_named_as_the_cause_of_a_suspicion():
    debugger = open_debugger("at 1 set threshold 0.1 at n2\nat 1 set acceptable-pause 1ms at n2\nat 4 heal", zones="")
    conclusion = debugger.execute("why suspected by n2").conclusion
    assert "n2's limit is set by 'set threshold 0.1 at n2' and 'set acceptable-pause 1ms at n2'" in conclusion


def test_broken_lease_is_blamed_on_the_setting():
    script = "at 0 transfer n1\nat 0.5 set election-timeout 2s at n1\nat 1 isolate n1 for 2s"
    debuggers = (open_debugger(script, "to end", zones="", seed=seed, clients=8) for seed in range(20))
    debugger = next(each for each in debuggers if each.run.violation)
    conclusion = debugger.execute("why violation").conclusion
    assert "n1 answered a read from its lease" in conclusion
    assert conclusion.endswith("can vote sooner because of 'set election-timeout 2s at n1'.")


def test_wasted_terms_are_blamed_on_a_timeout_that_is_short_for_the_distance():
    script = "at 0 transfer n1\nat 1 set election-timeout 250ms at eu,ap\nat 2 crash us for 9s"
    answers = (open_debugger(script, "to end", seed=seed).execute("why role leader") for seed in range(10))
    expected = "a timeout of 250 ms is short for the round trip of 220 ms to a majority, after 'set election-timeout"
    assert any(expected in answer.conclusion for answer in answers)


def test_clients_that_are_all_cut_off_are_not_taken_for_idle():
    debugger = in_three_regions("at 1 clients in eu\nat 2 isolate eu for 8s", "to 8s")
    conclusion = debugger.execute("why no writes").conclusion
    assert conclusion.endswith("between n1 and the clients in eu. The cluster itself could commit.")


# ---- what if ---------------------------------------------------------------------------------------------------------


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("change", "expected_ms"),
    [
        ("transfer eu", (161, 81, 301)),
        ("rtt us eu 200ms", (151, 351, 301)),
        ("isolate eu", (151, None, 301)),
        ("clients in eu", (161,)),
    ],
)
def test_forecast_has_each_zone_s_median_in_a_healthy_run(change, expected_ms):
    answer = in_three_regions("", "to 4s").execute(f"what if {change}").what_if
    assert [round(zone.original[0] / MS) for zone in answer.zones] == pytest.approx([81, 161, 231], abs=2)
    medians_us = [zone.changed[0] for zone in answer.zones if zone.changed]
    assert [median_us and median_us / MS for median_us in medians_us] == pytest.approx(expected_ms, abs=2)
    assert ("clients in eu get no service" in answer.sentence) == (None in expected_ms)


def test_menu_offers_the_zones_and_a_useless_forecast_is_rejected():
    debugger = in_three_regions("", "to 4s")
    commands = {line.strip().split("  ")[0] for line in debugger.execute("what if").text}
    assert {"what if transfer eu", "what if crash us", "what if isolate us", "what if rtt us eu 160ms"} <= commands
    with pytest.raises(UsageError, match="n1 is already the leader"):
        debugger.execute("what if transfer us")
