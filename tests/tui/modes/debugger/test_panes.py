"""The debugger panes: layout at every size, diagram contents and explanations."""

import asyncio
import re
from functools import cache
from itertools import groupby

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from cluster.core.raft.descriptions import describe_role_change, describe_vote
from cluster.core.raft.reasons import RoleReason, VoteReason, VoteRule
from cluster.core.raft.roles import RoleEvent
from cluster.debugger.diagrams.diagram_rows import EXTERNAL_EVENT
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.setup import Setup
from cluster.telemetry.events import ProcessChanged
from cluster.telemetry.tracing.turns import ExternalEvent
from tests.cluster.debugger.runs import PARTITIONED
from tests.cluster.sim.debugging.test_debugger import FAILING
from tests.tui.builders import MODES, ui_state, with_fields
from tests.tui.debug_runs import finished_debug_run, new_debug_run
from tests.tui.row_text import lines
from tui.modes.debugger.panes import selection
from tui.modes.debugger.panes.labels import describe_external_events
from tui.modes.debugger.panes.narrator import explain_row
from tui.modes.debugger.run import build_branch
from tui.modes.debugger.state import LOADING_NOTICE, DebuggerState
from tui.modes.debugger.view import DebugView
from tui.modes.own.timeline.panes import summary as own_summary
from tui.widgets.themes import THEMES, ThemeStyles

pytestmark = pytest.mark.exhaustive

PANES = (
    "diagram",
    "message",
    "debugger_why",
    "debugger_title",
    "debugger_summary",
    "debugger_narrator",
    "debugger_time_bar",
    "debugger_status",
)
SIZES = ((118, 18), (40, 6), (1, 1), (80, 0))
MORE_SIZES = ((200, 50), (78, 14), (60, 18), (7, 2))


@cache
def views() -> dict[str, DebugView]:
    cut = finished_debug_run().view
    return {
        "nothing played": new_debug_run().view,
        "cut": cut,
        "answered": replace(cut, command="show", output_lines=("n1  leader", "  a line\tof more")),
        "wild": finished_debug_run(Setup(seed=3, steps=3_000)).view,
        "fifty": finished_debug_run(Setup(seed=3, nodes=50, steps=3_000)).view,
        "one": finished_debug_run(Setup(seed=3, nodes=1, steps=500)).view,
    }


@pytest.mark.parametrize("sizes", [SIZES, pytest.param(MORE_SIZES, marks=pytest.mark.slow)], ids=["basic", "more"])
@pytest.mark.parametrize("name", PANES)
def test_rows_fit_pane_and_are_hashable(name: str, sizes: tuple[tuple[int, int], ...]) -> None:
    sheets = [ThemeStyles(theme) for theme in THEMES]
    for seen, view in views().items():
        for row in (0, 4, 6, 10, 10_000):
            opened = (view.branch.rows[-1].step,) if view.branch.rows and row == 10 else ()
            for ascii in (False, True):
                ui = ui_state(
                    DebuggerState(row=row, expanded_folds=opened, why_index=3), screen="timeline", ascii=ascii, pane=3
                )
                for width, height in sizes:
                    rows = MODES.load_renderer(name)(view, ui, width, height)
                    where = (name, seen, row, width, height)
                    assert len(rows) <= height, where
                    for line in rows:
                        text = "".join(span[0] for span in line)
                        hash(line)
                        assert cell_len(text) == len(text) <= width, (*where, text)
                        assert not ascii or text.isascii(), (*where, text)
                        assert all(sheet.is_defined(style) for _, style in line for sheet in sheets), (*where, line)


def test_narrator_explains_election() -> None:
    branch = views()["cut"].branch
    assert explain_row(branch.trace, branch.rows[0]).endswith("★ leader, ● follower, ▲ candidate.")
    sentences = [explain_row(branch.trace, row) for row in branch.rows[2:8]]
    assert sentences == [
        "n1's election timer expires (first election). "
        "It starts with a pre-vote, which keeps nodes that cannot win from disrupting the cluster.",
        "n1 asks n2, n3, n4 and n5 whether it could win term 1. "
        "A pre-vote is not binding and does not start a new term.",
        "n4 and n5 would vote for n1. Including its own vote, n1 has a majority "
        "and starts an election for term 1. "
        "The later responses from n2 and n3 are not needed.",
        "n1 asks n2, n3, n4 and n5 for their votes in term 1. "
        "A node votes once per term, and only if the candidate's log is up to date.",
        "n2 and n3 vote for n1. Including its own vote, n1 has a majority and becomes leader of term 1. "
        "The later responses from n4 and n5 are not needed.",
        "n1 sends AppendEntries to n2, n3, n4 and n5 as leader of term 1: they follow it.",
    ]


def test_narrator_counts_earlier_votes_with_decisive_vote() -> None:
    branch = finished_debug_run(Setup(seed=4, steps=1_000)).view.branch
    decides = next(
        row
        for row in branch.rows
        if any((role := turn.change("role")) and role.after == "leader" for turn in row.turns)
    )
    assert explain_row(branch.trace, decides) == (
        "n4 votes for n3. Including its own vote and earlier support from n5, "
        "n3 has a majority and becomes leader of term 1."
    )


def _lease(leader: str, age_ms: int) -> str:
    return describe_vote(VoteReason(VoteRule.LEADER_LEASE, leader, age_ms=age_ms))


QUORUM_LOST = describe_role_change(RoleReason(RoleEvent.QUORUM_LOST, duration_ms=309))


@pytest.mark.parametrize(
    ("setup", "said"),
    [
        (
            Setup(seed=0, uniform_environment=True, steps=2_000),
            f"n1, n4 and n5 would not vote for n2: “{_lease('n4', 9)}” (n1 and n5), “",
        ),
        (Setup(seed=19, steps=2_000), f"n1 would not vote for n3: “{_lease('n2', 4)}”."),
    ],
)
def test_narrator_gives_each_voters_rejection_reason(setup: Setup, said: str) -> None:
    """In the second run, n1 receives three requests."""
    branch = finished_debug_run(setup).view.branch
    assert any(explain_row(branch.trace, row).startswith(said) for row in branch.rows)


@pytest.mark.parametrize(
    ("setup", "said"),
    [
        (PARTITIONED, f"n1 steps down: “{QUORUM_LOST}”. A leader cannot commit without a majority."),
        (
            Setup(seed=2, steps=2_000),
            "n1 has entry 5 from another term, in conflict with n4's log. n1 truncates it and appends n4's entries.",
        ),
        (Setup(seed=8, steps=2_000), "PreVoteResponse from n1 to n4 is lost: n4 was down."),
    ],
)
def test_narrator_uses_singular_for_one_node(setup: Setup, said: str) -> None:
    branch = finished_debug_run(setup).view.branch
    assert said in [explain_row(branch.trace, row) for row in branch.rows]


def test_three_node_diagram_has_full_labels_on_small_terminal() -> None:
    view = finished_debug_run(Setup(seed=7, nodes=3, uniform_environment=True, steps=1_000)).view
    shown = lines(MODES.load_renderer("diagram")(view, ui_state(screen="timeline"), 78, 14))
    assert shown[0].split() == ["n1", "●", "t0", "n2", "●", "t0", "n3", "●", "t0"]
    assert any("▲ starts a pre-vote" in line for line in shown)


def test_narrator_reports_lost_vote_as_not_needed() -> None:
    run = finished_debug_run()
    elects = next(row for row in run.view.branch.rows if row.message_kind == "VoteResponse")
    asyncio.run(run.run_command(f"drop m{elects.messages[-1]}", 0))
    branch = run.view.branch
    lost = next(row for row in branch.rows if elects.messages[-1] in row.messages)
    assert explain_row(branch.trace, lost).endswith(
        "is lost: dropped by the user. n1 has enough votes without this response."
    )


def test_lifeline_does_not_revert_to_candidate_after_election_is_abandoned() -> None:
    """n1 receives the second rejection after n3 receives its last vote, but the vote is drawn below it."""
    view = finished_debug_run(Setup(seed=4, steps=1_000)).view
    ui = ui_state(selection.select_step(view.branch, DebuggerState(), 546), screen="timeline")
    shown = lines(MODES.load_renderer("diagram")(view, ui, 78, 14))
    gives_up, leads, *_ = shown[next(at for at, line in enumerate(shown) if "leads term 1" in line) - 1 :]
    assert (gives_up[12], leads[12]) == ("●", "│")


@pytest.mark.parametrize("nodes", [5, 7])
def test_narrator_reports_vote_count_after_lost_vote(nodes: int) -> None:
    """In the seven-node cluster, five nodes are voters."""
    run = finished_debug_run(Setup(seed=4, nodes=nodes, uniform_environment=True, fault_kinds=(), steps=1_000))
    place = asyncio.run(run.run_command("to leader", 0))
    assert place is not None
    lost = asyncio.run(run.run_command(f"drop m{place.message}", place.step))
    assert lost is not None
    branch = run.view.branch
    row = next(row for row in branch.rows if place.message in row.messages)
    assert explain_row(branch.trace, row).endswith("n1 has 2 votes, including its own, and needs 3.")


def test_status_line_prefers_branch_command_to_search() -> None:
    run = finished_debug_run()
    asyncio.run(run.run_command("drop m906", 876))
    ui = ui_state(
        selection.select_step(run.view.branch, DebuggerState(), 877, 906),
        screen="timeline",
        filter="RequestVote from n4",
    )
    wide, narrow = (lines(MODES.load_renderer("debugger_status")(run.view, ui, width, 1))[0] for width in (120, 70))
    assert "search RequestVote from n4" in wide
    assert "search" not in narrow
    assert narrow.endswith("b: drop m906")
    assert lines(MODES.load_renderer("debugger_status")(run.view, ui, 40, 1))[0].endswith("b: drop m906")


def test_overflowing_output_lines_are_counted() -> None:
    view = replace(views()["cut"], command="show", output_lines=tuple(f"line {number}" for number in range(9)))
    ui = ui_state(screen="timeline", pane=3)
    shown = lines(MODES.load_renderer("debugger_why")(view, ui, 40, 6))
    assert shown[-2:] == [" line 3", "        … 5 more lines: ↓"]
    assert (
        lines(MODES.load_renderer("debugger_why")(view, with_fields(ui, DebuggerState(why_index=17)), 40, 6))[-1]
        == "▸line 8"
    )


def test_commit_index_is_shown_with_its_term() -> None:
    view = views()["cut"]
    said = []
    for step in (860, 876, 900, 1010):
        ui = ui_state(selection.select_step(view.branch, DebuggerState(), step), screen="timeline")
        said.append(lines(MODES.load_renderer("debugger_summary")(view, ui, 80, 1))[0])
    assert said == [
        " n1 leads term 1 · committed up to entry 20 (term 1) · all invariants hold",
        " n1 is a stale leader of term 1 · committed up to entry 20 (term 1)",
        " n4 leads term 2 · n1 is a stale leader · committed up to entry 21 (term 2)",
        " n4 leads term 2 · committed up to entry 28 (term 2) · all invariants hold",
    ]


def test_causes_and_effects_are_marked() -> None:
    """The rows after the timeout are PreVote, its responses, RequestVote, the votes and the first AppendEntries."""
    ui = ui_state(DebuggerState(row=6), screen="timeline")
    rows = lines(MODES.load_renderer("diagram")(views()["cut"], ui, 118, 20))
    assert "".join(line[8] for line in rows[3:9]) == "↑↑↑↑▸↓"


def test_columns_sort_by_partition_side_with_boundary_while_active() -> None:
    view = finished_debug_run(
        Setup(
            seed=4, uniform_environment=True, fault_kinds=(), steps=3_000, schedule=("at 1 cut n1,n4 | rest for 420ms",)
        )
    ).view
    assert _names(view, DebuggerState()) == ["n1", "n2", "n3", "n4", "n5"]
    assert _names(view, DebuggerState(sort_by_side=True)) == ["n1", "n4", "n2", "n3", "n5"]
    (fault, over) = [place for place, row in enumerate(view.branch.rows) if row.kind == EXTERNAL_EVENT][-2:]
    ui = ui_state(DebuggerState(row=fault, sort_by_side=True), screen="timeline")
    rows = lines(MODES.load_renderer("diagram")(view, ui, 118, len(view.branch.rows) + 1))[1:]
    seam = rows[fault + 2].index("╎")
    seen = [place for place, row in enumerate(rows) if row[seam : seam + 1] == "╎"]
    assert len(seen) > 3
    assert fault < min(seen) <= max(seen) < over


def test_large_cluster_shows_only_voters_by_default() -> None:
    for nodes, shown_first in ((7, 7), (12, 5)):
        view = finished_debug_run(
            Setup(seed=4, nodes=nodes, uniform_environment=True, fault_kinds=(), steps=1_000)
        ).view
        assert len(_names(view, DebuggerState())) == shown_first
        assert _names(view, DebuggerState(voters_only=True)) == ["n1", "n2", "n3", "n4", "n5"]
        assert len(_names(view, DebuggerState(voters_only=False))) == nodes


def _names(view: DebugView, moment: DebuggerState) -> list[str]:
    """Return the node names in the diagram heading, from left to right."""
    heading = lines(MODES.load_renderer("diagram")(view, ui_state(moment, screen="timeline"), 118, 20))[0]
    return re.findall(r"n[0-9]+(?=[^0-9])", heading)


@cache
def view_with_dropped_vote() -> DebugView:
    """Return two branches, one of which drops the vote that wins the first election."""
    run = finished_debug_run(Setup(seed=4, uniform_environment=True, fault_kinds=(), steps=1_500))
    won = asyncio.run(run.run_command("to leader", 0))
    assert won is not None
    asyncio.run(run.run_command(f"drop m{won.message}", won.step))
    return run.view


@pytest.mark.parametrize("height", [4, 6, 12, 26])
@pytest.mark.parametrize("place", [1, 6, 9])
def test_compared_branches_start_at_same_row_despite_unequal_heights(height: int, place: int) -> None:
    view = view_with_dropped_vote()
    ui = ui_state(DebuggerState(row=place, is_comparing=True), screen="timeline")
    left = lines(MODES.load_renderer("diagram")(view, ui, 78, height))
    right = lines(MODES.load_renderer("other_branch")(view, ui, 78, height + 1))
    assert left[1][:6] == right[1][:6]
    assert any("▸" in row for row in right)


def test_paused_leader_is_named_until_a_later_term_begins() -> None:
    view = finished_debug_run(replace(PARTITIONED, schedule=("at 1 pause leader 2s",), steps=1_500)).view
    summaries = []
    for step in range(700, 1_200, 2):
        ui = ui_state(selection.select_step(view.branch, DebuggerState(), step), screen="timeline")
        (line,) = lines(MODES.load_renderer("debugger_summary")(view, ui, 80, 1))
        summaries.append(line.partition(" · ")[0].strip())
    before, paused, election, after = dict.fromkeys(summaries)
    assert (before, paused, election) == ("n1 leads term 1", "the leader n1 is paused", "no leader")
    assert after.endswith("leads term 2")


def test_status_row_claims_nothing_before_tracing_began() -> None:
    run = Debugger(PARTITIONED, lambda name, data: None).run
    run.finish()
    run.trace = run.trace.trimmed_to(1_000, run.nodes)
    run.trace.events.insert(0, ExternalEvent(1, ProcessChanged(1, "n1", "up", 7, 1, "started")))
    branch = build_branch(run)
    view = DebugView(description="trace", branches=(branch,), current_name=branch.name)
    (shown,) = lines(
        MODES.load_renderer("debugger_summary")(view, ui_state(DebuggerState(row=0), screen="timeline"), 120, 1)
    )
    assert "leader unknown" in shown
    assert "committed" not in shown
    heading = lines(MODES.load_renderer("diagram")(view, ui_state(DebuggerState(row=0), screen="timeline"), 118, 20))[0]
    assert re.findall(r"term (\S+)", heading) == ["?"] * 5
    heading = lines(
        MODES.load_renderer("diagram")(view, ui_state(DebuggerState(row=len(branch.rows)), screen="timeline"), 118, 20)
    )[0]
    assert re.findall(r"term (\S+)", heading) == ["2"] * 5


def test_message_pane_quotes_the_structured_vote_reason() -> None:
    view = finished_debug_run(Setup(seed=19, steps=2_000)).view
    responses = [row for row in view.branch.rows if row.message_kind == "PreVoteResponse"]
    moments = [
        selection.select_step(view.branch, DebuggerState(), row.step, number)
        for row in responses
        for number in row.messages
    ]
    shown = [
        line
        for at in moments
        for line in lines(MODES.load_renderer("message")(view, ui_state(at, screen="timeline"), 118, 20))
    ]
    assert any(line.startswith("rejected") and line.endswith(f"“{_lease('n2', 4)}”") for line in shown)


def test_narrator_reports_membership_changes() -> None:
    branch = views()["wild"].branch
    said = [explain_row(branch.trace, row) for row in branch.rows]
    assert "n1 sends entry 20 to n4: n4 leaves the cluster." in said
    assert "n1 sends entry 21 to n4: n4 becomes a learner." in said
    assert "n1 sends entry 22 to n4: n4 becomes a voter." in said


@pytest.mark.parametrize(("previous_state", "said"), [("", "starts"), ("down", "starts"), ("paused", "resumes")])
def test_restart_is_distinguished_from_resume(previous_state: str, said: str) -> None:
    assert (
        describe_external_events(
            [ExternalEvent(9, ProcessChanged(9_000, "n4", "up", 7, 2, "any text"), previous_state)]
        )
        == f"n4 {said}"
    )


def test_messages_and_steps_inside_fold_map_to_its_row() -> None:
    branch = views()["wild"].branch
    hidden = 0
    for place, row in enumerate(branch.rows):
        for one in row.folded_rows or (row,):
            assert {selection.row_index_of_message(branch, (), number) for number in one.messages} <= {place}
            hidden += len(one.messages) * bool(row.folded_rows)
    assert hidden > 500


def test_summary_claims_nothing_while_the_trace_loads() -> None:
    for view, notice in ((DebugView(), ""), (finished_debug_run().view, LOADING_NOTICE)):
        ui = ui_state(DebuggerState(notice=notice), screen="timeline")
        assert lines(MODES.load_renderer("debugger_summary")(view, ui, 80, 1))[0].strip() == "loading …"


def test_clock_does_not_pass_the_length_of_the_run() -> None:
    branch = replace(DebugView().branch, length_us=35_149_900, time_of_step=lambda step: 35_149_900)
    rows = MODES.load_renderer("debugger_time_bar")(DebugView(branches=(branch,)), ui_state(), 80, 1)
    assert "35.150 of 35.2 s" in lines(rows)[0]


def test_time_bar_does_not_draw_a_high_term_as_its_last_digit() -> None:
    schedule = ("at 1 isolate follower for 3s",)
    setup = replace(PARTITIONED, schedule=schedule, injected_bugs=("pre_vote",), keep_going=True)
    rows = MODES.load_renderer("debugger_time_bar")(finished_debug_run(setup).view, ui_state(), 80, 1)
    bar = lines(rows)[0].split()[0]
    assert re.findall(r"[\d★]", bar) == ["1", "★"]


def test_blamed_step_shows_the_match_index_of_the_wrong_follower() -> None:
    debugger = Debugger(FAILING, lambda name, data: None)
    answer = debugger.execute("blame")
    branch = build_branch(debugger.run)
    ui = ui_state().with_mode_state(selection.select_step(branch, DebuggerState(), answer.step))
    pane = "\n".join(lines(MODES.load_renderer("message")(DebugView(branches=(branch,)), ui, 78, 8)))
    change = "n1's match index for n2: 15 → 16, although the response is from n3"
    assert f"  {change}" in answer.text
    assert change in pane
    assert "no state change" not in pane


def test_summary_for_own_nodes_calls_a_leader_stale_once_a_majority_has_left_its_term():
    # Both followers become candidates at once, so the newer term has no leader yet.
    schedule = ("at 1 partition followers > leader", "at 1 skew followers +1s")
    view = finished_debug_run(replace(PARTITIONED, seed=1, nodes=3, schedule=schedule)).view
    texts = []
    for row in range(len(view.branch.rows)):
        (line,) = own_summary.rows(view, ui_state(DebuggerState(row=row), screen="timeline"), 80, 1)
        texts.append("".join(text for text, _ in line).split("·")[0].strip())
    changes = [text for text, _ in groupby(texts)]
    assert changes[1:4] == ["n3 leads term 1", "n3 is a stale leader", "n1 leads term 3"]
