"""Oracle: compare the published total with the exact number of distinct users sent.

Violation: the total is off by more than three standard errors of the smallest sketch in use. Rejecting the merge is not
a violation, but compatible sketches must produce a total.

Coverage: each of the 10 shards counted at least 5,000 users, and the merge included all of them.
"""

from __future__ import annotations

from scenarios.records import Evidence, Judgement, Params, Records

SHARDS = 10
USERS_MIN = 5_000
REGISTERS_MIN = {"mixed": 1 << 13, "14": 1 << 14}  # registers in the smallest sketch, by `precision` setting


def judge(records: Records, params: Params) -> Judgement:
    """Check that the published user count is within the error bound of the true count."""
    expected = {
        shard["shard"]: range(shard["first"], shard["first"] + shard["users"]) for shard in records.truth()["workload"]
    }
    history = records.history("users")
    # The merger starts after all users are counted.
    merges = records.ledger("merger") if records.births("merger") else []
    sent = {line["index"]: line["value"] for line in history if line["type"] == "invoke"}
    counted: dict[str, set[int]] = {shard: set() for shard in expected}
    for line in history:
        if line["type"] == "ok" and line["value"]["counted"] == len(sent[line["index"]]["users"]):
            counted[line["value"]["shard"]].update(sent[line["index"]]["users"])
    users = len(set().union(*counted.values()))
    published = [line for line in merges if line["kind"] == "published"]
    settings = params.toggles
    compatible = settings["seed"] != "per_shard" and settings["precision"] != "mixed"
    coverage = {
        "each of the 10 shards counted at least 5000 users": len(counted) == SHARDS
        and all(len(users) >= USERS_MIN for users in counted.values()),
        "the merge covered all 10 shards": [line["shards"] for line in merges] == [SHARDS],
    }
    finished = {
        "all users were sent and counted": records.all_done()
        and all({*shard_users} <= counted[shard] for shard, shard_users in expected.items())
    }
    fix_checks = {"a total was published, or the sketches were incompatible": bool(published) or not compatible}
    metrics: dict[str, int | float] = {"users": users}
    tolerance = 3 * 1.04 / REGISTERS_MIN[settings["precision"]] ** 0.5
    violations = list[Evidence]()
    for line in published:
        error = (line["users"] - users) / max(1, users)
        metrics |= {"published": line["users"], "percent_off": round(100 * error, 1)}
        metrics |= {"sum_of_parts": line["parts"]} if line["parts"] else {}
        if abs(error) > tolerance:
            text = f"published {line['users']} users, expected {users} ({100 * error:+.1f}%)"
            violations.append(Evidence("wrong_total", (line.where, "truth.json"), text, subjects=()))
    return Judgement(tuple(violations), coverage, metrics, cured=fix_checks, finished=finished)
