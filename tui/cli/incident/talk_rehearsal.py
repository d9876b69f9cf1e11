"""Rehearses a talk: runs its steps without the UI, and saves the recording."""

import asyncio
import re
from pathlib import Path

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.runtime.retention import list_results, remove_oldest
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.text.escaping import quote_path
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls
from scenarios.talks.live import LivePerformance, open_performance
from scenarios.talks.recorded import RecordedPerformance, recording_path, save_rehearsal
from scenarios.talks.scenes import Scene
from scenarios.talks.simulated import SimulatedPerformance
from scenarios.talks.talk import Talk
from tui.cli.exits import GOOD, VIOLATION
from tui.cli.incident.options import print_progress
from tui.cli.launcher_name import with_launcher_name

RECORDINGS_KEPT = 30  # more talks than one speaker gives; as many failed rehearsals are kept too
_FAILED_SUFFIX = ".failed.flt"
_RECORDING_NAME = re.compile(r"[0-9a-f]{16}(\.failed|\.running)?\.flt")
_PROGRESS_INTERVAL_S = 5  # most steps take less, and print only their caption


def rehearse_talk(talk: Talk, runs_dir: Path) -> int:
    """Run every step and print its caption. Keep the recording as the talk's fallback if all of them succeed."""
    checked = format_count(sum(len(step.expect) for step in talk.steps), "expectation")
    summary = f"ready: {format_count(len(talk.steps), 'step')} ran and {checked} held"
    if talk.simulated:
        is_ready = asyncio.run(_run_steps(talk, SimulatedPerformance(talk)))
        print(summary if is_ready else "NOT READY")
        return GOOD if is_ready else VIOLATION
    path = recording_path(talk, runs_dir)
    path.parent.mkdir(mode=0o700, exist_ok=True)
    _remove_old_recordings(path)
    attempt = path.with_suffix(".running.flt")
    attempt.unlink(missing_ok=True)  # a killed rehearsal leaves it
    try:
        is_ready = asyncio.run(_record_steps(talk, attempt))
    except BaseException:
        attempt.unlink(missing_ok=True)
        raise
    if not is_ready:
        failed = attempt.replace(path.with_suffix(_FAILED_SUFFIX))
        print(with_launcher_name(f"NOT READY. To examine the run: faultline replay {quote_path(str(failed))}"))
        return VIOLATION
    save_rehearsal(talk, attempt, runs_dir)
    print(f"{summary}; the recording is saved")
    return GOOD


def _remove_old_recordings(current: Path) -> None:
    others = [path for path in list_results(current.parent, _RECORDING_NAME) if path != current]
    others.sort(key=lambda path: path.stat().st_mtime, reverse=True)
    remove_oldest(others, lambda path: path.suffixes == [".flt"], RECORDINGS_KEPT)


async def _record_steps(talk: Talk, record: Path) -> bool:
    """Return whether every step succeeded. Raise `EnvironmentFailed` if the recording is incomplete."""
    async with open_performance(talk, str(record)) as performance:
        is_ready = await _run_steps(talk, performance)
    if failure := performance.view.write_failures.get(CommandOutcome.RECORDING_STOPPED):
        raise EnvironmentFailed(f"cannot save the rehearsal: {failure.answer}")
    if performance.connection_error or not performance.is_closed:
        raise performance.describe_end()
    return is_ready


async def _run_steps(talk: Talk, performance: LivePerformance | SimulatedPerformance) -> bool:
    for index in range(len(talk.steps)):
        try:
            scene = await perform_with_progress(performance, index)
        except UsageError as error:
            print(mask_controls(f"step {index + 1} failed: {error}"))
            return False
        print(mask_controls(f"step {index + 1}: {f'{scene.question} {scene.caption}'.strip()}"), flush=True)
    return True


async def perform_with_progress(
    performance: LivePerformance | RecordedPerformance | SimulatedPerformance, index: int
) -> Scene:
    """Return a step's scene. While a slow step runs, print its progress to stderr."""

    async def report() -> None:
        while True:
            await asyncio.sleep(_PROGRESS_INTERVAL_S)
            print_progress(mask_controls(f"step {index + 1} is running: {performance.progress}"))

    # allow(loose-task): a TaskGroup would wrap the step's error, and `finally` cancels the task
    reporter = asyncio.create_task(report())
    try:
        return (await performance.perform(index))[-1]
    finally:
        reporter.cancel()
