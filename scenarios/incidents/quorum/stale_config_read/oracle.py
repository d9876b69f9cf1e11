"""Oracle: compare the configuration versions that starting services read with the versions that `admin` wrote.

The store has five members, kv1 to kv5, one per rack. The `admin` process writes version 1 of the configuration, and
later version 2. Each service reads the configuration once, when it starts.

Violation: a service reads an older version than one that was committed before the read began.

Coverage (required for a conclusive run):
- Version 2 was committed while kv5 was partitioned.
- The leader crashed after that commit.
- At least 20 services in kv5's rack started after the commit and during the partition.

To pass, every service must also have started.
"""

from collections.abc import Iterator

from scenarios.records import MANUAL_TRIGGER, Line, OracleResult, Records, RunParams, Violation

SERVICES_MIN = 20  # services in kv5's rack that must start between the commit and the end of the partition


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that no service started with a stale configuration."""
    config_writes = [line for line in records.history("admin") if line["type"] == "ok"]
    starts = records.history("fleet")
    invoked = {line["index"]: line for line in starts if line["type"] == "invoke"}
    completed = [line for line in starts if line["type"] == "ok"]
    stale = [evidence for line in completed for evidence in _check_read(invoked[line["index"]], line, config_writes)]
    committed_ns = max((line["time"] for line in config_writes if line["value"]["version"] == 2), default=0)
    partitioned_ns, healed_ns = _fault_interval(records, "cut")
    killed_ns, _ = _fault_interval(records, "kill")
    exposed_starts = [
        line
        for line in invoked.values()
        if line["value"]["rack"] == 5 and partitioned_ns < committed_ns < line["time"] < healed_ns
    ]
    coverage = {
        "version 2 was committed while a member was partitioned": partitioned_ns < committed_ns < healed_ns,
        "the leader crashed after that commit": committed_ns < killed_ns,
        f"at least {SERVICES_MIN} services in that member's rack started during the partition": len(exposed_starts)
        >= SERVICES_MIN,
    }
    latencies_ms = sorted((line["time"] - invoked[line["index"]]["time"]) / 1e6 for line in completed)
    metrics = {
        "started": len(completed),
        "failed": len(invoked) - len(completed),
        "slowest_start_ms": round(latencies_ms[-1]) if latencies_ms else 0,
    }
    finished = {"every service started": len(completed) == len(records.generated_input()["workload"])}
    return OracleResult(tuple(stale), coverage, {**metrics}, finished=finished)


def _check_read(read_invocation: Line, read_result: Line, config_writes: list[Line]) -> Iterator[Violation]:
    """Yield a violation if a read missed a version that was committed before it began."""
    newest = max(
        (line for line in config_writes if line["time"] < read_invocation["time"]),
        key=lambda line: line["value"]["version"],
        default=None,
    )
    version = read_result["value"]["version"]
    if newest is not None and version < newest["value"]["version"]:
        text = (
            f"{read_result['value']['service']} (first endpoint "
            f"{read_invocation['value']['asks']}) started with version {version}"
        )
        yield Violation(
            "stale_start",
            (newest.where, read_invocation.where, read_result.where),
            f"{text} after version {newest['value']['version']} was committed",
            subjects=(read_invocation["value"]["asks"],),
        )


def _fault_interval(records: Records, fault_kind: str) -> tuple[int, float]:
    """Return the start and end times, in nanoseconds, of the incident spec's fault of this kind.

    The start is 0 if the fault never took effect, and the end is 0 if it never ended.
    """
    lines = [line for line in records.fault_log() if line["do"] == fault_kind and line["on"] != MANUAL_TRIGGER]
    start_ns = min((line["mono_ns"] for line in lines if line["phase"] == "landed"), default=0)
    return start_ns, max((line["mono_ns"] for line in lines if line["phase"] == "ended"), default=0.0)
