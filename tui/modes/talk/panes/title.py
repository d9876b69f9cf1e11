"""The title row of a talk: its part, the playback, the step and the elapsed time."""

from cluster.text.durations import format_minutes
from tui.modes.picture.panes.progress import render_progress
from tui.modes.talk.view import TalkView
from tui.state import Row, Span, UiState
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.drawing.spans import fit, width_of

_PROGRESS_WIDTH_MIN = 10  # the glyph, and the speed or a short bar


def rows(view: TalkView, ui: UiState, width: int, height: int) -> list[Row]:
    step = "off script" if view.improvised else f"step {view.index + 1} of {len(view.talk.steps)}"
    position = f" {step} │ {format_minutes(view.elapsed_s)} "
    source = "SIMULATED" if view.talk.simulated else "RECORDED" if view.is_recorded else "LIVE"
    right = [Span(source, "badge" if source == "LIVE" else "badge.warn"), Span(position, "dim")]
    room = width - width_of(right)
    name = view.talk.part_title(view.index) if view.scene and view.agenda_cursor < 0 else view.talk.title
    left = [Span(" ╱╱ ", "accent"), Span(Label((name,)).fitted(room - len(" ╱╱ ") - _PROGRESS_WIDTH_MIN), "title")]
    return fit([[*left, *render_progress(view.picture, room - width_of(left)), *right]], width, height, ascii=ui.ascii)
