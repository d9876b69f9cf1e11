"""SVG and PNG export."""

import re
from pathlib import Path

import pytest
from PIL import Image, ImageChops, ImageColor
from rich.text import Text

from cluster.core.errors import EnvironmentFailed
from tui.tools.screenshots import svg as drawing

pytestmark = pytest.mark.exhaustive

BACKGROUND, FOREGROUND = "#0b1017", "#d5dde6"
SCREEN = Text("abc ★", style=f"{FOREGROUND} on {BACKGROUND}") + Text("xyz", style=f"{FOREGROUND} on #ff0000")


def svg(width: int = 20) -> str:
    return drawing.render_svg(SCREEN, (width, 1), "faultline", BACKGROUND, FOREGROUND)


def test_svg_uses_one_font_and_no_external_resource() -> None:
    fonts = set(re.findall(r"font-family: ([^;]+);", svg()))
    assert fonts == {"'DejaVu Sans Mono', monospace"}
    assert set(re.findall(r"https?://[^\"' ]+", svg())) == {"http://www.w3.org/2000/svg"}


def test_cell_width_equals_font_advance() -> None:
    text = svg()
    size = float(re.search(r"-matrix { font-family: [^;]+; font-size: ([\d.]+)px", text).group(1))  # type: ignore[union-attr]
    length = float(re.search(r'textLength="([\d.]+)"[^>]*>abc', text).group(1))  # type: ignore[union-attr]
    assert length / len("abc ★") == pytest.approx(0.602 * size, rel=1e-3)


def test_default_background_is_painted_once() -> None:
    assert svg().count(f'fill="{BACKGROUND}"') == 1
    assert svg().count('fill="#ff0000"') == 1


def test_write_creates_svg_and_png_of_expected_width(tmp_path: Path) -> None:
    drawing.write_svg_and_png(svg(80), 80, tmp_path / "a")
    with Image.open(tmp_path / "a.png") as image:
        assert image.width == pytest.approx(drawing.PNG_WIDTH, rel=0.05)
    assert (tmp_path / "a.svg").read_text(encoding="utf-8") == svg(80)


def test_png_has_a_palette_and_keeps_its_colours_and_transparent_corners(tmp_path: Path) -> None:
    drawing.write_svg_and_png(svg(80), 80, tmp_path / "a")
    with Image.open(tmp_path / "a.png") as image:
        assert image.mode == "P"
        pixels = image.convert("RGBA")
    assert pixels.getpixel((0, 0))[3] == 0
    assert max(pixels.getcolors())[1] == ImageColor.getcolor(BACKGROUND, "RGBA")


def test_missing_package_error_names_remedy() -> None:
    with pytest.raises(EnvironmentFailed, match=r"development packages \(no_such_thing: .*\).*\./faultline test"):
        drawing.require_package("no_such_thing")


def test_label_is_drawn_beside_its_text(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(drawing, "_convert_to_palette", bytes)  # each palette rounds the same pixel differently
    text = "first\nsecond"
    plain = drawing.render_svg(Text(text), (20, 2), "", BACKGROUND, FOREGROUND)
    drawing.write_svg_and_png(plain, 20, tmp_path / "plain")
    drawing.write_svg_and_png(drawing.add_labels(plain, text, ["second"]), 20, tmp_path / "labeled")
    longer = drawing.render_svg(Text(f"{text} ███"), (20, 2), "", BACKGROUND, FOREGROUND)
    drawing.write_svg_and_png(longer, 20, tmp_path / "blocks")
    images = {name: Image.open(tmp_path / f"{name}.png").convert("RGB") for name in ("plain", "labeled", "blocks")}
    label, blocks = (ImageChops.difference(images["plain"], images[name]).getbbox() for name in ("labeled", "blocks"))
    assert label == pytest.approx(blocks, abs=(blocks[3] - blocks[1]) / 4)


def test_label_without_a_match_is_an_error() -> None:
    with pytest.raises(EnvironmentFailed, match="nothing on the screen matches 'NODES'"):
        drawing.add_labels(svg(), "abc", ["NODES"])
