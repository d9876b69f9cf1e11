"""Commands in messages use the name by which faultline was started."""

import shlex
from pathlib import Path

import pytest

from tui.cli import EXAMPLES
from tui.cli import launcher_name as module
from tui.cli.launcher_name import LAUNCHER_PATH_VARIABLE, with_launcher_name
from tui.cli.own.pages import format_command, name_repro

MESSAGE = (
    "faultline attach 12 reattaches; `faultline drill` (see faultline --help). Use faultline within faultline.toml"
)


@pytest.mark.parametrize("installed", [False, True])
@pytest.mark.parametrize("called", ["", "./faultline", "../my lab/faultline"])
def test_the_start_script_is_named_as_it_was_called(
    called: str, installed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(LAUNCHER_PATH_VARIABLE, called)
    monkeypatch.setattr(module.shutil, "which", lambda name: "/usr/bin/faultline" if installed else None)
    name = shlex.quote(called) if called and not installed else "faultline"
    assert with_launcher_name(MESSAGE) == (
        f"{name} attach 12 reattaches; `{name} drill` (see {name} --help). Use faultline within faultline.toml"
    )


def test_every_command_in_the_main_help_is_renamed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(LAUNCHER_PATH_VARIABLE, "./faultline")
    monkeypatch.setattr(module.shutil, "which", lambda name: None)
    assert " faultline" not in with_launcher_name(EXAMPLES)


@pytest.mark.parametrize(
    ("called", "shown"),
    [
        ("", "faultline"),
        ("./faultline", "./faultline"),
        ("{here}/faultline", "./faultline"),
        ("../faultline/faultline", "../faultline/faultline"),
        ("../ann/faultline", "faultline"),
        ("/home/ann/faultline/faultline", "faultline"),
    ],
)
def test_page_names_the_start_script_but_no_directory_of_the_user(
    called: str, shown: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv(LAUNCHER_PATH_VARIABLE, called.format(here=tmp_path))
    monkeypatch.setattr(module.shutil, "which", lambda name: None)
    assert format_command(["own", "sh", "-c", "faultline sim"], ()) == f"{shown} own sh -c 'faultline sim'"


def test_page_masks_a_token_that_is_an_ordinary_word() -> None:
    assert format_command(["sim", "n.py", "--api-token", "sunshine"], ["sunshine"]).endswith("n.py --api-token '***'")


def test_page_names_no_directory_of_a_repro_outside_the_working_directory(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.chdir(tmp_path)
    assert name_repro(tmp_path / "out" / "repro.json") == "out/repro.json"
    assert name_repro(tmp_path.parent / "ann" / "repro.json") == "repro.json"
