"""The story of scripted events and of recordings."""

from itertools import product
from pathlib import Path

import msgspec
import pytest

from cluster.core.types import FRAME_BYTES_MAX, MS
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.lab.session.playback import Playback
from cluster.lab.session.recording import Recording
from cluster.telemetry import events as e
from cluster.telemetry.event_types.traffic import KIND_USER_NODES, PHASE_RUNNING, PhaseChanged
from cluster.telemetry.fold import fold_all
from cluster.telemetry.run_story.model import EFFECTS_MAX, ENTRIES_MAX, Story, list_effects
from cluster.telemetry.run_story.wording import describe_action, describe_delay, describe_effect
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.run_story.runs import simulate

RELEASED = Path(__file__).parents[3] / "released"


def lab(*events, size=3, **settings):
    nodes = tuple(f"n{number + 1}" for number in range(size))
    opened = e.LabOpened(
        0, "", 0, nodes, nodes[:3], "lan", 2, 8, "", 50 * MS, 150 * MS, 100 * MS, 3, 0, "", (), **settings
    )
    started = [e.ProcessChanged(1, node, "up", 1, 1, "") for node in nodes]
    return fold_all(EMPTY, [opened, *started, elect(100, "n1", 1), *events])


def elect(ms, node, term):
    return e.RoleReported(node, ms * MS, "leader", term, node, "")


def fault(ms, number, command):
    verb, targets, *_ = command.split()
    return e.FaultBegan(ms * MS, number, verb, command, command, tuple(targets.split(",")), 0, "user")


def suspect(ms, observer, subject, *, is_suspected=True):
    return e.SuspicionChanged(observer, ms * MS, subject, is_suspected, 80, "", 400 * MS)


def read(view):
    """Return each entry after the start, as its action followed by its effects."""
    return [
        [describe_action(view, entry), *(describe_effect(view, effect) for effect in list_effects(entry))]
        for entry in view.story.entries[1:]
    ]


def test_unrelated_effects_stand_alone_during_a_fault():
    view = lab(fault(1000, 1, "pause n3"), suspect(1400, "n1", "n3"), suspect(1500, "n1", "n2"), elect(1600, "n2", 2))
    assert read(view) == [["pause n3", "n1 suspects n3"], ["", "n1 suspects n2", "n2 becomes leader of term 2"]]


def test_fault_at_the_end_of_a_silence_is_not_its_cause():
    assert read(lab(fault(1000, 1, "pause n3"), suspect(1010, "n1", "n3"))) == [["pause n3"], ["", "n1 suspects n3"]]


@pytest.mark.parametrize(("delays_ms", "cause"), [((1,), ""), ((500, 1), "latency n3 500ms"), ((500, 600), "")])
def test_slow_link_is_a_cause_only_if_it_is_severe_and_has_no_rival(delays_ms, cause):
    events = []
    for number, delay_ms in enumerate(delays_ms, 1):
        link = LinkFault("n3", "n1", delay_us=sum(delays_ms[:number]) * MS, fault_id=number)
        events += [
            fault(1000, number, f"slow n3 {delay_ms}ms"),
            e.FaultPlanChanged(1000 * MS, FaultPlan(links=(link,)), ()),
        ]
    assert [cause, "n1 suspects n3"] in read(lab(*events, suspect(1400, "n1", "n3")))


def test_delay_excludes_a_freeze():
    freeze = [e.FreezeChanged(1100 * MS, True), e.FreezeChanged(9100 * MS, False)]
    view = lab(fault(1000, 1, "pause n1"), *freeze, elect(9200, "n2", 2))
    entry = view.story.entries[-1]
    assert describe_delay(view, entry, entry.effects[0].at_us) == "+200 ms"


def test_unexpected_exit_has_the_effects_of_a_crash():
    view = lab(
        e.ProcessChanged(1000 * MS, "n1", "down", 0, 1, ""),
        e.UnexpectedExit(1000 * MS, "n1", 1, "SIGKILL from outside", "SIGKILL", None, (), False),
        elect(1200, "n2", 2),
        suspect(1400, "n2", "n1"),
        e.ProcessChanged(2000 * MS, "n1", "starting", 2, 2, ""),
        suspect(2100, "n2", "n1", is_suspected=False),
    )
    assert read(view) == [
        ["n1 is down: SIGKILL from outside", "n2 becomes leader of term 2", "n2 suspects n1"],
        ["n1 restarts", "n2 trusts n1 again"],
    ]


def test_clients_measure_the_outage_of_user_nodes():
    counts = [
        e.OpsCounted(ms * MS, 20, ok, 0, 0, 0, 0, 20, gap_ms * MS)
        for ms, ok, gap_ms in ((1000, 9, 0), (1500, 9, 500), (2000, 12, 700))
    ]
    view = lab(PhaseChanged(200 * MS, PHASE_RUNNING), fault(1000, 1, "pause n1"), *counts, kind=KIND_USER_NODES)
    assert read(view) == [["pause n1", "no request succeeds", "requests work again"]]


def test_reset_explains_its_election():
    stops = [e.ProcessChanged(2000 * MS, node, "down", 0, 1, "") for node in ("n1", "n2", "n3")]
    starts = [e.ProcessChanged(2300 * MS, node, "starting", 2, 2, "reset") for node in ("n1", "n2", "n3")]
    view = lab(*stops, *starts, elect(2500, "n2", 1), e.CommandDone(2600 * MS, "user", 1, "reset", True, ""))
    assert read(view) == [["reset", "n2 becomes leader of term 1"]]
    assert view.story.entries[-1].at_us == 2300 * MS


def test_floods_displace_neither_an_active_fault_nor_a_violation():
    violation = e.CheckStatusChanged(1300 * MS, "linearizable", "violated", "stale read", 1)
    view = lab(fault(1000, 1, "pause n1"), elect(1200, "n2", 2), violation, violation)
    votes = [
        e.VoteReported("n3", 2000 * MS, "n2", 3, True, False, ""),
        e.RoleReported("n3", 2000 * MS, "precandidate", 2, None, ""),
    ]
    assert fold_all(view, votes * 600).story is view.story
    commands = [e.CommandDone(3000 * MS, "user", 1, "crash n9", False, "no such node")] * 100
    flooded = fold_all(view, [*commands, *(elect(4000 + term, "n2", term) for term in range(3, 60))])
    assert len(flooded.story.entries) == ENTRIES_MAX
    assert flooded.story.entries[:2] == view.story.entries[1:]
    assert max(len(entry.effects) for entry in flooded.story.entries) == EFFECTS_MAX
    assert ["crash n9 failed: no such node"] in read(flooded)


@pytest.mark.exhaustive
def test_partition_of_100_nodes_is_two_lines_and_fits_in_a_frame():
    nodes = tuple(lab(size=100).nodes)
    sides = (nodes[:60], nodes[60:])
    pairs = [*product(*sides), *product(*reversed(sides))]
    plan = FaultPlan(links=tuple(LinkFault(*pair, cut=True, fault_id=1) for pair in pairs))
    began = [fault(1000, 1, "cut " + " | ".join(map(",".join, sides))), e.FaultPlanChanged(1000 * MS, plan, sides)]
    view = lab(*began, *(suspect(1400, *pair) for pair in pairs), size=100)
    assert read(view) == [["partition 60 nodes | rest", "60 nodes suspect 40 nodes", "40 nodes suspect 60 nodes"]]
    story = view.story
    for _ in range(ENTRIES_MAX):
        story = story.with_entry(view.story.entries[-1]).with_obstacle(view.story.obstacles[-1])
    encoded = msgspec.msgpack.encode(story)
    assert len(encoded) < FRAME_BYTES_MAX / 3
    assert msgspec.msgpack.decode(encoded, type=Story) == story


@pytest.mark.exhaustive
def test_election_that_waited_for_a_quorum_is_under_the_restart():
    crash, restart = read(fold_all(EMPTY, simulate("at 1 crash n1,n2,n3; at 2 restart n1", 4)))[-2:]
    assert crash[:2] == ["crash n1,n2,n3", "no quorum: writes stop"]
    assert restart[:2] == ["n1 restarts", "a quorum is back"]
    assert "writes commit again" in restart
    assert any("becomes leader" in effect for effect in restart)


@pytest.mark.exhaustive
@pytest.mark.parametrize("path", sorted(RELEASED.glob("*/*.flt")), ids=lambda path: f"{path.parent.name}/{path.name}")
def test_released_recording_has_the_same_story_after_seeking(path):
    recording = Recording(str(path))
    whole = fold_all(EMPTY, recording.events(0, recording.event_count))
    playback = Playback(recording)
    stories = [playback.seek(playback.length_us // divisor).story for divisor in (2, 1, 2)]
    recording.close()
    assert read(whole)
    assert stories[0] == stories[2]
    assert stories[1] == whole.story


@pytest.mark.exhaustive
def test_membership_change_names_its_nodes_and_precedes_its_effects():
    events = simulate("at 1 remove leader; at 2 add n6; at 3 add n7 learner; at 4 replace n6 n7", 5.5, nodes=7)
    view = fold_all(EMPTY, events)
    first, second = view.leader_terms
    removal, *others = [entry for entry in read(view) if not entry[0].startswith("rumor")]
    assert removal[:2] == [f"remove {first.node}", "committed: 4 voters"]
    assert f"{second.node} becomes leader of term 2" in removal
    assert others == [[text, "committed: 5 voters"] for text in ("add n6", "add n7 learner", "replace n6 n7")]
