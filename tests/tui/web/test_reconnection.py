"""The page in Chromium when its connection is lost silently, or the host is gone.

The tests advance the page's clock themselves, so a slow machine can neither cause a timeout nor delay one.
"""

from pathlib import Path

import pytest
from playwright.async_api import Page, expect

from tests.tui.web.browser import TIMEOUT_MS, Browser, in_browser_loop, wait_for_state
from tests.tui.web.client import PATIENT
from tests.tui.web.drill.stepped import ANN, serve_stepped_drill
from tests.tui.web.relay import run_relay
from tests.tui.web.sample_screen import SampleScreen
from tui.web.drill.site import TABS_MAX
from tui.web.limits import Limits
from tui.web.server import serve
from tui.web.settings import ShareSettings

pytestmark = [pytest.mark.exhaustive, pytest.mark.processes, in_browser_loop]

# The page gets its timeout from the real interval of the pings. The server never drops an old connection by itself.
REAL_PINGS = PATIENT._replace(ping_interval_s=Limits().ping_interval_s, missed_pings=10_000)
STALE_WITHIN_MS = 5_000
OBSERVE_SOCKETS = """
    window.messages = 0;
    window.sockets = [];
    window.WebSocket = class extends WebSocket {
        constructor(url) {
            super(url);
            sockets.push(this);
            this.addEventListener("message", () => {
                messages += 1;
                dispatchEvent(new Event("socket-message"));
            });
        }
    };
"""


async def open_with_stopped_clock(browser: Browser, url: str) -> Page:
    page = await browser.open(url.partition("#")[0] + "icon.svg")
    await page.add_init_script(OBSERVE_SOCKETS)
    await page.clock.install(time=0)
    await page.clock.pause_at(86_400)  # any time that the running clock has not reached yet
    await page.goto(url)
    await wait_for_state(page, "connected")
    return page


async def wait_for_message(page: Page) -> None:
    await page.evaluate("new Promise((resolve) => addEventListener('socket-message', resolve))")


async def read_state(page: Page) -> str | None:
    return await page.locator("body").get_attribute("data-state")


async def wait_for_painted_text(page: Page, text: str) -> None:
    """Paint after each message until the screen contains `text`."""
    while True:
        await page.clock.run_for(20)
        if text in await page.locator("#rows").text_content():
            return
        await wait_for_message(page)


async def lose_connection(page: Page) -> None:
    """Let 5 s pass after the relay was cut. A message that was still under way restarts them."""
    while True:
        before = await page.evaluate("messages")
        await page.clock.run_for(STALE_WITHIN_MS)
        if await page.evaluate("messages") == before or await read_state(page) != "connected":
            return


async def test_silent_loss_is_marked_and_reconnection_keeps_the_text(browser: Browser, tmp_path: Path) -> None:
    async with serve_stepped_drill(tmp_path, REAL_PINGS) as drill, run_relay(drill.url(ANN)) as relay:
        await drill.run_to_page()
        page = await open_with_stopped_clock(browser, relay.url)
        await page.keyboard.type("uWe")
        await wait_for_painted_text(page, "Status update: We")
        text = "We"
        for number in range(TABS_MAX):
            relay.cut()
            await page.keyboard.type(f" lost{number}x")
            await page.keyboard.press("Backspace")
            await lose_connection(page)
            assert await read_state(page) == "reconnecting"
            await expect(page.get_by_role("alert")).to_contain_text("This screen is stale", timeout=TIMEOUT_MS)
            await expect(page.locator("#screen")).to_have_css("opacity", "0.4", timeout=TIMEOUT_MS)
            await page.keyboard.type(f" offline{number}")
            relay.restore()
            await wait_for_state(page, "connected")
            text += f" lost{number} offline{number}"
            await wait_for_painted_text(page, f"Status update: {text} ")
            assert drill.shared.count_connections(ANN) == 1

        # A lost enter key is not repeated, and the keys after it do not become text.
        relay.cut()
        await page.keyboard.type(".\nm")
        await lose_connection(page)
        relay.restore()
        await wait_for_painted_text(page, f"Status update: {text}. ")
        await page.keyboard.type("!\n")
        await drill.wait_until(lambda: drill.shared.view.last_update)
        assert drill.shared.view.last_update == f"{text}.!"

        # The key that opens a prompt is repeated with its text, but a lost command is not.
        await wait_for_painted_text(page, "Ann update")
        relay.cut()
        await page.keyboard.type("uSecond")
        await lose_connection(page)
        relay.restore()
        await wait_for_painted_text(page, "Status update: Second ")
        await page.keyboard.type("\n")
        await wait_for_painted_text(page, "Ann update: Second")
        relay.cut()
        await page.keyboard.type("a")
        await lose_connection(page)
        relay.restore()
        await wait_for_state(page, "connected")
        await page.keyboard.type("s")
        await wait_for_painted_text(page, "SEVERITY")
        assert drill.shared.view.acknowledged_s is None


async def test_unchanging_screen_is_not_marked_as_stale(browser: Browser) -> None:
    screen = SampleScreen()
    async with serve(ShareSettings(), REAL_PINGS) as links:
        page = await open_with_stopped_clock(browser, links.add("viewers", screen.connect).url)
        for _ in range(3):
            await wait_for_message(page)
            await page.clock.run_for(3_000)
        assert (await read_state(page), await page.evaluate("sockets.length"), screen.renders) == ("connected", 1, 1)


async def test_page_stops_reconnecting_when_the_host_is_gone(browser: Browser) -> None:
    async with (
        serve(ShareSettings(), REAL_PINGS) as links,
        run_relay(links.add("viewers", SampleScreen().connect).url) as relay,
    ):
        page = await open_with_stopped_clock(browser, relay.url)
        relay.cut()
        await lose_connection(page)
        await page.clock.run_for("02:30")
        assert await read_state(page) == "unreachable"
        attempts = await page.evaluate("sockets.length")
        await page.clock.run_for("10:00")
        assert await page.evaluate("sockets.length") == attempts
        relay.restore()
        await page.get_by_role("button", name="Try again").click()
        await wait_for_state(page, "connected")


async def test_page_reports_the_end_of_the_session_and_does_not_reconnect(browser: Browser) -> None:
    async with serve(ShareSettings(), REAL_PINGS) as links:
        page = await open_with_stopped_clock(browser, links.add("viewers", SampleScreen().connect).url)
    await wait_for_state(page, "ended")
    await page.clock.run_for("10:00")
    assert await page.evaluate("sockets.length") == 1
    await expect(page.get_by_role("alert")).to_contain_text("The host has ended the session", timeout=TIMEOUT_MS)
    await expect(page.locator("#screen")).to_have_css("opacity", "0.4", timeout=TIMEOUT_MS)
