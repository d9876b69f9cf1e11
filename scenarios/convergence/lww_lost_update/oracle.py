"""Oracle: compare acknowledged profile updates with the data on the replicas' disks.

Violations: an acknowledged field is lost although no later write changed it, or an email update loses to the earlier
value that its writer had read.

Coverage: clock skew and latency were injected before the first write, both regions updated each profile concurrently,
and Europe updated each email after reading America's update.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

import msgspec

from scenarios.records import Evidence, Judgement, Line, Params, Records, read_from_ns

REGIONS = ("europe", "america")
NODES = 6
TOGETHER_MS = 300  # two updates at most this far apart count as concurrent
WHOLE = "profile"  # the column that holds the whole profile as JSON


def judge(records: Records, params: Params) -> Judgement:
    """Check that every acknowledged profile update reached the replicas and was kept."""
    users = [item["user"] for item in records.truth()["workload"]]
    changes = {region: [line for line in records.history(region) if line["f"] == "set"] for region in REGIONS}
    first_dump, second_dump = (
        [line for line in records.ledger(name) if line["kind"] == "held"] for name in ("noon", "night")
    )
    lost = [
        *_lost_writes(changes, first_dump, 1, "lost_field"),
        *_lost_writes({"europe": changes["europe"]}, second_dump, 2, "lost_later_write"),
    ]
    concurrent = _count_concurrent_updates(changes, TOGETHER_MS * params.scale * 1e6)
    later_updates = sum(_is_of_round(line, "ok", 2) for line in changes["europe"])
    times = [line["time"] for lines in changes.values() for line in lines]
    injected = {
        line["do"] for line in records.faults() if line["phase"] == "landed" and line["mono_ns"] < min(times, default=0)
    }
    coverage = {
        "clock skew and latency were injected before the first write": injected >= {"skew", "slow"},
        "both regions updated every profile concurrently": len(users) > 0 and concurrent == len(users),
        "Europe updated every email after reading America's update": len(users) > 0 and later_updates == len(users),
    }
    finished = {
        "every replica was dumped after each round": {len(first_dump), len(second_dump)} == {NODES},
        "all writes were acknowledged before the dumps": _acked_before_dump(changes, first_dump, 1)
        and _acked_before_dump(changes, second_dump, 2),
    }
    fields = sum(evidence.rule == "lost_field" for evidence in lost)
    conflicts = sum(len(records.trace(f"db{i}", "store.cell.hidden")) for i in range(1, NODES + 1))
    metrics: dict[str, int | float] = {
        "lost_fields": fields,
        "lost_later_writes": len(lost) - fields,
        "conflicts_told": conflicts,
    }
    return Judgement(tuple(lost), coverage, metrics, finished=finished)


def _is_of_round(line: Line, kind: str, round_: int) -> bool:
    return bool(line["type"] == kind and line["value"]["round"] == round_)


def _lost_writes(changes: Mapping[str, list[Line]], disks: list[Line], round_: int, rule: str) -> Iterator[Evidence]:
    """Yield a round's acknowledged writes that are missing from the dump. Each field checked has one last writer."""
    stored = _profiles(disks)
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
        current = stored.get(user, {}).get(field)
        if current != value:
            where = (line.where, *(disk.where for disk in disks[:1]))
            yield Evidence(
                rule,
                where,
                f"{user}: {field} {value} was acknowledged but "
                f"{'is missing' if current is None else f'is now {current}'}",
                subjects=(user,),
            )


def _acked_before_dump(changes: Mapping[str, list[Line]], disks: list[Line], round_: int) -> bool:
    from_ns = read_from_ns(disks)
    return all(
        line["time"] < from_ns for lines in changes.values() for line in lines if _is_of_round(line, "ok", round_)
    )


def _profiles(disks: list[Line]) -> dict[str, dict[str, str]]:
    """Return each user's fields, using the newest cell of each column on any replica."""
    newest: dict[tuple[str, str], tuple[int, str]] = {}
    for disk in disks:
        for user, column, stamp, value in disk["cells"]:
            if (stamp, value or "") > newest.get((user, column), (0, "")):
                newest[user, column] = stamp, value or ""
    profiles: dict[str, dict[str, str]] = {}
    for (user, column), (_, value) in newest.items():
        fields = msgspec.json.decode(value or "{}", type=dict[str, str]) if column == WHOLE else {column: value}
        profiles.setdefault(user, {}).update(fields)
    return profiles


def _count_concurrent_updates(changes: Mapping[str, list[Line]], within_ns: float) -> int:
    """Count the profiles that both regions updated within `within_ns` of each other."""
    times = [
        {line["value"]["user"]: line["time"] for line in changes[region] if _is_of_round(line, "invoke", 1)}
        for region in REGIONS
    ]
    return sum(abs(time_ns - times[1][user]) < within_ns for user, time_ns in times[0].items() if user in times[1])
