"""Oracle: check that the inventory service applied each order's event exactly once.

The order service's ledger lists the events. A relay publishes them in batches, and marks each batch as published in the
outbox table. The inventory service (the consumer) records each delivery in its ledger: "decremented" if it applied the
event, or "dropped" if it recognized a duplicate.

Violations: an event is applied more than once, matches no order, or has not been applied when processing finishes.

Coverage (required for a conclusive run): the relay crashed with a full batch between publishing and marking, the
consumer crashed between applying and acknowledging, and the expected duplicates were delivered.
"""

from collections import Counter

from cluster.check.once import exactly_once, repeats
from scenarios.records import Line, OracleResult, Records, RunParams, Violation

BATCH_SIZE = 5  # events per relay batch


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that each order's event was applied exactly once, and that both crashes were exercised."""
    settings = params.settings
    placed = {line["event"]: line for line in records.ledger("orders")}
    ledger = records.ledger("inventory")
    applied = [line for line in ledger if line["kind"] == "decremented"]
    dropped = [line for line in ledger if line["kind"] == "dropped"]
    last_relay_event = records.last_event_before_kill("relay")  # the last trace event before the crash
    expected = [order["id"] for order in records.generated_input()["workload"]]
    redeliveries = len(ledger) - len({line["event"] for line in ledger})
    expected_duplicates = (BATCH_SIZE if settings["mark"] == "after" else 0) + (1 if settings["qos"] == "1" else 0)
    fix_checks: dict[str, bool] = {}
    coverage = {
        "every order was stored once, together with its outbox event": bool(expected)
        and _order_ids(placed) == sorted(expected),
        "the relay crashed between publishing a full batch and updating the outbox": _interrupted_batch_size(
            last_relay_event
        )
        == BATCH_SIZE,
        "the consumer crashed between applying an event and acknowledging it": _is_trace_event(
            records.last_event_before_kill("inventory"), "inv.after_apply_before_ack"
        ),
        "the expected duplicates were delivered": redeliveries >= expected_duplicates,
    }
    if settings["consumer_dedup"] == "on" and settings["dedup_store"] == "same_txn":
        fix_checks["all duplicates were dropped"] = len(dropped) >= expected_duplicates
    metrics = {
        "events": len(placed),
        "decrements": len(applied),
        "dropped": len(dropped),
        "came_again": redeliveries,
        "published": sum(line["type"] == "ok" for line in records.history("relay")),
    }
    all_done = records.all_clients_finished()
    finished = {"the relay and the consumer finished processing": all_done}
    violations = _find_violations(placed, applied, processing_finished=all_done)
    return OracleResult(violations, coverage, metrics, fixed=fix_checks, finished=finished)


def _find_violations(
    order_by_event: dict[str, Line], decrements: list[Line], *, processing_finished: bool
) -> tuple[Violation, ...]:
    """Return all violations. Missing events count only once processing has finished."""
    tally = exactly_once(order_by_event, (line["event"] for line in decrements))
    duplicates = [
        Violation(
            "counted_twice",
            (first.where, duplicate.where),
            f"{_describe_event(order_by_event, first['event'])}: "
            f"processed as message {first['message']} and again as {duplicate['message']}",
            subjects=(first["event"],),
        )
        for first, duplicate in repeats(decrements, lambda line: line["event"])
    ]
    missing = [
        Violation(
            "never_counted",
            (order_by_event[event].where,),
            f"{_describe_event(order_by_event, event)}: the stock was never decremented",
            subjects=(event,),
        )
        for event in tally.missing
        if processing_finished
    ]
    first_applied = {line["event"]: line for line in reversed(decrements)}
    unexpected = [
        Violation("strange_event", (first_applied[event].where,), f"{event}: event matches no order", subjects=(event,))
        for event in tally.unexpected  # not in the workload
    ]
    return (*duplicates, *missing, *unexpected)


def _describe_event(order_by_event: dict[str, Line], event_id: str) -> str:
    return f"{order_by_event[event_id]['order']} (event {event_id})" if event_id in order_by_event else event_id


def _order_ids(order_by_event: dict[str, Line]) -> list[str]:
    counts = Counter(line["order"] for line in order_by_event.values())
    return sorted(counts.elements())


def _interrupted_batch_size(last_relay_event: Line | None) -> int:
    """Return the size of the batch that the relay's crash interrupted between publishing and marking.

    `last_relay_event` is the relay's last trace record before the crash. Return 0 if the relay was at another step.
    """
    return (
        len(set(last_relay_event["events"]))
        if last_relay_event is not None and last_relay_event["event"] == "outbox.between_publish_and_mark"
        else 0
    )


def _is_trace_event(line: Line | None, event_name: str) -> bool:
    return line is not None and line["event"] == event_name
