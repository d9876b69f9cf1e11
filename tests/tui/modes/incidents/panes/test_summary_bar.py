"""Row 2 of the run screen: process glyphs and result summaries."""

import pytest
from msgspec.structs import replace

from scenarios.records.outcome import ViolationSummary
from scenarios.watch.run_view import RunView
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.incident_views import run_of, started, view_of, with_late_setting
from tests.tui.row_text import lines
from tui.modes.incidents.panes import summary_bar
from tui.modes.incidents.state import TIMELINE_PANE
from tui.modes.incidents.view import IncidentView
from tui.state import UiState


def told(view: IncidentView) -> str:
    return lines(summary_bar.rows(view, UiState(screen="run", pane=TIMELINE_PANE), 80, 1))[0]


def test_many_processes_are_counted_by_glyph() -> None:
    died = ("supervisor", {"ms": 1_000, "event": "exited", "process": "p9", "status": -9})
    run = run_of("split-brain-scheduler", [*started([f"p{i}" for i in range(60)]), died], 2_000)
    assert (
        told(view_of("split-brain-scheduler", replace(run, record_counts={"a": 1}))).strip()
        == "▸BROKEN [◌9 ●59 ✖1] earlier run"
    )


def test_starting_run_is_not_shown_as_no_runs() -> None:
    assert told(IncidentView()).strip() == "no runs yet"
    assert told(IncidentView(queued_variants=("broken",))).strip() == "starting a run"
    assert told(IncidentView(runs={"broken": RunView()})).strip() == "the run stopped before it wrote any records"


@pytest.mark.parametrize(
    ("verdict", "count", "baseline_violations", "said"),
    [
        ("PASS", 0, 10, "FAIL 10 → PASS, fixed"),
        ("FAIL", 1_003, 2_010, "FAIL 2,010 → FAIL 1,003, not fixed"),
        ("PASS", 0, 0, "PASS"),
    ],
)
def test_changed_setting_is_shown_with_its_result(
    verdict: str, count: int, baseline_violations: int, said: str
) -> None:
    view = incidents_at()
    run = view.runs["broken"]
    assert run.outcome is not None
    toggles = run.outcome.settings | {"fencing": "on"}
    outcome = replace(run.outcome, settings=toggles, verdict=verdict, violations=ViolationSummary(count, {}, ()))
    view = replace(
        view,
        runs={**view.runs, "broken": replace(run, settings=toggles, outcome=outcome)},
        baseline_violations=baseline_violations,
    )
    assert told(view).strip() == f"BROKEN fencing off → on: {said}"
    assert told(replace(view, running_variants=("broken",))).startswith("▸BROKEN [")
    assert view.incident is not None
    half = replace(view, incident=replace(view.incident, minimal_fix=("fencing=on", "lock=raft")))
    assert (
        told(half).strip()
        == f"BROKEN fencing off → on: {said.replace('fixed', 'partial fix') if verdict == 'PASS' else said}"
    )


@pytest.mark.parametrize(
    ("turned", "named"),
    [
        ({"fencing": "on", "watchdog": "on"}, "fencing off → on, watchdog off → on"),
        (
            {"fencing": "on", "watchdog": "on", "check_before_write": "on"},
            "fencing=on, watchdog=on, check_before_write=on",
        ),
        ({"fencing": "on", "watchdog": "on", "check_before_write": "on", "lock": "raft"}, "4 settings changed"),
    ],
)
def test_result_of_many_settings_is_not_truncated(turned: dict[str, str], named: str) -> None:
    view = incidents_at()
    run = view.runs["broken"]
    assert run.outcome is not None
    outcome = replace(
        run.outcome, settings=run.outcome.settings | turned, verdict="PASS", violations=ViolationSummary(0, {}, ())
    )
    view = replace(
        view,
        runs={**view.runs, "broken": replace(run, settings=outcome.settings, outcome=outcome)},
        baseline_violations=10,
    )
    assert told(view).strip() == f"BROKEN {named}: FAIL 10 → PASS, fixed"


def test_late_fix_in_a_manual_run_is_explained() -> None:
    over = incidents_at(sides=("broken",))
    run = over.runs["broken"]
    assert run.outcome is not None
    over = replace(
        over, runs={"broken": replace(run, outcome=replace(run.outcome, manual_action_log=("set fencing=on",)))}
    )
    baseline_violations, late = with_late_setting(over)
    assert told(baseline_violations).startswith("▸BROKEN [")
    assert told(late).strip() == "BROKEN fencing=on was set mid-run: holds taken before never expire"


def test_inconclusive_manual_run_lists_unmet_conditions() -> None:
    over = incidents_at(sides=("broken",))
    run = over.runs["broken"]
    assert run.outcome is not None
    outcome = replace(
        run.outcome,
        manual_action_log=("pause w1",),
        verdict="VACUOUS",
        coverage={"w1 slept": True, "w2 took its locks": False},
    )
    view = replace(over, runs={"broken": replace(run, outcome=outcome)})
    assert told(view).strip() == "BROKEN inconclusive. Not met: w2 took its locks"
    long = replace(outcome, coverage={"w2 took all the locks that w1 had held until then, and charged": False})
    assert told(replace(over, runs={"broken": replace(run, outcome=long)})).strip() == (
        "BROKEN inconclusive. Not met: 1 condition, see VERDICT (tab)"
    )
    harmless = replace(outcome, violations=ViolationSummary(0, {}, ()))  # then the pane of the verdict has room for it
    assert told(replace(over, runs={"broken": replace(run, outcome=harmless)})).startswith("▸BROKEN [")
