"""The toggles of the incident, as they stand on each side: what the card says, what was chosen, what was changed while it runs.

Law 1: a value that only the next run will have has an arrow before it; without one it is that of the run that is shown, with a star behind
it where it is not the card's.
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
ABOUT_FROM = 5  # lines: with fewer there is no room for what a toggle does


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """One row a toggle, the chosen one among them; below them what it does."""
    if not view.toggles:
        return fit([[(" no settings", "dim")]], width, height)
    chosen = next((i for i, toggle in enumerate(view.toggles) if toggle.name == ui.of(IncidentState).toggle), 0)
    said = " ".join(view.toggles[chosen].help.split())
    about = (
        wrapped(said, width - 1, "dim", "  ", lines_max=height - 2) if height >= ABOUT_FROM else []
    )  # whole, before other toggles
    shown = window_around(len(view.toggles), chosen, height - 1 - len(about))
    place = f" {chosen + 1} of {len(view.toggles)}" if len(shown) < len(view.toggles) else ""
    at = _columns(view, [view.toggles[i] for i in shown], place)
    lines: list[Row | list[Span]] = [
        _heading(view, place, at),
        *(_line(view, view.toggles[i], ui, at, chosen=i == chosen) for i in shown),
    ]
    return fit([*lines, *about], width, height, ascii=ui.ascii)


def cells_wanted(view: IncidentView) -> int:
    """For the widest of its rows; the verdict beside it gets the rest."""
    last = _columns(view, [*view.toggles], f" {len(view.toggles)} of {len(view.toggles)}")[-1]
    return last + len(NEXT_RUN if _any_turned(view) else LIVE)


def _columns(view: IncidentView, shown: list[Toggle], place: str) -> list[int]:
    """Where the values of each side begin, and what stands behind them."""
    at = [GAP + max([len(f"setting{place}"), *(len(toggle.name) for toggle in shown)]) + GAP]
    for side in SIDES:
        at.append(
            at[-1] + max([len(NAMES[side]), *(len(_value(view, side, toggle.name)[0]) for toggle in shown)]) + GAP
        )
    return at


def _value(view: IncidentView, side: str, name: str) -> tuple[str, bool]:
    """The value, and whether it is the next run's only (law 1)."""
    next_one = view.settings(side).get(name, "")
    later = side not in view.waiting and not view.goes_on(side) and next_one != view.shown_settings(side).get(name, "")
    return (f"→{next_one}" if later else next_one), later


def _heading(view: IncidentView, place: str, at: list[int]) -> list[Span]:
    spans: list[Span] = [("  setting", "axis"), (place, "dim")]
    for i, side in enumerate(SIDES):
        pad(spans, at[i])
        spans.append((NAMES[side].lower(), "axis"))
    if _any_turned(view):
        pad(spans, at[-1])
        spans.append((NEXT_RUN, "warn"))
    return spans


def _any_turned(view: IncidentView) -> bool:
    """Whether an arrow stands before any value."""
    return any(_value(view, side, toggle.name)[1] for side in SIDES for toggle in view.toggles)


def _line(view: IncidentView, toggle: Toggle, ui: UiState, at: list[int], *, chosen: bool) -> list[Span]:
    state = ui.of(IncidentState)
    over = "+cursor" if chosen else ""
    spans: list[Span] = [("▸ " if chosen else "  ", "cursor" if chosen else ""), (toggle.name, f"title{over}")]
    for i, side in enumerate(SIDES):
        pad(spans, at[i])
        value, later = _value(view, side, toggle.name)
        changed = not later and value != getattr(toggle, side)
        value += CHANGED if changed else ""
        style = "warn" if later or changed else "accent" if toggle.broken != toggle.canonical else "dim"
        spans.append((value, f"{style}{'+cursor' if chosen and side == state.side else ''}"))
    pad(spans, at[-1])
    live = toggle.hot and view.goes_on(state.side)
    spans.append((LIVE if live else "live" if toggle.hot else "", "key" if live else "warn"))
    return spans
