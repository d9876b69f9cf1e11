"""Formats the report of `faultline sim` as text: what a sweep over many seeds exercised, and which seeds failed."""

from collections.abc import Iterator, Mapping, Sequence

import msgspec

from cluster.core.types import SECOND, Micros
from cluster.sim.environment import sample_environment
from cluster.sim.run_policy import build_policy
from cluster.sim.setup import Setup, display_fault_kind
from cluster.sim.sweep.exposing_runs import format_exposing_command
from cluster.sim.sweep.options import parse_fault_kinds as parse_fault_kinds
from cluster.sim.sweep.report import SweepReport
from cluster.sim.sweep.totals import Failure
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types.gossip_invariants import DETECTOR_INVARIANTS, GOSSIP_INVARIANTS
from cluster.telemetry.verdict import Verdict
from cluster.text.escaping import quote_path
from cluster.text.phrases import format_count
from tui.cli.script_report import format_rows, script_rows, unchecked_rows, verdict_row, warning_rows

# Singular and plural labels for the report's `exercised` field, which counts what happened during the sweep.
_COUNTER_LABELS = {
    "crashes": ("crash", "crashes"),
    "cuts": ("partition", "partitions"),
    "pauses": ("pause", "pauses"),
    "disk_faults": ("disk fault", "disk faults"),
    "snapshots": ("snapshot", "snapshots"),
    # A leader also reports the committed membership when it is elected, so this counts more than changes.
    "config_changes": (
        "membership event (a leader election or membership change)",
        "membership events (one per leader election or membership change)",
    ),
    "truncations": ("log truncation", "log truncations"),
    "leader_changes": ("leader election", "leader elections"),
    "link_faults": ("link fault", "link faults"),
    "clock_faults": ("clock fault", "clock faults"),
    "transfers": ("leadership transfer", "leadership transfers"),
    "torn_writes": ("crash during a disk write", "crashes during a disk write"),
    "acked": ("acknowledged write", "acknowledged writes"),
    "reads": ("read", "reads"),
    "unknown": ("operation with an unknown outcome", "operations with an unknown outcome"),
    "retried": ("retry", "retries"),
}


def format_sweep_report(report: SweepReport, *, injected_bugs: Sequence[str] = ()) -> str:
    totals = report.totals
    exercised = msgspec.structs.asdict(totals.counters)
    done = ", ".join(format_count(count, *_COUNTER_LABELS[name]) for name, count in exercised.items() if count)
    verdict = "FAIL" if report.verdict.kind is Verdict.VIOLATION else report.verdict.kind.upper()
    if totals.interrupted and report.verdict.kind is not Verdict.VIOLATION:
        verdict = "INTERRUPTED"
    lines = [
        f"{verdict}: {format_count(totals.seed_count, 'seed')}, {totals.steps:,} steps",
        f"{round(totals.virtual_us / SECOND, 3):,} simulated seconds in {round(totals.wall_s, 3)} s",
        f"{totals.messages:,} messages ({totals.messages_per_s:,}/s), {totals.heartbeats:,} heartbeats",
        f"exercised: {done}",
        *_describe_gossip_checks(totals.gossip_checks),
    ]
    lines += format_rows([*unchecked_rows(report), *script_rows(report.script)])
    repros = [report.repros.get(failure.outcome.setup.seed, "") for failure in totals.failures]
    for failure, repro in zip(totals.failures, repros, strict=True):
        lines += _describe_failure(failure, repro)
    if (omitted := totals.violating_seeds - len(totals.failures)) > 0:
        lines.append(f"truncated: {omitted} of {totals.violating_seeds} failing seeds are not listed")
    if any(each.minimized.setup.script and not each.outcome.setup.uniform_environment for each in totals.failures):
        lines.append("to run the script without randomized network and disk conditions, add --calm")
    if any(map(_is_minimized, totals.failures)):
        lines.append(
            "note: the failing step and details of a minimized repro can differ from those of the original run"
        )
    if repro := next(filter(None, repros), ""):
        blame = " --do blame" if injected_bugs else ""
        lines.append(f"to find the cause: faultline debug {quote_path(repro)} --do 'why violation'{blame}")
    reason = _describe_verdict(report)
    if injected_bugs and verdict == "PASS":
        lines += [f"to expose the bug: {format_exposing_command(bug)}" for bug in injected_bugs]
        subject = "bug was" if len(injected_bugs) == 1 else "bugs were"
        reason = "; ".join(filter(None, (f"the injected {subject} not exposed", reason)))
    lines += [f"trace hash: {totals.trace_hash}", *format_rows(warning_rows(report))]
    label = "" if report.verdict.abort_code else verdict
    lines += format_rows([verdict_row(report.verdict.code, reason, len(report.warnings), label)])
    return "\n".join(lines)


def _describe_failure(failure: Failure, repro: str) -> Iterator[str]:
    found, smallest = failure.outcome, failure.minimized
    check = display_check(failure.violation.check_name)
    yield f"seed {found.setup.seed}, step {found.at_step}: {check} violated: {failure.violation.evidence}"
    if later := found.later_violation:
        yield f"  later in the script: {display_check(later.check_name)} violated: {later.evidence}"
    yield from _describe_conditions(found.setup)
    faults = ("the script and " if smallest.setup.script else "") + format_count(len(smallest.schedule), "random fault")
    label = "minimized repro" if _is_minimized(failure) else "repro"
    yield f"  {label}: {repro or 'not written'} ({faults}, fails at step {smallest.at_step})"


def _describe_verdict(report: SweepReport) -> str:
    reason = report.verdict.reason.removeprefix("VACUOUS: ")
    if not report.totals.failures:
        return reason
    failed = report.totals.describe_violations(failure.violation.check_name for failure in report.totals.failures)
    return f"{failed}; {reason}" if reason else failed


def _describe_gossip_checks(seeds: Mapping[str, int]) -> list[str]:
    names = (*GOSSIP_INVARIANTS, *DETECTOR_INVARIANTS)
    checked = [f"{name} ({format_count(seeds[name], 'seed')})" for name in names if seeds.get(name)]
    return [f"gossip invariants checked: {', '.join(checked)}"] if checked else []


def _is_minimized(failure: Failure) -> bool:
    """Return whether minimizing the failing run changed its faults or its step count."""
    found, smallest = failure.outcome, failure.minimized
    return (len(smallest.schedule), smallest.at_step) != (len(found.schedule), found.at_step)


def _describe_conditions(setup: Setup) -> Iterator[str]:
    def ms(duration_us: Micros) -> str:
        return f"{duration_us / 1000:g} ms"

    sampled = sample_environment(setup)
    gossip = build_policy(setup, sampled).gossip
    network = [f"latency {ms(sampled.latency_us)} plus up to {ms(sampled.jitter_us)} of jitter"]
    if sampled.slow_message_share:
        network.append(f"{sampled.slow_message_share:.0%} of messages heavily delayed")
    if not sampled.in_order:
        network.append("reordering")
    load = f"disk sync latency {ms(sampled.disk_write_us)}; "
    load += f"clients: {sampled.clients}, client think time {ms(sampled.think_us)}"
    if gossip.key_workload_rounds > 0:
        load += f"; gossip MTU {gossip.mtu_bytes} bytes, tombstone grace period {ms(gossip.tombstone_grace_us)}"
    yield f"  conditions{' (calm)' if setup.uniform_environment else ''}: {', '.join(network)}; {load}"
    kinds = ", ".join(map(display_fault_kind, sampled.fault_kinds))
    timing = f"typical interval {ms(sampled.fault_gap_us)}, typical duration {ms(sampled.fault_duration_us)}"
    yield f"  random faults: {kinds}; {timing}" if kinds else "  random faults: none"
