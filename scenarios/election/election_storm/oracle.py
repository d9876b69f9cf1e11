"""Oracle: check the writers' histories for write availability and linearizability.

Violations: each half second of the network flap without an acknowledged write, if such gaps total more than 1.5 s, and
any operation that is not linearizable.

Coverage: the flap lasted its full duration, there was a leader before it, and every writer kept sending requests.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise

import msgspec

from cluster.check.formats.entry import HistoryEntry, Malformed
from cluster.check.history_checker import LINEARIZABLE, KeyViolation
from cluster.check.history_checker import check_history as judge_operations
from cluster.check.operations import Operations, build_operations
from scenarios.records import HAND, Evidence, Judgement, Line, Params, Records, RecordsBroken

WRITERS = ("w1", "w2", "w3")
NODES = ("kv1", "kv2", "kv3", "kv4", "kv5")
FLAP_MS = 10_000
WINDOW_MS = 500  # the shortest period without an acknowledged write that counts as a gap
BUDGET_MS = 1_500  # tolerated total length of the gaps
REQUESTS_MIN = 15  # requests per writer during the flap; with a 500 ms timeout, a writer sends at least 20
DELAYED_MIN = 500  # messages that must be sent during the flap


class Flap(msgspec.Struct, frozen=True):
    """The interval in which all nodes had slow links, and the locations of the fault records that delimit it."""

    begin_ns: int
    end_ns: int
    where: tuple[str, ...]

    def contains(self, at_ns: int) -> bool:
        return self.begin_ns <= at_ns < self.end_ns


def judge(records: Records, params: Params) -> Judgement:
    """Check that writes stayed available during the network flap and that the history is linearizable."""
    history = sorted((line for writer in WRITERS for line in records.history(writer)), key=lambda line: line["time"])
    flap = _find_flap(records, params.scale)
    result = judge_operations(_operations(history))
    coverage = {
        "the network flap lasted 10 s": flap is not None
        and flap.end_ns - flap.begin_ns >= FLAP_MS * params.scale * 1e6 * 0.99,
        "a leader acknowledged writes before the flap": flap is not None and _had_leader_before(records, history, flap),
        "every writer kept sending requests": flap is not None
        and all(_requests_during_flap(records, writer, flap) >= REQUESTS_MIN for writer in WRITERS),
        "at least 500 messages were delayed": flap is not None and _messages_during_flap(records, flap) >= DELAYED_MIN,
        "the linearizability check was conclusive": not result.undecided,
    }
    violations = [_not_linearizable(finding, history) for finding in result.findings]
    if result.verdict != LINEARIZABLE and not violations:
        coverage["the linearizability check was conclusive"] = False
    if flap is None:
        return Judgement(tuple(violations), coverage, {})
    gaps = list(_gaps(history, flap, WINDOW_MS * params.scale * 1e6))
    unavailable_ns = sum(until.data["time"] - since.data["time"] for since, until in gaps)
    if unavailable_ns > BUDGET_MS * params.scale * 1e6:
        violations += [
            evidence for gap in gaps for evidence in _gap_evidence(*gap, flap, WINDOW_MS * params.scale * 1e6)
        ]
    return Judgement(
        tuple(violations), coverage, {"no_write_s": round(unavailable_ns / 1e9, 2), **_metrics(records, history, flap)}
    )


def _find_flap(records: Records, scale: float) -> Flap | None:
    """Return the interval between the slow-link fault taking effect on all nodes and ending on all nodes."""
    # Use only the incident spec's faults, not manually injected ones.
    slow = [line for line in records.faults() if line["do"] == "slow" and line["on"] != HAND]
    steps = {line["phase"]: line for line in slow if line["ms"] >= FLAP_MS * scale}
    if "landed" not in steps or "ended" not in steps:
        return None
    return Flap(steps["landed"]["mono_ns"], steps["ended"]["mono_ns"], (steps["landed"].where, steps["ended"].where))


def _acked_writes(history: list[Line]) -> list[Line]:
    return [line for line in history if line["type"] == "ok" and line["f"] == "put"]


def _gaps(history: list[Line], flap: Flap, window_ns: float) -> Iterator[tuple[Line, Line]]:
    """Yield the gaps of at least one window between acknowledged writes. The flap's start and end also bound gaps."""
    ends = [Line(where, {"time": at_ns}) for where, at_ns in zip(flap.where, (flap.begin_ns, flap.end_ns), strict=True)]
    acked = [line for line in _acked_writes(history) if flap.contains(line["time"])]
    for since, until in pairwise([ends[0], *acked, ends[1]]):
        if until["time"] - since["time"] >= window_ns:
            yield since, until


def _gap_evidence(since: Line, until: Line, flap: Flap, window_ns: float) -> list[Evidence]:
    """Return one violation for each full window in a gap."""
    count = int((until["time"] - since["time"]) // window_ns)
    begins_s = [(since["time"] - flap.begin_ns + i * window_ns) / 1e9 for i in range(count)]
    length_s = window_ns / 1e9
    return [
        Evidence(
            "no_write",
            (since.where, until.where),
            f"{s:.1f} s into the flap: no write acknowledged for {length_s:g} s",
            subjects=(),
        )
        for s in begins_s
    ]


# Coverage and metrics


def _had_leader_before(records: Records, history: list[Line], flap: Flap) -> bool:
    roles = [line for node in NODES for line in records.trace(node, "raft.role") if line["mono_ns"] < flap.begin_ns]
    return any(line["role"] == "leader" for line in roles) and any(
        line["time"] < flap.begin_ns for line in _acked_writes(history)
    )


def _requests_during_flap(records: Records, writer: str, flap: Flap) -> int:
    return sum(line["type"] == "invoke" and flap.contains(line["time"]) for line in records.history(writer))


def _messages_during_flap(records: Records, flap: Flap) -> int:
    """Count the messages that the nodes reported sending during the flap. All of them were delayed."""
    total = 0
    for node in NODES:
        counts = [line["sent"] for line in records.trace(node, "raft.state") if flap.contains(line["mono_ns"])]
        total += max(0, counts[-1] - counts[0]) if counts else 0
    return total


def _metrics(records: Records, history: list[Line], flap: Flap) -> dict[str, int | float]:
    terms = [
        line["term"] for node in NODES for line in records.trace(node, "raft.state") if flap.contains(line["mono_ns"])
    ]
    times = [line["time"] for line in _acked_writes(history) if flap.contains(line["time"])]
    longest_ns = max(after - before for before, after in pairwise([flap.begin_ns, *times, flap.end_ns]))
    term_increase = max(terms, default=0) - min(terms, default=0)
    return {
        "answered": len(times),
        "longest_gap_ms": round(longest_ns / 1e6),
        "terms": term_increase,
        "messages": _messages_during_flap(records, flap),
    }


# Linearizability


def _operations(history: list[Line]) -> Operations:
    """Convert a time-ordered history into checker operations.

    Each call gets its own client ID, because a call that timed out would otherwise leave its client busy forever.
    """
    try:
        return build_operations([_entry(number, line) for number, line in enumerate(history, 1)], "kv")
    except Malformed as malformed:
        raise RecordsBroken(history[malformed.line - 1].where, malformed.reason) from None


def _not_linearizable(result: KeyViolation, history: list[Line]) -> Evidence:
    where = history[result.operation.line - 1].where
    return Evidence(
        "not_linearizable", (where,), f"{result.key}: {result.operation!r} is not linearizable", subjects=()
    )


def _entry(number: int, line: Line) -> HistoryEntry:
    return HistoryEntry(
        line=number,
        kind=line["type"],
        process=f"{line['process']}-{line['index']}",
        f=line["f"],
        key=line["value"].get("key"),
        value=line["value"].get("value"),
        time_ns=line["time"],
    )
