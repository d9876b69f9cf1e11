import pytest
from textual.app import App, ComposeResult
from textual.geometry import Region

from tui.state import Row
from tui.widgets.drawing.spans import width_of
from tui.widgets.rows import RowPane
from tui.widgets.themes import THEMES, ThemeStyles

pytestmark = pytest.mark.exhaustive

SHEET = ThemeStyles(THEMES[0])


class CountingPane(RowPane):
    """Remembers which regions were refreshed."""

    def __init__(self, *, framed: bool = False) -> None:
        super().__init__("pane", SHEET, framed=framed)
        self.refreshed: list[tuple[Region, ...]] = []

    def refresh(
        self, *regions: Region, repaint: bool = True, layout: bool = False, recompose: bool = False
    ) -> CountingPane:
        if regions:
            self.refreshed.append(regions)
        return super().refresh(*regions, repaint=repaint, layout=layout, recompose=recompose)


class OnePane(App[None]):
    def __init__(self, pane: RowPane) -> None:
        super().__init__()
        self.pane = pane
        self.clicked: list[RowPane.Clicked] = []
        self.wheeled: list[int] = []

    def compose(self) -> ComposeResult:
        yield self.pane

    def on_row_pane_clicked(self, message: RowPane.Clicked) -> None:
        self.clicked.append(message)

    def on_row_pane_wheeled(self, message: RowPane.Wheeled) -> None:
        self.wheeled.append(message.lines)


def plain(*lines: str) -> list[Row]:
    return [((line, "text"),) for line in lines]


async def test_only_rows_that_changed_are_painted_and_in_one_refresh() -> None:
    pane = CountingPane()
    async with OnePane(pane).run_test(size=(20, 5)):
        pane.show(plain("one", "two", "three"))
        pane.refreshed.clear()
        assert pane.show(plain("one", "TWO", "three", "four")) == 2
        (regions,) = pane.refreshed
        assert [region.y for region in regions] == [1, 3]
        assert pane.show(plain("one", "TWO", "three", "four")) == 0
        assert len(pane.refreshed) == 1


async def test_a_row_that_moves_is_not_painted_again(monkeypatch: pytest.MonkeyPatch) -> None:
    pane, painted = RowPane("pane", SHEET, framed=True), []
    async with OnePane(pane).run_test(size=(20, 5)):
        pane.show(plain("one", "two", "three"))
        pane.render_lines(Region(0, 0, 20, 5))
        paint = pane.render_line
        monkeypatch.setattr(pane, "render_line", lambda y: painted.append(y) or paint(y))  # type: ignore[func-returns-value]
        pane.show(plain("two", "three", "four"))
        lines = [strip.text.strip("│ ") for strip in pane.render_lines(Region(0, 0, 20, 5))]
        assert (lines[1:-1], painted) == (["two", "three", "four"], [3])


@pytest.mark.parametrize("no_color", ["", "1"])
@pytest.mark.parametrize("framed", [False, True])
async def test_lines_match_textual_rendering(framed: bool, no_color: str, monkeypatch: pytest.MonkeyPatch) -> None:
    if no_color:
        monkeypatch.setenv("NO_COLOR", no_color)
    pane = RowPane("pane", SHEET, framed=framed)
    async with OnePane(pane).run_test(size=(20, 6)):
        pane.show(
            [
                (("leads", "leader"), (" ", ""), ("φ 9", "phi.9/2")),
                ((("wide 漢字 and so on, beyond the edge"), "warn"),),
            ],
            is_focused=True,
        )
        for crop in (Region(0, 0, 20, 6), Region(3, 1, 9, 2)):
            ours, theirs = pane.render_lines(crop), super(RowPane, pane).render_lines(crop)
            assert [list(strip.simplify()) for strip in ours] == [list(strip.simplify()) for strip in theirs]


async def test_removed_rows_are_cleared() -> None:
    pane = CountingPane()
    async with OnePane(pane).run_test(size=(20, 5)) as pilot:
        pane.show(plain("one", "two"))
        pane.show(plain("one"))
        await pilot.pause()
        assert pane.render_line(1).text.strip() == ""


async def test_a_frame_holds_rows_of_every_width() -> None:
    pane = CountingPane(framed=True)
    async with OnePane(pane).run_test(size=(20, 6)):
        pane.show(
            [(("x" * 40, ""),), (("漢字" * 20, ""),), (("short", "dim"),)], (("TITLE", "title"),), (("foot", "dim"),)
        )
        lines = [pane.render_line(y).text for y in range(6)]
        assert lines[0] == "╭─ TITLE ──────────╮"
        assert lines[5] == "╰─────────── foot ─╯"
        assert all(line[0] == "│" and line[-1] == "│" for line in lines[1:5])
        assert {width_of(((line, ""),)) for line in lines} == {20}


@pytest.mark.parametrize("framed", [False, True])
async def test_control_characters_are_made_visible(framed: bool) -> None:
    """A recording from another user may contain anything."""
    pane = CountingPane(framed=framed)
    async with OnePane(pane).run_test(size=(20, 4)):
        pane.show([(("a\x1b[2Jb\n", ""), ("\u202ec\x9b\u00a0d\udcff", "dim"))])
        assert pane.render_line(int(framed)).text.strip("│ ") == "a?[2Jb??c?\u00a0d?"
        assert width_of(((pane.render_line(int(framed)).text, ""),)) == 20


async def test_long_title_is_truncated_inside_the_border() -> None:
    pane = CountingPane(framed=True)
    async with OnePane(pane).run_test(size=(12, 3)):
        pane.show([], (("A VERY LONG TITLE", "title"),), (("and a foot", "dim"),))
        lines = [pane.render_line(y).text for y in range(3)]
        assert {len(line) for line in lines} == {12}
        assert lines[0] == "╭─ A V… ───╮"
        assert lines[2].endswith("╯")


async def test_a_title_that_changes_costs_one_line() -> None:
    pane = CountingPane(framed=True)
    async with OnePane(pane).run_test(size=(20, 6)):
        pane.show(plain("a", "b"), (("ONE", "title"),))
        assert pane.show(plain("a", "b"), (("TWO", "title"),)) == 1
        assert pane.show(plain("a", "b"), (("TWO", "title"),), is_focused=True) == 6


async def test_too_many_rows_are_left_out() -> None:
    pane = CountingPane(framed=True)
    async with OnePane(pane).run_test(size=(20, 5)):
        pane.show(plain(*"abcdefgh"))
        assert [line.strip("│ ") for line in pane.text_rows()[1:-1]] == ["a", "b", "c"]


async def test_styles_include_the_background() -> None:
    pane = CountingPane()
    async with OnePane(pane).run_test(size=(20, 2)):
        pane.show([(("★", "leader"), (" n1", "dim"))])
        assert all(segment.style is not None and segment.style.bgcolor is not None for segment in pane.render_line(0))


async def test_plain_pane_writes_only_ascii() -> None:
    pane = CountingPane(framed=True)
    async with OnePane(pane).run_test(size=(30, 4)):
        pane.ascii_only = True
        pane.show([(("★ ● ‖ ┃ ━ … φ", ""),)], (("TITLE ↑", "title"),), (("← →", "dim"),))
        lines = [pane.render_line(y).text for y in range(4)]
        assert all(set(line) - set("★●‖") <= set(map(chr, range(32, 127))) for line in lines), lines


async def test_click_reports_the_row_and_position() -> None:
    pane = CountingPane()
    app = OnePane(pane)
    async with app.run_test(size=(20, 5)) as pilot:
        pane.show(plain("first", "second row"))
        await pilot.click("#pane", offset=(7, 1))
        await pilot.click("#pane", offset=(7, 4))
        (message,) = app.clicked
        assert (message.pane, message.text, message.column, message.line) == ("pane", "second row", 7, 1)


async def test_control_characters_in_borders_are_masked():
    pane = RowPane("pane", SHEET, framed=True)
    (row,) = plain("\x1b]0;T\x07\u202e[/b]")
    async with OnePane(pane).run_test(size=(20, 3)):
        pane.show([row], title=row, footer=row)
        lines = [strip.text for strip in pane.render_strips(range(3))]
    assert lines == ["╭─ ?]0;T??[/b] ────╮", "│?]0;T??[/b]       │", "╰──── ?]0;T??[/b] ─╯"]
