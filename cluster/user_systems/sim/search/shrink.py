"""Minimizes a failing run of a program, by removing operations, faults, latency, thread stalls and time.

The shrinker edits the setup, runs this *candidate* from the start, and keeps it if it fails in the same way. That works
because random choices are keyed (see `KeyedRng`): removing one operation does not change the delays of unrelated
messages. Each candidate starts real processes, so guesses that remove much in one run come before delta debugging.

For example, a cluster loses a write that it acknowledged at 12 s, in a run of 20 s with 400 operations and 7 faults:

1. `_end_sooner` drops everything after 13 s. The write is still lost.
2. `_keep_nearest_faults` keeps only the partition that began at 11.6 s, and moves it to 0.6 s. Runs are now short.
3. `_keep_cited` tries only the operation in the checker's witness, so one run removes all others.
4. `_remove_faults` tries no fault. That run passes, and is discarded.
5. `finish` rounds the partition's times, and runs the result to its end.

The steps repeat until a round makes the run no smaller, or the budget is spent. The result is at best a local minimum.
Check any change with `faultline bench shrink`.

Invariants:
- The result is a complete run with the same kind of finding, and no more operations or faults than the original.
- The budget counts runs and steps, not time, so the result is the same on every machine. Only `--explore`, which
  promises to end in time, also stops the search by the clock.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from contextlib import closing
from typing import Final

from msgspec.structs import replace

from cluster.check.states.quorums import CommitQuorum
from cluster.check.violation import UNKNOWN
from cluster.commands import model
from cluster.commands.script import ScriptLine
from cluster.core.types import MS, SECOND, Micros
from cluster.failure_story.diagnosis import HANG
from cluster.scripts.expectation import CHECK_NAME
from cluster.user_systems.application.patterns import Pattern
from cluster.user_systems.checking.checkers import NO_CRASHES, RECOVERY
from cluster.user_systems.checking.durability import DurabilityCheck
from cluster.user_systems.sim.messages.loops import LOOP
from cluster.user_systems.sim.run.launcher import CUT_SHORT, Cutoff, Launcher
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.search import edits
from cluster.user_systems.sim.search.candidates import TOO_LONG, Candidate, CandidateRunner
from cluster.user_systems.sim.setup import PlannedOperation, ProgramSetup
lazy from cluster.user_systems.sim.servers.aiming.requests import (
    PAUSE_LENGTHS_US,
)  # only servers need its decoders

RUNS_MAX: Final = 250
COST_MAX: Final = 150_000  # over all runs; about 30 CPU seconds
_RUNS_WANTED = 12  # enough for the guesses
_SCALE_MAX = 3
_EXTRA_TURNS_MAX = 2_000
# After this time, a few syncs have ended. A crash that must come sooner is better explained by its point.
_PAST_POINT_US: Micros = 100 * MS
_WAIT_US: Micros = 2 * SECOND  # for a violation after the workload: a request's timeout, or a usual election
_LEAD_US: Micros = 300 * MS  # before the first fault, for a few writes
_AFTERMATH_US: Micros = 2 * SECOND  # an aimed fault can wait a second for its request, and a retry follows it
_LONG_US: Micros = 30 * SECOND  # only a pause that outlasts a lease is this long
_SHORT_WAIT_US: Micros = 20 * SECOND  # enough for a few timeouts, and for the control run
_FEW_FAULTS = 4  # most bugs need no more


def scale_budget(outcome: ProgramOutcome) -> int:
    """Return the factor for the budgets of a failure. The usual ones would allow a long run only a few attempts."""
    if RECOVERY in outcome.violated_us:  # no edit shortens the wait for a recovery
        return _SCALE_MAX + 1
    return min(_SCALE_MAX, 1 + _RUNS_WANTED * outcome.cost // COST_MAX) if outcome.findings else 1


def limit_turns(failing: ProgramOutcome) -> int:
    """Return how many turns an edited run may take, so that one run cannot use up a budget."""
    return 2 * failing.turns + _EXTRA_TURNS_MAX


def shrink(
    launcher: Launcher,
    failing: ProgramOutcome,
    kind: tuple[str, str],
    progress: Callable[[ProgramOutcome], None],
    effort: int = 1,
    runner: CandidateRunner | None = None,
    seeds: Container[int] = (),
    keeps_cause: Callable[[ProgramOutcome], bool] = lambda _: True,
) -> Shrinker:
    """Search for the smallest run with a finding of this kind, with `effort` times the usual budget.

    `progress` receives each better run, which may be cut short. One bug often fails several checks, so the search
    continues from the runs of `seeds` that `runner` already knows, and shares their budget. `keeps_cause` can reject a
    run that has the finding for another reason.
    """
    runner = runner or CandidateRunner(launcher)
    if quick := _shrink_with_short_waits(launcher, failing, kind, effort, runner, keeps_cause):
        progress(quick.best)
        return quick
    search = Shrinker(runner, failing, kind, progress, effort, seeds, keeps_cause)
    if kind == (UNKNOWN, LOOP):
        search.try_first([replace(search.setup, loop_stop="at-once")])
    if kind == (UNKNOWN, HANG):  # the last operation is the likeliest trigger
        search.try_first([replace(search.setup, operations=failing.started[-1:], faults=())])
    elif kind[0] == UNKNOWN:
        search.try_operations(search.best.started[:count] for count in (0, 1, 4, 16, None))
    elif kind[0] == RECOVERY:  # the budget allows few such long runs, and the faults matter most
        _keep_cited(search)
        _remove_faults(search)
    elif kind[0] == CommitQuorum.name and launcher.servers:  # reads can be entries too, but only a write can be lost
        search.try_first([replace(search.best.setup, operations=search.best.writes)])
    if kind[0] == CHECK_NAME:  # with fewer operations, any node would miss `expect writes`
        search.repeat(_simplify_conditions, _remove_faults, _remove_points)
    elif kind[0] in (*launcher.kind.checks, RECOVERY) and launcher.kind.is_application and not search.setup.operations:
        _shrink_application(search)
    else:
        # The guesses are first: each takes a few runs, and makes the exhaustive steps much cheaper.
        _end_sooner(search)
        if not launcher.kind.has_messages:  # message nodes hold their first election during the workload
            _keep_nearest_faults(search)
        search.repeat(_simplify_conditions, _keep_cited, _remove_faults, _remove_points, _remove_operations, _shorten)
    search.finish()
    return search


def _shrink_with_short_waits(
    launcher: Launcher,
    failing: ProgramOutcome,
    kind: tuple[str, str],
    effort: int,
    runner: CandidateRunner,
    keeps_cause: Callable[[ProgramOutcome], bool],
) -> Shrinker | None:
    """A run that waits in vain spends nearly all of its time on that wait, and would leave the budget few attempts.

    Return a search whose `best` has the whole wait again. Return None if that passes, because its work was only late.
    """
    options = failing.setup.options
    waited_us = failing.virtual_us - failing.began_us - failing.ended_us
    if not options.observes_recovery or options.time_to_recover_us or waited_us < 2 * _SHORT_WAIT_US:
        return None
    if kind[0] not in (*launcher.kind.checks, RECOVERY):
        return None

    def run(setup: ProgramSetup, time_to_recover_us: Micros) -> ProgramOutcome | None:
        setup = replace(setup, options=replace(setup.options, time_to_recover_us=time_to_recover_us))
        outcome = runner.run_alone(Candidate(setup, None, limit_turns(failing)))
        return outcome if outcome and outcome.find(kind) else None

    hurried = run(failing.setup, _SHORT_WAIT_US)
    if hurried is None:
        return None
    search = shrink(launcher, hurried, kind, lambda _: None, effort, runner, (), keeps_cause)
    confirmed = run(search.best.setup, 0)
    if confirmed is None:
        return None
    search.best = confirmed
    return search


class Shrinker:
    """The smallest failing run so far, and the remaining budget. The arguments are those of `shrink`.

    Attributes:
        setup: The setup of `best`, without the parts that are known to have no effect on its violation.
        needs_fault: Whether a run without faults has passed.
    """

    best: ProgramOutcome
    setup: ProgramSetup

    def __init__(
        self,
        runner: CandidateRunner,
        failing: ProgramOutcome,
        kind: tuple[str, str],
        progress: Callable[[ProgramOutcome], None],
        effort: int,
        seeds: Container[int],
        keeps_cause: Callable[[ProgramOutcome], bool] = lambda _: True,
    ) -> None:
        self.kind = kind
        self._runner = runner
        self._failing = failing
        self._progress = progress
        self._effort = effort
        self._keeps_cause = keeps_cause
        finding = failing.find(kind)
        # These checks run all the time, and have only one kind of finding.
        self.is_live = bool(finding and finding.is_of_state) or kind[0] in ("linearizable", NO_CRASHES)
        # A check that can pass only after the work would fail in any run that is too short.
        file = failing.setup.options.servers
        checks = file.checks if file else ()
        needs_work = any(check.name == kind[0] and not check.runs_first for check in checks)
        self._duration_min_us = failing.ended_us if needs_work else 0
        self._turns_max = limit_turns(failing)
        self._earlier_runs = len(runner.known)
        self._runs_max = effort * RUNS_MAX
        earlier = [outcome for _, outcome in runner.known if outcome and outcome.setup.seed in seeds]
        cost_left = effort * scale_budget(failing) * COST_MAX - sum(each.cost for each in earlier)
        self._cost_max = max(cost_left, effort * COST_MAX // 2)
        self._too_few = defaultdict[tuple[str, ...], list[set[PlannedOperation]]](list)  # by the faults
        self.needs_fault = False
        self._complete = failing
        waits_us = failing.setup.options.time_to_recover_us
        earlier = [outcome for outcome in earlier if outcome.setup.options.time_to_recover_us == waits_us]
        self._keep(min([failing, *filter(self._fails, earlier)], key=lambda each: _size(self._trim(each))))

    def is_budget_spent(self) -> bool:
        if self._runner.is_late:
            return True
        return len(self._runner.known) - self._earlier_runs >= self._runs_max or self._cost >= self._cost_max

    @property
    def _cost(self) -> int:
        return sum(outcome.cost for _, outcome in self._runner.known[self._earlier_runs :] if outcome)

    @property
    def violated_us(self) -> Micros:
        return self.best.violated_us.get(self.kind[0], self.best.virtual_us - self.best.began_us)

    def try_first(self, setups: Iterable[ProgramSetup]) -> int | None:
        """Keep the first of these setups that still fails, and return its index. Skip any that is equal to `setup`."""
        if self.is_budget_spent():
            return None
        late_us = max(0, self.violated_us - self.setup.duration_us)
        cutoff = Cutoff(self.kind[0], _WAIT_US + 2 * late_us) if self.is_live else None
        indexes = []

        def list_candidates() -> Iterator[Candidate]:
            for index, setup in enumerate(setups):
                if setup != self.setup and setup.duration_us >= self._duration_min_us:
                    indexes.append(index)
                    yield Candidate(setup, cutoff, self._turns_max)

        with closing(self._runner.run_each(list_candidates())) as outcomes:
            for position, outcome in enumerate(outcomes):
                if outcome and self._fails(outcome):
                    self._keep(outcome)
                    return indexes[position]
                if self.is_budget_spent():
                    break
        return None

    def try_operations(self, choices: Iterable[Sequence[PlannedOperation]]) -> int | None:
        """Like `try_first`. For servers, assume that a part of some operations passes if all of them did.

        That is wrong for some races, so the quicker runs of message nodes do not rely on it.
        """
        setup = self.setup
        too_few = self._too_few[setup.faults] if setup.options.servers else []
        tried: list[set[PlannedOperation]] = []

        def build(operations: Sequence[PlannedOperation]) -> ProgramSetup:
            tried.append(set(operations))
            lacks_write = self.kind[0] == DurabilityCheck.name and not operations
            is_hopeless = lacks_write or any(tried[-1] <= each for each in too_few)
            return setup if is_hopeless else replace(setup, operations=tuple(operations))

        index = self.try_first(map(build, choices))
        too_few += [each for each in tried[:index] if len(each) < len(setup.operations)]
        return index

    def repeat(self, *steps: Callable[[Shrinker], None]) -> None:
        """Apply the steps in turn, until a whole round removes nothing but time."""
        before = None
        while before != _size(self.setup)[:-1] and not self.is_budget_spent():
            before = _size(self.setup)[:-1]
            for step in steps:
                step(self)

    def finish(self) -> None:
        """Make `best` a complete run, with the tidiest faults that still fail."""
        setups = [self.setup, self.best.setup, self._complete.setup]
        if self.kind[0] != UNKNOWN:
            rounded = edits.tidy_faults(self.setup, rounds=len(self.setup.faults) <= _FEW_FAULTS)
            setups[:0] = [rounded, edits.tidy_faults(self.setup, rounds=False)]
        self.best = self._failing
        for index, setup in enumerate(setups):
            if setup == self._failing.setup:
                return
            if setup not in setups[:index]:
                outcome = self._runner.run_alone(Candidate(setup, None, self._turns_max))
                if outcome and self._fails(outcome):
                    self.best = outcome
                    return

    def _fails(self, outcome: ProgramOutcome) -> bool:
        # A hang is another bug, and nothing would stop the replay of a long candidate at the same point.
        unwanted = {(UNKNOWN, HANG), (UNKNOWN, TOO_LONG)} - {self.kind}
        if not outcome.find(self.kind) or any(map(outcome.find, unwanted)):
            return False
        # A lost write and a stale read fail the same check, but have different causes.
        if self.kind[0] == DurabilityCheck.name and outcome.has_lost_write != self._failing.has_lost_write:
            return False
        # Without a fault or latency, the clients can send more requests, and the nodes many more messages. Nobody has
        # to read the packets of servers.
        return (
            len(outcome.started) <= len(self._failing.started)
            and len(outcome.injected) <= len(self._failing.injected)
            and (outcome.messages <= self._failing.messages or outcome.setup.options.servers is not None)
            and self._keeps_cause(outcome)
        )

    def _keep(self, outcome: ProgramOutcome) -> None:
        self.best = outcome
        self.setup = self._trim(outcome)
        if not outcome.find((UNKNOWN, CUT_SHORT)):
            self._complete = outcome
        if len(self.setup.faults) <= 1 and scale_budget(outcome) == 1:  # a larger budget has served its purpose
            self._cost_max = min(self._cost_max, self._cost + self._effort * COST_MAX)
        self._progress(outcome)

    def _trim(self, outcome: ProgramOutcome) -> ProgramSetup:
        if self.kind[0] == UNKNOWN:  # the limits that stop a run depend on its planned size
            return outcome.setup
        end_us = outcome.ended_us
        if self.is_live and outcome.began_us:
            end_us = min(end_us, outcome.violated_us[self.kind[0]] + MS)
        return edits.end_at(replace(outcome.setup, operations=outcome.started), end_us)


def _size(setup: ProgramSetup) -> tuple[int, int, Micros]:
    conditions = setup.stalls_threads + bool(setup.options.latency_us) + len(setup.holds)
    return len(setup.faults), len(setup.operations) + conditions, setup.duration_us


# ---- time and conditions --------------------------------------------------------------------------------------------


def _end_sooner(search: Shrinker) -> None:
    """Drop the end of the run. No other edit is as safe for a bug that depends on timing."""
    setup = search.setup
    ends_us = [search.violated_us + MS]
    if search.best.cited:  # the fault that loses a write comes after it
        ends_us += [search.best.cited[-1].at_us + margin_us for margin_us in (SECOND, 4 * SECOND)]
    elif search.violated_us > setup.duration_us:
        ends_us += [setup.duration_us * quarters // 4 for quarters in (1, 2, 3)]
    search.try_first(edits.end_at(setup, end_us) for end_us in ends_us if end_us < setup.duration_us - SECOND)


def _shorten(search: Shrinker) -> None:
    """Remove the idle time after the last input, and before the first. The nodes may need some, as for an election."""
    setup = search.setup
    times_us = [each.at_us for each in setup.operations] + [line.at_us for line in edits.list_faults(setup)]
    last_us = max(times_us + [line.at_us for line in search.best.injected], default=0)
    ends_us = (last_us + margin_us for margin_us in (10 * MS, SECOND, 4 * SECOND))
    search.try_first(edits.end_at(setup, end_us) for end_us in ends_us if end_us < setup.duration_us - SECOND)
    search.try_first(edits.start_at(search.setup, min(times_us, default=0) - idle_us) for idle_us in (0, 5 * SECOND))


def _simplify_conditions(search: Shrinker) -> None:
    """Try without thread stalls and latency, and then without one of them."""
    setup = instant = search.setup
    if setup.options.latency_us:
        instant = replace(setup, options=replace(setup.options, latency_us=0, latency_distribution="constant"))
    search.try_first([replace(instant, stalls_threads=False), replace(setup, stalls_threads=False), instant])


# ---- faults ---------------------------------------------------------------------------------------------------------


def _keep_nearest_faults(search: Shrinker) -> None:
    """Try only the few faults that are nearest to the violation, and only the time around them."""
    setup, best = search.setup, search.best
    cited_us = [each.at_us for each in best.cited] or [min(search.violated_us, setup.duration_us)]
    # With fewer faults, the violation may come a little later, so the guesses include what `setup` omits.
    whole = replace(setup, operations=best.started, duration_us=best.ended_us)

    def find_distance_us(line: ScriptLine) -> Micros:
        return max(0, line.at_us - cited_us[-1], cited_us[-1] - edits.find_end_us(setup, line))

    faults = sorted(edits.list_faults(setup), key=lambda line: (find_distance_us(line), -line.at_us))
    guesses = []
    for kept in filter(None, (faults[:1], faults[1:2], faults[:2], faults[:_FEW_FAULTS])):
        first_us = min(cited_us[0], *(line.at_us for line in kept))
        last_us = max(cited_us[-1], *(edits.find_end_us(whole, line) for line in kept))
        guess = edits.start_at(edits.end_at(edits.with_faults(whole, kept), last_us + SECOND), first_us - _LEAD_US)
        guesses.append(guess)
        if len(kept) < len(faults) and best.has_changed_leader:  # the others may only have decided who leads
            guesses += edits.rotate_partition(guess)
    search.try_first(guess for guess in guesses if _size(guess) < _size(setup))


def _remove_faults(search: Shrinker) -> None:
    """Try without any fault, then without all faults of one kind, and then without ever smaller groups."""

    def try_faults(choices: Iterable[Sequence[ScriptLine]]) -> int | None:
        return search.try_first(edits.with_faults(search.setup, each) if each else search.setup for each in choices)

    def list_faults() -> list[ScriptLine]:
        return edits.list_faults(search.setup)

    if not (search.needs_fault and search.setup.options.servers):  # a second attempt rarely pays for a slow run
        search.needs_fault = search.try_first([edits.with_faults(search.setup, ())]) is None
    faults = list_faults()
    verbs = [verb for verb, count in Counter(line.command.verb for line in faults).most_common() if count > 2]
    _remove_groups([[line for line in faults if line.command.verb == verb] for verb in verbs], list_faults, try_faults)
    _remove_items(list_faults, try_faults)


def _remove_points(search: Shrinker) -> None:
    """Try a plain fault in place of each one at a crash point or milestone: some time before that, or else after it."""
    for point in search.setup.holds:
        setup = search.setup
        guesses = [setup.with_holds([each for each in setup.holds if each != point])]
        later = (line for line in search.best.injected if line.at_us >= point.at_us)
        if struck := next((line for line in later if point.holds(replace(line, at_us=point.at_us))), None):
            plain = replace(struck, at_us=struck.at_us + _PAST_POINT_US)
            lines = [plain if point.holds(line) else line for line in edits.list_faults(setup)]
            guesses.append(
                replace(edits.with_faults(setup, lines), duration_us=max(setup.duration_us, plain.at_us + MS))
            )
        search.try_first(guesses)


# ---- applications ---------------------------------------------------------------------------------------------------


def _shrink_application(search: Shrinker) -> None:
    """Each run starts a whole stack, so take only the steps that simplify the story."""
    quick = [
        line
        for line in edits.list_faults(search.setup)
        if edits.find_end_us(search.setup, line) - line.at_us < _LONG_US
    ]
    if len(quick) < len(search.setup.faults):  # without the long pause, all further runs are much cheaper
        search.try_first([_close_gaps(edits.with_faults(search.setup, quick))])
    _end_after_guilty_fault(search)
    _keep_nearest_faults(search)
    _keep_aimed_fault(search)
    _remove_faults(search)
    _remove_points(search)
    _shorten_aimed_pause(search)
    if search.setup.faults:
        search.try_first([_close_gaps(search.setup)])
    else:
        _end_sooner(search)


def _close_gaps(setup: ProgramSetup) -> ProgramSetup:
    return setup if setup.script else edits.close_gaps(setup, _AFTERMATH_US)


def _end_after_guilty_fault(search: Shrinker) -> None:
    """Bisect for the fewest first faults that fail. An application's check runs last, so its time says nothing."""
    setup = search.setup
    faults = edits.list_faults(setup)
    passing, failing = 0, len(faults)
    while failing - passing > 1 and not search.is_budget_spent():
        count = (passing + failing) // 2
        end_us = max(edits.find_end_us(setup, line) for line in faults[:count]) + _AFTERMATH_US
        if search.try_first([edits.end_at(edits.with_faults(setup, faults[:count]), end_us)]) is None:
            passing = count
        else:
            failing = count


def _keep_aimed_fault(search: Shrinker) -> None:
    """Try the last aimed fault alone, at a request like the one that it struck.

    Without an earlier pause, that request comes sooner. At its old time, the fault would strike an empty poll or
    nothing at all, and the pause would seem to be a cause.
    """
    setup = search.setup
    faults = edits.list_faults(setup)
    if len(faults) < 2:
        return
    guesses: list[ScriptLine] = []
    for line in faults:
        if isinstance(line.command, model.Aimable) and line.command.after:
            pattern = Pattern.parse(line.command.after)._replace(needs_data=True)
            sooner = replace(line, at_us=faults[0].at_us)
            guesses = [replace(sooner, command=replace(line.command, after=pattern.format())), sooner]
    search.try_first(edits.with_faults(setup, [guess]) for guess in dict.fromkeys(guesses))


def _shorten_aimed_pause(search: Shrinker) -> None:
    """Try the shorter lengths of a sole aimed pause, which then hints at the lease or the timeout that it outlasts."""
    setup = search.setup
    match edits.list_faults(setup):
        case [ScriptLine(command=model.Pause(after=after) as pause) as line] if after:
            lines = [replace(line, command=replace(pause, for_us=each)) for each in PAUSE_LENGTHS_US]
            search.try_first(
                edits.end_at(edits.with_faults(setup, [each]), edits.find_end_us(setup, each) + _AFTERMATH_US)
                for each in lines
                if edits.find_end_us(setup, each) < edits.find_end_us(setup, line)
            )


# ---- operations -----------------------------------------------------------------------------------------------------


def _keep_cited(search: Shrinker) -> None:
    """Try only the operations of the witness, and then ever larger sets. This often saves a long search."""
    best, operations = search.best, search.setup.operations
    guesses = [best.cited, best.related]
    if best.cited:
        earlier = tuple(each for each in operations if each.at_us <= best.cited[-1].at_us)
        guesses += [tuple(each for each in earlier if each.at_us >= best.cited[0].at_us), earlier]
    elif search.is_live:  # the last ones have probably triggered the violation
        guesses += [operations[-count:] for count in (1, 4, 16)]
    search.try_operations([each for each in operations if each in guess] for guess in map(set, guesses))


def _remove_operations(search: Shrinker) -> None:
    _keep_cited(search)
    _remove_items(lambda: search.setup.operations, search.try_operations, spared=search.best.cited)


# ---- delta debugging ------------------------------------------------------------------------------------------------


def _remove_items[Item](
    list_items: Callable[[], Sequence[Item]],
    try_items: Callable[[Iterable[Sequence[Item]]], int | None],
    spared: Container[Item] = (),
) -> None:
    """Try removing each half of the items, then each quarter, and so on. Remove the `spared` ones only singly."""
    size = len(list_items()) + 1
    while size > 1 and (items := list_items()):
        size = (min(size, len(items)) + 1) // 2
        removable = [item for item in items if size == 1 or item not in spared]
        # Later items are first, because removing one leaves the run before it unchanged.
        starts = reversed(range(0, len(removable), size))
        _remove_groups([removable[start : start + size] for start in starts], list_items, try_items)


def _remove_groups[Item](
    groups: Sequence[Sequence[Item]],
    list_items: Callable[[], Sequence[Item]],
    try_items: Callable[[Iterable[Sequence[Item]]], int | None],
) -> None:
    while groups:
        index = try_items([item for item in list_items() if item not in group] for group in map(set, groups))
        groups = [] if index is None else groups[index + 1 :]
