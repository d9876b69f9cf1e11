"""Line mode (`--lines`) runs and checks a piped script, and prints only plain text."""

from pathlib import Path

import pytest

from tests.e2e.cli_process import faultline

pytestmark = pytest.mark.processes


@pytest.mark.smoke
@pytest.mark.exhaustive
def test_piped_script_is_run_and_checked(runtime: Path) -> None:
    done = faultline(
        runtime, "live", "--lines", "-n", "3", stdin=b"at 0.5 crash n1\nat 2 restart all\nat 3 get colour\n"
    )
    lines = done.stdout.splitlines()
    assert done.returncode == 0, done.stderr
    assert done.stdout.replace("\n", "").isprintable()
    assert done.stdout.isascii()
    assert any(line.startswith("Healthy: n") for line in lines)
    assert any(line.startswith("Fault 1: crash n") for line in lines)
    assert any(line.startswith("Done: get colour: colour does not exist") for line in lines)
    assert "acked: " in done.stdout


@pytest.mark.exhaustive
def test_failed_expectation_exits_with_1(runtime: Path) -> None:
    done = faultline(runtime, "live", "--lines", "-n", "3", stdin=b"at 0 expect no leader for 5s\n")
    assert done.returncode == 1
    assert "Expectation failed" in done.stdout


@pytest.mark.exhaustive
def test_invalid_script_starts_nothing(runtime: Path) -> None:
    done = faultline(runtime, "live", "--lines", stdin=b"at 1 crush leader\n")
    assert done.returncode == 2
    assert done.stdout == ""
