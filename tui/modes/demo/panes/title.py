"""The demo's title row: the position in the agenda and the time left for this incident.

The incident's name would give away what goes wrong, so it stays hidden until the audience has seen the failing run.
"""

from __future__ import annotations

from cluster.text.durations import format_minutes
from tui.modes.demo.state import DemoState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of

TIME_LEFT_WARNING_S = 30


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    demo = ui.mode_state(DemoState)
    if not demo.slugs:
        return []
    left: list[Span] = [
        (" ╱╱ ", "accent"),
        ("faultline", "title"),
        (" │ ", "faint"),
        (f"{demo.agenda_index + 1} of {len(demo.slugs)}", "title"),
    ]
    is_overrun = demo.remaining_s < 0
    right: list[Span] = [
        (
            f"{format_minutes(abs(demo.remaining_s))} {'over' if is_overrun else 'left'} ",
            "warn" if demo.remaining_s <= TIME_LEFT_WARNING_S else "dim",
        )
    ]
    is_revealed = DemoState.STEPS.index(demo.step) >= DemoState.STEPS.index("remedies")
    if is_revealed and view.incident is not None and view.incident.slug == demo.slug:
        name: list[Span] = [(" │ ", "faint"), (view.incident.title, "text")]
        left += name if width_of(left) + width_of(name) + width_of(right) < width else []
    gap = max(1, width - width_of(left) - width_of(right))
    return fit([[*left, (" " * gap, ""), *right]], width, height, ascii=ui.ascii)
