"""The title row of the lab screens: mode, clock, fault count, status badges and tabs.

The row consists of parts, such as the clock. If a part does not fit, it is dropped along with all less important parts.
"""

from typing import NamedTuple

from cluster.commands.verbs.lab_time import pace_text
from cluster.core.types import SECOND, Micros
from cluster.telemetry.view import ClusterView
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, duration, fit, format_clock, width_of
from tui.widgets.tabs import title_width, waiting_badge, with_tabs


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the title row: the status parts that fit on the left, and the tabs on the right."""
    parts = sorted(_build_parts(view, ui), key=lambda part: part.priority)
    essential = [part for part in parts if part.priority <= ESSENTIAL_PRIORITY_MAX]
    separator = " │ "
    left: list[Span] = [Span(" "), Span("╱╱ ", "accent")]
    free_width = title_width(ui, width)
    # Reserve no space for a part that cannot fit even when every part is in its shortest form.
    while essential and _joined_width([part.variants[-1] for part in essential], "│") >= free_width:
        parts = essential = essential[:-1]
    if width_of(left) + _joined_width([part.variants[0] for part in essential], separator) > free_width:
        left = left[:1]
    if width_of(left) + _joined_width([part.variants[-1] for part in essential], separator) > free_width:
        separator = separator.strip()
    # The first part has no separator.
    shown = _fit_parts(parts, free_width - width_of(left) + len(separator), len(separator))
    for number, (_, spans) in enumerate(sorted(shown, key=lambda part: part[0])):
        left += [Span(separator, "line"), *spans] if number else spans
    return fit([with_tabs(left, ui, width)], width, height, ascii=ui.ascii)


def _joined_width(parts: list[list[Span]], separator: str) -> int:
    return sum(map(width_of, parts)) + len(separator) * (len(parts) - 1)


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
ESSENTIAL_PRIORITY_MAX = 4


def _fit_parts(ordered: list[TitlePart], free_width: int, separator_width: int) -> list[tuple[int, list[Span]]]:
    """Return (position, spans) for the parts that fit. A part is shortened if an essential part needs the space."""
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
    parts: list[TitlePart] = [
        TitlePart(0, 0, _render_mode(view, ui)),
        TitlePart(4, 4, _render_fault_count(view)),
        TitlePart(6, -1, [[Span("faultline", "title")]]),
        TitlePart(7, 5, _render_size(view)),
    ]
    if lab is not None:
        parts += [] if ui.presenting else [TitlePart(8, 1, [[Span(f"seed {lab.seed}", "dim")]])]
        parts.append(TitlePart(9, 6, [[Span(lab.workload or lab.profile, "dim")]]))
        if lab.injected_bugs:
            bug_count = count(len(lab.injected_bugs), "bug")
            parts.append(
                TitlePart(
                    2,
                    7,
                    [
                        [Span("injected bug: " + ", ".join(lab.injected_bugs), "badge.bad")],
                        [Span(bug_count, "badge.bad")],
                    ],
                )
            )
    if view.plan.pace < 1:
        parts.append(TitlePart(1, 1, [[Span(f"PACE {pace_text(view.plan.pace)}", "badge.warn")]]))
    if ui.waiting:
        parts.append(TitlePart(1, 1, [[*waiting_badge(ui), Span(" press 5", "dim")], waiting_badge(ui)]))
    if ui.mode_state(LabState).recording:
        parts.append(TitlePart(3, 2, [[Span("● REC" if not ui.ascii else "REC", "bad")], [Span("REC", "bad")]]))
    if ui.observer and ui.mode == "LIVE":
        parts.append(TitlePart(2, 3, [[Span("OBSERVER", "dim")]]))
    elif ui.mode == "LIVE" and not ui.armed:
        parts.append(TitlePart(2, 3, [[Span("disarmed", "warn")]]))
    return parts


def _render_size(view: ClusterView) -> list[list[Span]]:
    wordings = [count(len(view.nodes), "node")]
    if view.zones:
        wordings.insert(0, f"{wordings[0]} in {count(len(view.zones.names), 'zone')}")
    return [[Span(wording, "dim")] for wording in wordings]


def _render_fault_count(view: ClusterView) -> list[list[Span]]:
    """Count the active faults, and the `tune` commands that are still in force."""
    faults = len(view.faults)
    tunings = len(view.undoable_tunings)
    wordings = [count(faults, "fault")]
    if faults and tunings:
        wordings = [f"{count(faults, 'fault')}, {count(tunings, 'tuning')}", count(faults + tunings, "change")]
    elif tunings:
        wordings = [count(tunings, "tuning")]
    elif not faults:
        return [[Span("no faults", "dim")]]
    return [[Span(wording, "warn")] for wording in wordings]


def _render_mode(view: ClusterView, ui: UiState) -> list[list[Span]]:
    """Render the mode's badge and the clock, from the longest variant to the shortest."""
    clock = format_clock(view.now_us, view.lab.at_us if view.lab else 0)
    frozen_for = _format_whole_seconds(view.freeze_duration_us)
    details = [f" t+{clock}", f" {clock.partition('.')[0]}", ""]
    if ui.mode == "REPLAY":  # show the playback state first, then the recorded lab's state
        playback = " paused" if ui.paused else f" {ui.speed:g}{'x' if ui.ascii else '×'}"
        lab_status = ", lab stopped" if view.closed else f", frozen {frozen_for}" if view.frozen else ""
        variants: list[list[Span]] = [[Span("REPLAY", "badge"), Span(f"{detail}{playback}")] for detail in details]
        return [[*variants[0], Span(lab_status, "warn")], *variants]
    if view.closed:
        badge = Span("STOPPED", "badge.bad")
    elif ui.silent_s:
        badge = Span("NO DATA", "badge.bad")
    elif view.frozen:
        badge = Span("FROZEN", "badge.warn")
        details = [f" {frozen_for} at t+{clock}", f" {frozen_for}", ""]
    elif view.freeze_condition:
        badge = Span(f"UNTIL {view.freeze_condition.rpartition(' ')[2].upper()}", "badge.warn")
    else:
        badge = Span("LIVE", "badge")
    return [[badge, Span(detail)] for detail in details]


def _format_whole_seconds(span_us: Micros) -> str:
    """Format a duration without fractions: `14 s` or `2:05`."""
    return f"{span_us // SECOND} s" if span_us < 100 * SECOND else duration(span_us)
