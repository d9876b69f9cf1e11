"""Judges by disks, histories and the supervisor: a member that was removed although its process lived, and writes that were acknowledged
and are on no disk.

It was a trial only if both pauses were long enough, clients wrote to the nodes that stood still, and a true death was noticed by all; and,
where a time-out that is shorter than the pause removes nodes, if it did so before one of them woke.
"""

from __future__ import annotations

from scenarios.records import Evidence, Judgement, Line, Params, Records, read_from_ns

WRITERS = ("w1", "w2")
PAUSED = ("db3", "db5")
KILLED = "db6"
SURVIVORS = ("db1", "db2", "db3", "db4", "db5")
PAUSE_MS = 1_300
NOTICED_MS = 4_000
WAITING_MIN = 20


def judge(records: Records, params: Params) -> Judgement:
    audit = records.ledger("auditor")
    disks = [line for line in audit if line["kind"] == "held"]
    removals = [line for line in audit if line["kind"] == "removal"]
    writes = [line for writer in WRITERS for line in records.history(writer)]
    held = {cell[0] for disk in disks for cell in disk["cells"]}
    confirmed = [line for line in writes if line["type"] == "ok"]
    from_ns = read_from_ns(disks)
    lost = [line for line in confirmed if line["time"] < from_ns and line["value"]["key"] not in held]
    false = [line for line in removals if records.lives(line["of"], line["decided_ns"])]
    violations = [_false_removal(line) for line in false] + [_lost(line, disks) for line in lost]
    waited = [_writes_during_pauses(records, writes, node) for node in PAUSED]
    coverage = {
        "both nodes were paused for at least 1.3 s": all(
            _stood_still_ms(records, node) >= PAUSE_MS * params.scale for node in PAUSED
        ),
        f"at least {WAITING_MIN} writes were sent to each node during its pause": min(waited) >= WAITING_MIN,
        "all other nodes detected the real crash within 4 s": _is_death_noticed(records, params.scale),
    }
    if _must_remove(params.toggles):
        in_time = any(
            pause.from_ns <= line["decided_ns"] < (pause.until_ns or 0)
            for line in false
            for pause in records.pauses(line["of"])
        )
        coverage["a node was removed while it was paused"] = in_time
    at_the_end = len(disks) == len(SURVIVORS) + 1 and all(line["time"] < from_ns for line in confirmed)
    finished = {"every disk was read at the end": at_the_end}
    metrics: dict[str, int | float] = {
        "false_removals": len(false),
        "lost_writes": len(lost),
        "written": len(confirmed),
        "rows_streamed": sum(line["rows"] for node in SURVIVORS for line in records.trace(node, "store.streamed")),
    }
    return Judgement(tuple(violations), coverage, metrics, finished=finished)


def _must_remove(toggles: dict[str, str]) -> bool:
    """On a machine that is too busy the nodes take their own absences for a reason to convict nobody."""
    by_time = toggles["detector"] == "timeout" and int(toggles["timeout_ms"]) < int(toggles["pause_ms"])
    return by_time and toggles["on_suspect"] == "decommission"


def _false_removal(line: Line) -> Evidence:
    return Evidence(
        "removed_alive",
        (line.where,),
        f"{line['by']} removed {line['of']}, which was still running",
        subjects=(line["by"],),
    )


def _lost(line: Line, disks: list[Line]) -> Evidence:
    where = (line.where, *(disk.where for disk in disks[:1]))
    acks = ", ".join(line["value"]["acks"])
    return Evidence(
        "lost_write", where, f"{line['value']['key']} was acknowledged by {acks} but is not on any disk", subjects=()
    )


def _stood_still_ms(records: Records, node: str) -> float:
    return max(((pause.until_ns or pause.from_ns) - pause.from_ns for pause in records.pauses(node)), default=0) / 1e6


def _writes_during_pauses(records: Records, writes: list[Line], node: str) -> int:
    asked = [line["time"] for line in writes if line["type"] == "invoke" and line["value"]["node"] == node]
    return sum(pause.from_ns <= at < (pause.until_ns or 0) for pause in records.pauses(node) for at in asked)


def _is_death_noticed(records: Records, scale: float) -> bool:
    deaths = records.deaths(KILLED, killed=True)
    if not deaths:
        return False
    within = range(deaths[0], deaths[0] + round(NOTICED_MS * scale * 1e6))
    verdicts = {node: records.trace(node, "store.verdict") for node in SURVIVORS}
    return all(
        any(line["of"] == KILLED and line["dead"] and line["mono_ns"] in within for line in lines)
        for lines in verdicts.values()
    )
