"""A re-enactment has the live run's leaders, or says where it differs."""

import json

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.reenactment.search import reenact
from cluster.sim.repros.repro import decode_repro, replay
from cluster.telemetry import events as e
from cluster.telemetry.event_types.traffic import KIND_USER_NODES
from tests.cluster.sim.reenactment.live_runs import is_election, list_events, list_faults, list_leaders, play

pytestmark = pytest.mark.exhaustive

TWO_PAUSES = "at 2 pause leader 1s; at 5 pause leader 1s"


def delay_from(events, since_us, delay_us):
    return [replace(each, at_us=each.at_us + delay_us) if each.at_us >= since_us else each for each in events]


@pytest.mark.parametrize(
    ("script", "bugs"),
    [
        ("at 1 pause leader 1s; at 3 crash leader; at 4 heal; at 5 isolate leader for 1s", ()),
        ("at 1 isolate follower for 3s; at 6 crash leader for 1s", ("pre_vote",)),
        pytest.param("at 1 partition leader,followers.1 | rest for 4s", ("pre_vote",), marks=pytest.mark.slow),
        pytest.param(
            "at 1 loss all 30% for 4s; at 2 crash leader for 1s; at 6 crash all for 500ms", (), marks=pytest.mark.slow
        ),
    ],
)
def test_terms_and_leaders_are_those_of_the_live_run(script, bugs):
    live = play(script, nodes=5, bugs=bugs)
    setup = reenact(live)
    assert len(list_leaders(live)) >= 3
    assert list_leaders(list_events(setup)) == list_leaders(live)
    assert setup.reenactment.is_faithful


def test_planted_winner_is_reported_as_the_first_difference():
    live = play("at 1 pause leader 1s")
    first, second = filter(is_election, live)
    planted = [replace(each, node=first.node) if each is second else each for each in live]  # it was paused
    plan = reenact(planted).reenactment
    assert not plan.is_faithful
    assert plan.fidelity[:2] == (
        f"This simulation differs from the live run from {second.at_us / SECOND:.1f} s on.",
        f"Live, {first.node} won term 2. Here, {second.node} wins term 2.",
    )


def test_election_that_only_the_simulation_has_is_a_difference():
    live = play("at 1 pause leader 1s")
    plan = reenact([each for each in live if not (is_election(each) and each.term == 2)]).reenactment
    assert not plan.is_faithful
    assert plan.fidelity[1].startswith("Live, nobody was elected then.")


def test_election_after_a_stalled_machine_is_a_difference_that_names_the_stall():
    live = play(TWO_PAUSES)
    stall = list_faults(live)[1]
    plan = reenact([each for each in live if each is not stall]).reenactment
    assert plan.fidelity[1].endswith("won term 3. Here, nobody is elected then.")
    assert f"the machine stalled {stall.targets[0]} for 1.0 s" in plan.fidelity[2]


def test_stall_before_the_fault_is_avoided_by_a_later_start():
    live = play(TWO_PAUSES)
    stall = list_faults(live)[0]
    setup = reenact([each for each in live if each is not stall])
    assert list_leaders(list_events(setup)) == list_leaders(live)[1:]


def test_live_violation_that_does_not_recur_is_named():
    violation = e.CheckStatusChanged(3 * SECOND, "linearizable", "violated", "a stale read", 1)
    plan = reenact([*play(TWO_PAUSES), violation]).reenactment
    assert any("The live run violated" in each and "does not recur" in each for each in plan.fidelity)


def test_long_run_starts_late_with_its_term_tuning_members_and_older_fault():
    script = "at 1 pause leader 1s; at 2 tune threshold 3; at 3 remove n5; at 4 crash n5; at 7 pause leader 1s"
    live = delay_from(play(script, nodes=5), 6 * SECOND, 300 * SECOND)
    setup = reenact(live)
    simulated = list_events(setup)
    assert 304 * SECOND < setup.reenactment.start_us < 307 * SECOND
    assert list_leaders(simulated) == list_leaders(live)[-2:]
    assert (simulated[0].threshold, simulated[0].voters) == (3, ("n1", "n2", "n3", "n4"))
    assert [(each.id, each.kind) for each in list_faults(simulated)] == [(2, "crash"), (3, "pause")]
    assert "Older faults (#2) begin again there, without their earlier effects." in setup.reenactment.fidelity


def test_freeze_takes_no_time_and_the_chosen_fault_keeps_the_dashboard_time():
    frozen_us = list_faults(play(TWO_PAUSES))[0].at_us + 50 * MS
    live = delay_from(play(TWO_PAUSES), frozen_us, 60 * SECOND)
    live += [e.FreezeChanged(frozen_us, True), e.FreezeChanged(frozen_us + 60 * SECOND, False)]
    first, second = list_faults(list_events(reenact(live)))
    assert first.text.endswith("for 1s")
    assert second.at_us == list_faults(live)[1].at_us == first.at_us + 3 * SECOND


def test_debugger_opens_at_the_chosen_fault():
    debugger = Debugger(reenact(play(TWO_PAUSES), fault_id=1), None)
    assert debugger.execute("why").text[0].startswith("Fault #1 began: pause")


def test_branch_leaves_the_winner_to_chance_and_pauses_its_own_leader():
    live = play(TWO_PAUSES)
    typed = [replace(each, requested_text="pause leader 1s") if type(each) is e.FaultBegan else each for each in live]
    branch = replace(reenact(typed), overrides=("before 200 rumor hello",))
    winners = set()
    for seed in range(6):
        events = list_events(replace(branch, seed=seed))
        _, winner = list_leaders(events)[1]
        assert list_faults(events)[1].targets == (winner,)
        winners.add(winner)
    assert len(winners) == 2


def test_saved_branch_replays_exactly():
    files = {}
    debugger = Debugger(reenact(play(TWO_PAUSES)), files.__setitem__)
    for command in ("to VoteResponse", "drop", "save b.json"):
        debugger.execute(command)
    outcome, is_same = replay(decode_repro(files["b.json"], "b.json"))
    assert is_same
    assert outcome.trace_hash == debugger.run.outcome().trace_hash

    edited = json.loads(files["b.json"])
    edited["setup"]["script"].append("at 9 crash n1")
    with pytest.raises(UsageError, match="lines cannot be added"):
        decode_repro(json.dumps(edited).encode(), "b.json")


@pytest.mark.parametrize(
    ("changes", "fault_id", "reason"),
    [
        ({"kind": KIND_USER_NODES}, 0, "only for the built-in cluster"),
        ({"nodes": tuple(f"n{number}" for number in range(1, 51))}, 0, "up to 20 nodes"),
        ({}, 7, "the latest is #2"),
    ],
)
def test_refusal_names_its_reason(changes, fault_id, reason):
    lab, *events = play(TWO_PAUSES)
    with pytest.raises(UsageError, match=reason):
        reenact([replace(lab, **changes), *events], fault_id=fault_id)


def count_attempts(live):
    progress = []
    plan = reenact(live, on_progress=progress.append).reenactment
    return sum("attempt" in text for text in progress), plan.is_faithful


def test_search_gives_up_on_a_repeated_difference_only_if_attempts_are_slow():
    def plant_winner(live):
        first, second = filter(is_election, live)
        return [replace(each, node=first.node) if each is second else each for each in live]  # it was paused

    assert count_attempts(plant_winner(play("at 8 pause leader 1s", nodes=5))) == (3, False)
    assert count_attempts(plant_winner(play("at 1 pause leader 1s"))) == (8, False)
