"""Shell completion of commands, options and choices."""

from pathlib import Path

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
        (("export", "--to"), "", ["jsonl", "history", "stdin", "script"]),
        (("run", "--variant"), "", ["broken", "fixed"]),
        (("completion",), "z", ["zsh"]),
        (("help",), "si", ["sim"]),
        (("talk",), "raf", ["raft", "raft-safety"]),
        (("demo", "--talk"), "ph", ["phi"]),
        (("own",), "red", ["redis", "redis-cluster"]),
        (("own", "--nemesis"), "pause,p", ["pause,partition"]),
        (("drill",), "pos", ["postgres"]),
        (("drill", "--servers"), "et", ["etcd"]),
        (("drill", "etcd", "--cause"), "slow", ["slow_disk"]),
        (("drill", "--servers", "etcd", "--cause"), "slow", ["slow_disk"]),
        (("drill", "no-such", "--cause"), "", []),
        (("sim", "--faults"), "p", ["partition", "pause"]),
        (("sim", "node.py", "--faults"), "p", ["partition", "pause", "power"]),
        (("replay", "--theme"), "deut", ["deuteranopia"]),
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


def test_server_name_does_not_hide_a_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("echo.py").touch()
    assert _offers("own", begun="e") == ["etcd", "echo.py"]


def test_missing_shell_is_reported_in_one_line(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["completion"]) == 2
    assert "Choose from: bash, zsh, fish" in capsys.readouterr().err


@pytest.mark.parametrize("shell", ["zsh", "fish"])
def test_script_runs_a_launcher_that_is_not_on_path(
    shell: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("FAULTLINE_STARTED_AS", "/my lab/faultline")
    assert run(["completion", shell]) == 0
    script = capsys.readouterr().out
    assert " '/my lab/faultline')" in script
    assert "$+commands" not in script
