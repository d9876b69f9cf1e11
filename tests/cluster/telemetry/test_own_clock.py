"""Durations that a node has measured on a faulty clock."""

from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.run_story.runs import simulate


def list_measured_lines(script):
    view = fold_all(EMPTY, simulate(script, 4))
    return [line for line in view.log if line.kind in ("RESIGN", "SUSPECT", "GAP")], view


def test_durations_after_a_clock_jump_are_marked_as_the_nodes_own():
    lines, view = list_measured_lines("at 2 skew leader +5s")
    assert {"RESIGN", "SUSPECT"} <= {line.kind for line in lines}
    assert all("s by its clock" in line.text for line in lines)
    assert view.story.stall_count == 0


def test_durations_of_a_sound_clock_are_not_marked():
    lines, _ = list_measured_lines("at 1 skew followers.1 +1ms; at 2 isolate leader")
    assert {"RESIGN", "SUSPECT"} <= {line.kind for line in lines}
    assert not any("clock" in line.text for line in lines)
