"""Markers decide which tests each command line runs."""

import os
import re
import subprocess
import sys

import pytest

from tests.marks import exhaustive_except, slow_except
from tests.scenarios.faultline_runs import ROOT

SAMPLE_TESTS = """
import pytest

def test_plain(): pass

@pytest.mark.exhaustive
def test_expensive(): pass

@pytest.mark.processes
def test_live(): pass

@pytest.mark.processes
@pytest.mark.smoke
def test_smoke(): pass

@pytest.mark.exhaustive
@pytest.mark.preflight
def test_linter(): pass

@pytest.mark.slow
def test_slow_a(): pass

@pytest.mark.slow
def test_slow_b(): pass
"""
IN_CI = "plain expensive live smoke linter"


def run_pytest(folder, *arguments, **variables):
    command = [sys.executable, "-m", "pytest", "-p", "tests.conftest", "-v", *arguments]
    variables |= {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.run(command, cwd=folder, env=os.environ | variables, capture_output=True, text=True, check=False)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("", "plain smoke"),
        ("-m preflight", "linter"),
        ("--exhaustive", IN_CI),
        ("test_sample.py", IN_CI),
        ("test_sample.py::test_slow_b", "slow_b"),
        ("--third 1", f"{IN_CI} slow_b"),
        ("--all", f"{IN_CI} slow_a slow_b"),
    ],
)
def test_command_line_selects_by_markers(tmp_path, arguments, expected):
    (tmp_path / "test_sample.py").write_text(SAMPLE_TESTS)
    done = run_pytest(tmp_path, *arguments.split())
    assert re.findall(r"::test_(\S+) PASSED", done.stdout) == expected.split(), done.stdout + done.stderr


@pytest.mark.exhaustive
def test_real_time_fixture_needs_the_marker(tmp_path):
    sample = "import pytest\n@pytest.fixture\ndef browser(): pass\ndef test_page(browser): pass\n"
    (tmp_path / "test_sample.py").write_text(sample)
    done = run_pytest(tmp_path)
    assert done.returncode == 1
    assert "the fixture browser depends on real time" in done.stdout


@pytest.mark.parametrize(
    ("mark_cases", "expected"),
    [(exhaustive_except, [[], ["exhaustive"]]), (slow_except, [["exhaustive"], ["slow"]])],
)
def test_shortcuts_move_only_the_other_cases_to_a_later_run(mark_cases, expected):
    cases = mark_cases("ab", ["a"])
    assert [case.values for case in cases] == [("a",), ("b",)]
    assert [[mark.name for mark in case.marks] for case in cases] == expected
