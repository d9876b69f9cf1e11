"""`Phone`: operates the page of a team drill with taps, swipes and the on-screen keyboard, and with no key."""

import re
from collections.abc import Callable

from playwright.async_api import Page, expect

from tests.tui.web.browser import TIMEOUT_MS, cell_position, screen_lines

_MORE_LINES = re.compile(r"… (\d+) more lines")
_SWIPE_COLUMN = 20


class Phone:
    """A finger on `page`, which was opened with the options `PHONE`."""

    def __init__(self, page: Page) -> None:
        self._page = page

    async def tap_button(self, label: str) -> None:
        await self._page.locator("#actions").get_by_role("button", name=re.compile(f" {label}$")).tap()

    async def tap_text(self, text: str) -> None:
        await self._page.touchscreen.tap(*await cell_position(self._page, *await self._find(text)))

    async def submit_text(self, text: str) -> None:
        """Type into the prompt, which must have opened the keyboard, and submit it."""
        await expect(self._page.get_by_role("button", name="Cancel")).to_be_visible(timeout=TIMEOUT_MS)
        await expect(self._page.locator("#keyboard")).to_be_focused(timeout=TIMEOUT_MS)
        await self._page.keyboard.insert_text(text)
        await self.tap_button("Submit")
        await expect(self._page.locator("#keyboard")).not_to_be_focused(timeout=TIMEOUT_MS)

    async def swipe(self, heading: str, rows: int) -> None:
        """Put a finger on the row below `heading`, and move it down by `rows`, or up if that is negative."""
        _, row = await self._find(heading)
        x, start_y = await cell_position(self._page, _SWIPE_COLUMN, row + 1)
        _, end_y = await cell_position(self._page, _SWIPE_COLUMN, row + 1 + rows)
        devtools = await self._page.context.new_cdp_session(self._page)
        for kind, points in (
            ("touchStart", [{"x": x, "y": start_y}]),
            ("touchMove", [{"x": x, "y": end_y + (1 if rows > 0 else -1)}]),  # a pixel more, against rounding
            ("touchEnd", []),
        ):
            await devtools.send("Input.dispatchTouchEvent", {"type": kind, "touchPoints": points})
        await devtools.detach()

    async def wait_until(self, condition: Callable[[list[str]], object]) -> list[str]:
        """Wait until the screen's lines meet `condition`, and return them."""
        while not condition(lines := await screen_lines(self._page)):
            await self._page.wait_for_function(
                "(old) => document.getElementById('rows').textContent !== old", arg="".join(lines)
            )
        return lines

    async def read_pane(self, title: str) -> str:
        """Swipe through a pane of the debrief. Return all of its text, without spaces."""
        lines = await self.wait_until(lambda lines: any(f"╭─ {title} " in line for line in lines))
        read: list[str] = []
        while (hidden := _count_hidden(lines)) is not None:
            shown = _list_content(lines)
            step = min(3, hidden - 1)  # the last line replaces the count
            read += shown[:step]
            await self.swipe(f"╭─ {title} ", rows=-step)
            lines = await self.wait_until(lambda lines, hidden=hidden: _count_hidden(lines) != hidden)
        return "".join("".join([*read, *_list_content(lines)]).split())

    async def _find(self, text: str) -> tuple[int, int]:
        lines = await self.wait_until(lambda lines: any(text in line for line in lines))
        return next((line.index(text), row) for row, line in enumerate(lines) if text in line)


def _count_hidden(lines: list[str]) -> int | None:
    found = _MORE_LINES.search("\n".join(lines))
    return int(found[1]) if found else None


def _list_content(lines: list[str]) -> list[str]:
    return [line.strip("│") for line in lines if line.startswith("│")]
