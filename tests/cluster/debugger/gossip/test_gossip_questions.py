"""Questions about suspicions and rumors, in a simulated run and in recordings of it."""

from functools import cache
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from cluster.core.detect.events import VerdictChanged
from cluster.core.errors import ProtocolError, UsageError
from cluster.core.raft.ready import Tick
from cluster.debugger import claims
from cluster.debugger.answers.rendering import render
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.debugger import NotReached, ReadOnlyDebugger
from cluster.debugger.detector import claims as detector_claims
from cluster.debugger.gossip import claims as gossip_claims
from cluster.debugger.gossip.updates import check_gossip_is_traced
from cluster.debugger.raft import claims as raft_claims
from cluster.debugger.traces.trace import RunTrace
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.setup import Setup
from cluster.telemetry.events import LabOpened
from cluster.telemetry.tracing.turn_reports import capture_turn, decode_turn_reports, encode_turn_reports
from tests.cluster.debugger import live_reports
from tui.cli.debug.repro_files import load_repro

pytestmark = pytest.mark.exhaustive

PAUSE, ISOLATION = 1, 2  # fault ids
SETUP = Setup(
    seed=52,
    nodes=9,
    steps=7_000,
    uniform_environment=True,
    fault_kinds=(),
    schedule=("at 1 pause n3 for 3s", "at 1 isolate n7 for 2s", "at 1.1 rumour tea"),
)


@cache
def finished_debugger(setup):
    debugger = Debugger(setup, lambda name, data: None)
    debugger.run.finish()
    return debugger


def ask(*lines, debugger=None):
    """Run commands from the start of the run, and return the claims of the last answer."""
    debugger = debugger or finished_debugger(SETUP)
    debugger.step = 0
    answers = [debugger.execute(line) for line in lines]
    return [reason.claim for reason in answers[-1].reasons]


def only(answer, kind):
    return [claim for claim in answer if isinstance(claim, kind)]


def faults_in(answer):
    return {claim.fault for claim in only(answer, claims.FaultStarted | claims.FaultActive)}


def recorded(trace, *, with_gossip_state=True):
    """Pass a simulated trace through the wire format and the merger, as a live lab's reports would."""
    opened = LabOpened(
        live_reports.START_US, "run", 52, SETUP.members, SETUP.voters, "", 3, 8.0, "akka", 0, 0, 0, 3, 0.0, "", ()
    )
    run = RecordedRun(opened, over=True)
    for event in live_reports.events(trace):
        run.add_event(event)
    for node, body in live_reports.reports(trace, SETUP.members):
        reports = msgspec.msgpack.decode(body)
        run.add_reports(node, body if with_gossip_state else msgspec.msgpack.encode([each[:9] for each in reports]))
    run.merge_until(1 << 62)
    return ReadOnlyDebugger(run, lambda name, data: None)


@pytest.mark.parametrize(
    ("question", "faults"),
    [
        ("why n3 suspected", {PAUSE}),
        ("why n7 suspected", {ISOLATION}),
        ("why n1 suspected by n7", {ISOLATION}),
        ("why rumour", {PAUSE, ISOLATION}),
        ("why rumor at n3", {PAUSE}),
        ("WHY  Rumour TEA at N7", {ISOLATION}),
        ("why rumor at n2", set()),
    ],
)
def test_answer_names_the_responsible_faults_and_no_others(question, faults):
    assert faults_in(ask(question)) == faults


LIVE_RATE = "at 0.1 rumour"  # a rumor makes the simulated nodes gossip as often as real ones
# n3 has three faults, of which only the partition (#3) matters. Gossip does not use the disk.
BYSTANDERS = (
    "at 0.5 latency n3 2ms",
    "at 0.6 dup n3 1%",
    "at 1 partition n3 > rest for 2s",
    "at 1 disk n1,n3 slow 5ms",
)


@pytest.mark.parametrize(
    ("question", "faults"),
    [
        ("why rumor", [3]),
        ("why n1 suspected by n3", [3]),
        ("why n3 suspected by n1", [3]),
        *((f"why rumor at {node}", []) for node in ("n1", "n2", "n4", "n5")),
    ],
)
def test_fault_that_did_not_affect_the_messages_is_not_cited(question, faults):
    debugger = finished_debugger(replace(SETUP, nodes=5, schedule=(*BYSTANDERS, "at 1.5 rumour from n2 tea")))
    assert [claim.fault for claim in only(ask(question, debugger=debugger), claims.FaultStarted)] == faults


@pytest.mark.parametrize(
    ("partition", "route", "is_reply_path"),
    [("n3 > rest", "from n3 to n1", True), ("rest > n3", "to n3 lost", False), ("n3 | rest", "between n3 and", False)],
)
def test_lost_gossip_has_its_direction(partition, route, is_reply_path):
    debugger = finished_debugger(replace(SETUP, nodes=5, schedule=(f"at 1 partition {partition} for 2s", LIVE_RATE)))
    lost = only(ask("why n1 suspected by n3", debugger=debugger), gossip_claims.GossipLost)[0]
    assert route in render(lost)
    assert lost.is_reply_path == is_reply_path


def test_latency_is_cited_only_in_the_direction_that_delayed_the_heartbeats():
    schedule = ("at 1 latency n3 > rest 900ms for 2s", "at 1 latency n1 > n2 900ms for 2s", LIVE_RATE)
    debugger = finished_debugger(replace(SETUP, nodes=5, schedule=schedule))
    assert faults_in(ask("why n3 suspected by n4", debugger=debugger)) == {1}


def test_suspicion_has_the_figures_and_the_relay_path_of_the_last_heartbeat():
    answer = ask("to n7 suspected by n1", "why")
    assert answer == ask("to 2s", "why n7 suspected by n1")
    (reading,) = only(answer, detector_claims.PhiReading)
    assert reading.is_suspected
    assert reading.phi >= reading.threshold
    hops = only(answer, gossip_claims.HeartbeatReceived)
    assert (hops[0].node, hops[-1].sender) == ("n1", "n7")
    assert only(answer, detector_claims.ArrivalStatistics)
    assert {lost.losses.fault for lost in only(answer, gossip_claims.GossipLost)} == {ISOLATION}


def test_paused_node_that_is_not_suspected_yet_has_its_remaining_time():
    summary, reading, *causes = ask("to 1.2s", "why n3 suspected")
    assert (summary.observers, reading.is_suspected) == ((), False)
    assert 200_000 <= reading.silence_us < reading.limit_us
    assert faults_in(causes) == {PAUSE}


def test_ended_suspicion_is_explained_unless_the_question_is_negated():
    started, cause, *rest, reading = ask("why n3 suspected by n1")
    assert not reading.is_suspected
    assert (type(started), type(cause)) == (detector_claims.SuspicionStarted, claims.FaultStarted)
    assert PAUSE in faults_in([cause, rest[0]])
    assert only(rest, detector_claims.SuspicionEnded)
    assert not only(ask("why n3 not suspected by n1"), detector_claims.SuspicionStarted)


def test_bare_why_explains_the_subject_that_was_searched_for():
    ended, *_ = ask("to n5 cleared by n7", "why")
    assert (ended.node, ended.subject) == ("n7", "n5")


def test_each_suspicion_is_explained_with_the_settings_of_its_time():
    schedule = ("at 0.5 pause n3 for 700ms", "at 1.5 tune threshold 12", "at 2 pause n4 for 1s")
    debugger = finished_debugger(replace(SETUP, nodes=5, steps=5_000, schedule=schedule))
    for subject, threshold, retunings in (("n3", 8, 0), ("n4", 12, 1)):
        answer = ask(f"why {subject} suspected by n1", debugger=debugger)
        then, now = only(answer, detector_claims.PhiReading)
        assert (now.threshold, then.threshold) == (12, threshold)
        assert len(only(answer, gossip_claims.SettingsApplied)) == retunings


def test_rumor_that_is_still_spreading_lists_the_missing_nodes():
    spread, *causes = ask("to 2s", "why rumor")
    assert spread.missing == ("n3", "n7")
    assert faults_in(causes) == {PAUSE, ISOLATION}


def test_node_that_crashed_before_the_rumor_arrived_does_not_count():
    debugger = finished_debugger(replace(SETUP, nodes=5, schedule=("at 1 crash n5 for 1s", "at 1.5 rumour from n2")))
    during, after = (ask(f"to {time}", "why rumor", debugger=debugger) for time in ("1.9s", "3s"))
    assert (during[0].reached, during[0].uncounted) == (("n1", "n2", "n3", "n4"), ("n5",))
    assert [replace(after[0], step=0), *after[1:]] == [replace(during[0], step=0), *during[1:]]
    started, *causes = ask("why rumor at n5", debugger=debugger)
    assert (started.input, faults_in(causes)) == (claims.StartInput(), {1})


def test_why_node_lists_only_its_current_faults():
    assert faults_in(ask("to 2s", "why n3")) == {PAUSE}
    assert not only(ask("to 3.5s", "why n7"), claims.FaultActive)
    non_voter = ask("to 2s", "why n7")
    assert only(non_voter, raft_claims.NonVoter)
    assert faults_in(non_voter) == {ISOLATION}


def test_show_lists_every_node():
    readings = only(ask("to 2s", "show n1 phi"), detector_claims.PhiReading)
    assert [reading.subject for reading in readings if reading.is_suspected] == ["n3", "n7"]
    assert [view.subject for view in ask("to 2s", "show n1 gossip")] == list(SETUP.members)


@pytest.mark.parametrize(
    "line",
    [
        "why n12 suspected",
        "why n1 suspected by n12",
        "why n1 suspected by n1",
        "why rumor at n12",
        "why suspected foo",
        "why n1 suspected by",
        "why n1 not",
        "show n12 phi",
    ],
)
def test_invalid_question_is_a_usage_error(line):
    with pytest.raises(UsageError) as error:
        ask(line)
    assert not isinstance(error.value, NotReached)


@pytest.mark.parametrize(
    ("bug", "evidence"),
    [
        ("reuse_generation", gossip_claims.GenerationStarted),
        ("purge_tombstones_early", gossip_claims.DeletionSkipped),
        ("count_stale_heartbeats", detector_claims.StaleHeartbeatCounted),
        ("ignore_local_pause", detector_claims.SuspicionStarted),
    ],
)
def test_violation_shows_what_the_bug_did_and_the_fault_that_exposed_it(bug, evidence):
    repro = load_repro(str(Path(__file__).parents[2] / "sim" / "repros" / f"{bug}.json"))
    answer = ask("why violation", debugger=Debugger(repro.setup, lambda name, data: None))
    assert only(answer, evidence)
    assert faults_in(answer)


def test_recording_gives_the_same_causes_as_the_simulation():
    recording = recorded(finished_debugger(SETUP).run.trace)
    for question in ("why n7 suspected by n1", "why rumor at n7"):
        answer = ask(question, debugger=recording)
        assert [type(claim) for claim in answer] == [type(claim) for claim in ask(question)]


@pytest.mark.parametrize("line", ["why n3 suspected", "find suspected", "why rumor", "show n1 phi", "show n1 gossip"])
def test_recording_from_an_older_release_says_that_it_lacks_the_data(line):
    with pytest.raises(NotReached, match="older release"):
        ask(line, debugger=old_recording())


def test_trace_that_awaits_its_first_snapshot_is_not_blamed_on_an_older_release():
    whole = old_recording().run.trace
    joined_late = RunTrace(whole.protocols)
    for turn in whole.turns[100:110]:
        joined_late.add(turn)
    check_gossip_is_traced(joined_late)


def test_trimmed_trace_keeps_only_the_faults_that_are_still_active():
    debugger = finished_debugger(SETUP)
    step = debugger.run.step_at(3_500_000)  # the isolation has ended, and the pause has not
    trimmed = debugger.run.trace.trimmed_to(step, SETUP.members)
    assert [each.event.id for each in trimmed.events if each.step <= step] == [PAUSE]


@cache
def old_recording():
    return recorded(finished_debugger(SETUP).run.trace, with_gossip_state=False)


def test_report_with_an_unknown_detector_is_rejected():
    note = capture_turn(1, 1, Tick(), (), events=[VerdictChanged("n2", True, 8.0, "oracle", 5)])
    with pytest.raises(ProtocolError):
        decode_turn_reports(encode_turn_reports([note]))
