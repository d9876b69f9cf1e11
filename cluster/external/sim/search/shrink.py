"""Minimizes a failing run of a program, by removing operations, faults, latency, thread stalls and time.

The shrinker edits the setup, runs this *candidate* from the start, and keeps it if it fails in the same way. That works
because random choices are keyed (see `KeyedRng`): removing one operation does not change the delays of unrelated
messages. Each candidate starts real processes, so guesses that remove much in one run come before delta debugging.

For example, a broadcast node that never retries loses values in a run of 10 s, with 106 operations and 7 faults:

1. `_keep_cited` tries only the operation in the checker's witness. Its value is still lost, so one run removes 105.
2. `_remove_fault_kinds` tries no faults, and then no partitions. Neither candidate fails, so both are discarded.
3. `_remove_faults` removes ever smaller groups of faults, which leaves 4, then 2, and then one partition.
4. `_start_earlier` removes 2 s of idle time before that partition.
5. One removal can allow another, so the steps repeat. `_shorten` now ends the workload after its operation, at 0.49 s.

The search ends when a round makes the run no smaller, or the budget is spent. The result is at best a local minimum.

Invariants:
- The result has the same kind of finding, and no more operations, faults or messages than the original.
- The budget counts runs and steps, not time, so the result is the same on every machine.
"""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from cluster.causes.own.diagnosis import HANG
from cluster.check.violation import UNKNOWN
from cluster.core.errors import EnvironmentFailed
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.external.lab.checkers import RECOVERY
from cluster.external.sim.driver import run_program
from cluster.external.sim.messages.loops import LOOP
from cluster.external.sim.run.launcher import Launcher
from cluster.external.sim.run.outcome import ProgramOutcome, RunStopped, TurnWatcher
from cluster.external.sim.runtimes.turns import Turn
from cluster.external.sim.setup import ProgramSetup, parse_lines
from cluster.sim.shrink import Search
from cluster.telemetry.script.expectation import CHECK_NAME

RUNS_MAX: Final = 250
COST_MAX: Final = 150_000  # over all runs
_EXTRA_TURNS_MAX = 2_000
# After this time, a few syncs have ended. A crash that must come sooner is better explained by its point.
_PAST_POINT_US: Micros = 100 * MS
_TOO_LONG = "too-long"


def shrink(
    launcher: Launcher,
    failing: ProgramOutcome,
    kind: tuple[str, str],
    progress: Callable[[ProgramOutcome], None],
    effort: int = 1,
) -> Search[ProgramOutcome]:
    """Search for the smallest run with a finding of this kind, with `effort` times the usual budget.

    Before each attempt, pass the best run so far to `progress`.
    """
    cost_left = effort * COST_MAX
    tried: list[ProgramSetup] = []

    def run_candidate(setup: ProgramSetup) -> ProgramOutcome | None:
        nonlocal cost_left
        if setup in tried:
            return None
        tried.append(setup)
        progress(search.best)
        try:
            outcome = run_program(launcher, setup, watch=_limit_growth(search.best))
        except EnvironmentFailed:  # a node that fails to start has another bug
            return None
        cost_left -= outcome.cost
        if cost_left <= 0:
            search.finish()
        # A hang is another bug, and nothing would stop the replay of a long candidate at the same point.
        unwanted = {(UNKNOWN, HANG), (UNKNOWN, _TOO_LONG)} - {kind}
        is_same_failure = outcome.find(kind) and not any(map(outcome.find, unwanted))
        # Without a fault or latency, the nodes can send many more messages, and the clients more requests.
        return outcome if is_same_failure and _is_no_larger(outcome, failing) else None

    search: Search[ProgramOutcome] = Search(failing, run_candidate, _size, effort * RUNS_MAX)
    if kind == (UNKNOWN, LOOP):
        search.try_changes(loop_stop="at-once")
    if kind == (UNKNOWN, HANG):  # the last operation is the likeliest trigger
        search.try_changes(operations=failing.started[-1:], faults=())
    elif kind[0] == UNKNOWN:
        _keep_first(search)
    elif kind[0] == RECOVERY:  # the budget allows few such long runs, and the faults matter most
        _keep_cited(search)
        _remove_faults(search)
    if kind[0] == CHECK_NAME:  # with fewer operations, any node would miss `expect writes`
        search.repeat(_simplify_conditions, _remove_fault_kinds, _remove_faults, _remove_points)
    else:
        _end_at_violation(search, kind[0])
        # The guesses are first: each takes a few runs, and makes the exhaustive steps much cheaper.
        guesses = (_shorten, _simplify_conditions, _keep_cited, _remove_fault_kinds)
        search.repeat(*guesses, _remove_faults, _remove_points, _keep_cited, _remove_operations, _start_earlier)
    return search


def _is_no_larger(outcome: ProgramOutcome, other: ProgramOutcome) -> bool:
    return (
        len(outcome.started) <= len(other.started)
        and len(outcome.injected) <= len(other.injected)
        and outcome.messages <= other.messages
    )


def _limit_growth(original: ProgramOutcome) -> TurnWatcher:
    """Return a watcher that stops a run once it is much longer than `original`, so that it cannot use up a budget."""
    turns = itertools.count()
    turns_max = 2 * original.turns + _EXTRA_TURNS_MAX

    def watch(_now_us: Micros, _node: NodeId, _turn: Turn) -> None:
        if next(turns) > turns_max:
            raise RunStopped("the run is much longer than the original", _TOO_LONG)

    return watch


def _size(outcome: ProgramOutcome) -> tuple[int, int]:
    setup = outcome.setup
    inputs = len(setup.operations) + len(setup.faults) + setup.stalls_threads + bool(setup.options.latency_us)
    return inputs + len(setup.crash_points), outcome.messages


def _end_at_violation(search: Search[ProgramOutcome], check: str) -> None:
    setup = search.best.setup
    end_us = search.best.violated_us.get(check, setup.duration_us) + MS
    if end_us < search.best.ended_us and not setup.script:
        search.try_changes(duration_us=end_us)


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
            crash_points=tuple(replace(each, at_us=each.at_us - shift_us) for each in setup.crash_points),
            duration_us=setup.duration_us - shift_us,
        ):
            return


def _keep_first(search: Search[ProgramOutcome]) -> None:
    started = search.best.started
    for count in (0, 1, 4, 16):
        if count >= len(started) or search.try_changes(operations=started[:count]):
            return


def _keep_cited(search: Search[ProgramOutcome]) -> None:
    """Try only the operations of the witness, and then ever larger sets. This often saves a long search."""
    best = search.best
    operations = best.setup.operations
    guesses = [best.cited, best.related]
    if best.cited:
        earlier = tuple(each for each in operations if each.at_us <= best.cited[-1].at_us)
        guesses += [tuple(each for each in earlier if each.at_us >= best.cited[0].at_us), earlier]
    for guess in dict.fromkeys(guesses):
        if len(guess) < len(operations) and search.try_changes(operations=guess):
            return


def _simplify_conditions(search: Search[ProgramOutcome]) -> None:
    if search.best.setup.stalls_threads:
        search.try_changes(stalls_threads=False)
    options = search.best.setup.options
    if options.latency_us:
        search.try_changes(options=replace(options, latency_us=0, latency_distribution="constant"))


def _remove_fault_kinds(search: Search[ProgramOutcome]) -> None:
    """Try without any fault, and then without all faults of one kind, for each kind."""
    setup = search.best.setup
    if not setup.faults or search.try_changes(faults=()):
        return
    verbs = {text: parse_lines(setup, [text])[0].command.verb for text in setup.faults}
    for verb, count in Counter(verbs.values()).most_common():
        faults = search.best.setup.faults
        if 2 < count < len(faults):
            search.try_changes(faults=tuple(text for text in faults if verbs[text] != verb))


def _remove_faults(search: Search[ProgramOutcome]) -> None:
    search.remove_items("faults")


def _remove_points(search: Search[ProgramOutcome]) -> None:
    """Try a plain crash in place of each one at a crash point: some time before the point, or else after it."""
    for point in search.best.setup.crash_points:
        setup = search.best.setup
        others = tuple(each for each in setup.crash_points if each != point)
        later = (line for line in search.best.injected if line.at_us >= point.at_us)
        struck = next((line for line in later if point.holds(replace(line, at_us=point.at_us))), None)
        if search.try_changes(crash_points=others) or struck is None:
            continue
        plain = replace(struck, at_us=struck.at_us + _PAST_POINT_US)
        lines = [plain if point.holds(line) else line for line in parse_lines(setup, setup.faults)]
        search.try_changes(
            crash_points=others,
            faults=tuple(line.text for line in sorted(lines, key=lambda line: line.at_us)),
            duration_us=max(setup.duration_us, plain.at_us + MS),
        )


def _remove_operations(search: Search[ProgramOutcome]) -> None:
    search.remove_items("operations", spared=search.best.cited)
