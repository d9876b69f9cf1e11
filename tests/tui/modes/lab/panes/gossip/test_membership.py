"""One line for each view of the membership."""

from cluster.telemetry.fold import fold, fold_all
from tests.tui import sample_raft_gossip as sample
from tests.tui.row_text import lines, style_of
from tui.modes.lab.panes.gossip.membership import render_views


def suspecting(view, observer, peer):
    statuses = sample.beliefs(observer, view.nodes, [peer])
    return sample.replace(view.nodes[observer].state, peer_statuses=statuses, membership_digest=int(peer[1:]))


def test_converged_cluster_takes_one_line():
    assert lines(render_views(sample.healthy(), 80, 4))[1:] == [" n1–n5  see all 5 alive"]


def test_each_side_has_a_line_with_the_real_state_of_its_suspects():
    assert lines(render_views(sample.split_brain(), 120, 4))[1:] == [
        " n1 n2 n3 n5–n8  see 7 of 12 alive; suspect n12 (down), n4 n9 n10 n11 (cut off)",
        " n4 n9 n10       see 5 of 12 alive; suspect n1 n2 n3 n5–n8 (cut off); still trust n11 (paused), n12 (down)",
    ]


def test_sides_that_still_share_a_view_have_separate_lines():
    view = sample.healthy()
    left, right = frozenset({"n1", "n2", "n3", "n4"}), frozenset({"n5"})
    cut = sample.replace(sample.split_brain().connectivity[-1], separated=((left, right), (right, left)))
    assert lines(render_views(sample.replace(view, connectivity=(cut,)), 80, 4))[1:] == [
        " n1–n4  see all 5 alive; still trust n5 (cut off)",
        " n5     sees all 5 alive; still trusts n1–n4 (cut off)",
    ]


def test_false_suspicion_is_marked():
    view = sample.healthy()
    rows = render_views(fold(view, suspecting(view, "n1", "n2")), 80, 4)
    assert lines(rows)[2] == " n1     sees 4 of 5 alive; suspects n2 (but reachable)"
    assert style_of(rows, "but reachable") == "bad"


def test_views_that_do_not_fit_are_counted():
    view = sample.healthy()
    view = fold_all(view, [suspecting(view, "n1", "n2"), suspecting(view, "n2", "n3")])
    assert lines(render_views(view, 80, 3))[1:] == [" n3 n4 n5  see all 5 alive", " 2 more nodes with 2 other views"]


def test_stopped_nodes_have_no_view():
    assert lines(render_views(sample.no_leader(), 80, 4))[1].startswith(" n1 n2  see")
    assert lines(render_views(sample.fresh(), 80, 4))[1] == " No node is reporting."
