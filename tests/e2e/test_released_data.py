"""Clusters start from the data of released versions, and reject data of a newer version."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from tests.e2e.cli_process import faultline
from tests.released.samples import SECOND, copied, unpacked
from tests.released.test_newer import later_log

pytestmark = [pytest.mark.processes]


@pytest.mark.parametrize(("archive", "folder"), [("data-wal2.tar.gz", "d"), ("data-recovered-snap1.tar.gz", "r")])
@pytest.mark.exhaustive
def test_cluster_starts_from_released_data(archive: str, folder: str, runtime: Path) -> None:
    data = unpacked(archive, runtime) / folder
    done = faultline(runtime, "live", "--headless", "-n", "3", "--for", "2s", "--json", "--data", str(data))
    assert done.returncode == 0, done.stderr
    report = json.loads(done.stdout)
    assert min(leader["term"] for leader in report["leaders"]) > 1  # a new cluster's first term is 1
    assert report["ops"]["ok"] > 0


@pytest.mark.parametrize(
    ("archive", "folder"),
    [("data-wal2.tar.gz", "d"), pytest.param("data-recovered-snap1.tar.gz", "r", marks=pytest.mark.exhaustive)],
)
def test_value_stored_by_release_is_read(archive, folder, runtime):
    data = unpacked(archive, runtime, SECOND) / folder
    done = faultline(runtime, "live", "--lines", "--data", str(data), "--for", "1s", stdin=b"at 0.2 get colour\n")
    assert done.returncode == 0, done.stderr
    assert re.search(r"\bcolour\b.*\bblue\b", done.stdout), done.stdout


def test_released_lab_script_runs(runtime):
    script = copied(SECOND / "lab-script.txt", runtime)
    done = faultline(runtime, "live", "--headless", "-n", "3", "--for", "3s", "--script", script, "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    report = json.loads(done.stdout)
    assert [fault["what"].split()[0] for fault in report["faults"]] == ["crash", "every", "pause", "pause"]
    assert [expectation["met"] for expectation in report["expectations"]] == [True]
    assert report["linearizable"] is True


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_released_drill_script_gets_full_score(runtime):
    script = copied(SECOND / "drill-script.txt", runtime)
    arguments = ("stale-lock-holder", "--seed", "7", "--level", "3", "--script", script, "--json")
    done = faultline(runtime, "drill", *arguments, within_s=800, XDG_STATE_HOME=str(runtime / "state"))
    assert done.returncode == 0, done.stderr
    drill = json.loads(done.stdout)
    verbs = [action["deed"]["verb"] for action in drill["log"]["deeds"]]
    assert verbs == ["take", "pin", "diagnose", "note", "set", "over"]
    assert drill["score"]["recovered"] is True
    assert drill["score"]["total"] == 100


def test_data_of_newer_version_is_rejected(runtime: Path) -> None:
    data = unpacked("data-wal2.tar.gz", runtime) / "d"
    for node in data.glob("n?"):
        version = later_log(node)
    done = faultline(runtime, "live", "--headless", "-n", "3", "--for", "2s", "--data", str(data))
    assert done.returncode == 4
    assert f"log version {version + 1} (this faultline reads up to {version})" in done.stderr
