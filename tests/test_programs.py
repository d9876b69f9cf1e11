"""A missing program skips a test on a user's machine, and fails it in CI."""

import os
import subprocess
import sys

import pytest

from tests.architecture.source import CHECKOUT
from tests.programs import PROGRAMS, REQUIRE_VARIABLE

TESTS = """
import pytest
from tests.programs import needs, require

@pytest.fixture(scope="module")
def server():
    raise AssertionError("set up without its program")

@needs("zsh", "tmux")
def test_mark(server): pass

def test_call(): require("tmux")

@needs("zsh")
def test_installed(): assert require("zsh").endswith("/zsh")
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize(("required", "summary"), [("", "1 passed, 2 skipped"), ("1", "1 failed, 1 passed, 1 error")])
def test_missing_program_is_reported_with_what_to_install(tmp_path, required, summary):
    (tmp_path / "zsh").touch(0o700)
    (tmp_path / "test_it.py").write_text(TESTS)
    (tmp_path / "conftest.py").write_text("from tests.conftest import pytest_runtest_setup")
    settings = {"PATH": str(tmp_path), "PYTHONPATH": str(CHECKOUT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-ra", "-o", "markers=needs"],
        cwd=tmp_path,
        env=os.environ | settings | {REQUIRE_VARIABLE: required},
        capture_output=True,
        text=True,
        check=False,
    )
    assert summary in done.stdout, done.stdout + done.stderr
    assert "needs tmux (Debian: apt-get install tmux; macOS: brew install tmux)" in done.stdout


@pytest.mark.parametrize(
    ("name", "output", "is_found"),
    [
        ("go", "go version go1.9 linux/amd64", False),
        ("go", "go version go1.27.0 linux/amd64", True),
        ("node", "v18.20.4", False),
        ("node", "v26.0.0", True),
        ("rustc", "rustc 1.99.0", False),
        ("rustc", "rustc 1.100.0", True),
        ("javac", "javac 17.0.2", False),
        ("javac", "javac 25", True),
        ("javac", "", False),
    ],
)
def test_older_toolchain_counts_as_missing(tmp_path, monkeypatch, name, output, is_found):
    (tmp_path / name).touch(0o700)
    (tmp_path / name).write_text(f"#!/bin/sh\necho {output}\n")
    monkeypatch.setenv("PATH", str(tmp_path))
    assert bool(PROGRAMS[name].find(name)) == is_found
