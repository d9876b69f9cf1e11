"""`why no leader` and `why no writes` name each kind of outage, and conclusions follow a chain back to its faults."""

import re

import pytest

from cluster.core.errors import UsageError
from cluster.debugger.claims import FaultStarted, Outage
from cluster.debugger.debugger import NotReached, ReadOnlyDebugger
from cluster.sim.branches.branch import Branch
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.setup import Setup

pytestmark = pytest.mark.exhaustive

LIVELOCK = ("at 1 disk followers slow 200ms for 9s", "at 1.5 crash leader for 9s")


def debug(*script, until, nodes=3):
    """In this seed, n3 is the first leader of three nodes."""
    is_idle = any("workload off" in line for line in script)  # otherwise, `expect writes` adds a steady writer
    setup = Setup(
        seed=1,
        nodes=nodes,
        steps=1,
        clients=1,
        think_us=20_000,
        uniform_environment=True,
        fault_kinds=(),
        tuning=(("interval", "100ms"),),
        script=(*script, f"at 20 expect {'leader' if is_idle else 'writes'} within 1s"),
    )
    debugger = ReadOnlyDebugger(Branch("a", setup), None)
    debugger.execute(f"to {until}")
    return debugger


def assert_answer(answer, sentence, faults):
    """In `sentence`, D stands for any duration, and an ellipsis for any words."""
    pattern = re.escape(sentence).replace("D", r"[\d.]+ m?s").replace("…", ".*")
    assert re.fullmatch(pattern, answer.conclusion), answer.conclusion
    assert answer.faults == faults
    assert {reason.claim.fault for reason in answer.reasons if isinstance(reason.claim, FaultStarted)} >= set(faults)


@pytest.mark.parametrize(
    ("script", "until", "cause", "faults"),
    [
        (["at 1 crash n3"], "1.25s", "n3 was down (fault #1). No election timer has expired yet.", (1,)),
        (
            ["at 1 crash n3", "at 1 dup all 10%", "at 1.1 partition n1 | n2"],
            "3s",
            "too few nodes could reach each other: n3 was down (fault #1), and a partition (fault #3) blocked traffic.",
            (1, 3),
        ),
        (
            ["at 0.5 pause n1 7s", "at 1 crash n3"],
            "1.25s",
            "too few nodes were running: n1 was paused (fault #1), and n3 was down (fault #2).",
            (1, 2),
        ),
        (
            ["at 1 disk n2,n3 hang"],
            "4s",
            "too few nodes could write to disk: the disks of n2 and n3 hung (fault #1).",
            (1,),
        ),
        (
            LIVELOCK,
            "5s",
            "… elections failed: the disks of n1 and n2 were slow (fault #1), so each vote needed two writes of "
            "200 ms, and arrived after the next timeout. The outage began because "
            "n3 was down (fault #2) and silent for D.",
            (1, 2),
        ),
        (
            ["at 0.5 partition n3 | n1", "at 1 drift n2 0.1", "at 1.1 crash n3"],
            "2s",
            "only n2 has a log that can win, and it never stood: n2's clock ran slow (fault #2). "
            "The outage began because n3 was down (fault #3).",
            (2, 3),
        ),
    ],
    ids=["too early", "too few nodes", "just lost its majority", "hung disks", "late votes", "idle candidate"],
)
def test_missing_leader(script, until, cause, faults):
    debugger = debug(*script, until=until)
    assert_answer(debugger.execute("why no leader"), f"There has been no leader for D because {cause}", faults)
    sentence = f"No write has been committed for D. There is no leader because {cause}"
    assert_answer(debugger.execute("WHY No Writes"), sentence, faults)


def test_split_vote_is_named_until_an_election_is_won():
    debugger = debug("at 1 skew followers +1s", until="1s")
    debugger.execute("to term 3")
    sentence = "There has been no leader for D because n1 and n2 split the vote in term 2. The outage began because …"
    assert_answer(debugger.execute("why no leader"), sentence, (1,))


def test_outage_of_a_paused_leader_is_not_blamed_on_the_clocks_of_its_followers():
    debugger = debug("at 1 pause n3 1s", "at 1.03 skew followers +400ms", until="1.25s")
    assert_answer(debugger.execute("why no leader"), "… because n3 was paused (fault #1)…", (1,))


def test_outage_that_began_before_the_leader_crashed_names_both_faults():
    debugger = debug("at 1 partition followers > leader", "at 1.2 crash n3", until="1.45s")
    cause = "a partition (fault #1) blocked n3's traffic with a majority. Then n3 was down (fault #2)"
    assert_answer(debugger.execute("why no leader"), f"There has been no leader for D because {cause}…", (1, 2))


def test_leader_that_cannot_commit():
    debugger = debug("at 1 disk followers hang", until="3s")
    cause = "too few nodes could write to disk: the disks of n1 and n2 hung (fault #1)"
    sentence = f"There has been no working leader for D because {cause}."
    assert_answer(debugger.execute("why no leader"), sentence, (1,))
    debugger = debug("at 1 disk followers slow 5s", until="3s")
    sentence = "No write has been committed for D. Leader n3 had to wait for a majority to store entry …: "
    assert_answer(debugger.execute("why no writes"), f"{sentence}the disks of n1 and n2 were slow (fault #1).", (1,))


def test_question_after_an_outage_is_about_that_outage():
    debugger = debug("at 1 crash n3", until="4s")
    cause = "because n3 was down (fault #1) and silent for D."
    answer = debugger.execute("why no leader")
    assert_answer(answer, f"… is the leader of term 2. Before that, there was no leader for D {cause}", (1,))
    assert debugger.run.trace.turns_at(answer.reasons[0].step)[0].change("role").after == "leader"
    sentence = f"Writes have resumed after a gap of D. … became leader in that time {cause}"
    assert_answer(debugger.execute("why no writes"), sentence, (1,))


def test_healthy_cluster_has_no_outage_to_blame_on_a_fault():
    debugger = debug("at 0.5 crash n1", until="2s")
    assert_answer(debugger.execute("why no leader"), "n3 is the leader of term 1. … had just started.", ())
    with pytest.raises(NotReached, match="no time without writes"):
        debugger.execute("why no writes")
    with pytest.raises(UsageError, match="did you mean 'leader'"):
        debugger.execute("why no leder")


@pytest.mark.parametrize("expectation", ["leader within 1s", "writes within 1s"])
def test_missed_expectation_is_explained_by_the_outage(expectation):
    answer = debug(*LIVELOCK, f"at 4 expect {expectation}", until="1s").execute("why violation")
    assert_answer(answer, "The check 'expectations' failed: … each vote needed two writes of 200 ms…", (1, 2))
    assert isinstance(answer.reasons[1].claim, Outage)


@pytest.mark.parametrize(
    ("script", "event", "sentence", "faults"),
    [
        (
            ["at 1 skew leader +5s"],
            "role follower of n3",
            "n3 stepped down because no majority had responded for D by its clock, but really for D: "
            "n3's clock jumped ahead (fault #1).",
            (1,),
        ),
        (
            ["at 1 drift all 3", "at 1.5 pause leader 2s"],
            "n3 suspected by n1",
            "n1 suspected n3 because n3 was paused (fault #2) and silent for D. "
            "It only came sooner because n1's clock ran fast (fault #1).",
            (2,),
        ),
        (
            ["at 0.5 workload off", "at 1 drift leader 0.1"],
            "role leader",
            "… because n3's clock ran slow (fault #1), so no heartbeat …",
            (1,),
        ),
        (["at 1 crash leader for 10ms"], "role leader", "… n3 crashed (fault #1) and restarted as a follower…", (1,)),
        (["at 1 crash all for 1s"], "role leader", "… n1, n2 and n3 were down (fault #1)…", (1,)),
        (
            ["at 1 partition n1 | n2 for 6s", "at 3 crash n3 for 3s"],
            "n2 suspected by n1",
            "n1 suspected n2 because a partition (fault #1) blocked n2's heartbeats, and no other node could relay "
            "them: n3 was down (fault #2). None arrived for D.",
            (1, 2),
        ),
        (
            ["at 1 drift n3 2.5", "at 1 latency n3 90ms"],
            "role leader",
            "… because n3 stepped down when no majority had responded for D by its clock, but really for D: "
            "n3's clock ran fast (fault #1), and a slow link (fault #2) delayed n3's traffic…",
            (1, 2),
        ),
        (
            ["at 1 disk leader hang"],
            "role leader",
            "… n3 stepped down when a disk write had not completed for 600 ms: n3's disk hung (fault #1).",
            (1,),
        ),
        (["at 1 loss leader 100%"], "role leader", "… because packet loss (fault #1) dropped n3's heartbeats …", (1,)),
    ],
)
def test_conclusion_follows_the_chain_to_its_faults(script, event, sentence, faults):
    debugger = debug(*script, until="1.1s")
    debugger.execute(f"to {event}")
    assert_answer(debugger.execute("why"), sentence, faults)


def branch_off(*commands):
    setup = Setup(seed=1, nodes=3, clients=3, think_us=20_000, uniform_environment=True, fault_kinds=())
    debugger = Debugger(setup, None)
    for command in ("to 1s", *commands):
        debugger.execute(command)
    return debugger


@pytest.mark.parametrize(
    ("commands", "topic", "sentence", "faults"),
    [
        (
            ["crash n1", "transfer n1", "to 1.2s"],
            "no writes",
            "… because n3 accepts none while it transfers its leadership to n1, and n1 was down (fault #1).",
            (1,),
        ),
        (
            ["set pre_vote off", "isolate n1 for 1s", "to role leader"],
            "",
            "… because n1 began a newer term without a pre-vote when it lost n3: a partition (fault #1) blocked …",
            (1,),
        ),
        (
            ["crash leader", "to VoteResponse", "drop", "to role leader"],
            "",
            "… because n3 was down (fault #1) and silent for D. Then the user dropped …'s VoteResponse to ….",
            (1,),
        ),
        (
            ["crash n1", "remove n2", "to 3s"],
            "no leader",
            "… because too few of the voters (n1, n3) were running: n1 was down (fault #1).",
            (1,),
        ),
        (
            ["disk leader hang", "to 1.3s"],
            "no leader",
            "n3 still leads, but will step down unless it can write to disk again: n3's disk hung (fault #1).",
            (1,),
        ),
        (
            ["set check_quorum off", "partition rest > n3", "to 3s"],
            "no leader",
            "There has been no working leader …. The followers still hear from it, so none starts an election.",
            (1,),
        ),
        (["isolate n1", "crash n1", "crash n2", "to 2s"], "no leader", "… too few nodes were running: …", (2, 3)),
        (["crash n3", "to 3s", "workload off", "to 4s"], "no writes", "Writes have resumed after …", (1,)),
        (["crash all", "step"], "no leader", "… too few nodes were running: n1, n2 and n3 were down (fault #1).", (1,)),
        (["pause all 1s", "to 3s"], "no writes", "Writes have resumed after … because n3 was paused (fault #1).", (1,)),
        (["workload off", "to 2s"], "no writes", "… for D because no client has sent one to the leader.", ()),
    ],
)
def test_outage_after_commands_in_the_debugger(commands, topic, sentence, faults):
    assert_answer(branch_off(*commands).execute(f"why {topic}"), sentence, faults)


def test_wiped_disk_is_named_as_the_cause_of_a_violation():
    script = ("at 0.5 crash n1", "at 1 crash n2,n3", "at 1.1 wipe n2", "at 1.2 restart n1,n2")
    answer = debug(*script, until="0.1s").execute("why violation")
    assert_answer(answer, "The check … Raft relies on what a node has stored, which 'wipe n2' erased (fault #3).", (3,))
