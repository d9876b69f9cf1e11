"""The dashboard matches the golden screens, and the golden files are well-formed."""

import asyncio

import pytest

from cluster.telemetry.view import ClusterView
from tests.tui.golden.scenes import COLOURED, FOLDER, SCENES, Scene, golden_path, render_scene
from tui.shell.painting.painter import Painter
from tui.state import UiState

pytestmark = [pytest.mark.exhaustive, pytest.mark.preflight]

REGENERATE_HINT = "review the diff; if the change is intended, run: python -m tests.tui.golden"
CASES = [pytest.param(scene, size, id=golden_path(scene, size).stem) for scene in SCENES for size in scene.sizes]


@pytest.mark.parametrize(("scene", "size"), CASES)
async def test_screen_matches_golden_file(scene: Scene, size: tuple[int, int]) -> None:
    text = (await render_scene(scene, size)).text
    assert text == golden_path(scene, size).read_text(encoding="utf-8"), REGENERATE_HINT


@pytest.mark.parametrize(
    ("name", "size"),
    [
        ("raft-cut", (120, 36)),
        ("gossip-cut", (200, 50)),
        ("faults", (200, 50)),
    ],
)
async def test_capture_does_not_depend_on_idle_detection(
    monkeypatch: pytest.MonkeyPatch, name: str, size: tuple[int, int]
) -> None:
    """Textual infers idleness from low CPU use, so its pause returns immediately on an overloaded machine."""
    monkeypatch.setattr("textual.pilot.wait_for_idle", lambda _=0: asyncio.sleep(0))
    scene = next(scene for scene in SCENES if scene.name == name)
    assert (await render_scene(scene, size)).text == golden_path(scene, size).read_text(encoding="utf-8")


async def test_coloured_screen_matches_golden_svg() -> None:
    svg = (await render_scene(*COLOURED)).svg
    assert svg == golden_path(*COLOURED).with_suffix(".svg").read_text(encoding="utf-8"), REGENERATE_HINT


@pytest.mark.parametrize(("scene", "size"), CASES)
def test_golden_file_has_its_size_and_complete_borders(scene: Scene, size: tuple[int, int]) -> None:
    lines = golden_path(scene, size).read_text(encoding="utf-8").splitlines()
    assert len(lines) == size[1]
    assert max(map(len, lines)) <= size[0]
    screen = "".join(lines)
    # An overlay can hide one side of a pane, so the two sides are counted separately.
    assert (screen.count("╭"), screen.count("╮")) == (screen.count("╰"), screen.count("╯"))
    assert not any("cannot be drawn" in line for line in lines)


def test_every_golden_file_belongs_to_a_scene() -> None:
    wanted = {golden_path(scene, size).name for scene in SCENES for size in scene.sizes}
    assert {path.name for path in FOLDER.glob("*-*x*.txt")} == wanted
    assert (FOLDER / "drill.flt").stat().st_size < 200_000


async def test_comparison_detects_an_injected_change(monkeypatch: pytest.MonkeyPatch) -> None:
    """A change to one span of one pane fails the comparison."""
    original_rows = Painter.rows

    def off_by_one(self: Painter, name: str, view: ClusterView, ui: UiState, width: int, height: int) -> object:
        rows = original_rows(self, name, view, ui, width, height)
        return [(("5/6", ""), *rows[0][1:]), *rows[1:]] if name == "pulse" else rows

    monkeypatch.setattr(Painter, "rows", off_by_one)
    scene = SCENES[0]
    assert (await render_scene(scene, (80, 24))).text != golden_path(scene, (80, 24)).read_text(encoding="utf-8")


def test_ascii_screens_contain_only_ascii():
    screens = sorted(FOLDER.glob("*ascii*.txt"))
    assert screens
    assert [path.name for path in screens if not path.read_text(encoding="utf-8").isascii()] == []
