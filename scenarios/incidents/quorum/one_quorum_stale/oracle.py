"""Oracle: compare the cart versions that customers read with the versions that the store acknowledged to the shop.

The shop saves version 1 of every cart to a healthy cluster, and version 2 while the coordinator (db1) is isolated: it
is partitioned from one replica, and the other replica (db3) is down.

Violation: a read returns an older version than one that was acknowledged before the read began.

Coverage (required for a conclusive run): carts were written while the coordinator was isolated, and read later while
the coordinator was paused.
"""

from collections.abc import Iterator

from scenarios.records import MANUAL_TRIGGER, Line, OracleResult, Records, RunParams, Violation

SHOP_PROCESS = "shop"
CUSTOMERS_PROCESS = "visitors"
COORDINATOR = "db1"
CRASHED_REPLICA = "db3"  # the replica that is down during the second round of writes
ISOLATED_WRITES_MIN = 40  # carts that must be written while the coordinator is isolated
READS_MIN = 60  # carts that must be requested while the coordinator is paused


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that no read returned a stale cart."""
    saves = records.history(SHOP_PROCESS)
    reads = records.history(CUSTOMERS_PROCESS)
    invoked = {line["index"]: line for line in reads if line["type"] == "invoke"}
    completed = [line for line in reads if line["type"] == "ok"]
    stale = [evidence for line in completed for evidence in _check_read(invoked[line["index"]], line, saves)]
    isolated_writes = sum(
        _began_while_isolated(records, line)
        for line in saves
        if line["type"] == "invoke" and line["value"]["version"] == 2
    )
    paused_reads = [line for line in invoked.values() if _coordinator_was_paused(records, line["time"])]
    coverage = {
        f"at least {ISOLATED_WRITES_MIN} carts were written while the coordinator could reach no replica": (
            isolated_writes >= ISOLATED_WRITES_MIN
        ),
        f"at least {READS_MIN} carts were requested while the coordinator was paused": len(paused_reads) >= READS_MIN,
    }
    request_count = sum(line["type"] == "invoke" for line in reads)
    finished = {
        "every cart was requested exactly once": request_count
        == len(invoked)
        == len(records.generated_input()["workload"])
    }
    saved = [line for line in saves if line["type"] == "ok" and line["value"]["version"] == 2]
    metrics: dict[str, int | float] = {
        "saved": len(saved),
        "saved_by_one": sum(len(line["value"]["acks"]) == 1 for line in saved),
        "opened": len(completed),
        "not_opened": len(invoked) - len(completed),
    }
    return OracleResult(tuple(stale), coverage, metrics, finished=finished)


def _check_read(read_invocation: Line, read_result: Line, saves: list[Line]) -> Iterator[Violation]:
    """Yield a violation if a read missed a write acknowledged before it began. Missing a concurrent write is valid."""
    cart = read_result["value"]["cart"]
    version_read = read_result["value"]["version"]
    acked_before_read = [
        line
        for line in saves
        if line["type"] == "ok" and line["value"]["cart"] == cart and line["time"] < read_invocation["time"]
    ]
    newest = max(acked_before_read, key=lambda line: line["value"]["version"], default=None)
    if newest is not None and version_read < newest["value"]["version"]:
        acks = ", ".join(newest["value"]["acks"])
        responders = ", ".join(read_result["value"]["responders"])
        text = (
            f"{cart}: version {newest['value']['version']} was acknowledged by {acks}, "
            f"but {responders} returned version {version_read}"
        )
        yield Violation("stale", (newest.where, read_invocation.where, read_result.where), text, subjects=(cart,))


def _began_while_isolated(records: Records, save: Line) -> bool:
    """Return whether a write began while the coordinator was partitioned and `CRASHED_REPLICA` was down."""
    partitions = [line for line in records.fault_log() if line["do"] == "cut" and line["on"] != MANUAL_TRIGGER]
    starts_ns = [line["mono_ns"] for line in partitions if line["phase"] == "landed"]
    ends_ns = [line["mono_ns"] for line in partitions if line["phase"] == "ended"]
    partitioned = bool(starts_ns) and starts_ns[0] <= save["time"] < min(ends_ns, default=save["time"] + 1)
    return partitioned and not records.is_alive_at(CRASHED_REPLICA, save["time"])


def _coordinator_was_paused(records: Records, time_ns: int) -> bool:
    return any(pause.from_ns <= time_ns < (pause.until_ns or time_ns + 1) for pause in records.pauses(COORDINATOR))
