"""Finds the stalls of a run in its records, and decides whether they can explain its verdict.

A *stall* is a scheduling delay that is long enough to trigger the incident's timeouts.

Invariant: a stall never explains a violation, unless the incident lists the violated rule in `timing_rules`.
"""

from msgspec.structs import replace

from scenarios.records import Line, Records
from scenarios.records.outcome import Outcome, Stall
from scenarios.spec.model import IncidentSpec

_STALL_MIN_NS = 100_000_000  # at scale 1, the incidents' shortest timeouts are about this long


def stall_threshold_ns(scale: float) -> int:
    """Return the shortest delay that counts as a stall at this time scale."""
    return round(_STALL_MIN_NS * scale)


def has_wrong_data(spec: IncidentSpec, outcome: Outcome) -> bool:
    """Return whether a run has too many violations even without those of timing bounds."""
    counts = (count for rule, count in outcome.violations.by_rule.items() if rule not in spec.verdict.timing_rules)
    return sum(counts) > spec.verdict.max_violations


def with_stall(spec: IncidentSpec, outcome: Outcome, records: Records) -> Outcome:
    """Add each process's worst scheduling delay, and the longest stall that can have affected the run."""
    delays = sorted(records.scheduling_delays(), key=lambda line: line["delay_ns"])
    worst_ms = {line["process"]: round(line["delay_ns"] / 1e6, 1) for line in delays}
    outcome = replace(outcome, scheduling_delays_ms=dict(sorted(worst_ms.items())))

    stalls = [line for line in delays if line["delay_ns"] >= stall_threshold_ns(outcome.scale)]
    span_ns = records.workload_span_ns() if stalls else None
    if span_ns and outcome.verdict != "ERROR":
        stalls = [line for line in stalls if _affects_workload(line, *span_ns)]
    if not stalls:
        return outcome

    is_inconclusive = outcome.verdict == "VACUOUS" and records.ran_as_specified()
    is_data_wrong = has_wrong_data(spec, outcome)
    if is_inconclusive and is_data_wrong and records.all_clients_finished():
        # A stall can spoil a coverage condition, which must not hide the wrong data of a complete workload.
        outcome = replace(outcome, verdict="FAIL")
    longest = stalls[-1]
    began_ns = span_ns[0] if span_ns else longest["mono_ns"]
    stall = Stall(
        process=longest["process"],
        at_s=round((longest["mono_ns"] - longest["delay_ns"] - began_ns) / 1e9, 3),
        duration_s=round(longest["delay_ns"] / 1e9, 3),
        explains_verdict=(is_inconclusive or outcome.verdict == "FAIL") and not is_data_wrong,
    )
    return replace(outcome, stall=stall)


def _affects_workload(stall: Line, began_ns: int, ended_ns: int) -> bool:
    # The effects of a stall during startup, such as an election, are assumed to last as long as the stall did.
    return bool(stall["mono_ns"] + stall["delay_ns"] > began_ns and stall["since_ns"] < ended_ns)
