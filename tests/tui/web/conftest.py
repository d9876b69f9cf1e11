"""Fixtures for the tests of browser sharing."""

import subprocess
from collections.abc import AsyncIterator
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
import pytest_asyncio

from tests.programs import require

if TYPE_CHECKING:
    from tests.tui.web.browser import Browser, Chromium


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def chromium() -> AsyncIterator[Chromium]:
    from tests.tui.web.browser import run_chromium

    async with run_chromium() as running:
        yield running


@pytest_asyncio.fixture(loop_scope="module")
async def browser(chromium: Chromium, request: pytest.FixtureRequest) -> AsyncIterator[Browser]:
    """Headless Chromium without any tab or profile, for a test that is marked `in_browser_loop`.

    The test fails if a page has a script error or loads anything from another host.
    """
    from tests.tui.web.browser import Browser, in_browser_loop

    if in_browser_loop.mark not in request.node.iter_markers():
        pytest.fail("mark the test `in_browser_loop`, or it would hang", pytrace=False)
    opened = Browser(chromium)
    yield opened
    for context in chromium.contexts:
        await context.close()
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
