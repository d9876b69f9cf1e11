"""Durations that a node has measured on a faulty clock."""

import pytest

from cluster.core.types import SECOND
from cluster.telemetry.fold import fold_all
from cluster.telemetry.queries.own_clock import find_true_start_us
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


@pytest.mark.parametrize(
    ("script", "measured_s", "true_s"),
    [
        ("at 1 drift n1 4", 2, 0.5),
        ("at 1 drift n1 4 for 1s", 5.5, 2.5),  # 1 s since its end, 4 s in it, and 0.5 s before
        ("at 2 skew n1 +5s", 6.5, 1.5),
        ("at 1 skew n1 +5s", 1, 1),
        ("at 1 skew n1 -5s for 1s", 6.5, 1.5),  # the correction is the jump
        ("at 2 skew n2 +5s", 1.5, 1.5),
    ],
)
def test_measured_duration_is_converted_to_true_time(script, measured_s, true_s):
    view = fold_all(EMPTY, simulate(script, 4))
    fault = next(iter([*view.faults.values(), *view.past_faults])).fault
    end_us = fault.at_us + (3 - int(script.split()[1])) * SECOND  # 3 s into the script
    assert end_us - find_true_start_us(view, "n1", end_us, int(measured_s * SECOND)) == true_s * SECOND
