"""Unit tests of the pn-counter-oversell oracle on synthetic records."""

from pathlib import Path
from typing import Any

import pytest

from scenarios.records.outcome import Outcome
from tests.scenarios.synthetic_runs import Lines, judged, run_dir

SHOPS = ("europe", "america")
WORKLOAD = [
    {"order": f"{shop}-{number}", "shop": shop}
    for shop, count in zip(SHOPS, (20, 15), strict=True)
    for number in range(count)
]
PARTITION = [
    {"do": "cut", "target": "europe | america", "mono_ns": 100},
    {"do": "cut", "target": "", "phase": "ended", "mono_ns": 5_000},
]
SOLD_OUT = 410


def page_reads(at: int, stocks: tuple[int, int]) -> Lines:
    return [
        {"index": at + i, "time": at, "type": "ok", "f": "look", "value": {"shop": shop, "stock": stock}}
        for i, (shop, stock) in enumerate(zip(SHOPS, stocks, strict=True))
    ]


def purchases(at: int, orders: Lines, sold: set[str]) -> Lines:
    lines = []
    for index, order in enumerate(orders, at):
        line = {"index": index, "time": index, "f": "buy", "value": order}
        lines += [{**line, "type": "invoke"}, {**line, "type": "ok" if order["order"] in sold else "fail"}]
    return lines


def packed(orders: list[str], units: int = 20) -> Lines:
    return [
        {
            "order": order,
            "shop": order.split("-")[0],
            **({"kind": "packed", "unit": i} if i < units else {"kind": "missing"}),
        }
        for i, order in enumerate(orders)
    ]


def first_orders(europe: int, america: int) -> list[str]:
    """Return the given number of orders from each shop."""
    return [f"{shop}-{number}" for shop, count in zip(SHOPS, (europe, america), strict=True) for number in range(count)]


def run(root: Path, sold: list[str], shown: tuple[int, int], variant: str = "canonical", **changed: Any) -> Outcome:
    retried = [order for order in WORKLOAD if order["order"] not in sold]
    history = [
        *page_reads(50, (20, 20)),
        *purchases(1_000, WORKLOAD, {*sold}),
        *purchases(6_000, retried, {*sold}),
        *page_reads(9_000, shown),
    ]
    records = {
        "faults": PARTITION,
        "history_customers": history,
        "ledger_warehouse": packed(sold),
        "phases": [{"phase": "ending", "done": True, "mono_ns": 9_999}],
    } | changed
    return judged(run_dir(root, "pn-counter-oversell", variant, {}, WORKLOAD, **records))


def test_sales_within_stock_pass(tmp_path: Path) -> None:
    outcome = run(tmp_path, first_orders(10, 10), (0, 0))
    assert (outcome.verdict, outcome.metrics["sent_away"]) == ("PASS", 15)


def test_each_order_without_a_unit_is_a_violation(tmp_path: Path) -> None:
    outcome = run(tmp_path, first_orders(20, 15), (-15, -15), "broken")
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"oversold": 15, "below_zero": 2})
    assert outcome.metrics["europe_shows"] == -15


def test_page_that_counts_orders_twice_is_a_violation(tmp_path: Path) -> None:
    assert run(tmp_path, first_orders(10, 10), (0, -4)).violations.by_rule == {"below_zero": 1, "miscounted": 1}


def test_rejection_with_stock_left_is_a_violation(tmp_path: Path) -> None:
    assert run(tmp_path, first_orders(10, 7), (3, 3)).violations.by_rule == {"sent_away": 3}


@pytest.mark.parametrize(
    "changed",
    [
        {"faults": []},
        {"faults": [PARTITION[0], {**PARTITION[1], "mono_ns": 1_020}]},
        {"faults": [{**PARTITION[0], "mono_ns": 1_001}, PARTITION[1]]},
        {"ledger_warehouse": packed(first_orders(10, 9))},
        {"ledger_warehouse": packed([*first_orders(10, 9), "europe-0"])},
        {"phases": []},
        {
            "history_customers": [
                *page_reads(50, (20, 19)),
                *purchases(1_000, WORKLOAD, {*first_orders(10, 10)}),
                *page_reads(9_000, (0, 0)),
            ]
        },
        {
            "history_customers": [
                *page_reads(50, (20, 20)),
                *purchases(1_000, WORKLOAD[1:], {*first_orders(10, 10)}),
                *page_reads(9_000, (0, 0)),
            ]
        },
    ],
)
def test_uncovered_or_unfinished_run_is_inconclusive(tmp_path: Path, changed: dict[str, Lines]) -> None:
    assert run(tmp_path, first_orders(10, 10), (0, 0), **changed).verdict == "VACUOUS"


def test_bound_that_was_never_reached_is_inconclusive(tmp_path: Path) -> None:
    all_packed = packed(first_orders(20, 15), 35)
    assert (
        run(tmp_path, first_orders(20, 15), (-15, -15), ledger_warehouse=all_packed).labelled_coverage()[
            "at least one order was rejected"
        ]
        is False
    )
