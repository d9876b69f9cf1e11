"""Progress of long histories: nothing for short ones, one line on a terminal, few lines elsewhere."""

import io
from collections.abc import Iterator
from itertools import count

import pytest

from cluster.check.formats.entry import HistoryEntry
from tui.cli.debug.check_progress import ProgressPrinter


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


def told(file: io.StringIO, seconds: float) -> str:
    """Return the progress output for reading and checking 100,000 records in the given time."""
    clock = count(0, seconds / 21)
    progress = ProgressPrinter("drill", file, lambda: next(clock))
    entries: Iterator[HistoryEntry] = iter([HistoryEntry(line=1, kind="ok", process="1", f="read")] * 100_000)
    assert sum(1 for _ in progress.track_reading(entries)) == 100_000
    judging = progress.start_register_check(100_000)
    for heard in range(10_000, 110_000, 10_000):
        judging(heard, 0)
    progress.end()
    return file.getvalue()


@pytest.mark.parametrize("file", [io.StringIO(), Terminal()])
def test_short_check_prints_no_progress(file: io.StringIO) -> None:
    assert told(file, 1.5) == ""


def test_terminal_progress_is_one_line_that_is_erased() -> None:
    written = told(Terminal(), 60)
    assert "\n" not in written
    assert "100,000 records read" in written
    assert "90,000 of 100,000 operations" in written
    assert written.endswith("\r\x1b[K")


def test_redirected_progress_is_infrequent() -> None:
    lines = told(io.StringIO(), 60).splitlines()
    assert 3 <= len(lines) <= 6
    assert all(line.startswith("drill: ") for line in lines)


def test_search_reports_its_steps() -> None:
    file, clock = io.StringIO(), count(0, 11)
    ProgressPrinter("drill", file, lambda: next(clock)).start_register_check(10)(0, 5_000)
    assert "5,000 steps" in file.getvalue()
