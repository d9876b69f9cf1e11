"""`why` says why a node that campaigns is not elected, and calls a vote split only if no candidate had a majority."""

import pytest

from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.raft.election_claims import VoteRejected
from cluster.sim.branches.branch import Branch
from cluster.sim.setup import Setup
from tests.cluster.debugger.raft.test_outages import assert_answer, debug

pytestmark = pytest.mark.exhaustive


@pytest.mark.parametrize("topic", ["role precandidate of n1", "n1", "n1 campaigns"])
def test_voter_that_still_has_its_leader_rejects_a_campaign(topic):
    answer = debug("at 1 partition n3 | n1 for 4s", until="3s").execute(f"why {topic}")
    sentence = (
        "n1 started an election because a partition (fault #1) blocked n3's heartbeats and none arrived for D. "
        "n1 has not been elected: n2 rejected n1's pre-vote … times, because it still received n3's heartbeats, "
        "and a partition (fault #1) blocked n1's traffic with n3.…"
    )
    assert_answer(answer, sentence, (1,))
    assert [reason.claim.node for reason in answer.reasons if isinstance(reason.claim, VoteRejected)] == ["n2"]


def test_paused_voter_is_named_although_the_others_decide_the_campaign():
    script = ("at 1 partition n3 | n1 for 9s", "at 1 pause n2 for 4s")
    answer = debug(*script, until="3s", nodes=5).execute("why campaign of n1")
    assert_answer(answer, "… n4 and n5 rejected … n1's traffic with n3. n2 is paused and cannot vote.", (1,))


def test_campaign_that_has_ended_is_explained_in_the_past_tense():
    answer = debug("at 1 isolate n1 for 1s", until="3s").execute("why role precandidate of n1")
    assert_answer(answer, "…. n1 was not elected: …", (1,))


def test_node_that_a_majority_has_rejected_is_explained_by_its_campaign():
    debugger = debug("at 1 partition leader | followers.1 for 9s", until="2s", nodes=5)
    debugger.execute("to role follower")
    sentence = "… started an election because a partition (fault #1) blocked …. … was not elected: … rejected …"
    assert_answer(debugger.execute("why"), sentence, (1,))


def test_campaign_that_began_before_a_crash_is_not_blamed_on_it():
    debugger = debug("at 1 partition leader | followers.1 for 9s", "at 2 crash leader", until="1.5s", nodes=5)
    debugger.execute("to role precandidate")
    [node] = {turn.node for turn in debugger.run.trace.turns_at(debugger.step)}
    debugger.execute("to crash")
    debugger.execute(f"to role precandidate of {node}")
    assert_answer(debugger.execute("why"), f"{node} started an election because a partition (fault #1) …", (1,))


def test_campaign_that_has_just_begun_has_no_outcome():
    debugger = debug("at 1 isolate n1 for 1s", until="1s")
    debugger.execute("to role precandidate")
    assert "elected" not in debugger.execute("why role precandidate of n1").conclusion


def test_candidate_with_an_old_log_is_not_said_to_ask_for_votes():
    script = ("at 1 isolate followers.1 for 2s", "at 3 crash leader for 4s")
    setup = Setup(seed=4, nodes=3, clients=1, think_us=20_000, uniform_environment=True, fault_kinds=(), script=script)
    debugger = ReadOnlyDebugger(Branch("a", setup), None)
    debugger.execute("to 3.3s")
    last = {node: debugger.run.trace.value(node, "last_index", debugger.step) for node in ("n2", "n3")}
    sentence = (
        "There has been no leader for D because n1 was down (fault #2). "
        f"n3 rejected n2, whose log ends at {last['n2']} instead of {last['n3']}. "
        "Only n3 can win, and its timer has not expired."
    )
    assert_answer(debugger.execute("why no leader"), sentence, (2,))


def test_late_vote_of_a_majority_is_no_split_vote():
    """n1 and n2 compete for term 2. n1 has three of five votes, but the disk of n3 holds one of them back."""
    setup = Setup(seed=37, steps=3_000, clients=1, fault_kinds=(), script=("at 1 crash leader for 3s",))
    debugger = ReadOnlyDebugger(Branch("a", setup), None)
    debugger.execute("to 1.1s")
    debugger.execute("to role leader")
    sentence = "…. Then n1 had a majority in term 2, but n3's vote waited for a slow disk write until the next timeout."
    assert_answer(debugger.execute("why"), sentence, (1,))
