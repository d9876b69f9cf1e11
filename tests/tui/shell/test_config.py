"""Settings: precedence of sources, renamed keys, invalid input and saved choices."""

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
from tui.shell.config import SETTINGS, WARNINGS_MAX, load_config, save_choice, save_history

pytestmark = pytest.mark.exhaustive


def write_config(path: Path, text: str | bytes) -> Path:
    file = path / "config.toml"
    file.write_bytes(text if isinstance(text, bytes) else text.encode())
    return file


def test_precedence_is_option_environment_file_saved_choice(tmp_path: Path) -> None:
    (tmp_path / "choices.json").write_text('{"theme": "nord", "glyphs": "ascii"}')
    file = write_config(tmp_path, 'theme = "gruvbox"\nmotion = "reduced"\n')
    config = load_config(
        {"theme": "dracula"}, {"FAULTLINE_THEME": "monokai", "FAULTLINE_MOTION": "full"}, file, tmp_path
    )
    assert {name: (value.text, value.source) for name, value in config.values.items()} == {
        "theme": ("dracula", "option"),
        "glyphs": ("ascii", "last choice"),
        "motion": ("full", "FAULTLINE_MOTION"),
        "quit": ("ask", "default"),
        "mouse": ("on", "default"),
        "title": ("on", "default"),
        "clipboard": ("osc52", "default"),
        "packs": ("", "default"),
    }
    assert load_config({}, {"FAULTLINE_THEME": "monokai"}, file, tmp_path).of("theme") == "monokai"
    assert load_config({}, {}, file, tmp_path).values["theme"].source == f"{file}:1"


def test_reading_one_setting_does_not_import_textual(tmp_path: Path) -> None:
    """Validating the theme would import Textual."""
    (tmp_path / "choices.json").write_text('{"theme": "nord", "glyphs": "ascii"}')
    code = (
        "import sys; from pathlib import Path; from tui.shell.config import load_config; home = Path(sys.argv[1])\n"
        "print(load_config({}, {}, home / 'config.toml', home, ('glyphs',)).of('glyphs'), 'textual' in sys.modules)"
    )
    write_config(tmp_path, 'theme = "gruvbox"')
    done = subprocess.run([sys.executable, "-P", "-c", code, str(tmp_path)], capture_output=True, text=True, check=True)
    assert done.stdout.split() == ["ascii", "False"]


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ('glyphs = "asci"', 'glyphs is "asci": expected "unicode" or "ascii"'),
        ("glyphs = 3", 'glyphs is 3: expected "unicode" or "ascii"'),
        ('theme = "mauve"', 'theme is "mauve": expected "auto" or a theme name'),
        ('colour = "red"', "unknown setting 'colour'"),
        ('glpyhs = "ascii"', "unknown setting 'glpyhs' (did you mean 'glyphs'?)"),
        ("glyphs = ascii", "cannot parse 'glyphs = ascii'"),
        ('glyphs = "ascii', "cannot parse 'glyphs = \"ascii'"),
        ('glyphs = """ascii', "cannot parse"),
        ('quit = "ask"', 'expected one NAME = "VALUE" line per setting'),
        ("[live]", "unknown setting 'live'"),
    ],
)
def test_invalid_line_is_skipped_with_a_warning(tmp_path: Path, line: str, message: str) -> None:
    file = write_config(tmp_path, f'quit = "at-once"\n{line}\n' + ('clipboard = "wl-copy"\n' if line[0] != "[" else ""))
    config = load_config({}, {}, file, None)
    assert config.of("quit") == "at-once"
    assert config.of("clipboard") == ("wl-copy" if line[0] != "[" else "osc52")
    (complaint,) = config.warnings
    assert complaint.startswith(f"{file}:2: ")
    assert message in complaint


def test_non_text_config_gives_one_warning(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    (tmp_path / "folder").mkdir()
    write_config(tmp_path, b"\x7fELF\x00\x01\xff\xfe" * 100)
    for name in ("pipe", "folder", "config.toml"):
        config = load_config({}, {}, tmp_path / name, None)
        assert len(config.warnings) == 1
        assert str(tmp_path / name) in config.warnings[0]
        assert {value.source for value in config.values.values()} == {"default"}
    assert load_config({}, {}, tmp_path / "nothing", None).warnings == ()


def test_number_of_warnings_is_limited(tmp_path: Path) -> None:
    assert len(load_config({}, {}, write_config(tmp_path, "nonsense\n" * 3_000), None).warnings) == WARNINGS_MAX


def test_invalid_variable_is_ignored_with_a_warning() -> None:
    config = load_config({}, {"FAULTLINE_GLYPHS": "morse"}, None, None)
    assert (config.of("glyphs"), config.warnings) == (
        "unicode",
        ('FAULTLINE_GLYPHS=morse: expected "unicode" or "ascii"',),
    )


def test_choice_is_saved_unless_another_source_overrides_it(tmp_path: Path) -> None:
    free = load_config({}, {}, None, tmp_path)
    assert save_choice(free, tmp_path, "theme", "nord") == "theme set to nord and saved"
    assert load_config({}, {}, None, tmp_path).of("theme") == "nord"
    file = write_config(tmp_path, 'theme = "gruvbox"')
    message = save_choice(load_config({}, {}, file, tmp_path), tmp_path, "theme", "dracula")
    assert message == f"theme set to dracula for this session; not saved, because {file}:1 sets it to gruvbox"
    message = save_choice(load_config({"theme": "paper"}, {}, None, tmp_path), tmp_path, "theme", "dracula")
    assert message == "theme set to dracula for this session; not saved, because the command line sets it to paper"
    assert json.loads((tmp_path / "choices.json").read_text()) == {"theme": "nord"}


@pytest.mark.parametrize("text", ["", "[1]", "\0", '{"theme": 3}', '{"theme": "mauve"}'])
def test_corrupt_choices_file_is_ignored(tmp_path: Path, text: str) -> None:
    (tmp_path / "choices.json").write_text(text)
    config = load_config({}, {}, None, tmp_path)
    assert (config.of("theme"), config.warnings) == (SETTINGS["theme"].default, ())


async def test_dashboard_shows_config_warnings_and_applies_valid_settings(tmp_path: Path) -> None:
    file = write_config(tmp_path, 'quit = "at-once"\nglyphs = 3\nclipboard = "no-such-command"\nmotion = "reduced"')
    config = load_config({}, {}, file, tmp_path)
    app = FaultlineApp(
        FakeSession(),
        healthy(),
        ui_state(),
        dashboard_options=DashboardOptions([IncidentsMode(tmp_path)], state_dir=tmp_path, config=config),
    )
    async with app.run_test(size=(120, 36), notifications=True) as pilot:
        await painted(pilot)
        assert toasts(app)[0].startswith(f"{file}:2: glyphs is 3")
        await pilot.press("y")
        while len(toasts(app)) < 2:
            await pilot.pause()
        assert toasts(app)[-1].startswith("clipboard command 'no-such-command' failed: [Errno 2]")
        assert "copied.txt" in toasts(app)[-1]
        await pilot.press("q")
        await pilot.pause()
        assert app._exit


async def test_clipboard_command_receives_the_text(tmp_path: Path) -> None:
    config = load_config({}, {"FAULTLINE_CLIPBOARD": f"dd of={tmp_path}/taken"}, None, None)
    app = FaultlineApp(
        FakeSession(),
        healthy(),
        ui_state(screen="raft"),
        dashboard_options=DashboardOptions([IncidentsMode(tmp_path)], config=config),
    )
    async with app.run_test(size=(120, 36), notifications=True) as pilot:
        await painted(pilot)
        await pilot.press("Y")
        while not toasts(app):
            await pilot.pause()
        assert "n1" in (tmp_path / "taken").read_text()


@pytest.mark.parametrize(("said", "takes"), [("on", True), ("off", False)])
def test_the_mouse_can_be_left_to_the_terminal(said: str, takes: bool) -> None:
    config = load_config({}, {"FAULTLINE_MOUSE": said}, None, None)
    assert (
        FaultlineApp(
            FakeSession(), healthy(), ui_state(), dashboard_options=DashboardOptions(config=config)
        ).takes_mouse
        is takes
    )


def test_command_history_is_persisted(tmp_path: Path) -> None:
    (tmp_path / "choices.json").write_text('{"theme": "nord", "lines": "none"}')
    assert load_config({}, {}, None, tmp_path).history == ()
    save_history(tmp_path, (), ("crash n1", "heal"))
    kept = load_config({}, {}, None, tmp_path)
    assert (kept.history, kept.of("theme")) == (("crash n1", "heal"), "nord")
    save_history(tmp_path / "gone", (), ("undo",))
    save_history(tmp_path, kept.history, kept.history)
    assert load_config({}, {}, None, tmp_path).history == kept.history


@pytest.mark.parametrize(("key", "name", "value"), [("signs", "glyphs", "ascii"), ("leave", "quit", "at-once")])
def test_config_file_of_an_earlier_release_keeps_its_settings(tmp_path: Path, key: str, name: str, value: str) -> None:
    file = write_config(tmp_path, f'{key} = "{value}"')
    config = load_config({}, {}, file, None)
    assert (config.of(name), config.values[name].source, config.warnings) == (value, f"{file}:1", ())
    assert key not in config.values


@pytest.mark.parametrize("text", ['glyphs = "unicode"\nsigns = "ascii"', 'signs = "ascii"\nglyphs = "unicode"'])
def test_current_key_wins_over_the_renamed_one(tmp_path: Path, text: str) -> None:
    assert load_config({}, {}, write_config(tmp_path, text), None).of("glyphs") == "unicode"


def test_warning_names_the_key_that_the_user_wrote(tmp_path: Path) -> None:
    file = write_config(tmp_path, '\nleave = "never"')
    (warning,) = load_config({}, {}, file, None).warnings
    assert warning.startswith(f'{file}:2: leave is "never"')
