"""`forget` and `rumor from` in simulated runs, with the gossip invariants checked."""

import pytest

from cluster.core.errors import UsageError
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.run import run
from cluster.sim.scripting.script_parsing import compile_script
from cluster.sim.setup import Setup
from cluster.telemetry.events import NodeState, RumourLearned
from tests.marks import slow_except

pytestmark = pytest.mark.exhaustive

MEMBERS = ("n1", "n2", "n3", "n4", "n5")
REMOVED = "at 0.5 crash n5\nat 0.6 remove n5\n"
# What happens to a peer while n5 is forgotten, at 2 s.
PEER_FAULTS = [
    "",
    "at 1.9 pause n4 for 1s",
    "at 1.9 isolate n4 for 1s",
    "at 1.9 crash n4 for 1s",
    # n4's messages about n5 reach a process that has never heard of n5.
    "at 1.5 latency n4 > rest 1500ms for 1s\nat 2.1 crash n3 for 100ms",
]


def scripted(text, **options):
    script = compile_script(text, "script", MEMBERS)
    return Setup(
        seed=3, fault_kinds=(), steps=1, uniform_environment=True, gossip_checks=True, script=script, **options
    )


def debug(text):
    return Debugger(scripted(text), lambda name, data: None)


def gossip_subjects(debugger, node):
    return [reason.claim.subject for reason in debugger.execute(f"show {node} gossip").reasons]


@pytest.mark.parametrize("fault", PEER_FAULTS)
def test_peers_do_not_bring_a_forgotten_node_back(fault):
    debugger = debug(f"{REMOVED}at 2 forget n5\n{fault}\nat 4 heal")
    assert debugger.run.outcome().violation is None
    debugger.execute("to 1.5s")
    assert gossip_subjects(debugger, "n4") == list(MEMBERS)
    debugger.execute("to 4.5s")
    for node in MEMBERS[:4]:
        assert sorted(gossip_subjects(debugger, node)) == list(MEMBERS[:4])
        assert "n5" not in "".join(debugger.execute(f"show {node} phi").text)
    assert debugger.run.trace.process_state("n5", debugger.run.steps_available) == "down"


@pytest.mark.parametrize(
    ("fault", "add_at"),
    [
        *((fault, 2.01) for fault in PEER_FAULTS),
        ("", 3.5),
        *(pytest.param(fault, 3.5, marks=pytest.mark.slow) for fault in PEER_FAULTS if fault),  # the fault has ended
    ],
)
def test_forgotten_name_can_be_added_again(fault, add_at):
    events = []
    script = f"{REMOVED}at 2 forget n5\n{fault}\nat {add_at} add n5\nat 5 expect n5 voter within 2s"
    assert run(scripted(script), events.append).violation is None
    last = {event.node: event for event in events if isinstance(event, NodeState)}
    for node in MEMBERS[:4]:
        assert [(peer.generation, peer.alive) for peer in last[node].peer_statuses if peer.node == "n5"] == [(2, True)]


@pytest.mark.parametrize(
    ("script", "command", "error"),
    [
        ("at 0 heal", "forget n5", "n5 is not down: run 'remove n5' and 'crash n5' first"),
        ("at 0.5 remove n5", "forget n5", "n5 is not down: run 'crash n5' first"),
        ("at 0.5 crash n5", "forget n5", "n5 is still in the Raft membership: run 'remove n5' first"),
        (f"{REMOVED}at 1 forget n5", "restart n5", "n5 was forgotten: run 'add n5'"),
        ("at 0.5 crash n5", "rumor from n5", "n5 is down and cannot start a rumor: run 'restart n5'"),
        ("at 0.5 pause n5", "rumor from n5", "n5 is paused and cannot start a rumor: run 'resume n5'"),
    ],
)
def test_rejection_says_what_to_do(script, command, error):
    debugger = debug(f"{script}\nat 3 heal")
    debugger.execute("to 2s")
    with pytest.raises(UsageError, match=error):
        debugger.execute(command)


@pytest.mark.parametrize("origin", slow_except(MEMBERS, ["n2", "n5"]))
def test_rumor_starts_at_the_chosen_node(origin):
    events = []
    run(scripted(f"at 0.1 rumor from {origin} tea"), events.append)
    assert {(event.origin, event.text) for event in events if isinstance(event, RumourLearned)} == {(origin, "tea")}


@pytest.mark.parametrize(("text", "hint"), [("n5", "'rumor from n5'"), ("hi from n2", "'rumor from n2 hi'")])
def test_text_that_names_a_node_is_spread_with_a_hint(text, hint):
    debugger = debug("at 1 heal")
    debugger.execute("to 0.5s")
    assert hint in debugger.execute(f"rumor {text}").text[0]
    debugger.execute("to 1s")
    assert debugger.execute("why rumor").reasons[0].claim.text == text
