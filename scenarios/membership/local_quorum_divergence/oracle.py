"""Judges by what lies on the disks in the end: a key whose newest value is another one in each data centre.

It was a trial only if both sides wrote most of their keys while they were cut off, and for longer than hints are kept.
"""

from __future__ import annotations

from collections.abc import Mapping

from scenarios.records import HAND, Evidence, Judgement, Line, Params, Records, read_from_ns

WRITERS = ("weu", "wus")
SIDES = {"eu": ("db1", "db2", "db3"), "us": ("db4", "db5", "db6")}
WRITTEN_MIN = 140  # of a side's 150 keys
ALARM_WITHIN_MS = 4_000
LATE_MS = 4_000  # after the heal, or after a write, a round of repair may still be due

Newest = Mapping[str, tuple[int, str | None]]


def judge(records: Records, params: Params) -> Judgement:
    disks = [line for line in records.ledger("auditor") if line["kind"] == "held"]
    held = {line["node"]: line for line in disks}
    cuts = (line for line in records.faults() if line["do"] == "cut" and line["on"] != HAND)
    cut = [line["mono_ns"] for line in cuts if line["phase"] in ("landed", "ended")]
    began, healed = (cut[0], cut[1]) if len(cut) == 2 else (0, 0)
    histories = {writer: records.history(writer) for writer in WRITERS}
    written = {writer: len(_written(history, began, healed)) for writer, history in histories.items()}
    refused = sum(line["f"] == "put" and line["type"] == "fail" for history in histories.values() for line in history)
    coverage = {
        "the datacenters were partitioned and then reconnected": healed > began > 0,
        f"each side was sent writes to at least {WRITTEN_MIN} keys during the partition": min(written.values())
        >= WRITTEN_MIN,
    }
    whole = sorted(line["node"] for line in disks) == [node for nodes in SIDES.values() for node in nodes]
    settled_ns = read_from_ns(disks) - LATE_MS * params.scale * 1e6
    late = {
        line["value"]["key"]
        for history in histories.values()
        for line in history
        if _is_put(line) and line["time"] > settled_ns
    }
    finished = {"every disk was read once at the end": whole and not late}
    sides = {dc: _newest([held[node] for node in nodes if node in held]) for dc, nodes in SIDES.items()}
    keys = sorted((sides["eu"].keys() | sides["us"].keys()) - late) if whole else []
    apart = [key for key in keys if sides["eu"].get(key) != sides["us"].get(key)]
    evidence = tuple(_evidence(key, sides, held) for key in apart)
    alarm_ms = _alarm_ms(records, healed)
    differently = _read_differently(histories, healed + LATE_MS * params.scale * 1e6)
    metrics = {"keys_apart": len(apart), "refused": refused, "read_differently": differently, "alarm_ms": alarm_ms}
    cured = {}
    if params.toggles["inconsistency_metric"] == "on":
        cured["the inconsistency metric reported the divergence within 4 s"] = (
            0 <= alarm_ms <= ALARM_WITHIN_MS * params.scale
        )
    return Judgement(evidence, coverage, metrics, cured, finished)


def _written(history: list[Line], began: int, healed: int) -> set[str]:
    """Keys that this side wanted to write while it was alone."""
    return {line["value"]["key"] for line in history if _is_put(line) and began < line["time"] < healed}


def _is_put(line: Line) -> bool:
    return bool(line["f"] == "put" and line["type"] == "invoke")


def _newest(disks: list[Line]) -> Newest:
    """Of every key, the newest cell that some replica of this side holds."""
    newest: dict[str, tuple[int, str | None]] = {}
    for disk in disks:
        for key, _, stamp, value in disk["cells"]:
            if key not in newest or (stamp, value or "") > (newest[key][0], newest[key][1] or ""):
                newest[key] = stamp, value
    return newest


def _evidence(key: str, sides: Mapping[str, Newest], held: Mapping[str, Line]) -> Evidence:
    values = {dc: side.get(key, (0, None))[1] for dc, side in sides.items()}
    where = tuple(held[nodes[0]].where for nodes in SIDES.values() if nodes[0] in held)
    return Evidence(
        "apart", where, f"{key}: {', '.join(f'{value} in {dc}' for dc, value in values.items())}", subjects=(key,)
    )


def _alarm_ms(records: Records, healed: int) -> int:
    """From the heal to the first difference that a node told of; -1: none did."""
    told = [
        line["mono_ns"] for nodes in SIDES.values() for node in nodes for line in records.trace(node, "store.mismatch")
    ]
    return min((round((at - healed) / 1e6) for at in told if at >= healed > 0), default=-1)


def _read_differently(histories: Mapping[str, list[Line]], since: float) -> int:
    """Keys of which the two sides read different values, long after they could hear each other again."""
    seen: dict[str, set[str | None]] = {}
    for history in histories.values():
        for line in history:
            if line["f"] == "get" and line["type"] == "ok" and line["time"] > since:
                seen.setdefault(line["value"]["key"], set()).add(line["value"]["value"])
    return sum(len(values) > 1 for values in seen.values())
