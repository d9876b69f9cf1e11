"""Judges what was published against the users that were really sent, each counted once: further off than three standard errors of the
smallest sketch in use is wrong.

It was a trial only if each of the 10 shards counted thousands of users. A total that was refused is no wrong one; but where the sketches
belong together there is no cause to refuse.
"""

from __future__ import annotations

from scenarios.records import Evidence, Judgement, Params, Records

SHARDS = 10
USERS_LEAST = 5_000
REGISTERS_LEAST = {"mixed": 1 << 13, "14": 1 << 14}


def judge(records: Records, params: Params) -> Judgement:
    wanted = {
        shard["shard"]: range(shard["first"], shard["first"] + shard["users"]) for shard in records.truth()["workload"]
    }
    history = records.history("users")
    told = records.ledger("merger") if records.births("merger") else []  # it begins when all users were counted
    sent = {line["index"]: line["value"] for line in history if line["type"] == "invoke"}
    counted: dict[str, set[int]] = {shard: set() for shard in wanted}
    for line in history:
        if line["type"] == "ok" and line["value"]["counted"] == len(sent[line["index"]]["users"]):
            counted[line["value"]["shard"]].update(sent[line["index"]]["users"])
    users = len(set().union(*counted.values()))
    published = [line for line in told if line["kind"] == "published"]
    toggles = params.toggles
    belong = toggles["seed"] != "per_shard" and toggles["precision"] != "mixed"
    coverage = {
        "each of the 10 shards counted at least 5000 users": len(counted) == SHARDS
        and all(len(users) >= USERS_LEAST for users in counted.values()),
        "the merge covered all 10 shards": [line["shards"] for line in told] == [SHARDS],
    }
    finished = {
        "all users were sent and counted": records.all_done()
        and all({*own} <= counted[shard] for shard, own in wanted.items())
    }
    cured = {"a total was published, or the sketches were incompatible": bool(published) or not belong}
    metrics: dict[str, int | float] = {"users": users}
    tolerance = 3 * 1.04 / REGISTERS_LEAST[toggles["precision"]] ** 0.5
    violations = list[Evidence]()
    for line in published:
        off = (line["users"] - users) / max(1, users)
        metrics |= {"published": line["users"], "percent_off": round(100 * off, 1)}
        metrics |= {"sum_of_parts": line["parts"]} if line["parts"] else {}
        if abs(off) > tolerance:
            text = f"published {line['users']} users, expected {users} ({100 * off:+.1f}%)"
            violations.append(Evidence("wrong_total", (line.where, "truth.json"), text, subjects=()))
    return Judgement(tuple(violations), coverage, metrics, cured, finished)
