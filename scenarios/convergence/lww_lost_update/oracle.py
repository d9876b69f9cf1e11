"""Judges by what was confirmed, and what lies on the disks: a field that nobody has changed since and that is not what was confirmed; and
an address that was changed later, by somebody who had read the earlier one, and lost to it.

It was a trial only if America's clock was off and the link slow before anybody changed anything, both regions changed each profile at the
same moment, and Europe changed each address after it had read America's.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

import msgspec

from scenarios.records import Evidence, Judgement, Line, Params, Records, read_from_ns

REGIONS = ("europe", "america")
NODES = 6
TOGETHER_MS = 300
WHOLE = "profile"


def judge(records: Records, params: Params) -> Judgement:
    users = [one["user"] for one in records.truth()["workload"]]
    changes = {region: [line for line in records.history(region) if line["f"] == "set"] for region in REGIONS}
    middle, end = ([line for line in records.ledger(name) if line["kind"] == "held"] for name in ("noon", "night"))
    lost = [*_lost(changes, middle, 1, "lost_field"), *_lost({"europe": changes["europe"]}, end, 2, "lost_later_write")]
    together = _changed_at_once(changes, TOGETHER_MS * params.scale * 1e6)
    followed = sum(_is_of_round(line, "ok", 2) for line in changes["europe"])
    begun = [line["time"] for lines in changes.values() for line in lines]
    landed = {
        line["do"] for line in records.faults() if line["phase"] == "landed" and line["mono_ns"] < min(begun, default=0)
    }
    coverage = {
        "clock skew and latency were injected before the first write": landed >= {"skew", "slow"},
        "both regions updated every profile concurrently": len(users) > 0 and together == len(users),
        "Europe updated every email after reading America's update": len(users) > 0 and followed == len(users),
    }
    finished = {
        "every replica was dumped after each round": {len(middle), len(end)} == {NODES},
        "all writes were acknowledged before the dumps": _in_time(changes, middle, 1) and _in_time(changes, end, 2),
    }
    fields = sum(evidence.rule == "lost_field" for evidence in lost)
    noticed = sum(len(records.trace(f"db{i}", "store.cell.hidden")) for i in range(1, NODES + 1))
    metrics: dict[str, int | float] = {
        "lost_fields": fields,
        "lost_later_writes": len(lost) - fields,
        "conflicts_told": noticed,
    }
    return Judgement(tuple(lost), coverage, metrics, finished=finished)


def _is_of_round(line: Line, kind: str, round_: int) -> bool:
    return bool(line["type"] == kind and line["value"]["round"] == round_)


def _lost(changes: Mapping[str, list[Line]], disks: list[Line], round_: int, rule: str) -> Iterator[Evidence]:
    """In each round every field that is looked at here has one last writer."""
    held = _profiles(disks)
    from_ns = read_from_ns(disks)
    for line in (
        line
        for lines in changes.values()
        for line in lines
        if _is_of_round(line, "ok", round_) and line["time"] < from_ns
    ):
        user = line["value"]["user"]
        field = line["value"]["field"]
        value = line["value"]["value"]
        now = held.get(user, {}).get(field)
        if now != value:
            where = (line.where, *(disk.where for disk in disks[:1]))
            yield Evidence(
                rule,
                where,
                f"{user}: {field} {value} was acknowledged but {'is missing' if now is None else f'is now {now}'}",
                subjects=(user,),
            )


def _in_time(changes: Mapping[str, list[Line]], disks: list[Line], round_: int) -> bool:
    from_ns = read_from_ns(disks)
    return all(
        line["time"] < from_ns for lines in changes.values() for line in lines if _is_of_round(line, "ok", round_)
    )


def _profiles(disks: list[Line]) -> dict[str, dict[str, str]]:
    """User -> fields, by the newest cell of each column on any disk."""
    newest: dict[tuple[str, str], tuple[int, str]] = {}
    for disk in disks:
        for user, column, stamp, value in disk["cells"]:
            if (stamp, value or "") > newest.get((user, column), (0, "")):
                newest[user, column] = stamp, value or ""
    found: dict[str, dict[str, str]] = {}
    for (user, column), (_, value) in newest.items():
        whole = msgspec.json.decode(value or "{}", type=dict[str, str]) if column == WHOLE else {column: value}
        found.setdefault(user, {}).update(whole)
    return found


def _changed_at_once(changes: Mapping[str, list[Line]], within_ns: float) -> int:
    """Profiles whose two fields were changed at the same moment."""
    begun = [
        {line["value"]["user"]: line["time"] for line in changes[region] if _is_of_round(line, "invoke", 1)}
        for region in REGIONS
    ]
    return sum(abs(at - begun[1][user]) < within_ns for user, at in begun[0].items() if user in begun[1])
