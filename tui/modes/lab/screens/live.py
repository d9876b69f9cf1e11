"""The Live screen: the cluster picture and the story of its events, and the tables with the details.

The screen has two pages, and shows the one with the focused pane. The first has the picture and the story, and gives
its spare room to tables. The second has only tables.
"""

from collections.abc import Mapping, Sequence
from typing import ClassVar

from textual.app import ComposeResult
from textual.geometry import Region

from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes import story
from tui.modes.lab.screens.base import LabScreen
from tui.shell.mode import View
from tui.shell.painting.painter import Pane
from tui.shell.screen import MULTI_PANE_SIZE
from tui.state import Row, Span, UiState
from tui.widgets.cluster_picture.layout import CARD_WIDTH_FULL

PICTURE_PANE = Pane("topology", "CLUSTER")
EVENT_PANES = (Pane("story", story.TITLE), Pane("events", "ALL EVENTS"))
_PICTURE_WIDTH_MIN = 80  # five full cards and a wall
_PICTURE_HEIGHT_MIN = 13  # has every part of the picture, and leaves the story five rows at 80x24
_ZONED_PICTURE_HEIGHT_MIN = 14  # the same with the clients of three zones, and a row less for the story
_STORY_WIDTH_MIN = 40  # fits "+531 ms φ n3 n4 n5 suspect n1 n2"
_STORY_HEIGHT_MIN = 4
_STORY_HEIGHT = 16  # three actions with their effects
_TABLE_HEIGHT_MIN = 8  # five nodes, a heading and the borders
_TABLE_HEIGHT = 16  # the φ matrix of five nodes, with its notes
_TABLE_WIDTH_MIN = 50  # the node table spells out the roles
_RULE_ENDS_WIDTH = 2  # a rule has no borders, but its title has no more room
_CARDS_BESIDE_STORY_MAX = 9  # with more nodes, most have chips instead of cards


class LiveScreen(LabScreen):
    PANES: ClassVar[tuple[Pane, ...]] = (
        PICTURE_PANE,
        Pane("nodes", "NODES"),
        Pane("phi", "PHI SUSPICION  rows: observers"),
        Pane("metrics", "METRICS"),
        Pane("why", "WHY"),
        *EVENT_PANES,
    )
    WIDE_ONLY = frozenset({"why"})
    SHADES_NARRATION = True
    # The table that goes below the story.
    CHECKS_PANE = "metrics"
    # The height from which the picture gains little.
    PICTURE_HEIGHT = 24
    _regions: Mapping[str, Region] = {}
    _is_zoomed = False

    def body(self) -> ComposeResult:
        for pane in self.PANES:
            yield self.framed(pane.name)

    def place_panes(self, view: View, ui: UiState) -> None:
        assert isinstance(view, ClusterView)
        regions = self._arrange(view, ui, self.query_one("#body").size.region)
        if (regions, ui.zoom) == (self._regions, self._is_zoomed):
            return
        self._regions = regions
        self._is_zoomed = ui.zoom
        for pane in self.PANES:
            widget = self._find_widget(pane.name)
            widget.display = pane.name in regions
            if region := regions.get(pane.name):
                widget.styles.offset = region.offset
                widget.styles.width, widget.styles.height = region.size
                # Frames would compete with the cards, and take their rows.
                is_framed = ui.zoom or PICTURE_PANE.name not in regions
                widget.set_framed(is_framed, has_rule=not is_framed and pane != PICTURE_PANE)
        self.lay_out_now()

    def title_suffix(self, pane: str, view: View, max_width: int) -> Row:
        assert isinstance(view, ClusterView)
        return story.title_suffix(view, max_width - _RULE_ENDS_WIDTH) if pane == "story" else ()

    def border_hint(self, pane: str, ui: UiState) -> Row:
        if ui.zoom:
            return super().border_hint(pane, ui)
        if pane == "events":
            return (Span("e ", "key"), Span("story", "dim"))
        if pane == self.focused_pane(ui):
            return (Span("tab ", "key"), Span("next  ", "dim"), Span("esc ", "key"), Span("cluster", "dim"))
        # Beside the picture, the story's title leaves no room for a hint.
        hinted = self.CHECKS_PANE if self.CHECKS_PANE in self._regions else "story"
        return (Span("tab ", "key"), Span("tables", "dim")) if pane == hinted and "nodes" not in self._regions else ()

    def focused_pane(self, ui: UiState) -> str:
        name = super().focused_pane(ui)
        return "events" if name == "story" and not ui.follow else name

    def _arrange(self, view: ClusterView, ui: UiState, body: Region) -> dict[str, Region]:
        focused = self.focused_pane(ui)
        is_small = self.size.width < MULTI_PANE_SIZE[0] or self.size.height < MULTI_PANE_SIZE[1]
        if ui.zoom or ui.presenting or (is_small and focused not in (PICTURE_PANE.name, "nodes")):
            return {focused: body}
        tables = [pane.name for pane in self.shown_panes() if pane not in (PICTURE_PANE, *EVENT_PANES)]
        # Only the full list can scroll, and has a selection.
        log = "events" if focused == "events" or not ui.follow else "story"
        regions = self.arrange_first_page(view, body, log, tables)
        if focused in regions and (focused not in tables or regions.keys() >= set(tables[:2])):
            return regions
        if not is_small:
            above, below = body.split_horizontal(body.height * 3 // 5)
            return _side_by_side(above, tables[:2]) | _side_by_side(below, [*tables[2:], log][:3])
        # The node table has borders, a heading, and a row for each of two sides.
        above, below = body.split_horizontal(min(body.height, len(view.nodes) + 5))
        return (
            {focused: above} | _side_by_side(below, tables[1:3])
            if below.height >= _TABLE_HEIGHT_MIN
            else {focused: body}
        )

    def arrange_first_page(self, view: ClusterView, body: Region, log: str, tables: list[str]) -> dict[str, Region]:
        card_count = len(view.nodes) if len(view.nodes) <= _CARDS_BESIDE_STORY_MAX else 0
        picture_width = max(_PICTURE_WIDTH_MIN, card_count * CARD_WIDTH_FULL)
        is_beside = log == "story" and body.width - picture_width >= _STORY_WIDTH_MIN
        regions = {}
        if is_beside:
            body, story = body.split_vertical(max(picture_width, body.width * 7 // 10 - 4))
            regions[log] = story
            if story.height >= _STORY_HEIGHT + _TABLE_HEIGHT_MIN:
                regions[log], regions[self.CHECKS_PANE] = story.split_horizontal(-min(_TABLE_HEIGHT, story.height // 3))
        spare = body.height - self.PICTURE_HEIGHT - (0 if is_beside else _STORY_HEIGHT)
        if spare >= _TABLE_HEIGHT_MIN:
            body, strip = body.split_horizontal(-min(spare, _TABLE_HEIGHT))
            others = [table for table in tables if table not in regions]
            regions |= _side_by_side(strip, others[: max(1, strip.width // _TABLE_WIDTH_MIN)])
        if not is_beside:
            height_min = _ZONED_PICTURE_HEIGHT_MIN if view.zones else _PICTURE_HEIGHT_MIN
            height = max(height_min, min(self.PICTURE_HEIGHT, body.height * 2 // 3))
            body, regions[log] = body.split_horizontal(max(1, min(height, body.height - _STORY_HEIGHT_MIN)))
        return regions | {PICTURE_PANE.name: body}


def _side_by_side(region: Region, panes: Sequence[str]) -> dict[str, Region]:
    regions = {}
    for index, pane in enumerate(panes):
        regions[pane], region = region.split_vertical(region.width // (len(panes) - index))
    return regions
