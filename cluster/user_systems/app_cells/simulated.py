"""`SimulatedRunner`: runs the baseline and the cells in the simulator, all with one seed.

A cell is thus the same as the baseline until its fault strikes.
"""

import msgspec
from msgspec.structs import replace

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
from cluster.user_systems.sim.run.signature import sign
from cluster.user_systems.sim.search import lateness
from cluster.user_systems.sim.servers.files import SERVER_SEEDS, add_servers
from cluster.user_systems.sim.setup import ProgramSetup, check_setup


class SimulatedRunner(msgspec.Struct, frozen=True):
    program: Program
    file: ServerFile
    seed: int = 0

    def run_baseline(self, work_us: Micros) -> Run:
        return self._run(self._build_setup(work_us))

    def run_cell(self, fault: Fault) -> Run:
        setup = self._build_setup(fault.work_us)
        armed_s = 0 if fault.after else fault.at_us / SECOND
        line = f"at {armed_s:.10g} {fault.command}"
        return self._run(replace(setup, script=(line,), options=fault.apply(setup.options)))

    def _build_plan(self, work_us: Micros | None = None, faults: str | None = None) -> SweepPlan:
        options = add_servers(UserNodeOptions(command=()), self.file)
        return build_plan(options, self.file.nodes, 1, varies_latency=False, duration_us=work_us, faults=faults)

    def _build_setup(self, work_us: Micros) -> ProgramSetup:
        return choose_setup(self._build_plan(work_us, "none"), self.seed)

    def _run(self, setup: ProgramSetup) -> Run:
        check_setup(setup)
        items: list[Event | HistoryLine] = []
        outcome = run_program(self.program.launcher, setup, record_into(items))
        reason = outcome.undecided.evidence if outcome.undecided else outcome.reason
        return Run(items=items, verdict=outcome.verdict, reason=reason, outcome=outcome)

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
