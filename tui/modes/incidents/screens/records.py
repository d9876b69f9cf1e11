"""The overlay that shows the raw records, from an incident run's files, that are the evidence for a violation."""

from tui.shell.mode import View
from tui.shell.overlays import ROWS_MAX, Overlay
from tui.shell.painting.painter import Painter
from tui.state import Row, Span, UiState
from tui.widgets.themes import ThemeStyles


class RecordsScreen(Overlay):
    """Shows raw records below their file locations. The footer stays visible and its keys keep working.

    `records` holds (location, text) pairs. The output is truncated to `ROWS_MAX` rows.
    """

    TITLE_TEXT = "RAW RECORDS"
    LETS_KEYS_THROUGH = True

    def __init__(self, theme_styles: ThemeStyles, painter: Painter, records: list[tuple[str, str]]) -> None:
        super().__init__(theme_styles, painter)
        self._records = records

    def render_rows(self, view: View, ui: UiState, width: int) -> list[Row]:
        lines: list[Row] = []
        for location, record in self._records:
            lines.append((Span(location, "heading"),))
            text_width = max(20, width - 2)
            for line in record.splitlines() or [""]:
                lines += [(Span(f"  {line[i : i + text_width]}"),) for i in range(0, max(1, len(line)), text_width)]
            lines.append(())
        return lines[:ROWS_MAX]

    def closing_keys(self) -> tuple[str, ...]:
        return ("enter",)
