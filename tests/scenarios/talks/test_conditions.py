"""A talk's values and conditions, on simulated runs whose real events are known."""

import pytest

from scenarios.talks.conditions import Condition
from scenarios.talks.values import Observation, fill
from tests.cluster.debugger.runs import PARTITIONED, election_wins
from tests.tui.modes.picture.test_frames import STORMY, observe

pytestmark = pytest.mark.exhaustive


def second_election():
    run, truth = observe(PARTITIONED)
    won = election_wins(run.trace)[1]
    return run._replace(first_step=truth.fault_starts[0][0], last_step=won.step), truth, won.node


def test_values_are_those_of_the_run():
    footage, truth, winner = second_election()
    turns = [turn for node in footage.nodes for turn in truth.turns_until(node, footage.last_step)]
    first = min((turn.step, turn.node) for turn in turns if turn.timer_expired and turn.step > footage.first_step)
    voters = sorted({turn.node for turn in turns if (turn.after.term, turn.after.vote) == (2, winner)})
    lost = sum(footage.first_step < (real.lost_step or 0) <= footage.last_step for real in truth.messages.values())
    elapsed_ms = round((truth.times[footage.last_step] - 1_000_000) / 1_000)
    text = fill("{Leader} { term } {first} {lost} {elapsed}: {voters}", {"": Observation(footage, "n1")})
    assert text == f"{winner} 2 {first[1]} {lost} {elapsed_ms} ms: {voters[0]}, {voters[1]} and {voters[2]}"


@pytest.mark.parametrize(
    ("true", "false", "miss"),
    [
        ("{votes}=3", "{votes} > 3", "'{votes} > 3' does not hold (votes: 3)"),
        ("{first} != none", "{silence} != nobody", "'{silence} != nobody' does not hold (silence: none)"),
        ("{check} = None", "{votes} = none", "'{votes} = none' does not hold (votes: 3)"),
        ("RequestVote lost", "no RequestVote lost", "'RequestVote lost' occurred"),
        ("No  truncate", "truncate", "'truncate' did not occur"),  # it occurs after the election
        ("{elapsed} < 1 s", "{silence} < 1s", "'{silence} < 1s' does not hold (silence: none)"),
    ],
)
def test_false_claim_is_caught(true, false, miss):
    footage, _, _ = second_election()
    assert Condition(true, {}).holds(footage, "n1")
    assert not Condition(false, {}).holds(footage, "n1")
    assert Condition(false, {}).describe_miss(footage, "n1") == miss


@pytest.mark.parametrize("operator", [">=", "="])
def test_step_stops_where_the_comparison_becomes_true(operator):
    run, truth = observe(STORMY)
    learned = sorted(next(turn.step for turn in turns if turn.gossip.has_rumour("x")) for turns in truth.turns.values())
    footage = run._replace(last_step=learned[-1] + 50)
    stops = [Condition(f"{{reached}} {operator} {n}", {}).find_stop(footage, "n1") for n in range(1, 7)]
    assert stops == [*learned, None]


def test_comparison_that_held_from_the_start_is_a_stop_only_if_it_still_holds():
    footage, _, _ = second_election()
    assert Condition("{term} = 1", {}).find_stop(footage, "n1") is None
    assert Condition("{term} >= 1", {}).find_stop(footage, "n1") == footage.first_step
