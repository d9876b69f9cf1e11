"""Oracle: compare the profile updates that the store acknowledged with the data on the replicas' disks.

Two regions, Europe and America, update user profiles in two rounds. In round 1, they update different fields of each
profile concurrently. In round 2, America and then Europe update the email address. The process `noon` dumps the disks
after round 1, and `night` after round 2.

Violations:
- lost_field: an acknowledged update of round 1 is not the newest value in the first dump.
- lost_later_write: Europe's acknowledged update of round 2 is not the newest value in the second dump.

Coverage (required for a conclusive run):
- Clock skew and latency were injected before the first write.
- Both regions updated each profile concurrently.
- Europe updated each email address after reading America's update.

A run passes only if each dump also includes every replica, and was taken after all writes of its round had been
acknowledged.
"""

from collections.abc import Iterator, Mapping

import msgspec

from scenarios.records import Line, OracleResult, Records, RunParams, Violation, first_dump_ns

REGIONS = ("europe", "america")
NODE_COUNT = 6
CONCURRENCY_WINDOW_MS = 300  # two updates at most this far apart count as concurrent
PROFILE_COLUMN = "profile"  # the column that holds the whole profile as JSON


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that every acknowledged profile update reached the replicas and was kept."""
    users = [item["user"] for item in records.generated_input()["workload"]]
    updates = {region: [line for line in records.history(region) if line["f"] == "set"] for region in REGIONS}
    first_dump, second_dump = (
        [line for line in records.ledger(name) if line["kind"] == "held"] for name in ("noon", "night")
    )
    lost = [
        *_find_lost_writes(updates, first_dump, 1, "lost_field"),
        *_find_lost_writes({"europe": updates["europe"]}, second_dump, 2, "lost_later_write"),
    ]
    concurrent = _count_concurrent_updates(updates, CONCURRENCY_WINDOW_MS * params.scale * 1e6)
    later_updates = sum(_is_in_round(line, "ok", 2) for line in updates["europe"])
    times = [line["time"] for lines in updates.values() for line in lines]
    injected_faults = {
        line["do"]
        for line in records.fault_log()
        if line["phase"] == "landed" and line["mono_ns"] < min(times, default=0)
    }
    coverage = {
        "clock skew and latency were injected before the first write": injected_faults >= {"skew", "slow"},
        "both regions updated every profile concurrently": len(users) > 0 and concurrent == len(users),
        "Europe updated every email after reading America's update": len(users) > 0 and later_updates == len(users),
    }
    finished = {
        "the data on every replica was recorded after each round of updates": {len(first_dump), len(second_dump)}
        == {NODE_COUNT},
        "all writes were acknowledged before the replicas' data was recorded": _were_acked_before_dump(
            updates, first_dump, 1
        )
        and _were_acked_before_dump(updates, second_dump, 2),
    }
    lost_fields = sum(evidence.rule == "lost_field" for evidence in lost)
    conflicts = sum(len(records.trace(f"db{i}", "store.cell.hidden")) for i in range(1, NODE_COUNT + 1))
    metrics: dict[str, int | float] = {
        "lost_fields": lost_fields,
        "lost_later_writes": len(lost) - lost_fields,
        "conflicts_told": conflicts,
    }
    return OracleResult(tuple(lost), coverage, metrics, finished=finished)


def _is_in_round(line: Line, record_type: str, round_number: int) -> bool:
    return bool(line["type"] == record_type and line["value"]["round"] == round_number)


def _find_lost_writes(
    updates_by_region: Mapping[str, list[Line]], dumps: list[Line], round_number: int, rule: str
) -> Iterator[Violation]:
    """Yield a violation for each acknowledged write of a round whose value is not in the dumps.

    `updates_by_region` must contain only the last write of the round to each field, because an overwritten value looks
    lost.
    """
    stored = _stored_profiles(dumps)
    dump_ns = first_dump_ns(dumps)
    for line in (
        line
        for lines in updates_by_region.values()
        for line in lines
        if _is_in_round(line, "ok", round_number) and line["time"] < dump_ns
    ):
        user = line["value"]["user"]
        field = line["value"]["field"]
        value = line["value"]["value"]
        current = stored.get(user, {}).get(field)
        if current != value:
            where = (line.where, *(dump.where for dump in dumps[:1]))
            yield Violation(
                rule,
                where,
                f"{user}: {field} {value} was acknowledged but "
                f"{'is missing' if current is None else f'is now {current}'}",
                subjects=(user,),
            )


def _were_acked_before_dump(updates_by_region: Mapping[str, list[Line]], dumps: list[Line], round_number: int) -> bool:
    """Return whether all of a round's acknowledgments arrived before the disks were read."""
    dump_ns = first_dump_ns(dumps)
    return all(
        line["time"] < dump_ns
        for lines in updates_by_region.values()
        for line in lines
        if _is_in_round(line, "ok", round_number)
    )


def _stored_profiles(dumps: list[Line]) -> dict[str, dict[str, str]]:
    """Return each user's profile fields, taking the newest value of each column from any replica's dump."""
    newest: dict[tuple[str, str], tuple[int, str]] = {}
    for dump in dumps:
        for user, column, stamp, value in dump["cells"]:
            if (stamp, value or "") > newest.get((user, column), (0, "")):
                newest[user, column] = stamp, value or ""
    profiles: dict[str, dict[str, str]] = {}
    for (user, column), (_, value) in newest.items():
        fields = (
            msgspec.json.decode(value or "{}", type=dict[str, str]) if column == PROFILE_COLUMN else {column: value}
        )
        profiles.setdefault(user, {}).update(fields)
    return profiles


def _count_concurrent_updates(updates_by_region: Mapping[str, list[Line]], within_ns: float) -> int:
    """Count the profiles that both regions updated within `within_ns` of each other."""
    times = [
        {line["value"]["user"]: line["time"] for line in updates_by_region[region] if _is_in_round(line, "invoke", 1)}
        for region in REGIONS
    ]
    return sum(abs(time_ns - times[1][user]) < within_ns for user, time_ns in times[0].items() if user in times[1])
