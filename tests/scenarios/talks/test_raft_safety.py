"""The talk `raft-safety`, compared with the Raft paper and with the simulated nodes' own state.

Run this module to print a digest of all frames, for comparison between processes.
"""

import asyncio
import hashlib
import os
import re
import subprocess
import sys
from functools import cache

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from cluster.debugger.answers.violations import list_violations
from cluster.debugger.picture.clip import Clip
from cluster.debugger.picture.frames import Film
from cluster.telemetry.display.check_names import display_check
from scenarios.talks.loading import load_talk
from scenarios.talks.simulated import SimulatedPerformance
from tests.tui.modes.picture.test_frames import draw as draw_frame
from tests.tui.modes.picture.test_frames import read_log
from tui.modes.picture.panes.picture import render_frame
from tui.state import UiState

pytestmark = pytest.mark.exhaustive

TALK = load_talk("raft-safety")
BROKEN = "Figure 8 without the commit rule"
CORRECT = "Figure 8 with the commit rule"
OTHER_ENDING = "Figure 8, the other ending"

# Figure 8 of the extended paper (figure 3.7 of the thesis): the terms in the logs of S1 to S5, from index 1.
# n1 to n5 are S1 to S5, and the talk has the same indexes and terms. Without the commit rule, the entries are the
# client's writes. With it, they are the leaders' no-ops, so in (d) S5's no-op of term 5 follows at index 3.
FIGURE_8 = {
    "a": [[1, 2], [1, 2], [1], [1], [1]],
    "b": [[1, 2], [1, 2], [1], [1], [1, 3]],
    "c": [[1, 2, 4], [1, 2], [1, 2], [1], [1, 3]],
    "d": [[1, 3], [1, 3], [1, 3], [1, 3], [1, 3]],
    "e": [[1, 2, 4], [1, 2, 4], [1, 2, 4], [1], [1, 3]],
}


def rehearse(talk):
    """Return the scenes of each part, by its title."""
    performance = SimulatedPerformance(talk)
    ends = [*talk.part_starts[1:], len(talk.steps)]
    return {talk.part_title(end - 1): asyncio.run(performance.perform(end - 1)) for end in ends}


@cache
def parts():
    return rehearse(TALK)


def draw(film, screen_s, size=(80, 17), **ui):
    rows = render_frame(film.frame_at(screen_s), UiState(**ui), *size)
    return "\n".join("".join(text for text, _ in row) for row in rows)


def draw_end(scene):
    film = Film(Clip(scene.footage, scene.focus))
    return draw_frame(film.frame_at(film.clip.end_s), (80, 17), caption=scene.caption)


def draw_all(scene, **options):
    film = Film(Clip(scene.footage, scene.focus))
    return [draw(film, screen_s, **options) for screen_s in film.list_stops()]


def digest_frames():
    digest = hashlib.sha256()
    for scene in (scene for scenes in parts().values() for scene in scenes):
        film = Film(Clip(scene.footage, scene.focus))
        frames = map(film.frame_at, film.list_stops())
        digest.update(repr((scene.caption, [render_frame(frame, UiState(), 118, 26) for frame in frames])).encode())
    return digest.hexdigest()


def copy_hosts(scene):
    return scene.run.fork(scene.footage.last_step)._world.hosts


def read_logs_from_disk(scene):
    """Return the terms in the log with which each node would restart."""
    return [[entry.term for entry in host.disk.recover().entries] for host in copy_hosts(scene).values()]


def failed_checks(scene):
    """Return the checks that have failed since the part began, including its unseen preparation."""
    return [display_check(check.check_name) for _, check in list_violations(scene.footage.trace)]


@pytest.mark.parametrize(
    ("part", "panel", "leader", "commit", "no_op"),
    [
        (BROKEN, "a", "n1", 1, []),
        (BROKEN, "b", "n5", 1, []),
        (BROKEN, "c", "n1", 2, []),
        (BROKEN, "d", "n5", 2, []),
        (CORRECT, "b", "n5", 1, []),
        (CORRECT, "c", "n1", 0, []),  # a restart forgets the commit index
        (CORRECT, "d", "n5", 3, [5]),
        (OTHER_ENDING, "e", "n1", 3, []),
    ],
)
def test_panel_of_figure_8_has_the_papers_logs(part, panel, leader, commit, no_op):
    (scene,) = [scene for scene in parts()[part] if scene.caption.startswith(f"({panel})")]
    expected = [log + no_op for log in FIGURE_8[panel]]
    assert read_logs_from_disk(scene) == expected
    replica = copy_hosts(scene)[leader].replica
    assert (replica.role, replica.raft.commit) == ("leader", commit)
    drawing, lines = draw_end(scene)
    drawn = [" ".join(read_log(drawing, lines, node).values()) for node in scene.footage.nodes]
    assert [[int(term) for term in re.findall(r"t(\d)", log)] for log in drawn] == expected


def test_only_the_parts_with_a_bug_fail_a_check():
    failures = {title: failed_checks(scenes[-1]) for title, scenes in parts().items() if failed_checks(scenes[-1])}
    assert failures.keys() == {BROKEN, "A stale read"}
    assert failures[BROKEN][0] == "leader completeness"
    assert failures["A stale read"] == ["linearizability"]


@pytest.mark.slow
def test_every_process_draws_the_same_frames():
    environment = {**os.environ, "PYTHONHASHSEED": "68"}
    other = subprocess.run(
        [sys.executable, "-m", __name__], env=environment, capture_output=True, text=True, check=True
    )
    assert other.stdout.strip() == digest_frames()


@pytest.mark.parametrize(
    ("part", "number", "during", "at_end"),
    [
        ("A split vote", 1, ["crash n1", "no:voted"], ["n5 rejects n2 (voted)"]),
        ("The election restriction", 0, ["put x=1", "done"], ["t1 x=1     ✓", "put x=1 → done"]),
        ("The election restriction", 1, ["no: your log is behind"], ["rejects: log"]),
        ("A stale read", 1, ["◀ get x", "x=1 ▶"], ["get x → x=1", "linearizability violated"]),
        ("ReadIndex", 1, ["hb ✗"], ["get x → no reply yet"]),
        ("A membership change", 3, ["✗ ack lost"], ["acks of #5: 2 of 3 old, 2 of 5 new"]),
        ("A membership change", 4, ["yes"], ["votes for n3: 1 of 3 old, 3 of 5 new"]),
        (CORRECT, 0, ["n1 restarts", "✗ vote? lost"], ["rejects: log"]),
        (BROKEN, 3, ["put x=4"], ["put x=4 → no reply yet"]),
        ("Catching up from a snapshot", 1, ["n5 restarts", "snapshot ▶"], ["n5 installs the snapshot"]),
    ],
)
def test_smallest_picture_shows_what_the_step_is_about(part, number, during, at_end):
    *earlier, last = draw_all(parts()[part][number])
    assert [text for text in during if not any(text in frame for frame in earlier)] == []
    assert [text for text in at_end if text not in last] == []


def test_client_leaves_when_its_node_crashes():
    assert "client" in draw_all(parts()[BROKEN][4])[-1]
    assert "client" not in draw_all(parts()[BROKEN][5])[-1]


def test_node_is_labeled_by_the_configuration_in_its_own_log():
    removed, sent, stored = (draw_all(scene)[-1] for scene in parts()["A membership change"][:3])
    assert removed.count("voted for n1") == 2  # not the observers
    for picture, expected in ((sent, (1, 0)), (stored, (3, 2))):
        assert (picture.count("old+new"), picture.count("new voter")) == expected


@pytest.mark.parametrize(
    ("commands", "expected"),
    [
        (("crash n4,n5", "to 1ms", "restart n5"), ["crash n4,n5", "n5 restarts"]),
        (("pause n5 for 1s", "to 1ms", "resume n5"), ["pause n5 for 1s", "n5 resumes"]),
        (("pause n5 for 1s", "to 1ms", "crash n5"), ["pause n5 for 1s", "crash n5"]),
    ],
)
def test_notes_name_only_the_node_that_runs_again(commands, expected):
    step = replace(TALK.steps[0], do=commands, until="1ms", expect=())
    ((scene,),) = rehearse(replace(TALK, steps=(step,))).values()
    assert [note.text for note in Film(Clip(scene.footage, scene.focus)).notes] == expected


def test_every_vote_message_is_in_the_picture_and_a_rejection_has_its_reason():
    for scene in (scene for scenes in parts().values() for scene in scenes):
        labels = {flight.sent.number: flight.label.text for flight in Clip(scene.footage, scene.focus).flights}
        for sent in (sent for turn in scene.footage.list_turns() for sent in turn.sent):
            if sent.kind == "VoteResponse":
                rejection = "no:voted" if "voted" in sent.message.reason else "no:log"
                assert labels[sent.number] == ("yes" if sent.message.granted else rejection)


def test_each_violation_is_explained_in_its_own_step():
    *_, elected, overwritten = parts()[BROKEN]
    checks = dict(list_violations(overwritten.footage.trace))
    names = [display_check(checks[scene.why_step].check_name) for scene in (elected, overwritten)]
    assert names == ["leader completeness", "commit durability"]


def test_keys_and_values_are_shortened_and_keep_the_columns_aligned():
    step = replace(TALK.steps[0], do=("put ключ 漢字[b]long-value",), until="1ms", expect=())
    (scenes,) = rehearse(replace(TALK, steps=(step,))).values()
    frames = draw_all(scenes[0], ascii=True)
    assert all(frame.isascii() for frame in frames)
    assert "put ????=????[b]l~ > done" in frames[-1]
    last = draw_all(scenes[0], size=(160, 17))[-1]
    assert "put ключ=漢字[b]l~ → done" in last
    assert last.count("ключ=漢字[b]l~") == 6
    assert len({cell_len(line.partition("✓")[0]) for line in last.splitlines() if line.startswith("#")}) == 1


if __name__ == "__main__":
    sys.stdout.write(f"{digest_frames()}\n")
