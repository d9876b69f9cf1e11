"""The sentence that opens a `why` answer agrees with the raw records, and names only the fault that mattered."""

import re

import pytest
from msgspec.structs import replace

from cluster.core.raft.messages import AppendEntries
from cluster.debugger.answers.conclusions import conclude
from cluster.debugger.answers.why import explain_turn
from cluster.debugger.claims import FaultStarted
from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.traces.trace import RunTrace
from cluster.sim.branches.branch import Branch
from cluster.sim.setup import Setup
from tests.cluster.debugger.runs import election_wins

pytestmark = pytest.mark.exhaustive

# The fault that silences the leader n1, and how a conclusion names it.
CAUSES = {
    "pause n1": "n1 was paused (fault #{}) and silent",
    "crash n1": "n1 was down (fault #{}) and silent",
    "isolate n1": "a partition (fault #{}) blocked n1's heartbeats and none arrived",
    "loss n1 95%": "packet loss (fault #{}) dropped n1's heartbeats and none arrived",
    "slow n1 900ms": "a slow link (fault #{}) delayed n1's heartbeats and none arrived",
}
# Faults that touch the same nodes or messages, but cause no election and no suspicion of n1.
# CI combines each with the causes for which it is most easily mistaken.
DECOYS = {
    "at 0.3 loss all 5%": ("loss n1 95%", "slow n1 900ms"),
    "at 0.3 slow n2 > n3 25ms": ("slow n1 900ms",),
    "at 0.3 crash n4": ("crash n1",),
    "at 0.3 cut n1 | n5": ("isolate n1", "pause n1", "loss n1 95%"),
    "at 0.3 drift all 1.01": ("pause n1",),
    "at 0.49 pause n1 for 5ms": ("pause n1", "isolate n1"),
    "at 0.55 pause n2,n3,n4,n5 for 10ms": ("loss n1 95%",),
}


def debug(*schedule, seed=4, until="1.3s", clients=0):
    schedule = ("at 0.1 rumour hello", *schedule)  # with a rumor, the simulator gossips as often as a live lab
    setup = Setup(seed=seed, clients=clients, uniform_environment=True, fault_kinds=(), schedule=schedule)
    debugger = ReadOnlyDebugger(Branch("a", setup), None)
    debugger.execute(f"to {until}")
    return debugger


def ask(debugger, topic):
    return debugger.execute(f"why {topic}").conclusion


def turns_sending(trace, kind, node):
    """Return the turns after the first election in which `node` sent a message of `kind`."""
    turns = trace.turns_after(election_wins(trace)[0].step)
    return [turn for turn in turns if turn.node == node and any(sent.kind == kind for sent in turn.sent)]


@pytest.mark.parametrize("fault", CAUSES)
def test_cause_and_silence_match_the_records(fault):
    debugger = debug(f"at 0.5 {fault}")
    trace = debugger.run.trace
    cause = CAUSES[fault].format(1)
    won = election_wins(trace)[1]
    timeout = turns_sending(trace, "PreVote", won.node)[0]
    heard = next(
        turn for turn in trace.turns_before(timeout) if turn.sender and isinstance(turn.input.message, AppendEntries)
    )
    silence_ms = round((timeout.at_us - heard.at_us) / 1000)
    assert ask(debugger, won.step).startswith(
        f"{won.node} became leader of term 2 because {cause} for {silence_ms} ms."
    )

    reports = [(turn, report) for turn in trace.turns_of("n3", debugger.step) for report in turn.reports]
    suspected = next(turn for turn, report in reports if getattr(report, "convicted", False))
    arrived = [turn for turn, report in reports if "n1" in getattr(report, "arrivals", ())][-1]
    expected = f"n3 suspected n1 because {cause} for {round((suspected.at_us - arrived.at_us) / 1000)} ms."
    assert ask(debugger, "n1 suspected by n3") == ask(debugger, suspected.step) == expected


@pytest.mark.parametrize("decoy", DECOYS)
def test_harmless_fault_alone_has_no_effect(decoy):
    alone = debug(decoy)
    assert len(election_wins(alone.run.trace)) == 1
    assert "does not suspect n1" in ask(alone, "n1 suspected")


def pair_decoys_with_causes():
    for decoy, causes_in_ci in DECOYS.items():
        for fault in CAUSES:
            yield pytest.param(decoy, fault, marks=() if fault in causes_in_ci else pytest.mark.slow)


@pytest.mark.parametrize(("decoy", "fault"), list(pair_decoys_with_causes()))
def test_harmless_fault_is_not_named(decoy, fault):
    debugger = debug(*sorted([decoy, f"at 0.5 {fault}"]))
    expected = CAUSES[fault].format(1 + (decoy < "at 0.5 "))
    for topic in ("role leader", "n1 suspected by n3", "n1 suspected by n5"):
        assert f" because {expected} for " in ask(debugger, topic), topic


@pytest.mark.parametrize("decoy", ["at 0.55 pause n1 for 100ms", "at 0.6 crash n1"])
def test_later_fault_behind_a_partition_is_not_named(decoy):
    debugger = debug("at 0.5 isolate n1", decoy)
    for topic in ("role leader", "n1 suspected"):
        assert "because a partition (fault #1)" in ask(debugger, topic)


@pytest.mark.parametrize("pause", ["for 100ms", "for 60s"])
def test_leader_that_was_killed_in_a_pause_long_ago_is_not_paused(pause):
    debugger = debug(f"at 0.5 pause all {pause}", "at 0.55 crash all for 100ms", until="8s")
    assert " is the leader of term " in ask(debugger, "no leader")


def test_heartbeats_handled_with_one_clock_reading_still_lead_to_the_fault():
    whole = debug("at 0.5 isolate n1").run.trace
    trace = RunTrace(whole.protocols)
    for turn in whole.turns:
        trace.add(replace(turn, changed=tuple(each for each in turn.changed if each.field != "leader_heard_us")))
    for record in (*whole.events, *whole.losses):
        trace.add(record)
    assert "because a partition" in conclude(trace, explain_turn(trace, election_wins(trace)[1])).text


def test_clock_jump_is_named_and_constant_latency_is_not():
    debugger = debug("at 0.2 slow all 25ms", "at 0.8 skew n3 +330ms", until="0.9s")
    timeout = turns_sending(debugger.run.trace, "PreVote", "n3")[0]
    assert ask(debugger, timeout.step).startswith("n3 started an election because n3's clock jumped ahead")


def test_split_votes_and_later_timeouts_match_the_records():
    seen = set()
    for seed in range(6):
        debugger = debug("at 0.5 slow all 40ms", "at 1 isolate leader", seed=seed, until="2.5s")
        trace = debugger.run.trace
        won = election_wins(trace)[1]
        text = ask(debugger, won.step)
        assert "slow link" not in text
        for names, term in re.findall(r"\. ([^.]*) split the vote in term (\d+)", text):
            requests = [sent for turn in trace.turns for sent in turn.sent if sent.kind == "RequestVote"]
            assert set(re.findall(r"n\d", names)) == {sent.sender for sent in requests if sent.term == int(term)}
            assert int(term) < won.sent[0].term
            seen.add("split")
        for rival, delay_ms in re.findall(r"(n\d) lost because it timed out (\d+) ms", text):
            late, early = (
                max(turn.at_us for turn in turns_sending(trace, "PreVote", node) if turn.step < won.step)
                for node in (rival, won.node)
            )
            assert (late - early) // 1000 == int(delay_ms)
            assert turns_sending(trace, "PreVote", rival)[0].at_us > early, "the rival had no earlier attempt"
            seen.add("later")
    assert seen == {"split", "later"}


def test_leader_that_is_elected_again_had_lost_its_majority():
    # Only n1 can win: every majority needs its vote, and its log is the longest.
    debugger = debug("at 0.5 crash n2,n3 for 1s", "at 0.5 crash n4,n5", "at 0.51 put k v", until="2.5s")
    won = election_wins(debugger.run.trace)[1]
    assert ask(debugger, won.step).startswith("n1 became leader of term 2 after an outage in which too few nodes")


@pytest.mark.parametrize(
    ("fault", "cause"),
    [("partition followers > n1", "a partition (fault #2)"), ("loss followers > n1 100%", "packet loss (fault #2)")],
)
def test_election_after_a_step_down_names_the_fault_behind_it(fault, cause):
    answer = debug("at 0.3 slow n2 > n3 25ms", f"at 0.5 {fault}", until="1.6s").execute("why role leader")
    assert re.search(
        rf"because n1 stepped down when no majority had responded for \d+ ms: {re.escape(cause)}", answer.conclusion
    )
    assert [reason.claim.fault for reason in answer.reasons if isinstance(reason.claim, FaultStarted)] == [2]


def test_node_that_is_down_does_not_follow_a_leader():
    debugger = debug("at 0.4 crash n5", "at 0.5 remove n5", "at 0.8 forget n5", "at 1 add n5", until="0.7s")
    assert ask(debugger, "n5").startswith("n5 is down")
    debugger.execute("to 0.9s")
    assert ask(debugger, "n5").startswith("n5 crashed and was then forgotten")
    debugger.execute("to 1.5s")
    assert not re.search("down|forgotten", ask(debugger, "n5"))


def test_rival_with_a_stale_log():
    debugger = debug("at 0.3 cut n1 | n5", "at 0.3 drift n5 4", "at 0.6 crash n1", clients=1)
    trace = debugger.run.trace
    won = election_wins(trace)[1]
    text = ask(debugger, won.step)
    assert "because n1 was down" in text
    (voters,) = re.findall("n5 lost because its log was behind that of ([^.;]*)", text)
    for voter in re.findall(r"n\d", voters):
        assert trace.value(voter, "last_index", won.step - 1) > trace.value("n5", "last_index", won.step)


@pytest.mark.parametrize(
    ("schedule", "cause"),
    [
        (("at 0.3 pause n5", "at 0.5 isolate n1"), "a partition (fault #2) blocked n1's traffic"),
        (("at 0.3 loss all 5%", "at 0.5 crash n3,n4,n5"), "n3, n4 and n5 were down (fault #2)"),
    ],
)
def test_lost_quorum_names_only_what_it_takes(schedule, cause):
    debugger = debug(*schedule, clients=1)
    trace = debugger.run.trace
    resigned = next(turn for turn in trace.changes_of("n1", "role", debugger.step) if turn.at_us > 500_000)
    debugger.step = resigned.step
    for topic in ("n1", f"commit {trace.value('n1', 'last_index', resigned.step)} of n1"):
        assert re.fullmatch(rf"[^:]*: {re.escape(cause)}( with n2, n3, n4 and n5)?\.", ask(debugger, topic))


def test_rumor_names_only_the_fault_that_delayed_it():
    debugger = debug("at 0.3 loss all 5%", "at 0.4 pause n4 for 600ms", "at 0.5 rumour tea")
    assert re.fullmatch(
        r"The rumor 'tea' reached 5 of 5 nodes; "
        r"it reached n4 last, after 5\d\d ms via .* → n4, because n4 was paused \(fault #2\)\.",
        ask(debugger, "rumor"),
    )
    assert "paused" not in ask(debugger, "rumor at n2")


def test_text_is_in_time_order_and_reasons_start_with_the_event():
    debugger = debug("at 0.5 crash n1")
    answer = debugger.execute("why role leader")
    assert answer.text[0] == answer.conclusion
    assert [int(line.split()[0]) for line in answer.text[1:]] == sorted(reason.step for reason in answer.reasons)
    assert answer.reasons[0].step == election_wins(debugger.run.trace)[1].step
