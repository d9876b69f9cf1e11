"""Fixtures for the tests of the Python API."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from faultline._connection import close_idle_engines
from tests.api.projects import Project


@pytest.fixture(autouse=True)
def runtime(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Give the test's labs their own parent directory. Every descendant process inherits the variable."""
    path = Path(tempfile.mkdtemp(prefix="fl-", dir="/tmp"))
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(path))
    yield path
    close_idle_engines()
    shutil.rmtree(path)


@pytest.fixture
def project(tmp_path: Path) -> Project:
    return Project(tmp_path / "project")
