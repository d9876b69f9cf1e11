"""The page of `faultline app`, in headless Chromium."""

import pytest

from cluster.core.types import SECOND
from cluster.user_systems.app_cells.table import Table
from tests.cluster.user_systems.app_cells.traffic import FILE, Traffic
from tests.tui.cli.app.test_report import COMMANDS, PASSED, fail
from tests.tui.web.browser import in_browser_loop
from tui.cli.app.page import render_table_page

pytestmark = [pytest.mark.exhaustive, pytest.mark.processes]

LONG_PATH = "/caf%C3%A9" * 10


def build_wide_table():
    """Every column, and more rows than a phone shows. The row that fails is late, and has a long name."""
    traffic = Traffic()
    traffic.transact("INSERT INTO orders VALUES (1)", "UPDATE stock SET count = 1")
    for letter in "ghijklmnopqrstuvwxyz":
        traffic.call("SET", letter, "1")
    traffic.talk(f"POST {LONG_PATH} HTTP/1.1\r\nContent-Length: 0\r\n\r\n".encode(), b"HTTP/1.1 204 OK\r\n\r\n")
    table = Table(FILE, 35 * SECOND, traffic.plan())
    table.results = dict.fromkeys(table.cells, PASSED)
    for cell in table.cells:
        if LONG_PATH in cell.row.name:
            fail(table, cell)
    return table


@in_browser_loop
async def test_phone_shows_the_failures_first_and_below_their_headings(browser, tmp_path):
    path = tmp_path / "app.html"
    path.write_text(render_table_page(build_wide_table(), COMMANDS, path))
    page = await browser.open(path.as_uri(), width=360, height=640, is_mobile=True)
    measure = "(cells) => cells.map((cell) => cell.getBoundingClientRect().toJSON())"
    failures = await page.locator(".mark.fail").evaluate_all(measure)
    headings = await page.locator(".cells th").evaluate_all(measure)
    assert (len(failures), len(headings)) == (5, 6)
    assert all(0 <= box["left"] < box["right"] <= 360 and box["bottom"] <= 640 for box in failures)
    assert {box["left"] for box in failures} < {box["left"] for box in headings}
    assert await page.evaluate("document.documentElement.scrollWidth") == 360
    assert await page.inner_text(".failed summary") == f"POST {LONG_PATH}"
