"""`SimulatedRunner`: runs the baseline and the cells in the simulator, all with one seed.

A cell is thus the same as the baseline until its fault strikes. The baseline starts the application, and the cells
run in copies of it (see `sim.started`), provided that a copy first repeats the baseline exactly.
"""

from threading import get_ident

import msgspec
from msgspec.structs import replace

from cluster.core.errors import FaultlineError
from cluster.core.types import SECOND, Micros
from cluster.failure_story.diagnosis import Diagnosis, LateResult
from cluster.server_file.model import ServerFile
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.app_cells.runs import Fault, Run
from cluster.user_systems.sim.driver import record_into, run_program
from cluster.user_systems.sim.plan import SweepPlan, build_plan, choose_setup
from cluster.user_systems.sim.repros.repro import Program, ProgramRepro
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.run.signature import sign
from cluster.user_systems.sim.runtimes.native.copying.remote import CopyFailed
from cluster.user_systems.sim.search import lateness
from cluster.user_systems.sim.servers.files import SERVER_SEEDS, add_servers
from cluster.user_systems.sim.setup import ProgramSetup, check_setup
from cluster.user_systems.sim.started.application import StartedApplication

# Each worker has its own. A worker of Dask is a thread.
_started: dict[int, StartedApplication] = {}


class SimulatedRunner(msgspec.Struct):
    """Call `close` at the end. In other processes, the copies of the application end with those.

    Attributes:
        start_hash: That of the baseline's start, once a copy has reproduced the baseline. Until then, no cell uses one.
        obstacle: Why the application cannot be copied, or "". It completes "because …".
    """

    program: Program
    file: ServerFile
    seed: int = 0
    start_hash: str = ""
    obstacle: str = ""

    def run_baseline(self, work_us: Micros) -> Run:
        setup = self._build_setup(work_us)
        check_setup(setup)
        try:
            result = self._start_again().start(setup, continues=True)
        except CopyFailed as error:
            self.obstacle = str(error)
            return self._run_fresh(setup)
        self.obstacle = result.obstacle
        return _build_run(result.outcome, result.items)

    def repeat_baseline(self, baseline: Run, work_us: Micros) -> Run:
        setup = self._build_setup(work_us)
        if not self.obstacle:
            try:
                return self._reproduce(baseline, setup)
            except FaultlineError as error:
                self.obstacle = str(error)
        self.close()
        run = self._run_fresh(setup)
        return replace(run, start_note=f"each cell starts the application again, because {self.obstacle}")

    def _reproduce(self, baseline: Run, setup: ProgramSetup) -> Run:
        assert baseline.outcome is not None
        result = _started[get_ident()].branch(setup)
        if (result.outcome.trace_hash, result.outcome.verdict) != (baseline.outcome.trace_hash, baseline.verdict):
            raise CopyFailed("a copy of it did not repeat the run without faults exactly")
        self.start_hash = result.start_hash
        return _build_run(result.outcome, result.items)

    def run_cell(self, fault: Fault) -> Run:
        setup = self._build_setup(fault.work_us)
        armed_s = 0 if fault.after else fault.at_us / SECOND
        line = f"at {armed_s:.10g} {fault.command}"
        setup = replace(setup, script=(line,), options=fault.apply(setup.options))
        check_setup(setup)
        if not self.start_hash:
            return self._run_fresh(setup)
        try:
            result = self._find_started(fault.work_us).branch(setup)
        except CopyFailed as error:
            self.close()
            return replace(self._run_fresh(setup), start_note=f"it started the application again, because {error}")
        if result.obstacle:  # this run has spoiled the snapshot
            self.close()
        return _build_run(result.outcome, result.items)

    def _find_started(self, work_us: Micros) -> StartedApplication:
        started = _started.get(get_ident())
        if started is None or started.start_hash != self.start_hash or started.has_ended:
            started = self._start_again()
            result = started.start(self._build_setup(work_us), continues=False)
            if result.obstacle or result.start_hash != self.start_hash:
                raise CopyFailed(result.obstacle or "it has started differently in another process")
        return started

    def _start_again(self) -> StartedApplication:
        self.close()
        started = _started[get_ident()] = StartedApplication(self.program.launcher)
        return started

    def close(self) -> None:
        if started := _started.pop(get_ident(), None):
            started.close()

    def _build_plan(self, work_us: Micros | None = None, faults: str | None = None) -> SweepPlan:
        options = add_servers(UserNodeOptions(command=()), self.file)
        return build_plan(options, self.file.nodes, 1, varies_latency=False, duration_us=work_us, faults=faults)

    def _build_setup(self, work_us: Micros) -> ProgramSetup:
        return choose_setup(self._build_plan(work_us, "none"), self.seed)

    def _run_fresh(self, setup: ProgramSetup) -> Run:
        items: list[Event | HistoryLine] = []
        return _build_run(run_program(self.program.launcher, setup, record_into(items)), items)

    def continue_run(self, run: Run, check: str) -> LateResult | None:
        assert run.outcome is not None
        launcher = self.program.launcher
        late = lateness.continue_run(launcher, run.outcome, check, lateness.QUICK_TURNS_MAX, lambda *_: None)
        return late and replace(late, is_budget_spent=False)  # a table has no room for that in every story

    def encode_failure(self, run: Run, diagnosis: Diagnosis) -> tuple[str, bytes]:
        outcome = run.outcome
        assert outcome is not None
        finding = next(each for each in outcome.findings if each.check == diagnosis.check)
        plan = self._build_plan()  # once the repro passes, `sim --repro` confirms the fix with these random faults
        repro = ProgramRepro(
            program=self.program.identity,
            finding=finding,
            signatures=(sign(outcome, finding.kind),),
            diagnosis=diagnosis,
            trace_hash=outcome.trace_hash,
            plan=plan,
            seeds=(self.seed, self.seed + SERVER_SEEDS - 1),
            setup=outcome.setup,
        )
        return ".json", self.program.encode_repro(repro, outcome, run.items)


def _build_run(outcome: ProgramOutcome, items: list[Event | HistoryLine]) -> Run:
    reason = outcome.undecided.evidence if outcome.undecided else outcome.reason
    return Run(items=items, verdict=outcome.verdict, reason=reason, outcome=outcome)
