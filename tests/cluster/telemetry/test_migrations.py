"""Events of older recordings get their codes and fields from the text that those releases wrote."""

from contextlib import closing
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.raft.ready import RoleChanged, VoteDecided
from cluster.core.raft.reasons import RoleReason, VoteReason, VoteRule
from cluster.core.raft.roles import RoleEvent
from cluster.core.types import Role
from cluster.telemetry.event_types.requests import RequestRecord, RequestsLogged
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.traffic import CrashObserved
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import RECORDER, CheckStatusChanged, CommandDone, LabOpened, RoleReported, VoteReported
from cluster.telemetry.migrations import cite_witness, migrate_event, migrate_report
from tui.cli.lab.replay import open_recording

RELEASED = Path(__file__).parents[2] / "released"


def read_sample(name, kind):
    with closing(open_recording(str(RELEASED / name))) as recording:
        return [event for event in recording.events(0, recording.event_count) if isinstance(event, kind)]


ROLE_CHANGES = [
    ("precandidate", 0, "first election", RoleReason(RoleEvent.ELECTION_TIMEOUT)),
    ("candidate", 1, "first election", RoleReason(RoleEvent.TIMEOUT_WITHOUT_PRE_VOTE)),
    (
        "precandidate",
        4,
        "no leader for 150 ms or more",
        RoleReason(RoleEvent.ELECTION_TIMEOUT, term=4, duration_ms=150),
    ),
    (
        "candidate",
        5,
        "no leader for 150 ms or more",
        RoleReason(RoleEvent.TIMEOUT_WITHOUT_PRE_VOTE, term=4, duration_ms=150),
    ),
    ("candidate", 5, "would get the votes of n1 n12", RoleReason(RoleEvent.PRE_VOTE_WON, ("n1", "n12"))),
    ("leader", 5, "votes of n1 n2 n5", RoleReason(RoleEvent.ELECTION_WON, ("n1", "n2", "n5"))),
    ("follower", 5, "a majority refused: n2 n3", RoleReason(RoleEvent.ELECTION_LOST, ("n2", "n3"))),
    ("follower", 5, "n2 leads term 5", RoleReason(RoleEvent.LEADER_DISCOVERED, ("n2",), 5)),
    ("follower", 6, "n2 is in term 6", RoleReason(RoleEvent.HIGHER_TERM, ("n2",), 6)),
    ("candidate", 6, "n2 hands over", RoleReason(RoleEvent.LEADERSHIP_TRANSFER, ("n2",))),
    ("follower", 6, "no majority answered for 307 ms", RoleReason(RoleEvent.QUORUM_LOST, duration_ms=307)),
    (
        "follower",
        6,
        "own disk has not finished a write for 900 ms",
        RoleReason(RoleEvent.STORAGE_STALLED, duration_ms=900),
    ),
    ("follower", 6, "it is no voter any more", RoleReason(RoleEvent.REMOVED)),
]
VOTES = [
    (
        "its log ends at 9 (term 2), mine at 8",
        VoteReason(VoteRule.LOG_UP_TO_DATE, candidate_log=(9, 2), voter_log=(8, 0)),
    ),
    (
        "my log is newer: it ends at 7 (term 3), its at 9 (term 2)",
        VoteReason(VoteRule.LOG_BEHIND, candidate_log=(9, 2), voter_log=(7, 3)),
    ),
    ("I voted for n5 in term 9", VoteReason(VoteRule.ALREADY_VOTED, "n5", 9)),
    ("n3 leads term 2", VoteReason(VoteRule.LEADER_KNOWN, "n3", 2)),
    ("term 4 has begun", VoteReason(VoteRule.TERM_STARTED, term=4)),
    ("my term is 8", VoteReason(VoteRule.STALE_TERM, term=8)),
    ("heard from n4 9 ms ago", VoteReason(VoteRule.LEADER_LEASE, "n4", age_ms=9)),
    ("heard from a leader 149 ms ago", VoteReason(VoteRule.LEADER_LEASE, age_ms=149)),
    ("restarted 20 ms ago, a leader may still count on me", VoteReason(VoteRule.RESTART_LEASE, age_ms=20)),
    ("I lead, a majority answered 3 ms ago", VoteReason(VoteRule.OWN_LEASE, age_ms=3)),
]


@pytest.mark.preflight
def test_examples_cover_every_code():
    assert {reason.code for *_, reason in ROLE_CHANGES} == set(RoleEvent)
    assert {reason.code for _, reason in VOTES} == set(VoteRule)


@pytest.mark.parametrize(("role", "term", "text", "expected"), ROLE_CHANGES)
def test_role_change_gets_its_cause(role, term, text, expected):
    assert migrate_event(RoleReported("n1", 0, role, term, None, text)).cause == expected
    assert migrate_report(RoleChanged(Role(role), term, None, text)).cause == expected


@pytest.mark.parametrize(("text", "expected"), VOTES)
def test_vote_gets_its_cause(text, expected):
    assert migrate_event(VoteReported("n1", 0, "n2", 9, False, False, text)).cause == expected
    assert migrate_report(VoteDecided("n2", 9, False, False, text)).cause == expected


@pytest.mark.parametrize(
    ("evidence", "expected"),
    [
        (
            "2ab5e1/3392/k2: read 'c4.1.28' by process 10200000 at n4 cannot be explained",
            ViolationDetail(("n4",), "2ab5e1/3392/k2", ("c4.1.28",), "read", 10200000),
        ),
        ("k2: cas None → 'b' by process 3 at ? cannot be explained", ViolationDetail((), "k2", (None, "b"), "cas", 3)),
        (
            "k1: n2 answered 'a', which 'b' had replaced before the read began",
            ViolationDetail(("n2",), "k1", ("a", "b")),
        ),
        (
            "2 acknowledged writes are gone: slot/r/c1.1/17: 18 was acknowledged, "
            "nothing is there, slot/r/c2.1/3: 9 was acknowledged",
            ViolationDetail(key="slot/r/c1.1/17", values=("18", None), lost=2),
        ),
        ("n1 and n10 both lead term 3", ViolationDetail(("n1", "n10"))),
    ],
)
def test_violation_gets_its_detail(evidence, expected):
    assert migrate_event(CheckStatusChanged(0, "any check", "violated", evidence, 1)).detail == expected


def test_recorded_cause_takes_precedence_over_the_text():
    event = RoleReported(
        "n1", 0, "candidate", 2, None, "n2 hands over", RoleReason(RoleEvent.PRE_VOTE_WON, ("n1", "n3"))
    )
    assert migrate_event(event) == event


def test_unknown_text_leaves_the_cause_unset():
    assert migrate_event(RoleReported("n1", 0, "follower", 2, None, "something else")).cause is None


def test_reader_fills_in_every_cause_of_a_released_recording():
    events = read_sample("dcd1897/recording-1.flt", RoleReported | VoteReported)
    assert {RoleEvent.ELECTION_WON, VoteRule.LOG_UP_TO_DATE} <= {event.cause.code for event in events}


@pytest.mark.parametrize(
    ("seat", "text", "ok", "answer", "expected"),
    [
        ("ada", "crash leader", True, "#3 crash n1", ("done", None, 3)),
        ("ada", "get pet", True, "pet = a (b) (n1, revision 7)", ("done", "a (b)", 0)),
        ("ada", "get pet", True, "pet does not exist (n1, revision 7)", ("done", None, 0)),
        ("ada", "restart all", True, "nobody was down", ("needless", None, 0)),
        ("ada", "transfer n1", False, "n1 leads already", ("needless", None, 0)),
        ("ada", "crash n9", False, "there is no n9 here", ("rejected", None, 0)),
        ("ada", "put a b", False, "unknown: timed out (asked n2)", ("failed", None, 0)),
        ("#1", "expect leader for 1s", True, "after 1.0 s n1 leads", ("met", None, 0)),
        ("ada", "Expect leader for 1s", False, "after 0 ms nobody leads", ("missed", None, 0)),
        (RECORDER, "record", False, "recording a.flt ended: No space left on device", ("recording_stopped", None, 0)),
        (RECORDER, "record", False, "history h.jsonl ended: it has its full size", ("history_stopped", None, 0)),
    ],
)
def test_old_command_response_gets_its_outcome(seat, text, ok, answer, expected):
    done = migrate_event(CommandDone(1, seat, 1, text, ok, answer))
    assert (done.outcome, done.value, done.fault) == expected
    assert migrate_event(done) is done


@pytest.mark.parametrize(
    ("text", "shape", "coarse_shape", "result", "expected"),
    [
        ("POST /rpc (charge) {}", "POST /rpc (charge)", "POST /rpc", "302 Found", ("POST", "charge", 302)),
        ("EVALSHA fdacc35 jobs ack J7", "EVALSHA fdacc35 jobs", "", "302", ("EVALSHA", "ack", 0)),
        ("EXEC (MSETEX job:?)", "EXEC (MSETEX job:?)", "EXEC (MSETEX ?)", "1", ("EXEC", "", 0)),
        ("commit;", "commit;", "", "COMMIT", ("COMMIT", "", 0)),
        ("GET /jobs", "GET /jobs", "", "", ("GET", "", 0)),
    ],
)
def test_old_request_gets_its_facts(text, shape, coarse_shape, result, expected):
    old = RequestRecord(1, 1, "n1", "n2", text, shape, 1, result=result, coarse_shape=coarse_shape)
    [request] = migrate_event(RequestsLogged(1, (old,))).records
    assert (request.command, request.operation, request.http_status) == expected


def test_current_request_is_not_parsed():
    request = RequestRecord(1, 1, "n1", "n2", "EVALSHA 12ab345 lock:7 alice", "EVALSHA 12ab345 lock:?", 1)
    event = RequestsLogged(1, (replace(request, command="EVALSHA"),))
    assert migrate_event(event) == event


def test_old_disk_lines_become_crash_events():
    [stop] = read_sample("529c98ffb/repro-11-crash-point.json", CrashObserved)
    assert stop.point
    [loss] = read_sample("80468238/repro-8.json", CrashObserved)
    assert loss.lost_count == len(loss.lost) == 1


def test_recording_with_crash_events_gets_no_second_ones():
    assert len(read_sample("03a7d3d73/repro-12-torn.json", CrashObserved)) == 2


def test_witness_that_is_only_text_gets_its_messages():
    [result] = read_sample("8989f0a1/recording-1-own.flt", RunChecked)
    cited = result.cited[-1]
    assert (cited.client, cited.node, cited.invoked_us) == ("c7", "n0", 14_508_000)
    assert 0 < cited.request_id < cited.response_id


def test_text_witness_of_servers_gets_its_clients_and_times():
    [opened] = read_sample("8989f0a1/recording-1-servers.flt", LabOpened)
    result = RunChecked(1, witness=("key 0, initial value: none", "0.4321 to 0.4327 s: c2 wrote 1 on n1"))
    [cited] = cite_witness(result, [opened]).cited
    assert (cited.row, cited.client, cited.invoked_us) == (1, "c2", 432_100)
