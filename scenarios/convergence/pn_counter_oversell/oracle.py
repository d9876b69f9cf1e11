"""Judges by what customers were told, and what the warehouse had: an order that was confirmed and for which there is no unit; a page that
shows less than none; a page that shows, when the shops have talked, another number than there are; and a customer who was sent away for
good while units were left.

It was a trial only if the shops were cut off from each other while every customer came for the first time, and both showed the whole stock
before.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from scenarios.records import HAND, Evidence, Judgement, Line, Params, Records

SHOPS = ("europe", "america")
UNITS = 20


def judge(records: Records, params: Params) -> Judgement:
    wanted = _wanted(records.truth()["workload"], params.toggles["customers"])
    history = records.history("customers")
    packed = records.ledger("warehouse")
    asked = [line for line in history if (line["type"], line["f"]) == ("invoke", "buy")]
    pages = {shop: [line for line in history if _is_page(line) and line["value"]["shop"] == shop] for shop in SHOPS}
    last = _last_answers(history)
    confirmed = {order: line for order, line in last.items() if line["type"] == "ok"}
    first = {line["value"]["order"]: line for line in reversed(asked)}
    coverage = {
        "all orders were placed during the partition": len(wanted) > 0
        and _while_cut(records, list(first.values()))
        and {order: line["value"]["shop"] for order, line in first.items()} == wanted,
        "both shops showed full stock before the first order": all(
            _stock_before_customers(pages[shop], asked) == UNITS for shop in SHOPS
        ),
    }
    arrived = Counter(line["order"] for line in packed)
    finished = {
        "every order got a response, and the shops synced afterwards": records.all_done()
        and last.keys() == wanted.keys(),
        "the warehouse received each confirmed order once": arrived == dict.fromkeys(confirmed, 1),
    }
    missing = [line for line in packed if line["kind"] == "missing"]
    left = UNITS - sum(line["kind"] == "packed" for line in packed)
    violations = (*map(_oversold, missing), *_below_zero(pages))
    if all(finished.values()):
        violations += (*_miscounted(pages, UNITS - len(confirmed)), *_refused_with_stock_left(last, left))
    metrics: dict[str, int | float] = {
        "confirmed": len(confirmed),
        "sent_away": len(last) - len(confirmed),
        "units_left": left,
    }
    for shop in SHOPS:
        metrics[f"{shop}_confirmed"] = sum(wanted.get(order) == shop for order in confirmed)
        metrics[f"{shop}_shows"] = pages[shop][-1]["value"]["stock"] if pages[shop] else 0
    cured: dict[str, bool] = {}
    if params.toggles["inventory"] != "pn" and len(wanted) > UNITS:
        cured["at least one order was rejected"] = len(confirmed) < len(last)
    return Judgement(violations, coverage, metrics, cured, finished)


def _wanted(workload: list[dict[str, str]], customers: str) -> dict[str, str]:
    """Order -> its shop, of so many customers in each ("20+15")."""
    found = dict[str, str]()
    for shop, count in zip(SHOPS, customers.split("+"), strict=True):
        found |= {
            order["order"]: shop for order in [order for order in workload if order["shop"] == shop][: int(count)]
        }
    return found


def _is_page(line: Line) -> bool:
    return bool((line["type"], line["f"]) == ("ok", "look"))


def _last_answers(history: list[Line]) -> dict[str, Line]:
    """Order -> what its customer heard last. An outcome that nobody knows names no order: it is of what was asked under its index."""
    orders: dict[int, str] = {}
    answers: dict[str, Line] = {}
    for line in history:
        if line["f"] != "buy":
            continue
        if line["type"] == "invoke":
            orders[line["index"]] = line["value"]["order"]
        else:
            answers[orders[line["index"]]] = line
    return answers


def _while_cut(records: Records, asked: list[Line]) -> bool:
    cuts = {line["phase"]: line["mono_ns"] for line in records.faults() if line["do"] == "cut" and line["on"] != HAND}
    times = [line["time"] for line in asked]
    return bool(times) and cuts.get("landed", max(times)) < min(times) and max(times) < cuts.get("ended", 0)


def _stock_before_customers(pages: list[Line], asked: list[Line]) -> int | None:
    """What a page showed before the first customer came."""
    shown = [line["value"]["stock"] for line in pages if asked and line["time"] < asked[0]["time"]]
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


def _miscounted(pages: dict[str, list[Line]], left: int) -> Iterator[Evidence]:
    for shop, lines in pages.items():
        if (shown := lines[-1]["value"]["stock"]) != left:
            yield Evidence(
                "miscounted",
                (lines[-1].where,),
                f"{shop} shows a stock of {shown}, expected {left} (initial stock minus confirmed orders)",
                subjects=(shop,),
            )


def _refused_with_stock_left(last: dict[str, Line], left: int) -> Iterator[Evidence]:
    for line in [line for line in last.values() if line["type"] != "ok"][: max(0, left)]:
        yield Evidence(
            "sent_away", (line.where,), f"an order was rejected although {left} units remain in stock", subjects=()
        )
