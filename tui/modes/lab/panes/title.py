"""The title row of the lab screens: mode, clock, fault count, status badges and tabs.

The row consists of parts, such as the clock. If a part does not fit, it is dropped along with all less important parts.
"""

from __future__ import annotations

from typing import NamedTuple

from cluster.commands.verbs.lab_time import pace_text
from cluster.core.types import SECOND, Micros
from cluster.telemetry.view import ClusterView
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, duration, fit, format_clock, width_of
from tui.widgets.tabs import tab_spans, waiting_badge


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the title row: the status parts that fit on the left, and the tabs on the right."""
    left = [(" ", ""), ("╱╱ " if not ui.ascii else "// ", "accent")]
    right = tab_spans(ui, width)
    separator = " │ " if not ui.ascii else " | "
    free_width = width - width_of(right) - 1 + len(separator)  # the first part has no separator
    parts = _build_parts(view, ui)
    essential = [part for part in parts if part.priority <= ESSENTIAL_PRIORITY_MAX]
    needed_width = sum(len(separator) + width_of(part.variants[0]) for part in essential)
    if free_width - width_of(left) < needed_width < free_width:
        left = left[:1]  # leave out the logo, if every essential part then fits in its long form
    shown = _fit_parts(parts, free_width - width_of(left), len(separator))
    for number, (_, spans) in enumerate(sorted(shown, key=lambda part: part[0])):
        left += [(separator, "line"), *spans] if number else spans
    gap = max(1, width - width_of(left) - width_of(right))
    return fit([[*left, (" " * gap, ""), *right]], width, height)


class TitlePart(NamedTuple):
    """One item of the title row, such as the fault count.

    Attributes:
        priority: In a narrow row, the parts with the lowest numbers are kept.
        position: The sort key for the order from left to right.
        variants: Alternative renderings, from longest to shortest.
    """

    priority: int
    position: int
    variants: list[list[Span]]


# A part is essential if its priority number is at most this. Space is reserved for its shortest variant.
ESSENTIAL_PRIORITY_MAX = 3


def _fit_parts(parts: list[TitlePart], free_width: int, separator_width: int) -> list[tuple[int, list[Span]]]:
    """Return (position, spans) for the parts that fit. A part is shortened if an essential part needs the space."""
    ordered = sorted(parts, key=lambda part: part.priority)
    reserved = sum(
        separator_width + width_of(forms[-1]) for priority, _, forms in ordered if priority <= ESSENTIAL_PRIORITY_MAX
    )
    shown: list[tuple[int, list[Span]]] = []
    for priority, position, forms in ordered:
        reserved -= separator_width + width_of(forms[-1]) if priority <= ESSENTIAL_PRIORITY_MAX else 0
        form = next((form for form in forms if separator_width + width_of(form) + reserved <= free_width), forms[-1])
        if separator_width + width_of(form) > free_width:
            break
        shown.append((position, form))
        free_width -= separator_width + width_of(form)
    return shown


def _build_parts(view: ClusterView, ui: UiState) -> list[TitlePart]:
    lab = view.lab
    faults = len(view.faults)
    parts: list[TitlePart] = [
        TitlePart(0, 0, [_render_mode(view, ui)]),
        TitlePart(1, 4, [[(count(faults, "fault") if faults else "no faults", "warn" if faults else "dim")]]),
        TitlePart(4, -1, [[("faultline", "title")]]),
        TitlePart(5, 5, [[(count(len(view.nodes), "node"), "dim")]]),
    ]
    if lab is not None:
        parts += [] if ui.presenting else [TitlePart(6, 1, [[(f"seed {lab.seed}", "dim")]])]
        parts.append(TitlePart(7, 6, [[(lab.workload or lab.profile, "dim")]]))
        if lab.injected_bugs:
            bug_count = count(len(lab.injected_bugs), "bug")
            parts.append(
                TitlePart(
                    2, 7, [[("injected bug: " + ", ".join(lab.injected_bugs), "badge.bad")], [(bug_count, "badge.bad")]]
                )
            )
    if view.plan.pace < 1:
        pace = pace_text(view.plan.pace)
        parts.append(TitlePart(1, 1, [[(f"PACE {pace}", "badge.warn")], [(pace, "badge.warn")]]))
    if ui.waiting:
        parts.append(TitlePart(1, 1, [[*waiting_badge(ui), (" press 5", "dim")], waiting_badge(ui)]))
    if ui.mode_state(LabState).recording:
        parts.append(TitlePart(3, 2, [[("● REC" if not ui.ascii else "REC", "bad")]]))
    if ui.observer and ui.mode == "LIVE":
        parts.append(TitlePart(2, 3, [[("OBSERVER", "dim")]]))
    elif ui.mode == "LIVE":
        parts.append(TitlePart(2, 3, [[("ARMED", "warn")] if ui.armed else [("disarmed", "good")]]))
    return parts


def _render_mode(view: ClusterView, ui: UiState) -> list[Span]:
    start_us = view.lab.at_us if view.lab else 0
    time_text = f"t+{format_clock(view.now_us, start_us)}"
    if ui.mode == "REPLAY":  # show the playback state first, then the recorded lab's state
        speed = f" {ui.speed:g}×" if not ui.ascii else f" {ui.speed:g}x"
        lab_status = (
            ", lab stopped"
            if view.closed
            else f", frozen {_format_whole_seconds(view.freeze_duration_us)}"
            if view.frozen
            else ""
        )
        return [("REPLAY", "badge"), (f" {time_text}{' paused' if ui.paused else speed}", ""), (lab_status, "warn")]
    if view.closed:
        return [("STOPPED", "badge.bad"), (f" {time_text}", "")]
    if view.frozen:
        return [("FROZEN", "badge.warn"), (f" {_format_whole_seconds(view.freeze_duration_us)} at {time_text}", "")]
    if view.freeze_condition:
        return [(f"UNTIL {view.freeze_condition.rpartition(' ')[2].upper()}", "badge.warn"), (f" {time_text}", "")]
    return [("LIVE", "badge"), (f" {time_text}", "")]


def _format_whole_seconds(span_us: Micros) -> str:
    """Format a duration without fractions: `14 s` or `2:05`."""
    return f"{span_us // SECOND} s" if span_us < 100 * SECOND else duration(span_us)
