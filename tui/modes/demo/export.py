"""Exports the recorded runs of incidents as a web page, with the steps and the pictures of the demo."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import groupby
from pathlib import Path

from msgspec.structs import replace

from cluster.text.phrases import format_count
from scenarios.catalog import find_entry, load_incident
from scenarios.spec.questions import FIX_QUESTION, describe_right_answer, describe_wrong_answers
from scenarios.watch.demo import current_caption, due_captions
from scenarios.watch.description import load_updates
from scenarios.watch.picture.builder import build_picture
from scenarios.watch.picture.moments import list_moments
from scenarios.watch.run_view import RunView
from tui.browser.slides import SIZES, Picture, Slide, build_page
from tui.modes.demo.panes import stage
from tui.modes.demo.recordings import open_run_dir
from tui.modes.demo.state import DemoState
from tui.modes.incidents.details import IncidentDetails
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.panes.drawings.picture import render_comparison
from tui.modes.incidents.state import BROKEN, FIXED, VARIANTS
from tui.modes.incidents.view import IncidentView, with_differences
from tui.state import Row, UiState
from tui.widgets.sequence import SYMBOLS
from tui.widgets.themes import ThemeStyles

_STEPS_PER_S = 1  # leaves time to read a step's label
_FULL_WIDTH = 80  # every picture fits this width, which a phone scales down
_PHONE_WIDTH, _PHONE_HEIGHT = SIZES["upright"]
_WIDTH_STEP = 5  # a smaller step changes a phone's font by less than a pixel
_COMPARISON_WIDTH = 120  # the lessons are designed for a terminal of this width
_DEFAULT_CAPTIONS = {BROKEN: "The broken run.", FIXED: "The same scenario, with the fix applied."}


def build_demo_page(recordings: Mapping[str, tuple[Path, Path]], ui: UiState, styles: ThemeStyles) -> str:
    """Return the page of a playlist. `recordings` has the broken and the fixed run of each incident."""
    slides = [slide for slug, pair in recordings.items() for slide in _list_slides(slug, pair, ui)]
    # As in the terminal, an incident's title is withheld at first, because it gives away the answer.
    tab_title = slides[0].heading.removesuffix(".")
    if len(recordings) > 1:
        tab_title += f" (and {format_count(len(recordings) - 1, 'more incident')})"
    return build_page("Broken and fixed", "real processes", slides, {"Sequences": SYMBOLS}, styles, tab_title=tab_title)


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
    broken = list(_list_run_slides(view, incident, BROKEN, moments[BROKEN], ui))
    yield from broken
    # The player withholds an answer until the last frame.
    yield Slide(
        [partial(_render_stage, view, ui, "remedies", None), partial(stage.render_explained_fixes, view, ui)],
        describe_right_answer(questions.fixes),
        FIX_QUESTION,
        details=describe_wrong_answers(questions.fixes),
    )
    fixed = list(_list_run_slides(view, incident, FIXED, moments[FIXED], ui))
    yield from fixed
    references = [f"See also: {reference}" for reference in incident.references]
    # The lesson has a slide for each run, because a phone has room for only one.
    cause = next((answer.text for answer in questions.causes if answer.right), incident.title)
    yield Slide([partial(_render_lesson, view, ui, broken[-1].pictures[-1])], f"Root cause: {cause}")
    lesson = f"Lesson: {incident.lesson or incident.title}"
    yield Slide([partial(_render_lesson, view, ui, fixed[-1].pictures[-1])], lesson, details=references)


def _load_moments(slug: str, path: Path, preferred_subject: str = "") -> list[RunView]:
    with open_run_dir(path) as run_dir:
        return list_moments(load_updates(load_incident(slug).spec, run_dir), preferred_subject)


def _list_run_slides(
    view: IncidentView, incident: IncidentDetails, variant: str, moments: Sequence[RunView], ui: UiState
) -> Iterator[Slide]:
    """Yield a slide for each caption, so that the reader sets the pace."""
    demo = incident.demo
    width_min = _measure_run_width(view, ui, variant, moments)
    for _, group in groupby(moments, key=lambda moment: demo and due_captions(moment, demo)[-1:]):
        shown = list(group)
        caption = current_caption(shown[-1], demo, incident.violation_rule, is_still=True) if demo else ""
        pictures = [partial(_render_stage, view, ui, variant, moment, width_min=width_min) for moment in shown]
        yield Slide(pictures, caption or _DEFAULT_CAPTIONS[variant], frames_per_s=_STEPS_PER_S)


def _measure_run_width(view: IncidentView, ui: UiState, variant: str, moments: Sequence[RunView]) -> int:
    """Return the narrowest width that clips no more labels than any other. A phone scales a wider picture down."""

    def count_clipped(width: int) -> int:
        rows = []
        for moment in (moments[0], moments[-1]):
            rows += _render_stage(view, replace(ui, ascii=False), variant, moment, width, _PHONE_HEIGHT)
        return sum(text.count("…") for row in rows for text, _ in row)

    return min(range(_PHONE_WIDTH, _FULL_WIDTH + 1, _WIDTH_STEP), key=count_clipped)


def _render_stage(
    view: IncidentView, ui: UiState, step: str, moment: RunView | None, width: int, height: int, *, width_min: int = 0
) -> list[Row]:
    state = DemoState((view.slug,), step=step, moment=moment)
    return stage.rows(view, ui.with_mode_state(state), max(width, width_min), height)


def _render_lesson(view: IncidentView, ui: UiState, single_run: Picture, width: int, height: int) -> list[Row]:
    """Compare the runs in a wide window. On a phone, draw only `single_run`."""
    if width == _PHONE_WIDTH:
        return single_run(width, height)
    return render_comparison(view, ui, _COMPARISON_WIDTH, height)
