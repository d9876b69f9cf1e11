"""The verdict of a table, and how the terminal and the page show it."""

import io
from pathlib import Path

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from cluster.core.types import SECOND
from cluster.user_systems.app_cells.comparison import Kind
from cluster.user_systems.app_cells.judging import CellResult
from cluster.user_systems.app_cells.story import CellStory, Line
from cluster.user_systems.app_cells.table import Table
from tests.cluster.user_systems.app_cells.traffic import FILE, USER, Traffic
from tui.cli.app.commands import Commands
from tui.cli.app.page import render_table_page
from tui.cli.app.report import format_live_table, format_report
from tui.cli.app.wording import list_untried
from tui.cli.report_style import ReportStyle

COMMANDS = Commands(["shop.toml"], "shop.toml", [], [])
PASSED = CellResult(state="pass")
STORY = CellStory("order <b>7</b> was lost\x1b[2J", (Line("fault", "<i>worker</i> is killed"),))


def build_table(key_count=1, has_gap=False):
    traffic = Traffic()
    for letter in "abcdefghijklmnopqrstuvwxyz"[:key_count]:
        traffic.call("SET", f"a:very:long:prefix:that:all:the:keys:of:this:shop:share:{letter * 2}x", "1")
    if has_gap:
        traffic.talk(b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc", b"\x16\x03\x03", source=USER)
    table = Table(FILE, 35 * SECOND, traffic.plan())
    table.results = dict.fromkeys(table.cells, PASSED)
    return table


def fail(table, cell, story=STORY):
    table.results[cell] = CellResult(state="fail", checks=("paid",))
    return table.add_failure(cell, "paid", story)


def build_style():
    style = ReportStyle(io.StringIO())
    style.width = 80
    return style


def show(table, has_details=False):
    return format_report(table, build_style(), COMMANDS, "", has_details=has_details).splitlines()


def test_table_passes_only_if_every_cell_has_and_all_traffic_was_decoded():
    table = build_table()
    assert table.derive_verdict().code == 0
    assert build_table(has_gap=True).derive_verdict().code == 3
    table.results[table.cells[0]] = CellResult(state="unknown", reason="the fault never struck")
    assert table.derive_verdict().code == 3
    del table.results[table.cells[0]]
    table.interrupt()
    assert (table.derive_verdict().kind, table.derive_verdict().code) == ("unknown", 130)


@pytest.mark.parametrize(
    ("finished_count", "reason", "code"),
    [
        (2, "1 of 2 faults breaks a check; interrupted, so 4 of 6 faults did not run", 130),
        (6, "1 of 6 faults breaks a check", 1),
    ],
)
def test_interrupt_after_a_failure_is_reported_unless_every_cell_has_run(finished_count, reason, code):
    table = build_table()
    table.results = dict.fromkeys(table.cells[:finished_count], PASSED)
    fail(table, table.cells[0])
    table.interrupt()
    verdict = table.derive_verdict()
    assert (verdict.kind, verdict.reason, verdict.code) == ("violation", reason, code)


def test_backlog_is_not_grouped_with_lost_work():
    table = build_table()
    first, second, third, *_ = table.cells
    letters = [fail(table, first).letter, fail(table, second).letter]
    letters.append(fail(table, third, CellStory("order 9 is waiting", (), is_draining=True)).letter)
    assert letters == ["a", "a", "b"]


@pytest.mark.parametrize(("repeated", "letter"), [(frozenset(), "b"), (frozenset([Kind("api", "db", ("SET",))]), "a")])
def test_faults_in_two_programs_share_a_letter_only_if_they_cause_the_same_retry(repeated, letter):
    table = build_table()
    story = replace(STORY, repeated=repeated)
    request, restart = (next(cell for cell in table.cells if cell.row.caller == caller) for caller in ("worker", ""))
    assert [fail(table, request, story).letter, fail(table, restart, story).letter] == ["a", letter]


def test_long_table_shows_its_failures_and_counts_its_passes():
    table = build_table(20)
    fail(table, table.cells[9])
    lines = show(table)
    assert lines[0] == "VIOLATION  1 of 101 faults breaks a check"
    assert sum(line.startswith("worker to db") for line in lines) == 1
    assert "19 other requests, and a restart of db: all ✓" in lines


def test_long_table_shows_every_row_that_has_failed():
    table = build_table(20)
    for cell in table.cells:
        if cell.column == "response lost":
            fail(table, cell)
    assert sum(line.startswith("worker to db") for line in show(table)) == 20
    *_, rest, _, headline, _ = format_live_table(table, build_style(), 22).splitlines()
    assert (rest, headline[:2]) == ("… more rows follow in the report", "✖a")


def test_all_six_columns_fit_beside_the_name_of_a_transaction():
    traffic = Traffic()
    traffic.transact("DELETE FROM carts", "INSERT INTO orders (reference, status) VALUES ('R7', 'new')")
    table = Table(FILE, 35 * SECOND, traffic.plan())
    table.results = dict.fromkeys(table.cells, PASSED)
    assert show(table)[2:6] == [
        "                                      request  response reset  crash pause",
        "                                        lost  lost late inside after  35 s",
        "worker to db INSERT orders +1; COMMIT    ✓     ✓    ✓     ✓      ✓     ✓",
        "db           restart                                             ✓",
    ]
    assert list_untried(table)[:2] == [
        "timeouts and leases of 35 s or more; for those, raise --pause",
        "a crash or a lost or late response in the middle of a transaction",
    ]


def test_no_two_rows_look_the_same_at_80_columns():
    rows = [line for line in show(build_table(20), has_details=True) if line.startswith("worker to db")]
    assert len(set(rows)) == 20
    assert max(map(cell_len, rows)) < 80


@pytest.mark.parametrize("finished_count", [0, 30, 101])
def test_live_table_fits_the_terminal_and_keeps_its_failure(finished_count):
    table = build_table(20)
    table.results = dict.fromkeys(table.cells[:finished_count], PASSED)
    fail(table, table.cells[0])
    lines = format_live_table(table, build_style(), 22).splitlines()
    assert len(lines) <= 22
    assert max(map(cell_len, lines)) < 80
    assert lines[-2].startswith("✖a  order <b>7</b> was lost")
    assert lines[-1] == "    ✖ <i>worker</i> is killed"


def show_live_failures(failure_count, story_length, height):
    table = build_table(20)
    table.results = {}
    for number, cell in enumerate(table.cells[:failure_count]):
        table.results[cell] = CellResult(state="fail", checks=(f"check{number}",))
        story = CellStory(f"bug {number}", (Line("same", f"step of {number}"),) * story_length)
        table.add_failure(cell, f"check{number}", story)
    lines = format_live_table(table, build_style(), height).splitlines()
    assert len(lines) <= height
    return [line.partition(" (")[0].strip() for line in lines[lines.index("") :] if line]


def test_live_table_shows_the_newest_stories_that_fit():
    headlines = ["✖c  bug 2", "✖d  bug 3", "✖e  bug 4"]
    stories = ["✖f  bug 5", *["step of 5"] * 3, "✖g  bug 6", *["step of 6"] * 3]
    assert show_live_failures(7, story_length=3, height=22) == [*headlines, *stories]


def test_live_table_cuts_a_story_that_is_too_long_for_the_terminal():
    shown = show_live_failures(2, story_length=30, height=12)
    assert shown == ["✖b  bug 1", "step of 1", "step of 1", "… the rest follows in the report"]


def test_text_of_the_application_stays_text():
    table = build_table()
    fail(table, table.cells[0])
    assert "\x1b" not in "".join(show(table))
    page = render_table_page(table, COMMANDS, Path("app.html"))
    assert "&lt;i&gt;worker" in page
    assert "<b>7" not in page
