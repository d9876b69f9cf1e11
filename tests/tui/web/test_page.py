"""The page in headless Chromium, directly and behind nginx."""

import asyncio
import io
import re
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from PIL import Image
from playwright.async_api import Page as BrowserPage
from rich.style import Style

from tests.architecture.source import CHECKOUT
from tests.programs import needs, require
from tests.tui.web.browser import Browser, in_browser_loop, screen_lines, wait_for_state, wait_for_text
from tests.tui.web.client import PATIENT
from tests.tui.web.sample_screen import SampleScreen
from tui.web.messages import CloseCode, Page
from tui.web.server import serve
from tui.web.settings import ShareSettings, parse_public_url

pytestmark = [pytest.mark.exhaustive, pytest.mark.processes, in_browser_loop]

MARKUP = "<img src=x onerror=alert(1)>"


async def wait_until_fitted(page: BrowserPage) -> None:
    """Wait until the screen is inside the window, and nearly fills its width or height."""
    await page.evaluate(
        """async () => {
            for (;;) {
                const screen = document.getElementById("graphics").getBoundingClientRect();
                const area = document.getElementById("viewport").getBoundingClientRect();
                const filled = Math.max(screen.right / area.width, screen.bottom / area.height);
                if (screen.left >= 0 && screen.top >= 0 && filled > 0.9 && filled < 1.001) return;
                await new Promise(requestAnimationFrame);
            }
        }"""
    )


async def test_characters_line_up_at_any_window_size(browser: Browser) -> None:
    screen = SampleScreen(columns=30)
    samples = ["a" * 20, "─" * 20, "▁▃█░" * 5, "⣿⠁" * 10, "日本" * 5, "🙂" * 10, "e\u0301" * 20, "★φאב" * 5]
    screen.lines = [[(sample, None), ("|", Style(bold=True))] for sample in samples]
    async with serve(ShareSettings(), PATIENT) as links:
        page = await browser.open(links.add("viewers", screen.connect).url, pixel_ratio=1.5)
        await wait_for_text(page, "★")
        assert await screen_lines(page) == [f"{sample}|" for sample in samples]
        for width, height in ((1280, 760), (150, 600), (900, 200)):
            await page.set_viewport_size({"width": width, "height": height})
            await wait_until_fitted(page)
            columns = await page.evaluate(
                """() => {
                    const screen = document.getElementById("graphics").getBoundingClientRect();
                    const column = (x) => ((x - screen.left) / screen.width) * 30;
                    const text = document.createRange();
                    text.selectNodeContents(document.querySelector("#rows span"));
                    const marks = [...document.querySelectorAll("#rows .bold")];
                    const starts = marks.map((mark) => mark.getBoundingClientRect().left);
                    return [text.getBoundingClientRect().right, ...starts].map(column);
                }"""
            )
            assert columns == pytest.approx([20] * (len(samples) + 1), abs=0.1)

        # Full blocks in adjacent cells leave no gaps.
        screen.lines = [[("█" * 30, Style(color="#ff0000"))]] * 8
        screen.channel.invalidate()
        await wait_for_text(page, "█" * 240)
        with Image.open(io.BytesIO(await page.locator("#graphics").screenshot())) as image:
            inner = image.convert("RGB").crop((3, 3, image.width - 3, image.height - 3))
            assert [colour for _, colour in inner.getcolors()] == [(255, 0, 0)]


async def test_page_shows_text_and_reports_each_connection_state(browser: Browser) -> None:
    screen = SampleScreen(MARKUP, page=Page(title=MARKUP, banner=MARKUP, downloads=(MARKUP,)))
    async with serve(ShareSettings(), PATIENT) as links:
        link = links.add("viewers", screen.connect)
        page = await browser.open(link.url)
        await wait_for_text(page, MARKUP)
        assert (await page.title(), await page.locator("img").count()) == (MARKUP, 0)

        # A read-only page sends no input, so the first event is the disconnection that the test causes.
        await page.keyboard.type("q")
        await page.mouse.click(600, 350)
        link.viewers[0].close(CloseCode.INTERNAL_ERROR)
        assert await screen.inputs.get() == ("disconnect",)
        screen.set_line(0, "changed while disconnected")
        await wait_for_text(page, "changed while disconnected")

        link.renew()
        await wait_for_state(page, "revoked")
        await page.goto(f"{links.base_url}#wrong")
        await wait_for_state(page, "invalid")
        await page.goto(link.url)
        await wait_for_state(page, "connected")
    await wait_for_state(page, "ended")


async def test_interactive_page_sends_input_and_downloads(browser: Browser) -> None:
    lines = [f"line {y}" for y in range(24)]
    screen = SampleScreen(*lines, columns=80, page=Page(accepts_input=True, downloads=("a.md",)))
    async with serve(ShareSettings(), PATIENT) as links:
        link = links.add("responder", screen.connect, downloads={"a.md": lambda: b"report"})
        page = await browser.open(link.url, width=900, height=300)
        assert await screen.inputs.get() == ("resize", 120, 20)
        await wait_for_text(page, "line 23")
        for pressed, key, character in (
            ("/", "slash", "/"),
            ("Space", "space", " "),
            ("Shift+Tab", "shift+tab", ""),
            ("Escape", "escape", ""),
            ("Control+u", "ctrl+u", ""),
        ):
            await page.keyboard.press(pressed)
            assert await screen.next_input() == ("key", key, character)
        await page.keyboard.insert_text("日")
        assert await screen.next_input() == ("key", "日", "日")
        await page.evaluate(
            """() => {
                const clipboardData = new DataTransfer();
                clipboardData.setData("text/plain", "\\x1b" + "🙂".repeat(5000));
                document.dispatchEvent(new ClipboardEvent("paste", { clipboardData }));
            }"""
        )
        assert await screen.next_input() == ("paste", " " + "🙂" * 1_999)
        await page.keyboard.insert_text("red\theal")  # as from the clipboard of an on-screen keyboard
        assert await screen.next_input() == ("paste", "red\theal")
        await page.get_by_text("line 12").click(position={"x": 2, "y": 5})
        assert await screen.next_input() == ("click", 0, 12, 1)
        await page.mouse.wheel(0, 110)
        assert await screen.next_input() == ("wheel", 0, 12, -3)
        async with page.expect_download() as downloading:
            await page.get_by_role("button", name="a.md").click()
        download = await downloading.value
        assert download.suggested_filename == "a.md"
        assert await asyncio.to_thread(Path(await download.path()).read_bytes) == b"report"
        await page.keyboard.press("Enter")  # the focus has returned from the button
        assert await screen.next_input() == ("key", "enter", "")


@asynccontextmanager
async def run_nginx(folder: Path, server: str) -> AsyncIterator[None]:
    """Run nginx with one `server` block, as a single process with all its files in `folder`."""
    temporary = "".join(f"{kind}_temp_path {folder};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (folder / "nginx.conf").write_text(
        f"daemon off; master_process off; pid {folder}/nginx.pid; error_log stderr notice; events {{}} "
        f"http {{ access_log {folder}/access.log; {temporary} {server} }}"
    )
    process = await asyncio.create_subprocess_exec(
        require("nginx"), "-p", folder, "-e", "stderr", "-c", folder / "nginx.conf", stderr=asyncio.subprocess.PIPE
    )
    try:
        await process.stderr.readuntil(b"nginx/")  # it logs its version once it is listening
        yield
    finally:
        if process.returncode is None:
            process.terminate()
        await process.communicate()


@needs("nginx")
@pytest.mark.parametrize("upstream_path", ["", "/"], ids=["prefix kept", "prefix removed"])
async def test_documented_nginx_configuration_works_and_logs_no_token(
    upstream_path: str, browser: Browser, certificate: tuple[Path, Path], tmp_path: Path
) -> None:
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        port = first.getsockname()[1]
        proxy_address = f"127.0.0.1:{second.getsockname()[1]}"
    server = re.findall(r"```nginx\n(.*?)```", (CHECKOUT / "docs/guides/demos.md").read_text(), re.DOTALL)[0]
    for documented, local in {
        "listen 443": f"listen {proxy_address}",
        "127.0.0.1:8700": f"127.0.0.1:{port}{upstream_path}",
        "/etc/ssl/lab.pem": str(certificate[0]),
        "/etc/ssl/lab.key": str(certificate[1]),
    }.items():
        assert documented in server
        server = server.replace(documented, local)
    settings = ShareSettings(port=port, public_url=parse_public_url(f"https://{proxy_address}/faultline"))
    async with serve(settings, PATIENT) as links, run_nginx(tmp_path, server):
        screen = SampleScreen(page=Page(downloads=("a.md",)))
        link = links.add("viewers", screen.connect, downloads={"a.md": lambda: b"report"})
        token = link.token
        page = await browser.open(link.url.replace("/#", "#"))  # without the trailing slash
        await wait_for_text(page, "first screen")
        async with page.expect_download():
            await page.get_by_role("button").click()
        link.revoke()
        await wait_for_state(page, "revoked")
    log = (tmp_path / "access.log").read_text()
    assert "/faultline/download/a.md" in log
    assert token not in log
