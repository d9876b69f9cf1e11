"""Oracle: check the histories of the Raft store's writers for write availability and linearizability.

The network flap is the 10 s period in which the incident adds latency to all links between the Raft nodes.

A gap is a period of at least 0.5 s during the flap in which no write is acknowledged.

Violations:
- The gaps total more than 1.5 s. Each full half second of a gap then counts as one violation.
- An operation is not linearizable.

Coverage (required for a conclusive run): the flap lasted its full duration, there was a leader before it, every writer
kept sending requests, enough messages were delayed, and the linearizability check reached a result.
"""

from collections.abc import Iterator
from itertools import pairwise

import msgspec

from cluster.check.formats.entry import HistoryEntry, Malformed
from cluster.check.history_checker import LINEARIZABLE, KeyViolation
from cluster.check.history_checker import check_history as judge_operations
from cluster.check.operations import Operations, build_operations
from scenarios.records import MANUAL_TRIGGER, Line, OracleResult, Records, RecordsDamaged, RunParams, Violation

WRITERS = ("w1", "w2", "w3")
NODES = ("kv1", "kv2", "kv3", "kv4", "kv5")
FLAP_DURATION_MS = 10_000
MIN_GAP_MS = 500  # the shortest period without an acknowledged write that counts as a gap
MAX_UNAVAILABLE_MS = 1_500  # tolerated total length of the gaps
MIN_REQUESTS = 15  # requests per writer during the flap; with a 500 ms timeout, a writer sends at least 20
MIN_DELAYED_MESSAGES = 500  # messages that the Raft nodes must send during the flap


class NetworkFlap(msgspec.Struct, frozen=True):
    """The interval in which all links between the nodes were slow.

    `record_locations` are the positions in the fault log of the two records that start and end the interval.
    """

    start_ns: int
    end_ns: int
    record_locations: tuple[str, ...]

    def contains(self, time_ns: int) -> bool:
        return self.start_ns <= time_ns < self.end_ns


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that writes stayed available during the network flap and that the history is linearizable."""
    history = sorted((line for writer in WRITERS for line in records.history(writer)), key=lambda line: line["time"])
    flap = _find_flap(records, params.scale)
    result = judge_operations(_to_checker_operations(history))
    coverage = {
        "the network flap lasted 10 s": flap is not None
        and flap.end_ns - flap.start_ns >= FLAP_DURATION_MS * params.scale * 1e6 * 0.99,
        "a leader acknowledged writes before the network flap": flap is not None
        and _had_leader_before(records, history, flap),
        "every writer kept sending requests": flap is not None
        and all(_count_requests_during_flap(records, writer, flap) >= MIN_REQUESTS for writer in WRITERS),
        "at least 500 messages were delayed": flap is not None
        and _count_messages_during_flap(records, flap) >= MIN_DELAYED_MESSAGES,
        "the linearizability check was conclusive": not result.undecided,
    }
    violations = [_build_linearizability_violation(finding, history) for finding in result.findings]
    if result.verdict != LINEARIZABLE and not violations:
        coverage["the linearizability check was conclusive"] = False
    if flap is None:
        return OracleResult(tuple(violations), coverage, {})
    gaps = list(_find_gaps(history, flap, MIN_GAP_MS * params.scale * 1e6))
    unavailable_ns = sum(gap_end.data["time"] - gap_start.data["time"] for gap_start, gap_end in gaps)
    if unavailable_ns > MAX_UNAVAILABLE_MS * params.scale * 1e6:
        violations += [
            evidence for gap in gaps for evidence in _build_gap_violations(*gap, flap, MIN_GAP_MS * params.scale * 1e6)
        ]
    return OracleResult(
        tuple(violations),
        coverage,
        {"no_write_s": round(unavailable_ns / 1e9, 2), **_compute_metrics(records, history, flap)},
    )


def _find_flap(records: Records, scale: float) -> NetworkFlap | None:
    """Return the interval between the slow-link fault taking effect on all nodes and ending on all nodes."""
    # Use only the incident spec's faults, not manually injected ones.
    latency_faults = [line for line in records.fault_log() if line["do"] == "slow" and line["on"] != MANUAL_TRIGGER]
    phases = {line["phase"]: line for line in latency_faults if line["ms"] >= FLAP_DURATION_MS * scale}
    if "landed" not in phases or "ended" not in phases:
        return None
    return NetworkFlap(
        phases["landed"]["mono_ns"], phases["ended"]["mono_ns"], (phases["landed"].where, phases["ended"].where)
    )


def _acked_writes(history: list[Line]) -> list[Line]:
    return [line for line in history if line["type"] == "ok" and line["f"] == "put"]


def _find_gaps(history: list[Line], flap: NetworkFlap, min_gap_ns: float) -> Iterator[tuple[Line, Line]]:
    """Yield the records before and after each gap of at least `min_gap_ns`.

    Each record is an acknowledged write, or the start or end of the flap.
    """
    bounds = [
        Line(where, {"time": at_ns})
        for where, at_ns in zip(flap.record_locations, (flap.start_ns, flap.end_ns), strict=True)
    ]
    acked = [line for line in _acked_writes(history) if flap.contains(line["time"])]
    for gap_start, gap_end in pairwise([bounds[0], *acked, bounds[1]]):
        if gap_end["time"] - gap_start["time"] >= min_gap_ns:
            yield gap_start, gap_end


def _build_gap_violations(gap_start: Line, gap_end: Line, flap: NetworkFlap, min_gap_ns: float) -> list[Violation]:
    """Return one violation for each full `min_gap_ns` in a gap."""
    count = int((gap_end["time"] - gap_start["time"]) // min_gap_ns)
    offsets_s = [(gap_start["time"] - flap.start_ns + i * min_gap_ns) / 1e9 for i in range(count)]
    length_s = min_gap_ns / 1e9
    return [
        Violation(
            "no_write",
            (gap_start.where, gap_end.where),
            f"{offset_s:.1f} s into the network flap: no write acknowledged for {length_s:g} s",
            subjects=(),
        )
        for offset_s in offsets_s
    ]


# Coverage and metrics


def _had_leader_before(records: Records, history: list[Line], flap: NetworkFlap) -> bool:
    roles = [line for node in NODES for line in records.trace(node, "raft.role") if line["mono_ns"] < flap.start_ns]
    return any(line["role"] == "leader" for line in roles) and any(
        line["time"] < flap.start_ns for line in _acked_writes(history)
    )


def _count_requests_during_flap(records: Records, writer: str, flap: NetworkFlap) -> int:
    return sum(line["type"] == "invoke" and flap.contains(line["time"]) for line in records.history(writer))


def _count_messages_during_flap(records: Records, flap: NetworkFlap) -> int:
    """Count the messages that the nodes reported sending during the flap. All of them were delayed."""
    total = 0
    for node in NODES:
        counts = [line["sent"] for line in records.trace(node, "raft.state") if flap.contains(line["mono_ns"])]
        total += max(0, counts[-1] - counts[0]) if counts else 0
    return total


def _compute_metrics(records: Records, history: list[Line], flap: NetworkFlap) -> dict[str, int | float]:
    terms = [
        line["term"] for node in NODES for line in records.trace(node, "raft.state") if flap.contains(line["mono_ns"])
    ]
    times = [line["time"] for line in _acked_writes(history) if flap.contains(line["time"])]
    longest_ns = max(after - before for before, after in pairwise([flap.start_ns, *times, flap.end_ns]))
    term_increase = max(terms, default=0) - min(terms, default=0)
    return {
        "answered": len(times),
        "longest_gap_ms": round(longest_ns / 1e6),
        "terms": term_increase,
        "messages": _count_messages_during_flap(records, flap),
    }


# Linearizability


def _to_checker_operations(history: list[Line]) -> Operations:
    """Convert a time-ordered history into the input of the linearizability checker.

    Each call gets its own client ID. The checker allows one open call per client, and a call that timed out stays open
    forever.
    """
    try:
        return build_operations([_to_checker_entry(number, line) for number, line in enumerate(history, 1)], "kv")
    except Malformed as malformed:
        raise RecordsDamaged(history[malformed.line - 1].where, malformed.reason) from None


def _build_linearizability_violation(finding: KeyViolation, history: list[Line]) -> Violation:
    where = history[finding.operation.line - 1].where
    return Violation(
        "not_linearizable", (where,), f"{finding.key}: {finding.operation!r} is not linearizable", subjects=()
    )


def _to_checker_entry(position: int, line: Line) -> HistoryEntry:
    return HistoryEntry(
        line=position,
        kind=line["type"],
        process=f"{line['process']}-{line['index']}",
        f=line["f"],
        key=line["value"].get("key"),
        value=line["value"].get("value"),
        time_ns=line["time"],
    )
