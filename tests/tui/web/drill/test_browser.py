"""A team drill, completed in Chromium by an instructor and two responders, and by one trainee on a phone.

Set FAULTLINE_SCREENSHOTS to a directory to keep a screenshot of each step.
"""

import asyncio
import json
import os
import re
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path

import pytest
import pytest_asyncio
from playwright.async_api import Page, expect

from scenarios.drill.report.history import load_all, save
from tests.scenarios.drill.saved_drills import build_drill
from tests.tui.web.browser import (
    PHONE,
    TIMEOUT_MS,
    Browser,
    cell_position,
    in_browser_loop,
    screen_lines,
    wait_for_state,
    wait_for_text,
)
from tests.tui.web.drill.host_process import run_host
from tests.tui.web.drill.phone import Phone
from tests.tui.web.drill.stepped import (
    ANN,
    BOB,
    CORRECT_LETTER,
    FIRST_AFFECTED,
    INSTRUCTOR,
    LEVEL,
    PLAN,
    SEED,
    SPEC,
    SteppedDrill,
    serve_stepped_drill,
)

pytestmark = in_browser_loop

HINT = "<b>compare</b> the tokens"
BATCHES_TIMEOUT_MS = 500_000  # only for hangs: a drill on a busy host slows down, and repeats batches


@pytest_asyncio.fixture(loop_scope="module")
async def drill(tmp_path: Path) -> AsyncIterator[SteppedDrill]:
    """A team drill that has not started yet, served in the browser's event loop."""
    async with serve_stepped_drill(tmp_path) as served:
        yield served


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
    await wait_for_text(bob, "PAGED", BATCHES_TIMEOUT_MS)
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
    await wait_for_text(ann, "Since when has this been going on?", BATCHES_TIMEOUT_MS)
    await type_line(ann, "R", f"batch {FIRST_AFFECTED}")
    await wait_for_text(ann, "Is it still happening?", BATCHES_TIMEOUT_MS)
    await type_line(ann, "R", "no")
    await wait_for_text(ann, "D to resolve", BATCHES_TIMEOUT_MS)
    await press(ann, "D", "Enter")
    await type_line(ann, "", "w1 kept charging after its lock expired")
    await expect(bob.locator("#rows")).to_contain_text(re.compile("Ann resolve|DEBRIEF"), timeout=TIMEOUT_MS)
    await complete_batches(1)
    for page in pages.values():
        await wait_for_text(page, "Service recovered, root cause identified", BATCHES_TIMEOUT_MS)
    await save_screenshots("4-debrief", pages)

    async with bob.expect_download() as started:
        await bob.get_by_role("button", name="post-mortem.md").click()
    post_mortem = await asyncio.to_thread((await (await started.value).path()).read_text)
    assert all(text in post_mortem for text in ("Ann", "Bob", "fencing=on", "w1 kept charging"))
    return ann, post_mortem


@pytest.mark.processes
@pytest.mark.exhaustive
async def test_team_completes_drill_and_downloads_post_mortem(
    browser: Browser, drill: SteppedDrill, tmp_path: Path
) -> None:
    links = {link.label.capitalize(): link.url for link in drill.site.links.values()}
    _, post_mortem = await complete_drill(browser, links, drill.complete_batches)
    assert str(tmp_path) not in post_mortem


async def join_paged_drill(browser: Browser, drill: SteppedDrill, width: int) -> Page:
    await drill.run_to_page()
    page = await browser.open(drill.url(BOB), width=width, height=760)
    await wait_for_text(page, "WELCOME")
    await press(page, "Enter")
    await wait_for_text(page, "LOG")
    return page


@pytest.mark.processes
@pytest.mark.exhaustive
async def test_mouse_selects_rows_and_copies_only_the_text(browser: Browser, drill: SteppedDrill) -> None:
    page = await join_paged_drill(browser, drill, 1280)
    hint = (
        "Compare the fencing tokens of the two workers that charged the same order, " * 2 + "then check the silences."
    )
    drill.shared.instruct(INSTRUCTOR, f"hint {hint}", lambda result: None)
    await wait_for_text(page, "silences.")
    lines = await screen_lines(page)
    first = next(y for y, line in enumerate(lines) if line.startswith(" Instructor: Compare"))
    last = next(y for y, line in enumerate(lines) if line.startswith("  ") and "silences." in line)
    assert last > first
    await page.mouse.move(*await cell_position(page, lines[first].index("Compare"), first))
    await page.mouse.down()
    await page.mouse.move(*await cell_position(page, lines[last].index("silences.") + len("silences."), last), steps=3)
    await page.mouse.up()
    await page.context.grant_permissions(["clipboard-read"])
    await press(page, "ControlOrMeta+c")
    assert await page.evaluate("navigator.clipboard.readText()") == hint

    await page.evaluate("getSelection().removeAllRanges()")
    await press(page, "l")
    await wait_for_text(page, "e pin ")
    lines = await screen_lines(page)
    row = next(y for y, line in enumerate(lines) if " INFO " in line)
    await page.mouse.click(*await cell_position(page, 20, row))
    await wait_for_text(page, f"▸{lines[row][1:].partition('│')[0].rstrip()}")
    await press(page, "d")
    await page.get_by_text(PLAN.choice_texts[2]).click()
    await wait_for_text(page, "C is selected")


@pytest.mark.processes
@pytest.mark.exhaustive
async def test_second_device_keeps_its_own_size(browser: Browser, drill: SteppedDrill) -> None:
    laptop = await join_paged_drill(browser, drill, 1280)
    before = len(await screen_lines(laptop))
    phone = await browser.open(drill.url(BOB), width=390, height=500)
    await wait_for_text(phone, "ALERTS")
    await press(phone, "a")
    await wait_for_text(laptop, "Bob ack")
    lines = await screen_lines(laptop)
    assert len(lines) == before > len(await screen_lines(phone))
    assert "payment-worker" in "".join(lines)


@pytest.mark.processes
@pytest.mark.exhaustive
async def test_russian_layout_and_input_method(browser: Browser, drill: SteppedDrill) -> None:
    page = await join_paged_drill(browser, drill, 1280)
    devtools = await page.context.new_cdp_session(page)

    async def press_physical(key: str, code: str, **fields: object) -> None:
        await devtools.send("Input.dispatchKeyEvent", {"type": "keyDown", "key": key, "code": code, **fields})

    await press_physical("в", "KeyD", text="в")
    await wait_for_text(page, "ROOT CAUSE")
    await press_physical("ц", "KeyW", text="ц")
    await press_physical("в", "KeyD", text="в")
    await wait_for_text(page, "Summary: в")
    await press_physical("Enter", "Enter", windowsVirtualKeyCode=229)
    await page.keyboard.type("x")
    await wait_for_text(page, "Summary: вx")
    await press_physical("г", "KeyU", modifiers=2)  # ctrl+u clears the line
    await page.keyboard.type("y")
    await wait_for_text(page, "Summary: y")
    assert not drill.session.actions


@pytest.mark.processes
@pytest.mark.slow
@pytest.mark.timeout(900)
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


@pytest.mark.processes
@pytest.mark.exhaustive
async def test_phone_is_readable_and_works_by_touch(browser: Browser, drill: SteppedDrill, tmp_path: Path) -> None:
    save(tmp_path / "drills", build_drill("..✖✖"))
    await drill.run_to_page()
    drill.shared.execute(BOB, "mitigate ttl_ms 2000")
    phone = await browser.open(drill.url(BOB), **PHONE)
    await phone.get_by_role("button", name="enter", exact=True).tap()
    for width, height in ((750, 342), (390, 664)):
        await phone.set_viewport_size({"width": width, "height": height})
        await expect(phone.locator("#rows > div").nth(30)).to_be_attached(attached=height > width, timeout=TIMEOUT_MS)
        await wait_for_text(phone, "CHANGES")
        box = await phone.locator("#graphics").bounding_box()
        assert box["width"] / max(map(len, await screen_lines(phone))) >= 7
    await phone.get_by_role("button", name="type").tap()
    await press(phone, "a")
    await wait_for_text(phone, "Bob ack")
    await drill.run_to_debrief()
    await wait_for_text(phone, "Same cause: recovery never →")
    await wait_for_text(phone, "IMPACT")
    for heading in ("TIMELINE", "this drill"):
        await phone.get_by_role("button", name="tab", exact=True).tap()
        await wait_for_text(phone, heading)
    await save_screenshots("debrief", {"phone": phone})


def list_log_orders(lines: list[str]) -> list[str]:
    return re.findall(r"order-\d+", "".join(lines))


@pytest.mark.processes
@pytest.mark.exhaustive
async def test_trainee_completes_drill_and_reads_debrief_by_touch_alone(browser: Browser, drill: SteppedDrill) -> None:
    page = await browser.open(drill.url(ANN), **PHONE)
    phone = Phone(page)
    await phone.tap_button("Start the drill")
    await drill.complete_batches(FIRST_AFFECTED)
    await phone.tap_button("Ack")
    await phone.tap_button("Severity")
    await phone.tap_text("SEV1")
    await phone.tap_button("Set")
    await phone.tap_button("Update")
    await phone.submit_text("Investigating duplicate charges")
    await phone.tap_button("Reply")
    await phone.submit_text(f"batch {FIRST_AFFECTED}")

    # A swipe scrolls the pane under the finger, although another pane has the focus.
    await wait_for_text(page, "Ann answer")
    await phone.swipe("─ LOG", rows=-2)
    await phone.wait_until(lambda lines: any(re.match("▸ *×", line) for line in lines))
    await phone.tap_button("Search")
    await phone.submit_text("lock lost")
    await wait_for_text(page, "e pin ")
    await save_screenshots("log", {"phone": page})
    newest = list_log_orders(await screen_lines(page))
    await phone.swipe("─ LOG", rows=9)
    await phone.wait_until(lambda lines: list_log_orders(lines) != newest)
    await phone.tap_button("Pin")
    await wait_for_text(page, "Ann pin")

    await phone.tap_button("Diagnose")
    await phone.swipe("ROOT CAUSE", rows=-len(PLAN.choice_texts))
    await wait_for_text(page, "▸H")
    await phone.swipe("ROOT CAUSE", rows=ord("h") - ord(CORRECT_LETTER))
    await wait_for_text(page, f"▸{CORRECT_LETTER.upper()}")
    await phone.tap_button("Submit")
    await wait_for_text(page, "Detail:")
    await phone.submit_text("w1")
    await phone.tap_button("Mitigate")
    await phone.swipe("MITIGATIONS", rows=-[setting.name for setting in drill.shared.view.settings].index("fencing"))
    await wait_for_text(page, "▸fencing")
    await phone.tap_button("Next value")
    await phone.tap_button("Apply")
    await wait_for_text(page, "Ann mitigate")
    await drill.complete_batches(2)
    await phone.tap_button("Reply")
    await phone.submit_text("no")
    await phone.tap_button("Resolve")
    await wait_for_text(page, "RESOLVE INCIDENT")
    await phone.tap_button("Resolve")
    await phone.submit_text("w1 kept charging after its lock expired")
    await wait_for_text(page, "Ann resolve")
    await drill.complete_batches(1)

    await wait_for_text(page, "Service recovered, root cause")
    debrief = drill.shared.view.debrief
    assert (debrief.severity, ["lock lost" in pin.text for pin in debrief.pins]) == (1, [True])
    expected = {
        "REVIEW": (f"{debrief.total} of 100", debrief.lesson, *debrief.review.questions),
        "TIMELINE": ("Investigating duplicate charges", *(text for _, text in debrief.events)),
        "SCORE": [part.reason for part in debrief.parts],
        "ROOT CAUSE": (debrief.summary, debrief.key_signal, *debrief.action_items),
        "MITIGATIONS": ("Minimal fix",),
    }
    for title, texts in expected.items():
        read = await phone.read_pane(title)
        assert [text for text in texts if "".join(text.split()) not in read] == []
        await save_screenshots(f"debrief-{title}", {"phone": page})
        await phone.tap_button("Next pane")
