"""Fixtures for the tests of browser sharing."""

from __future__ import annotations

import subprocess
from collections.abc import AsyncIterator
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from tests.programs import require

if TYPE_CHECKING:
    from tests.tui.web.browser import Browser


@pytest.fixture
async def browser() -> AsyncIterator[Browser]:
    """Headless Chromium. The test fails if a page has a script error or loads anything from another host."""
    from tests.tui.web.browser import open_browser

    async with open_browser() as opened:
        yield opened
    assert opened.problems == []


@pytest.fixture(scope="session")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, Path]:
    """The paths of a self-signed certificate for loopback, and of its private key."""
    require("openssl")
    folder = tmp_path_factory.mktemp("tls")
    command = (
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=localhost "
        "-addext subjectAltName=DNS:localhost,IP:127.0.0.1 -out cert.pem -keyout key.pem"
    )
    subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
    return folder / "cert.pem", folder / "key.pem"
