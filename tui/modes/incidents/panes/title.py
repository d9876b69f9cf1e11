"""Row 1 of the incident screens: which incident, how its runs stand, which screens there are."""

from __future__ import annotations

from tui.modes.incidents.panes.run_status import CHANGED, NAMES, run_state_text, short_run_state
from tui.modes.incidents.view import SIDES, IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of
from tui.widgets.tabs import tab_spans, waiting_badge


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """One row; in a small terminal without the words that only explain. What does not fit then is left out from the right."""
    right = tab_spans(ui, width)
    room = width - width_of(right) - 1
    full = [[("faultline", "title")], *_parts(view, ui, brief=False)]
    brief = _parts(view, ui, brief=True)
    shorter = _parts(view, ui, brief=True, compact=True)
    shortest = _parts(view, ui, brief=True, compact=True, verb="")
    parts = next((form for form in (full, brief, shorter) if _width_needed(form) <= room), shortest)
    left: list[Span] = [(" ", ""), ("╱╱ " if not ui.ascii else "// ", "accent")]
    for place, part in enumerate([*parts, *_seed_and_time_scale(view, ui)]):
        sign = [(" │ " if not ui.ascii else " | ", "line")] if place else []
        if width_of([*left, *sign, *part]) > room:
            break  # what comes after it matters less
        left += [*sign, *part]
    gap = max(1, width - width_of(left) - width_of(right))
    return fit([[*left, (" " * gap, ""), *right]], width, height)


def _width_needed(parts: list[list[Span]]) -> int:
    return 1 + sum(3 + width_of(part) for part in parts)


def _parts(
    view: IncidentView, ui: UiState, *, brief: bool, compact: bool = False, verb: str = "running"
) -> list[list[Span]]:
    asks = [waiting_badge(ui)] if ui.waiting and (ui.screen == "incidents" or not view.asks) else []
    if ui.screen == "incidents" or view.card is None:
        built = sum(1 for listed in view.listed if listed.built)
        known = len(view.listed)
        return [
            [("INCIDENTS", "badge")],
            *asks,
            [(f"{known} available" if built == known else f"{built} of {known} available", "dim")],
        ]
    named = (f"{view.card.n:02} {view.card.slug}", "title")
    parts: list[list[Span]] = [[named] if brief else [("INCIDENT", "badge"), (" ", ""), named], *asks]
    side_asking = next((side for side, run in view.runs.items() if run.asks), "")
    if side_asking:
        parts.append([(run_state_text(view, side_asking)[0], "warn")])
    elif view.by_hand and not brief:
        parts.append([("MANUAL", "warn")])
    together = all(side in view.going and side in view.runs and view.runs[side].phase == "running" for side in SIDES)
    # Where there is little room, what still runs comes first: how long it takes stands nowhere else. Two verdicts keep their places, which
    # alone say whose they are, also while the processes of one side still leave.
    for side in sorted(SIDES, key=lambda side: brief and view.pair is None and side not in view.going):
        if side == side_asking or (
            brief and side not in view.runs and side not in (*view.going, *view.waiting) and view.runs
        ):
            continue
        if together and not view.mixed:
            if side == max(SIDES, key=view.left_s):
                parts.append([("both ", "dim"), (short_run_state(view, side, verb, compact=compact)[0], "accent")])
            continue
        parts.append(
            [
                *(
                    []
                    if brief and view.pair is not None
                    else [(f"{NAMES[side].lower()}{_sign_of_change(view, side)} ", "dim")]
                ),
                short_run_state(view, side, verb, compact=compact),
            ]
        )
        opened = view.runs[side].opened if side in view.runs else None
        if view.mixed and opened is not None and not brief:
            seed = "" if ui.presenting else f" seed {opened.seed}"
            parts[-1].append((f"{seed}{f' time ×{opened.scale:g}' if opened.scale != 1 else ''}", "warn"))
        if brief and not side_asking and side == next(iter(view.by_hand), ""):
            parts.append([("MANUAL", "warn")])  # before the other side, which may find no room
    return parts


def _sign_of_change(view: IncidentView, side: str) -> str:
    """A star behind a side that did not run as its card has it: its verdict is of other settings."""
    run = view.runs.get(side)
    changed = run is not None and any(
        run.toggles.get(toggle.name, getattr(toggle, side)) != getattr(toggle, side) for toggle in view.toggles
    )
    return CHANGED if changed else ""


def _seed_and_time_scale(view: IncidentView, ui: UiState) -> list[list[Span]]:
    """What both runs have in common."""
    common = next((run.opened for run in view.runs.values() if run.opened is not None), None)
    if ui.screen == "incidents" or view.card is None or common is None or view.mixed:
        return []
    parts: list[list[Span]] = [] if ui.presenting else [[(f"seed {common.seed}", "dim")]]
    return [*parts, *([[(f"time ×{common.scale:g}", "warn")]] if common.scale != 1 else [])]
