"""A headless run with `--keep` is checked as usual and leaves its lab running for the next client."""

import json
from pathlib import Path

import pytest

from tests.e2e.cli_process import faultline

pytestmark = [pytest.mark.processes]


@pytest.mark.exhaustive
def test_kept_lab_outlives_headless_run_and_is_stopped_by_name(runtime: Path) -> None:
    done = faultline(runtime, "live", "--headless", "-n", "3", "--for", "1s", "--json", "--keep")
    assert done.returncode == 0, done.stderr
    lab = json.loads(done.stdout)["kept"]
    assert f"faultline attach {lab}" in done.stderr
    ended = faultline(runtime, "attach", "--end", lab)
    assert (ended.returncode, ended.stderr) == (0, f"faultline: lab {lab} stopped\n")
    assert faultline(runtime, "attach", "--end", lab).returncode == 2


@pytest.mark.exhaustive
def test_script_can_keep_the_lab(runtime: Path) -> None:
    script = runtime / "keep.txt"
    script.write_text("at 0.2 keep\n")
    done = faultline(runtime, "live", "--headless", "-n", "3", "--for", "1s", "--json", "--script", str(script))
    assert done.returncode == 0, done.stderr
    ended = faultline(runtime, "attach", "--end", json.loads(done.stdout)["kept"])
    assert ended.returncode == 0, ended.stderr
