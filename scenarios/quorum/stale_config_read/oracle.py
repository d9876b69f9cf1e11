"""Oracle: compare the configuration versions that services read with the versions acknowledged to the operator.

Violation: a service reads an older version than one that was committed before the read began.

Coverage: version 2 was committed while kv5 was partitioned, the leader then crashed, and at least 20 services in kv5's
rack started after the commit and during the partition.
"""

from __future__ import annotations

from collections.abc import Iterator

from scenarios.records import HAND, Evidence, Judgement, Line, Params, Records

SERVICES_MIN = 20


def judge(records: Records, params: Params) -> Judgement:
    """Check that no service started with a stale configuration."""
    changes = [line for line in records.history("admin") if line["type"] == "ok"]
    starts = records.history("fleet")
    invoked = {line["index"]: line for line in starts if line["type"] == "invoke"}
    completed = [line for line in starts if line["type"] == "ok"]
    stale = [evidence for line in completed for evidence in _stale_read(invoked[line["index"]], line, changes)]
    committed_ns = max((line["time"] for line in changes if line["value"]["version"] == 2), default=0)
    partition = _fault_interval(records, "cut")
    killed = _fault_interval(records, "kill")
    late = [
        line
        for line in invoked.values()
        if line["value"]["rack"] == 5 and partition[0] < committed_ns < line["time"] < partition[1]
    ]
    coverage = {
        "version 2 was committed while a member was partitioned": partition[0] < committed_ns < partition[1],
        "the leader crashed after that commit": committed_ns < killed[0],
        f"at least {SERVICES_MIN} services in that member's rack started during the partition": len(late)
        >= SERVICES_MIN,
    }
    waits_ms = sorted((line["time"] - invoked[line["index"]]["time"]) / 1e6 for line in completed)
    metrics = {
        "started": len(completed),
        "failed": len(invoked) - len(completed),
        "slowest_start_ms": round(waits_ms[-1]) if waits_ms else 0,
    }
    finished = {"every service started": len(completed) == len(records.truth()["workload"])}
    return Judgement(tuple(stale), coverage, {**metrics}, finished=finished)


def _stale_read(invoked: Line, completed: Line, changes: list[Line]) -> Iterator[Evidence]:
    """Yield a violation if a read missed a version that was committed before it began."""
    newest = max(
        (line for line in changes if line["time"] < invoked["time"]),
        key=lambda line: line["value"]["version"],
        default=None,
    )
    version = completed["value"]["version"]
    if newest is not None and version < newest["value"]["version"]:
        text = (
            f"{completed['value']['service']} (first endpoint "
            f"{invoked['value']['asks']}) started with version {version}"
        )
        yield Evidence(
            "stale_start",
            (newest.where, invoked.where, completed.where),
            f"{text} after version {newest['value']['version']} was committed",
            subjects=(invoked["value"]["asks"],),
        )


def _fault_interval(records: Records, fault_kind: str) -> tuple[int, float]:
    """Return the start and end times of one of the incident spec's faults."""
    lines = [line for line in records.faults() if line["do"] == fault_kind and line["on"] != HAND]
    landed = min((line["mono_ns"] for line in lines if line["phase"] == "landed"), default=0)
    return landed, max((line["mono_ns"] for line in lines if line["phase"] == "ended"), default=0.0)
