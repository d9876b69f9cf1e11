"""Formats the report of `faultline sim` as text: what a sweep over many seeds exercised, and which seeds failed."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import msgspec

from cluster.sim.setup import display_fault_kind
from cluster.sweep.options import parse_fault_kinds as parse_fault_kinds
from cluster.telemetry.check_names import display_check
from cluster.text.escaping import quote_path
from cluster.text.phrases import format_count
from tui.cli.exits import GOOD, UNKNOWN, VIOLATION
from tui.cli.script_report import format_rows, script_rows, unchecked_rows, verdict_row, warning_rows

# Display names for the report's verdicts, where the JSON name is unclear.
_VERDICT_LABELS = {"good": "PASS", "violated": "FAIL"}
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


def format_sweep_report(report: Mapping[str, Any], *, has_injected_bug: bool = False) -> str:
    exercised = msgspec.convert(report["exercised"], dict[str, int])
    violations = report["violations"]
    done = ", ".join(format_count(count, *_COUNTER_LABELS[name]) for name, count in exercised.items() if count)
    verdict = _VERDICT_LABELS.get(report["verdict"], report["verdict"].upper())
    lines = [
        f"{verdict}: {format_count(report['seeds'], 'seed')}, {report['steps']:,} steps",
        f"{report['virtual_s']:,} simulated seconds in {report['wall_s']} s",
        f"{report['messages']:,} messages ({report['messages_per_s']:,}/s), {report['heartbeats']:,} heartbeats",
        f"exercised: {done}",
        *_describe_gossip_checks(report["gossip_checks"]),
    ]
    lines += format_rows([*unchecked_rows(report), *script_rows(report["script"])])
    for v in violations:
        lines.append(f"seed {v['seed']}, step {v['at_step']}: {display_check(v['monitor'])} violated: {v['evidence']}")
        if later := v["later_violation"]:
            lines.append(f"  later in the script: {display_check(later['monitor'])} violated: {later['evidence']}")
        lines += _describe_conditions(v["conditions"])
        faults = ("the script and " if v["script"] else "") + format_count(v["repro_faults"], "random fault")
        label = "minimized repro" if _is_minimized(v) else "repro"
        lines.append(f"  {label}: {v['repro'] or 'not written'} ({faults}, fails at step {v['repro_steps']})")
    if omitted := report["truncated"].get("violations"):
        lines.append(f"truncated: {omitted} of {report['violating_seeds']} failing seeds are not listed")
    if any(v["script"] and not v["conditions"]["calm"] for v in violations):
        lines.append("to run the script without randomized network and disk conditions, add --calm")
    if any(map(_is_minimized, violations)):
        lines.append(
            "note: the failing step and details of a minimized repro can differ from those of the original run"
        )
    if repro := next((v["repro"] for v in violations if v["repro"]), ""):
        blame = " --do blame" if has_injected_bug else ""
        lines.append(f"to find the cause: faultline debug {quote_path(repro)} --do 'why violation'{blame}")
    lines += [f"trace hash: {report['trace_hash']}", *format_rows(warning_rows(report))]
    if "exit_code" in report:
        code = report["exit_code"]
        label = verdict if code in (GOOD, VIOLATION, UNKNOWN) else ""
        lines += format_rows([verdict_row(code, _describe_verdict(report), len(report["warnings"]), label)])
    return "\n".join(lines)


def _describe_verdict(report: Mapping[str, Any]) -> str:
    reason: str = report["reason"].removeprefix("VACUOUS: ")
    if not report["violations"]:
        return reason
    checks = ", ".join(dict.fromkeys(display_check(v["monitor"]) for v in report["violations"]))
    failed = f"{report['violating_seeds']:,} of {format_count(report['seeds'], 'seed')} failed ({checks})"
    return f"{failed}; {reason}" if reason else failed


def _describe_gossip_checks(seeds_by_invariant: Mapping[str, int]) -> list[str]:
    checked = [f"{name} ({format_count(seeds, 'seed')})" for name, seeds in seeds_by_invariant.items() if seeds]
    return [f"gossip invariants checked: {', '.join(checked)}"] if checked else []


def _is_minimized(violation: Mapping[str, Any]) -> bool:
    """Return whether minimizing the failing run changed its faults or its step count."""
    return (violation["repro_faults"], violation["repro_steps"]) != (violation["faults"], violation["at_step"])


def _describe_conditions(conditions: Mapping[str, Any]) -> list[str]:
    def ms(name: str) -> str:
        return f"{conditions[name] / 1000:g} ms"

    network = [f"latency {ms('latency_us')} plus up to {ms('jitter_us')} of jitter"]
    if conditions["slow_message_share"]:
        network.append(f"{conditions['slow_message_share']:.0%} of messages heavily delayed")
    if not conditions["ordered_links"]:
        network.append("reordering")
    load = f"disk sync latency {ms('disk_us')}; clients: {conditions['clients']}, client think time {ms('think_us')}"
    kinds = ", ".join(map(display_fault_kind, conditions["fault_kinds"]))
    faults = (
        f"{kinds}; typical interval {ms('fault_gap_us')}, typical duration {ms('fault_length_us')}" if kinds else "none"
    )
    if conditions["gossip_key_workload"]:
        load += f"; gossip MTU {conditions['gossip_mtu_bytes']} bytes, "
        load += f"tombstone grace period {ms('tombstone_grace_us')}"
    return [
        f"  conditions{' (calm)' if conditions['calm'] else ''}: {', '.join(network)}; {load}",
        f"  random faults: {faults}",
    ]
