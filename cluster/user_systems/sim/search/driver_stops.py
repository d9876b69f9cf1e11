"""`StopTest`: tells a failure that the drivers' stop signal has caused from a bug that fails the same check.

Every edit of a run moves the signal within a driver's loop. So a run without the guilty fault can still fail, and a
search that trusted the check alone would replace a real bug by a half-done step.
"""

from msgspec.structs import replace

from cluster.core.types import MS
from cluster.failure_story.applications.driver_stops import Reach, describe_stop_doubt, suspect_stops
from cluster.failure_story.records import StoryRecords
from cluster.telemetry.verdict import Verdict
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.search.candidates import Candidate, CandidateRunner
from cluster.user_systems.sim.search.shrink import limit_turns

# Irregular, so that they fall into different parts of a loop with a round period. Each costs a run.
_DELAYS_US = (37 * MS, 113 * MS, 271 * MS, 589 * MS)


class StopTest:
    def __init__(self, launcher: Launcher) -> None:
        self.launcher = launcher
        self._results: dict[tuple[str, tuple[str, str]], bool] = {}  # by trace hash and kind

    def excuse(self, outcome: ProgramOutcome) -> ProgramOutcome:
        """Return the outcome as an undecided one if the signal explains all of its failures."""
        if not outcome.findings or not all(self.is_cause(outcome, each.kind) for each in outcome.findings):
            return outcome
        first = outcome.findings[0]
        reason = f"{first.check}: {describe_stop_doubt(first.evidence)}"
        return replace(outcome, verdict=Verdict.UNKNOWN, reason=reason, findings=(), undecided=None)

    def keeps_cause(self, original: ProgramOutcome, kind: tuple[str, str], edited: ProgramOutcome) -> bool:
        """Return False if the signal explains the failure of the `edited` run, but not that of the `original`."""
        return edited is original or not self.is_cause(edited, kind) or self.is_cause(original, kind)

    def is_cause(self, outcome: ProgramOutcome, kind: tuple[str, str]) -> bool:
        if kind[0] not in self.launcher.kind.checks or not self.launcher.kind.drivers:
            return False
        key = (outcome.trace_hash, kind)
        if key not in self._results:
            self._results[key] = self._test(outcome, kind)
        return self._results[key]

    def _test(self, outcome: ProgramOutcome, kind: tuple[str, str]) -> bool:
        records = StoryRecords()
        run_program(self.launcher, outcome.setup, records.add)
        suspicion = suspect_stops(records, kind[0])
        if suspicion is None:
            return False
        if suspicion.reach is Reach.UNKNOWN:
            return self._passes_with_later_stop(outcome, kind)
        return suspicion.reach is Reach.ALL

    def _passes_with_later_stop(self, outcome: ProgramOutcome, kind: tuple[str, str]) -> bool:
        runner = CandidateRunner(self.launcher)
        for delay_us in _DELAYS_US:
            setup = replace(outcome.setup, duration_us=outcome.setup.duration_us + delay_us)
            rerun = runner.run_alone(Candidate(setup, None, limit_turns(outcome)))
            if rerun and not rerun.undecided and not rerun.find(kind):
                return True
        return False
