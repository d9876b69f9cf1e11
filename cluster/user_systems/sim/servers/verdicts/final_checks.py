"""`FinalChecks`: reads all data after the faults, and fails the recovery check if no fault excuses a dead cluster."""

from collections.abc import Callable, Sequence
from typing import Final

from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.script import ScriptLine
from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.user_systems.application.recovery import WAIT_MAX_US
from cluster.user_systems.checking.checkers import RECOVERY
from cluster.user_systems.protocol import control
from cluster.user_systems.sim.run.operations import Invocations
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.servers.actions import SimulatedActions
from cluster.user_systems.sim.servers.engine import ServerEngine
from cluster.user_systems.sim.servers.fleet import ServerFleet
from cluster.user_systems.sim.servers.verdicts.recovery import RecoveryProbe, choose_wait_us, find_lasting_fault
from cluster.user_systems.sim.setup import ProgramSetup

_EXCUSED_WAIT_US: Final[Micros] = 10 * SECOND  # for a write whose failure is only worth a note


class FinalChecks:
    """Call `record_healed` and `read_all_data`, then `check_reads`, and `check_writes` last.

    Args:
        injected: The faults that have begun. The list grows during the run.
        run_until: Advances the simulation until a condition holds.

    Attributes:
        unwritable_note: Set if no server accepted a write, but a fault excuses that.
    """

    def __init__(
        self,
        setup: ProgramSetup,
        engine: ServerEngine,
        nodes: ServerFleet,
        actions: SimulatedActions,
        probe: RecoveryProbe,
        *,
        injected: Sequence[ScriptLine],
        find_leader: Callable[[], NodeId | None],
        run_until: Callable[[Callable[[], bool]], None],
        report_problem: Callable[[control.Problem], None],
    ) -> None:
        self._setup = setup
        self._engine = engine
        self._nodes = nodes
        self._actions = actions
        self._probe = probe
        self._injected = injected
        self._find_leader = find_leader
        self._run_until = run_until
        self._report_problem = report_problem
        self._clock = engine.loop.clock
        self._has_wiped = False
        self._ended_us: Micros = 0
        self._healed_us: Micros = 0
        self.unwritable_note = ""

    def record_wipe(self) -> None:
        self._has_wiped = True

    def record_healed(self, ended_us: Micros) -> None:
        """Record that all faults and actions are over now. The workload ended at `ended_us`, on the setup's scale."""
        self._ended_us = ended_us
        self._healed_us = self._clock.lab_us

    def read_all_data(self) -> None:
        workload = self._engine.cluster.workload
        workload.request_final_reads()
        self._run_until(lambda: workload.is_finished)

    def check_reads(self) -> None:
        probe = self._probe
        read = probe.choose_read()
        if read is None:
            return
        ready_timeout_us = self._setup.options.init_timeout_us
        wait_us = choose_wait_us(ready_timeout_us, self._injected, self._ended_us)
        if excuse := self._excuse_outage(wait_us):
            probe.hint = f"even a correct cluster may stay down after {excuse}; read its logs (--log-dir)"
            return
        probing = probe.run(lambda: read, self._healed_us + wait_us, ready_timeout_us)
        self._run_until(self._engine.observe(probing).done)
        if probe.has_recovered:
            self.read_all_data()
        elif probe.errors:
            self._report_dead("read acknowledged data", ViolationDetail())

    def check_writes(self) -> None:
        probe = self._probe
        if self._engine.is_dead or probe.hint or not probe.write_types:
            return
        ready_timeout_us = self._setup.options.init_timeout_us
        wait_us = choose_wait_us(ready_timeout_us, self._injected, self._ended_us)
        if excuse := self._excuse_outage(wait_us) or find_lasting_fault(self._injected):
            attempt = self._engine.observe(probe.try_until(probe.choose_write, self._clock.lab_us + _EXCUSED_WAIT_US))
            self._run_until(attempt.done)
            if errors := attempt.result():
                self.unwritable_note = (
                    f"no server accepted a write at the end of the run ({next(iter(errors.values()))}), "
                    f"but even a correct cluster may refuse them after {excuse}"
                )
            return
        probing = probe.run(probe.choose_write, self._healed_us + wait_us, ready_timeout_us)
        self._run_until(self._engine.observe(probing).done)
        # A leader without a `client` may accept the writes that no client can send to it.
        leaders = [each for each in self._engine.sandbox.servers if each.node == self._find_leader()]
        if probe.errors and leaders and not leaders[0].client:
            probe.hint = f"no client could write, but the leader, {leaders[0].name}, has no `client`"
        elif probe.errors:
            self._report_dead("accept a write", ViolationDetail(operation="write"))

    def _report_dead(self, ability: str, detail: ViolationDetail) -> None:
        cluster = self._engine.cluster
        node = next(filter(cluster.find_progress, self._setup.nodes), next(iter(self._probe.errors)))
        detail = replace(detail, progress=cluster.find_progress(node))
        self._engine.is_dead = True
        waited_s = (self._clock.lab_us - self._healed_us) // SECOND
        since = "all faults" if self._injected else "the workload"
        error = next(iter(self._probe.errors.values()))
        text = f"no server could {ability} {waited_s} s after {since} had ended: {error}"
        self._report_problem(control.Problem(node, control.ProblemKind.DEAD, text, detail=detail))

    def _excuse_outage(self, wait_us: Micros) -> str:
        """Name an event after which a correct cluster may need an operator, or return ""."""
        for line in self._injected:
            if isinstance(line.command, model.Action) and self._actions.may_have_done_harm(line.command):
                return f"the action {line.command.name}"
        if self._has_wiped:
            return "a wipe"
        if any(map(self._nodes.is_missing, self._setup.nodes)):  # a crash has its own check
            return "a server's exit"
        if any(map(self._nodes.has_survived_disk_error, self._setup.nodes)):  # refusing is as safe as exiting
            return "a disk error without a restart"
        return "so long a fault, skew or `ready_timeout`" if wait_us > WAIT_MAX_US else ""

    def add_witness(self, outcome: ProgramOutcome, invocations: Invocations) -> ProgramOutcome:
        witness = tuple(self._probe.list_witness())
        findings = (replace(each, witness=witness) if each.check == RECOVERY else each for each in outcome.findings)
        cited = outcome.cited or invocations.select(set(self._probe.cited.values()))
        return replace(outcome, findings=tuple(findings), cited=cited)
