"""Minimizes a failing run of a program, by removing operations, faults, latency, thread stalls and time.

Invariant: the result has the same kind of finding.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from cluster.check.violation import UNKNOWN
from cluster.core.errors import EnvironmentFailed
from cluster.core.types import MS, SECOND
from cluster.external.sim.driver import ProgramOutcome, run_program
from cluster.external.sim.loops import LOOP
from cluster.external.sim.nodes import Launcher
from cluster.external.sim.setup import ProgramSetup, parse_lines
from cluster.sim.shrink import Search
from cluster.telemetry.script.expectation import CHECK_NAME

RUNS_MAX: Final = 250
# A run that cannot be checked has often hit a limit, which makes it expensive.
_UNDECIDED_RUNS_MAX = 30
_UNDECIDED_STEPS_MAX = 100_000


def shrink(
    launcher: Launcher, failing: ProgramOutcome, kind: tuple[str, str], progress: Callable[[ProgramOutcome], None]
) -> ProgramOutcome:
    """Return the smallest run with a finding of this kind. Before each attempt, pass the best so far to `progress`."""

    undecided_steps: list[int] = []

    def run_candidate(setup: ProgramSetup) -> ProgramOutcome | None:
        if len(undecided_steps) >= _UNDECIDED_RUNS_MAX or sum(undecided_steps) >= _UNDECIDED_STEPS_MAX:
            return None
        progress(search.best)
        try:
            outcome = run_program(launcher, setup)
        except EnvironmentFailed:  # a hang is another bug
            return None
        if outcome.undecided is not None and (outcome.undecided.code or kind[0] == UNKNOWN):
            undecided_steps.append(max(outcome.messages, outcome.turns))
        return outcome if outcome.find(kind) else None

    search: Search[ProgramOutcome] = Search(failing, run_candidate, _size, RUNS_MAX)
    if kind == (UNKNOWN, LOOP):
        search.try_changes(loop_stop="at-once")
    if kind[0] == UNKNOWN:
        _keep_first(search)
    if kind[0] == CHECK_NAME:  # with fewer operations, any node would miss `expect writes`
        search.repeat(_simplify_conditions, _remove_faults)
    else:
        search.repeat(_shorten, _keep_cited, _simplify_conditions, _remove_faults, _remove_operations, _start_earlier)
    return search.best


def _size(outcome: ProgramOutcome) -> tuple[int, int]:
    setup = outcome.setup
    inputs = len(setup.operations) + len(setup.faults) + setup.stalls_threads + bool(setup.options.latency_us)
    return inputs, outcome.messages


def _shorten(search: Search[ProgramOutcome]) -> None:
    """Drop the operations and faults that never began, and then end the run soon after the last remaining one."""
    best = search.best
    faults = best.setup.faults[
        : sum(line.at_us <= best.ended_us for line in parse_lines(best.setup, best.setup.faults))
    ]
    if (best.started, faults) != (best.setup.operations, best.setup.faults):
        search.try_changes(operations=best.started, faults=faults)
    best = search.best
    if best.setup.script:
        return
    last_us = max([each.at_us for each in best.started] + [line.at_us for line in best.injected], default=0)
    for margin_us in (10 * MS, SECOND, 4 * SECOND):
        if last_us + margin_us >= best.setup.duration_us or search.try_changes(duration_us=last_us + margin_us):
            return


def _start_earlier(search: Search[ProgramOutcome]) -> None:
    """Remove the idle time before the first input. The nodes may need a few seconds of it, as for an election."""
    setup = search.best.setup
    faults = parse_lines(setup, setup.faults)
    first_us = min([each.at_us for each in setup.operations] + [line.at_us for line in faults], default=0)
    for idle_s in () if setup.script else (0, 5):
        shift_us = (first_us // SECOND - idle_s) * SECOND
        if shift_us <= 0 or search.try_changes(
            operations=tuple(replace(each, at_us=each.at_us - shift_us) for each in setup.operations),
            faults=tuple(replace(line, at_us=line.at_us - shift_us).text for line in faults),
            duration_us=setup.duration_us - shift_us,
        ):
            return


def _keep_first(search: Search[ProgramOutcome]) -> None:
    started = search.best.started
    for count in (0, 1, 4, 16):
        if count >= len(started) or search.try_changes(operations=started[:count]):
            return


def _keep_cited(search: Search[ProgramOutcome]) -> None:
    """Try only the operations of the witness, or at least none after them. This often saves a long search."""
    cited = search.best.cited
    operations = search.best.setup.operations
    if cited and len(cited) < len(operations) and not search.try_changes(operations=cited):
        earlier = tuple(each for each in operations if each.at_us <= cited[-1].at_us)
        if len(earlier) < len(operations):
            search.try_changes(operations=earlier)


def _simplify_conditions(search: Search[ProgramOutcome]) -> None:
    if search.best.setup.stalls_threads:
        search.try_changes(stalls_threads=False)
    options = search.best.setup.options
    if options.latency_us:
        search.try_changes(options=replace(options, latency_us=0, latency_distribution="constant"))


def _remove_faults(search: Search[ProgramOutcome]) -> None:
    if search.best.setup.faults and not search.try_changes(faults=()):
        search.remove_items("faults")


def _remove_operations(search: Search[ProgramOutcome]) -> None:
    search.remove_items("operations")
