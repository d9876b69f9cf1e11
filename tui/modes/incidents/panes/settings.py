"""The settings pane: each setting's value on both sides.

An arrow marks a value that applies only to the next run. A star marks a displayed run's value that differs from the
spec.
"""

from __future__ import annotations

from tui.modes.incidents.panes.run_status import CHANGED, NAMES
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import SIDES, IncidentView, Toggle
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, pad, window_around, wrapped

GAP = 2
LIVE = "live (t)"
NEXT_RUN = "→ next run"
DESCRIPTION_HEIGHT_MIN = 5  # minimum height for showing the selected setting's description


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the settings around the selected one, followed by its description."""
    if not view.toggles:
        return fit([[(" no settings", "dim")]], width, height)
    chosen = next((i for i, toggle in enumerate(view.toggles) if toggle.name == ui.of(IncidentState).toggle), 0)
    description = " ".join(view.toggles[chosen].help.split())
    # The description takes priority over the other settings.
    description_rows = (
        wrapped(description, width - 1, "dim", "  ", lines_max=height - 2) if height >= DESCRIPTION_HEIGHT_MIN else []
    )
    shown = window_around(len(view.toggles), chosen, height - 1 - len(description_rows))
    place = f" {chosen + 1} of {len(view.toggles)}" if len(shown) < len(view.toggles) else ""
    at = _columns(view, [view.toggles[i] for i in shown], place)
    lines: list[Row | list[Span]] = [
        _heading(view, place, at),
        *(_line(view, view.toggles[i], ui, at, chosen=i == chosen) for i in shown),
    ]
    return fit([*lines, *description_rows], width, height, ascii=ui.ascii)


def cells_wanted(view: IncidentView) -> int:
    """Return the width of the widest row."""
    last = _columns(view, [*view.toggles], f" {len(view.toggles)} of {len(view.toggles)}")[-1]
    return last + len(NEXT_RUN if _any_pending(view) else LIVE)


def _columns(view: IncidentView, shown: list[Toggle], place: str) -> list[int]:
    """Return the offsets of each side's values and of the trailing note."""
    at = [GAP + max([len(f"setting{place}"), *(len(toggle.name) for toggle in shown)]) + GAP]
    for side in SIDES:
        at.append(
            at[-1] + max([len(NAMES[side]), *(len(_value(view, side, toggle.name)[0]) for toggle in shown)]) + GAP
        )
    return at


def _value(view: IncidentView, side: str, name: str) -> tuple[str, bool]:
    """Return a setting's display value, and whether it applies only to the next run."""
    next_value = view.settings(side).get(name, "")
    is_pending = (
        side not in view.waiting
        and not view.accepts_commands(side)
        and next_value != view.shown_settings(side).get(name, "")
    )
    return (f"→{next_value}" if is_pending else next_value), is_pending


def _heading(view: IncidentView, place: str, at: list[int]) -> list[Span]:
    spans: list[Span] = [("  setting", "axis"), (place, "dim")]
    for i, side in enumerate(SIDES):
        pad(spans, at[i])
        spans.append((NAMES[side].lower(), "axis"))
    if _any_pending(view):
        pad(spans, at[-1])
        spans.append((NEXT_RUN, "warn"))
    return spans


def _any_pending(view: IncidentView) -> bool:
    """Return whether any value applies only to the next run."""
    return any(_value(view, side, toggle.name)[1] for side in SIDES for toggle in view.toggles)


def _line(view: IncidentView, toggle: Toggle, ui: UiState, at: list[int], *, chosen: bool) -> list[Span]:
    state = ui.of(IncidentState)
    highlight = "+cursor" if chosen else ""
    spans: list[Span] = [("▸ " if chosen else "  ", "cursor" if chosen else ""), (toggle.name, f"title{highlight}")]
    for i, side in enumerate(SIDES):
        pad(spans, at[i])
        value, is_pending = _value(view, side, toggle.name)
        changed = not is_pending and value != getattr(toggle, side)
        value += CHANGED if changed else ""
        style = "warn" if is_pending or changed else "accent" if toggle.broken != toggle.canonical else "dim"
        spans.append((value, f"{style}{'+cursor' if chosen and side == state.side else ''}"))
    pad(spans, at[-1])
    live = toggle.hot and view.accepts_commands(state.side)
    spans.append((LIVE if live else "live" if toggle.hot else "", "key" if live else "warn"))
    return spans
