"""The lab by ear: a script from a pipe is told in sentences and judged, and no byte is anything but text."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.e2e.fronts import faultline

pytestmark = pytest.mark.processes


def test_a_piped_script_is_told_and_judged(runtime: Path) -> None:
    done = faultline(
        runtime, "live", "--lines", "-n", "3", stdin=b"at 0.5 crash leader\nat 2 restart all\nat 3 get colour\n"
    )
    told = done.stdout.splitlines()
    assert done.returncode == 0, done.stderr
    assert done.stdout.replace("\n", "").isprintable()
    assert done.stdout.isascii()
    assert any(line.startswith("Healthy: n") for line in told)
    assert any(line.startswith("Fault 1: crash n") for line in told)
    assert any(line.startswith("Done: get colour: colour does not exist") for line in told)
    assert "acked: " in done.stdout


def test_a_missed_expectation_has_the_exit_code_of_a_headless_run(runtime: Path) -> None:
    done = faultline(runtime, "live", "--lines", "-n", "3", stdin=b"at 0 expect no leader within 200ms\n")
    assert done.returncode == 1
    assert "Expectation failed" in done.stdout


def test_a_script_that_cannot_be_read_starts_nothing(runtime: Path) -> None:
    done = faultline(runtime, "live", "--lines", stdin=b"at 1 crush leader\n")
    assert done.returncode == 2
    assert done.stdout == ""
