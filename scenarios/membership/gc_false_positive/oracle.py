"""Oracle: check the disks, the writers' histories and the supervisor's log for false removals and lost writes.

Violations: a node is removed while its process is running, or an acknowledged write is not on any disk.

Coverage: both pauses were long enough, clients wrote to the paused nodes, and all nodes detected the real crash. If the
settings remove nodes after a timeout shorter than the pause, a node must have been removed while paused.
"""

from __future__ import annotations

from scenarios.records import Evidence, Judgement, Line, Params, Records, read_from_ns

WRITERS = ("w1", "w2")
PAUSED = ("db3", "db5")
KILLED = "db6"
SURVIVORS = ("db1", "db2", "db3", "db4", "db5")
PAUSE_MS = 1_300
DETECTION_MS = 4_000
WAITING_MIN = 20  # writes that must be sent to each node during its pause


def judge(records: Records, params: Params) -> Judgement:
    """Check that no running node was removed and that no acknowledged write was lost."""
    audit = records.ledger("auditor")
    disks = [line for line in audit if line["kind"] == "held"]
    removals = [line for line in audit if line["kind"] == "removal"]
    writes = [line for writer in WRITERS for line in records.history(writer)]
    stored_keys = {cell[0] for disk in disks for cell in disk["cells"]}
    acked = [line for line in writes if line["type"] == "ok"]
    dump_ns = read_from_ns(disks)
    lost = [line for line in acked if line["time"] < dump_ns and line["value"]["key"] not in stored_keys]
    false_removals = [line for line in removals if records.lives(line["of"], line["decided_ns"])]
    violations = [_false_removal(line) for line in false_removals] + [_lost_write(line, disks) for line in lost]
    paused_writes = [_writes_during_pauses(records, writes, node) for node in PAUSED]
    coverage = {
        "both nodes were paused for at least 1.3 s": all(
            _longest_pause_ms(records, node) >= PAUSE_MS * params.scale for node in PAUSED
        ),
        f"at least {WAITING_MIN} writes were sent to each node during its pause": min(paused_writes) >= WAITING_MIN,
        "all other nodes detected the real crash within 4 s": _crash_was_detected(records, params.scale),
    }
    if _must_remove(params.toggles):
        removed_while_paused = any(
            pause.from_ns <= line["decided_ns"] < (pause.until_ns or 0)
            for line in false_removals
            for pause in records.pauses(line["of"])
        )
        coverage["a node was removed while it was paused"] = removed_while_paused
    dump_complete = len(disks) == len(SURVIVORS) + 1 and all(line["time"] < dump_ns for line in acked)
    finished = {"every disk was read at the end": dump_complete}
    metrics: dict[str, int | float] = {
        "false_removals": len(false_removals),
        "lost_writes": len(lost),
        "written": len(acked),
        "rows_streamed": sum(line["rows"] for node in SURVIVORS for line in records.trace(node, "store.streamed")),
    }
    return Judgement(tuple(violations), coverage, metrics, finished=finished)


def _must_remove(settings: dict[str, str]) -> bool:
    """Return whether the settings should remove a paused node.

    On an overloaded machine the removal can fail to happen, because nodes that detect their own pauses do not convict
    others.
    """
    times_out = settings["detector"] == "timeout" and int(settings["timeout_ms"]) < int(settings["pause_ms"])
    return times_out and settings["on_suspect"] == "decommission"


def _false_removal(line: Line) -> Evidence:
    return Evidence(
        "removed_alive",
        (line.where,),
        f"{line['by']} removed {line['of']}, which was still running",
        subjects=(line["by"],),
    )


def _lost_write(line: Line, disks: list[Line]) -> Evidence:
    where = (line.where, *(disk.where for disk in disks[:1]))
    acks = ", ".join(line["value"]["acks"])
    return Evidence(
        "lost_write", where, f"{line['value']['key']} was acknowledged by {acks} but is not on any disk", subjects=()
    )


def _longest_pause_ms(records: Records, node: str) -> float:
    return max(((pause.until_ns or pause.from_ns) - pause.from_ns for pause in records.pauses(node)), default=0) / 1e6


def _writes_during_pauses(records: Records, writes: list[Line], node: str) -> int:
    sent_ns = [line["time"] for line in writes if line["type"] == "invoke" and line["value"]["node"] == node]
    return sum(
        pause.from_ns <= time_ns < (pause.until_ns or 0) for pause in records.pauses(node) for time_ns in sent_ns
    )


def _crash_was_detected(records: Records, scale: float) -> bool:
    deaths = records.deaths(KILLED, killed=True)
    if not deaths:
        return False
    within = range(deaths[0], deaths[0] + round(DETECTION_MS * scale * 1e6))
    verdicts = {node: records.trace(node, "store.verdict") for node in SURVIVORS}
    return all(
        any(line["of"] == KILLED and line["dead"] and line["mono_ns"] in within for line in lines)
        for lines in verdicts.values()
    )
