"""Oracle: check that the cluster removed no running node and lost no acknowledged write.

In the gc-false-positive incident, a Cassandra-style store mistakes a long garbage collection (GC) pause for a crash. It
removes the paused node from the cluster, and gives that node's keys to other nodes. To provoke this, the incident
pauses two nodes. It also kills a third, which the cluster must still detect.

At the end of the run, the auditor process dumps each node's disk. There are two kinds of violation:
- A node was removed while its process was still running.
- An acknowledged write is not on any disk.

The run is conclusive only if all of these hold:
- Both pauses were long enough, and clients wrote to the paused nodes.
- All surviving nodes detected the real crash.
- A node was removed during its pause, if the settings call for that (`_expects_removal`).
"""

from scenarios.records import Line, OracleResult, Records, RunParams, Violation, first_dump_ns

WRITERS = ("w1", "w2")
PAUSED_NODES = ("db3", "db5")
CRASHED_NODE = "db6"
SURVIVORS = ("db1", "db2", "db3", "db4", "db5")
MIN_PAUSE_MS = 1_300  # each of `PAUSED_NODES` must be paused for at least this long
DETECTION_DEADLINE_MS = 4_000  # time allowed from the crash until every survivor has marked the node down
MIN_WRITES_DURING_PAUSE = 20  # writes that must be sent to each node during its pause


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that no running node was removed and that no acknowledged write was lost."""
    # A "held" record lists one node's rows. A "removal" record says that node `by` removed node `of` from the cluster.
    audit = records.ledger("auditor")
    dumps = [line for line in audit if line["kind"] == "held"]
    removals = [line for line in audit if line["kind"] == "removal"]
    writes = [line for writer in WRITERS for line in records.history(writer)]
    stored_keys = {cell[0] for dump in dumps for cell in dump["cells"]}
    acked = [line for line in writes if line["type"] == "ok"]
    dump_ns = first_dump_ns(dumps)
    lost = [line for line in acked if line["time"] < dump_ns and line["value"]["key"] not in stored_keys]
    false_removals = [line for line in removals if records.is_alive_at(line["of"], line["decided_ns"])]
    violations = [_build_false_removal_violation(line) for line in false_removals] + [
        _build_lost_write_violation(line, dumps) for line in lost
    ]
    paused_writes = [_count_writes_during_pauses(records, writes, node) for node in PAUSED_NODES]
    coverage = {
        "both nodes were paused for at least 1.3 s": all(
            _longest_pause_ms(records, node) >= MIN_PAUSE_MS * params.scale for node in PAUSED_NODES
        ),
        f"at least {MIN_WRITES_DURING_PAUSE} writes were sent to each node during its pause": min(paused_writes)
        >= MIN_WRITES_DURING_PAUSE,
        "all other nodes detected the real crash within 4 s": _crash_was_detected(records, params.scale),
    }
    # On an overloaded machine, the expected removal may not happen, because a node that is itself delayed temporarily
    # stops suspecting its peers.
    if _expects_removal(params.settings):
        removed_while_paused = any(
            pause.from_ns <= line["decided_ns"] < (pause.until_ns or 0)
            for line in false_removals
            for pause in records.pauses(line["of"])
        )
        coverage["a node was removed while it was paused"] = removed_while_paused
    dump_complete = len(dumps) == len(SURVIVORS) + 1 and all(line["time"] < dump_ns for line in acked)
    finished = {"every node's data was recorded at the end of the run": dump_complete}
    metrics: dict[str, int | float] = {
        "false_removals": len(false_removals),
        "lost_writes": len(lost),
        "written": len(acked),
        "rows_streamed": sum(line["rows"] for node in SURVIVORS for line in records.trace(node, "store.streamed")),
    }
    return OracleResult(tuple(violations), coverage, metrics, finished=finished)


def _expects_removal(settings: dict[str, str]) -> bool:
    """Return whether the settings make the cluster remove a silent node after a timeout shorter than the pauses."""
    times_out = settings["detector"] == "timeout" and int(settings["timeout_ms"]) < int(settings["pause_ms"])
    return times_out and settings["on_suspect"] == "decommission"


def _build_false_removal_violation(removal: Line) -> Violation:
    return Violation(
        "removed_alive",
        (removal.where,),
        f"{removal['by']} removed {removal['of']}, which was still running",
        subjects=(removal["by"],),
    )


def _build_lost_write_violation(acked_write: Line, dumps: list[Line]) -> Violation:
    where = (acked_write.where, *(dump.where for dump in dumps[:1]))
    acks = ", ".join(acked_write["value"]["acks"])
    return Violation(
        "lost_write",
        where,
        f"{acked_write['value']['key']} was acknowledged by {acks} but is not on any disk",
        subjects=(),
    )


def _longest_pause_ms(records: Records, node: str) -> float:
    return max(((pause.until_ns or pause.from_ns) - pause.from_ns for pause in records.pauses(node)), default=0) / 1e6


def _count_writes_during_pauses(records: Records, writes: list[Line], node: str) -> int:
    sent_ns = [line["time"] for line in writes if line["type"] == "invoke" and line["value"]["node"] == node]
    return sum(
        pause.from_ns <= time_ns < (pause.until_ns or 0) for pause in records.pauses(node) for time_ns in sent_ns
    )


def _crash_was_detected(records: Records, scale: float) -> bool:
    """Return whether every surviving node marked the crashed node down before the deadline."""
    kills_ns = records.exit_times_ns(CRASHED_NODE, killed=True)
    if not kills_ns:
        return False
    detection_window = range(kills_ns[0], kills_ns[0] + round(DETECTION_DEADLINE_MS * scale * 1e6))
    detector_events = {node: records.trace(node, "store.verdict") for node in SURVIVORS}
    return all(
        any(line["of"] == CRASHED_NODE and line["dead"] and line["mono_ns"] in detection_window for line in lines)
        for lines in detector_events.values()
    )
