"""Exports the recorded runs of incidents as a web page, with the steps and the pictures of the demo."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import groupby
from pathlib import Path

from scenarios.catalog import find_entry, load_incident
from scenarios.spec.questions import FIX_QUESTION, describe_right_answer
from scenarios.watch.demo import current_caption, due_captions
from scenarios.watch.description import load_updates
from scenarios.watch.picture.builder import build_picture
from scenarios.watch.picture.moments import list_moments
from scenarios.watch.run_view import RunView
from tui.browser.slides import Slide, build_page
from tui.modes.demo.panes import stage
from tui.modes.demo.recordings import open_run_dir
from tui.modes.demo.state import DemoState
from tui.modes.incidents.details import IncidentDetails
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.panes.picture import SIDE_BY_SIDE_WIDTH_MIN, prepare_scene, render_comparison
from tui.modes.incidents.state import BROKEN, FIXED, VARIANTS
from tui.modes.incidents.view import IncidentView, with_differences
from tui.state import Row, UiState
from tui.widgets.sequence import SYMBOLS
from tui.widgets.themes import ThemeStyles

_STEPS_PER_S = 1  # leaves time to read a step's label
_FULL_WIDTH = 80  # every picture fits this width, which a phone scales down
_PHONE_ACTORS_MAX = 4  # more cards are clipped at a phone's own width
_DEFAULT_CAPTIONS = {BROKEN: "The broken run.", FIXED: "The same scenario, with the fix applied."}


def build_demo_page(recordings: Mapping[str, tuple[Path, Path]], ui: UiState, styles: ThemeStyles) -> str:
    """Return the page of a playlist. `recordings` has the broken and the fixed run of each incident."""
    slides = [slide for slug, pair in recordings.items() for slide in _list_slides(slug, pair, ui)]
    # As in the terminal, an incident's title is withheld at first, because it gives away the answer.
    return build_page("Broken and fixed", "real processes", slides, {"Sequences": SYMBOLS}, styles)


def _list_slides(slug: str, pair: tuple[Path, Path], ui: UiState) -> Iterator[Slide]:
    incident = build_incident_details(find_entry(slug))
    moments = {BROKEN: _load_moments(slug, pair[0])}
    moments[FIXED] = _load_moments(slug, pair[1], build_picture(moments[BROKEN][-1]).subject)
    view = with_differences(IncidentView(incident=incident, runs={each: moments[each][-1] for each in VARIANTS}))

    questions = incident.questions
    question, answers = questions.opening
    heading = questions.headline or questions.objective or incident.title
    yield Slide(
        [partial(_render_stage, view, ui, "question", None)], "", question, heading, [describe_right_answer(answers)]
    )
    yield from _list_run_slides(view, incident, BROKEN, moments[BROKEN], ui)
    # The player withholds an answer until the last frame, so there must be two.
    yield Slide(
        [partial(_render_stage, view, ui, "remedies", None)] * 2, describe_right_answer(questions.fixes), FIX_QUESTION
    )
    yield from _list_run_slides(view, incident, FIXED, moments[FIXED], ui)
    references = [f"See also: {reference}" for reference in incident.references]
    yield Slide([partial(_render_lesson, view, ui)], incident.lesson or incident.title, details=references)


def _load_moments(slug: str, path: Path, preferred_subject: str = "") -> list[RunView]:
    with open_run_dir(path) as run_dir:
        return list_moments(load_updates(load_incident(slug).spec, run_dir), preferred_subject)


def _list_run_slides(
    view: IncidentView, incident: IncidentDetails, variant: str, moments: Sequence[RunView], ui: UiState
) -> Iterator[Slide]:
    """Yield a slide for each caption, so that the reader sets the pace."""
    demo = incident.demo
    for _, group in groupby(moments, key=lambda moment: demo and due_captions(moment, demo)[-1:]):
        shown = list(group)
        caption = current_caption(shown[-1], demo, incident.violation_rule, is_still=True) if demo else ""
        pictures = [partial(_render_stage, view, ui, variant, moment) for moment in shown]
        yield Slide(pictures, caption or _DEFAULT_CAPTIONS[variant], frames_per_s=_STEPS_PER_S)


def _render_stage(
    view: IncidentView, ui: UiState, step: str, moment: RunView | None, width: int, height: int
) -> list[Row]:
    scene = prepare_scene(view, step) if moment else None
    if scene and len(scene.picture.sequence.actors) > _PHONE_ACTORS_MAX:
        width = max(width, _FULL_WIDTH)
    return stage.rows(view, ui.with_mode_state(DemoState((view.slug,), step=step, moment=moment)), width, height)


def _render_lesson(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Put the runs side by side in a wide window, and one above the other on a phone."""
    return render_comparison(view, ui, SIDE_BY_SIDE_WIDTH_MIN if width > _FULL_WIDTH else _FULL_WIDTH, height)
