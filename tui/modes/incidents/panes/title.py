"""The title row of the incident screens: the incident, the state of its broken and fixed runs, and the screen tabs.

A side is a variant of the incident: "broken", or "canonical" for the fixed one.
"""

from __future__ import annotations

from tui.modes.incidents.panes.run_status import (
    CHANGED_MARK,
    SIDE_LABELS,
    describe_run_state,
    describe_run_state_briefly,
)
from tui.modes.incidents.view import SIDES, IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of
from tui.widgets.tabs import tab_spans, waiting_badge


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the longest form of the title that fits, dropping parts from the right if necessary."""
    right = tab_spans(ui, width)
    max_width = width - width_of(right) - 1
    full = [[("faultline", "title")], *_build_parts(view, ui, brief=False)]
    brief = _build_parts(view, ui, brief=True)
    shorter = _build_parts(view, ui, brief=True, compact=True)
    shortest = _build_parts(view, ui, brief=True, compact=True, verb="")
    parts = next((form for form in (full, brief, shorter) if _width_needed(form) <= max_width), shortest)
    left: list[Span] = [(" ", ""), ("╱╱ " if not ui.ascii else "// ", "accent")]
    for i, part in enumerate([*parts, *_render_seed_and_time_scale(view, ui)]):
        separator = [(" │ " if not ui.ascii else " | ", "line")] if i else []
        if width_of([*left, *separator, *part]) > max_width:
            break  # the remaining parts are less important
        left += [*separator, *part]
    gap = max(1, width - width_of(left) - width_of(right))
    return fit([[*left, (" " * gap, ""), *right]], width, height)


def _width_needed(parts: list[list[Span]]) -> int:
    return 1 + sum(3 + width_of(part) for part in parts)


def _build_parts(
    view: IncidentView, ui: UiState, *, brief: bool, compact: bool = False, verb: str = "running"
) -> list[list[Span]]:
    """Return the parts of the title, most important first.

    Each of three options shortens a different part of the title:
    - `brief` omits the INCIDENT badge and the seed of each run. If the two finished runs can be compared, it also omits
      the labels "broken" and "fixed" before their verdicts.
    - `compact` abbreviates the elapsed time of a run from "9 of about 21 s" to "9/~21 s".
    - `verb` is the word before the elapsed time. Pass "" to omit it.
    """
    badge = [waiting_badge(ui)] if ui.waiting and (ui.screen == "incidents" or not view.awaits_input) else []
    if ui.screen == "incidents" or view.incident is None:
        implemented = sum(1 for entry in view.catalog if entry.implemented)
        total = len(view.catalog)
        return [
            [("INCIDENTS", "badge")],
            *badge,
            [(f"{total} available" if implemented == total else f"{implemented} of {total} available", "dim")],
        ]
    named = (f"{view.incident.number:02} {view.incident.slug}" if view.incident.number else view.incident.slug, "title")
    parts: list[list[Span]] = [[named] if brief else [("INCIDENT", "badge"), (" ", ""), named], *badge]
    frozen_side = next((side for side, run in view.runs.items() if run.pending_faults), "")
    if frozen_side:
        parts.append([(describe_run_state(view, frozen_side)[0], "warn")])
    elif view.manual_sides and not brief:
        parts.append([("MANUAL", "warn")])
    both_running = all(
        side in view.running_sides and side in view.runs and view.runs[side].phase == "running" for side in SIDES
    )
    # In the brief form a running side comes first, because its progress is shown nowhere else. The verdicts of a pair
    # are unlabelled, so they keep their order, even while one side's processes are still exiting.
    for side in sorted(
        SIDES, key=lambda side: brief and view.comparable_outcomes is None and side not in view.running_sides
    ):
        if side == frozen_side or (
            brief and side not in view.runs and side not in (*view.running_sides, *view.queued_sides) and view.runs
        ):
            continue
        if both_running and not view.has_mismatched_runs:
            if side == max(SIDES, key=view.remaining_s):
                parts.append(
                    [("both ", "dim"), (describe_run_state_briefly(view, side, verb, compact=compact)[0], "accent")]
                )
            continue
        unlabelled = brief and view.comparable_outcomes is not None
        label = [] if unlabelled else [(f"{SIDE_LABELS[side].lower()}{_change_marker(view, side)} ", "dim")]
        parts.append([*label, describe_run_state_briefly(view, side, verb, compact=compact)])
        description = view.runs[side].description if side in view.runs else None
        if view.has_mismatched_runs and description is not None and not brief:
            seed = "" if ui.presenting else f" seed {description.seed}"
            parts[-1].append((f"{seed}{f' time ×{description.scale:g}' if description.scale != 1 else ''}", "warn"))
        if brief and not frozen_side and side == next(iter(view.manual_sides), ""):
            parts.append([("MANUAL", "warn")])  # before the other side, which may not fit
    return parts


def _change_marker(view: IncidentView, side: str) -> str:
    """Return a star if the side's run used settings other than its defaults, else ""."""
    run = view.runs.get(side)
    changed = run is not None and any(
        run.settings.get(setting.name, setting.default_value(side)) != setting.default_value(side)
        for setting in view.settings
    )
    return CHANGED_MARK if changed else ""


def _render_seed_and_time_scale(view: IncidentView, ui: UiState) -> list[list[Span]]:
    """Render the seed and time scale, if the displayed runs share them."""
    common = next((run.description for run in view.runs.values() if run.description is not None), None)
    if ui.screen == "incidents" or view.incident is None or common is None or view.has_mismatched_runs:
        return []
    parts: list[list[Span]] = [] if ui.presenting else [[(f"seed {common.seed}", "dim")]]
    return [*parts, *([[(f"time ×{common.scale:g}", "warn")]] if common.scale != 1 else [])]
