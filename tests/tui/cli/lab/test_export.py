"""`faultline export` writes one JSON object per event, with named fields, and nothing else to standard output."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from cluster.faults.plan import FaultPlan, LinkFault
from cluster.lab.session.journal import Journal
from cluster.telemetry.events import Event, FaultPlanChanged, LabClosed
from tests.cluster.telemetry.sample_events import opened, state
from tui.cli import run
from tui.cli.exits import USAGE

EVENTS: list[Event] = [
    opened(),
    FaultPlanChanged(5, FaultPlan(1, (LinkFault("n1", "n2", loss=0.2, fault_id=3),)), (("n1", "n2", "n3"),)),
    state("n1", 9, commit=7),
    LabClosed(10, True, "over"),
]


@pytest.fixture
def recording(tmp_path: Path) -> Path:
    path = tmp_path / "a.flt"
    journal = Journal(str(path), lambda _: None)
    for event in EVENTS:
        journal.write(event)
        journal.flush()
    journal.close()
    return path


def test_every_event_is_one_line_with_names(recording: Path, capfdbinary: pytest.CaptureFixture[bytes]) -> None:
    assert run(["export", str(recording), "--to", "jsonl"]) == 0
    out, err = capfdbinary.readouterr()
    lines = [json.loads(line) for line in out.splitlines()]
    assert [line["event"] for line in lines] == ["LabOpened", "PlanChanged", "NodeState", "LabClosed"]
    assert lines[0]["nodes"] == ["n1", "n2", "n3"]
    link = lines[1]["plan"]["links"][0]
    assert (link["source"], link["target"], link["loss"], link["lease"]) == ("n1", "n2", 0.2, 3)
    assert lines[2]["commit"] == 7
    assert err == b""


def test_truncated_recording_is_exported_with_a_warning(
    recording: Path, capfdbinary: pytest.CaptureFixture[bytes]
) -> None:
    recording.write_bytes(recording.read_bytes()[:-1])
    assert run(["export", str(recording)]) == 0
    out, err = capfdbinary.readouterr()
    assert len(out.splitlines()) == len(EVENTS) - 1
    assert err.startswith(b"faultline: ")
    assert b"truncated within a frame" in err


@pytest.mark.parametrize("arguments", [["export", "/nowhere/at.all"], ["export", "x", "--to", "xml"], ["export"]])
def test_invalid_input_is_a_one_line_usage_error(arguments: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    assert run(arguments) == USAGE
    out, err = capsys.readouterr()
    assert out == ""
    assert err.startswith("faultline: ")
    assert len(err.splitlines()) == 1


@pytest.mark.exhaustive
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux names the file of a descriptor")
def test_script_names_the_file_to_which_it_is_redirected(tmp_path: Path) -> None:
    program = "from tui.cli.lab.export import _name_output_file; print(_name_output_file())"
    command = [sys.executable, "-c", program]
    environment = os.environ | {"PYTHONPATH": str(Path(__file__).parents[4])}
    path = tmp_path / "faults.txt"
    with path.open("w") as file:
        subprocess.run(command, cwd=tmp_path, env=environment, stdout=file, check=True)
    assert path.read_text() == "faults.txt\n"
    assert subprocess.check_output(command, env=environment) == b"FILE\n"
