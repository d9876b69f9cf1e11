"""`ModeScreen`: the base class of the dashboard's screens, which lays out and paints their panes and bars.

Each subclass chooses its own panes. *Bars* are the rows around the panes, and have the same arrangement on every
screen:
- Above the panes: the title bar and the summary bar.
- Below the panes: the narration (sentences that explain the current state), the status row and the key row.

A small terminal shows only the focused pane, and the tab key moves the focus. A screen can name *secondary panes* to
fill any space that the focused pane leaves free.

Invariant: a screen receives its data through `repaint` and reports input as messages. It never accesses the cluster.
"""

from typing import ClassVar

from msgspec.structs import replace
from textual import events
from textual.app import ComposeResult
from textual.containers import Vertical
from textual.message import Message

from cluster.telemetry.replay.outline import PlaybackProgress
from cluster.telemetry.view import ClusterView
from tui.shell.mode import View
from tui.shell.painting.footer import key_rows, preview_height, prompt_rows, recent_key_rows
from tui.shell.painting.painter import Painter, Pane
from tui.shell.painting.toasts import Toast, draw_toasts, measure_status_room, share_status_row
from tui.state import ModeView, Prompt, Row, Span, UiState
from tui.terminal.complete_frames import CompleteFrames
from tui.widgets.borders import fill_to_width
from tui.widgets.drawing.spans import width_of
from tui.widgets.replay_bar import render_chapter_summary, render_timeline
from tui.widgets.rows import RowPane
from tui.widgets.themes import ThemeStyles

MIN_SIZE = (60, 18)  # below this size, only the "terminal too small" notice is shown
MULTI_PANE_SIZE = (100, 30)  # below this size, only the focused pane and its secondary panes are shown
WIDE_SIZE = (160, 45)  # from this size, the `WIDE_ONLY` panes are shown too

# Must match the stylesheet. While a prompt is open, the prompt takes over the narration's rows.
NARRATION_HEIGHT = 2
HEADING_MARGIN_WIDTH = 6  # the cells of a pane's top border that the heading cannot use

# The keys that Textual handles itself: quit, and the command palette.
TEXTUAL_KEYS = frozenset({"ctrl+q", "ctrl+p"})


class ModeScreen(CompleteFrames):
    """A screen of a mode. Subclasses declare `PANES` and arrange them in `body`.

    The base class prevents flicker: it delays terminal output until every visible pane has content for its size.
    """

    PANES: ClassVar[tuple[Pane, ...]] = ()
    # The keys in `Mode.panes` of the modules that draw the title bar, the summary bar and the narration.
    TITLE_BAR_ID = ""
    SUMMARY_BAR_ID = ""
    NARRATION_BAR_ID = ""
    SHADES_NARRATION = False  # sets it apart from a pane without a border
    # The type of the data that the panes receive, or None for `ClusterView`.
    VIEW: ClassVar[type[ModeView] | None] = None
    # The names of the panes that are shown only in a terminal of at least `WIDE_SIZE`.
    WIDE_ONLY: ClassVar[frozenset[str]] = frozenset()
    ALLOW_SELECT = False
    AUTO_FOCUS = None

    class KeyPressed(Message):
        """A key press or paste, for the app to dispatch."""

        def __init__(self, key: str, character: str) -> None:
            super().__init__()
            self.key = key
            self.character = character

    def __init__(self, theme_styles: ThemeStyles, painter: Painter) -> None:
        super().__init__()
        self._theme_styles = theme_styles
        self._painter = painter
        self._preview_lines = 0  # the height of an enlarged preview, or 0
        self._layout_key: tuple[object, ...] = ()
        self.single = False  # whether one pane is shown at a time
        self.replay = False
        self.toasts: tuple[Toast, ...] = ()
        self._toast_height = 0  # the height of the status row while it has toasts, or 0

    # ---- widgets ----------------------------------------------------------------------------------------------------

    def compose(self) -> ComposeResult:
        yield self._create_bar("title")
        yield self._create_bar("pulse")
        with Vertical(id="body"):
            yield from self.body()
        yield self._create_bar("timeline")
        yield self._create_bar("narrator")
        yield self._create_bar("status")
        yield self._create_bar("keys")
        yield self._create_bar("card")  # the "terminal too small" notice

    def body(self) -> ComposeResult:
        """Yield the panes in their containers."""
        raise NotImplementedError

    def _create_bar(self, name: str) -> RowPane:
        return RowPane(name, self._theme_styles)

    def framed(self, name: str, classes: str = "", *, has_border: bool = True) -> RowPane:
        """Create the widget of the pane called `name`, for use in `body`."""
        return RowPane(name, self._theme_styles, framed=has_border, classes=f"framed {classes}")

    def restyle(self, theme_styles: ThemeStyles) -> None:
        self._theme_styles = theme_styles
        for pane in self.query(RowPane):
            pane.restyle(theme_styles)

    def shown_panes(self) -> tuple[Pane, ...]:
        """Return the panes that exist at the current size, in tab order."""
        wide = self.size.width >= WIDE_SIZE[0] and self.size.height >= WIDE_SIZE[1]
        return self.PANES if wide else tuple(pane for pane in self.PANES if pane.name not in self.WIDE_ONLY)

    def focused_pane(self, ui: UiState) -> str:
        panes = self.shown_panes()
        return panes[(ui.pane - 1) % len(panes)].name

    # ---- layout -----------------------------------------------------------------------------------------------------

    def update_layout(self, ui: UiState, item_count: int) -> None:
        """Set the CSS classes for the current size and focus. Do nothing if the layout is unchanged."""
        width, height = self.size
        focused = self.focused_pane(ui)
        single = ui.zoom or ui.presenting or width < MULTI_PANE_SIZE[0] or height < MULTI_PANE_SIZE[1]
        key = (width, height, single, ui.zoom, ui.presenting, focused if single else "", item_count, ui.mode)
        if key == self._layout_key:
            return
        self._layout_key = key
        self.single = single
        # `lay_out_now` below updates the styles once for all of these classes.
        self.set_class(width < MIN_SIZE[0] or height < MIN_SIZE[1], "-tiny", update=False)
        self.set_class(single, "-single", update=False)
        self.set_class(width >= WIDE_SIZE[0] and height >= WIDE_SIZE[1], "-wide", update=False)
        self.set_class(ui.mode == "REPLAY" and self.VIEW is None, "-replay", update=False)
        self.app.set_class(ui.presenting, "-presents")
        self._find_widget("narrator").set_framed(ui.presenting)
        for pane in self.query(RowPane):
            pane.ascii_only = ui.ascii
        alone = ui.zoom or ui.presenting or not single
        shown = {focused} if alone else {focused, *self.secondary_panes(focused, item_count)}
        for pane in self.query(".framed").results(RowPane):
            pane.set_class(pane.pane in shown, "-chosen", update=False)
        for box in self.query("#body Horizontal, #body Vertical"):
            box.set_class(bool(box.query(".-chosen")), "-holds", update=False)
        self.fit_panes(item_count, stacked=len(shown) > 1)
        self.lay_out_now()

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        """Return the panes that fill the space left by the `focused` pane on a small terminal."""
        return ()

    def fit_panes(self, item_count: int, *, stacked: bool) -> None:
        """Size the panes to hold `item_count` items, such as nodes. `stacked` is true if secondary panes are shown."""

    def place_panes(self, view: View, ui: UiState) -> None:
        """Position the panes before a frame, on a screen whose layout a stylesheet cannot express."""

    # ---- painting ---------------------------------------------------------------------------------------------------

    def repaint(self, view: View, ui: UiState, position: PlaybackProgress | None = None) -> int:
        """Update every visible pane, and return the number of changed lines. `position` is the replay position."""
        if not self.is_mounted or not self.size.width:
            return 0
        self.update_layout(ui, self.item_count(view))
        if self.has_class("-tiny"):
            return self._find_widget("card").show(_too_small_rows(*self.size))
        self._fit_preview(ui)
        self._fit_toasts(view, ui)
        self.place_panes(view, ui)
        changed = self._paint_bars(view, ui, position)
        focused = self.focused_pane(ui)
        for pane in self.shown_panes():
            widget = self._find_widget(pane.name)
            if not widget.display or not widget.size.width:
                continue
            lit = pane.name == focused
            head: Row = (Span(pane.title, "title" if lit else "heading"),)
            head += self.title_suffix(pane.name, view, widget.content_width - HEADING_MARGIN_WIDTH - width_of(head))
            rows = self._painter.rows(pane.name, view, ui, widget.content_width, widget.content_height)
            changed += widget.show(rows, head, self.border_hint(pane.name, ui), lit)
        return changed

    def _fit_preview(self, ui: UiState) -> None:
        """Make room below the prompt for the preview of a typed command's effect, up to a quarter of the screen."""
        lines = 0
        if ui.prompt is not None and ui.prompt.is_line:
            wanted = min(preview_height(ui.prompt, self.size.width), self.size.height // 4)
            # The space does not shrink until the prompt closes, so that the prompt does not jump with every key.
            lines = max(self._preview_lines, wanted if wanted > NARRATION_HEIGHT else 0)
        if lines != self._preview_lines:
            self._preview_lines = lines
            self._find_widget("narrator").styles.min_height = lines
            self.lay_out_now()

    def _fit_toasts(self, view: View, ui: UiState) -> None:
        """Give the status row the height of the toasts, even on a screen that hides it."""
        toast_rows = draw_toasts(self.toasts, self.size.width)
        height = len(toast_rows)
        if height and (ui.prompt is not None or self._is_status_above(toast_rows, view, ui)):
            height += 1  # the prompt's last row, or the status
        if height == self._toast_height:
            return
        status = self._find_widget("status")
        if height == 1 and not self._toast_height and status.display:  # the usual case needs no layout
            return
        self._toast_height = height
        status.styles.min_height = height
        status.styles.set_rule("display", "block" if height else None)
        self.lay_out_now()

    def _is_status_above(self, toast_rows: list[Row], view: View, ui: UiState) -> bool:
        head = self.status_head(view, ui)
        return bool(head) and not measure_status_room(toast_rows, head, self.size.width)

    def item_count(self, view: View) -> int:
        """Return the number of items, such as nodes, on which the pane sizes depend."""
        return len(view.nodes) if isinstance(view, ClusterView) else 0

    def title_suffix(self, pane: str, view: View, max_width: int) -> Row:
        """Return the text that follows a pane's title in its border, in at most `max_width` cells."""
        return ()

    def bar_rows(self, name: str, view: View, ui: UiState, width: int, height: int) -> list[Row]:
        """Return the rows of the title bar, the summary bar or the narration."""
        return self._painter.rows(name, view, ui, width, height)

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        """Return the screen's own content for the status row."""
        return []

    def status_head(self, view: View, ui: UiState) -> Row:
        """Return the start of `status` that must stay visible beside a toast and in presentation mode."""
        return ()

    def border_hint(self, pane: str, ui: UiState) -> Row:
        """Return the key hint for the border of a pane. By default, only a pane that is shown alone has one."""
        names = [each.name for each in self.shown_panes()]
        if not self.single or not (ui.zoom or len(names) > 1):
            return ()
        key, effect = ("z ", "all panes") if ui.zoom else ("tab ", "next pane")
        position: Row = (Span(f"pane {names.index(pane) + 1} of {len(names)}  ", "dim"),) if len(names) > 1 else ()
        return (*position, Span(key, "key"), Span(effect, "dim"))

    def _paint_bars(self, view: View, ui: UiState, position: PlaybackProgress | None) -> int:
        """Paint the bars around the panes, and return the number of changed lines."""
        changed = 0
        for name, selector in (("title", self.TITLE_BAR_ID), ("pulse", self.SUMMARY_BAR_ID)):
            bar = self._find_widget(name)
            changed += bar.show(self.bar_rows(selector, view, ui, bar.content_width, bar.content_height))
        narrator = self._find_widget("narrator")
        status = self._find_widget("status")
        toast_rows = draw_toasts(self.toasts, self.size.width)
        if ui.prompt is not None:
            prompt = _adapt_prompt(ui.prompt, ui)
            rows = prompt_rows(prompt, narrator.content_width, narrator.content_height + 1)
            rows += [()] * (narrator.content_height + 1 - len(rows))
            changed += narrator.show(rows[:-1]) + status.show(rows[-1:] + toast_rows)
        else:
            width, height = narrator.content_width, narrator.content_height
            rows = self.bar_rows(self.NARRATION_BAR_ID, view, ui, width, height)
            changed += narrator.show(_shade(rows, width, height) if self.SHADES_NARRATION else rows)
            changed += status.show(self._status_and_toast_rows(view, ui, position, toast_rows))
        keys = self._find_widget("keys")
        changed += keys.show(key_rows(self._painter.modes, ui, keys.content_width))
        if position is not None:
            timeline = self._find_widget("timeline")
            changed += timeline.show(render_timeline(position, ui, timeline.content_width))
        return changed

    def _status_and_toast_rows(
        self, view: View, ui: UiState, position: PlaybackProgress | None, toast_rows: list[Row]
    ) -> list[Row]:
        width = self.size.width
        if not toast_rows or self._is_status_above(toast_rows, view, ui):
            return self._status_bar_rows(view, ui, position, width) + toast_rows
        if room := measure_status_room(toast_rows, self.status_head(view, ui), width):
            return [share_status_row(self._status_bar_rows(view, ui, position, room), toast_rows[0], room)]
        return toast_rows

    def _status_bar_rows(self, view: View, ui: UiState, position: PlaybackProgress | None, width: int) -> list[Row]:
        """Return the status row, which is normally the result of `status`.

        A replay shows its current chapter instead. Presentation mode shows the audience the keys that were pressed.
        """
        if position is not None:
            return render_chapter_summary(position, ui, width)
        if ui.presenting:
            head = self.status_head(view, ui)
            start: Row = (*head, Span("  ")) if head else ()
            (keys,) = recent_key_rows(ui, max(0, width - width_of(start)))
            return [start + keys]
        return self.status(view, ui, width)

    def _find_widget(self, name: str) -> RowPane:
        return self.query_one(f"#{name}", RowPane)

    # ---- input ------------------------------------------------------------------------------------------------------

    def on_screen_resume(self) -> None:
        """Request a repaint, because the screen may have missed updates while it was covered."""
        self.post_message(RowPane.Resized())

    def on_key(self, event: events.Key) -> None:
        if event.key not in TEXTUAL_KEYS:
            event.stop()
            event.prevent_default()
            self.post_message(
                self.KeyPressed(event.key, event.character if event.character and event.is_printable else "")
            )

    def on_paste(self, event: events.Paste) -> None:
        event.stop()
        self.post_message(self.KeyPressed("paste", event.text))


def _adapt_prompt(prompt: Prompt, ui: UiState) -> Prompt:
    preview = tuple(line._replace(text=ui.adapt_commands(ui.hide_secrets(line.text))) for line in prompt.preview)
    return replace(prompt, value=ui.hide_secrets(prompt.value), preview=preview)


def _shade(rows: list[Row], width: int, height: int) -> list[Row]:
    padded = [*rows, *[()] * (height - len(rows))]
    return [tuple(Span(text, f"{style}+shaded") for text, style in fill_to_width(row, width)) for row in padded]


def _too_small_rows(width: int, height: int) -> list[Row]:
    """Return a centred notice with the current and the minimum terminal size."""
    lines = (
        "faultline",
        f"terminal too small: {width}x{height}",
        f"minimum size: {MIN_SIZE[0]}x{MIN_SIZE[1]}",
        "still running; q to quit",
    )
    above = max(0, (height - len(lines)) // 2)
    styles = ("title", "text", "warn", "dim")
    rows: list[Row] = [(Span(line[:width].center(width), style),) for line, style in zip(lines, styles, strict=True)]
    return [*([()] * above), *rows][: max(1, height)]
