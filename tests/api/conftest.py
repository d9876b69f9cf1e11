"""Fixtures for the tests of the Python API."""

import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from faultline._connection import close_idle_engines
from tests.api.projects import Project


@contextmanager
def _private_runtime() -> Iterator[Path]:
    """Give new labs their own parent directory. Every descendant process inherits the variable."""
    close_idle_engines()
    path = Path(tempfile.mkdtemp(prefix="fl-", dir="/tmp"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_RUNTIME_DIR", str(path))
        yield path
        close_idle_engines()
    shutil.rmtree(path)


@pytest.fixture(scope="module", autouse=True)
def _shared_runtime() -> Iterator[None]:
    """Let the tests that do not request `runtime` reuse an idle engine, whose start takes longer than most calls."""
    with _private_runtime():
        yield


@pytest.fixture
def runtime() -> Iterator[Path]:
    """Start the test without an engine, and in a directory that identifies its processes."""
    with _private_runtime() as path:
        yield path


@pytest.fixture
def project(tmp_path: Path, runtime: Path) -> Project:
    """Create a project. It copies the environment, which `runtime` must have set by then."""
    return Project(tmp_path / "project")
