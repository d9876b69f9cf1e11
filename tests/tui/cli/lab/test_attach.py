"""`faultline attach` with several running labs."""

from __future__ import annotations

from pathlib import Path

import pytest

from cluster.processes import rundir
from tui.cli import run
from tui.cli.exits import USAGE


@pytest.mark.parametrize(("arguments", "how"), [([], "`faultline attach 1`"), (["--end"], "--stop")])
def test_several_labs_are_listed_and_none_is_chosen(
    arguments: list[str], how: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(rundir, "base_dir", lambda: tmp_path)
    monkeypatch.setattr(rundir, "other_bases", lambda chosen: [])
    labs = [rundir.create_run_dir(tmp_path) for _ in range(2)]  # without a supervisor behind them
    assert run(["attach", *arguments]) == USAGE
    for lab in labs:
        lab.close()
    head, *lines = capsys.readouterr().err.splitlines()
    assert how in head
    assert {line.split()[-1] for line in lines} == {lab.path.name for lab in labs}
    assert all("not responding" in line for line in lines)


@pytest.mark.parametrize("arguments", [["--json"], ["--do", "heal", "--stop"], ["--do", "heal", "--observe"]])
def test_option_that_would_have_no_effect_is_rejected(arguments, capsys):
    assert run(["attach", *arguments]) == USAGE
    assert arguments[-1] in capsys.readouterr().err
