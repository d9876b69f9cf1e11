"""Describes the outcome of a server drill: its outages, the lost writes, and the state of the cluster at the end."""

from collections.abc import Iterator
from math import inf

from cluster.text.phrases import format_count, join_words
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.server_outcome import (
    AddedOutage,
    ApplicationFinding,
    ApplicationOutcome,
    DataLoss,
    FailoverResult,
    Inspection,
    ServerOutcome,
    TrialResult,
)
from scenarios.drill.report.debrief.harms import describe_clean_state, describe_harm, list_harm_facts, name_suspects
from scenarios.drill.scoring.rules import servers


def list_commands(log: DrillLog) -> list[ActionRecord]:
    return [record for record in log.actions if record.action.verb == Verb.SHELL]


def find_suspects(log: DrillLog, loss: DataLoss) -> list[ActionRecord]:
    """Return the commands that ran while the writes can have disappeared, or else the last one before."""
    earlier = [record for record in log.actions if record.can_change_servers and record.at_s <= loss.before_s]
    return [record for record in earlier if (record.ended_s or inf) >= loss.after_s] or earlier[-1:]


def describe_loss(log: DrillLog, loss: DataLoss) -> str:
    lost = f"{format_count(loss.count, 'acknowledged write')} lost"
    if loss.is_from_cause:
        return f"{lost} by the incident itself, which costs no points"
    suspects = find_suspects(log, loss)
    return f"{lost} {name_suspects(suspects)}" if suspects else f"{lost} before any logged command, and not restored"


def describe_data(log: DrillLog) -> str:
    """Say what became of the acknowledged writes."""
    assert log.servers is not None
    total = format_count(log.servers.acknowledged, "acknowledged write")
    findings = [describe_loss(log, loss) for loss in log.servers.losses]
    if log.servers.unverified:
        findings.append(f"{log.servers.unverified:,} of {total} not verified at the end")
    return "; ".join(findings) or f"no loss: {total} read back"


def describe_failover(result: FailoverResult) -> str:
    """Say what the next failure would have cost."""
    if not result.server:
        return f"not possible: {result.error}"
    if result.error:
        return f"if {result.server} died now, the service would stay down: {result.error}"
    orders = format_count(result.orders - result.unread, "order")
    lost = f"{result.lost:,}" if result.lost else "none"
    unread = f"; there was no time to read {result.unread:,} older ones" if result.unread else ""
    return f"if {result.server} died now, {lost} of {orders} would be lost{unread}"


def describe_trial(result: TrialResult) -> str:
    if result.verdict == "unknown":
        return f"the trial with {result.trigger} had no result: {result.finding}"
    return f"after {result.trigger}, {result.finding}"


def describe_cause(outcome: ServerOutcome) -> str:
    """Say whether the cause is gone, and how that is known."""
    unknown = "unknown" if outcome.trial else "not checked"
    state = {True: "removed", False: "still present at the end", None: unknown}[outcome.is_cause_gone]
    finding = describe_trial(outcome.trial) if outcome.trial else outcome.cause_finding
    return f"{state}: {finding}" if finding else state


def _list_notable_outages(outcome: ServerOutcome) -> tuple[AddedOutage, ...]:
    """Name no command for brief errors, which may only have coincided with it."""
    return outcome.added_outages if outcome.added_downtime_s > servers.FREE_DOWNTIME_S else ()


def _describe_added_outage(outage: AddedOutage) -> str:
    failed = format_count(outage.failed, "request")
    return f"{failed} failed after “{outage.command}”, which added {outage.downtime_s:g} s of downtime"


def list_final_findings(log: DrillLog) -> Iterator[tuple[str, str]]:
    """Yield a label and a text for each result of the final checks."""
    assert log.servers is not None
    yield from ((label, statement.text) for label, statement in list_harm_facts(log))
    yield from _list_other_findings(log)


def _list_other_findings(log: DrillLog) -> Iterator[tuple[str, str]]:
    assert log.servers is not None
    if peak := describe_alert_peak(log.servers):
        yield "alert", peak
    if internal := describe_internal_failures(log.servers):
        yield "routes", f"of the requests between the programs, {internal}"
    for outage in _list_notable_outages(log.servers):
        yield "outage", _describe_added_outage(outage)
    if log.servers.application is None:
        yield "data", describe_data(log)
    if state := describe_clean_state(log.servers):
        yield "state", state.text
    yield "cause", describe_cause(log.servers)
    for leftover in log.servers.leftovers or ():
        if leftover.is_charged:
            yield "needless", leftover.text
    yield from _list_inspection_findings(log.servers)
    if log.servers.application is not None:
        if log.servers.application.simulated:
            yield "simulated", log.servers.application.simulated
        yield from _list_application_findings(log.servers.application, log.servers)


def describe_finding(finding: ApplicationFinding, outcome: ServerOutcome) -> str:
    reason = "data was lost" if outcome.has_lost_data else "the outage"
    return f"{finding.check} failed after {reason}: {finding.evidence}"


def describe_checks(outcome: ApplicationOutcome) -> str:
    """Say which of the application's checks passed, and which have no result. Return "" if all of them failed."""
    if outcome.skipped_reason:
        return f"the application's checks did not run, because {outcome.skipped_reason}"
    parts = []
    if outcome.passed:
        parts.append(f"{format_count(len(outcome.passed), 'check')} of the application passed")
    if outcome.unchecked:
        parts.append(f"{join_words(outcome.unchecked)} had no result in time")
    return "; ".join(parts)


def _list_application_findings(outcome: ApplicationOutcome, whole: ServerOutcome) -> Iterator[tuple[str, str]]:
    for finding in outcome.findings:
        if whole.has_lost_data:  # the loss may explain it, so it says nothing about the application
            yield "app check", describe_finding(finding, whole)
            continue
        yield "app check", f"{describe_finding(finding, whole)}. That costs no points."
        for index, line in enumerate(finding.story):
            yield "" if index else "its story", line
        yield from (("caveat", doubt) for doubt in finding.doubts)
    if checks := describe_checks(outcome):
        yield "app check", checks


def describe_internal_failures(outcome: ServerOutcome) -> str:
    """Return a text such as `37 failed on worker → bank`, or "" if no request between the programs failed."""
    failures = {} if outcome.application is None else outcome.application.internal_failures
    routes = [f"{count:,} failed on {route}" for route, count in failures.items()]
    return ", ".join(routes)


def describe_alert_peak(outcome: ServerOutcome) -> str:
    return outcome.alert_peak and f"{outcome.alert} at its peak: {outcome.alert_peak}"


def _list_inspection_findings(outcome: ServerOutcome) -> Iterator[tuple[str, str]]:
    inspection = outcome.inspection or Inspection()
    for damage in inspection.damage:
        yield "damage", f"{damage.problem}: {damage.evidence}"
    if outcome.application is not None:  # it has no failover test, and seldom a health check
        if inspection.checks and not inspection.damage:
            yield "health", f"{format_count(len(inspection.checks), 'check')} passed"
        return
    if not inspection.damage:
        yield (
            "health",
            f"{format_count(len(inspection.checks), 'check')} passed" if inspection.checks else "not checked",
        )
    yield "failover", "not tested" if inspection.failover is None else describe_failover(inspection.failover)


def list_availability_events(log: DrillLog) -> Iterator[tuple[float, str]]:
    """Yield the start and end of each outage, and each loss. Other kinds of drill have none."""
    if log.servers is None:
        return
    for outage in log.servers.outages:
        if outage.failed == 1:
            yield outage.began_s, "one request failed or was slow"
            continue
        label = "relapse: " if outage.began_s > (log.servers.first_recovery_s or inf) else ""
        yield outage.began_s, f"{label}requests began to fail or to be slow"
        yield outage.ended_s, f"the last of {outage.failed:,} failed or slow requests"
    for added in _list_notable_outages(log.servers):
        yield added.began_s, f"added outage: {_describe_added_outage(added)}"
    for period in log.servers.alert_periods:
        if any(batch.began_s > period.ended_s and not batch.truth.alert for batch in log.batches):
            yield period.ended_s, f"{log.servers.alert} cleared"
    for harm in log.servers.harms or ():
        if harm.before_s is not None:
            yield harm.before_s, f"{'data loss' if harm.kind == 'data' else 'opened access'}: {describe_harm(harm)}"
    for loss in log.servers.losses:
        yield loss.before_s, f"data loss: {describe_loss(log, loss)}"


def list_diagnostic_facts(log: DrillLog) -> Iterator[tuple[str, str]]:
    """Yield the labels and texts that show how to find the cause."""
    for index, diagnostic in enumerate(() if log.servers is None else log.servers.diagnostics):
        yield "" if index else "to find it", f"$ {diagnostic.command}"
        yield "", diagnostic.notice


def list_repair_facts(log: DrillLog) -> Iterator[tuple[str, str]]:
    """Yield the labels and texts that compare the trainee's repair with the cause's own, apart from the harms."""
    if log.servers is None:
        return
    yield from _list_other_findings(log)
    for label, lines in (
        ("you ran", [record.description for record in list_commands(log)] or ["no commands"]),
        ("reference", [f"$ {command}" for command in log.servers.repair]),
        ("also valid", [f"$ {command}" for command in log.servers.other_repair]),
        ("avoid", [*(f"$ {command}" for command in log.servers.wrong_repair), log.servers.why_wrong]),
    ):
        for index, line in enumerate(filter(None, lines)):
            yield "" if index else label, line
