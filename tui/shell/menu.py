"""The menu: a filtered list of the commands that the user can start, such as drills and talks."""

import asyncio
import re
from collections.abc import Callable, Iterator, Sequence
from difflib import get_close_matches
from typing import NamedTuple

from textual import events

from tui.shell.input.line_editor import LINE_CHARS_MAX, prompt_after_key
from tui.shell.mode import View
from tui.shell.overlays import Overlay
from tui.shell.painting.painter import Painter
from tui.state import Prompt, Row, Span, UiState
from tui.terminal.screen_capture import PrivateScreen
from tui.widgets.drawing.spans import clip, fit, pad, window_around, wrap_to_rows
from tui.widgets.rows import RowPane
from tui.widgets.themes import ThemeStyles

NAME_WIDTH = 27  # fits the longest name of a built-in incident
DETAIL_HEIGHT_MIN = 4  # enough for most entries, so that the list rarely changes its height


class MenuEntry(NamedTuple):
    """An entry of the menu.

    Attributes:
        command: The shell command line.
        obstacle: Why the entry cannot run here, or "".
        check: Finds the obstacle. It is slow, so it runs only after all entries are shown.
    """

    group: str
    name: str
    summary: str
    duration: str
    command: str
    obstacle: str = ""
    check: Callable[[], str] | None = None


def filter_entries(entries: Sequence[MenuEntry], query: str) -> list[MenuEntry]:
    """Return the entries that contain every word of `query`.

    An entry with exactly that name or command comes first, and then the matches of the group and name.
    """
    words = query.lower().lstrip("/:").split()  # k9s users start a filter with these keys

    def matches(*texts: str) -> bool:
        return all(word in " ".join(texts).lower() for word in words)

    def describe_command(entry: MenuEntry) -> str:
        return " ".join(word for word in entry.command.split()[1:] if "/" not in word)  # a path would match too much

    def is_exact(entry: MenuEntry) -> bool:
        return " ".join(words) in (entry.name.lower(), describe_command(entry).lower())

    texts = [f"{entry.group} {entry.name} {entry.summary} {describe_command(entry)}".lower() for entry in entries]
    words = [_correct_typo(word, " ".join(texts)) for word in words]
    found = [entry for entry, text in zip(entries, texts, strict=True) if matches(text)]
    found.sort(key=lambda entry: (not is_exact(entry), not matches(entry.group, entry.name)))
    groups = [entry.group for entry in found]
    return sorted(found, key=lambda entry: groups.index(entry.group))


def _correct_typo(word: str, text: str) -> str:
    if word in text:
        return word
    close = get_close_matches(word, set(re.findall(r"\w+", text)), n=1, cutoff=0.75)  # two swapped letters of four
    return close[0] if close else word


class MenuScreen(Overlay, PrivateScreen):
    """The menu. Browsers do not see it, because it shows the user's paths and scores.

    Args:
        source: Yields the entries. It runs in a thread.
        start: Called with the command line of the chosen entry.
        selected: The command line of the entry to select first.
        is_standalone: Whether there is no screen to go back to, so that esc only clears the filter.
    """

    def __init__(
        self,
        theme_styles: ThemeStyles,
        painter: Painter,
        *,
        source: Iterator[MenuEntry],
        start: Callable[[str], None],
        query: str,
        selected: str,
        is_standalone: bool,
    ) -> None:
        super().__init__(theme_styles, painter)
        self._source = source
        self._start = start
        self._query = query
        self._selected = "" if query else selected
        self._is_standalone = is_standalone
        self._entries: list[MenuEntry] = []
        self._is_loading = True
        self._is_start_pending = False
        self._visible: list[MenuEntry | str] = []  # an entry or a heading for each row of the list

    def on_mount(self) -> None:
        self.run_worker(self._load_entries, name="menu")  # type: ignore[arg-type]

    async def _load_entries(self) -> None:
        while (entry := await asyncio.to_thread(next, self._source, None)) is not None:
            self._entries.append(entry)
            if len(self._entries) == 1 or entry.group != self._entries[-2].group:
                self.post_message(self.RepaintRequested())  # a frame for every entry would slow the loading
        self._is_loading = False
        if self._is_start_pending and self.is_active:
            self._start_selected()
        self.post_message(self.RepaintRequested())
        for index, entry in enumerate(self._entries):
            if entry.check is not None and (obstacle := await asyncio.to_thread(entry.check)):
                self._entries[index] = entry._replace(obstacle=obstacle)
                self.post_message(self.RepaintRequested())

    def _list_matches(self) -> tuple[list[MenuEntry], int]:
        """Return the matching entries and the index of the selected one."""
        found = filter_entries(self._entries, self._query)
        return found, next((index for index, entry in enumerate(found) if entry.command == self._selected), 0)

    def render_header(self, ui: UiState) -> Row:
        if self._query:
            query = ui.hide_secrets(self._query)
            return (Span("MENU  ", "title"), Span("filter ", "dim"), Span(query, "accent"), Span(" ", "caret"))
        return (Span("MENU  ", "title"), Span("type to filter: drill, talk, server, incident, recent", "dim"))

    def render_footer(self, rows_below: int) -> Row:
        found, index = self._list_matches()
        escape: Row = (Span("esc ", "key"), Span("clear" if self._query else "back", "dim"))
        if self._is_standalone and not self._query:
            escape = (Span("ctrl+c ", "key"), Span("quit", "dim"))
        if not found:
            return escape
        start: Row = () if found[index].obstacle else (Span("enter ", "key"), Span("start  ", "dim"))
        position = "loading" if self._is_loading else f"{index + 1} of {len(found)}"
        return (Span("↑↓ ", "key"), Span(f"{position}  ", "dim"), *start, *escape)

    def render_rows(self, view: View, ui: UiState, width: int) -> list[Row]:
        found, index = self._list_matches()
        self._visible = []
        if not found:
            return [(Span("loading" if self._is_loading else "No match. Press esc to clear the filter.", "dim"),)]
        height = self.query_one(RowPane).content_height
        details = _render_details(found[index], width)
        list_height = max(1, height - max(len(details), DETAIL_HEIGHT_MIN))
        lines: list[MenuEntry | str] = []
        for entry in found:
            lines += [entry] if entry.group in lines else [entry.group, entry]
        self._visible = [lines[i] for i in window_around(len(lines), lines.index(found[index]), list_height)]
        rows = [_render_line(line, width, is_selected=line == found[index]) for line in self._visible]
        return fit([*rows, *[()] * (list_height - len(rows)), *details], width, height, ascii=ui.ascii)

    def on_key(self, event: events.Key) -> None:
        event.stop()
        event.prevent_default()  # letters are filter text here, not the keys of `Overlay`
        self._is_start_pending = False
        page = len(self._visible)
        total = len(self._entries)
        moves = {"up": -1, "down": 1, "pageup": -page, "pagedown": page, "home": -total, "end": total}
        if event.key in moves:
            self._move_selection(moves[event.key])
        elif event.key == "enter":
            self._start_selected()
        elif event.key == "escape":
            self._clear_or_close()
        else:
            self._edit_query(event.key, event.character or "")
        self.post_message(self.RepaintRequested())

    def field_room(self) -> int:
        return LINE_CHARS_MAX - len(self._query)

    def insert_text(self, text: str) -> None:
        self._edit_query("paste", text)

    def on_row_pane_wheeled(self, message: RowPane.Wheeled) -> None:
        self._move_selection(-message.lines)

    def on_row_pane_clicked(self, message: RowPane.Clicked) -> None:
        if 0 < message.line <= len(self._visible) and isinstance(line := self._visible[message.line - 1], MenuEntry):
            self._selected = line.command

    def _edit_query(self, key: str, character: str) -> None:
        query = prompt_after_key(Prompt("/", "", self._query), key, character).value
        if query != self._query:
            self._query = query
            self._selected = ""

    def _clear_or_close(self) -> None:
        if self._query:
            self._query = ""
        elif self.is_active and not self._is_standalone:
            self.dismiss()

    def _move_selection(self, by: int) -> None:
        found, index = self._list_matches()
        if found:
            self._selected = found[max(0, min(index + by, len(found) - 1))].command

    def _start_selected(self) -> None:
        found, index = self._list_matches()
        if self._is_loading and self._query:
            self._is_start_pending = True  # a better match may follow
        elif found and not found[index].obstacle:
            self._start(found[index].command)
        else:
            self.app.bell()


def _render_line(line: MenuEntry | str, width: int, *, is_selected: bool) -> Row:
    if isinstance(line, str):
        return (Span(line.upper(), "heading"),)
    style = "dim" if line.obstacle else "text"
    note = Span("unavailable", "warn") if line.obstacle else Span(line.duration, "dim")
    name = Span(f"▸{line.name}", "title+selected") if is_selected else Span(f" {line.name}", style)
    spans = list(clip([name], NAME_WIDTH - 1))
    pad(spans, NAME_WIDTH)
    spans = list(clip([*spans, Span(line.summary, style)], width - len(note[0]) - 1))
    pad(spans, width - len(note[0]))
    return (*spans, note)


def _render_details(entry: MenuEntry, width: int) -> list[Row]:
    rows: list[Row] = [(Span("─" * width, "frame"),), *wrap_to_rows(entry.summary, width, "text")]
    rows += wrap_to_rows(entry.command, width, "accent", "$ ")
    if entry.obstacle:
        rows += wrap_to_rows(f"Unavailable: {entry.obstacle}", width, "warn", lines_max=6)
    return rows
