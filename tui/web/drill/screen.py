"""`Screen`: renders a browser console as rows of styled text, using the pane functions of the terminal console.

Rendering needs no Textual app, so it uses few resources, and gives a remote user no access to the host's command
palette, clipboard or shell.

From top to bottom, the screen has three bars, the panes, the message area and the key footer. An overlay, such as the
help, replaces the panes.
"""

from itertools import chain

from msgspec.structs import replace

from tui.modes.drill.layout import DIALOG_PANE, Band, PaneBox
from tui.modes.drill.panes.dialog import DIALOG_TITLES
from tui.modes.drill.screens import DebriefScreen
from tui.modes.drill.state import DrillState
from tui.shell.help import help_layout
from tui.shell.help.help_entries import help_entries, main_entries
from tui.shell.mode_set import ModeSet
from tui.shell.painting.footer import key_rows, preview_height, prompt_rows
from tui.shell.painting.painter import Painter
from tui.state import Row, Span, UiState
from tui.web.drill import panes
from tui.web.drill.layout import NARROW_WIDTH, arrange, find_focused_pane, is_small, list_focusable_panes
from tui.web.drill.view import TeamState, TeamView
from tui.widgets.borders import border_row, fill_to_width, make_row_printable
from tui.widgets.drawing.spans import fit, wrap_to_rows

TOP_ROWS = 3  # the title bar, the team bar and the summary
MESSAGE_ROWS = 3  # normally the suggested next step and the status line; an open prompt replaces both
MESSAGE_ROWS_NARROW = 5  # the same texts need more rows
_TEAM_PANES = {
    "team_bar": panes.render_team_bar,
    "narrator": panes.render_next_step,
    "roster": panes.render_roster,
    "activity": panes.render_activity,
}
_OVERLAY_RENDERERS = {
    "guide": panes.render_guide,
    "team": panes.render_team_overlay,
    "overview": panes.render_ground_truth,
}
_TITLES = {
    **{pane.name: pane.title for pane in DebriefScreen.PANES},
    "guide": "WELCOME",
    "help": "HELP",
    "team": "TEAM",
    "overview": "GROUND TRUTH",
    "roster": "PARTICIPANTS",
    "activity": "TEAM ACTIVITY",
}


class Screen:
    """Renders one console. `allowed_modes` supplies the panes and the key bindings, filtered by the user's role.

    Attributes:
        painter: Renders the content of each pane, and records the traceback if that fails.
    """

    def __init__(self, allowed_modes: ModeSet) -> None:
        self._modes = allowed_modes
        self.painter = Painter(allowed_modes, dict(_TEAM_PANES))

    def arrange(self, view: TeamView, ui: UiState, size: tuple[int, int]) -> list[Band]:
        """Return the bands of panes between the top bars and the message rows."""
        return arrange(view, ui, size, size[1] - TOP_ROWS - _count_message_rows(ui, size) - 1)

    def render(self, view: TeamView, ui: UiState, size: tuple[int, int], toast: Row) -> list[Row]:
        """Return the whole screen. `toast` is a temporary message as a row of one span, or an empty row for none."""
        width = size[0]
        summary = "drill_summary" if view.drill.debrief is None else "debrief_answers"
        rows = [self._render_bar(name, view, ui, width) for name in ("drill_title", "team_bar", summary)]
        if not view.has_started:  # the clock means nothing yet
            rows[0] = fit(
                [[Span(" ╱╱ ", "accent"), Span("faultline", "title"), Span(" team drill", "text")]], width, 1
            )[0]
        for band in self.arrange(view, ui, size):
            framed = [self._render_pane(box, view, ui, size) for box in band]
            rows += [tuple(chain(*parts)) for parts in zip(*framed, strict=True)]
        return [*rows, *self.render_bottom(view, ui, size, toast)]

    def render_bottom(self, view: TeamView, ui: UiState, size: tuple[int, int], toast: Row) -> list[Row]:
        """Return the message area and the key footer."""
        width = size[0]
        height = _count_message_rows(ui, size)
        if ui.prompt is not None:
            rows = _pad(prompt_rows(ui.prompt, width, height), height)
        else:
            status = self._render_pane_content("drill_status", view, ui, width, height // 2)
            room = height - len(status)
            rows = _pad(self.painter.rows("narrator", view, ui, width, room), room)
            rows += _pad([] if ui.mode_state(TeamState).overlay else status, len(status))
        if toast:
            lines_max = height if ui.prompt is None else height - 1  # the prompt's own line stays visible
            lines = wrap_to_rows(toast[0].text, width - 2, toast[0].style, " ", lines_max=lines_max)
            rows[-len(lines) :] = lines
        return [make_row_printable(row) for row in (*rows, *key_rows(self._modes, ui, width))]

    def render_overlay(self, view: TeamView, ui: UiState, width: int) -> list[Row]:
        """Return all rows of the open overlay, including those that are scrolled out of view."""
        state = ui.mode_state(TeamState)
        if state.overlay != "help":
            return _OVERLAY_RENDERERS[state.overlay](view, width)
        below = ui.with_mode_state(
            replace(state, overlay="" if state.previous_overlay == "guide" else state.previous_overlay)
        )
        legend = self._modes.current(below).help(below).legend
        entries = [*main_entries(self._modes, below), *help_entries(self._modes, below)]
        keys, _ = help_layout.key_rows(entries, -1, {}, ui, "", width - 1)
        return [(Span(" "), *row) for row in (*keys, (), *help_layout.legend_rows(legend, ui, "", width - 1))]

    def _render_bar(self, name: str, view: TeamView, ui: UiState, width: int) -> Row:
        return make_row_printable(next(iter(self._render_pane_content(name, view, ui, width, 1)), ()))

    def _render_pane_content(self, name: str, view: TeamView, ui: UiState, width: int, height: int) -> list[Row]:
        return self.painter.rows(name, view if name in _TEAM_PANES else view.drill, ui, width, height)

    def _render_pane(self, box: PaneBox, view: TeamView, ui: UiState, size: tuple[int, int]) -> list[Row]:
        """Return a pane's rows, including any border."""
        if not box.framed:
            rows = _pad(self._render_pane_content(box.name, view, ui, box.width, box.height), box.height)
            return [fill_to_width(make_row_printable(row), box.width) for row in rows]
        state = ui.mode_state(TeamState)
        is_focused = box.name == (state.overlay or find_focused_pane(ui))
        title = DIALOG_TITLES[ui.mode_state(DrillState).dialog] if box.name == DIALOG_PANE else _TITLES[box.name]
        head: Row = (Span(title, "title" if is_focused else "heading"),)
        if box.name == state.overlay:
            text = self.render_overlay(view, ui, box.content_width)
            top = min(state.top, max(0, len(text) - box.content_height))
            rows = fit(text[top:], box.content_width, box.content_height)
            hidden = len(text) - top - box.content_height
            foot: Row = (Span("↑↓ ", "key"), Span(f"{hidden} more", "dim")) if hidden > 0 else ()
        else:
            rows = self._render_pane_content(box.name, view, ui, box.content_width, box.content_height)
            foot = _pane_footer(box.name, ui, size)
        style = "frame.lit" if is_focused else "frame"
        edge = Span("│", style)
        return [
            border_row("╭", "╮", head, (), box.width, style),
            *(
                (edge, *fill_to_width(make_row_printable(row), box.content_width), edge)
                for row in _pad(rows, box.content_height)
            ),
            border_row("╰", "╯", (), foot, box.width, style),
        ]


def _pane_footer(name: str, ui: UiState, size: tuple[int, int]) -> Row:
    if name == "activity":
        return Span("t ", "key"), Span("open", "dim")
    if ui.mode_state(TeamState).overlay or len(list_focusable_panes(ui)) == 1:
        return ()
    if ui.zoom:
        return Span("z ", "key"), Span("all panes", "dim")
    return (Span("tab ", "key"), Span("next pane", "dim")) if is_small(size) else ()


def _count_message_rows(ui: UiState, size: tuple[int, int]) -> int:
    """Return the height of the message area. It grows for a prompt's preview, up to a quarter of the screen."""
    rows = MESSAGE_ROWS_NARROW if size[0] < NARROW_WIDTH else MESSAGE_ROWS
    if ui.prompt is None:
        return rows
    return max(rows, min(1 + preview_height(ui.prompt, size[0]), size[1] // 4))


def _pad(rows: list[Row], height: int) -> list[Row]:
    """Return exactly `height` rows."""
    return [*rows[:height], *[()] * (height - len(rows))]
