"""Fixtures for the tests of team drills."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.tui.web.drill.stepped import SteppedDrill, serve_stepped_drill


@pytest.fixture
async def drill(tmp_path: Path) -> AsyncIterator[SteppedDrill]:
    """A served team drill that has not started yet."""
    async with serve_stepped_drill(tmp_path) as served:
        yield served
