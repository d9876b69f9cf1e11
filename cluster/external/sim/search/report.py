"""Derives the verdict of a sweep of a user's program, and builds the report that `faultline sim --json` prints."""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.causes.own.diagnosis import Diagnosis, summarize_experiments
from cluster.commands import display_command
from cluster.core.types import SECOND
from cluster.external.sim.plan import SweepPlan
from cluster.external.sim.repros.repro import ProgramIdentity
from cluster.external.sim.run.diagnostics import FSYNC_NOTE
from cluster.external.sim.run.outcome import Finding, ProgramOutcome
from cluster.external.sim.search.totals import FailureGroup, ProgramTotals, SeedsWith
from cluster.external.sim.servers.files import name_nodes
from cluster.telemetry.check_names import display_check
from cluster.telemetry.script.results import list_line_notes
from cluster.telemetry.script.verdict import ExitCode, RunVerdict, derive_verdict
from cluster.telemetry.skips import RunWarning
from cluster.text.phrases import format_count


def derive_sweep_verdict(totals: ProgramTotals) -> tuple[str, RunVerdict]:
    """Return the verdict, and its name as in the built-in sweep: "violated", "unknown", "vacuous" or "good".

    Harsh conditions make some seeds vacuous even for a correct program, so a sweep passes if most of its seeds pass.
    """
    if totals.divergence is not None:
        reason = f"the program is not deterministic: two runs of seed {totals.divergence.seed} differ"
        return "unknown", RunVerdict(ExitCode.UNKNOWN, reason)
    name = "unknown"
    reason = ""
    if "unknown" in totals.verdicts:
        reason = _describe_seeds(totals, totals.verdicts["unknown"], "could not be checked")
    elif not totals.seed_count:
        reason = "no seed finished"
    elif totals.is_mostly_vacuous:
        name = "vacuous"
        reason = _describe_seeds(totals, totals.verdicts["vacuous"], "proved nothing")
    violations = totals.list_groups(are_unknown=False)
    verdict = derive_verdict(totals.script_results, violated=bool(violations), inconclusive_reason=reason)
    if verdict.code is ExitCode.VIOLATION:
        checks = ", ".join(dict.fromkeys(display_check(group.kind[0]) for group in violations))
        failed = f"{totals.violating_seeds:,} of {format_count(totals.seed_count, 'seed')} failed ({checks})"
        return "violated", RunVerdict(verdict.code, failed)
    return "good" if verdict.code is ExitCode.PASS else name, verdict


def _describe_seeds(totals: ProgramTotals, seeds: SeedsWith, predicate: str) -> str:
    share = f"{seeds.count:,} of {format_count(totals.seed_count, 'seed')}"
    return f"{share} {predicate}; seed {seeds.first_seed}: {seeds.text}"


def _describe_remark(seeds: SeedsWith) -> str:
    others = f", and {seeds.count - 1:,} more" if seeds.count > 1 else ""
    return f"{seeds.text} (seed {seeds.first_seed}{others})"


def build_program_report(program: ProgramIdentity, plan: SweepPlan, totals: ProgramTotals) -> dict[str, Any]:
    """Build the JSON report. Its fields have the same meaning as those of the built-in sweep with the same name."""
    name, verdict = derive_sweep_verdict(totals)
    servers = [{"node": node, "name": server} for node, server in name_nodes(plan.options).items()]
    return {
        "verdict": name,
        "exit_code": int(verdict.code),
        "reason": verdict.reason,
        "interrupted": totals.interrupted,
        "program": msgspec.to_builtins(program),
        "workload": plan.options.workload,
        "nodes": len(plan.nodes),
        **({"servers": servers, "leader_changed_seeds": totals.leader_changes} if servers else {}),
        "seeds": totals.seed_count,
        "seed_verdicts": {verdict: seeds.count for verdict, seeds in totals.verdicts.items()},
        "steps": totals.steps,
        "messages": totals.messages,
        "dropped": totals.dropped,
        "operations": totals.operations,
        "succeeded": totals.succeeded,
        "faults": dict(totals.faults),
        "outages": msgspec.to_builtins(list(totals.worst_outages)),
        "outage_seed": totals.outage_seed,
        "state_checks": list(totals.state_checks),
        "unchecked": totals.state_gaps,
        "virtual_s": round(totals.virtual_us / SECOND, 3),
        "wall_s": round(totals.wall_s, 3),
        "violating_seeds": totals.violating_seeds,
        "violations": [_describe_group(group) for group in totals.list_groups(are_unknown=False)],
        "unknowns": [_describe_group(group) for group in totals.list_groups(are_unknown=True)],
        "divergence": msgspec.to_builtins(totals.divergence),
        "script": [line.document() for line in totals.script_results],
        "notes": list_line_notes(totals.script_results)
        + [
            _describe_remark(seeds)
            for code, seeds in totals.notes.items()
            if code != FSYNC_NOTE or not (totals.faults["power"] or "power" in plan.fault_kinds)
        ],
        "warnings": msgspec.to_builtins(_list_warnings(plan, totals, verdict)),
        "trace_hash": totals.trace_hash,
        "page": "",
    }


def _describe_group(group: FailureGroup) -> dict[str, Any]:
    diagnosis = group.diagnosis
    return {
        **describe_failure(group.smallest, group.finding),
        "count": group.count,
        "seeds": group.seeds,
        "minimized": group.is_minimized,
        "shrink_budget_spent": group.is_budget_spent,
        "repro": group.repro,
        "page": "",
        "repro_outdated": bool(group.repro) and not group.is_repro_current,
        "causes": msgspec.to_builtins(list(diagnosis.causes)) if diagnosis else [],
        "experiments": diagnosis and _describe_experiments(diagnosis),
    }


def _describe_experiments(diagnosis: Diagnosis) -> dict[str, Any]:
    return {
        "runs": diagnosis.runs,
        "runs_max": diagnosis.runs_max,
        "untested": diagnosis.untested,
        "text": summarize_experiments(diagnosis),
    }


def describe_failure(outcome: ProgramOutcome, finding: Finding) -> dict[str, Any]:
    """Return the report's entry for one finding, with the conditions of its run."""
    setup = outcome.setup
    return {
        "seed": setup.seed,
        "monitor": finding.check,
        "code": finding.code,
        "evidence": finding.evidence,
        "witness": list(finding.witness),
        "is_of_state": finding.is_of_state,
        "operations": len(outcome.started),
        "messages": outcome.messages,
        "faults": [
            f"at {line.at_us / SECOND:.10g} {display_command(line.command.canonical())}" for line in outcome.injected
        ],
        "crash_details": list(outcome.crash_details),
        "conditions": {
            "latency_us": setup.options.latency_us,
            "latency_distribution": setup.options.latency_distribution,
            "thread_stalls": setup.stalls_threads,
            "duration_us": outcome.ended_us,
            **({"began_us": outcome.began_us} if setup.options.servers else {}),
        },
    }


def _list_warnings(plan: SweepPlan, totals: ProgramTotals, verdict: RunVerdict) -> list[RunWarning]:
    warnings = [RunWarning("node_warning", _describe_remark(seeds)) for seeds in totals.warnings.values()]
    for name, predicate in (("vacuous", "proved nothing"), ("unknown", "could not be checked")):
        if (
            name in totals.verdicts
            and (text := _describe_seeds(totals, totals.verdicts[name], predicate)) != verdict.reason
        ):
            warnings.append(RunWarning(f"{name}_seeds", text))
    missing = [kind for kind in plan.fault_kinds if not totals.faults[kind]]
    if missing and verdict.code is ExitCode.PASS:
        warnings.append(RunWarning("fault_not_injected", f"no fault of these kinds was injected: {', '.join(missing)}"))
    if totals.has_struck_leader and not totals.leader_changes and verdict.code is not ExitCode.VIOLATION:
        advice = "longer faults and a longer --for" if plan.script else "a longer --for"
        warnings.append(RunWarning("leader_unchanged", f"no seed changed the leader; to test failover, use {advice}"))
    return warnings
