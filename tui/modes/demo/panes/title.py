"""The demo's title row: the position in the agenda and the time left for this incident.

The incident's name would give away what goes wrong, so it stays hidden until the audience has seen the failing run.
"""

from cluster.text.durations import format_minutes
from tui.modes.demo.state import DemoState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, fit, width_of

TIME_LEFT_WARNING_S = 30
_LOGO: Span = Span(" ╱╱ ", "accent")
_SEPARATOR: Span = Span(" │ ", "faint")


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    demo = ui.mode_state(DemoState)
    if not demo.slugs:
        return []
    position: Span = Span(f"{demo.agenda_index + 1} of {len(demo.slugs)}", "title")
    left = [_LOGO, Span("faultline", "title"), _SEPARATOR, position]
    is_overrun = demo.remaining_s < 0
    right: list[Span] = [
        Span(
            f"{format_minutes(abs(demo.remaining_s))} {'over' if is_overrun else 'left'} ",
            "warn" if demo.remaining_s <= TIME_LEFT_WARNING_S else "dim",
        )
    ]
    is_revealed = DemoState.STEPS.index(demo.step) >= DemoState.STEPS.index("remedies")
    if is_revealed and view.incident is not None and view.incident.slug == demo.slug:
        name = [_SEPARATOR, Span(view.incident.title, "text")]
        room = width - width_of(right) - 1
        left += name
        if width_of(left) > room:  # the audience needs the incident's name more than the program's
            left = list(clip([_LOGO, position, *name], room))
    gap = max(1, width - width_of(left) - width_of(right))
    return fit([[*left, Span(" " * gap), *right]], width, height, ascii=ui.ascii)
