"""The talk `raft-safety`, compared with the Raft paper and with the simulated nodes' own state.

Run this module to print a digest of all frames, for comparison between processes.
"""

from __future__ import annotations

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

from cluster.causes.picture.clip import Clip
from cluster.causes.picture.frames import Film
from cluster.causes.violations import list_violations
from cluster.talks.loading import load_talk
from cluster.talks.simulated import SimulatedPerformance
from cluster.telemetry.check_names import display_check
from tui.modes.picture.panes.picture import render_frame
from tui.state import UiState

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


def draw(film, screen_s, size=(78, 14), **ui):
    rows = render_frame(film.frame_at(screen_s), UiState(**ui), *size)
    return "\n".join("".join(text for text, _ in row) for row in rows)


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
    drawn = re.findall(r"│ n\d (\d:.*)", draw_all(scene)[-1])
    assert [[int(term) for term in re.findall(r"(\d):", row)] for row in drawn] == expected


def test_only_the_parts_with_a_bug_fail_a_check():
    failures = {title: failed_checks(scenes[-1]) for title, scenes in parts().items() if failed_checks(scenes[-1])}
    assert failures.keys() == {BROKEN, "A stale read"}
    assert failures[BROKEN][0] == "leader completeness"
    assert failures["A stale read"] == ["linearizability"]


def test_every_process_draws_the_same_frames():
    environment = {**os.environ, "PYTHONHASHSEED": "68"}
    other = subprocess.run(
        [sys.executable, "-m", __name__], env=environment, capture_output=True, text=True, check=True
    )
    assert other.stdout.strip() == digest_frames()


@pytest.mark.parametrize(
    ("part", "number", "during", "at_end"),
    [
        ("A split vote", 1, ["no:voted", "n3 rejects n4 (voted)"], ["n5 rejects n2 (voted)"]),
        ("The election restriction", 0, ["put x=1", "done"], ["n1 1:no-op 1:x=1┃", "client put x=1 to n1: done"]),
        ("The election restriction", 1, ["no:log candidate's log is behind"], ["no:log", "n2 rejects n5 (log)"]),
        ("A stale read", 1, ["get x to n1: no reply", "x=1 result of the read"], ["client get x to n1: x=1"]),
        ("ReadIndex", 1, ["✗hb"], ["client get x to n1: no reply"]),
        ("A membership change", 3, ["✗ack"], ["old n1 n2 n3       #5 2/3 acks", "new n1 n2 n3 n4 n5 #5 2/5 acks"]),
        ("A membership change", 4, ["yes"], ["old n1 n2 n3       n3 1/3 votes", "new n1 n2 n3 n4 n5 n3 3/5 votes"]),
        (CORRECT, 0, ["n1 restarts", "n5's vote request to n1 is"], ["no:log candidate's log is behind"]),
        (BROKEN, 3, ["put x=4"], ["client put x=4 to n1: no reply"]),
        (BROKEN, 5, ["no:voted"], ["client    "]),  # n1 has crashed, and will never reply
        (
            "Catching up from a snapshot",
            1,
            ["n5 restarts", "n5 ends at #1", "snap snapshot"],
            ["n5 [    snapshot   ] 1:y=1┃"],
        ),
    ],
)
def test_smallest_picture_shows_what_the_step_is_about(part, number, during, at_end):
    *earlier, last = draw_all(parts()[part][number])
    assert [text for text in during if not any(text in frame for frame in earlier)] == []
    assert [text for text in at_end if text not in last] == []


def test_node_is_labeled_by_the_configuration_in_its_own_log():
    removed, sent, stored = (draw_all(scene)[-1] for scene in parts()["A membership change"][:3])
    assert removed.count("voted n1") == 2  # not the observers
    for picture, expected in ((sent, (1, 0)), (stored, (3, 2))):
        cards, _, legend = picture.rpartition("\n")
        assert (cards.count("old+new"), cards.count("new voter")) == expected
        assert "old+new in both sets" in legend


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
    assert "client put ????=????[b]~ to n1: done" in frames[-1]
    last = draw_all(scenes[0])[-1]
    assert "client put ключ=漢字[b]~ to n1: done" in last
    assert "1:ключ=漢字[b]~┃" in last
    assert len({cell_len(line.partition("│")[0]) for line in last.splitlines()[:-1]}) == 1


if __name__ == "__main__":
    sys.stdout.write(f"{digest_frames()}\n")
