"""Shell completion of commands, options and choices."""

from __future__ import annotations

import pytest
from click.shell_completion import ShellComplete

from tui.cli import LazyCommandGroup, faultline, run


def _offers(*words: str, begun: str = "") -> list[str]:
    return [
        item.value
        for item in ShellComplete(faultline, {}, "faultline", "_FAULTLINE_COMPLETE").get_completions(list(words), begun)
    ]


@pytest.mark.parametrize(
    ("words", "begun", "offered"),
    [
        ((), "li", ["live"]),
        ((), "zz", []),
        (("live",), "--prof", ["--profile"]),
        (("-n", "7"), "--prof", ["--profile"]),  # leading options belong to `live`
        (("export", "--to"), "", ["jsonl", "history", "stdin"]),
        (("run", "--variant"), "", ["broken", "fixed"]),
        (("completion",), "z", ["zsh"]),
        (("nonsense",), "--v", ["--version"]),
    ],
)
def test_completion_candidates(words: tuple[str, ...], begun: str, offered: list[str]) -> None:
    assert _offers(*words, begun=begun) == offered


def test_every_command_is_offered_and_can_be_loaded() -> None:
    assert _offers() == list(LazyCommandGroup.HELP)
    for name in LazyCommandGroup.HELP:
        command = faultline.get_command(None, name)  # type: ignore[arg-type]
        assert command is not None
        assert command.name == name


def test_completion_request_exits_with_zero(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setenv("_FAULTLINE_COMPLETE", "bash_complete")
    monkeypatch.setenv("COMP_WORDS", "faultline li")
    monkeypatch.setenv("COMP_CWORD", "1")
    assert run([]) == 0
    assert capfd.readouterr() == ("plain,live\n", "")


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_each_shell_has_a_script(shell: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["completion", shell]) == 0
    assert "_FAULTLINE_COMPLETE" in capsys.readouterr().out
