"""A `why` answer does not present something that merely happened as the cause."""

import pytest

from cluster.debugger.blockers import Blocker, describe_blockers
from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.gossip.claims import GossipLost
from cluster.sim.branches.branch import Branch
from cluster.sim.setup import Setup
from tests.cluster.debugger.runs import election_wins


def debug(*schedule, until, **options):
    setup = Setup(seed=1, uniform_environment=True, fault_kinds=(), schedule=schedule, **options)
    debugger = ReadOnlyDebugger(Branch("a", setup), None)
    debugger.execute(f"to {until}")
    return debugger


@pytest.mark.parametrize(
    ("faults", "ahead", "defeat"),
    [
        pytest.param(
            ("at 0.5 cut n3 | n2", "at 0.51 crash n3"),
            ["n1", "n4", "n5"],
            "n2 lost because its log was behind that of n1, n4 and n5.",
            id="behind all voters",
        ),
        pytest.param(
            ("at 0.5 cut n3 | n1,n2,n4", "at 0.51 crash n3", "at 0.52 slow n2 > n1,n4 100ms"),
            ["n5"],
            "n2 lost after n5 rejected it: “n2's log is behind”.",
            id="behind one voter",
        ),
    ],
)
def test_rival_loses_because_of_its_log_only_if_the_voters_that_it_needs_are_ahead(faults, ahead, defeat):
    debugger = debug(*faults, until="0.9s", clients=3, think_us=10_000)
    trace = debugger.run.trace
    _, won = election_wins(trace)
    last_indexes = {node: trace.value(node, "last_index", won.step - 1) for node in ("n1", "n2", "n4", "n5")}
    assert [node for node, index in last_indexes.items() if index > last_indexes["n2"]] == ahead
    assert debugger.execute(f"why {won.step}").conclusion.endswith(defeat)


@pytest.mark.parametrize(("muted", "is_reply_path"), [("n1", False), ("n3", True)])
def test_lost_gossip_is_the_reply_path_only_if_its_sender_lacks_the_heartbeat(muted, is_reply_path):
    debugger = debug("at 0.1 tune interval 100ms", f"at 1 partition {muted} > rest", until="2.5s", nodes=3)
    claims = [reason.claim for reason in debugger.execute("why n1 suspected by n3").reasons]
    [lost] = [claim for claim in claims if isinstance(claim, GossipLost) and claim.node == muted]
    assert (lost.losses.senders, lost.is_reply_path) == ((muted,), is_reply_path)


def test_node_that_begins_a_clause_does_not_continue_a_list_of_nodes():
    found = [Blocker("cut", fault=1), Blocker("paused", "n5", 2), Blocker("down", "n5", 3)]
    assert describe_blockers(found, "n2's traffic with n3 and n4").text == (
        "a partition (fault #1) blocked n2's traffic with n3 and n4, and n5 was paused (fault #2), "
        "and n5 was down (fault #3)"
    )
