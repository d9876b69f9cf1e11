"""`faultline screenshots`: regenerate the screenshots from runs of a real cluster.

A *shot* defines one screenshot: what to run, the state to wait for and the keys to press (see
`tui.tools.screenshots.catalog`).
"""

from __future__ import annotations

import asyncio
import contextlib
import io
import sys
import tempfile
from pathlib import Path

import click

from cluster.commands.script import parse_script_lines
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import EMPTY, ClusterView
from tui.cli.exits import GOOD
from tui.modes.incidents.state import VARIANTS, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import UiState
from tui.tools.screenshots.catalog import (
    ANIMATION,
    DEBUG_SHOT,
    DRILL_SHOT,
    INCIDENT_SHOTS,
    RUNS,
    SHOTS,
    IncidentShot,
    LabRun,
    LabShot,
)

# How many times to try recording a lab run. Elections are random, so a recording may lack the state that a shot needs,
# such as a stale leader and a new leader at the same time.
RECORDING_ATTEMPTS = 4
DRILL_BATCHES = 24  # the captured drill repeats its workload at most this many times
SCREENSHOT_NAMES = (
    *(shot.name for shot in (*SHOTS, *INCIDENT_SHOTS)),
    DRILL_SHOT.name,
    DEBUG_SHOT.name,
    ANIMATION.name,
)


@click.command("screenshots")
@click.option(
    "--out", type=click.Path(file_okay=False), default="screenshots", show_default=True, help="Output directory."
)
@click.option(
    "--only",
    "chosen",
    multiple=True,
    type=click.Choice(SCREENSHOT_NAMES),
    help="Generate only this screenshot (repeatable).",
)
@click.option(
    "--recordings",
    type=click.Path(file_okay=False),
    default="",
    help="Directory for recordings. Existing recordings are reused.",
)
def command(out: str, chosen: tuple[str, ...], recordings: str) -> int:
    """Regenerate the screenshots from real cluster runs.

    Requires the development packages.
    """
    from tui.tools.screenshots.svg import require_package

    for package in ("cairosvg", "PIL", "pyte"):
        require_package(package)
    shots = [shot for shot in SHOTS if not chosen or shot.name in chosen]
    Path(out).mkdir(parents=True, exist_ok=True)
    with contextlib.ExitStack() as stack:
        folder = Path(recordings or stack.enter_context(tempfile.TemporaryDirectory(prefix="faultline-")))
        folder.mkdir(parents=True, exist_ok=True)
        for run in RUNS:
            run_shots = [shot for shot in shots if shot.run_name == run.name]
            if run_shots:
                _capture_lab(run, run_shots, folder / f"{run.name}.flt", Path(out))
        for incident_shot in INCIDENT_SHOTS:
            if not chosen or incident_shot.name in chosen:
                _capture_incident(incident_shot, folder / "runs", Path(out))
        if not chosen or DRILL_SHOT.name in chosen:
            asyncio.run(_capture_drill(folder / "drill", Path(out)))
    if not chosen or DEBUG_SHOT.name in chosen:
        asyncio.run(_capture_debugger(Path(out)))
    if not chosen or ANIMATION.name in chosen:
        _record_animation(Path(out))
    return GOOD


def _print_progress(text: str) -> None:
    print(f"faultline: {text}", file=sys.stderr)


def _capture_lab(run: LabRun, shots: list[LabShot], recording: Path, out_dir: Path) -> None:
    from tui.tools.screenshots.capture import capture_dashboard
    from tui.tools.screenshots.svg import write_svg_and_png

    views = _load_or_record_views(run, shots, recording)
    for shot in shots:
        write_svg_and_png(
            asyncio.run(capture_dashboard(views[shot.name], shot.size, shot.keys)).svg,
            shot.size[0],
            out_dir / shot.name,
        )
        _print_progress(f"{out_dir / shot.name}.svg and .png")


def _capture_incident(shot: IncidentShot, runs_dir: Path, out_dir: Path) -> None:
    from tui.tools.screenshots.capture import capture_dashboard
    from tui.tools.screenshots.svg import write_svg_and_png

    view = asyncio.run(_load_or_run_pair(shot, runs_dir))
    ui = UiState(screen=shot.screen).with_mode_state(IncidentState(slug=shot.slug))
    write_svg_and_png(
        asyncio.run(capture_dashboard(EMPTY, shot.size, shot.keys, ui, incidents=view)).svg,
        shot.size[0],
        out_dir / shot.name,
    )
    _print_progress(f"{out_dir / shot.name}.svg and .png")


async def _capture_drill(runs_dir: Path, out_dir: Path) -> None:
    """Run a real drill until its first alert, and capture the on-call console."""
    from scenarios.drill.engine.factory import load_drill_spec
    from tui.modes.drill.handle import open_sole_handle
    from tui.modes.drill.run import VIEW_UPDATE_INTERVAL_S, DrillOptions, DrillRun
    from tui.tools.screenshots.capture import capture_dashboard
    from tui.tools.screenshots.svg import write_svg_and_png

    shot = DRILL_SHOT
    options = DrillOptions(
        spec=load_drill_spec(shot.slug, shot.seed),
        level=shot.level,
        batches=DRILL_BATCHES,
        seed=shot.seed,
        scale=1.0,
        backends={},
        runs_dir=runs_dir,
        history_dir=None,
        matrix_results_dir=None,
        blind=True,
    )
    drill = DrillRun(options)
    _print_progress(f"running the {shot.slug} drill until an alert fires")
    screenshot = None
    async with asyncio.TaskGroup() as tasks:
        running = tasks.create_task(drill.run())
        # "unscored" means that the host was too busy for the batch.
        while not running.done() and not any(batch.state in ("impacted", "unscored") for batch in drill.view.batches):
            await asyncio.wait([running], timeout=VIEW_UPDATE_INTERVAL_S)
        if drill.view.pages and not running.done():
            screenshot = await capture_dashboard(
                EMPTY, shot.size, (), UiState(screen="console", has_lab=False), drill=open_sole_handle(drill)
            )
        await drill.close()
    if screenshot is None:
        raise EnvironmentFailed(f"no alert fired in the {shot.slug} drill: retry when the host is idle")
    write_svg_and_png(screenshot.svg, shot.size[0], out_dir / shot.name)
    _print_progress(f"{out_dir / shot.name}.svg and .png")


async def _capture_debugger(out_dir: Path) -> None:
    """Run a simulation, and capture the debugger."""
    from cluster.sim.debugger import Debugger
    from cluster.sim.setup import Setup
    from tui.modes.debugger.run import DebugRun
    from tui.tools.screenshots.capture import capture_dashboard
    from tui.tools.screenshots.svg import write_svg_and_png

    shot = DEBUG_SHOT
    setup = Setup(seed=shot.seed, uniform_environment=True, clients=1, fault_kinds=(), steps=1, script=shot.script)
    run = DebugRun(Debugger(setup, lambda name, data: None), f"seed {shot.seed}")
    await run.advance()
    screenshot = await capture_dashboard(
        EMPTY, shot.size, shot.keys, UiState(screen="timeline", has_lab=False), debugged=run
    )
    write_svg_and_png(screenshot.svg, shot.size[0], out_dir / shot.name)
    _print_progress(f"{out_dir / shot.name}.svg and .png")


async def _load_or_run_pair(shot: IncidentShot, runs_dir: Path) -> IncidentView:
    """Load saved runs of the incident's broken and fixed variants, or else run both variants.

    Raise `EnvironmentFailed` unless the broken run fails and the fixed run passes.
    """
    from tui.modes.incidents.runs import IncidentRuns, RunDefaults

    incident_runs = IncidentRuns(
        runs_dir, lambda view: None, lambda text, bad: _print_progress(text), RunDefaults(seed=shot.seed, scale=1.0)
    )
    await incident_runs.load_catalog()
    await incident_runs.select_and_load(shot.slug)
    if incident_runs.view.runs.keys() != set(VARIANTS):
        _print_progress(f"running the broken and fixed variants of {shot.slug}")
        await incident_runs.run(shot.slug, VARIANTS)
    verdicts = [
        run_view.outcome.verdict if run_view.outcome is not None else ""
        for run_view in map(incident_runs.view.runs.__getitem__, VARIANTS)
    ]
    if verdicts != ["FAIL", "PASS"]:
        raise EnvironmentFailed(
            f"{shot.slug}: expected verdicts FAIL and PASS, got {' and '.join(verdicts)} (see {runs_dir}); try again"
        )
    return incident_runs.view


def _load_or_record_views(run: LabRun, shots: list[LabShot], recording: Path) -> dict[str, ClusterView]:
    """Return the view for each shot, from the existing recording or from up to `RECORDING_ATTEMPTS` new ones."""
    attempts_left = 1 if recording.exists() else RECORDING_ATTEMPTS
    while True:
        if not recording.exists():
            _record_lab_run(run, recording)
        views = _find_views(recording, shots)
        attempts_left = attempts_left - 1
        missing = ", ".join(shot.name for shot in shots if shot.name not in views)
        if not missing:
            return views
        if not attempts_left:
            raise EnvironmentFailed(
                f"run {run.name} never reached the state needed for screenshot {missing} ({recording}): record it again"
            )
        _print_progress(f"the run did not reach the state needed for screenshot {missing}; recording again")
        recording.unlink()


def _record_lab_run(run: LabRun, recording: Path) -> None:
    from cluster.session.recording import Recording
    from tui.cli.lab.headless import run_headless

    _print_progress(f"recording {run.name}: {run.node_count} nodes for {run.duration_s} s")
    report = io.StringIO()
    # Record into a temporary directory, so that an unfinished recording is never reused.
    with (
        tempfile.TemporaryDirectory(prefix=".unfinished-", dir=recording.parent) as folder,
        contextlib.redirect_stdout(report),
    ):
        unfinished = Path(folder) / recording.name
        spec = LabSpec(nodes=run.node_count, voters=run.voter_count, record=str(unfinished))
        code = run_headless(spec, parse_script_lines(run.script, run.name), run.duration_s * SECOND, as_json=False)
        if code != GOOD:
            raise EnvironmentFailed(f"run {run.name} exited with code {code}:\n{report.getvalue()}")
        try:
            with contextlib.closing(Recording(str(unfinished))) as written:
                is_complete = written.is_complete
        except UsageError:  # not even the first event was written
            is_complete = False
        if not is_complete:
            raise EnvironmentFailed(f"cannot save {recording}: the recording stopped early")
        unfinished.rename(recording)


def _find_views(path: Path, shots: list[LabShot]) -> dict[str, ClusterView]:
    """Return the view for each shot by name, omitting shots whose state never occurs in the recording."""
    from cluster.session.playback import Recording
    from tui.tools.screenshots.conditions import view_when

    with contextlib.closing(Recording(str(path))) as recording:
        views = {
            shot.name: view_when(recording.events(0, recording.event_count), shot.condition, shot.delay_us)
            for shot in shots
        }
    return {name: view for name, view in views.items() if view is not None}


def _record_animation(out_dir: Path) -> None:
    from tui.tools.screenshots.animation import write_gif
    from tui.tools.screenshots.terminal_recording import record_terminal

    path = out_dir / f"{ANIMATION.name}.gif"
    _print_progress(f"recording {ANIMATION.name}: {ANIMATION.duration_s:.0f} s")
    write_gif(record_terminal(ANIMATION.arguments, ANIMATION.size, ANIMATION.keystrokes, ANIMATION.duration_s), path)
    _print_progress(str(path))
