"""Oracle: check the ledger of the payment service (payd) for duplicate, missing and unexpected charges.

Worker w1 locks every order and is then paused. Worker w2 acquires the expired locks and charges the orders.

A run is conclusive only if every order's lock passed from w1 to w2, and w1 sent its charges after its pause.
"""

from cluster.check.once import exactly_once, repeats
from scenarios.records import Line, OracleResult, Records, RunParams, Violation

OLD_HOLDER = "w1"
NEW_HOLDER = "w2"


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that every order was charged exactly once."""
    orders = [order["id"] for order in records.generated_input()["workload"]]
    ledger = records.ledger("payd")
    charged = [line for line in ledger if line["kind"] == "charged"]
    rejected = [line for line in ledger if line["kind"] == "rejected"]
    late_charges = records.sent_after_pause(OLD_HOLDER)
    fix_checks: dict[str, bool] = {}
    coverage = {
        "w1 noticed that w2 took every order's lock": bool(orders) and set(orders) == _orders_with_two_holders(records),
        "w1 sent a charge for every order after its pause": bool(orders)
        and set(orders) == {line["value"]["order"] for line in late_charges},
    }
    if params.settings["fencing"] == "on":
        fenced = {line["order"] for line in rejected if line["caller"] == OLD_HOLDER}
        fix_checks["payd received and rejected every late charge"] = bool(orders) and set(orders) == fenced
    finished = {"both workers finished all orders": records.all_clients_finished()}
    violations = _find_violations(
        orders,
        charged,
        must_be_charged=set(orders) if records.all_clients_finished() else _orders_reported_charged(records),
    )
    metrics = {
        "orders": len(orders),
        "charges": len(charged),
        "rejections": len(rejected),
        "late_charges": len(late_charges),
    }
    return OracleResult(violations, coverage, metrics | _pause_metric(records), fixed=fix_checks, finished=finished)


def _find_violations(orders: list[str], charges: list[Line], *, must_be_charged: set[str]) -> tuple[Violation, ...]:
    """Return all violations. An uncharged order is a violation only if it is in `must_be_charged`."""
    tally = exactly_once(orders, (line["order"] for line in charges))
    duplicates = [
        Violation(
            "duplicate_charge",
            (first.where, duplicate.where),
            f"{first['order']}: charged by {_describe_duplicate(first, duplicate)}",
            subjects=(str(first["order"]),),
        )
        for first, duplicate in repeats(charges, lambda line: line["order"])
    ]
    missed = [
        Violation("missed_charge", ("truth.json",), f"{order}: never charged", subjects=(str(order),))
        for order in tally.missing
        if order in must_be_charged
    ]
    first_charge = {line["order"]: line for line in reversed(charges)}
    unexpected = [
        Violation(
            "strange_charge",
            (first_charge[order].where,),
            f"{order}: charged, but no such order was placed",
            subjects=(str(order),),
        )
        for order in tally.unexpected  # not in the workload
    ]
    return (*duplicates, *missed, *unexpected)


def _describe_duplicate(first: Line, duplicate: Line) -> str:
    """Describe who charged an order twice, and whether the second charge had the higher fencing token."""
    if (first["token"] or 0) < (duplicate["token"] or 0):
        return f"{first['caller']}, then by {duplicate['caller']} with a higher token, which fencing accepts"
    return f"{first['caller']}, and again by {duplicate['caller']}"


def _orders_reported_charged(records: Records) -> set[str]:
    """Return the orders whose charge the payment service acknowledged to a worker."""
    return {
        line["value"]["order"]
        for worker in (OLD_HOLDER, NEW_HOLDER)
        for line in records.history(worker)
        if line["type"] == "ok"
    }


def _orders_with_two_holders(records: Records) -> set[str]:
    """Return the orders whose lock w2 acquired after w1 did and before w1 could release it."""
    old_acquired_ns = {line["order"]: line["mono_ns"] for line in reversed(records.trace(OLD_HOLDER, "lock.acquired"))}
    new_acquired_ns = {line["order"]: line["mono_ns"] for line in reversed(records.trace(NEW_HOLDER, "lock.acquired"))}
    lost = {line["order"] for line in records.trace(OLD_HOLDER, "lock.lost")}
    return {
        order
        for order in old_acquired_ns
        if order in new_acquired_ns and new_acquired_ns[order] > old_acquired_ns[order] and order in lost
    }


def _pause_metric(records: Records) -> dict[str, int | float]:
    """Return w1's longest pause as the metric `pause_ms`, or no metric if it never resumed from a pause."""
    durations_ms = [
        (pause.until_ns - pause.from_ns) / 1e6 for pause in records.pauses(OLD_HOLDER) if pause.until_ns is not None
    ]
    return {"pause_ms": round(max(durations_ms), 1)} if durations_ms else {}
