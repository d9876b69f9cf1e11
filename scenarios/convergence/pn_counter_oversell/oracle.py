"""Oracle: compare the responses that customers received with the warehouse's stock.

Violations: a confirmed order cannot be shipped, a product page shows negative stock, a page shows the wrong stock after
the shops have synced, or an order is finally rejected while units remain.

Coverage: both shops showed full stock at first, and every first attempt was made during the partition.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from scenarios.records import HAND, Evidence, Judgement, Line, Params, Records

SHOPS = ("europe", "america")
UNITS = 20


def judge(records: Records, params: Params) -> Judgement:
    """Check that the shops neither oversold the stock nor left it unsold while rejecting orders."""
    expected = _expected_orders(records.truth()["workload"], params.toggles["customers"])
    history = records.history("customers")
    warehouse_ledger = records.ledger("warehouse")
    placed = [line for line in history if (line["type"], line["f"]) == ("invoke", "buy")]
    pages = {
        shop: [line for line in history if _is_page_read(line) and line["value"]["shop"] == shop] for shop in SHOPS
    }
    last_responses = _last_responses(history)
    confirmed = {order: line for order, line in last_responses.items() if line["type"] == "ok"}
    first = {line["value"]["order"]: line for line in reversed(placed)}
    coverage = {
        "all orders were placed during the partition": len(expected) > 0
        and _during_partition(records, list(first.values()))
        and {order: line["value"]["shop"] for order, line in first.items()} == expected,
        "both shops showed full stock before the first order": all(
            _stock_before_customers(pages[shop], placed) == UNITS for shop in SHOPS
        ),
    }
    arrived = Counter(line["order"] for line in warehouse_ledger)
    finished = {
        "every order got a response, and the shops synced afterwards": records.all_done()
        and last_responses.keys() == expected.keys(),
        "the warehouse received each confirmed order once": arrived == dict.fromkeys(confirmed, 1),
    }
    missing = [line for line in warehouse_ledger if line["kind"] == "missing"]
    units_left = UNITS - sum(line["kind"] == "packed" for line in warehouse_ledger)
    violations = (*map(_oversold, missing), *_below_zero(pages))
    if all(finished.values()):
        violations += (
            *_miscounted(pages, UNITS - len(confirmed)),
            *_rejected_with_stock_left(last_responses, units_left),
        )
    metrics: dict[str, int | float] = {
        "confirmed": len(confirmed),
        "sent_away": len(last_responses) - len(confirmed),
        "units_left": units_left,
    }
    for shop in SHOPS:
        metrics[f"{shop}_confirmed"] = sum(expected.get(order) == shop for order in confirmed)
        metrics[f"{shop}_shows"] = pages[shop][-1]["value"]["stock"] if pages[shop] else 0
    fix_checks: dict[str, bool] = {}
    if params.toggles["inventory"] != "pn" and len(expected) > UNITS:
        fix_checks["at least one order was rejected"] = len(confirmed) < len(last_responses)
    return Judgement(violations, coverage, metrics, cured=fix_checks, finished=finished)


def _expected_orders(workload: list[dict[str, str]], customers: str) -> dict[str, str]:
    """Map each expected order to its shop, for a `customers` setting such as "20+15"."""
    shops = dict[str, str]()
    for shop, count in zip(SHOPS, customers.split("+"), strict=True):
        shops |= {
            order["order"]: shop for order in [order for order in workload if order["shop"] == shop][: int(count)]
        }
    return shops


def _is_page_read(line: Line) -> bool:
    return bool((line["type"], line["f"]) == ("ok", "look"))


def _last_responses(history: list[Line]) -> dict[str, Line]:
    """Map each order to its last response. Responses are matched by index, since unknown outcomes name no order."""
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


def _during_partition(records: Records, placed: list[Line]) -> bool:
    phases = {line["phase"]: line["mono_ns"] for line in records.faults() if line["do"] == "cut" and line["on"] != HAND}
    times = [line["time"] for line in placed]
    return bool(times) and phases.get("landed", max(times)) < min(times) and max(times) < phases.get("ended", 0)


def _stock_before_customers(pages: list[Line], placed: list[Line]) -> int | None:
    """Return the stock that a page last showed before the first order."""
    shown = [line["value"]["stock"] for line in pages if placed and line["time"] < placed[0]["time"]]
    return shown[-1] if shown else None


def _oversold(line: Line) -> Evidence:
    return Evidence(
        "oversold",
        (line.where,),
        f"{line['order']}: confirmed by {line['shop']}, but the warehouse is out of stock",
        subjects=(),
    )


def _below_zero(pages: dict[str, list[Line]]) -> Iterator[Evidence]:
    for shop, lines in pages.items():
        for line in [line for line in lines if line["value"]["stock"] < 0][:1]:
            yield Evidence(
                "below_zero", (line.where,), f"{shop} shows a stock of {line['value']['stock']}", subjects=(shop,)
            )


def _miscounted(pages: dict[str, list[Line]], units_left: int) -> Iterator[Evidence]:
    for shop, lines in pages.items():
        if (shown := lines[-1]["value"]["stock"]) != units_left:
            yield Evidence(
                "miscounted",
                (lines[-1].where,),
                f"{shop} shows a stock of {shown}, expected {units_left} (initial stock minus confirmed orders)",
                subjects=(shop,),
            )


def _rejected_with_stock_left(last_responses: dict[str, Line], units_left: int) -> Iterator[Evidence]:
    for line in [line for line in last_responses.values() if line["type"] != "ok"][: max(0, units_left)]:
        yield Evidence(
            "sent_away",
            (line.where,),
            f"an order was rejected although {units_left} units remain in stock",
            subjects=(),
        )
