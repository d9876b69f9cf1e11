"""`faultline attach` with several running labs."""

from pathlib import Path

import pytest

from cluster.processes import rundir
from tui.cli import run
from tui.cli.exits import USAGE
from tui.cli.lab import attach


@pytest.mark.parametrize(
    ("arguments", "how"),
    [
        ([], "`faultline attach 1`"),
        (["--end"], "none was stopped; repeat the command with the name of one"),
        (["--stop", "1"], "give its name"),
    ],
)
def test_several_labs_are_listed_and_none_is_chosen(
    arguments: list[str], how: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(attach, "base_dir", lambda: tmp_path)
    monkeypatch.setattr(attach, "other_bases", lambda chosen: [])
    labs = [rundir.create_run_dir(tmp_path) for _ in range(2)]  # without a supervisor behind them
    assert run(["attach", *arguments]) == USAGE
    for lab in labs:
        lab.close()
    head, *lines = capsys.readouterr().err.splitlines()
    assert how in head
    assert {line.split()[-1] for line in lines} == {lab.path.name for lab in labs}
    assert all("not responding" in line for line in lines)
    assert "--" not in head  # the user may have typed either spelling
    is_numbered = [line.split()[1] for line in lines] == ["1", "2"]
    assert is_numbered == (not arguments)  # a number cannot stop a lab


def test_stopping_without_a_lab_does_not_advise_starting_one(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(attach, "base_dir", lambda: tmp_path)
    monkeypatch.setattr(attach, "other_bases", lambda chosen: [])
    assert run(["attach", "--end"]) == USAGE
    assert capsys.readouterr().err.endswith("no lab is running, so there is nothing to stop\n")


@pytest.mark.parametrize("arguments", [["--json"], ["--do", "heal", "--stop"], ["--do", "heal", "--observe"]])
def test_option_that_would_have_no_effect_is_rejected(arguments, capsys):
    assert run(["attach", *arguments]) == USAGE
    assert arguments[-1] in capsys.readouterr().err
