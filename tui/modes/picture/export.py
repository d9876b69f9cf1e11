"""Exports a clip as a web page, from the picture or with the debugger's `export html`."""

import asyncio
import time
from functools import partial
from math import ceil
from pathlib import Path
from typing import Any, Final

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.debugger.answers.descriptions import format_seconds
from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.exports.export import Export
from cluster.debugger.picture.clip import Clip, Footage
from cluster.debugger.picture.episodes import clip_episode, clip_observed_step
from cluster.debugger.picture.focus import Focus
from cluster.debugger.picture.frames import Film
from cluster.debugger.picture.observed import ObservedFocus
from cluster.debugger.traces.trace import RunTrace
from cluster.text.output_files import list_numbered_paths, save_new_output
from tui.browser.slides import FRAMES_PER_S, Picture, Slide, build_page
from tui.modes.picture.legend import LEGEND
from tui.modes.picture.panes.picture import Staging, render_frame
from tui.shell.painting.theming import load_styles
from tui.state import UiState

CLIP_MAX_S: Final = 180
PAGE_LEGEND: Final = {heading: symbols for heading, symbols in LEGEND.items() if heading != "Playback"}


def list_pictures(film: Film, ui: UiState, caption: str | None = None) -> list[Picture]:
    """Return the frames of a film. They no longer read its trace, which a running lab changes."""
    start_s = film.clip.screen_time(0)
    end_s = film.clip.end_s
    times_s = [start_s + number / FRAMES_PER_S for number in range(ceil((end_s - start_s) * FRAMES_PER_S))]
    staging = Staging(caption=caption)
    return [partial(render_frame, film.frame_at(screen_s), ui, staging=staging) for screen_s in (*times_s, end_s)]


async def save_clip(film: Film) -> str:
    """Write a film to a new file in the current directory, and return the file's name."""
    name = time.strftime("clip-%Y%m%d-%H%M%S.html")
    page = await asyncio.to_thread(_build_clip_page, _build_slide(film))
    try:
        saved = save_new_output(list_numbered_paths(Path(name)), page.encode())
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {name} to the current directory: {error.strerror}") from None
    return str(saved)


def export_html(debugger: ReadOnlyDebugger[Any], trace: RunTrace, first_step: int, last_step: int) -> Export:
    """Export a range of steps. Instead of the whole run, export the clip around the debugger's current step."""
    run = debugger.run
    footage = Footage(trace, run.nodes, run.at_us, max(trace.first_step, first_step - 1), last_step)
    has_user_nodes = trace.protocols.has_user_nodes
    if first_step or last_step < run.steps_available:
        clip = Clip(footage, ObservedFocus() if has_user_nodes else Focus())
    else:
        clip = (clip_observed_step if has_user_nodes else clip_episode)(footage, debugger.step)
    return Export(_build_clip_page(_build_slide(Film(clip))), steps=_list_bounds(clip))


def _list_bounds(clip: Clip) -> tuple[int, int]:
    return min(clip.footage.first_step + 1, clip.footage.last_step), clip.footage.last_step


def _build_slide(film: Film) -> Slide:
    clip = film.clip
    if (length_s := clip.end_s - clip.screen_time(0)) > CLIP_MAX_S:
        raise UsageError(
            f"the clip would play for {ceil(length_s)} s, and a page holds {CLIP_MAX_S} s: "
            "choose fewer steps with the debugger's 'export html FILE from STEP to STEP'"
        )
    first, last = _list_bounds(clip)
    began, ended = (format_seconds(clip.footage.time_of_step(step)) for step in (first, last))
    notes = [f"{format_seconds(note.at_us)}: {note.text}" for note in film.notes]
    caption = f"Steps {first:,} to {last:,} of the run, from {began} to {ended}."
    return Slide(list_pictures(film, UiState()), caption, details=notes)


def _build_clip_page(slide: Slide) -> str:
    title = "Instant replay"
    tab_title = f"{title}: {slide.caption.removesuffix('.')}"
    return build_page(title, "drawn from a trace", [slide], PAGE_LEGEND, load_styles(""), tab_title=tab_title)
