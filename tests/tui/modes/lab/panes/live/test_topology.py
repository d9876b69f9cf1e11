"""The content of the built-in lab's cards."""

import pytest
from msgspec.structs import replace

from cluster.faults.plan import FaultPlan, LinkFault, NodeFault
from cluster.telemetry.fold import fold_all
from tests.tui import sample_views as views
from tests.tui.builders import ui_state
from tests.tui.row_text import lines
from tui.modes.lab.connectivity import with_current_leader_commit
from tui.modes.lab.panes.live.topology import LabSceneBuilder


def column_of(view, node):
    """Return the text of a card, and of everything below it, at 80x24."""
    picture = LabSceneBuilder(view, ui_state()).draw(80, 13)
    columns, rows = picture.boxes[node]
    return "\n".join(line[columns.start : columns.stop] for line in lines(picture.rows)[rows.start :])


def with_plan(**faults):
    return replace(views.healthy(), plan=FaultPlan(**faults))


@pytest.mark.parametrize(
    ("view", "node", "text"),
    [
        (views.ring_cut(), "n1", "cut ↔ n3 n4"),
        (views.one_way(), "n3", "cut → all"),
        (views.one_way(), "n1", "cut ← n3"),
        (views.gray_disk(), "n3", "disk hangs"),
        (views.paused_leader(), "n4", "2.0 s left"),
        (views.isolated_leader(), "n3", "no commits"),
        (views.split_brain(5), "n4", "STALE LEADER"),
        (with_plan(nodes=(NodeFault("n2", skew_us=-500_000),)), "n2", "clock -500ms"),
        (with_plan(links=(LinkFault("n1", "n2", loss=0.2),)), "n1", "loss → n2"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_card_names_its_fault(view, node, text):
    assert text in column_of(view, node)


def test_leader_of_the_majority_looks_healthy_in_a_partition():
    view = views.build(views.ClusterSpec(sides=(("n1", "n2"), ("n3", "n4", "n5"))))
    assert all(text in column_of(view, "n3") for text in ("writes/s", "only by n1 n2", "others φ 0."))
    assert all(text in column_of(view, "n1") for text in ("suspected", "n3 n4 n5", "■■■■■"))


@pytest.mark.parametrize(("later_us", "commit"), [(1, 1210), (-1, 1204)])
def test_leader_commit_follows_only_a_newer_report_of_a_follower(later_us, commit):
    view = views.healthy()
    report = view.nodes["n1"].state
    view = fold_all(view, [replace(report, at_us=report.at_us + later_us, commit=1210)])
    assert with_current_leader_commit(view).nodes["n3"].state.commit == commit
