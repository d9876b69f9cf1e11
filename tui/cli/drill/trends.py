"""Shows in `faultline drills` how the time to recover and the impact changed between attempts at the same cause."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby

import msgspec
from rich.cells import cell_len

from cluster.text.columns import align_columns
from cluster.text.plaintext import mask_controls
from scenarios.drill.report.attempt_table import Attempt
from scenarios.drill.report.attempts import identify_cause, measure_attempt
from scenarios.drill.report.lasting_changes import format_change_cell
from scenarios.drill.report.results import Result
from scenarios.drill.saved.saved_drill import SavedDrill
from tui.cli.wrapping import output_width, wrap_labelled

_ATTEMPTS_SHOWN_MAX = 3  # more do not fit in 80 columns
_ATTEMPTS_SHOWN_MIN = 2  # fewer show no trend


class Trend(msgspec.Struct, frozen=True):
    """The attempts of one person or team at one cause, oldest first. `cause` is None until one has succeeded."""

    incident: str
    name: str
    cause: str | None
    attempts: tuple[Attempt, ...]


def list_trends(results: Iterable[Result]) -> list[Trend]:
    """Return a trend for each cause of a server drill, and for each other cause that was repeated."""
    groups: dict[tuple[str, str, str], list[SavedDrill]] = defaultdict(list)
    for result in sorted(results, key=lambda result: result.drill.at_s):
        if result.drill.has_final_score:
            groups[result.drill.log.plan.slug, result.person, identify_cause(result.drill)].append(result.drill)
    trends = []
    for (slug, name, cause), drills in groups.items():
        if len(drills) > 1 or drills[0].log.servers is not None:
            is_solved = any(drill.succeeded for drill in drills)
            attempts = tuple(measure_attempt(drill, drills[-1]) for drill in drills)
            trends.append(Trend(slug, name, cause if is_solved else None, attempts))
    return sorted(trends, key=_table_key)


def _table_key(trend: Trend) -> tuple[str, str, str]:
    return trend.incident, trend.name, trend.attempts[-1].impact_unit


def format_trends(trends: Sequence[Trend]) -> Iterator[str]:
    """Yield a table for each incident and responder, with a row such as `disk_full  200 s → 35 s  1,200 → 268`."""
    for (incident, name, unit), group in groupby(trends, _table_key):
        rows = list(group)
        attempt_count = _ATTEMPTS_SHOWN_MAX
        table = _format_table(rows, unit, attempt_count)
        while attempt_count > _ATTEMPTS_SHOWN_MIN and max(map(cell_len, table)) > output_width():
            attempt_count -= 1
            table = _format_table(rows, unit, attempt_count)
        yield ""
        yield wrap_labelled(mask_controls(f"Latest attempts at {incident}{name and f' by {name}'}, oldest first"))
        yield from table
        shown = [attempt for trend in rows for attempt in trend.attempts[-attempt_count:]]
        if caveats := dict.fromkeys(text for attempt in shown for text in attempt.caveats):
            yield wrap_labelled(mask_controls(f"  * not directly comparable: {', '.join(caveats)}"))


def _format_table(trends: Sequence[Trend], impact_unit: str, attempt_count: int) -> list[str]:
    has_servers = any(trend.attempts[-1].lasting_changes is not None for trend in trends)
    cells = [["cause", "time to recover", mask_controls(impact_unit)]]
    if has_servers:
        cells[0].append("changes")
    for trend in trends:
        shown = trend.attempts[-attempt_count:]
        times = " → ".join(attempt.recovery_text + ("*" if attempt.caveats else "") for attempt in shown)
        impacts = " → ".join(f"{attempt.impact:,}" for attempt in shown)
        row = [mask_controls(trend.cause or "(unsolved)"), times, impacts]
        if has_servers:
            row.append(" → ".join(format_change_cell(attempt.lasting_changes) for attempt in shown))
        cells.append(row)
    return align_columns(cells, indent="  ", width_of=cell_len)
