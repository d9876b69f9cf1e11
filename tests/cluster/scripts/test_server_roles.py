"""With servers, the role probes decide `expect leader` and the targets `leader` and `followers`."""

import pytest
from msgspec.structs import replace

from cluster.commands import parse
from cluster.commands.roster import resolve
from cluster.scripts.expectation import ExpectationCheck
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.telemetry.event_types.traffic import NodeTraffic, TrafficCounted
from cluster.telemetry.fold import fold_all
from cluster.telemetry.queries.roster import build_roster
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.sample_events import opened, process


def build_view(states, needs_majority=False, is_guessed=False):
    """Build a view from one `STATE[:SHARD]` per server. A server that is down or stale last reported that it leads."""
    words = {f"n{number}": word.partition(":") for number, word in enumerate(states.split(), 1)}
    servers = tuple(
        ServerInfo(node, node, "db", has_role=True, needs_majority=needs_majority, is_majority_guessed=is_guessed)
        for node in words
    )
    roles = {"down": "leader", "stale": "leader", "gone": "", "unprobed": ""}
    events = [replace(opened(nodes=tuple(words)), servers=servers)]
    probes = []
    for node, (state, _, shard) in words.items():
        events.append(process(node, "down" if state in ("down", "gone") else "up", 1))
        probes.append(NodeTraffic(node, role=roles.get(state, state), shard=shard))
    stale = {node: 0 for node, (state, _, _) in words.items() if state == "stale"}
    return fold_all(EMPTY, [*events, TrafficCounted(2, tuple(probes), stale_leaders=stale)])


def holds(statement, view):
    return ExpectationCheck(parse(f"expect {statement} for 1s"), build_roster(view), 3).conclude(view).outcome == "met"


@pytest.mark.parametrize(
    ("states", "needs_majority", "has_leader"),
    [
        ("leader gone", False, True),
        ("leader gone", True, False),
        ("leader follower gone", True, True),
        ("down follower", False, False),
        ("stale gone", False, False),
        ("unresponsive follower", False, False),
        ("gone:a leader:b follower follower", False, False),
        ("gone:a leader:b leader:a gone", False, True),
    ],
)
def test_every_shard_needs_a_leader(states, needs_majority, has_leader):
    view = build_view(states, needs_majority)
    assert (holds("leader", view), holds("no leader", view)) == (has_leader, not has_leader)


@pytest.mark.parametrize(
    ("states", "are_up"), [("leader follower gone", False), ("gone:a leader:b follower", True), ("leader gone", False)]
)
def test_expectation_counts_a_follower_that_is_down(states, are_up):
    assert holds("followers up", build_view(states)) is are_up


def test_roles_apply_to_each_shard():
    view = build_view("down:a leader:b leader:c stale:c follower follower:b unresponsive:d unprobed")
    assert resolve(("followers",), build_roster(view)) == ("n5", "n6")
    assert resolve(("leader",), build_roster(view)) == ("n2",)
    assert [node for node in view.nodes if holds(f"{node} leader", view)] == ["n2", "n3"]


@pytest.mark.parametrize(
    ("statement", "states", "needs_majority", "suggested"),
    [
        ("no leader", "leader gone gone", False, "true"),
        ("n1 leader", "leader gone gone", True, "false"),
        ("leader", "leader gone gone", False, ""),
        ("n2 leader", "leader gone gone", True, ""),
        ("no leader", "leader follower gone", False, ""),
        ("leader", "down gone gone", True, ""),
    ],
)
def test_miss_names_the_majority_setting_only_if_that_decided_it(statement, states, needs_majority, suggested):
    view = build_view(states, needs_majority)
    check = ExpectationCheck(parse(f"expect {statement} for 1s"), build_roster(view), 3)
    assert check.describe_state(view, 4).partition("role.majority = ")[2] == suggested


@pytest.mark.parametrize("guess", [False, True])
@pytest.mark.parametrize("statement", ["leader within", "no leader within", "n1 leader for", "no leader for"])
def test_leader_in_doubt_meets_either_expectation_with_a_note(statement, guess):
    view = build_view("leader gone gone", guess, is_guessed=True)
    result = ExpectationCheck(parse(f"expect {statement} 1s"), build_roster(view), 3).conclude(view)
    assert (result.outcome, "set role.majority" in result.detail) == ("met", True)
    assert not holds("n2 leader", view)


@pytest.mark.parametrize(
    ("statement", "later", "outcome"),
    [("leader", "follower gone gone", "missed"), ("no leader", "leader follower follower", "met")],
)
def test_brief_doubt_is_resolved_by_the_guess(statement, later, outcome):
    view = build_view("leader gone gone", True, is_guessed=True)
    check = ExpectationCheck(parse(f"expect {statement} within 1s"), build_roster(view), 3)
    check.evaluate(view, 4)
    assert check.conclude(build_view(later, True, is_guessed=True)).outcome == outcome
