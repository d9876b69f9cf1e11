"""CPU time until `faultline sim PROGRAM` finds each bug planted in the example nodes.

Each bug is searched for three times: with faults at random times only, with the default schedules, in which messages
also trigger faults, and with those schedules while the Raft nodes report their state. The time includes the nodes, and
excludes shrinking. A full run takes about 20 CPU minutes.
"""

import os
import statistics
import sys
from collections.abc import Mapping
from pathlib import Path
from tempfile import mkdtemp

import click
import msgspec

from cluster.processes.cleaner import remove_on_exit
from cluster.telemetry.event_types.reported_state import StateViolated
from cluster.telemetry.event_types.traffic import StderrLogged
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup, choose_timed_setup
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.search.sweep import open_program
from tui.tools.bench.parameters import ListOf
from tui.tools.bench.planted_bugs import FAULTY_LINE_MARK, PlantedBug, load_bugs
from tui.tools.bench.report import Progress, Report, Target, table

_BUGS = load_bugs()
_SEARCHES = {"timed": "Random times", "default": "Default", "state": "With state"}

PARAMETERS: list[click.Parameter] = [
    click.Option(["--bugs"], type=ListOf(click.Choice(list(_BUGS))), help="Bugs, such as late-append.  [default: all]"),
    click.Option(["--seeds"], type=click.IntRange(1), default=25, show_default=True, help="Seed limit of each search."),
    click.Option(["--first-seed"], type=click.IntRange(0), default=0, show_default=True, help="First seed to run."),
    click.Option(["--searches"], type=ListOf(click.Choice(list(_SEARCHES))), help="Such as state.  [default: all]"),
]


class SearchResult(msgspec.Struct, frozen=True):
    """If no seed failed, `failing_seed` is None, and `cpu_s` is only a lower bound.

    If the nodes reported state, `is_at_faulty_line` says whether the failing step was one that ran the faulty line.
    """

    cpu_s: float
    failing_seed: int | None
    check: str = ""
    is_at_faulty_line: bool | None = None

    @property
    def is_found(self) -> bool:
        return self.failing_seed is not None


def measure(
    report_progress: Progress,
    bugs: tuple[str, ...] | None,
    seeds: int,
    first_seed: int,
    searches: tuple[str, ...] | None = None,
) -> Report:
    """Search for each bug in each way."""
    results: dict[str, dict[str, SearchResult]] = {}
    for name in bugs or _BUGS:
        report_progress(name)
        results[name] = {
            search: _search(_BUGS[name], search, range(first_seed, first_seed + seeds))
            for search in _SEARCHES
            if search in (searches or _SEARCHES)
        }
    return build_report(results)


def _search(bug: PlantedBug, search: str, seeds: range) -> SearchResult:
    plan = bug.build_plan()
    choose = choose_timed_setup if search == "timed" else choose_setup
    has_state = bug.can_report_state and search == "state"
    arguments = ["--no-state"] if bug.can_report_state and not has_state else []
    directory = Path(mkdtemp(prefix="faultline-bench-"))
    with remove_on_exit(directory):
        began_cpu_s = sum(os.times()[:4])
        # The nodes' CPU time is counted only once they are reaped, at the end of this block.
        with open_program([sys.executable, str(bug.write_program(directory)), *arguments]) as program:
            outcomes = (run_program(program.launcher, choose(plan, seed)) for seed in seeds)
            failing = next((outcome for outcome in outcomes if outcome.findings), None)
        cpu_s = round(sum(os.times()[:4]) - began_cpu_s, 2)
        is_exact = _fails_at_faulty_line(bug, failing, directory) if has_state else None
    if failing is None:
        return SearchResult(cpu_s, None, "", is_exact)
    return SearchResult(cpu_s, failing.setup.seed, failing.findings[0].check, is_exact)


def _fails_at_faulty_line(bug: PlantedBug, failing: ProgramOutcome | None, directory: Path) -> bool:
    """Rerun a failure with the faulty line marked. A violation of the client history has no failing step."""
    if failing is None:
        return False
    events: list[Event | HistoryLine] = []
    with open_program([sys.executable, str(bug.write_program(directory, marks_faulty_line=True))]) as program:
        rerun = run_program(program.launcher, failing.setup, events.append)
    assert rerun.trace_hash == failing.trace_hash, "the mark does not change the run"
    lines = (line for event in events if isinstance(event, StderrLogged) for line in event.lines)
    faulty_steps = {(line.node, line.at_us) for line in lines if line.text == FAULTY_LINE_MARK}
    violation = next((event for event in events if isinstance(event, StateViolated)), None)
    return violation is not None and (violation.node, violation.at_us) in faulty_steps


def build_report(results: Mapping[str, Mapping[str, SearchResult]]) -> Report:
    """Summarize the results, which are indexed by bug and then by search."""
    columns = {search: [each[search] for each in results.values()] for search in next(iter(results.values()))}
    medians = {search: statistics.median(each.cpu_s for each in column) for search, column in columns.items()}
    found = {search: sum(each.is_found for each in column) for search, column in columns.items()}
    rows = [(name, *map(_format_result, each.values())) for name, each in results.items()]
    rows.append(("Median", *(f"{median:.1f}" for median in medians.values())))
    rows.append(("Bugs found", *map(str, found.values())))
    notes = ["  >: not found within --seeds. The median counts the time spent, so it can be too low."]
    targets = []
    if columns.keys() >= {"timed", "default"}:
        lost = sum(each["timed"].is_found and not each["default"].is_found for each in results.values())
        speedup = medians["timed"] / medians["default"]
        targets.append(Target("speedup of the median search", 5, speedup, "×", at_least=True))
        targets.append(Target("bugs found only at random times", 0, lost, ""))
    if "state" in columns:
        targets.append(Target("bugs missed with state", 0, len(results) - found["state"], ""))
    if exact := [each.is_at_faulty_line for each in columns.get("state", ()) if each.is_at_faulty_line is not None]:
        notes.append(f"  *: the failing step runs the faulty line, for {sum(exact)} of {len(exact)} Raft bugs.")
        targets.append(
            Target("Raft bugs found at the faulty line", 75, 100 * statistics.mean(exact), "%", at_least=True)
        )
    return Report(
        {"bugs": msgspec.to_builtins(results), "median_cpu_s": medians, "found": found},
        (*table(("CPU seconds to the first failure", *map(_SEARCHES.__getitem__, columns)), rows), *notes, ""),
        tuple(targets),
    )


def _format_result(result: SearchResult) -> str:
    if not result.is_found:
        return f"> {result.cpu_s:.1f}"
    return f"{result.cpu_s:.1f} (seed {result.failing_seed}){'*' if result.is_at_faulty_line else ''}"
