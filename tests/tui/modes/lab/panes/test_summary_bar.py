"""The four answers of the summary bar."""

import pytest
from msgspec.structs import replace

from cluster.telemetry.events import CheckStatusChanged, ProcessChanged, RumourLearned
from cluster.telemetry.fold import fold_all
from tests.tui import sample_views as views
from tests.tui.row_text import joined_text
from tui.modes.lab.panes.summary_bar import rows
from tui.state import UiState


def bar_of(view):
    return joined_text(rows(view, UiState(), 80, 1))


def test_only_a_majority_makes_a_suspect():
    bar = bar_of(views.build(views.ClusterSpec(sides=(("n1", "n2"), ("n3", "n4", "n5")))))
    assert "★ n3 leads term 8 " in bar
    assert "φ n1 n2 suspected" in bar
    assert "φ n1 suspects n2" in bar_of(views.false_suspicion())


@pytest.mark.parametrize(
    "view",
    [
        views.quorum_lost(),
        views.isolated_leader(),
        views.build(views.ClusterSpec(paused=("n3",))),
        views.build(views.ClusterSpec(disks=dict.fromkeys(("n1", "n2", "n4"), "hang"))),
    ],
    ids=["no quorum", "isolated leader", "paused leader", "hung disks"],
)
def test_cluster_that_cannot_write_says_so(view):
    assert "no writes" in bar_of(view)


@pytest.mark.parametrize(
    ("check", "state", "cases", "answer"),
    [
        ("linearizable", "ok", 9, "✓ data safe"),
        ("linearizable", "ok", 0, "not checked"),
        ("acked", "unknown", 9, "safety unknown"),
        ("election safety", "violated", 9, "VIOLATION"),
    ],
)
def test_data_is_safe_only_if_every_check_passes(check, state, cases, answer):
    assert answer in bar_of(fold_all(views.healthy(), [CheckStatusChanged(views.NOW, check, state, "", cases)]))


def test_reset_forgets_the_rumor_and_the_stalled_commits():
    view = views.healthy()
    stalled = replace(view.nodes["n3"].state, proposals_waiting=3)
    later_us = views.NOW + 9_000_000
    events = [
        stalled,
        RumourLearned("n1", views.NOW, "r", "n1", 1, "n1", "hi"),
        *(ProcessChanged(views.NOW, node, "down", 0, 1, "") for node in view.nodes),
        *(ProcessChanged(later_us, node, "up", 9, 2, "reset") for node in view.nodes),
        *(replace(node.state, at_us=later_us, epoch=2, term=1) for node in view.nodes.values()),
    ]
    bar = bar_of(fold_all(view, events))
    assert "★ n3 leads term 1 " in bar
    assert "○ no rumor" in bar


def test_data_is_not_safe_before_any_check():
    assert "not checked" in bar_of(replace(views.healthy(), checks={}))
