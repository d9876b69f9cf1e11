"""The explanation of a violation names the node that got the request, and why it considers itself the leader."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.commands.injected_bugs import INJECTED_BUGS
from cluster.core.kv.ops import InSession, Put
from cluster.debugger import claims
from cluster.debugger.answers.violations import explain_violation, list_violations
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.debugger import CommandResult, ReadOnlyDebugger
from cluster.debugger.gossip.claims import KeyChanged, KeyState
from cluster.debugger.raft.summaries import client_requests
from cluster.debugger.search.patterns import Pattern, find_matches
from cluster.sim.debugging.debugger import Debugger
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import CheckStatusChanged
from tests.cluster.debugger.live_reports import START_US, events, reports
from tests.cluster.debugger.runs import PARTITIONED, election_wins, traced_run
from tests.cluster.telemetry.sample_events import opened
from tui.cli.debug.repro_files import load_repro

pytestmark = pytest.mark.exhaustive

SEEN_US = 1_250_000  # during the partition, while the deposed leader is still serving


def _reader() -> tuple[ReadOnlyDebugger[RecordedRun], str, str]:
    """Return a debugger for a recording with two violations, and the key and value of an earlier write."""
    trace = traced_run(PARTITIONED)[0]
    writes = [
        write
        for hit in find_matches(trace, Pattern(text="request", event="request"), 0)
        for turn in trace.turns_at(hit.step)
        for request in client_requests(turn)
        if isinstance(
            write := request.operation.write if isinstance(request.operation, InSession) else request.operation, Put
        )
        and turn.at_us < SEEN_US
    ]
    old = election_wins(trace)[0].node
    run = RecordedRun(replace(opened(START_US, nodes=PARTITIONED.members), injected_bugs=("check_quorum",)), over=True)
    heard = CheckStatusChanged(
        START_US + SEEN_US, "leaders are heard", "violated", "any text", 1, ViolationDetail((old,))
    )
    fresh = replace(
        heard,
        at_us=heard.at_us + 1,
        check_name="reads are fresh",
        detail=ViolationDetail((old,), writes[-1].key, (writes[-1].value,)),
    )
    for event in [
        *events(trace),
        replace(heard, state="ok", at_us=START_US + 1),
        heard,
        fresh,
        replace(heard, at_us=fresh.at_us + 1, checked_count=2),
    ]:
        run.add_event(event)
    for node, body in reports(trace, PARTITIONED.members):
        run.add_reports(node, body)
    run.merge_until(1 << 60)
    return ReadOnlyDebugger(run, lambda name, data: None), writes[-1].key, writes[-1].value


def _told(answer: CommandResult) -> str:
    return "\n".join(answer.text)


def test_each_violation_can_be_visited_and_explained() -> None:
    reader, key, value = _reader()
    laws = list_violations(reader.run.trace)
    assert [law.check_name for _, law in laws] == ["leaders are heard", "reads are fresh"]
    assert reader.execute("to violation").step == laws[0][0]
    assert reader.execute("why violation").reasons[0].claim.invariant == "leaders are heard"
    assert reader.execute("to violation").step == laws[1][0]
    violated, *others = (reason.claim for reason in reader.execute("why violation").reasons)
    assert violated.invariant == "reads are fresh"
    assert claims.Operation("Put", key, value) in [
        claim.operation for claim in others if isinstance(claim, claims.ClientRequested)
    ]


def test_stale_leader_explanation_names_the_silent_peer_and_the_injected_bug() -> None:
    reader, _, _ = _reader()
    old, new = (turn.node for turn in election_wins(reader.run.trace)[:2])
    told = _told(reader.execute("why violation"))
    assert f"{new}  leader, term 2" in told
    assert f"{old}  leader, term 1" in told
    assert f"{old} receives nothing from {new}" in told
    assert "network partition (fault #1)" in told
    assert "becomes leader of term 1" in told
    assert reader.execute("why violation").reasons[-1].claim == claims.BugInjected(0, "check_quorum")


def test_each_violation_names_the_bugs_that_ran_since_the_last_reset():
    run = RecordedRun(replace(opened(), injected_bugs=("check_quorum",)), over=True)
    rounds = [("pre_vote",), ("ack_before_fsync",), ()]
    for number, bugs in enumerate(rounds, 1):
        run.add_event(CheckStatusChanged(number * 10, "acked", "violated", "any text", 1, injected_bugs=bugs))
        run.add_event(CheckStatusChanged(number * 10 + 1, "acked", "ok", "", 0))
    run.merge_until(1 << 60)
    reader = ReadOnlyDebugger(run, None)
    for bugs in rounds:
        reader.execute("to violation")
        answer = reader.execute("why violation")
        for text in (answer.conclusion, answer.reasons[-1].text):
            assert tuple(name for name in INJECTED_BUGS if name in text) == bugs


# The ids of the faults that expose each bug in its stored repro, read from the repro's events.
EXPOSING_FAULTS = {
    "ack_before_fsync": {1, 2},  # the failing disk, and the crash that loses its writes
    "append_without_prev_check": {2, 3},  # the pause, and the partition that started the elections; not the drift
    "apply_before_commit": set(),
    "check_quorum": {16, 18, 22},  # the crashes of two followers, and the drift of the leader's clock
    "commit_old_terms_by_counting": {49, 50, 52},
    "count_stale_heartbeats": {1},
    "credit_acks_to_wrong_follower": {2, 3, 4},  # the entry misses n2, n4 and n5, and then its leader crashes
    "forget_vote_on_restart": {1},
    "ignore_local_pause": {1},
    "lease_outlives_election": {5, 6},  # not #7, which slows a link that #6 blocks
    "overlapping_changes": set(),
    "pre_vote": set(),
    "purge_tombstones_early": {1},
    "retry_without_session": {21},  # of 21 faults, the crash between the write and its retry
    "reuse_generation": {1},
    "serve_reads_locally": set(),
}


def debug_repro(bug, **changes):
    repro = load_repro(str(Path(__file__).parents[2] / "sim" / "repros" / f"{bug}.json"))
    return Debugger(replace(repro.setup, **changes), lambda name, data: None)


def cited_faults(answer):
    return sorted(claim.fault for claim in answer if isinstance(claim, claims.FaultStarted))


def claims_of(debugger, line):
    return [reason.claim for reason in debugger.execute(line).reasons]


@pytest.mark.parametrize("bug", INJECTED_BUGS)
def test_violation_cites_the_faults_that_exposed_the_bug(bug):
    assert cited_faults(claims_of(debug_repro(bug), "why violation")) == sorted(EXPOSING_FAULTS[bug])


def test_forgotten_vote_cites_only_the_crash_with_or_without_a_proof():
    schedule = ("at 0.5 pause n1 for 50ms", "at 0.7 skew n1 +5ms for 100ms", "at 1.8 crash n1 for 150ms")
    debugger = debug_repro("forget_vote_on_restart", schedule=schedule, steps=5_000)
    assert cited_faults(claims_of(debugger, "why violation")) == [3]
    run = debugger.run
    ((step, violation),) = list_violations(run.trace)
    assert cited_faults(explain_violation(run.trace, violation, step, run.nodes, ())) == [3]  # as in a live lab


def test_blame_names_the_purged_tombstone_and_the_partition():
    answer = claims_of(debug_repro("purge_tombstones_early"), "blame")
    assert [(claim.node, claim.state) for claim in answer if isinstance(claim, KeyChanged)] == [("n3", KeyState.ABSENT)]
    assert cited_faults(answer) == [1]
