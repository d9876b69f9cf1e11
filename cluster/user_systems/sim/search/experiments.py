"""Finds the causes of a failure, by running its setup again with one event undone at a time.

An event is *decisive* if all of these hold:
- Without it, the failure is gone, and no other one takes its place.
- The operations of the witness still complete. A read that times out cannot be stale, but nothing was fixed.
- If the change has a control, the control still fails. Otherwise any disturbance would have hidden the failure.

For example, a run fails after m31 was overtaken by m36. The change delivers m31 in order, and its control delivers m31
one microsecond earlier, but still after m36. If the first rerun passes and the second fails, the reordering is a cause.

Changes of one kind form a *family*, which is tested in batches of 1, 1, 2, 4… changes. If the failure survives a batch
of eight dropped messages, one rerun has ruled out all eight. Otherwise the batch is halved, until one change remains.
"""

import sys
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.check.violation import UNKNOWN, VIOLATED
from cluster.core.errors import EnvironmentFailed
from cluster.core.types import SECOND, Micros
from cluster.failure_story.applications.driver_stops import is_explained_by_stop
from cluster.failure_story.diagnosis import UNRECOVERED, Cause, Diagnosis
from cluster.failure_story.records import StoryRecords
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.traffic import PHASE_RUNNING, PhaseChanged
from cluster.telemetry.events import CheckStatusChanged, Event, FaultEnded
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from cluster.user_systems.application.recovery import RECOVERY_MAX_US
from cluster.user_systems.sim.driver import record_into, run_program
from cluster.user_systems.sim.run.launcher import Launcher, OutOfTime
from cluster.user_systems.sim.run.outcome import Finding, ProgramOutcome
from cluster.user_systems.sim.search.changes import Change, Edit, RunChanges, list_records
from cluster.user_systems.sim.setup import DURATION_MAX_US, ProgramSetup

RUNS_MAX: Final = 60
COST_MAX: Final = 80_000  # over all runs, so that a large run gets fewer experiments
_CAUSES_MAX = 5
_DECISIVE_MAX = {"fault": _CAUSES_MAX, "overtaken": 2, "late": 2}  # per family; 1 for the others

# Identifies an operation across runs: its node, type, key, and start time, which is 0 for a final read.
_OperationKey = tuple[str, str, str, Micros]


class _Rerun(NamedTuple):
    has_failure: bool
    passes: bool
    ignores_stop: bool = False  # whether it passes only apart from what a driver's stop signal has caused


class _Family:
    """The search among similar changes. `batches` holds the untested ones, in batches that double in size."""

    def __init__(self, changes: list[Change]) -> None:
        self.batches = [changes[2**power // 2 : 2**power] for power in range((len(changes) - 1).bit_length() + 1)]
        self.found: list[Cause] = []
        self._found_max = _DECISIVE_MAX.get(changes[0].cause.kind, 1)

    @property
    def is_done(self) -> bool:
        return not self.batches or len(self.found) >= self._found_max


def diagnose(
    launcher: Launcher,
    outcome: ProgramOutcome,
    recorded: Sequence[Event | HistoryLine],
    finding: Finding,
    progress: Callable[[int, int], None] = lambda _number, _count: None,
    effort: int = 1,
) -> Diagnosis:
    """Find the decisive events of a recorded run, with `effort` times the usual budget.

    `progress` receives the number of each rerun, and the budget. At the launcher's deadline, the causes so far are
    returned.
    """
    return _Experiments(launcher, outcome, recorded, finding, progress, effort).run()


def wait_for_recovery(launcher: Launcher, setup: ProgramSetup) -> ProgramOutcome:
    """Repeat a run, but leave the nodes alone for a long time between the end of the faults and the final reads."""
    heal = f"at {setup.duration_us / SECOND:.6f} heal"
    duration_us = min(setup.duration_us + RECOVERY_MAX_US, DURATION_MAX_US)
    return run_program(launcher, replace(setup, faults=(*setup.faults, heal), duration_us=duration_us))


def skip_experiments(finding: Finding) -> Diagnosis:
    """Return what is known about a finding without any rerun."""
    unknown = (finding.evidence, *finding.witness) if finding.check == UNKNOWN else ()
    return Diagnosis(finding.check, unknown=unknown, code=finding.code, node=finding.node)


class _Experiments:
    def __init__(
        self,
        launcher: Launcher,
        outcome: ProgramOutcome,
        recorded: Sequence[Event | HistoryLine],
        finding: Finding,
        progress: Callable[[int, int], None],
        effort: int,
    ) -> None:
        self._launcher = launcher
        self._outcome = outcome
        self._finding = finding
        self._progress = progress
        self._changes = RunChanges(outcome, recorded)
        completed = _list_completed(recorded)
        cited = {each.request_id for event in recorded if isinstance(event, RunChecked) for each in event.cited}
        # Without a witness, the operations that shrinking has left stand in for it.
        self._witness = {key for request, key in completed.items() if request in cited or not finding.witness}
        reports = (event for event in recorded if isinstance(event, CheckStatusChanged) and event.state == VIOLATED)
        self._failed_us = next((each.at_us for each in reports if each.check_name == finding.check), sys.maxsize)
        self._runs_max = min(effort * RUNS_MAX, effort * COST_MAX // outcome.cost)
        self._runs = 0
        self._cost_left = effort * COST_MAX  # a change can make a run much longer, or hang it
        self._early_faults = _list_early_faults(recorded, cited)
        self._is_stop_cause = self._finds_only_stopped_work(recorded)

    def run(self) -> Diagnosis:
        candidates = (
            [change for change in changes if change.cause.at_us <= self._failed_us]
            for changes in self._changes.list_families()
        )
        families = [_Family(changes) for changes in sorted(candidates, key=len) if changes]
        with suppress(OutOfTime):
            self._search_all(families)
        causes = _rank([family.found for family in families], self._early_faults)
        if self._finding.code == UNRECOVERED:  # the likely bug is a missing retry
            causes.sort(key=lambda cause: cause.kind != "lost")
        return replace(
            skip_experiments(self._finding),
            causes=tuple(causes[:_CAUSES_MAX]),
            runs=self._runs,
            runs_max=self._runs_max,
            untested=sum(len(batch) for family in families if not family.is_done for batch in family.batches),
        )

    def _search_all(self, families: Sequence[_Family]) -> None:
        if families and self._runs_max > 2 and (self._changes.is_exact or self._rerun(()).has_failure):
            # Each family gets an equal share of the remaining budget, and then whatever the others have left.
            for index, family in enumerate(families):
                self._search(family, self._runs + (self._runs_max - self._runs) // (len(families) - index))
            for family in families:
                self._search(family, self._runs_max)

    def _search(self, family: _Family, runs_max: int) -> None:
        """Test the family's batches. If the failure survives a batch, none of its changes is tried alone."""
        batches = family.batches
        while not family.is_done and self._can_rerun(runs_max - bool(batches[0][0].control)):
            rerun = self._rerun(change.undo for change in batches[0])
            batch = batches.pop(0)  # only now, so that it counts as untested if the time runs out
            if rerun.has_failure:
                continue
            change = batch[0]
            if middle := len(batch) // 2:
                batches[:0] = [batch[:middle], batch[middle:]]
            elif rerun.passes and (change.control is None or self._rerun([change.control]).has_failure):
                cause = self._narrow(change, runs_max).cause
                if rerun.ignores_stop:
                    caveat = ", and apart from work that faultline's stop signal interrupts"
                    cause = replace(cause, text=cause.text + caveat, condition=cause.condition + caveat)
                result = "the service works" if self._finding.code == UNRECOVERED else "the check passes"
                family.found.append(replace(cause, text=f"{cause.text}, {result}"))

    def _narrow(self, change: Change, runs_max: int) -> Change:
        """Bisect for the smallest variant of a decisive change that still passes."""
        variants = self._changes.list_variants(change)
        while (middle := len(variants) // 2) and self._can_rerun(runs_max):
            variants = variants[middle:] if self._rerun([variants[middle].undo]).passes else variants[:middle]
        return variants[0]

    def _can_rerun(self, runs_max: int) -> bool:
        return self._runs < runs_max and self._cost_left > 0

    def _rerun(self, edits: Iterable[Edit]) -> _Rerun:
        self._runs += 1
        self._progress(self._runs, self._runs_max)
        setup = self._changes.setup
        for edit in edits:
            setup = edit(setup)
        recorded: list[Event | HistoryLine] = []
        try:
            outcome = run_program(self._launcher, setup, record_into(recorded))
        except EnvironmentFailed:  # a node that fails to start has another bug
            return _Rerun(has_failure=False, passes=False)
        self._cost_left -= outcome.cost
        ignores_stop = not self._is_stop_cause and self._finds_only_stopped_work(recorded)
        if ignores_stop:
            others = tuple(each for each in outcome.findings if each.kind != self._finding.kind)
            outcome = replace(outcome, findings=others)
        passes = (
            outcome.undecided is None
            and not (self._finding.code == UNRECOVERED and outcome.downtime_us)
            and all(each.check != self._finding.check and self._outcome.find(each.kind) for each in outcome.findings)
            and self._witness <= set(_list_completed(recorded).values())
        )
        return _Rerun(outcome.find(self._finding.kind) is not None, passes, ignores_stop)

    def _finds_only_stopped_work(self, recorded: Sequence[Event | HistoryLine]) -> bool:
        if self._finding.output is None:
            return False
        return is_explained_by_stop(StoryRecords(recorded), self._finding.check)


def _list_completed(recorded: Sequence[Event | HistoryLine]) -> dict[int, _OperationKey]:
    """Return the operations that the nodes executed and responded to, by the ID of their request."""
    records = list_records(recorded)
    phases = (event for event in recorded if isinstance(event, PhaseChanged))
    began_us = next((event.at_us for event in phases if event.phase == PHASE_RUNNING), 0)
    invoked: dict[int, HistoryLine] = {}
    completed = {}
    for line in recorded:
        if not isinstance(line, HistoryLine):
            continue
        if line.kind == "invoke":
            invoked[line.process] = line
        elif (line.kind == "ok" or line.error == NOT_SWAPPED) and (request := invoked[line.process].message_id):
            # A request to a server is not logged, and can go to whichever server leads.
            node, sent_us = (line.node, records[request].sent_us) if records else ("", invoked[line.process].at_us)
            completed[request] = (node, line.f, line.key, 0 if line.is_final else sent_us - began_us)
    return completed


def _list_early_faults(recorded: Sequence[Event | HistoryLine], cited: set[int]) -> set[int]:
    """Return the IDs of the faults that ended before any cited operation of the workload began."""
    lines = (line for line in recorded if isinstance(line, HistoryLine) and not line.is_final)
    first_us = min((line.at_us for line in lines if line.message_id in cited), default=0)
    return {event.id for event in recorded if isinstance(event, FaultEnded) and event.at_us < first_us}


def _rank(found: Sequence[Sequence[Cause]], early_faults: set[int]) -> list[Cause]:
    """Order the causes: the first single event of each family, the faults, and then the rest."""
    events = [family for family in found if family and family[0].kind != "fault"]
    first = sorted((family[0] for family in events), key=lambda cause: cause.kind == "lost")
    named = {number for cause in first for number in cause.messages[:1]}
    faults = [cause for family in found for cause in family if cause.kind == "fault"]
    # Early faults often only decide who leads, and later ones only expose the damage. A fault adds little if its
    # message is already listed.
    faults.sort(key=lambda cause: (not named.isdisjoint(cause.messages), cause.number in early_faults, cause.at_us))
    return [*first, *faults, *(cause for family in events for cause in family[1:])]
