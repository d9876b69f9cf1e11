"""The explanation of a violation names the node that got the request, and why it considers itself the leader."""

from __future__ import annotations

from msgspec.structs import replace

from cluster.causes import claims
from cluster.causes.debugger import CommandResult, ReadOnlyDebugger
from cluster.causes.lab.recorded_run import RecordedRun
from cluster.causes.patterns import Pattern, find_matches
from cluster.causes.raft.summaries import client_requests
from cluster.causes.violations import list_violations
from cluster.core.kv.ops import InSession, Put
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.violations import ViolationDetail
from tests.cluster.causes.live_reports import START_US, events, reports
from tests.cluster.causes.runs import PARTITIONED, election_wins, traced_run
from tests.cluster.telemetry.sample_events import opened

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
