"""Draws a `QuestionDialog` over the debugger's screen, and passes it the keys."""

from textual import events

from cluster.sim.questions.answer import Answer
from cluster.sim.questions.chart import draw_chart, list_notes
from cluster.sim.questions.menu import Menu
from cluster.sim.questions.table import draw_table
from tui.modes.debugger.questions.dialog import QuestionDialog
from tui.shell.mode import View
from tui.shell.overlays import ROWS_MAX, Overlay
from tui.shell.painting.painter import Painter
from tui.shell.screen import ModeScreen
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import draw_bar, fit, merge_spans, window_around, wrap_to_rows
from tui.widgets.rows import RowPane
from tui.widgets.themes import ThemeStyles

_MOVES = {"up": -1, "k": -1, "down": 1, "j": 1}
_CLOSING_KEYS = ("escape", "q")
_PROGRESS_WIDTH = 40
_SENTENCE_LINES_MAX = 6
_LEGEND = "● it happened in that rerun.  Outage: 100 ms or more without any success."


class QuestionScreen(Overlay):
    def __init__(self, theme_styles: ThemeStyles, painter: Painter, dialog: QuestionDialog) -> None:
        super().__init__(theme_styles, painter)
        self._dialog = dialog
        self._choice_by_line: dict[int, int] = {}
        dialog.on_menu_loaded = lambda: self.call_later(self._press_typed_ahead)

    def render_header(self, ui: UiState) -> Row:
        remark = Span("  simulated", "dim")
        if self._dialog.differs_from_live:
            remark = Span("  the simulation differs from the live run", "warn")
        return (Span("WHAT IF", "title"), remark)

    def render_footer(self, rows_below: int) -> Row:
        hints = [("↑↓", "choose"), ("enter", "ask"), ("esc", "close")]
        if self._dialog.result is not None:
            hints = [("enter", "step through it"), ("I", "another question"), ("esc", "close")]
            if rows_below > 0:
                hints.insert(0, ("↓", "more"))
        elif self._dialog.asked:
            hints = [("esc", "cancel")]
        spans = []
        for key, effect in hints:
            spans += [Span("  ", "dim"), Span(f"{key} ", "key"), Span(effect, "dim")]
        return tuple(spans[1:])

    def render_rows(self, view: View, ui: UiState, width: int) -> list[Row]:
        dialog = self._dialog
        height = self.query_one(RowPane).content_height
        self._choice_by_line = {}
        if dialog.result is not None:
            rows = render_answer(dialog.result.what_if, width, height, has_colour=ui.colour)
        elif dialog.asked:
            rows = _render_progress(dialog, width, ui)
        elif dialog.menu is not None:
            rows = self._render_menu(dialog.menu, width, height)
        else:
            rows = [(Span("Looking for questions …", "dim"),)]
        return fit(rows, width, ROWS_MAX, ascii=ui.ascii)

    def _render_menu(self, menu: Menu, width: int, height: int) -> list[Row]:
        dialog = self._dialog
        rows = [*wrap_to_rows(menu.heading, width, "accent"), (), (Span(menu.lead_in, "title"),)]
        below = wrap_to_rows(f"As a command: {menu.choices[dialog.index].command}", width, "dim")
        if dialog.error:
            below = wrap_to_rows(dialog.error, width, "warn")
        for index in window_around(len(menu.choices), dialog.index, height - len(rows) - len(below) - 1):
            label = menu.choices[index].label
            rows.append(
                (Span(f"▸ {label} ", "title+selected"),) if index == dialog.index else (Span(f"  {label}", "text"),)
            )
            self._choice_by_line[len(rows)] = index
        return [*rows, (), *below]

    def on_key(self, event: events.Key) -> None:
        dialog = self._dialog
        is_loading = dialog.menu is None and not dialog.asked
        if event.key != "escape" and (is_loading or dialog.typed_ahead):
            dialog.typed_ahead.append((event.key, event.character or ""))
        elif not self._press(event.key):
            return  # `Overlay` scrolls and copies
        event.stop()
        event.prevent_default()

    def _press_typed_ahead(self) -> None:
        while self._dialog.typed_ahead:
            key, character = self._dialog.typed_ahead.popleft()
            if self.is_active:
                self._press(key)
            elif self._dialog.has_opened_command_line:  # these keys complete the question
                self.app.post_message(ModeScreen.KeyPressed(key, character))

    def _press(self, key: str) -> bool:
        """Return whether the dialog has used the key."""
        dialog = self._dialog
        is_waiting = bool(dialog.asked) and dialog.result is None
        if key in _MOVES and not dialog.asked:
            dialog.move_selection(_MOVES[key])
        elif key == "enter":
            self._confirm()
        elif key in ("I", "shift+i") or (is_waiting and key in _CLOSING_KEYS):
            dialog.show_menu()
        elif key in _CLOSING_KEYS:  # `Overlay` does not receive a key that was typed while this screen opened
            self._close()
        else:
            return False
        self.post_message(self.RepaintRequested())
        return True

    def _close(self) -> None:
        if self.is_active:
            self.dismiss()

    def on_row_pane_clicked(self, message: RowPane.Clicked) -> None:
        message.stop()
        if message.line in self._choice_by_line:
            self._dialog.index = self._choice_by_line[message.line]
            self._confirm()
            self.post_message(self.RepaintRequested())

    def _confirm(self) -> None:
        if self.is_active and self._dialog.confirm():
            self.dismiss()


def _render_progress(dialog: QuestionDialog, width: int, ui: UiState) -> list[Row]:
    done, total = dialog.progress
    text = (
        f"Rerun {done + 1} of {total}, with and without the change" if total else "Replaying the run up to the change"
    )
    bar = draw_bar(done / max(1, total), _PROGRESS_WIDTH, ascii=ui.ascii)
    question = dialog.asked[0].upper() + dialog.asked[1:]
    return [*wrap_to_rows(f"{question} …", width, "accent"), (), (Span(bar, "accent+tinted"),), (Span(text, "dim"),)]


def render_answer(answer: Answer, width: int, height: int, *, has_colour: bool) -> list[Row]:
    """Draw the sentence, the table, the chart and the notes. Leave out blank rows if that helps them to fit."""
    rows = wrap_to_rows(answer.sentence, width, "title", lines_max=_SENTENCE_LINES_MAX)
    if warnings := list_notes(answer, is_warning=True):
        rows += wrap_to_rows(" ".join(warnings), width, "warn", lines_max=_SENTENCE_LINES_MAX)
    table = draw_table(answer, width)
    notes = list_notes(answer, is_warning=False)
    footnotes = wrap_to_rows(" ".join(notes), width, "dim", lines_max=_SENTENCE_LINES_MAX) if notes else []
    chart = draw_chart(answer, width, height - len(rows) - len(table) - len(footnotes), is_filled=has_colour)
    rows += [tuple(merge_spans(map(Span._make, row))) for row in ([], *table, [], *chart)]
    if footnotes:
        rows += [(), *footnotes]
    if len(rows) + 2 <= height and len(_LEGEND) <= width:
        rows += [*([] if footnotes else [()]), (Span(_LEGEND, "dim"),)]
    while len(rows) > height and () in rows:
        rows.remove(())
    return rows
