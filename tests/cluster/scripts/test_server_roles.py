"""With servers, the role probes decide `expect leader` and the targets `leader` and `followers`."""

import pytest
from msgspec.structs import replace

from cluster.commands import parse
from cluster.commands.roster import resolve
from cluster.commands.script import parse_script_lines
from cluster.scripts.expectation import ExpectationCheck
from cluster.scripts.results import LineResult
from cluster.scripts.verdict import add_script_findings
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.telemetry.event_types.traffic import NodeTraffic, TrafficCounted
from cluster.telemetry.fold import fold_all
from cluster.telemetry.queries.roster import build_roster
from cluster.telemetry.verdict import decide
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
def test_leader_in_doubt_leaves_either_expectation_undecided(statement, guess):
    view = build_view("leader gone gone", guess, is_guessed=True)
    result = ExpectationCheck(parse(f"expect {statement} 1s"), build_roster(view), 3).conclude(view)
    assert (result.outcome, "set role.majority" in result.detail) == ("undecided", True)
    assert not holds("n2 leader", view)


@pytest.mark.parametrize(
    ("statement", "later", "outcome"),
    [
        ("leader within", "follower gone gone", "undecided"),
        ("no leader within", "leader follower follower", "undecided"),
        ("leader for", "leader follower follower", "undecided"),
        ("leader within", "leader follower follower", "met"),
        ("no leader within", "follower gone gone", "met"),
        ("leader for", "follower gone gone", "missed"),
        ("leader for", "written", "met"),
        ("no leader within", "written", "missed"),
    ],
)
def test_doubt_matters_unless_a_later_observation_decides(statement, later, outcome):
    view = build_view("leader gone gone", True, is_guessed=True)
    check = ExpectationCheck(parse(f"expect {statement} 1s"), build_roster(view), 3)
    assert check.evaluate(view, 4) is None
    if later == "written":
        view = fold_all(view, [TrafficCounted(500_000, (NodeTraffic("n1", role="leader", written_us=400_000),))])
    else:
        view = build_view(later, True, is_guessed=True)
    assert check.conclude(view).outcome == outcome


def test_one_undecided_repetition_makes_the_run_unknown():
    result = LineResult(parse_script_lines("at 1 expect leader within 1s")[0])
    result.add(CommandResult(CommandOutcome.MET))
    result.add(CommandResult(CommandOutcome.UNDECIDED, "set role.majority"))
    verdict = decide(add_script_findings([], [result]))
    assert (verdict.code, verdict.reason.partition(":")[0]) == (3, "undecided")
