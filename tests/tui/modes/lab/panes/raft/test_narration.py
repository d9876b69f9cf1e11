"""The Raft screen's sentence about followers that lag, or whose entries were overwritten."""

import pytest

from cluster.core.types import SECOND
from cluster.telemetry.events import TermRun
from tui.modes.lab.panes.raft.narration import explain_logs
from tui.widgets.logs_picture.comparison import compare_logs
from tui.widgets.logs_picture.description import Log, NodeLog, Replaced


def build_node(name, last_index, state="follower", obstacle=""):
    return NodeLog(name, state, Log(last_index, [TermRun(1, 1)]), commit=last_index, obstacle=obstacle)


@pytest.mark.parametrize(
    ("last_index", "obstacle", "sentence"),
    [
        (
            10,
            "paused for 2 s",
            "n4 and n5 lag by 20 committed entries: paused for 2 s. A commit needs only a majority.",
        ),
        (10, "down for 2 s", "n4 lags by 20 committed entries: paused for 2 s. n5 lags too."),
        (15, "paused for 2 s", "n4 lags by 20 committed entries: paused for 2 s. n5 lags too."),
    ],
    ids=["alike", "other cause", "other lag"],
)
def test_followers_are_named_together_only_if_they_have_the_same_lag_and_cause(last_index, obstacle, sentence):
    nodes = [
        build_node("n1", 30, state="leader"),
        build_node("n2", 30),
        build_node("n3", 30),
        build_node("n4", 10, obstacle="paused for 2 s"),
        build_node("n5", last_index, obstacle=obstacle),
    ]
    assert explain_logs(compare_logs(nodes)) == (sentence, "warn")


def test_newest_overwrite_is_explained():
    log = Log(30, [TermRun(1, 1), TermRun(10, 2), TermRun(20, 3)])
    earlier = Replaced(10, Log(11, [TermRun(1, 1)]), age_us=10 * SECOND)
    later = Replaced(20, Log(21, [TermRun(1, 1), TermRun(10, 2)]), age_us=SECOND)
    nodes = [
        NodeLog("n1", "leader", log, commit=30, replaced=earlier),
        NodeLog("n2", "follower", log, commit=30, replaced=later),
    ]
    sentence, _ = explain_logs(compare_logs(nodes))
    assert sentence.startswith("n2 discarded entries 20–21, and took the version of the leader of term 3.")
