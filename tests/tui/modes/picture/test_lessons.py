"""What the shipped simulated talk shows on the stage of an 80x24 terminal."""

import pytest

from cluster.debugger.picture.emphasis import read_emphasis
from tests.scenarios.talks.test_raft_safety import BROKEN, draw_end, parts
from tests.tui.modes.picture.test_frames import read_box, read_log

pytestmark = pytest.mark.exhaustive

NODES = ("n1", "n2", "n3", "n4", "n5")


def test_split_vote_ends_with_both_tallies_and_every_answer():
    drawing, lines = draw_end(parts()["A split vote"][1])
    assert [node for node in NODES if "votes ■ ■ □" in read_box(lines, drawing.stage.boxes[node])] == ["n2", "n4"]
    assert {message[:2]: text.strip("◀▶ ").split(":")[0] for message, _, text in drawing.drawn} == {
        ("n3", "n2"): "yes",
        ("n4", "n2"): "no",
        ("n5", "n2"): "no",
        ("n2", "n4"): "no",
        ("n3", "n4"): "no",
        ("n5", "n4"): "yes",
    }
    assert "client" not in "".join(lines)


def test_figure_8_aligns_the_logs_and_highlights_only_the_named_entries():
    drawing, lines = draw_end(next(scene for scene in parts()[BROKEN] if scene.caption.startswith("(c)")))
    assert [read_log(drawing, lines, node)[2] for node in NODES] == ["t2 x=2 ✓", "t2 x=2", "t2 x=2", "", "t3 x=3"]
    entries = [(text.strip(), style) for row in drawing.canvas.to_rows() for text, style in row if "term." in style]
    assert {text for text, style in entries if "inverse" in style} == {"t2 x=2", "t3 x=3"}
    assert {text for text, style in entries if "inverse" not in style} == {"t1 x=1", "t4 x=4"}


def test_links_keep_their_lanes_in_all_steps_of_a_part():
    stages = [draw_end(scene)[0].stage for scene in parts()[BROKEN]]
    (paths,) = {tuple(stage.find_path(a, b) for a in NODES for b in NODES if a != b) for stage in stages}
    assert all(paths)


def test_every_step_is_complete_and_labels_what_its_caption_names():
    for scene in (scene for scenes in parts().values() for scene in scenes):
        drawing, lines = draw_end(scene)
        assert "not drawn" not in "".join(lines)
        assert "…" not in "".join(lines)
        assert all(len(text) > 1 for message, _, text in drawing.drawn if not message.is_quiet), scene.caption


@pytest.mark.parametrize(
    ("caption", "labels", "indexes", "contents"),
    [
        ("No entry is lost in term 3.", set(), set(), set()),
        ("Entries 2, 3 and 5 (YES, ✗  entry)", {"yes", "✗entry"}, {2, 3, 5}, set()),
        ("It commits x=2. See entry #7.", set(), {7}, {"x=2"}),
    ],
)
def test_caption_names_messages_and_entries(caption, labels, indexes, contents):
    assert read_emphasis(caption) == (labels, indexes, contents)
