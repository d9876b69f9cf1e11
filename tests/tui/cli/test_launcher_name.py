"""Commands in messages use the name by which faultline was started."""

import shlex

import pytest

from tui.cli import EXAMPLES
from tui.cli import launcher_name as module
from tui.cli.launcher_name import LAUNCHER_PATH_VARIABLE, with_launcher_name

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
