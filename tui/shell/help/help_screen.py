"""The help overlay: the current screen's main keys, a searchable list of all its keys, and a legend of its symbols."""

from collections.abc import Callable

from textual import events

from tui.shell.help import help_layout as layout
from tui.shell.help.help_entries import HelpEntry, help_entries, main_entries
from tui.shell.keys import find_menu_filter
from tui.shell.mode import View
from tui.shell.mode_set import ModeSet
from tui.shell.overlays import Overlay
from tui.shell.painting.painter import Painter
from tui.state import Row, Span, UiState
from tui.widgets.rows import RowPane
from tui.widgets.themes import ThemeStyles

QUERY_CHARS_MAX = 60


class HelpScreen(Overlay):
    """The help overlay. Typing searches, and tab switches between keys and legend.

    The main keys are the first page, and all keys follow. One selection moves through both, and decides which is shown.

    The overlay's result is the action of the entry that the user chose, or "" if the user chose none. The
    action "menu" is followed by a colon and the menu's filter.
    """

    def __init__(
        self, theme_styles: ThemeStyles, painter: Painter, modes: ModeSet, get_ui: Callable[[], UiState]
    ) -> None:
        super().__init__(theme_styles, painter)
        self._mode_set = modes
        self._get_ui = get_ui
        self._query = ""
        self._selected = 0
        self._shows_legend = False
        self._follows_selection = True
        # In a demo, the help may have been opened by mistake, so the mode's keys close it and / starts a search.
        self._is_searching = not modes.current(get_ui()).for_audience

    def _main_entries(self) -> list[HelpEntry]:
        return [] if self._query else main_entries(self._mode_set, self._get_ui())

    def _all_entries(self) -> list[HelpEntry]:
        return help_entries(self._mode_set, self._get_ui(), self._query)

    def _entries(self) -> list[HelpEntry]:
        return [*self._main_entries(), *self._all_entries()]

    def _shows_first_page(self) -> bool:
        return not self._shows_legend and self._selected < len(self._main_entries())

    def _is_past_first_page(self) -> bool:
        return not self._shows_legend and 0 < len(self._main_entries()) <= self._selected

    def render_header(self, ui: UiState) -> Row:
        """Return the title and the search query."""
        title = Span("HELP: LEGEND  " if self._shows_legend else "HELP: KEYS  ", "title")
        if self._query:
            return (title, Span("search ", "dim"), Span(ui.hide_secrets(self._query), "accent"), Span(" ", "caret"))
        return (title, Span("type to search" if self._is_searching else "/ to search", "dim"))

    def render_footer(self, rows_below: int) -> Row:
        more: Row = (Span("↑↓ ", "key"), Span(f"{rows_below} more  ", "dim")) if rows_below > 0 else ()
        run: Row = (
            (Span("enter ", "key"), Span("run  ", "dim")) if self._is_searching and not self._shows_legend else ()
        )
        back: Row = ()
        if self._is_searching and self._is_past_first_page():
            back = (Span("← ", "key"), Span("main keys  ", "dim"))
        return (
            *back,
            *more,
            *run,
            Span("tab ", "key"),
            Span("keys  " if self._shows_legend else "legend  ", "dim"),
            Span("esc ", "key"),
            Span("close", "dim"),
        )

    def render_rows(self, view: View, ui: UiState, width: int) -> list[Row]:
        """Return the legend, the first page or the matching keys. Scroll so that the selected key is visible."""
        legend = self._mode_set.current(ui).help(ui).legend
        if self._shows_legend:
            return layout.legend_rows(legend, ui, self._query, width)
        height = self.query_one(RowPane).content_height
        main = self._main_entries()
        if self._shows_first_page():
            rows, selected = layout.first_page_rows(main, self._selected, self._describe_own_keys(), ui, width)
        else:
            index = self._selected - len(main)
            rows, selected = layout.key_rows(self._all_entries(), index, legend, ui, self._query, width)
        if self._follows_selection:
            self._top = min(max(self._top, selected.stop - height), selected.start)
        self._top = min(self._top, max(0, len(rows) - height))
        return layout.with_legend(rows, legend, ui, self._query, width, range(self._top, self._top + height))

    def _describe_own_keys(self) -> dict[str, str]:
        all_keys = f"All {len(self._all_entries())} keys of this screen"
        legend = "Legend: what the symbols on this screen mean"
        if self._is_searching:
            return {"→": all_keys, "tab": legend, "a-z": "Type a word to search"}
        return {"/": f"{all_keys}, with a search", "tab": legend}

    def on_row_pane_wheeled(self, message: RowPane.Wheeled) -> None:
        if message.lines < 0 and self._shows_first_page():
            message.stop()
            message.prevent_default()  # `Overlay` would scroll past the first of all keys
            self._show_all_keys()
            self.post_message(self.RepaintRequested())
        else:
            self._follows_selection = False

    def on_key(self, event: events.Key) -> None:
        event.stop()
        event.prevent_default()  # letters are search text here, not the keys of `Overlay`
        match event.key:
            case "escape" | "question_mark":
                self.dismiss("")
            case "tab" | "shift+tab":
                self._shows_legend = not self._shows_legend
                self._top = 0
            case "slash" if not self._is_searching:
                self._is_searching = True
                self._show_all_keys()
            case key if not self._is_searching and key not in ("up", "down", "home", "end"):
                if self._mode_set.for_key(key, self._get_ui()) is not None:
                    self.dismiss("")
            case "enter":
                if not self._shows_legend and (entries := self._entries()):
                    action = entries[min(self._selected, len(entries) - 1)].action
                    self.dismiss(f"menu:{find_menu_filter(self._query) or ''}" if action == "menu" else action)
            case "up" | "down" | "left" | "right" | "pageup" | "pagedown" | "home" | "end":
                self._navigate(event.key)
            case "backspace":
                self._set_query(self._query[:-1])
            case _ if event.is_printable and event.character and "+" not in event.key:  # alt+q is not a letter
                self._set_query(self._query + event.character)
        self.post_message(self.RepaintRequested())

    def field_room(self) -> int | None:
        return QUERY_CHARS_MAX - len(self._query) if self._is_searching else None

    def insert_text(self, text: str) -> None:
        self._set_query(self._query + text)

    def _set_query(self, query: str) -> None:
        """Set the search query.

        Users often start a search with "/", so a leading "/" is removed. A lone "/" is kept and searches for that key.
        """
        self._query = (query.removeprefix("/") if len(query) > 1 else query).lstrip()[:QUERY_CHARS_MAX]
        self._selected = self._top = 0
        self._follows_selection = True

    def _navigate(self, key: str) -> None:
        if key in ("right", "pagedown") and self._shows_first_page():
            self._show_all_keys()
        elif key == "left" and self._is_past_first_page():
            self._select(0)
        elif key not in ("left", "right"):
            self._move_selection_or_scroll(key)

    def _show_all_keys(self) -> None:
        self._select(len(self._main_entries()))

    def _move_selection_or_scroll(self, key: str) -> None:
        """Handle an arrow or page key: move the selection in the list of keys, or scroll the legend."""
        page = max(1, self.query_one(RowPane).content_height // 2)
        far = 1_000
        by = {"up": -1, "down": 1, "pageup": -page, "pagedown": page, "home": -far, "end": far}[key]
        if self._shows_legend:
            self._top = max(0, self._top + by)
        else:
            self._select(max(0, min(self._selected + by, len(self._entries()) - 1)))

    def _select(self, index: int) -> None:
        showed_first_page = self._shows_first_page()
        self._selected = index
        self._follows_selection = True
        if self._shows_first_page() != showed_first_page:
            self._top = 0
