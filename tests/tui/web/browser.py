"""Headless Chromium for tests of the shared page. The fixtures in `conftest.py` start one for each module."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from urllib.parse import urlsplit

import pytest
from playwright.async_api import Browser as Chromium
from playwright.async_api import ConsoleMessage, Page, async_playwright, expect

from tests.programs import require

TIMEOUT_MS = 90_000  # only for hangs
PHONE = {"width": 390, "height": 664, "pixel_ratio": 3, "is_mobile": True, "has_touch": True}
FLAGS = (
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-domain-reliability",
    "--disable-gpu",
    "--disable-sync",
    "--no-pings",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
)

# Playwright works only in the event loop that started it, so a test with the `browser` fixture needs this mark.
in_browser_loop = pytest.mark.asyncio(loop_scope="module")


class Browser:
    """Opens links in separate tabs.

    Attributes:
        problems: Script errors, violations of the content security policy, and requests to other hosts.
    """

    def __init__(self, chromium: Chromium) -> None:
        self._chromium = chromium
        self.problems: list[str] = []

    async def open(self, url: str, *, width: int = 1280, height: int = 760, pixel_ratio: float = 1, **options) -> Page:
        """Open `url` in a new profile, which accepts self-signed certificates. `options` are Playwright's."""
        context = await self._chromium.new_context(
            viewport={"width": width, "height": height},
            device_scale_factor=pixel_ratio,
            ignore_https_errors=True,
            **options,
        )
        context.set_default_timeout(TIMEOUT_MS)
        page = await context.new_page()
        page.on("pageerror", lambda error: self.problems.append(str(error)))
        page.on("console", self._check_console)
        page.on("request", lambda request: self._check_request(request.url, url))
        await page.goto(url)
        return page

    def _check_console(self, message: ConsoleMessage) -> None:
        if "Content Security Policy" in message.text or "Trusted" in message.text:
            self.problems.append(message.text)

    def _check_request(self, requested: str, opened: str) -> None:
        if urlsplit(requested.removeprefix("blob:")).netloc != urlsplit(opened).netloc:
            self.problems.append(f"request to another host: {requested}")


@asynccontextmanager
async def run_chromium() -> AsyncIterator[Chromium]:
    """Run the system's Chromium, which can reach only loopback, for the duration of the block."""
    program = require("chromium")
    async with async_playwright() as playwright:
        chromium = await playwright.chromium.launch(executable_path=program, args=FLAGS, timeout=TIMEOUT_MS)
        try:
            yield chromium
        finally:
            await chromium.close()


@asynccontextmanager
async def open_browser() -> AsyncIterator[Browser]:
    """Run a Chromium for one test alone."""
    async with run_chromium() as chromium:
        yield Browser(chromium)


async def screen_lines(page: Page) -> list[str]:
    """Return the text of the displayed screen."""
    return await page.locator("#rows > div").all_text_contents()


async def cell_position(page: Page, column: int, row: int) -> tuple[float, float]:
    """Return the window coordinates of the left edge of a cell."""
    lines = await screen_lines(page)
    box = await page.locator("#graphics").bounding_box()
    columns = max(map(len, lines))
    return box["x"] + (column + 0.1) * box["width"] / columns, box["y"] + (row + 0.5) * box["height"] / len(lines)


async def wait_for_text(page: Page, text: str, timeout_ms: int = TIMEOUT_MS) -> None:
    """Wait until the screen contains `text`."""
    await expect(page.locator("#rows")).to_contain_text(text, timeout=timeout_ms)


async def wait_for_state(page: Page, state: str) -> None:
    """Wait for a state of the connection, such as "connected", "reconnecting", "unreachable", "revoked" or "ended"."""
    await expect(page.locator("body")).to_have_attribute("data-state", state, timeout=TIMEOUT_MS)
