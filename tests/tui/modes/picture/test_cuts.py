"""Cut links in a still picture."""

import asyncio

import pytest

from cluster.debugger.picture.clip import Clip
from cluster.debugger.picture.frames import Film
from scenarios.talks.simulated import SimulatedPerformance
from scenarios.talks.talk import Step, Talk
from tui.modes.picture.panes import summary
from tui.modes.picture.panes.picture import render_frame
from tui.modes.picture.panes.traffic import list_links
from tui.state import UiState


def stage(commands, nodes=5, voters=0):
    steps = (Step(caption="", prepare=tuple(commands.split("; ")), until="1ms"),)
    talk = Talk(title="", steps=steps, nodes=nodes, voters=voters, simulated=True)
    (scene,) = asyncio.run(SimulatedPerformance(talk).perform(0))
    return scene, Film(Clip(scene.footage, scene.focus)).frame_at(0.0)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "commands",
    [
        "partition n1 > rest",
        "partition ring",
        "partition bridge",
        "remove n2; to 10ms; partition bridge",
        "add n6; to 200ms; partition ring",
        "partition n1 | n2; partition n3 > n4; undo",
    ],
)
def test_frame_has_exactly_the_links_that_the_network_blocks(commands):
    scene, frame = stage(commands, nodes=6, voters=5)
    assert frame.cuts
    assert frame.cuts == {(link.source, link.target) for link in scene.cluster.plan.links if link.cut}


@pytest.mark.parametrize("size", [(78, 14), (118, 26), (44, 30)])
def test_cuts_are_named_with_their_direction(size):
    _, frame = stage("partition n1 | n3; partition n4 > n2")
    text = "".join(text for row in render_frame(frame, UiState(), *size) for text, _ in row)
    assert "n1 ╳ n3" in text
    assert "n2 ╳← n4" in text


def test_every_cut_becomes_a_blocked_link():
    _, frame = stage("partition n1 | n3; partition n4 > n2; partition n2 > n5")
    blocked = [(link.source, link.target) for link in list_links(frame, is_crowded=False) if link.is_blocked]
    assert blocked == [("n1", "n3"), ("n2", "n5"), ("n4", "n2")]


def test_links_across_a_complete_partition_are_left_to_its_wall():
    _, frame = stage("partition n1,n2 | rest; partition n3 > n1,n4")
    assert frame.cuts == {("n3", "n4")}


@pytest.mark.parametrize(
    ("commands", "verdict"),
    [
        ("crash n5", "correct: n5 has crashed"),
        ("pause n5 5s", "false alarm: n5 is alive, only paused"),
        ("isolate n5", "correct: n5 is unreachable"),
        ("isolate n5; pause n5 5s", "correct: n5 is unreachable"),
    ],
)
def test_suspicion_is_judged_by_the_links_too(commands, verdict):
    step = Step(caption="", prepare=tuple(commands.split("; ")), until="2s", view="suspicion", peer="n5")
    (scene,) = asyncio.run(SimulatedPerformance(Talk(title="", steps=(step,), nodes=5, simulated=True)).perform(0))
    clip = Clip(scene.footage, scene.focus)
    frame = Film(clip).frame_at(clip.end_s)
    assert summary._describe_news(frame).wordings[0] == verdict
