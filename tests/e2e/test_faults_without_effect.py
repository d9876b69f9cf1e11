"""A live lab reports the same faults without effect as the simulator."""

from __future__ import annotations

import json

import pytest

from tests.e2e.cli_process import faultline
from tests.tui.cli.test_warnings import CASES, faults_without_effect

pytestmark = pytest.mark.processes


@pytest.mark.parametrize(("script", "expected"), CASES, ids=["no effect", "effect", "effect after a restart"])
def test_faults_without_effect_are_warnings(runtime, script, expected):
    arguments = ("live", "--headless", "-n", "3", "--for", "6s", "--json", "--script", "-")
    if expected:  # an election would write to the hung disk, so use long election timeouts and do not crash the leader
        arguments += ("--profile", "wan", "--seed", "3")
    done = faultline(runtime, *arguments, stdin=script.encode())
    assert done.returncode == 0, done.stderr
    assert faults_without_effect(json.loads(done.stdout)) == sorted(expected)


def test_warning_about_operation_types_agrees_with_the_history(runtime, tmp_path):
    """Writes succeed only in the moment between the final heal and the shutdown, if at all."""
    file = str(tmp_path / "run.flt")
    arguments = ("live", "--headless", "-n", "3", "--for", "2s", "--record", file, "--script", "-")
    report = faultline(runtime, *arguments, stdin=b"at 0 disk all hang for 1min").stdout
    history = map(json.loads, faultline(runtime, "export", file, "--to", "history").stdout.splitlines())
    has_write = any((line["f"], line["type"]) == ("write", "ok") for line in history)
    assert ("no write operation succeeded" in report) is not has_write
