from collections.abc import Callable, Iterable, Iterator
from functools import cache

import pytest
from rich.style import Style
from textual.color import Color
from textual.theme import BUILTIN_THEMES, Theme

from cluster.telemetry.view import ClusterView
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import MODES, ui_state
from tests.tui.stub_panes import PANES
from tui.modes.lab.panes.status import status_rows
from tui.shell.painting.footer import key_rows, prompt_rows
from tui.state import PreviewLine, Prompt, Row, StatusText, UiState
from tui.widgets.contrast import contrast_ratio
from tui.widgets.drawing.glyphs import STYLES
from tui.widgets.themes import CIVIDIS, THEMES, ThemeStyles

pytestmark = pytest.mark.exhaustive

ALL_THEMES = [*(BUILTIN_THEMES | {theme.name: theme for theme in THEMES}).values()]
VIEWS: dict[str, ClusterView] = {
    "fresh": sample.fresh(),
    "healthy": sample.healthy(),
    "mock-up": sample.split_brain(),
    "no leader": sample.no_leader(),
    "fifty split": sample.fifty(split=True),
    "wave": sample.stopped_wave(),
}
SIGNS = (
    "leader",
    "follower",
    "candidate",
    "stale",
    "paused",
    "dead",
    "side.a",
    "side.b",
    "side.c",
    "good",
    "bad",
    "warn",
)


def styles_of(rows: list[Row]) -> set[str]:
    return {style for row in rows for _, style in row}


def painted(view: ClusterView) -> Iterator[tuple[str, str]]:
    """Collect the (pane, style name) pairs that a view uses, at two sizes, with and without colour."""
    for name in PANES:
        rows_of = MODES.load_renderer(name)
        for width, height in ((48, 14), (118, 40)):
            for ui in (
                ui_state(selected_node="n3", marked_nodes=("n4",)),
                ui_state(colour=False, ascii=True, order="commit", armed=False),
            ):
                for style in sorted(styles_of(rows_of(view, ui, width, height))):
                    yield name, style


@pytest.mark.parametrize("view", VIEWS.values(), ids=VIEWS.keys())
def test_every_name_that_a_pane_uses_is_a_style(view: ClusterView) -> None:
    sheet = ThemeStyles(THEMES[0])
    assert sorted({(pane, style) for pane, style in painted(view) if not sheet.is_defined(style)}) == []


@pytest.mark.preflight
@pytest.mark.parametrize("name", STYLES)
def test_every_documented_style_name_is_defined(name: str) -> None:
    assert ThemeStyles(THEMES[0]).is_defined(name)


def test_every_name_of_the_frame_is_a_style() -> None:
    sheet = ThemeStyles(THEMES[0])
    ui = ui_state(marked_nodes=("n1",), filter="x", status=StatusText("heal"), undo_description=StatusText("cut"))
    rows = [*key_rows(MODES, ui, 120), *status_rows(VIEWS["mock-up"], ui, 120)]
    for verb in (":", "/", "partition", "degrade"):
        rows += prompt_rows(Prompt(verb, "?", "n1", (PreviewLine("a"), PreviewLine("b", "warning"))), 80, 3)
    assert [name for name in sorted(styles_of(rows)) if not sheet.is_defined(name)] == []


@pytest.mark.parametrize("theme", ALL_THEMES, ids=lambda theme: theme.name)
def test_every_theme_has_every_style(theme: Theme) -> None:
    sheet = ThemeStyles(theme)
    for name in (*SIGNS, "phi.0", "phi.9", "phi.3/7", "prompt+caret", "cursor", "selected"):
        assert sheet.is_defined(name)
        assert sheet.style(name).bgcolor is not None, "a style brings its ground: the pane's own is not lent"


def contrast_of(style: Style) -> float:
    assert style.color is not None
    assert style.bgcolor is not None
    return contrast_ratio(*(Color.parse(colour.get_truecolor().hex) for colour in (style.color, style.bgcolor)))


def too_pale(style_of: Callable[[str], Style], names: Iterable[str]) -> list[str]:
    """Return the styles with too little contrast. Lines are exempt; disabled keys and hatching need only 3."""
    least = {"line": 1.0, "frame": 1.0, "frame.lit": 3.0, "nodata": 3.0, "disabled": 3.0}
    return [
        name for name in names if not name.startswith("phi.") and contrast_of(style_of(name)) < least.get(name, 4.5)
    ]


@cache
def written() -> frozenset[str]:
    """Return every style that panes and borders use, alone and in a selected row."""
    ui = ui_state(marked_nodes=("n1",), filter="x", status=StatusText("heal"), undo_description=StatusText("cut"))
    names = {style for view in VIEWS.values() for _, style in painted(view)}
    names |= styles_of(
        [
            *key_rows(MODES, ui, 120),
            *key_rows(MODES, UiState(armed=False), 120),
            *status_rows(VIEWS["mock-up"], ui, 120),
        ]
    )
    for verb in (":", "/", "partition", "degrade"):
        names |= styles_of(prompt_rows(Prompt(verb, "?", "n1", (PreviewLine("a"), PreviewLine("b", "warning"))), 80, 3))
    names |= set(STYLES)
    return frozenset(names | {f"{name}+selected" for name in names if not name.startswith("phi.")})


@pytest.mark.parametrize("theme", ALL_THEMES, ids=lambda theme: theme.name)
def test_text_and_glyphs_have_enough_contrast(theme: Theme) -> None:
    assert too_pale(ThemeStyles(theme).style, written()) == []


def test_contrast_check_detects_a_pale_style() -> None:
    assert too_pale(
        lambda name: Style.parse("#666666 on #000000" if name == "dim" else "white on black"), ("dim", "text")
    ) == ["dim"]


@pytest.mark.parametrize("theme", ALL_THEMES, ids=lambda theme: theme.name)
def test_suspicion_contrast_rises_and_conviction_is_readable(theme: Theme) -> None:
    levels = [contrast_of(ThemeStyles(theme).style(f"phi.{level}")) for level in range(len(CIVIDIS))]
    assert levels == sorted(levels)
    assert min(levels[7:]) >= 4.5


def test_contrast_matches_wcag() -> None:
    assert contrast_ratio(Color.parse("#ffffff"), Color.parse("#000000")) == pytest.approx(21.0)
    assert contrast_ratio(Color.parse("#767676"), Color.parse("#ffffff")) == pytest.approx(4.54, abs=0.01)


@pytest.mark.parametrize("theme", THEMES, ids=lambda theme: theme.name)
def test_good_and_bad_differ_in_brightness_or_blue(theme: Theme) -> None:
    sheet = ThemeStyles(theme)
    good, bad = (Color.parse(sheet.style(name).color.get_truecolor().hex) for name in ("good", "bad"))  # type: ignore[union-attr]
    assert abs(good.b - bad.b) > 60 or contrast_ratio(good, bad) > 1.5


@pytest.mark.parametrize("name", ["phi.10", "phi.x", "phi.3/", "phi./3", "no-such-name"])
def test_unknown_style_is_plain_and_detectable(name: str) -> None:
    sheet = ThemeStyles(THEMES[0])
    assert not sheet.is_defined(name)
    assert sheet.style(name) == sheet.base
