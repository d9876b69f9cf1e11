"""`faultline demo --talk NAME --export FILE`: save a talk as a web page."""

import asyncio
from pathlib import Path

from cluster.core.errors import UsageError
from cluster.text.phrases import format_count
from scenarios.talks.recorded import RecordedPerformance, recording_path
from scenarios.talks.scenes import Scene
from scenarios.talks.simulated import SimulatedPerformance
from scenarios.talks.talk import Talk
from tui.cli.exits import GOOD, VIOLATION, print_error
from tui.cli.incident.page_file import check_page_file, write_page_file
from tui.cli.incident.talk_rehearsal import perform_with_progress, rehearse_talk
from tui.modes.talk.export import build_talk_page
from tui.shell.painting.theming import load_styles
from tui.state import UiState


def export_talk(talk: Talk, runs_dir: Path, file: str, ui: UiState, theme: str, *, rehearse: bool) -> int:
    """Write the page. A live talk comes from its recording, and is rehearsed if it has none or with `rehearse`."""
    check_page_file(file)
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
    write_page_file(file, build_talk_page(talk, scenes, ui, styles), format_count(len(scenes), "step"))
    return GOOD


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
