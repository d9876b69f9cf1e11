"""The summary and exit code of `run --watch` cover only this session's runs."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from scenarios.watch.run_view import RunView
from tests.scenarios.run_dirs import stale_lock_run, write_lines
from tests.tui.golden.recorded_runs import incidents_at
from tui.app import FaultlineApp
from tui.cli import run
from tui.cli.exits import ENVIRONMENT, GOOD, UNKNOWN, VIOLATION
from tui.cli.incident.watch_summary import summarize_session
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.runs import STOPPED_EARLY_REASON
from tui.modes.incidents.state import VARIANTS

pytestmark = pytest.mark.exhaustive

SLUG = "stale-lock-holder"
OVER = incidents_at().runs
CUT_SHORT = replace(incidents_at(1.6).runs["broken"], lost_reason=STOPPED_EARLY_REASON)
ENDED_LINE = f"{SLUG} · broken · no verdict: stopped early"


def changed(side: str, **fields: object) -> RunView:
    outcome = OVER[side].outcome
    assert outcome is not None
    return replace(OVER[side], outcome=replace(outcome, **fields))


def left(**runs: RunView) -> tuple[list[str], int]:
    return summarize_session(SLUG, {(SLUG, side): run for side, run in runs.items()})


def in_files(root: Path, *, other_faults: bool = False) -> dict[str, RunView]:
    """Return the saved pair, with run directories whose fault logs can be compared."""
    for side in VARIANTS:
        stale_lock_run(root / side, [])
    if other_faults:
        landed = {"mono_ns": 1, "step": 0, "phase": "landed", "do": "kill", "target": "w2"}
        write_lines(root / "canonical" / "faults.jsonl", [landed])
    return {side: changed(side, run_dir=str(root / side)) for side in VARIANTS}


def test_no_runs_give_no_summary() -> None:
    assert left() == ([], GOOD)
    assert summarize_session("another", {(SLUG, "broken"): OVER["broken"]}) == ([], GOOD)


def test_one_variant_is_reported_as_a_run() -> None:
    lines, code = left(broken=OVER["broken"])
    assert (len(lines), code) == (1, VIOLATION)
    assert lines[0].startswith(f"{SLUG} · broken · FAIL")
    assert left(canonical=OVER["canonical"])[1] == GOOD


@pytest.mark.parametrize("run", [CUT_SHORT, replace(CUT_SHORT, lost_reason=""), RunView()])
def test_stopped_run_is_reported_without_a_verdict(run: RunView) -> None:
    assert left(broken=run) == ([ENDED_LINE], UNKNOWN)
    lines, code = left(broken=run, canonical=OVER["canonical"])
    assert (lines[0], len(lines), code) == (ENDED_LINE, 2, UNKNOWN)


def test_lost_runner_is_an_environment_failure() -> None:
    lines, code = left(broken=replace(CUT_SHORT, lost_reason="the runner is gone"))
    assert (lines, code) == ([f"{SLUG} · broken · no verdict: the runner is gone"], ENVIRONMENT)


def test_both_variants_are_reported_as_a_pair(tmp_path: Path) -> None:
    lines, code = left(**in_files(tmp_path))
    assert code == GOOD
    assert lines[-1].splitlines()[-1] == "✓ broken FAIL, fixed PASS, under the same faults"
    passed = {**in_files(tmp_path), "broken": changed("broken", verdict="PASS", run_dir=str(tmp_path / "broken"))}
    lines, code = left(**passed)
    assert code == VIOLATION
    assert lines[-1].splitlines()[-1].startswith("✗ broken PASS")


def test_runs_with_different_faults_are_not_a_valid_pair(tmp_path: Path) -> None:
    lines, code = left(**in_files(tmp_path, other_faults=True))
    assert code == UNKNOWN
    assert "had different faults" in lines[-1]


def own(side: str) -> dict[str, str]:
    outcome = OVER[side].outcome
    assert outcome is not None
    return outcome.settings


@pytest.mark.parametrize(
    ("other", "reason"),
    [
        ({"seed": 1}, "seeds"),
        ({"scale": 3.0}, "×1 and ×3"),
        ({"settings": {**own("canonical"), "ttl_ms": "500"}}, "fixed run used ttl_ms=500"),
        ({"manual_action_log": ("pause w1",)}, "fixed run was modified"),
    ],
)
def test_incomparable_runs_are_inconclusive(other: dict[str, object], reason: str) -> None:
    lines, code = left(broken=OVER["broken"], canonical=changed("canonical", **other))
    assert code == UNKNOWN
    assert lines[-1].startswith("✗ the two runs cannot be compared: ")
    assert reason in lines[-1]


def test_verdicts_from_earlier_sessions_are_ignored(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """The user quits during a run, while an older run of the other variant is on disk."""

    async def quit_early(app: FaultlineApp, session: object) -> list[object]:
        app.context.controller_for_class(IncidentsMode).runs.view = replace(
            app.context.controller_for_class(IncidentsMode).runs.view,
            runs={"broken": CUT_SHORT, "canonical": OVER["canonical"]},
        )
        app.context.controller_for_class(IncidentsMode).runs.latest_runs[SLUG, "broken"] = CUT_SHORT
        return []

    monkeypatch.setattr("tui.cli.incident.watch.require_terminal", lambda: None)
    monkeypatch.setattr("tui.cli.incident.watch.run_app", quit_early)
    assert run(["run", SLUG, "--watch", "--runs", str(tmp_path)]) == UNKNOWN
    assert capsys.readouterr().out.splitlines() == [ENDED_LINE]
