"""The eleven incident folders of dcd1897, and three specs of 71c7d84b, run unchanged on the current code.

The folders are unpacked into a copy of the source tree, at their old place `scenarios/FAMILY/NAME/`, as in a user's
fork.
"""

import json
import os
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from tests.architecture.source import CHECKOUT
from tests.released.samples import FIRST, FOURTH, unpacked

ARCHIVE = FIRST / "incidents.tar.gz"
SLUGS = (
    "2pc-in-doubt",
    "bloom-skips-urls",
    "double-refund",
    "election-storm",
    "idempotency-key-collision",
    "lock-leak-crash",
    "outbox-double-publish",
    "retry-double-charge",
    "saga-no-compensation",
    "split-brain-scheduler",
    "stale-lock-holder",
)
# These specs pass a fixed schedule to processes that otherwise follow events.
SCHEDULED_SLUGS = ("lww-lost-update", "one-quorum-stale", "stale-config-read")
# Its spec starts processes by their old names, its `play.py` imports an old module, and it has no tight timers.
IN_CI = "bloom-skips-urls"

LOAD_INCIDENTS = """
import importlib, json, random, sys
from scenarios import catalog

found = {}
for slug in sys.argv[1:]:
    incident = catalog.load(slug)
    modules = [importlib.import_module(f"scenarios.{proc.module}") for proc in incident.card.proc]
    found[slug] = {
        "files": [incident.play.__file__, incident.oracle.__file__],
        "apps": [proc.app for proc in incident.card.proc],
        "entry_points": [module.main.__name__ for module in modules],
        "workload": len(incident.play.workload(random.Random(1))),
        "cases": len(incident.play.METAMORPHIC),
    }
print(json.dumps(found))
"""

pytestmark = [pytest.mark.processes]


@pytest.fixture(scope="module")
def fork(tmp_path_factory):
    """A copy of the source tree in which the released files take precedence over the current ones."""
    tree = tmp_path_factory.mktemp("fork")
    shutil.copy(CHECKOUT / "faultline_start.py", tree)
    for package in ("cluster", "scenarios", "tui"):
        shutil.copytree(CHECKOUT / package, tree / package, ignore=shutil.ignore_patterns("__pycache__"))
    unpacked("scheduled-specs.tar.gz", tree, FOURTH)
    return unpacked(ARCHIVE.name, tree)


def run_python(fork, *arguments):
    environment = {**os.environ, "PYTHONPATH": str(fork), "XDG_STATE_HOME": str(fork / "state")}
    return subprocess.run(
        [sys.executable, "-P", *arguments], env=environment, capture_output=True, text=True, check=False
    )


@pytest.mark.exhaustive
def test_all_incidents_load(fork):
    done = run_python(fork, "-c", LOAD_INCIDENTS, *SLUGS)
    assert done.returncode == 0, done.stderr
    loaded = json.loads(done.stdout)
    with tarfile.open(ARCHIVE) as archive:
        released = {fork / name for name in archive.getnames() if name.endswith(("play.py", "oracle.py"))}
    assert {Path(file) for incident in loaded.values() for file in incident["files"]} == released
    for slug, incident in loaded.items():
        assert all(app.startswith("kit.") for app in incident["apps"]), slug
        assert set(incident["entry_points"]) == {"main"}, slug
        assert incident["workload"] > 0, slug
        assert incident["cases"] > 0, slug


def test_released_oracle_checks_released_run(fork, tmp_path):
    run_dir = unpacked("runs.tar.gz", tmp_path) / "run-broken"
    done = run_python(fork, "-m", "tui", "verify", str(run_dir), "--json")
    assert done.returncode == 1, done.stderr
    assert json.loads(done.stdout)["violations"]["count"] == 10


@pytest.mark.exhaustive
@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "slug",
    [pytest.param(slug, marks=[] if slug == IN_CI else [pytest.mark.slow]) for slug in (*SLUGS, *SCHEDULED_SLUGS)],
)
def test_broken_variant_fails_and_canonical_variant_passes(slug, fork):
    done = run_python(fork, "-m", "tui", "pair", slug, "--seed", "7", "--json")
    assert done.stdout, done.stderr
    report = json.loads(done.stdout)
    assert (report["broken"]["verdict"], report["canonical"]["verdict"]) == ("FAIL", "PASS"), report
    assert done.returncode == 0
