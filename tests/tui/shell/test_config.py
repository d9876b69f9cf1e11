"""Settings: the first that has a say is heard, and a wrong line costs itself."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.tui.builders import ui_state
from tests.tui.fake_session import FakeSession
from tests.tui.running_app import painted, toasts
from tests.tui.sample_raft_gossip import healthy
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.incidents.mode import IncidentsMode
from tui.shell.config import COMPLAINTS_MAX, SETTINGS, choose, keep_lines, merged_config


def settled(path: Path, text: str | bytes) -> Path:
    file = path / "config.toml"
    file.write_bytes(text if isinstance(text, bytes) else text.encode())
    return file


def test_an_option_comes_before_the_environment_that_before_the_file_and_that_before_a_choice(tmp_path: Path) -> None:
    (tmp_path / "choices.json").write_text('{"theme": "nord", "signs": "ascii"}')
    file = settled(tmp_path, 'theme = "gruvbox"\nmotion = "reduced"\n')
    config = merged_config(
        {"theme": "dracula"}, {"FAULTLINE_THEME": "monokai", "FAULTLINE_MOTION": "full"}, file, tmp_path
    )
    assert {name: (value.text, value.source) for name, value in config.values.items()} == {
        "theme": ("dracula", "option"),
        "signs": ("ascii", "last choice"),
        "motion": ("full", "FAULTLINE_MOTION"),
        "leave": ("ask", "default"),
        "mouse": ("on", "default"),
        "title": ("on", "default"),
        "clipboard": ("osc52", "default"),
    }
    assert merged_config({}, {"FAULTLINE_THEME": "monokai"}, file, tmp_path).of("theme") == "monokai"
    assert merged_config({}, {}, file, tmp_path).values["theme"].source == f"{file}:1"


def test_one_setting_can_be_read_before_textual_is_there(tmp_path: Path) -> None:
    """A theme that was chosen is looked for among Textual's."""
    (tmp_path / "choices.json").write_text('{"theme": "nord", "signs": "ascii"}')
    code = (
        "import sys; from pathlib import Path; from tui.shell.config import merged_config; home = Path(sys.argv[1])\n"
        "print(merged_config({}, {}, home / 'config.toml', home, ('signs',)).of('signs'), 'textual' in sys.modules)"
    )
    settled(tmp_path, 'theme = "gruvbox"')
    done = subprocess.run([sys.executable, "-P", "-c", code, str(tmp_path)], capture_output=True, text=True, check=True)
    assert done.stdout.split() == ["ascii", "False"]


@pytest.mark.parametrize(
    ("line", "told"),
    [
        ('signs = "asci"', 'signs is "asci": expected "unicode" or "ascii"'),
        ("signs = 3", 'signs is 3: expected "unicode" or "ascii"'),
        ('theme = "mauve"', 'theme is "mauve": expected "auto" or a theme name'),
        ('colour = "red"', "unknown setting 'colour'"),
        ('sings = "ascii"', "unknown setting 'sings' (did you mean 'signs'?)"),
        ("signs = ascii", "cannot parse 'signs = ascii'"),
        ('signs = "ascii', "cannot parse 'signs = \"ascii'"),
        ('signs = """ascii', "cannot parse"),
        ('leave = "ask"', 'expected NAME = "VALUE", once per setting'),
        ("[live]", "unknown setting 'live'"),
    ],
)
def test_a_wrong_line_costs_itself(tmp_path: Path, line: str, told: str) -> None:
    file = settled(tmp_path, f'leave = "at-once"\n{line}\n' + ('clipboard = "wl-copy"\n' if line[0] != "[" else ""))
    config = merged_config({}, {}, file, None)
    assert config.of("leave") == "at-once"
    assert config.of("clipboard") == ("wl-copy" if line[0] != "[" else "osc52")
    (complaint,) = config.complaints
    assert complaint.startswith(f"{file}:2: ")
    assert told in complaint


def test_what_is_no_text_file_is_one_line(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    (tmp_path / "folder").mkdir()
    settled(tmp_path, b"\x7fELF\x00\x01\xff\xfe" * 100)
    for name in ("pipe", "folder", "config.toml"):
        config = merged_config({}, {}, tmp_path / name, None)
        assert len(config.complaints) == 1
        assert str(tmp_path / name) in config.complaints[0]
        assert {value.source for value in config.values.values()} == {"default"}
    assert merged_config({}, {}, tmp_path / "nothing", None).complaints == ()


def test_a_file_of_nonsense_is_told_within_bounds(tmp_path: Path) -> None:
    assert len(merged_config({}, {}, settled(tmp_path, "nonsense\n" * 3_000), None).complaints) == COMPLAINTS_MAX


def test_a_wrong_variable_is_told_and_passed_over() -> None:
    config = merged_config({}, {"FAULTLINE_SIGNS": "morse"}, None, None)
    assert (config.of("signs"), config.complaints) == (
        "unicode",
        ('FAULTLINE_SIGNS=morse: expected "unicode" or "ascii"',),
    )


def test_a_choice_is_kept_unless_somebody_has_settled_it(tmp_path: Path) -> None:
    free = merged_config({}, {}, None, tmp_path)
    assert choose(free, tmp_path, "theme", "nord") == "theme nord (saved)"
    assert merged_config({}, {}, None, tmp_path).of("theme") == "nord"
    file = settled(tmp_path, 'theme = "gruvbox"')
    told = choose(merged_config({}, {}, file, tmp_path), tmp_path, "theme", "dracula")
    assert told == f"theme dracula (this session only: {file}:1 sets gruvbox)"
    told = choose(merged_config({"theme": "paper"}, {}, None, tmp_path), tmp_path, "theme", "dracula")
    assert told == "theme dracula (this session only: the command line sets paper)"
    assert json.loads((tmp_path / "choices.json").read_text()) == {"theme": "nord"}


@pytest.mark.parametrize("text", ["", "[1]", "\0", '{"theme": 3}', '{"theme": "mauve"}'])
def test_a_damaged_choice_is_none(tmp_path: Path, text: str) -> None:
    (tmp_path / "choices.json").write_text(text)
    config = merged_config({}, {}, None, tmp_path)
    assert (config.of("theme"), config.complaints) == (SETTINGS["theme"].default, ())


async def test_the_dashboard_opens_with_a_word_on_what_is_wrong_and_leaves_as_settled(tmp_path: Path) -> None:
    file = settled(tmp_path, 'leave = "at-once"\nsigns = 3\nclipboard = "no-such-command"\nmotion = "reduced"')
    config = merged_config({}, {}, file, tmp_path)
    app = FaultlineApp(
        FakeSession(),
        healthy(),
        ui_state(),
        staging=DashboardOptions([IncidentsMode(tmp_path)], kept=tmp_path, config=config),
    )
    async with app.run_test(size=(120, 36), notifications=True) as pilot:
        await painted(pilot)
        assert toasts(app)[0].startswith(f"{file}:2: signs is 3")
        await pilot.press("y")
        while len(toasts(app)) < 2:
            await pilot.pause()
        assert toasts(app)[-1].startswith("clipboard = 'no-such-command': [Errno 2]")
        assert "copied.txt" in toasts(app)[-1]
        await pilot.press("q")
        await pilot.pause()
        assert app._exit


async def test_a_command_gets_the_text(tmp_path: Path) -> None:
    config = merged_config({}, {"FAULTLINE_CLIPBOARD": f"dd of={tmp_path}/taken"}, None, None)
    app = FaultlineApp(
        FakeSession(),
        healthy(),
        ui_state(screen="raft"),
        staging=DashboardOptions([IncidentsMode(tmp_path)], config=config),
    )
    async with app.run_test(size=(120, 36), notifications=True) as pilot:
        await painted(pilot)
        await pilot.press("Y")
        while not toasts(app):
            await pilot.pause()
        assert "n1" in (tmp_path / "taken").read_text()


@pytest.mark.parametrize(("said", "takes"), [("on", True), ("off", False)])
def test_the_mouse_can_be_left_to_the_terminal(said: str, takes: bool) -> None:
    config = merged_config({}, {"FAULTLINE_MOUSE": said}, None, None)
    assert (
        FaultlineApp(FakeSession(), healthy(), ui_state(), staging=DashboardOptions(config=config)).takes_mouse is takes
    )


def test_lines_that_were_given_are_there_the_next_time(tmp_path: Path) -> None:
    (tmp_path / "choices.json").write_text('{"theme": "nord", "lines": "none"}')
    assert merged_config({}, {}, None, tmp_path).lines == ()
    keep_lines(tmp_path, (), ("crash n1", "heal"))
    kept = merged_config({}, {}, None, tmp_path)
    assert (kept.lines, kept.of("theme")) == (("crash n1", "heal"), "nord")
    keep_lines(tmp_path / "gone", (), ("undo",))
    keep_lines(tmp_path, kept.lines, kept.lines)
    assert merged_config({}, {}, None, tmp_path).lines == kept.lines
