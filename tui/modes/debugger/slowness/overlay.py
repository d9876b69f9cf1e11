"""Draws a `SlownessDialog` over the debugger's screen, and passes it the keys."""

from collections.abc import Callable
from functools import partial

from textual import events

from cluster.sim.slowness.answer import SlowWrite
from cluster.sim.slowness.drawing import describe_sample, draw_alternatives, draw_parts, draw_voters
from tui.modes.debugger.slowness.dialog import SlownessDialog
from tui.shell.mode import View
from tui.shell.overlays import ROWS_MAX, Overlay
from tui.shell.painting.painter import Painter
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, merge_spans, wrap_to_rows
from tui.widgets.rows import RowPane
from tui.widgets.themes import ThemeStyles

_MOVES = {"up": -1, "k": -1, "down": 1, "j": 1}
_ZONE_MOVES = {"left": -1, "right": 1}
_SENTENCE_LINES_MAX = 4


class SlownessScreen(Overlay):
    def __init__(self, theme_styles: ThemeStyles, painter: Painter, dialog: SlownessDialog) -> None:
        super().__init__(theme_styles, painter)
        self._dialog = dialog

    def render_header(self, ui: UiState) -> Row:
        answer = self._dialog.answer
        origin = f" from {answer.zone}" if answer is not None and answer.zone else ""
        return (Span(f"WHY SLOW{origin}", "title"), Span("  simulated", "dim"))

    def render_footer(self, rows_below: int) -> Row:
        dialog = self._dialog
        hints = []
        if dialog.answer is not None:
            hints += [("↑↓", "select"), ("enter", "go to step" if dialog.suggestion_index is None else "ask")]
        if len(dialog.served_zones) > 1:
            hints.append(("←→", "zone"))
        hints.append(("I", "what if"))
        if dialog.exits.next_question:
            hints.append(("W", "next why"))
        hints.append(("esc", "back" if dialog.exits.returns_to_lab else "close"))
        spans = []
        for key, effect in hints:
            spans += [Span("  ", "dim"), Span(f"{key} ", "key"), Span(effect, "dim")]
        return tuple(spans[1:])

    def render_rows(self, view: View, ui: UiState, width: int) -> list[Row]:
        dialog = self._dialog
        if dialog.answer is not None:
            rows = render_slow_write(dialog.answer, dialog.index, width, self.query_one(RowPane).content_height)
        elif dialog.error:
            rows = wrap_to_rows(dialog.error, width, "warn")
        else:
            rows = [(Span("Timing the writes …", "dim"),)]
        return fit(rows, width, ROWS_MAX, ascii=ui.ascii)

    def on_key(self, event: events.Key) -> None:
        dialog = self._dialog
        key = event.key
        if key in _MOVES:
            dialog.move_selection(_MOVES[key])
        elif key in _ZONE_MOVES:
            dialog.switch_zone(_ZONE_MOVES[key])
        elif key == "enter" and dialog.answer is not None:
            self._close_and(dialog.confirm)
        elif key in ("I", "shift+i"):
            self._close_and(partial(dialog.navigation.ask, "what if"))
        elif key in ("W", "shift+w") and dialog.exits.next_question:
            self._close_and(dialog.navigation.leave, dialog.exits.ask_next)
        elif key in ("escape", "q") and dialog.exits.returns_to_lab:
            self._close_and(dialog.navigation.leave)
        else:
            return  # `Overlay` scrolls, copies and closes
        event.stop()
        event.prevent_default()
        self.post_message(self.RepaintRequested())

    def _close_and(self, *actions: Callable[[], object]) -> None:
        if self.is_active:
            self.dismiss()
            for action in actions:
                action()


def render_slow_write(answer: SlowWrite, index: int, width: int, height: int) -> list[Row]:
    """Draw the answer with the row `index` selected. Leave out blank rows if that helps it to fit."""
    rows = wrap_to_rows(answer.sentence, width, "title", lines_max=_SENTENCE_LINES_MAX)
    alternatives = draw_alternatives(answer, index - len(answer.parts))
    for section in (draw_parts(answer, width, index), draw_voters(answer), alternatives):
        if section:
            rows += [(), *(tuple(merge_spans(map(Span._make, row))) for row in section)]
    rows += [(), *wrap_to_rows(" ".join([describe_sample(answer), *answer.notes]), width, "dim", lines_max=4)]
    while len(rows) > height and () in rows:
        del rows[len(rows) - 1 - rows[::-1].index(())]  # the last first, because the headings separate the sections
    return rows
