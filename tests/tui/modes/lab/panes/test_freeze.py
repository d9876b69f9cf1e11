"""While the lab is frozen, the panes do not change. Only the title, narrator and keys show the freeze."""

import re

import pytest
from msgspec.structs import replace

from cluster.core.types import MS, SECOND
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.queries.quorum import quorum_statuses
from cluster.telemetry.view import ClusterView
from tests.tui import sample_raft_gossip as sample
from tests.tui import sample_views as views
from tests.tui.builders import MODES, ui_state
from tests.tui.row_text import lines
from tui.modes.lab.panes import narrator, title
from tui.widgets.drawing.node_glyphs import display_states

pytestmark = pytest.mark.exhaustive

PANES = (
    *("nodes", "phi", "topology", "events", "metrics", "raft_logs", "leaders", "progress", "why"),
    *("wave", "story", "lag", "faultlist", "journal", "inspector", "pulse"),
)
SAMPLES = [pytest.param(build(), id=name) for name, build in views.ALL.items() if name not in ("empty", "frozen world")]


def shown(view: ClusterView) -> dict[str, object]:
    return {pane: MODES.load_renderer(pane)(view, ui_state(), 120, 30) for pane in PANES}


@pytest.mark.parametrize("view", SAMPLES)
def test_panes_do_not_change_while_frozen(view: ClusterView) -> None:
    assert shown(views.stopped(view)) == shown(view)


@pytest.mark.parametrize("view", SAMPLES)
def test_no_node_looks_silent_or_paused_after_resume(view: ClusterView) -> None:
    on = views.released(views.stopped(view))
    assert (display_states(on), on.frozen, on.freeze_duration_us) == (display_states(view), False, 0)
    ages = {name: view.now_us - node.state.at_us for name, node in view.nodes.items() if node.state is not None}
    assert {
        name: on.now_us - node.state.at_us for name, node in on.nodes.items() if node.state is not None
    } == pytest.approx(ages, abs=MS)
    (added,) = on.log[len(view.log) :]
    assert "14.0 s" in added.text


def list_measurements(view):
    """Return the durations and round counts of each pane. The logs and the timelines' axes are in wall-clock time."""
    panes = shown(view)
    del panes["events"], panes["journal"]
    panes["leaders"] = panes["leaders"][2:]
    panes["faultlist"] = [[(text.replace("█", ""), style) for text, style in row] for row in panes["faultlist"]]
    return {
        pane: re.findall(r"[\d.]+ (?:ms|s|min|rounds?)\b|round \d+|\d+m ?\d+s|█+", "\n".join(lines(rows)))
        for pane, rows in panes.items()
    }


def end_every_period(view):
    at_us = view.now_us + SECOND
    receipts = [replace(each.learned[0], node=node, at_us=at_us) for each in view.rumours for node in each.waiting]
    healed = [e.FaultEnded(at_us, number, "healed", "") for number in view.faults]
    return fold_all(view, [*receipts, *healed, e.RoleReported("n1", at_us, "leader", 99, "n1", "")])


@pytest.mark.parametrize("freezes", [1, 100])
@pytest.mark.parametrize("build", [sample.split_brain, sample.no_leader, sample.stopped_wave, sample.fresh])
def test_no_duration_counts_a_freeze(build, freezes):
    view = resumed = build()
    for _ in range(freezes):
        at_us = resumed.now_us
        timed = [active.fault for active in resumed.faults.values() if active.fault.until_us]
        postponed = [replace(fault, until_us=fault.until_us + 20 * SECOND) for fault in timed]
        resumed = fold_all(
            resumed, [e.FreezeChanged(at_us, True), *postponed, e.FreezeChanged(at_us + 20 * SECOND, False)]
        )
    assert list_measurements(resumed) == list_measurements(view)
    assert list_measurements(end_every_period(resumed)) == list_measurements(end_every_period(view))


def test_title_shows_freeze_duration_and_time() -> None:
    assert "14 s at t+02:41.3" in lines(title.rows(views.frozen_world(), ui_state(), 120, 1))[0]


def test_pause_faults_apply_while_frozen() -> None:
    view = views.stopped(
        views.build(views.ClusterSpec(paused=("n2",), faults=(views.fault(18, "pause", "pause n2", ("n2",)),)))
    )
    assert display_states(view)["n2"] == "paused"
    at_us = view.latest_event_us
    more = e.FaultBegan(at_us, 19, "pause", "pause n1", "pause n1", ("n1",), 0, "you")
    view = fold_all(view, [more, e.FaultEnded(at_us, 18, "healed", "")])
    assert {node: state for node, state in display_states(view).items() if node in ("n1", "n2")} == {
        "n1": "paused",
        "n2": "follower",
    }
    assert display_states(views.released(view))["n1"] == "paused"


@pytest.mark.parametrize("waited_s", [0, 3])
def test_pending_writes_do_not_age_while_frozen(waited_s: int) -> None:
    view = views.healthy()
    leader = view.nodes["n3"].state
    assert leader is not None
    pending = replace(leader, at_us=view.now_us, last_index=leader.commit + 2)
    view = fold_all(view, [pending, replace(pending, at_us=view.now_us + waited_s * SECOND)])
    assert view.commit_progress.since_us
    assert quorum_statuses(views.released(views.stopped(view))) == quorum_statuses(view)


def test_sparklines_have_no_dip_after_freeze() -> None:
    view = views.stopped(views.healthy())
    assert view.series == views.healthy().series
    on = views.released(view)
    told = e.OpsCounted(on.now_us + SECOND // 2, 6_020, 5_970, 10, 40, 3_100, 9_800, 40)
    assert fold_all(on, [told]).series[-1].ops_per_s == pytest.approx((5_970 - on.totals.ops) / 0.6, rel=0.2)


@pytest.mark.parametrize(
    ("view", "said"),
    [
        (
            views.build(views.ClusterSpec(sides=(("n1", "n2", "n3"), ("n4", "n5")), stale=("n4",))),
            "n3 and n4 both act as leader: n4 has not seen term 8 and cannot commit.",
        ),
        (views.healthy(), "Leader n3 (term 8) reaches 5 of 5 voters."),
        (views.no_leader(), "No leader: n2 is requesting votes. n3 is down."),
        (
            views.build(views.ClusterSpec(paused=("n3",), faults=(views.fault(18, "pause", "pause n3", ("n3",)),))),
            "Leader n3 (term 8) is paused.",
        ),
    ],
    ids=["two leaders", "one", "none", "paused"],
)
def test_narrator_names_leader_and_resume_key(view: ClusterView, said: str) -> None:
    rows = lines(narrator.rows(views.stopped(view), ui_state(), 80, 2))
    assert " ".join(row.strip() for row in rows) == f"The lab is frozen. {said} Press f to resume."
    assert "Press f" not in " ".join(lines(narrator.rows(views.stopped(view), ui_state(observer=True), 80, 2)))
