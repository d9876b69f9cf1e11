"""Oracle: compare the daily user count that the merge job published with the exact number of distinct users.

Sketches are compatible if they have the same hash seed and the same number of registers.

Violation: the published count is off by more than three standard errors of the smallest sketch in use.

The merge job may reject the sketches and publish nothing. If they were incompatible, that is the correct behaviour. If
they were compatible, it is not a violation, but the run is inconclusive.

Coverage (required for a conclusive run): each of the 10 shards counted at least 5,000 users, and the merge included all
of them.
"""

from scenarios.records import OracleResult, Records, RunParams, Violation

SHARD_COUNT = 10
MIN_USERS_PER_SHARD = 5_000
# The number of registers in the smallest sketch, which determines the standard error. A sketch of precision p has
# 2^p registers. With the setting `precision=mixed`, the lowest precision among the shards is 13.
MIN_REGISTERS_BY_PRECISION_SETTING = {"mixed": 1 << 13, "14": 1 << 14}


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that the published user count is within the error bound of the true count."""
    expected = {
        shard["shard"]: range(shard["first"], shard["first"] + shard["users"])
        for shard in records.generated_input()["workload"]
    }
    history = records.history("users")
    # The merger starts after all users are counted.
    merges = records.ledger("merger") if records.start_times_ns("merger") else []
    batch_by_index = {line["index"]: line["value"] for line in history if line["type"] == "invoke"}
    counted: dict[str, set[int]] = {shard: set() for shard in expected}
    for line in history:
        if line["type"] == "ok" and line["value"]["counted"] == len(batch_by_index[line["index"]]["users"]):
            counted[line["value"]["shard"]].update(batch_by_index[line["index"]]["users"])
    actual_users = len(set().union(*counted.values()))
    published = [line for line in merges if line["kind"] == "published"]
    settings = params.settings
    compatible = settings["seed"] != "per_shard" and settings["precision"] != "mixed"
    coverage = {
        "each of the 10 shards counted at least 5000 users": len(counted) == SHARD_COUNT
        and all(len(users) >= MIN_USERS_PER_SHARD for users in counted.values()),
        "the merge covered all 10 shards": [line["shards"] for line in merges] == [SHARD_COUNT],
    }
    finished = {
        "the shards counted every user in the workload": records.all_clients_finished()
        and all({*shard_users} <= counted[shard] for shard, shard_users in expected.items())
    }
    fix_checks = {"a total was published, or the sketches were incompatible": bool(published) or not compatible}
    metrics: dict[str, int | float] = {"users": actual_users}
    # The standard error of a HyperLogLog sketch with m registers is 1.04 / sqrt(m).
    tolerance = 3 * 1.04 / MIN_REGISTERS_BY_PRECISION_SETTING[settings["precision"]] ** 0.5
    violations = list[Violation]()
    for line in published:
        relative_error = (line["users"] - actual_users) / max(1, actual_users)
        metrics |= {"published": line["users"], "percent_off": round(100 * relative_error, 1)}
        metrics |= {"sum_of_parts": line["parts"]} if line["parts"] else {}
        if abs(relative_error) > tolerance:
            metrics["users_miscounted"] = abs(line["users"] - actual_users)
            text = f"published {line['users']} users, expected {actual_users} ({100 * relative_error:+.1f}%)"
            violations.append(Violation("wrong_total", (line.where, "truth.json"), text, subjects=()))
    return OracleResult(tuple(violations), coverage, metrics, fixed=fix_checks, finished=finished)
