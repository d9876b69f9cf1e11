"""CPU time until `faultline sim PROGRAM` finds each bug planted in the example nodes.

Each bug is searched for twice: with faults at random times only, and with the default schedules, in which messages also
trigger faults. The time includes the nodes, and excludes shrinking. A full run takes about 20 CPU minutes.
"""

from __future__ import annotations

import os
import statistics
import sys
from collections.abc import Callable, Mapping
from pathlib import Path
from tempfile import mkdtemp

import click
import msgspec

from cluster.external.sim.driver import run_program
from cluster.external.sim.plan import SweepPlan, choose_setup, choose_timed_setup
from cluster.external.sim.setup import ProgramSetup
from cluster.external.sim.sweep import open_program
from cluster.processes.cleaner import remove_on_exit
from tui.tools.bench.parameters import ListOf
from tui.tools.bench.planted_bugs import PlantedBug, load_bugs
from tui.tools.bench.report import Progress, Report, Target, table

_BUGS = load_bugs()
_SCHEDULES = {"timed": choose_timed_setup, "default": choose_setup}

PARAMETERS: list[click.Parameter] = [
    click.Option(["--bugs"], type=ListOf(click.Choice(list(_BUGS))), help="Bugs, such as late-append.  [default: all]"),
    click.Option(["--seeds"], type=click.IntRange(1), default=25, show_default=True, help="Seed limit of each search."),
    click.Option(["--first-seed"], type=click.IntRange(0), default=0, show_default=True, help="First seed to run."),
]


class SearchResult(msgspec.Struct, frozen=True):
    """If no seed failed, `failing_seed` is None, and `cpu_s` is only a lower bound."""

    cpu_s: float
    failing_seed: int | None

    @property
    def is_found(self) -> bool:
        return self.failing_seed is not None


def measure(report_progress: Progress, bugs: tuple[str, ...] | None, seeds: int, first_seed: int) -> Report:
    """Search for each bug with both kinds of schedule."""
    results: dict[str, dict[str, SearchResult]] = {}
    for name in bugs or _BUGS:
        report_progress(name)
        results[name] = {
            schedule: _search(_BUGS[name], choose, range(first_seed, first_seed + seeds))
            for schedule, choose in _SCHEDULES.items()
        }
    return build_report(results)


def _search(bug: PlantedBug, choose: Callable[[SweepPlan, int], ProgramSetup], seeds: range) -> SearchResult:
    plan = bug.build_plan()
    directory = Path(mkdtemp(prefix="faultline-bench-"))
    with remove_on_exit(directory):
        began_cpu_s = sum(os.times()[:4])
        # The nodes' CPU time is counted only once they are reaped, at the end of this block.
        with open_program([sys.executable, str(bug.write_program(directory))]) as program:
            failing = next((seed for seed in seeds if run_program(program.launcher, choose(plan, seed)).findings), None)
        return SearchResult(round(sum(os.times()[:4]) - began_cpu_s, 2), failing)


def build_report(results: Mapping[str, Mapping[str, SearchResult]]) -> Report:
    """Summarize the results, which are indexed by bug and then by schedule."""
    columns = {schedule: [each[schedule] for each in results.values()] for schedule in _SCHEDULES}
    medians = {schedule: statistics.median(each.cpu_s for each in column) for schedule, column in columns.items()}
    found = {schedule: sum(each.is_found for each in column) for schedule, column in columns.items()}
    lost = sum(each["timed"].is_found and not each["default"].is_found for each in results.values())
    rows = [(name, *map(_format_result, each.values())) for name, each in results.items()]
    rows.append(("Median", *(f"{median:.1f}" for median in medians.values())))
    rows.append(("Bugs found", *map(str, found.values())))
    return Report(
        {"bugs": msgspec.to_builtins(results), "median_cpu_s": medians, "found": found},
        (
            *table(("CPU seconds to the first failure", "Timed faults", "Default"), rows),
            "  >: not found within --seeds. The median counts the time spent, so it can be too low.",
            "",
        ),
        (
            Target("speedup of the median search", 5, medians["timed"] / medians["default"], "×", at_least=True),
            Target("bugs found only with timed faults", 0, lost, ""),
        ),
    )


def _format_result(result: SearchResult) -> str:
    return f"{result.cpu_s:.1f} (seed {result.failing_seed})" if result.is_found else f"> {result.cpu_s:.1f}"
