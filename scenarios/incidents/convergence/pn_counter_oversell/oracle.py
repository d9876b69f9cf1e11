"""Oracle: compare the responses that the two shops gave to customers with the warehouse's stock.

In the customers' history, "buy" is an order and "look" is a read of a shop's product page. The warehouse's ledger marks
each confirmed order as "packed", or as "missing" if no unit was left.

Violations:

- A confirmed order cannot be shipped.
- A product page shows negative stock.
- A product page shows the wrong stock after the shops have synced.
- An order is rejected on its last attempt while units remain. This violation's rule name is "sent_away".

Coverage (required for a conclusive run): both shops showed full stock at first, and the first attempt of every order
was made during the partition.

A passing run must also meet these conditions:
- Every order gets a response, and each confirmed order reaches the warehouse once.
- If a fix is enabled and the orders exceed the stock, at least one order is rejected.
"""

from collections import Counter
from collections.abc import Iterator

from scenarios.records import MANUAL_TRIGGER, Line, OracleResult, Records, RunParams, Violation

SHOPS = ("europe", "america")
INITIAL_STOCK = 20


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that the shops neither oversold the stock nor left it unsold while rejecting orders."""
    expected = _expected_orders(records.generated_input()["workload"], params.settings["customers"])
    history = records.history("customers")
    warehouse_ledger = records.ledger("warehouse")
    placed = [line for line in history if (line["type"], line["f"]) == ("invoke", "buy")]
    page_reads = {
        shop: [line for line in history if _is_page_read(line) and line["value"]["shop"] == shop] for shop in SHOPS
    }
    last_responses = _last_responses(history)
    confirmed = {order: line for order, line in last_responses.items() if line["type"] == "ok"}
    first_attempts = {line["value"]["order"]: line for line in reversed(placed)}
    coverage = {
        "all orders were placed during the partition": len(expected) > 0
        and _all_during_partition(records, list(first_attempts.values()))
        and {order: line["value"]["shop"] for order, line in first_attempts.items()} == expected,
        "both shops showed full stock before the first order": all(
            _stock_before_first_order(page_reads[shop], placed) == INITIAL_STOCK for shop in SHOPS
        ),
    }
    warehouse_counts = Counter(line["order"] for line in warehouse_ledger)
    finished = {
        "every order got a response, and the shops synced afterwards": records.all_clients_finished()
        and last_responses.keys() == expected.keys(),
        "the warehouse received each confirmed order once": warehouse_counts == dict.fromkeys(confirmed, 1),
    }
    unshippable = [line for line in warehouse_ledger if line["kind"] == "missing"]
    units_left = INITIAL_STOCK - sum(line["kind"] == "packed" for line in warehouse_ledger)
    violations = (*map(_build_oversold_violation, unshippable), *_find_negative_stock(page_reads))
    if all(finished.values()):
        violations += (
            *_find_wrong_final_stock(page_reads, INITIAL_STOCK - len(confirmed)),
            *_find_rejections_with_stock_left(last_responses, units_left),
        )
    metrics: dict[str, int | float] = {
        "confirmed": len(confirmed),
        "sent_away": len(last_responses) - len(confirmed),
        "units_left": units_left,
    }
    for shop in SHOPS:
        metrics[f"{shop}_confirmed"] = sum(expected.get(order) == shop for order in confirmed)
        metrics[f"{shop}_shows"] = page_reads[shop][-1]["value"]["stock"] if page_reads[shop] else 0
    fix_checks: dict[str, bool] = {}
    if params.settings["inventory"] != "pn" and len(expected) > INITIAL_STOCK:
        fix_checks["at least one order was rejected"] = len(confirmed) < len(last_responses)
    return OracleResult(violations, coverage, metrics, fixed=fix_checks, finished=finished)


def _expected_orders(workload: list[dict[str, str]], customers_setting: str) -> dict[str, str]:
    """Map each expected order to its shop. The setting "20+15" means 20 orders in Europe and 15 in America."""
    shops = dict[str, str]()
    for shop, count in zip(SHOPS, customers_setting.split("+"), strict=True):
        shops |= {
            order["order"]: shop for order in [order for order in workload if order["shop"] == shop][: int(count)]
        }
    return shops


def _is_page_read(line: Line) -> bool:
    return bool((line["type"], line["f"]) == ("ok", "look"))


def _last_responses(history: list[Line]) -> dict[str, Line]:
    """Map each order ID to the history record with the outcome of its last attempt."""
    orders: dict[int, str] = {}
    responses: dict[str, Line] = {}
    for line in history:
        if line["f"] != "buy":
            continue
        if line["type"] == "invoke":
            orders[line["index"]] = line["value"]["order"]
        else:
            responses[orders[line["index"]]] = line
    return responses


def _all_during_partition(records: Records, order_invocations: list[Line]) -> bool:
    """Return whether all orders were placed while the incident's scheduled partition was in effect."""
    phases = {
        line["phase"]: line["mono_ns"]
        for line in records.fault_log()
        if line["do"] == "cut" and line["on"] != MANUAL_TRIGGER
    }
    times = [line["time"] for line in order_invocations]
    return bool(times) and phases.get("landed", max(times)) < min(times) and max(times) < phases.get("ended", 0)


def _stock_before_first_order(page_reads: list[Line], order_invocations: list[Line]) -> int | None:
    """Return the stock that a page last showed before the first order."""
    shown = [
        line["value"]["stock"]
        for line in page_reads
        if order_invocations and line["time"] < order_invocations[0]["time"]
    ]
    return shown[-1] if shown else None


def _build_oversold_violation(warehouse_record: Line) -> Violation:
    return Violation(
        "oversold",
        (warehouse_record.where,),
        f"{warehouse_record['order']}: confirmed by {warehouse_record['shop']}, but the warehouse is out of stock",
        subjects=(),
    )


def _find_negative_stock(page_reads_by_shop: dict[str, list[Line]]) -> Iterator[Violation]:
    """Yield at most one violation per shop: the earliest of its page reads that show a negative stock."""
    for shop, lines in page_reads_by_shop.items():
        for line in [line for line in lines if line["value"]["stock"] < 0][:1]:
            yield Violation(
                "below_zero", (line.where,), f"{shop} shows a stock of {line['value']['stock']}", subjects=(shop,)
            )


def _find_wrong_final_stock(page_reads_by_shop: dict[str, list[Line]], units_left: int) -> Iterator[Violation]:
    """Yield a violation for each shop whose last page read does not show `units_left`."""
    for shop, lines in page_reads_by_shop.items():
        if (shown := lines[-1]["value"]["stock"]) != units_left:
            yield Violation(
                "miscounted",
                (lines[-1].where,),
                f"{shop} shows a stock of {shown}, expected {units_left} (initial stock minus confirmed orders)",
                subjects=(shop,),
            )


def _find_rejections_with_stock_left(last_responses: dict[str, Line], units_left: int) -> Iterator[Violation]:
    """Yield a violation for each order that was rejected on its last attempt, up to the number of remaining units."""
    for line in [line for line in last_responses.values() if line["type"] != "ok"][: max(0, units_left)]:
        yield Violation(
            "sent_away",
            (line.where,),
            f"an order was rejected although stock was available (units left: {units_left})",
            subjects=(),
        )
