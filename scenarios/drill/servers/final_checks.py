"""`FinalChecks`: finds out whether the cause is gone, and in what state the trainee has left the servers."""

import asyncio
import re
from collections.abc import Callable, Sequence
from functools import partial
from typing import Literal, NamedTuple, Protocol

from msgspec.structs import replace

from cluster.text.escaping import escape_line
from cluster.text.phrases import join_words
from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.server_outcome import Inspection, Leftover, ServerOutcome, TrialResult
from scenarios.drill.report.debrief.harms import name_suspects
from scenarios.drill.servers.comparison.recorder import Report
from scenarios.drill.servers.harms.reach import find_file_edits, list_edits
from scenarios.drill.servers.harms.recorder import Findings
from scenarios.drill.servers.harms.search import HarmReport, search_for_harm
from scenarios.drill.servers.harms.verdict import Reference
from scenarios.drill.servers.incident import Incident
from scenarios.drill.servers.outcome.added_impact import Period
from scenarios.drill.servers.outcome.final_steps import FinalSteps
from scenarios.drill.servers.outcome.inspection import HEALTH_PATIENCE_S, HEALTH_TIMEOUT_S, find_damage
from scenarios.drill.servers.outcome.trial import TRIAL_MAX_S, run_trial
from scenarios.drill.servers.shell import shells
from scenarios.drill.servers.traffic import Traffic

FAILOVER_STALL_MIN_S = 3.0  # servers may replace their primary by themselves after a stall of the host this long
# allow(prose): the name of a listing's item
_ROWS_ITEM = re.compile(r'(?:table|view) (?:.*\.)?"?(?P<table>.+?)"?, rows')

RepairKey = Literal["repair", "other_repair"]


class OwnFailure(NamedTuple):
    """A period in which the control failed, in seconds since its servers were ready."""

    began_age_s: float
    ended_age_s: float
    symptom: str


class Control(Protocol):
    """See `servers.control`. `error` says why it could not run beside the drill."""

    error: str

    def forbid(self, reason: str) -> None:
        """Start no servers, because they would disturb the drill or the team's files. `reason` becomes the `error`."""

    async def watch(self) -> None:
        """Run the application without any fault, until cancelled or until `rehearse` has used its servers."""

    async def list_failures(self, until_age_s: float) -> list[OwnFailure]:
        """Return the failures so far, once it is known how the application does at that age."""

    async def rehearse(self, key: RepairKey) -> Reference:
        """Inject the cause, and run the commands that it has under `key`."""


class FinalChecks:
    """Runs the checks after the last batch, and keeps their results."""

    def __init__(self, journal: Journal, traffic: Traffic, control: Control | None = None) -> None:
        self._control = control
        self.steps = FinalSteps(journal)
        self._journal = journal
        self._traffic = traffic
        self._cause_check: shells.ScriptResult | None = None
        self._inspection: Inspection | None = None
        self._trial: TrialResult | None = None
        self._leftovers: tuple[Leftover, ...] | None = None
        self._comparison = Report()
        self._is_cause_gone: bool | None = None
        self._findings: Findings | None = None
        self._harm_report: HarmReport | None = None
        self._removal_s: tuple[float, float] | None = None
        self._file_doubt = ""
        self._own_failure = ""

    async def run(self, incident: Incident, host_stalls: Sequence[Period], *, inspects: bool) -> None:
        """Audit the orders, check whether the cause is gone, and test the cluster that is left."""
        await self._traffic.audit(self.steps, has_recovered=self._journal.recovered)
        if not incident.is_injected:
            return
        self._removal_s = incident.removal_s
        if inspects:  # first, because a check may change something
            async with asyncio.TaskGroup() as tasks:
                inventories = tasks.create_task(incident.harm_recorder.take())
                self._leftovers = await self._find_leftovers(incident, host_stalls)
            findings = await incident.harm_recorder.compare(inventories.result())
            self._findings = self._drop_unreachable(findings, incident)
            self._file_doubt = self._describe_file_edits(incident)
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

    def _list_commands(self) -> list[ActionRecord]:
        return [record for record in self._journal.actions if record.can_change_servers]

    def _drop_unreachable(self, findings: Findings, incident: Incident) -> Findings:
        """Leave out what none of the trainee's commands can have done, such as the jobs that a Lua script removes."""
        commands = self._list_commands()
        if not commands:
            return findings._replace(losses={}, rights=set())
        # In a replicated cluster, a restart can lose data through a failover.
        has_failover = incident.drill.baseline is None or any(each.role for each in incident.drill.servers.servers)
        if has_failover or any(map(list_edits, commands)):
            return findings
        recorder = incident.harm_recorder
        losses = {key: loss for key, loss in findings.losses.items() if not recorder.survives_restart(store=key[0])}
        return findings._replace(losses=losses)

    def _describe_file_edits(self, incident: Incident) -> str:
        """Say which command may have changed data that no inventory covers, or return ""."""
        drill = incident.drill
        owners = incident.find_unread_programs()
        if not owners or drill.file.health.keys() - set(drill.cause.waives):  # the team's checks then judge the data
            return ""
        repairs = {" ".join(command.split()) for command in (*drill.cause.repair, *drill.cause.other_repair)}
        commands = [record for record in self._list_commands() if record.action.argument not in repairs]
        others = {server.name for server in drill.servers.servers} - owners
        edits = find_file_edits(commands, others, incident.harm_recorder.clients)
        if not edits:
            return ""
        return (
            f"the files of {join_words(sorted(owners))} may have changed {name_suspects(edits)}; "
            "faultline cannot read them, but a health check in a causes file can"
        )

    async def consult_control(self, incident: Incident, ready_s: float) -> None:
        """Decide what is the trainee's doing. `ready_s` is when the drill's servers were ready."""
        if self._findings is None:
            return
        repairs: list[RepairKey] = []
        if self._control is not None:
            self._own_failure = await self._find_own_failure(self._control, ready_s, incident.clean_text)
            repairs = ["repair", "other_repair"] if incident.drill.cause.other_repair else ["repair"]
        rehearsals = [partial(self._rehearse, key) for key in repairs]
        recorder = incident.harm_recorder
        if recorder.stores or incident.drill.baseline is not None:
            self._harm_report = await search_for_harm(recorder, self._findings, rehearsals, incident.clean_text)
            self._leftovers = tuple(each for each in self._leftovers or () if not self._harm_report.covers(each.text))

    async def _find_own_failure(self, control: Control, ready_s: float, clean: Callable[[str], str]) -> str:
        """Describe a failure of the control that may explain a failed batch of the drill, or return ""."""
        batches = self._journal.valid_affected_batches
        is_failing = bool(batches) and not batches[-1].clean
        failures = await control.list_failures(batches[-1].ended_s - ready_s if is_failing else 0.0)
        if is_failing and control.error:
            caveat = f"the application may fail by itself, because a second copy did not run: {clean(control.error)}"
            self._comparison = self._comparison._replace(caveats=(*self._comparison.caveats, caveat))
        for failure in failures:
            began_s = ready_s + failure.began_age_s
            ended_s = ready_s + failure.ended_age_s
            if any(not batch.clean and batch.began_s <= ended_s and began_s <= batch.ended_s for batch in batches):
                return f"about {failure.began_age_s:.0f} s after its start, {clean(failure.symptom)}"
        return ""

    async def _rehearse(self, key: RepairKey) -> Reference:
        assert self._control is not None
        self.steps.begin("data or rights differ; trying a reference repair on other servers, to compare")
        return await self._control.rehearse(key)

    async def run_trial(self, incident: Incident, *, is_repaired: bool = True) -> TrialResult:
        trial = incident.drill.cause.trial
        assert trial is not None
        self.steps.begin(escape_line(f"trying the repair against {trial.trigger}"), TRIAL_MAX_S)
        return await run_trial(trial, self._traffic, incident.run_script, is_repaired=is_repaired)

    async def _find_leftovers(self, incident: Incident, host_stalls: Sequence[Period]) -> tuple[Leftover, ...]:
        has_stalled = any(ended_s - began_s >= FAILOVER_STALL_MIN_S for began_s, ended_s in host_stalls)
        was_disturbed = has_stalled or any(remark.kind == "inject" for remark in self._journal.remarks)
        found, reverted = incident.find_leftovers(was_disturbed=was_disturbed)
        comparison = await incident.recorder.compare(partial(_is_routine_change, incident))
        self._comparison = comparison._replace(reverted=(*reverted, *comparison.reverted))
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
        doubts = () if self._harm_report is None else self._harm_report.doubts
        return replace(
            outcome,
            is_cause_gone=self._is_cause_gone,
            cause_finding="" if self._cause_check is None else self._cause_check.finding,
            inspection=self._inspection,
            trial=self._trial,
            leftovers=self._leftovers,
            reverted=self._comparison.reverted,
            comparison_caveats=self._comparison.caveats,
            harms=None if self._harm_report is None else self._harm_report.harms,
            harm_doubts=(*doubts, self._file_doubt) if self._file_doubt else doubts,
            own_failure=self._own_failure,
            cause_removal_s=self._removal_s,
        )


def _is_routine_change(incident: Incident, name: str, has_moved: bool) -> bool:
    """Return whether an item is the checksum of a table to which a team's own application writes."""
    item = _ROWS_ITEM.fullmatch(name)
    if item is None or incident.drill.baseline is None:
        return False
    # A trigger or a cascade shows in no request, but changes its table before the page too.
    return has_moved or incident.harm_recorder.writes.has_written_table(item["table"].lower())
