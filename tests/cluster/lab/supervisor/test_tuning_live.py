"""Tuning and heartbeat reports with real node processes. Each node reports the settings that it actually uses."""

import pytest

from cluster.core.types import SECOND
from cluster.lab.session.playback import Playback
from cluster.telemetry.events import SuspicionChanged, TuningChanged
from cluster.telemetry.reducers.heartbeat_reports import peer_samples
from cluster.telemetry.specs import LabSpec

pytestmark = pytest.mark.processes


def tuning_of(view, node):
    """Return the settings in the newest report of the node's current process, or None."""
    samples = peer_samples(view, node, "n2" if node == "n1" else "n1")
    return samples[-1].tuning if samples and samples[-1].epoch == view.nodes[node].epoch else None


def is_applied_everywhere(view):
    return all(tuning_of(view, node) == view.tuning for node in view.nodes)


def arrivals(view, observer, peer, since_us):
    return [at for sample in peer_samples(view, observer, peer) for at in sample.arrivals_us if at > since_us]


@pytest.mark.exhaustive
async def test_tuning_reaches_every_node_and_is_replayed(labs, tmp_path):
    recording = str(tmp_path / "a.flt")
    lab = await labs.open(LabSpec(nodes=4, voters=3, seed=7, record=recording, tracing=True, tuning=(("fanout", "2"),)))
    start = (await lab.until(is_applied_everywhere)).tuning
    assert start.fanout == 2

    await lab.order("pause n3 1min")
    await lab.order("crash n4")
    await lab.until(lambda view: (view.nodes["n3"].process, view.nodes["n4"].process) == ("paused", "down"))
    operator = await labs.attach(lab, "bob")
    assert peer_samples(operator.view, "n1", "n2"), "an attaching client receives the history"
    await operator.order("tune detector timeout timeout 4s")
    await lab.until(lambda view: tuning_of(view, "n1") == view.tuning != start)
    assert tuning_of(lab.view, "n3") == start
    await lab.order("heal")
    await lab.ask("add n5")  # the node starts whether or not the membership change commits in time
    tuned = (await lab.until(lambda view: "n5" in view.nodes and is_applied_everywhere(view))).tuning

    await lab.until(lambda view: arrivals(view, "n1", "n4", view.nodes["n4"].since_us))
    crash = await lab.fault("crash n4")

    def verdicts():
        return [
            v for v in lab.all_of(SuspicionChanged) if v.subject == "n4" and v.is_suspected and v.at_us > crash.at_us
        ]

    await lab.until(lambda _: verdicts())
    assert verdicts()[0].detector == "timeout"
    assert verdicts()[0].silence_us >= 4 * SECOND

    await operator.order("undo")
    await lab.until(lambda view: tuning_of(view, "n1") == start)
    await lab.session.close(end=True)
    await lab.over()

    playback = Playback.open(recording)
    tuned_us, undone_us = (event.at_us - playback.recording.began_us for event in lab.all_of(TuningChanged))
    assert playback.seek(tuned_us - 1).tuning == start
    view = playback.seek((tuned_us + undone_us) // 2)
    assert (view.tuning, view.lab.detector) == (tuned, "timeout")
    replayed = peer_samples(playback.seek(playback.length_us), "n1", "n2")
    assert replayed[-1] == peer_samples(lab.view, "n1", "n2")[-1]
    await playback.close()


@pytest.mark.exhaustive
async def test_longer_interval_slows_heartbeats_without_a_suspicion(labs):
    # The long acceptable pause absorbs a loaded machine, but not a gap of the new interval.
    lab = await labs.open(LabSpec(nodes=2, seed=7, workload_rate=0, tuning=(("acceptable-pause", "1500ms"),)))
    await lab.until(lambda view: len(arrivals(view, "n1", "n2", 0)) >= 10 and arrivals(view, "n2", "n1", 0))
    done = await lab.order("tune interval 2500ms")
    applied_us = (await lab.until(is_applied_everywhere)).now_us
    view = await lab.until(lambda view: len(arrivals(view, "n1", "n2", applied_us)) >= 2)
    assert peer_samples(view, "n1", "n2")[-1].mean_us > SECOND
    assert view.nodes["n1"].state.gossip_bytes_sent > 0
    assert not [
        verdict for verdict in lab.all_of(SuspicionChanged) if verdict.is_suspected and verdict.at_us > done.at_us
    ]
