"""Shows what `sim --explore` has reached, in its progress line and in its report."""

import textwrap
from collections.abc import Sequence

from cluster.text.phrases import format_count
from cluster.user_systems.sim.plan import SweepPlan
from cluster.user_systems.sim.search.coverage import Coverage, measure_coverage
from cluster.user_systems.sim.search.report import ProgramReport
from cluster.user_systems.sim.search.totals import ProgramTotals
from tui.cli.script_report import Row, list_rows

_ROW_WIDTH = 66  # what the labels leave of 80 columns
_PROGRESS_WIDTH = 44  # what the seeds and the time leave
_MORE_SEEDS = 1_000_000  # so that the time ends first
_PAGE_S = 3  # long enough to read one page of the progress line


def coverage_rows(report: ProgramReport) -> list[Row]:
    if (coverage := report.coverage) is None:
        return []
    actions, first = coverage.list_actions(), coverage.next_seed
    missed = wrap_items(coverage.list_missed(), _ROW_WIDTH)
    if spared := [point for point, count in coverage.risky_points.items() if not count]:
        share = f"{len(spared):,} of {format_count(len(coverage.risky_points), 'risky point')}"
        missed.append(f"a crash at {share}, such as between {spared[0]}")
    is_unfinished = report.totals.is_late or report.totals.interrupted
    return [
        *list_rows("reached", wrap_items(coverage.list_reached(), _ROW_WIDTH)),
        *list_rows("actions", wrap_items([*actions[:-1], *(f"{each} succeeded" for each in actions[-1:])], _ROW_WIDTH)),
        *list_rows("never", missed),
        *list_rows("triggers", _describe_triggers(coverage)),
        *([("continue", f"with --seeds {first}..{first + _MORE_SEEDS}")] if is_unfinished else []),
    ]


def _describe_triggers(coverage: Coverage) -> list[str]:
    """Count the pairs, and name the missing ones. A milestone that was never reached is already in the `never` row."""
    counts = [count for kinds in coverage.triggers.values() for count in kinds.values()]
    if not counts:
        return []
    groups = coverage.group_missed_triggers()
    share = f"{sum(map(bool, counts)):,} of {format_count(len(counts), 'pair')} of a milestone and a fault or action"
    lines = [f"{share}; not yet:" if groups else share]
    for kinds, (*names, last) in groups.items():
        first, *others = kinds or ["any"]
        lines += wrap_items([*names, f"{last}: {first}", *others], _ROW_WIDTH, indent="  ")
    return lines


def describe_coverage(plan: SweepPlan, totals: ProgramTotals, elapsed_s: float) -> str:
    """Return one part of the coverage after another, because a line has no room for all."""
    coverage = measure_coverage(plan, totals)
    if coverage is None or not totals.seed_count:
        return ""
    pages = wrap_items([*coverage.list_reached(), *coverage.list_actions()], _PROGRESS_WIDTH)
    pages += [f"not yet: {page}" for page in wrap_items(coverage.list_missed(), _PROGRESS_WIDTH - len("not yet: "))]
    return pages[int(elapsed_s / _PAGE_S) % len(pages)].removesuffix(",")


def wrap_items(items: Sequence[str], width: int, indent: str = "") -> list[str]:
    """Join the items with commas, and keep each on one line."""
    text = ", ".join(item.replace(" ", "\0") for item in items)
    lines = textwrap.wrap(text, width, subsequent_indent=indent, break_on_hyphens=False)
    return [line.replace("\0", " ") for line in lines]
