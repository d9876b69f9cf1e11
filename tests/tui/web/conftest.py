"""Fixtures for the tests of browser sharing."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from tests.tui.web.browser import Browser


@pytest.fixture
async def browser() -> AsyncIterator[Browser]:
    """Headless Chromium. The test fails if a page has a script error or loads anything from another host."""
    from tests.tui.web.browser import CHROMIUM, open_browser

    if CHROMIUM is None:
        pytest.skip("needs chromium on PATH")
    async with open_browser() as opened:
        yield opened
    assert opened.problems == []
