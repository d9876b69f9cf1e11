"""`FinalChecks`: finds out whether the cause is gone, and in what state the trainee has left the servers."""

from collections.abc import Sequence

from msgspec.structs import replace

from cluster.text.escaping import escape_line
from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.server_outcome import Inspection, Leftover, ServerOutcome, TrialResult
from scenarios.drill.servers.comparison.recorder import Report
from scenarios.drill.servers.incident import Incident
from scenarios.drill.servers.outcome.added_impact import Period
from scenarios.drill.servers.outcome.final_steps import FinalSteps
from scenarios.drill.servers.outcome.inspection import HEALTH_PATIENCE_S, HEALTH_TIMEOUT_S, find_damage
from scenarios.drill.servers.outcome.trial import TRIAL_MAX_S, run_trial
from scenarios.drill.servers.shell import shells
from scenarios.drill.servers.traffic import Traffic

FAILOVER_STALL_MIN_S = 3.0  # servers may replace their primary by themselves after a stall of the host this long


class FinalChecks:
    """Runs the checks after the last batch, and keeps their results."""

    def __init__(self, journal: Journal, traffic: Traffic) -> None:
        self.steps = FinalSteps(journal)
        self._journal = journal
        self._traffic = traffic
        self._cause_check: shells.ScriptResult | None = None
        self._inspection: Inspection | None = None
        self._trial: TrialResult | None = None
        self._leftovers: tuple[Leftover, ...] | None = None
        self._comparison = Report()
        self._is_cause_gone: bool | None = None

    async def run(self, incident: Incident, host_stalls: Sequence[Period], *, inspects: bool) -> None:
        """Audit the orders, check whether the cause is gone, and test the cluster that is left."""
        await self._traffic.audit(self.steps, has_recovered=self._journal.recovered)
        if not incident.is_injected:
            return
        if inspects:  # first, because a check may change something
            self._leftovers = await self._find_leftovers(incident, host_stalls)
        self._cause_check = await incident.check_cause()
        needs_trial = incident.drill.cause.trial is not None and not self._cause_check.exit_code
        if not needs_trial:
            self._is_cause_gone = not self._cause_check.exit_code
        if not inspects:
            return
        self._inspection = await self._inspect(incident)
        if needs_trial:
            self._trial = await self.run_trial(incident)
            if self._trial.verdict != "unknown":
                self._is_cause_gone = self._trial.verdict == "passed"
        if self._trial is None or self._trial.verdict == "passed":  # what a trial has broken is no one's damage
            is_repaired = self._journal.recovered and bool(self._is_cause_gone)
            self._inspection = await self._traffic.run_last_test(self._inspection, self.steps, is_repaired=is_repaired)

    async def run_trial(self, incident: Incident, *, is_repaired: bool = True) -> TrialResult:
        trial = incident.drill.cause.trial
        assert trial is not None
        self.steps.begin(escape_line(f"trying the repair against {trial.trigger}"), TRIAL_MAX_S)
        return await run_trial(trial, self._traffic, incident.run_script, is_repaired=is_repaired)

    async def _find_leftovers(self, incident: Incident, host_stalls: Sequence[Period]) -> tuple[Leftover, ...]:
        has_stalled = any(ended_s - began_s >= FAILOVER_STALL_MIN_S for began_s, ended_s in host_stalls)
        was_disturbed = has_stalled or any(remark.kind == "inject" for remark in self._journal.remarks)
        found = incident.find_leftovers(was_disturbed=was_disturbed)
        self._comparison = await incident.recorder.compare(self._traffic.is_routine_change)
        found += [Leftover("server", text) for text in self._comparison.changes]
        return tuple(sorted(found, key=lambda leftover: not leftover.is_charged))

    async def _inspect(self, incident: Incident) -> Inspection:
        drill = incident.drill
        checks = {name: health for name, health in drill.file.health.items() if name not in drill.cause.waives}
        if checks:
            self.steps.begin("running the health checks on the cluster", HEALTH_PATIENCE_S + HEALTH_TIMEOUT_S)
        damage = await find_damage(checks, incident.run_script)
        return await self._traffic.inspect(Inspection(tuple(checks), damage))

    def complete(self, outcome: ServerOutcome) -> ServerOutcome:
        """Add the results so far."""
        return replace(
            outcome,
            is_cause_gone=self._is_cause_gone,
            cause_finding="" if self._cause_check is None else self._cause_check.finding,
            inspection=self._inspection,
            trial=self._trial,
            leftovers=self._leftovers,
            reverted=self._comparison.reverted,
            comparison_caveats=self._comparison.caveats,
        )
