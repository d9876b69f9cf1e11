"""What `faultline debug` says about a saved branch of a re-enactment, and about a compressed recording."""

import gzip
import json

import pytest

from cluster.lab.session.recording_format import CURRENT_HEADER
from tui.cli import run


@pytest.mark.exhaustive
def test_saved_branch_claims_nothing_after_it_begins(pytestconfig, capsys):
    repro = str(pytestconfig.rootpath / "tests/released/da076ed63/repro-13-reenacted.json")
    assert run(["debug", repro, "--do", "to 1"]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert lines[0] == "This simulation matches the live run only until its branch begins, at 3.2 s."
    assert not any("term 3" in line or "suspicion" in line for line in lines)

    assert run(["debug", repro, "--do", "to 1", "--json"]) == 0
    report = json.loads(capsys.readouterr().out)["reenactment"]
    assert (report["faithful"], report["fidelity"]) == (True, lines[:3])


@pytest.mark.parametrize("options", [["--what-if"], ["--at-fault", "1"], []])
def test_compressed_recording_is_called_compressed(options, tmp_path, capsys):
    path = tmp_path / "run.flt.gz"
    path.write_bytes(gzip.compress(CURRENT_HEADER))
    assert run(["debug", str(path), *options, "--do", "why"]) == 2
    assert "it is compressed: decompress it first with gunzip" in capsys.readouterr().err
