"""Recording terminal output and rendering it as a GIF."""

from pathlib import Path

import pytest
from PIL import Image

from cluster.commands.script import parse_script
from cluster.core.errors import EnvironmentFailed
from cluster.text.output_marks import OutputKind, identify_output
from tui.modes.registry import load_modes
from tui.state import UiState
from tui.tools.screenshots import animation
from tui.tools.screenshots.catalog import ANIMATION
from tui.tools.screenshots.terminal_recording import Cue, TerminalRecording, TerminalShot, record_terminal

pytestmark = pytest.mark.exhaustive

HOME = b"\x1b[H"


def recording(*chunks: tuple[float, bytes]) -> TerminalRecording:
    return TerminalRecording((20, 3), list(chunks), 0.0)


def test_close_writes_are_merged_into_a_burst() -> None:
    assert animation.merge_into_bursts([(0.0, b"a"), (0.005, b"b"), (0.012, b"c"), (0.5, b"d")]) == [
        (0.012, b"abc"),
        (0.5, b"d"),
    ]


def test_identical_frames_are_merged() -> None:
    frames = list(animation.render_frames(recording((0.0, HOME + b"one"), (0.95, HOME + b"two"), (1.45, b"\x1b[?25l"))))
    held = [milliseconds for _, milliseconds in frames]
    assert held == [1_000, 600 + round(1_000 * animation.LAST_FRAME_HOLD_S)]
    assert frames[0][0].size == (20 * 8 + 16, 3 * 15 + 16)
    assert frames[0][0].tobytes() != frames[1][0].tobytes()


def test_unsupported_sequences_are_not_drawn() -> None:
    queries = b"\x1b[>1u\x1b[?2026$p\x1b[=5u\x1b]11;?\x07\x1bP+q544e\x1b\\"
    plain, asked = (
        next(animation.render_frames(recording((0.0, HOME + text + b"one"), (0.5, b""))))[0] for text in (b"", queries)
    )
    assert plain.tobytes() == asked.tobytes()


def test_colours_bold_and_reverse_are_drawn() -> None:
    looks = {
        next(animation.render_frames(recording((0.0, HOME + style + b"X"), (0.5, b""))))[0].tobytes()
        for style in (b"", b"\x1b[38;2;255;0;0m", b"\x1b[48;2;0;0;255m", b"\x1b[1m", b"\x1b[7m")
    }
    assert len(looks) == 5


@pytest.mark.parametrize("index", range(16))
def test_named_ansi_colour_is_drawn_like_its_palette_entry(index: int) -> None:
    """The rows that are printed before Textual starts use ANSI colours, and can still be in the first frame."""
    code = 30 + index if index < 8 else 90 + index - 8
    named = b"\x1b[%dmX\x1b[0;%dmX" % (code, code + 10)
    indexed = b"\x1b[38;5;%dmX\x1b[0;48;5;%dmX" % (index, index)
    first, second = (next(animation.render_frames(recording((0.0, text), (0.5, b""))))[0] for text in (named, indexed))
    assert first.tobytes() == second.tobytes()


def test_gif_contains_all_frames(tmp_path: Path) -> None:
    chunks = [(number / 2, HOME + b"frame %d" % number) for number in range(6)]
    animation.write_gif(recording(*chunks), tmp_path / "a.gif")
    assert identify_output((tmp_path / "a.gif").read_bytes()) is OutputKind.SCREENSHOT
    with Image.open(tmp_path / "a.gif") as frames:
        assert getattr(frames, "n_frames", 1) == 6


def test_empty_recording_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(EnvironmentFailed, match="no frames"):
        animation.write_gif(recording(), tmp_path / "a.gif")


def test_first_frame_has_the_whole_update_that_matched_the_first_cue() -> None:
    chunks = [(0.0, HOME + b"title"), (0.5, b" NODES"), (0.505, b" EVENTS")]
    ((first, _),) = animation.render_frames(TerminalRecording((20, 3), chunks, 0.501))
    ((whole, _),) = animation.render_frames(recording((0.0, HOME + b"title NODES EVENTS")))
    assert first.tobytes() == whole.tobytes()


def test_shipped_animation_opens_on_a_full_screen() -> None:
    with Image.open(Path(__file__).parents[4] / "screenshots" / "live.gif") as frames:
        first = frames.convert("RGB")
    width, height = first.size
    bands = [first.crop((0, y, width, y + height // 6)) for y in range(0, height - height // 6, height // 6)]
    assert all(len(band.getcolors()) > 10 for band in bands)


def test_early_exit_fails_recording_with_the_last_screen() -> None:
    with pytest.raises(EnvironmentFailed, match=r"never showed 'NODES'; its last screen was:\nfaultline.* \d+\.\d+"):
        record_terminal(TerminalShot("version", "--version", [Cue("NODES")]))


def test_failed_preparation_fails_recording() -> None:
    with pytest.raises(EnvironmentFailed, match="`faultline replay missing` exited with 2"):
        record_terminal(TerminalShot("version", "--version", [Cue()], prepare="replay missing"))


def test_catalog_animation_types_valid_commands_and_then_heals() -> None:
    *commands, key = [cue.keys for cue in ANIMATION.cues if cue.keys.strip()]
    assert [command.split()[0] for command in commands] == [":partition", ":pause", ":rumor"]
    assert parse_script("\n".join(f"at 1 {command[1:]}" for command in commands), "animation")
    assert load_modes().for_key(key, UiState()).name == "heal-all"


def test_new_caption_starts_a_frame_and_covers_no_cell() -> None:
    plain = recording((0.0, HOME + b"one"), (1.0, b""))
    ((screen, _),) = animation.render_frames(plain)
    (first, held_ms), (second, _) = animation.render_frames(plain._replace(captions=[(0.0, "a"), (0.5, "b")]))
    assert held_ms == 500
    assert first.tobytes() != second.tobytes()
    assert second.crop((0, animation.CAPTION_HEIGHT_PX, *second.size)).tobytes() == screen.tobytes()
