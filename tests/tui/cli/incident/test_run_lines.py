"""`faultline run --lines` announces a run's progress and reports its verdict."""

import re
from pathlib import Path

import pytest

from tui.cli import run

pytestmark = pytest.mark.processes


@pytest.mark.smoke
def test_run_is_announced_and_checked(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["run", "stale-lock-holder", "--lines", "--seed", "7", "--runs", str(tmp_path)]) == 1
    told = capsys.readouterr().out.splitlines()
    assert all(line.isascii() and line.isprintable() and line[0] != " " for line in told)
    # Longer than 2.5 seconds if the machine is busy and the run is scaled.
    assert re.search(r"Broken run: w1 is paused for [\d.]+ seconds: w1 holds all ten locks", "\n".join(told))
    assert any(line.startswith("stale-lock-holder, broken, FAIL, 10 violations") for line in told)


def test_invalid_setting_starts_nothing(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["run", "stale-lock-holder", "--lines", "--set", "fencing=perhaps", "--runs", str(tmp_path)]) == 2
    assert run(["run", "stale-lock-holder", "--lines", "--json"]) == 2
    assert capsys.readouterr().out == ""
