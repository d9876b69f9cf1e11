"""Fixtures that start Python children with macOS behaviour imposed."""

import os
import sys
import tempfile
from pathlib import Path

import pytest

from tests.macos.interpreter import build_interpreter, macos_environment


@pytest.fixture(scope="session")
def macos_python(tmp_path_factory):
    if sys.platform != "linux":
        pytest.skip("the emulation needs Linux")
    return build_interpreter(tmp_path_factory.mktemp("macos"))


@pytest.fixture
def scratch():
    """A directory with a short path, for Unix sockets."""
    with tempfile.TemporaryDirectory(prefix="fl-", dir="/tmp") as name:
        yield Path(name)


@pytest.fixture
def emulated(macos_python, scratch, monkeypatch):
    """Impose macOS behaviour on everything that the test starts with `sys.executable`."""
    environment = macos_environment(scratch)
    for name in os.environ.keys() - environment.keys():
        monkeypatch.delenv(name)
    for name in ("PYTHONPATH", "TMPDIR"):
        monkeypatch.setenv(name, environment[name])
    monkeypatch.setattr(sys, "executable", str(macos_python))
    monkeypatch.setattr(tempfile, "tempdir", tempfile.tempdir)  # do not let this process cache the temporary TMPDIR
