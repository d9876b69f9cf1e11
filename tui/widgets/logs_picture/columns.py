"""Divides the indexes of the logs into a given number of columns, so that whole logs fit into any width."""

from collections.abc import Iterator
from itertools import pairwise

from tui.widgets.logs_picture.comparison import Comparison


def choose_columns(comparison: Comparison, count: int, scroll: int) -> list[range]:
    """Return at most `count` columns. The single entries end `scroll` entries before the newest."""
    standings = comparison.standings.values()
    logs = [each.log for each in standings] + [each.node.replaced.log for each in standings if each.node.replaced]
    end = max((log.last_index for log in logs), default=0)
    starts: set[int] = set()
    for index in _rank_starts(comparison, max(1, end - scroll), count):
        if 1 <= index <= end and len(starts) < count:
            starts.add(index)
    return [range(start, stop) for start, stop in pairwise([*sorted(starts), end + 1])]


def _rank_starts(comparison: Comparison, focus: int, count: int) -> Iterator[int]:
    """Yield the indexes at which a column should start, the most important first."""
    standings = comparison.standings.values()
    disputed = [range(each.diverges_at, each.log.last_index + 1) for each in standings if each.fate]
    disputed += [range(old.first_index, old.log.last_index + 1) for each in standings if (old := each.node.replaced)]
    term_starts = sorted({run.first_index for each in standings for run in each.log.runs}, reverse=True)
    yield 1
    yield from (entries.start for entries in disputed)
    yield from (comparison.commit + 1, focus, focus + 1)
    yield from (entries.stop for entries in disputed)
    yield from (each.log.last_index + 1 for each in standings if each.behind)
    # The remaining room is shared by the first disputed entries, the newest entries and the newest terms.
    for offset in range(1, count):
        yield from (entries[offset] for entries in disputed if offset < len(entries))
        yield focus - offset
        yield from term_starts[offset - 1 : offset]
