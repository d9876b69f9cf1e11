"""Holding, editing and stepping single messages, and the grammar of these commands."""

import json

import pytest

from cluster.commands.dialect import USER_NODE_LAB
from cluster.commands.grammar import parse
from cluster.commands.verbs import user_nodes
from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND
from cluster.user_systems.protocol.control import BreakpointHit
from tests.cluster.user_systems.maelstrom.harness import Harness
from tests.cluster.user_systems.router.tiny_node import Node


def types(lab, node="n1"):
    return [body["type"] for body in lab.bodies(node)]


@pytest.fixture
def holding():
    """A lab in which a vote from n0 to n1 is held, with a heartbeat behind it."""
    lab = Harness()
    lab.command("hold vote to n1 times 1")
    lab.write("n0", "n1", {"type": "vote", "term": 1})
    lab.write("n0", "n1", {"type": "heartbeat"})
    assert not lab.received["n1"]
    return lab


def test_hold_blocks_only_its_link_and_ends_after_its_count(holding):
    holding.write("n2", "n1", {"type": "vote"})
    assert types(holding) == ["vote"]


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("deliver", ["vote", "heartbeat"]),
        ("deliver all", ["vote", "heartbeat"]),
        ("hold off", ["vote", "heartbeat"]),
        ("finish", ["vote", "heartbeat"]),
        ("drop", ["heartbeat"]),
        ("dup", ["vote"]),
        ("delay 500ms", ["heartbeat", "vote"]),
    ],
)
def test_command_releases_held_messages(holding, command, expected):
    assert holding.command(command).is_ok
    holding.run(SECOND)
    assert [kind for kind in types(holding) if kind != "read"] == expected
    assert holding.engine.network.inboxes["n1"].queued == (2 if command == "dup" else 0)


def test_message_can_overtake_a_held_one(holding):
    holding.command(f"deliver m{max(holding.engine.network.held)}")
    assert types(holding) == ["heartbeat"]


def test_edit_changes_one_field_and_marks_the_record(holding):
    holding.command('edit term={"a": "b|c"}')
    holding.command("deliver")
    assert holding.bodies("n1")[0] == {"type": "vote", "term": {"a": "b|c"}}
    assert [record.type for record in holding.records().values() if record.is_manual] == ["vote"]
    (edited,) = (record for record in holding.records().values() if record.alteration)
    assert (edited.alteration.path, edited.alteration.after) == ("term", '{"a": "b|c"}')
    assert "b|c" in edited.body
    assert holding.engine.network.inboxes["n1"].queued_bytes == 0


def test_held_message_cannot_cross_a_later_partition(holding):
    holding.set_faults(("n0", "n1"), cut=True)
    holding.command("deliver all")
    assert not holding.received["n1"]


@pytest.mark.parametrize("command", ["deliver", "drop m999", "dup", "edit x=1", "step", "deliver all"])
def test_command_without_a_message_is_rejected(command):
    assert not Harness().command(command).is_ok


def test_breakpoint_stops_the_network_and_step_delivers_one_message():
    lab = Harness()
    lab.command("break on vote from n0")
    lab.write("n0", "n1", {"type": "vote"})
    lab.write("n1", "n2", {"type": "first"})
    lab.write("n1", "n2", {"type": "second"})
    lab.run(100 * MS)
    assert len(lab.of_type(BreakpointHit)) == 1
    assert not lab.received["n1"] + lab.received["n2"]
    assert [lab.command("step").value for _ in range(2)] == ["n1", "n2"]
    assert (types(lab), types(lab, "n2")) == (["vote"], ["first"])
    lab.engine.set_frozen(False)
    lab.settle()
    assert types(lab, "n2") == ["first", "second"]


def test_resume_delivers_the_message_at_the_breakpoint():
    lab = Harness()
    lab.command("break on vote")
    lab.write("n0", "n1", {"type": "vote"})
    lab.engine.set_frozen(False)
    lab.settle()
    assert types(lab) == ["vote"]


def test_response_to_send_is_not_a_violation():
    lab = Harness()
    lab.command('send n1 {"type": "init"}')
    assert types(lab) == ["init"]
    assert not lab.problems


@pytest.mark.parametrize(
    "verb", [*user_nodes.USER_NODE_VERBS, user_nodes.DUPLICATE_MESSAGE_VERB], ids=lambda verb: verb.verb
)
def test_example_round_trips(verb):
    command = parse(verb.example, USER_NODE_LAB)
    assert command.canonical() == verb.example
    assert parse(f"every 1s {verb.example}", USER_NODE_LAB).command == command


@pytest.mark.parametrize(
    "text", ["skew n1 1s", "pace 0.5", "reset", "hold", "hold x times 0", "drop 7", "edit m1 a=b", "send n1 [1]"]
)
def test_invalid_or_built_in_command_is_rejected(text):
    with pytest.raises(UsageError):
        parse(text, USER_NODE_LAB)


@pytest.mark.parametrize("text", ["crash n0", "crash n0-n2", "hold vote", "finish"])
def test_built_in_lab_rejects_the_own_dialect(text):
    parse(text, USER_NODE_LAB)
    with pytest.raises(UsageError):
        parse(text)


@pytest.mark.parametrize(
    ("rule", "held"),
    [
        ("hold * from c2", {("c2", "n1")}),
        ("hold * to C1,c3", {("n0", "c1"), ("n2", "c3")}),
        ("hold * from clients to n0", {("c1", "n0")}),
        ("break on * from n0,c2 to n1", {("c2", "n1")}),
    ],
)
def test_rule_names_clients(rule, held):
    lab = Harness(lambda: Node(is_local=True).receive)
    assert lab.command(rule).is_ok
    lab.engine.set_rate(100)
    lab.run(500 * MS)
    assert {(message.sender, message.dest) for message in lab.engine.network.held.values()} == held


def test_held_client_does_not_block_the_other_clients_of_its_node():
    lab = Harness(lambda: Node().receive, nodes=1, clients=3)
    lab.command("hold * from c1,c2")
    lab.engine.set_rate(100)
    lab.run(500 * MS)
    first, second = lab.engine.network.held.values()
    assert {line.process for line in lab.history if line.kind == "ok"} == {3}
    assert lab.command(f"deliver m{first.id}").is_ok
    assert second.id in lab.engine.network.held


def test_only_rules_accept_a_client_as_a_target():
    with pytest.raises(UsageError, match="c2"):
        parse("crash c2", USER_NODE_LAB)


def report(lab, node, **fields):
    lab.engine.states.receive_line(node, f"faultline-state {json.dumps(fields)}")
    lab.settle()
    return lab.engine.network.is_frozen


@pytest.mark.parametrize(
    ("condition", "other", "matching"),
    [
        ("role leader", {"role": "candidate"}, {"role": "leader"}),
        ("leader", {"role": "candidate"}, {"role": "leader"}),
        ("term 4 of n1", {"term": 3}, {"term": 4}),
        ("total>=7 times 1", {"total": 6}, {"total": 7.5}),
        ("commit 2", {"commit": 1}, {"commit": 3}),
        ("vote", {"term": 2}, {"voted_for": "n0"}),
        ("truncate", {"log": [1, 1, 1, 1]}, {"log": [1, 1, 1]}),
    ],
)
def test_breakpoint_on_state_freezes_the_lab_once_its_condition_becomes_true(condition, other, matching):
    lab = Harness()
    report(lab, "n1", role="follower", term=1, voted_for=None, commit=0, total=0, log=[1, 1, 1])
    command = parse(f"break on {condition}", USER_NODE_LAB)
    assert parse(command.canonical(), USER_NODE_LAB) == command
    assert lab.command(command.canonical()).is_ok
    assert not report(lab, "n1", **other)
    assert report(lab, "n1", **matching)
    assert BreakpointHit() in lab.reports
    lab.engine.set_frozen(False)
    assert not report(lab, "n1", unrelated=1)


def test_breakpoint_on_state_ignores_other_nodes_and_yields_to_a_message_type():
    lab = Harness()
    report(lab, "n0", term=1, voted_for=None)
    lab.write("n0", "n1", {"type": "vote"})
    assert lab.command("break on term 2 of n1").is_ok
    assert lab.command("break on vote").is_ok
    assert not report(lab, "n0", term=2, voted_for="n1")


def test_breakpoint_on_an_unknown_field_lists_the_known_ones():
    lab = Harness()
    report(lab, "n0", total=1)
    response = lab.command("break on totl > 3")
    assert not response.is_ok
    assert "term, total, voted_for" in response.text
