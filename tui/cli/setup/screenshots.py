"""`faultline screenshots`: regenerate the screenshots from runs of a real cluster.

A *shot* defines one screenshot: what to run, the state to wait for and the keys to press (see
`tui.tools.screenshots.catalog`).
"""

import asyncio
import contextlib
import io
import sys
from pathlib import Path

import click

from cluster.commands.script import parse_script_lines
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND
from cluster.processes.cleaner import temporary_directory
from cluster.runtime.extras import ROOT
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import EMPTY, ClusterView
from cluster.text.output_files import check_output
from cluster.text.output_marks import OutputKind
from tui.cli.exits import GOOD
from tui.modes.incidents.state import VARIANTS, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import UiState
from tui.tools.screenshots.catalog import (
    ANIMATION,
    INCIDENT_SHOTS,
    RUNS,
    SHOTS,
    TERMINAL_SHOTS,
    IncidentShot,
    LabRun,
    LabShot,
)
from tui.tools.screenshots.terminal_recording import USER_NAME, TerminalShot, record_terminal
lazy from cluster.lab.session.recording import Recording
lazy from tui.cli.lab.headless import run_headless
lazy from tui.modes.incidents.runs import IncidentRuns, RunDefaults
lazy from tui.tools.screenshots.animation import write_gif
lazy from tui.tools.screenshots.capture import capture_dashboard
lazy from tui.tools.screenshots.cells import BACKGROUND, FOREGROUND, render_last_screen
lazy from tui.tools.screenshots.conditions import view_when
lazy from tui.tools.screenshots.svg import add_labels, render_svg, require_package, write_svg_and_png

# How many times to try recording a lab run. Elections are random, so a recording may lack the state that a shot needs,
# such as a stale leader and a new leader at the same time.
RECORDING_ATTEMPTS = 4
SCREENSHOT_NAMES = tuple(shot.name for shot in (*SHOTS, *INCIDENT_SHOTS, *TERMINAL_SHOTS, ANIMATION))


@click.command("screenshots")
@click.option(
    "--out", type=click.Path(file_okay=False), default="screenshots", show_default=True, help="Output directory."
)
@click.option(
    "--only",
    "chosen",
    multiple=True,
    type=click.Choice(SCREENSHOT_NAMES),
    metavar="NAME",
    help=f"Generate only this screenshot (repeatable): {', '.join(SCREENSHOT_NAMES)}.",
)
@click.option(
    "--recordings",
    type=click.Path(file_okay=False),
    default="",
    help="Directory for recordings. Existing recordings are reused.",
)
def command(out: str, chosen: tuple[str, ...], recordings: str) -> int:
    """Regenerate the screenshots from real cluster runs.

    Requires the development packages. `server-drill` also needs PostgreSQL, `consul` needs Consul and Linux, and
    `server-failure` needs Redis and x86-64 Linux.
    """
    for package in ("cairosvg", "PIL", "pyte"):
        require_package(package)
    shots = [shot for shot in SHOTS if not chosen or shot.name in chosen]
    Path(out).mkdir(parents=True, exist_ok=True)
    _check_files(Path(out), chosen or SCREENSHOT_NAMES)
    with contextlib.ExitStack() as stack:
        folder = Path(recordings or stack.enter_context(temporary_directory()))
        folder.mkdir(parents=True, exist_ok=True)
        for run in RUNS:
            run_shots = [shot for shot in shots if shot.run_name == run.name]
            if run_shots:
                _capture_lab(run, run_shots, folder / f"{run.name}.flt", Path(out))
        for incident_shot in INCIDENT_SHOTS:
            if not chosen or incident_shot.name in chosen:
                _capture_incident(incident_shot, folder / "runs", Path(out))
    for terminal_shot in TERMINAL_SHOTS:
        if not chosen or terminal_shot.name in chosen:
            _capture_terminal(terminal_shot, Path(out))
    if not chosen or ANIMATION.name in chosen:
        _record_animation(Path(out))
    return GOOD


def _check_files(out_dir: Path, names: tuple[str, ...]) -> None:
    if out_dir.resolve() == ROOT / "screenshots":  # the manual's own, which are under version control
        return
    for name in names:
        suffixes = (".gif",) if name == ANIMATION.name else (".svg", ".png")
        for suffix in suffixes:
            check_output("--out", str(out_dir / f"{name}{suffix}"), OutputKind.SCREENSHOT)


def _print_progress(text: str) -> None:
    print(f"faultline: {text}", file=sys.stderr)


def _capture_lab(run: LabRun, shots: list[LabShot], recording: Path, out_dir: Path) -> None:
    views = _load_or_record_views(run, shots, recording)
    for shot in shots:
        screenshot = asyncio.run(capture_dashboard(views[shot.name], shot.size, shot.keys))
        _save(add_labels(screenshot.svg, screenshot.text, shot.labels), shot.size, out_dir / shot.name)


def _capture_incident(shot: IncidentShot, runs_dir: Path, out_dir: Path) -> None:
    view = asyncio.run(_load_or_run_pair(shot, runs_dir))
    ui = UiState(screen=shot.screen).with_mode_state(IncidentState(slug=shot.slug))
    screenshot = asyncio.run(capture_dashboard(EMPTY, shot.size, shot.keys, ui, incidents=view))
    _save(screenshot.svg, shot.size, out_dir / shot.name)


def _capture_terminal(shot: TerminalShot, out_dir: Path) -> None:
    _print_progress(f"running {shot.command}")
    screen = render_last_screen(record_terminal(shot))
    svg = render_svg(screen, shot.size, f"faultline {shot.command}", BACKGROUND, FOREGROUND)
    _save(svg, shot.size, out_dir / shot.name)


def _save(svg: str, size: tuple[int, int], path: Path) -> None:
    write_svg_and_png(svg, size[0], path)
    _print_progress(f"{path}.svg and .png")


async def _load_or_run_pair(shot: IncidentShot, runs_dir: Path) -> IncidentView:
    """Load saved runs of the incident's broken and fixed variants, or else run both variants.

    Raise `EnvironmentFailed` unless the broken run fails and the fixed run passes.
    """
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
    _print_progress(f"recording {run.name}: {run.node_count} nodes for {run.duration_s} s")
    report = io.StringIO()
    # Record into a temporary directory, so that an unfinished recording is never reused.
    with (
        temporary_directory(".unfinished-", recording.parent) as folder,
        contextlib.redirect_stdout(report),
    ):
        unfinished = Path(folder) / recording.name
        spec = LabSpec(nodes=run.node_count, voters=run.voter_count, record=str(unfinished))
        steps = parse_script_lines(run.script, run.name)
        code = run_headless(spec, steps, run.duration_s * SECOND, as_json=False, user_name=USER_NAME)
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
    with contextlib.closing(Recording(str(path))) as recording:
        views = {
            shot.name: view_when(recording.events(0, recording.event_count), shot.condition, shot.delay_us)
            for shot in shots
        }
    return {name: view for name, view in views.items() if view is not None}


def _record_animation(out_dir: Path) -> None:
    path = out_dir / f"{ANIMATION.name}.gif"
    _print_progress(f"running {ANIMATION.command}")
    write_gif(record_terminal(ANIMATION), path)
    _print_progress(str(path))
