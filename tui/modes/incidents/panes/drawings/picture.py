"""Draws an incident's picture: a row of answers, and below it the sequence, the chart or the diagram of a run.

`scenarios.watch.picture` builds the content. The demo, the run screen and exported pages all draw it here.
"""

import re
import sys
from collections.abc import Collection, Mapping
from itertools import zip_longest
from typing import NamedTuple

from msgspec.structs import replace

from scenarios.watch.demo import UNKNOWN_NUMBER
from scenarios.watch.picture.builder import Picture, build_picture
from scenarios.watch.picture.figure import build_figure, explains_run
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.drawings import curves, diagram
from tui.modes.incidents.panes.drawings.figure import FIGURE_WIDTH_MIN, render_figure
from tui.modes.incidents.panes.run_status import VARIANT_LABELS, SettingLabel, describe_run_state, notable_settings
from tui.modes.incidents.panes.wording.impact import measure_impact
from tui.modes.incidents.state import BROKEN, FIXED, VARIANTS, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, fit, group_digits, width_of
from tui.widgets.sequence import measure_width, render_cards, render_sequence
from tui.widgets.sequence_pair import render_pair, should_pair

SIDE_BY_SIDE_WIDTH_MIN = 116  # below this, the labels of two sequences do not fit
_BODY_HEIGHT_MIN = 8  # cards are omitted if they would leave a chart or a diagram fewer rows
_NUMBER = re.compile(r"\d+")
_FIGURE_HEIGHT = 6  # kept free for a figure, so that what is below it stays in place while its rows appear
_BELOW_FIGURE_HEIGHT_MIN = 6  # a lower chart or diagram only distracts from the figure
_VERDICT_MARKS = {"FAIL": Span("✖ ", "bad+inverse"), "PASS": Span("✓ ", "good+inverse")}


class Scene(NamedTuple):
    """A run to draw. `shown` is the run at the moment on screen, and `whole` all that is known of it."""

    shown: RunView
    whole: RunView
    picture: Picture


def render_picture(
    view: IncidentView, variant: str, ui: UiState, width: int, height: int, moment: RunView | None = None
) -> list[Row]:
    """Draw one run as it is now, or as it was at an earlier `moment`."""
    scene = prepare_scene(view, variant, moment)
    return fit(_render_scene(view, variant, scene, ui, width, height), width, height, ascii=ui.ascii)


def render_comparison(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Draw both runs, side by side if they fit. Otherwise one is above the other, and sequences share lifelines."""
    scenes = {variant: prepare_scene(view, variant) for variant in VARIANTS}
    texts = [{step.text for step in each.picture.sequence.steps} for each in scenes.values() if each]
    shapes = [{_NUMBER.sub("", text) for text in each} for each in texts]  # an ID or a token differs by chance
    common = {text for each in texts for text in each if all(_NUMBER.sub("", text) in other for other in shapes)}
    sequences = [each.picture.sequence for each in scenes.values() if each and each.picture.spec.form == "sequence"]
    half = (width - 2) // 2
    needed_widths = [measure_width(each) for each in sequences]
    if any(each.picture.spec.row for each in scenes.values() if each):
        needed_widths.append(FIGURE_WIDTH_MIN)
    if width < SIDE_BY_SIDE_WIDTH_MIN or max(needed_widths, default=0) > half:
        if len(sequences) == len(VARIANTS) and should_pair(sequences, width, height):
            headings = [_render_answers(view, variant, scene, width) for variant, scene in scenes.items()]
            return fit(render_pair(sequences, headings, width, height, common), width, height, ascii=ui.ascii)
        rows = _render_both(view, scenes, ui, width, height // 2, common)
        return fit([*rows[0], *[()] * (height // 2 - len(rows[0])), *rows[1]], width, height, ascii=ui.ascii)
    pairs = zip_longest(*_render_both(view, scenes, ui, half, height, common), fillvalue=())
    joined = [(*left, Span(" " * (width - half - width_of(left))), *right) for left, right in pairs]
    return fit(joined, width, height, ascii=ui.ascii)


def prepare_scene(view: IncidentView, variant: str, moment: RunView | None = None) -> Scene | None:
    """Return None until the run has described itself. The fixed run follows the broken run's victim."""
    run = view.runs.get(variant)
    if run is None or run.description is None:
        return None
    victim = build_picture(view.runs[BROKEN]).subject if variant == FIXED and BROKEN in view.runs else ""
    return Scene(moment or run, run, build_picture(run, victim, moment.now_ns if moment else sys.maxsize))


def _render_both(
    view: IncidentView,
    scenes: Mapping[str, Scene | None],
    ui: UiState,
    width: int,
    height: int,
    common: Collection[str],
) -> list[list[Row]]:
    return [
        fit(_render_scene(view, variant, scene, ui, width, height, common), width, height)
        for variant, scene in scenes.items()
    ]


def _render_scene(
    view: IncidentView,
    variant: str,
    scene: Scene | None,
    ui: UiState,
    width: int,
    height: int,
    minor_texts: Collection[str] = (),
) -> list[Row]:
    answers = _render_answers(view, variant, scene, width)
    if scene is None:
        return [answers]
    sequence = scene.picture.sequence
    if scene.picture.spec.form == "sequence":
        return [answers, *render_sequence(sequence, width, height - 1, minor_texts=minor_texts)]
    runs = [run for run in view.runs.values() if run.view_spec == scene.whole.view_spec and run.workload_start_ns]
    render = _render_chart if scene.picture.spec.form == "chart" else _render_diagram
    if figure := _render_figure(scene, width, height - 1):
        room = height - 1 - len(figure)
        if room < _BELOW_FIGURE_HEIGHT_MIN:
            return [answers, *figure]
        return [answers, *figure, *render(_without_step_lines(scene), runs or [scene.whole], ui, width, room)]
    cards = render_cards(sequence.actors, width)
    cards = cards if height - 1 - len(cards) >= _BODY_HEIGHT_MIN else []
    return [answers, *cards, *render(scene, runs or [scene.whole], ui, width, height - 1 - len(cards))]


def _render_figure(scene: Scene, width: int, height: int) -> list[Row]:
    """Draw the figure with its margins, or nothing if the run has none."""
    picture = scene.picture
    rows = build_figure(scene.whole, picture.subject)
    if not explains_run(rows, scene.whole):
        return []
    reserved = max(_FIGURE_HEIGHT, len(render_figure(rows, picture.spec, width, height)))
    if scene.shown is not scene.whole:
        rows = build_figure(scene.whole, picture.subject, scene.shown.now_ns)
    lines = render_figure(rows, picture.spec, width, height)
    lines += [()] * (reserved - len(lines))
    if height < reserved + 2:
        return lines
    return [(), *lines, ()]


def _without_step_lines(scene: Scene) -> Scene:
    """Keep only the faults among a diagram's steps, because its figure says the rest."""
    if scene.picture.spec.form != "diagram":
        return scene
    sequence = scene.picture.sequence
    faults = tuple(step for step in sequence.steps if not step.record)
    happened_count = sum(not step.record for step in sequence.steps[: sequence.happened_count])
    sequence = replace(sequence, steps=faults, happened_count=happened_count)
    return scene._replace(picture=scene.picture._replace(sequence=sequence))


def _render_chart(scene: Scene, runs: list[RunView], ui: UiState, width: int, height: int) -> list[Row]:
    return curves.render_large_chart(scene.shown, runs, scene.picture, width, height, ascii=ui.ascii)


def _render_diagram(scene: Scene, runs: list[RunView], ui: UiState, width: int, height: int) -> list[Row]:
    ui = ui.with_mode_fields(IncidentState, process="")
    return diagram.render_with_steps(scene.shown, runs, scene.picture.sequence, ui, width, height)


def _render_answers(view: IncidentView, variant: str, scene: Scene | None, width: int) -> Row:
    """Say how much harm the run has done, with which settings, and whom the picture follows."""
    text, style = _describe_impact(view, variant, scene.shown if scene else None)
    headline = f" {VARIANT_LABELS[variant]}   {text} "
    main, others = _split_settings(view, variant)
    room = width - width_of([Span(headline)])
    shown_count = len(main)
    while shown_count and width_of(_render_main_chips(main, shown_count)) > room:
        shown_count -= 1
    kept = _render_main_chips(main, shown_count)
    chips = [_render_chip(each) for each in others]
    if scene and scene.picture.label:
        chips.insert(0, Span(f" following {scene.picture.label} ", "dim"))
    if scene and scene.whole.scale > 1:  # the picture's times are those of a run at normal speed
        chips.append(Span(f" slowed {scene.whole.scale:g}× ", "dim"))
    if shown_count < len(main):
        chips = []  # a later setting in the place of a main one would seem to be the fix
    for chip in chips:
        if width_of([*kept, chip]) < room:
            kept += [Span(" "), chip]
        elif chip[1] != "dim":
            break
    return clip([Span(headline + " " * (width - width_of([Span(headline), *kept])), style), *kept], width)


def _split_settings(view: IncidentView, variant: str) -> tuple[list[SettingLabel], list[SettingLabel]]:
    """Return the settings that the top row must account for (the changed ones and the fix), and the others."""
    fix = {each.partition("=")[0] for each in view.incident.minimal_fix} if view.incident else set()
    settings = sorted(notable_settings(view, variant), key=lambda each: (not each.is_changed, each.name not in fix))
    if variant == BROKEN and any(each.is_changed for each in settings):
        fix = set()  # this run is about its changes
    main_count = max(1, sum(each.is_changed or each.name in fix for each in settings))
    return settings[:main_count], settings[main_count:]


def _render_chip(setting: SettingLabel) -> Span:
    return Span(f" {setting.name}={setting.value} ", "warn+tinted" if setting.is_changed else "text+tinted")


def _render_main_chips(settings: list[SettingLabel], shown_count: int) -> list[Span]:
    """Count the settings that are not shown, because a part of a fix can be a wrong fix: a TTL without renewal."""
    chips: list[Span] = []
    for setting in settings[:shown_count]:
        chips += [Span(" "), _render_chip(setting)]
    if 0 < shown_count < len(settings):
        chips.append(Span(f"+{len(settings) - shown_count} ", "text+tinted"))
    return chips


def _describe_impact(view: IncidentView, variant: str, run: RunView | None) -> Span:
    """Only a verdict makes the row red or green, because a run can have wrong values and still pass."""
    demo = view.incident.demo if view.incident else None
    main_rule = view.incident.violation_rule if view.incident else ""
    impact = measure_impact(run, demo.headline_number if demo else None, main_rule) if run else None
    is_inconclusive = run is not None and run.is_over and (not run.outcome or run.outcome.verdict not in _VERDICT_MARKS)
    if run is None or impact is None or is_inconclusive:
        status, style = describe_run_state(view, variant)
        return Span(status, f"{style}+tinted")
    if impact.number == UNKNOWN_NUMBER:
        return Span(impact.caption + (": counted at the end" if run.outcome is None else ""), "title+tinted")
    text = f"{group_digits(str(impact.number))} {impact.caption}"
    if run.outcome is None:
        return Span(f"{text}{' (frozen)' if run.frozen_ns else ''}", "title+tinted")
    mark, style = _VERDICT_MARKS[run.outcome.verdict]
    return Span(mark + text, style)
