"""The NODES pane: rows, roles and the fault column."""

import pytest
from msgspec.structs import replace

from cluster.core.raft.membership import Membership
from cluster.telemetry.events import MembershipReported
from cluster.telemetry.view import EMPTY
from tests.tui import sample_views as views
from tests.tui.builders import ui_state
from tests.tui.row_text import line_with, lines
from tests.tui.sample_raft_gossip import fifty, healthy
from tui.modes.lab.panes.live.nodes import describe_pending_membership_change, nodes_in_display_order, rows
from tui.state import UiState


@pytest.mark.parametrize(
    ("group", "committed", "steps"),
    [
        (Membership(("n1", "n2")), False, ("", "")),
        (Membership(("n2",), outgoing=("n1", "n2")), False, ("leaving", "")),
        (Membership(("n2",), (), ("n1",), ("n1", "n2")), True, ("catching up", "")),
        (Membership(("n1",), (), ("n2",), ("n2",)), True, ("will leave", "catching up")),
        (Membership(("n2",), (), ("n1",)), False, ("joining", "")),
        (Membership(("n2",), (), ("n1",)), True, ("", "")),
    ],
)
def test_pending_membership_change_is_shown(group: Membership, committed: bool, steps: tuple[str, str]) -> None:
    view = replace(EMPTY, group=MembershipReported("n1", 1, 5, 1, group, committed))
    assert (describe_pending_membership_change(view, "n1"), describe_pending_membership_change(view, "n2")) == steps


def test_nothing_is_pending_without_membership_report() -> None:
    assert describe_pending_membership_change(EMPTY, "n1") == ""


def test_filter_matching_no_node_shows_all_nodes() -> None:
    view = healthy()
    assert nodes_in_display_order(view, UiState(filter="n3")) == ["n3"]
    assert nodes_in_display_order(view, UiState(filter="RESIGN")) == nodes_in_display_order(view, UiState())


@pytest.mark.parametrize(("width", "said"), [(44, "disk stuck"), (50, "disk stuck 1.9 s")])
def test_duration_is_omitted_rather_than_truncated(width: int, said: str) -> None:
    view = healthy()
    node = view.nodes["n1"]
    assert node.state is not None
    stuck = replace(node, state=replace(node.state, disk_busy_us=1_900_000))
    row = rows(replace(view, nodes={**view.nodes, "n1": stuck}), UiState(), width, 8)[1]
    assert "".join(text for text, _ in row).rstrip().endswith(f"  {said}")


@pytest.mark.parametrize("ascii", [False, True])
def test_roles_are_spelled_out_in_a_small_cluster(ascii: bool) -> None:
    view = views.build(views.ClusterSpec(count=6, roles={"n1": "candidate"}, paused=("n4",), dead=("n5",)))
    heading, *table = lines(rows(view, ui_state(selected_node="", ascii=ascii), 48, 8))
    assert heading.split() == ["node", "role", "term", "commit", "fault"]
    assert [line.split()[2] for line in table] == ["candidate", "follower", "leader", "paused", "down", "observer"]


@pytest.mark.parametrize(("nodes", "width"), [(5, 47), (17, 120)], ids=["narrow pane", "many nodes"])
def test_roles_fall_back_to_letters(nodes: int, width: int) -> None:
    assert line_with(rows(views.healthy(nodes), ui_state(selected_node=""), width, 20), " n3 ").split()[1] == "★L"


def test_hidden_nodes_are_counted() -> None:
    shown = ["".join(text for text, _ in row).strip() for row in rows(fifty(), ui_state(selected_node="n1"), 44, 12)]
    assert shown[-1] == "… 40 more"
    assert len(shown) == 12


def test_pre_candidate_is_not_labeled_candidate() -> None:
    view = healthy()
    name, node = next((name, node) for name, node in view.nodes.items() if node.state and node.state.role == "follower")
    assert node.state is not None
    view = replace(view, nodes={**view.nodes, name: replace(node, state=replace(node.state, role="precandidate"))})
    assert "▲ pre-cand." in line_with(rows(view, UiState(), 78, 8), name)


def test_leader_has_no_lag_when_its_report_is_older_than_a_followers() -> None:
    view = healthy()
    name, node = next((name, node) for name, node in view.nodes.items() if node.state and node.state.role == "leader")
    assert node.state is not None
    view = replace(
        view, nodes={**view.nodes, name: replace(node, state=replace(node.state, commit=node.state.commit - 3))}
    )
    table = rows(view, UiState(), 78, 8)
    end = lines(table)[0].index("lag") + len("lag")
    assert line_with(table, "leader")[:end].endswith(" -")
    assert line_with(table, "follower")[end - 1].isdigit()
