"""Layout of the help screen, and the legend of every screen."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.commands.verbs import VERBS
from tests.tui.builders import MODES
from tests.tui.row_text import joined_text, line_with, lines
from tui.modes.own.legend import members_legend
from tui.modes.registry import load_user_node_modes
from tui.shell.help import help_layout as help_pane
from tui.shell.help.help_entries import help_entries
from tui.state import Row, UiState
from tui.widgets.drawing.node_glyphs import NODE_GLYPHS
from tui.widgets.legend import Legend
from tui.widgets.themes import THEMES, ThemeStyles

pytestmark = pytest.mark.exhaustive

GOLDEN = Path(__file__).parents[2] / "golden"
ALL_SCREENS = sorted(screen for mode in MODES.modes for screen in mode.screens)
# Frames, punctuation, arrows in text, and bar charts.
SELF_EXPLANATORY = set("┤┬−╭╮╰╯─│╷┄╱·…–—“”×±≥≤µ←→↑↓⇧◀▁▂▃▄▅▆▇█▀▔▏▎▍▌▋▊▉")


def legend_of(ui: UiState) -> Legend:
    return MODES.current(ui).help(ui).legend


def legend_rows(ui: UiState, query: str, width: int) -> list[Row]:
    return help_pane.legend_rows(legend_of(ui), ui, query, width)


def page(ui: UiState, width: int, query: str = "") -> list[Row]:
    rows, _ = help_pane.key_rows(help_entries(MODES, ui, query), 0, legend_of(ui), ui, query, width)
    return help_pane.with_legend(rows, legend_of(ui), ui, query, width, range(400))


@pytest.mark.parametrize("ascii", [False, True], ids=["unicode", "ascii"])
@pytest.mark.parametrize("width", [53, 72, 111, 146])
@pytest.mark.parametrize("screen", ALL_SCREENS)
def test_help_fits_without_truncation(screen: str, width: int, ascii: bool) -> None:
    ui, sheet = UiState(screen=screen, ascii=ascii), ThemeStyles(THEMES[0])
    rows = [*page(ui, width), *legend_rows(ui, "", width)]
    for line in lines(rows):
        assert len(line) <= width
        assert not line.endswith("…")
        assert "… │" not in line
        assert line.isascii() or not ascii, line
    assert [style for row in rows for _, style in row if not sheet.is_defined(style)] == []


def test_every_key_is_listed_with_its_full_description_under_its_topic() -> None:
    text = " ".join(joined_text(page(UiState(), 72)).replace("▸", "").split())
    for entry in help_entries(MODES, UiState()):
        assert text.index(entry.topic.upper()) < text.index(f"{entry.keys} {entry.label} {entry.text}")


@pytest.mark.preflight
@pytest.mark.parametrize(
    ("screen", "table"),
    [
        ("faults", {verb.verb: verb.fault for verb in VERBS if verb.fault}),
        ("live", NODE_GLYPHS),
        ("raft", NODE_GLYPHS),
    ],
)
def test_legend_has_every_glyph_of_the_pane_tables(screen: str, table: dict[str, tuple[str, str, str]]) -> None:
    for ascii in (False, True):
        symbols = {line.split()[0] for line in lines(legend_rows(UiState(screen=screen, ascii=ascii), "", 72))}
        assert {glyphs[ascii] for glyphs in table.values()} <= symbols


def find_lab_kind(scene: str) -> str:
    return next((kind for kind in ("-own", "-members") if kind in scene), "")


@pytest.mark.parametrize(
    ("scenes", "ui"),
    [
        *(("time-*" if screen == "timeline" else f"{screen}-*", UiState(screen=screen)) for screen in ALL_SCREENS),
        *((f"{screen}-own*", UiState(screen=screen)) for screen in ("live", "raft", "gossip", "picture")),
        *((f"{screen}-members*", UiState(screen=screen)) for screen in ("live", "gossip")),
        ("replay-*", UiState(mode="REPLAY")),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_legend_explains_every_symbol_on_the_golden_screens(scenes: str, ui: UiState) -> None:
    lab = find_lab_kind(scenes)
    files = [
        file for file in GOLDEN.glob(f"{scenes}.txt") if "help" not in file.name and find_lab_kind(file.name) == lab
    ]
    modes = load_user_node_modes() if lab == "-own" else MODES
    legend = members_legend(ui) if lab == "-members" else modes.current(ui).help(ui).legend
    assert files
    shown = {character for file in files for character in file.read_text(encoding="utf-8") if not character.isascii()}
    explained = {character for symbols in legend.values() for symbol in symbols for character in symbol.glyph}
    assert shown - explained - SELF_EXPLANATORY == set()


def test_legend_belongs_to_the_current_screen() -> None:
    raft, run = UiState(screen="raft"), UiState(screen="run")
    assert line_with(legend_rows(raft, "", 72), "commit index").startswith("↑")
    assert line_with(legend_rows(run, "", 72), "ledger").startswith("┃")
    assert line_with(legend_rows(replace(run, ascii=True), "", 72), "ledger").startswith("|")
    assert "commit index" not in joined_text(legend_rows(run, "", 72))


def test_wide_help_shows_the_legend_beside_the_keys() -> None:
    assert "LEGEND" in lines(page(UiState(), 111))[0]
    assert "LEGEND" not in joined_text(page(UiState(), 72))


@pytest.mark.parametrize("width", [72, 111])
def test_search_also_finds_symbols(width: int) -> None:
    text = joined_text(page(UiState(), width, "stale"))
    assert NODE_GLYPHS["stale"][0] in text
    assert NODE_GLYPHS["candidate"][0] not in text


@pytest.mark.parametrize("width", [72, 111])
def test_search_that_finds_only_a_symbol_is_not_reported_as_a_miss(width: int) -> None:
    text = joined_text(page(UiState(), width, "▲"))
    assert "candidate" in text
    assert "No key matches" not in text
    assert "No key matches" in joined_text(page(UiState(), width, "qyx"))
