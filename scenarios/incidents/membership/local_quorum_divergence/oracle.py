"""Oracle: check that two datacenters hold the same data at the end of the run.

In the local-quorum-divergence incident, the datacenters "eu" and "us" both accept writes during a partition, and stay
diverged after it heals. The fix adds scheduled repair, and an alarm that nodes raise when they find differing data.

At the end of the run, the auditor process dumps each node's rows. A key is a violation if its newest value in "eu"
differs from its newest value in "us".

A run without violations passes only if all of these hold, and is inconclusive otherwise:
- The partition was injected and healed.
- Each datacenter's application tried to write most of its keys during the partition.
- Every node was dumped, and no key was written shortly before the dumps (`REPAIR_GRACE_MS`).
- If the alarm is enabled, it was raised soon after the partition healed.
"""

from collections.abc import Mapping

from scenarios.records import MANUAL_TRIGGER, Line, OracleResult, Records, RunParams, Violation, first_dump_ns

WRITERS = ("weu", "wus")  # the applications in the datacenters "eu" and "us"
NODES_BY_DATACENTER = {"eu": ("db1", "db2", "db3"), "us": ("db4", "db5", "db6")}
MIN_KEYS_WRITTEN = 140  # how many of its 150 keys each datacenter must try to write during the partition
ALARM_DEADLINE_MS = 4_000  # time allowed from the end of the partition until the alarm
REPAIR_GRACE_MS = 4_000  # time allowed for a repair round after the end of the partition or after a write

CellsByKey = Mapping[str, tuple[int, str | None]]  # key -> its cell, the stored (timestamp, value) pair


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that both datacenters ended with the same value for every key that was not written recently."""
    # The auditor dumps each node's rows as one "held" record.
    dumps = [line for line in records.ledger("auditor") if line["kind"] == "held"]
    dump_by_node = {line["node"]: line for line in dumps}
    # The start ("landed") and end of the spec's partition. Manually injected faults are ignored.
    partitions = (line for line in records.fault_log() if line["do"] == "cut" and line["on"] != MANUAL_TRIGGER)
    partition_ns = [line["mono_ns"] for line in partitions if line["phase"] in ("landed", "ended")]
    started_ns = healed_ns = 0
    if len(partition_ns) == 2:
        started_ns, healed_ns = partition_ns
    histories = {writer: records.history(writer) for writer in WRITERS}
    written_key_counts = {
        writer: len(_keys_attempted(history, started_ns, healed_ns)) for writer, history in histories.items()
    }
    rejected = sum(line["f"] == "put" and line["type"] == "fail" for history in histories.values() for line in history)
    coverage = {
        "the datacenters were partitioned and then reconnected": healed_ns > started_ns > 0,
        f"each datacenter received writes to at least {MIN_KEYS_WRITTEN} keys during the partition": min(
            written_key_counts.values()
        )
        >= MIN_KEYS_WRITTEN,
    }
    all_dumped = sorted(line["node"] for line in dumps) == [
        node for nodes in NODES_BY_DATACENTER.values() for node in nodes
    ]
    # Recently written keys are not compared, because repair may not have reached them yet.
    settled_ns = first_dump_ns(dumps) - REPAIR_GRACE_MS * params.scale * 1e6
    recently_written = {
        line["value"]["key"]
        for history in histories.values()
        for line in history
        if _is_write_invocation(line) and line["time"] > settled_ns
    }
    finished = {"every node's data was recorded once at the end of the run": all_dumped and not recently_written}
    cells_by_dc = {
        dc: _newest_cells([dump_by_node[node] for node in nodes if node in dump_by_node])
        for dc, nodes in NODES_BY_DATACENTER.items()
    }
    keys = sorted((cells_by_dc["eu"].keys() | cells_by_dc["us"].keys()) - recently_written) if all_dumped else []
    diverged = [key for key in keys if cells_by_dc["eu"].get(key) != cells_by_dc["us"].get(key)]
    violations = tuple(_build_divergence_violation(key, cells_by_dc, dump_by_node) for key in diverged)
    alarm_ms = _alarm_delay_ms(records, healed_ns)
    inconsistent_reads = _count_inconsistent_reads(histories, healed_ns + REPAIR_GRACE_MS * params.scale * 1e6)
    metrics = {
        "keys_apart": len(diverged),
        "refused": rejected,
        "read_differently": inconsistent_reads,
        "alarm_ms": alarm_ms,
    }
    fix_checks = {}
    # The alarm is the first report of the inconsistency metric.
    if params.settings["inconsistency_metric"] == "on":
        fix_checks["the inconsistency metric reported the divergence within 4 s"] = (
            0 <= alarm_ms <= ALARM_DEADLINE_MS * params.scale
        )
    return OracleResult(violations, coverage, metrics, fixed=fix_checks, finished=finished)


def _keys_attempted(history: list[Line], partitioned_ns: int, healed_ns: int) -> set[str]:
    """Return the keys that a datacenter tried to write during the partition, whether or not the writes succeeded."""
    return {
        line["value"]["key"]
        for line in history
        if _is_write_invocation(line) and partitioned_ns < line["time"] < healed_ns
    }


def _is_write_invocation(line: Line) -> bool:
    return bool(line["f"] == "put" and line["type"] == "invoke")


def _newest_cells(dumps: list[Line]) -> CellsByKey:
    """Return the newest timestamp and value of each key in any of the given disk dumps."""
    newest: dict[str, tuple[int, str | None]] = {}
    for dump in dumps:
        for key, _, stamp, value in dump["cells"]:
            if key not in newest or (stamp, value or "") > (newest[key][0], newest[key][1] or ""):
                newest[key] = stamp, value
    return newest


def _build_divergence_violation(
    key: str, cells_by_dc: Mapping[str, CellsByKey], dump_by_node: Mapping[str, Line]
) -> Violation:
    values = {dc: cells.get(key, (0, None))[1] for dc, cells in cells_by_dc.items()}
    described = (f"{'missing' if value is None else value} in {dc}" for dc, value in values.items())
    where = tuple(dump_by_node[nodes[0]].where for nodes in NODES_BY_DATACENTER.values() if nodes[0] in dump_by_node)
    return Violation("apart", where, f"{key}: {', '.join(described)}", subjects=(key,))


def _alarm_delay_ms(records: Records, healed_ns: int) -> int:
    """Return the time from the end of the partition to the alarm, or -1 if there was no alarm."""
    reported_ns = [
        line["mono_ns"]
        for nodes in NODES_BY_DATACENTER.values()
        for node in nodes
        for line in records.trace(node, "store.mismatch")
    ]
    return min((round((time_ns - healed_ns) / 1e6) for time_ns in reported_ns if time_ns >= healed_ns > 0), default=-1)


def _count_inconsistent_reads(histories: Mapping[str, list[Line]], since_ns: float) -> int:
    """Count the keys for which reads after `since_ns` returned different values."""
    values_by_key: dict[str, set[str | None]] = {}
    for history in histories.values():
        for line in history:
            if line["f"] == "get" and line["type"] == "ok" and line["time"] > since_ns:
                values_by_key.setdefault(line["value"]["key"], set()).add(line["value"]["value"])
    return sum(len(values) > 1 for values in values_by_key.values())
