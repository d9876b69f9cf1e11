"""`faultline screenshots`: output files and errors."""

import shutil
from pathlib import Path

import pytest

from cluster.core.errors import EnvironmentFailed
from cluster.text.output_marks import OutputKind, identify_output
from tests.tui.golden.scenes import RECORDING
from tui.cli import run
from tui.cli.exits import ENVIRONMENT, GOOD, USAGE
from tui.cli.setup.screenshots import command

pytestmark = pytest.mark.exhaustive


def recordings(folder: Path, *names: str) -> str:
    for name in names:
        shutil.copy(RECORDING, folder / f"{name}.flt")
    return str(folder)


def test_screenshot_reuses_an_existing_recording(tmp_path: Path) -> None:
    out = tmp_path / "made" / "here"
    arguments = ["screenshots", "--only", "raft", "--recordings", recordings(tmp_path, "cut"), "--out", str(out)]
    assert run(arguments) == GOOD
    assert sorted(path.name for path in out.iterdir()) == ["raft.png", "raft.svg"]
    assert {identify_output(path.read_bytes()) for path in out.iterdir()} == {OutputKind.SCREENSHOT}
    assert "RAFT LOGS" in (out / "raft.svg").read_text(encoding="utf-8").replace("&#160;", " ")


def test_recording_without_the_required_state_is_an_error(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    arguments = [
        "screenshots",
        "--only",
        "faults",
        "--recordings",
        recordings(tmp_path, "faults"),
        "--out",
        str(tmp_path / "out"),
    ]
    assert run(arguments) == ENVIRONMENT
    assert "run faults never reached the state needed for screenshot faults (" in capsys.readouterr().err
    assert list((tmp_path / "out").iterdir()) == []


@pytest.mark.processes
def test_incident_screenshot_runs_a_pair_once(tmp_path: Path) -> None:
    arguments = [
        "screenshots",
        "--only",
        "incident",
        "--recordings",
        str(tmp_path / "kept"),
        "--out",
        str(tmp_path / "out"),
    ]
    for _ in range(2):  # the second run reuses the saved pair
        assert run(arguments) == GOOD
    assert sorted(path.name for path in (tmp_path / "out").iterdir()) == ["incident.png", "incident.svg"]
    svg = (tmp_path / "out" / "incident.svg").read_text(encoding="utf-8").replace("&#160;", " ")
    assert "FAIL" in svg
    assert "PASS" in svg
    assert len(list((tmp_path / "kept" / "runs").iterdir())) == 2


def test_unknown_screenshot_error_lists_the_names(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["screenshots", "--only", "sunset", "--out", str(tmp_path)]) == USAGE
    assert "'healthy'" in capsys.readouterr().err


def test_missing_package_is_reported_before_recording(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def missing(name: str) -> object:
        raise EnvironmentFailed(f"pictures need {name}")

    monkeypatch.setattr("tui.cli.setup.screenshots.require_package", missing)
    with pytest.raises(EnvironmentFailed, match="pictures need cairosvg"):
        command.main(["--out", str(tmp_path / "out")], standalone_mode=False)
    assert not (tmp_path / "out").exists()


@pytest.mark.processes
def test_debugger_screenshot_is_taken_from_a_real_terminal(tmp_path: Path) -> None:
    assert run(["screenshots", "--only", "debug", "--out", str(tmp_path)]) == GOOD
    svg = (tmp_path / "debug.svg").read_text(encoding="utf-8").replace("&#160;", " ")
    assert "n1 is a stale leader" in svg
