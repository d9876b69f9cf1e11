"""`faultline demo --talk NAME --export FILE`: save a talk as a web page."""

from __future__ import annotations

import asyncio
from pathlib import Path

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.talks.recorded import RecordedPerformance, recording_path
from cluster.talks.scenes import Scene
from cluster.talks.simulated import SimulatedPerformance
from cluster.talks.talk import Talk
from cluster.text.escaping import quote_path
from cluster.text.output_files import require_writable, write_atomically
from cluster.text.phrases import format_count
from tui.cli.exits import GOOD, VIOLATION, print_error
from tui.cli.incident.talk_rehearsal import perform_with_progress, rehearse_talk
from tui.modes.talk.export import build_talk_page
from tui.shell.theming import load_styles
from tui.state import UiState


def export_talk(talk: Talk, runs_dir: Path, file: str, ui: UiState, theme: str, *, rehearse: bool) -> int:
    """Write the page. A live talk comes from its recording, and is rehearsed if it has none or with `rehearse`."""
    _check_file(file)
    styles = load_styles(theme)
    path = recording_path(talk, runs_dir)
    is_recorded = path.exists() and not talk.simulated
    if not (is_recorded or ui.has_lab):
        raise UsageError("this talk has no recording: export it without --recorded")
    if (rehearse or not (is_recorded or talk.simulated)) and rehearse_talk(talk, runs_dir) != GOOD:
        return print_error("nothing was exported, because a step failed", VIOLATION)
    try:
        performance = SimulatedPerformance(talk) if talk.simulated else RecordedPerformance(talk, path)
        scenes = asyncio.run(_list_scenes(talk, performance))
    except UsageError as error:
        return print_error(f"nothing was exported: {error}", VIOLATION)
    page = build_talk_page(talk, scenes, ui, styles).encode()
    try:
        write_atomically(Path(file), page)
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {quote_path(file)}: {error.strerror}") from None
    print(f"{quote_path(file)}: exported {format_count(len(scenes), 'step')} ({len(page) // 1000:,} kB)")
    return GOOD


def _check_file(file: str) -> None:
    if not file.lower().endswith((".html", ".htm")):
        raise UsageError(f"--export: expected a file name that ends in .html, not {file!r}")
    try:
        require_writable(file)
    except OSError as error:
        raise UsageError(f"--export: cannot write {quote_path(file)}: {error.strerror}; choose another path") from None


async def _list_scenes(talk: Talk, performance: RecordedPerformance | SimulatedPerformance) -> list[Scene]:
    scenes = []
    for index in range(len(talk.steps)):
        try:
            scenes.append(await perform_with_progress(performance, index))
        except UsageError as error:
            if talk.simulated:  # a recording's error already names the step
                raise UsageError(f"step {index + 1} failed: {error}") from None
            raise
    return scenes
