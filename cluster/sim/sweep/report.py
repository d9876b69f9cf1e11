"""Builds the report of a sweep of the built-in cluster."""

import msgspec

from cluster.core.types import SECOND
from cluster.reports.base_report import Report
from cluster.reports.unchecked import explain_unchecked
from cluster.sim.environment import sample_environment
from cluster.sim.run_policy import build_policy
from cluster.sim.setup import Setup
from cluster.sim.sweep.totals import Failure, SweepTotals
from cluster.telemetry.event_types.gossip_invariants import DETECTOR_INVARIANTS, GOSSIP_INVARIANTS

REJECTED_LINES_MAX = 20


class SweepReport(Report, kw_only=True):
    totals: SweepTotals
    repros: dict[int, str]  # the file that reproduces each failing seed

    def document(self) -> dict[str, object]:
        totals = self.totals
        wall_s = max(totals.wall_s, 1e-9)
        omitted = {
            "violations": totals.violating_seeds - len(totals.failures),
            "refused": len(totals.rejected_lines) - REJECTED_LINES_MAX,
        }
        return {
            "verdict": self.verdict.kind.sweep_word,
            "interrupted": totals.interrupted,
            "seeds": totals.seed_count,
            "steps": totals.steps,
            "messages": totals.messages,
            "messages_per_s": totals.messages_per_s,
            "heartbeats": totals.heartbeats,
            "gossip": totals.gossip_messages,
            "virtual_s": round(totals.virtual_us / SECOND, 3),
            "virtual_s_per_s": round(totals.virtual_us / SECOND / wall_s, 1),
            "wall_s": round(totals.wall_s, 3),
            "violating_seeds": totals.violating_seeds,
            "violations": [_violation_report(failure, self.repros) for failure in totals.failures],
            "exercised": msgspec.structs.asdict(totals.counters),
            "gossip_checks": {name: totals.gossip_checks[name] for name in (*GOSSIP_INVARIANTS, *DETECTOR_INVARIANTS)},
            "unchecked": self.unchecked,
            "refused": dict(totals.rejected_lines.most_common(REJECTED_LINES_MAX)),
            **super().document(),
            "totals": {"violations": totals.violating_seeds, "refused": len(totals.rejected_lines)},
            "truncated": {name: count for name, count in omitted.items() if count > 0},
            "trace_hash": totals.trace_hash,
            **self.verdict.document(),
        }


def build_report(totals: SweepTotals, repros: dict[int, str], seeds_planned: int) -> SweepReport:
    return SweepReport(
        verdict=totals.apply_interrupt(totals.derive_verdict(), seeds_planned),
        unchecked=explain_unchecked(totals.cases),
        script=totals.script_results,
        notes=totals.list_notes(),
        warnings=totals.list_warnings(),
        totals=totals,
        repros=repros,
    )


def _violation_report(failure: Failure, repros: dict[int, str]) -> dict[str, object]:
    found = failure.outcome
    smallest = failure.minimized
    later = found.later_violation
    return {
        "seed": found.setup.seed,
        "monitor": failure.violation.check_name,
        "evidence": failure.violation.evidence,
        "at_step": found.at_step,
        "faults": len(found.schedule),
        "repro": repros.get(found.setup.seed, ""),
        "repro_faults": len(smallest.schedule),
        "script": len(smallest.setup.script),
        "repro_steps": smallest.at_step,
        "conditions": _sampled_conditions(found.setup),
        "later_violation": later and {"monitor": later.check_name, "evidence": later.evidence},
    }


def _sampled_conditions(setup: Setup) -> dict[str, object]:
    """Return the network, disk, client and fault parameters that were chosen at random from the run's seed."""
    sampled = sample_environment(setup)
    policy = build_policy(setup, sampled)
    raft = policy.raft
    return {
        "calm": setup.uniform_environment,
        "latency_us": sampled.latency_us,
        "jitter_us": sampled.jitter_us,
        "slow_message_share": sampled.slow_message_share,
        "ordered_links": sampled.in_order,
        "disk_us": sampled.disk_write_us,
        "batch_us": sampled.batch_window_us,
        "snapshot_every": sampled.snapshot_every,
        "snapshot_trailing": sampled.snapshot_trailing,
        "clients": sampled.clients,
        "think_us": sampled.think_us,
        "lease_reads": sampled.lease_reads,
        "election_min_us": raft.election_min_us,
        "election_max_us": raft.election_max_us,
        "fault_kinds": list(sampled.fault_kinds),
        "fault_gap_us": sampled.fault_gap_us,
        "fault_length_us": sampled.fault_duration_us,
        "gossip_interval_us": policy.gossip.interval_us,
        "gossip_key_workload": policy.gossip.key_workload_rounds > 0,
        "gossip_mtu_bytes": policy.gossip.mtu_bytes,
        "tombstone_grace_us": policy.gossip.tombstone_grace_us,
    }
