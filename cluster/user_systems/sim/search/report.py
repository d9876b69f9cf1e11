"""Derives the verdict of a sweep of a user's program, and builds its report."""

from collections.abc import Iterator

import msgspec
from msgspec.structs import replace

from cluster.check.states.custom import KEY_REMEDY
from cluster.commands import display_command
from cluster.core.types import SECOND
from cluster.failure_story.diagnosis import Diagnosis, summarize_experiments
from cluster.reports.base_report import Report
from cluster.reports.skips import RunWarning
from cluster.scripts.results import list_line_notes
from cluster.scripts.verdict import add_script_findings
from cluster.telemetry.display.server_names import substitute_names
from cluster.telemetry.verdict import ExitCode, Finding, FindingKind, RunVerdict, Verdict, decide
from cluster.text.phrases import format_count, join_words
from cluster.user_systems.sim.disk.machine import list_first
from cluster.user_systems.sim.plan import SweepPlan
from cluster.user_systems.sim.repros.repro import ProgramIdentity
from cluster.user_systems.sim.run.diagnostics import FSYNC_NOTE, UNTESTED_POWER_NOTE
from cluster.user_systems.sim.run.outcome import Extension, ProgramOutcome
from cluster.user_systems.sim.run.outcome import Finding as RunFinding
from cluster.user_systems.sim.run.reach import Situation
from cluster.user_systems.sim.search.coverage import Coverage, measure_coverage
from cluster.user_systems.sim.search.stories import build_group_story
from cluster.user_systems.sim.search.totals import FailureGroup, ProgramTotals, SeedsWith
from cluster.user_systems.targets import kind_of

_BROKEN_ATTEMPTS = 10  # faults interrupt up to half of the attempts, but hardly so many in a row
INCONCLUSIVE = {Verdict.VACUOUS: "proved nothing", Verdict.UNKNOWN: "remained undecided"}


class Replay(msgspec.Struct, frozen=True):
    """How the replay of a repro compares with the stored run."""

    file: str
    stored: RunFinding
    difference: str  # "" if it is the same run
    is_reproduced: bool
    is_swept: bool  # whether the report is that of a sweep that followed the replay
    change: str  # see `Program.find_change`

    def document(self) -> dict[str, object]:
        return {
            "file": self.file,
            "same": not self.difference,
            "difference": self.difference,
            "reproduced": self.is_reproduced,
            "swept": self.is_swept,
            "stored": {"monitor": self.stored.check, "code": self.stored.code, "evidence": self.stored.evidence},
        }


class ProgramReport(Report, kw_only=True):
    """The report of a sweep or a replay. The CLI adds `page` and `strict_command`."""

    program: ProgramIdentity
    plan: SweepPlan
    totals: ProgramTotals
    coverage: Coverage | None = None
    replay: Replay | None = None
    page: str = ""
    strict_command: str = ""

    @property
    def failures(self) -> list[FailureGroup]:
        return self.totals.violations + self.totals.unknowns

    def count_known(self) -> dict[str, int]:
        """Return in how many seeds each known failure was seen, by the path of its repro."""
        return {path: self.totals.known_counts[path] for path in self.totals.known.values()}

    def name_servers(self, text: str) -> str:
        return substitute_names(kind_of(self.plan.options.servers).names, text)

    def document(self) -> dict[str, object]:
        """Return the JSON report. Its fields mean the same as those of the built-in sweep with the same name."""
        plan, totals = self.plan, self.totals
        servers = [{"node": node, "name": server} for node, server in kind_of(plan.options.servers).names.items()]
        return {
            "verdict": self.verdict.kind.sweep_word,
            **self.verdict.document(),
            "interrupted": totals.interrupted,
            "program": msgspec.to_builtins(self.program),
            "workload": plan.options.workload,
            "nodes": len(plan.nodes),
            **({"servers": servers, "leader_changed_seeds": totals.leader_changes} if servers else {}),
            **({"length": _describe_length(totals)} if servers else {}),
            "seeds": totals.seed_count,
            "seed_verdicts": {verdict.value: seeds.count for verdict, seeds in totals.verdicts.items()},
            "steps": totals.steps,
            "messages": totals.messages,
            "dropped": totals.dropped,
            "operations": totals.operations,
            "succeeded": totals.succeeded,
            **(totals.work.document() if totals.work else {}),
            "faults": dict(totals.faults),
            **({"coverage": msgspec.to_builtins(self.coverage)} if self.coverage else {}),
            "outages": msgspec.to_builtins(list(totals.worst_outages)),
            "outage_seed": totals.outage_seed,
            "state_checks": list(totals.state_checks),
            "unchecked": self.unchecked,
            "virtual_s": round(totals.virtual_us / SECOND, 3),
            "wall_s": round(totals.wall_s, 3),
            "violating_seeds": totals.violating_seeds,
            "violations": [_describe_group(group) for group in totals.violations],
            **({"known": self.count_known()} if totals.known else {}),
            "unknowns": [_describe_group(group) for group in totals.unknowns],
            "divergence": msgspec.to_builtins(totals.divergence),
            **super().document(),
            "trace_hash": totals.trace_hash,
            "page": self.page,
            **({"strict_command": self.strict_command} if self.strict_command else {}),
            **({"replay": self.replay.document()} if self.replay else {}),
        }


def build_program_report(
    program: ProgramIdentity, plan: SweepPlan, totals: ProgramTotals, seeds_planned: int
) -> ProgramReport:
    verdict = decide(_list_findings(plan, totals))
    warnings = _list_warnings(plan, totals, verdict)
    failure = f"{verdict.reason}; " if verdict.kind is Verdict.VIOLATION else ""
    verdict = totals.apply_interrupt(verdict, 0 if plan.exploration else seeds_planned)
    if verdict.code is ExitCode.INTERRUPTED:
        verdict = replace(verdict, reason=f"{failure}{verdict.reason}, while {totals.activity}")
    tests_power = totals.faults["power"] or "power" in plan.fault_kinds
    notes = [
        _describe_remark(seeds)
        for code, seeds in totals.notes.items()
        if (code != FSYNC_NOTE or not tests_power) and seeds.text != verdict.reason
    ]
    if verdict.code is ExitCode.PASS and not any(each.code == "leader_unchanged" for each in warnings):
        notes += _list_failover_notes(plan, totals)
    if verdict.code is ExitCode.PASS and plan.options.servers and "power" in plan.fault_kinds and not plan.exploration:
        notes += _list_tear_notes(totals)
    notes += [
        f"{format_count(each.count, 'random action')} failed: {each.text} (seed {each.first_seed})"
        for name, each in totals.action_failures.items()
        if name in plan.fault_kinds and not plan.exploration  # its coverage counts them
    ]
    if totals.presumed_failures:
        failures = format_count(totals.presumed_failures, "failure")
        notes.append(f"counted {failures} with an earlier one of the same check, without testing their needs")
    return ProgramReport(
        verdict=verdict,
        unchecked=totals.state_gaps,
        script=totals.script_results,
        notes=list(dict.fromkeys(list_line_notes(totals.script_results) + notes)),
        warnings=warnings,
        program=program,
        plan=plan,
        totals=totals,
        coverage=measure_coverage(plan, totals),
    )


def _describe_length(totals: ProgramTotals) -> dict[str, object]:
    extended = {reason.value: count for reason, count in totals.extensions.items()}
    return {"min_us": totals.shortest_us, "max_us": totals.longest_us, "extended_seeds": extended}


def _list_tear_notes(totals: ProgramTotals) -> list[str]:
    if totals.situations[Situation.TORN_WRITE]:
        return []
    if count := totals.situations[Situation.TEARABLE_WRITE]:
        return [f"torn writes were not tested: {format_count(count, 'write')} could tear, but none did; run more seeds"]
    return ["torn writes were not tested: none could tear, as no write crossed a 4 KiB block or overwrote two sectors"]


def _list_failover_notes(plan: SweepPlan, totals: ProgramTotals) -> list[str]:
    kind = kind_of(plan.options.servers)
    if len(kind.servers) < 2 or not plan.fault_kinds or totals.leader_changes or totals.failovers:
        return []
    if kind.is_application and not kind.can_find_leader:
        return []
    if plan.exploration and kind.can_find_leader:  # its coverage says so, and its seeds may have had only one server
        return []
    if totals.leader_changes is None:
        return ["no failover was observed; if the servers have a leader, give each a `role` probe or state lines"]
    return [f"no seed changed the leader; {_advise_on_failover(plan, totals)}"]


def _advise_on_failover(plan: SweepPlan, totals: ProgramTotals) -> str:
    if totals.extensions[Extension.NO_SERVICE] == totals.seed_count:
        return "the service never started, so read the servers' logs (--log-dir)"
    if not totals.has_struck_leader:
        return "no partition, pause or crash was aimed at it, so failover was not tested"
    if totals.extensions[Extension.NO_FAILOVER]:
        return "if the servers should fail over, read their logs (--log-dir), or try --for 3m"
    return f"to test failover, use {'longer faults and ' if plan.script else ''}a longer --for"


def _list_findings(plan: SweepPlan, totals: ProgramTotals) -> list[Finding]:
    if divergence := totals.divergence:  # then no other result can be repeated
        cause = "the program is not deterministic:"
        if divergence.changed:
            cause = f"{list_first(divergence.changed)} changed during the sweep, and"
        return [Finding(FindingKind.UNEXPLAINED, f"{cause} two runs of seed {divergence.seed} differ")]
    findings = add_script_findings(list(_list_doubts(plan, totals)), totals.script_results)
    if totals.violations or decide(findings).kind is Verdict.VIOLATION:
        return [Finding(FindingKind.VIOLATED, _describe_violations(totals)), *findings]
    return findings + [Finding(FindingKind.UNTESTED, text) for text in _describe_untested_faults(plan, totals)]


def _describe_violations(totals: ProgramTotals) -> str:
    reason = totals.describe_violations([group.finding.check for group in totals.violations])
    if totals.violations and totals.faults.total() and all(group.fails_without_faults for group in totals.violations):
        reason += ", even without faults"
    return reason


def _list_doubts(plan: SweepPlan, totals: ProgramTotals) -> Iterator[Finding]:
    if Verdict.UNKNOWN in totals.verdicts:
        yield Finding(FindingKind.UNEXPLAINED, _describe_seeds(totals, Verdict.UNKNOWN))
    for note in totals.unknown_keys.values():
        yield Finding(FindingKind.UNEXPLAINED, f"{note}; {KEY_REMEDY}")
    if not totals.seed_count:
        yield Finding(FindingKind.UNEXPLAINED, "no seed finished")
    if totals.is_mostly_vacuous:  # harsh conditions make some seeds vacuous even for a correct program
        yield Finding(FindingKind.UNTESTED, _describe_seeds(totals, Verdict.VACUOUS))
    if plan.exploration and plan.fault_kinds and not totals.faults.total():
        yield Finding(FindingKind.UNTESTED, "no fault was injected, and no action succeeded")
    if plan.exploration and _are_actions_broken(plan, totals):
        yield Finding(FindingKind.UNTESTED, f"no action succeeded: {next(iter(totals.action_failures.values())).text}")


def _describe_untested_faults(plan: SweepPlan, totals: ProgramTotals) -> list[str]:
    """Describe the faults that the user has named, and that no seed has tested."""
    texts = [text for text in totals.idle_faults.values() if text]
    missing = [kind for kind in plan.fault_kinds if kind in plan.named_kinds and not totals.faults[kind]]
    failed = [name for name in missing if name in totals.action_failures]
    texts += [f"the action {name} never succeeded: {totals.action_failures[name].text}" for name in failed]
    if missing:
        texts.append(f"no seed injected {join_words(missing, 'or')}; run more --seeds, or shorten --faults")
    if spared := totals.notes.get(UNTESTED_POWER_NOTE):
        texts.append(spared.text)
    return texts


def _are_actions_broken(plan: SweepPlan, totals: ProgramTotals) -> bool:
    has_succeeded = any(totals.faults[name] for name in kind_of(plan.options.servers).actions)
    return not has_succeeded and sum(each.count for each in totals.action_failures.values()) >= _BROKEN_ATTEMPTS


def _describe_seeds(totals: ProgramTotals, verdict: Verdict) -> str:
    seeds = totals.verdicts[verdict]
    share = f"{seeds.count:,} of {format_count(totals.seed_count, 'seed')}"
    return f"{share} {INCONCLUSIVE[verdict]}; seed {seeds.first_seed}: {seeds.text}"


def _describe_remark(seeds: SeedsWith) -> str:
    others = f", and {seeds.count - 1:,} more" if seeds.count > 1 else ""
    return f"{seeds.text} (seed {seeds.first_seed}{others})"


def _describe_group(group: FailureGroup) -> dict[str, object]:
    outcome, finding = group.smallest, group.finding
    setup = outcome.setup
    story = build_group_story(group)
    causes = msgspec.to_builtins(list(group.causes))
    for cause, command in zip(causes, group.cause_commands, strict=False):  # the Python API has no commands
        cause["command"] = command
    return {
        "seed": setup.seed,
        "monitor": finding.check,
        "code": finding.code,
        "evidence": finding.evidence,
        **_describe_application_check(group),
        "story": story and story.document(),
        "witness": list(finding.witness),
        **({"hint": outcome.hint} if outcome.hint else {}),
        "is_of_state": finding.is_of_state,
        "operations": len(outcome.started),
        "messages": outcome.messages,
        "faults": format_faults(outcome),
        "crash_details": list(outcome.crash_details),
        "conditions": {
            "latency_us": setup.options.latency_us,
            "latency_distribution": setup.options.latency_distribution,
            "thread_stalls": setup.stalls_threads,
            "duration_us": outcome.ended_us,
            **({"began_us": outcome.began_us} if setup.options.servers else {}),
            **({"workload": setup.options.workload, "params": setup.params} if setup.is_explored else {}),
        },
        **({"needs": list(group.signature.needs)} if group.is_classified else {}),
        "count": group.count,
        "seeds": group.seeds,
        "minimized": group.is_minimized,
        "shrink_budget_spent": group.is_budget_spent,
        "repro": group.repro,
        "page": group.page,
        "repro_outdated": group.is_repro_outdated,
        "causes": causes,
        "experiments": group.diagnosis and _describe_experiments(group.diagnosis),
    }


def _describe_application_check(group: FailureGroup) -> dict[str, object]:
    if group.finding.output is None:
        return {}
    diagnosis = group.diagnosis or Diagnosis(group.finding.check)
    return {
        "output": group.finding.output.document(),
        "fails_without_faults": group.fails_without_faults,
        "driver_stop_suspected": diagnosis.blames_stop,
        "continued": diagnosis.late and diagnosis.late.document(),
    }


def _describe_experiments(diagnosis: Diagnosis) -> dict[str, object]:
    return {
        "runs": diagnosis.runs,
        "runs_max": diagnosis.runs_max,
        "untested": diagnosis.untested,
        "text": summarize_experiments(diagnosis),
    }


def format_faults(outcome: ProgramOutcome) -> list[str]:
    return [f"at {line.at_us / SECOND:.10g} {display_command(line.command.canonical())}" for line in outcome.injected]


def _list_warnings(plan: SweepPlan, totals: ProgramTotals, verdict: RunVerdict) -> list[RunWarning]:
    warnings = [RunWarning("node_warning", _describe_remark(seeds)) for seeds in totals.warnings.values()]
    for inconclusive in INCONCLUSIVE:
        text = _describe_seeds(totals, inconclusive) if inconclusive in totals.verdicts else ""
        if text and text != verdict.reason:
            warnings.append(RunWarning(f"{inconclusive}_seeds", text))
    # Each seed picks only some of the default kinds, so a short sweep is expected to miss several.
    has_no_faults = verdict.code is ExitCode.PASS and not totals.faults.total()
    missing = [kind for kind in (plan.fault_kinds if has_no_faults else plan.named_kinds) if not totals.faults[kind]]
    if plan.exploration:  # its coverage names the missing kinds
        warnings += [
            RunWarning("node_warning", f"the action {name} never succeeded: {each.text} (seed {each.first_seed})")
            for name, each in totals.action_failures.items()
            if not totals.faults[name] and not totals.violations
        ]
    elif missing and not totals.groups:
        warnings.append(RunWarning("fault_not_injected", f"no fault of these kinds was injected: {', '.join(missing)}"))
    is_probed = kind_of(plan.options.servers).can_find_leader
    if is_probed and totals.has_struck_leader and not totals.leader_changes and verdict.code is not ExitCode.VIOLATION:
        advice = _advise_on_failover(plan, totals)
        warnings.append(RunWarning("leader_unchanged", f"no seed changed the leader; {advice}"))
    return warnings
