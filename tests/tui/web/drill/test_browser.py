"""A team drill, completed in Chromium by an instructor and two responders.

Set FAULTLINE_SCREENSHOTS to a directory to keep a screenshot of each step.
"""

from __future__ import annotations

import asyncio
import json
import os
import re
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest
from playwright.async_api import Page, expect

from scenarios.drill.report.history import load_all
from tests.tui.web.browser import TIMEOUT_MS, Browser, screen_lines, wait_for_state, wait_for_text
from tests.tui.web.drill.host_process import run_host
from tests.tui.web.drill.stepped import CORRECT_LETTER, FIRST_AFFECTED, LEVEL, SEED, SPEC, SteppedDrill

HINT = "<b>compare</b> the tokens"


async def press(page: Page, *keys: str) -> None:
    for key in keys:
        await page.keyboard.press(key)


async def type_line(page: Page, key: str, text: str) -> None:
    await page.keyboard.type(key + text)
    await page.keyboard.press("Enter")


async def save_screenshots(step: str, pages: dict[str, Page]) -> None:
    if directory := os.environ.get("FAULTLINE_SCREENSHOTS"):
        for name, page in pages.items():
            await page.screenshot(path=Path(directory, f"{step}-{name}.png"))


async def complete_drill(
    browser: Browser, links: dict[str, str], complete_batches: Callable[[int], Awaitable[None]]
) -> tuple[Page, str]:
    """Respond to the incident in four tabs. Return the commander's tab and the downloaded post-mortem."""
    ann = await browser.open(links["Ann"], width=1440, height=900)
    bob = await browser.open(links["Bob"])
    instructor = await browser.open(links["Instructor"])
    observer = await browser.open(links["Observers"], width=800, height=600)
    pages = {"commander": ann, "responder": bob, "instructor": instructor, "observer": observer}
    for page in pages.values():
        await wait_for_text(page, "1 observer")
    await save_screenshots("1-waiting", pages)

    await press(instructor, "S")
    await wait_for_text(instructor, SPEC.drill.right)
    await complete_batches(FIRST_AFFECTED)
    await wait_for_text(bob, "PAGED")
    await press(bob, "a")
    await wait_for_text(ann, "Bob ack")
    await press(ann, "s", "1", "Enter")
    await type_line(ann, "u", "Investigating duplicate charges")
    await wait_for_text(bob, "Ann update")
    await type_line(instructor, "h", HINT)
    await wait_for_text(ann, HINT)

    await type_line(bob, "/", "lock lost")
    await wait_for_text(bob, "e pin ")
    await press(bob, "e", "d")
    await wait_for_text(bob, "ROOT CAUSE")
    await bob.reload()
    await wait_for_text(bob, "ROOT CAUSE")
    await wait_for_text(bob, "matching lock lost")
    assert "matching lock lost" not in "".join(await screen_lines(ann))
    await save_screenshots("2-investigating", pages)
    await press(instructor, "2")
    await wait_for_text(instructor, "matching lock lost")
    await save_screenshots("3-watching", {"instructor": instructor})

    await press(bob, CORRECT_LETTER, "Enter")
    await type_line(bob, "", "w1")
    await type_line(bob, ":", "mitigate fencing on")
    await expect(ann.locator("#downloads button")).to_have_count(0)
    await wait_for_text(ann, "Bob mitigate")
    await complete_batches(2)
    await wait_for_text(ann, "D to resolve")
    await press(ann, "D", "Enter")
    await type_line(ann, "", "w1 kept charging after its lock expired")
    await expect(bob.locator("#rows")).to_contain_text(re.compile("Ann resolve|DEBRIEF"), timeout=TIMEOUT_MS)
    await complete_batches(1)
    for page in pages.values():
        await wait_for_text(page, "Service recovered, root cause identified")
    await save_screenshots("4-debrief", pages)

    async with bob.expect_download() as started:
        await bob.get_by_role("button", name="post-mortem.md").click()
    post_mortem = await asyncio.to_thread((await (await started.value).path()).read_text)
    assert all(text in post_mortem for text in ("Ann", "Bob", "fencing=on", "w1 kept charging"))
    return ann, post_mortem


@pytest.mark.exhaustive
async def test_team_completes_drill_and_downloads_post_mortem(
    browser: Browser, drill: SteppedDrill, tmp_path: Path
) -> None:
    links = {link.label.capitalize(): link.url for link in drill.site.links.values()}
    _, post_mortem = await complete_drill(browser, links, drill.complete_batches)
    assert str(tmp_path) not in post_mortem


@pytest.mark.processes
@pytest.mark.slow
@pytest.mark.timeout(600)
async def test_team_completes_drill_on_real_processes(browser: Browser, tmp_path: Path) -> None:
    async def let_batches_run(count: int) -> None:
        """Do nothing: real batches end by themselves."""

    options = ("--seed", str(SEED), "--level", str(LEVEL), "--responders", "Ann,Bob", "--json")
    async with run_host(tmp_path, SPEC.slug, *options) as host:
        ann, post_mortem = await complete_drill(browser, host.links, let_batches_run)
        assert str(tmp_path) not in post_mortem
        code, output = await host.quit()
        await wait_for_state(ann, "ended")
    assert code == 0
    assert json.loads(output)
    (saved,), _ = load_all(tmp_path / "state" / "faultline" / "drills")
    actors = {(record.actor, record.action.verb) for record in saved.log.actions}
    assert actors >= {("Bob", "take"), ("Bob", "pin"), ("Bob", "set"), ("Ann", "severity"), ("Ann", "over")}
