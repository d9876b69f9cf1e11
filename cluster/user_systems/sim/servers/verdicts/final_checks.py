"""`FinalChecks`: reads all data after the faults, and fails the recovery check if no fault excuses a dead cluster."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.script import ScriptLine
from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.user_systems.application.recovery import WAIT_MAX_US
from cluster.user_systems.checking.checkers import RECOVERY
from cluster.user_systems.checking.recovery import Outage
from cluster.user_systems.checking.recovery_wait import advise_on_slow_recovery, excuse_outage
from cluster.user_systems.protocol import control
from cluster.user_systems.sim.run.operations import Invocations
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.servers.actions import SimulatedActions
from cluster.user_systems.sim.servers.engine import ServerEngine
from cluster.user_systems.sim.servers.fleet import ServerFleet
from cluster.user_systems.sim.servers.verdicts.recovery import (
    RecoveryProbe,
    Request,
    choose_wait_us,
    find_lasting_fault,
)
from cluster.user_systems.sim.setup import ProgramSetup

_EXCUSED_WAIT_US: Final[Micros] = 10 * SECOND  # an older repro waits no longer for a write that a fault may prevent


class FinalChecks:
    """Call `record_healed` and `read_all_data`, then `check_reads`, `check_writes` and `check_types`.

    Args:
        injected: The faults that have begun. The list grows during the run.
        run_until: Advances the simulation until a condition holds.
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
        is_violated: Callable[[], bool],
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
        self._is_violated = is_violated
        self._is_unrecovered = False
        self._clock = engine.loop.clock
        self._has_wiped = False
        self._ended_us: Micros = 0
        self._healed_us: Micros = 0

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

    @property
    def _wait_us(self) -> Micros:
        return choose_wait_us(self._setup.options, self._injected, self._ended_us)

    @property
    def _has_result(self) -> bool:
        return self._engine.is_dead or self._is_unrecovered or bool(self._probe.hint)

    def check_reads(self) -> None:
        read = self._probe.choose_read()
        if read is None:
            return
        excuse = self._excuse_outage(self._wait_us)
        if excuse and (self._is_violated() or not self._setup.options.observes_recovery):
            self._probe.hint = f"even a correct cluster may stay down after {excuse}; read its logs (--log-dir)"
            return
        self._await_success(lambda: read)
        if self._probe.has_recovered:
            self.read_all_data()
        else:
            self._report_failure("read acknowledged data", excuse, ViolationDetail())

    def check_writes(self) -> None:
        probe = self._probe
        if self._has_result or not probe.write_types:
            return
        excuse = self._excuse_refusal()
        if excuse:
            attempt = self._engine.observe(probe.try_until(probe.choose_write, self._clock.lab_us + _EXCUSED_WAIT_US))
            self._run_until(attempt.done)
            if not attempt.result() or not self._setup.options.observes_recovery:
                return
        self._await_success(probe.choose_write)
        self._report_refusal("accept a write", excuse, ViolationDetail(operation="write"))

    def check_types(self, outages: Mapping[str, Outage]) -> None:
        """Try each type of operation that had stopped working for a while, because others may work without it."""
        for name, outage in outages.items():
            if outage.is_lasting and self._setup.options.observes_recovery and not self._has_result:
                self._await_success(partial(self._probe.choose_type, name))
                self._report_refusal(f"complete a {name}", self._excuse_refusal(), ViolationDetail())

    def _await_success(self, choose: Callable[[], Request | None]) -> None:
        deadline_us = self._healed_us + min(self._wait_us, WAIT_MAX_US)
        probing = self._probe.run(choose, deadline_us, self._setup.options.init_timeout_us)
        self._run_until(self._engine.observe(probing).done)

    def _report_refusal(self, ability: str, excuse: str, detail: ViolationDetail) -> None:
        probe = self._probe
        # A leader without a `client` may accept the writes that no client can send to it.
        leaders = [each for each in self._engine.sandbox.servers if each.node == self._find_leader()]
        if probe.errors and leaders and not leaders[0].client:
            probe.hint = f"no client could write, but the leader, {leaders[0].name}, has no `client`"
        if not probe.has_recovered:
            self._report_failure(ability, excuse, detail)

    def _report_failure(self, ability: str, excuse: str, detail: ViolationDetail) -> None:
        """Report a probe that has not succeeded. The cluster is dead unless a fault or a client may be the reason."""
        probe = self._probe
        options = self._setup.options
        waited_us = self._clock.lab_us - self._healed_us
        since = "all faults" if self._injected else "the workload"
        text = f"no server could {ability} {waited_us // SECOND} s after {since} had ended"
        if probe.hint:
            self._report_unrecovered(f"{text}: {probe.hint}")
            return
        text += f": {next(iter(probe.errors.values()))}"
        if excuse:
            self._report_unrecovered(f"{text}; {excuse_outage(excuse)}")
            return
        if options.observes_recovery:
            text += f"; {advise_on_slow_recovery(options, self._wait_us)}"
        cluster = self._engine.cluster
        node = next(filter(cluster.find_progress, self._setup.nodes), next(iter(probe.errors)))
        detail = replace(detail, progress=cluster.find_progress(node))
        self._engine.is_dead = True
        self._report_problem(control.Problem(node, control.ProblemKind.DEAD, text, detail=detail))

    def _report_unrecovered(self, text: str) -> None:
        self._is_unrecovered = True
        if self._setup.options.observes_recovery:
            self._report_problem(control.Problem("", control.ProblemKind.UNRECOVERED, text))

    def _excuse_refusal(self) -> str:
        return self._excuse_outage(self._wait_us) or find_lasting_fault(self._injected)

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
