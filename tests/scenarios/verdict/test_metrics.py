"""The metrics behind alerts, computed from synthetic records, and when an alert fires."""

from pathlib import Path
from typing import Any

import pytest

from scenarios.records import Records
from scenarios.spec.alerts import Alert, alert_errors
from scenarios.verdict.metrics import EVALUATION_INTERVAL_NS, AlertEvaluator, find_fired_alerts
from scenarios.verdict.term_evaluators import NS_PER_S, SourceRecord
from tests.scenarios.run_dirs import write_lines
from tests.scenarios.synthetic_runs import run_dir


def said(at_s: float, source: str, **fields: Any) -> SourceRecord:
    """Build a record, as in `said(1.5, "ledger/payd:charged", order="o1")`."""
    file, _, kind = source.partition(":")
    folder, _, process = file.partition("/")
    return SourceRecord(round(at_s * NS_PER_S), folder, process, kind, fields)


def alert(measure: str, when: str = "> 0", **fields: Any) -> Alert:
    made = Alert(name="Paged", expression=measure, when=when, message="{value} of them", **fields)
    assert [*alert_errors("alert", made, ("payd", "shop", "w1", "w2", "a", "b"))] == []
    return made


CHARGED = [
    said(at, "ledger/payd:charged", order=order, cents=cents)
    for at, order, cents in ((1, "o1", 5), (2, "o2", 7), (3, "o1", 5))
]
ASKED = [
    said(1, "history/shop:ok", cart="c", version=2),
    said(2, "history/w1:invoke", index=1, cart="c"),
    said(3, "history/shop:ok", cart="c", version=3),
    said(4, "history/w1:ok", index=1, cart="c", version=2),  # reordered in transit
    said(5, "history/w1:invoke", index=2, cart="c"),
    said(6, "history/w1:ok", index=2, cart="c", version=2),
]
HELD = [
    said(1, "ledger/a:prepared", txn="t1"),
    said(2, "ledger/b:prepared", txn="t2"),
    said(3, "ledger/a:committed", txn="t1"),
]
READ = [
    said(1, "history/w1:ok", key="k", value="old", f="get"),
    said(2, "history/w2:ok", key="k", value="new", f="get"),
    said(3, "history/w2:ok", key="other", value="new", f="get"),
]


@pytest.mark.parametrize(
    ("measure", "records", "value"),
    [
        ("count ledger/payd:charged", CHARGED, 3),
        ("count ledger:charged where cents > 5", CHARGED, 1),
        ("count ledger:charged where cents = 5 and order = o1", CHARGED, 2),
        ("count history:charged", CHARGED, 0),
        ("sum cents ledger/payd:charged", CHARGED, 17),
        ("newest cents ledger/payd:charged", CHARGED, 5),
        ("newest cents ledger/payd:charged", [], None),
        ("most ledger/payd:charged by order", CHARGED, 2),
        ("surplus ledger/payd:charged by order", CHARGED, 1),
        ("surplus ledger/payd:charged by order,cents", CHARGED, 1),
        ("distinct value history:ok where f = get by key", READ, 1),
        ("lacking ledger:prepared by txn in ledger:committed after 5s", HELD, 1),
        ("lacking ledger:prepared by txn in ledger:committed after 9s", HELD, 0),
        ("oldest ledger:prepared by txn until ledger/a:committed,ledger/b:committed", HELD, 8),
        ("stale version history/w1:ok by cart than history/shop:ok", ASKED, 1),
        ("silence ledger/payd:charged", CHARGED, 7),
        ("share history/w1:ok of history/w1:invoke", ASKED, 100),
        ("share history/w1:ok of history/w1:invoke", [], None),
        ("sum cents ledger:charged - count ledger:charged", CHARGED, 14),
    ],
)
def test_metric_value_after_ten_seconds(measure: str, records: list[SourceRecord], value: float | None) -> None:
    watch = AlertEvaluator(alert(measure), 0)
    for record in records:
        watch.add(record)
    assert watch.tested_value(10 * NS_PER_S) == value


def test_metric_can_be_relative_to_the_baseline() -> None:
    watch = AlertEvaluator(alert("count ledger:charged", "< -5", compare_to="baseline"), 0, baseline=4)
    for record in CHARGED:
        watch.add(record)
    assert watch.tested_value(10 * NS_PER_S) == -25


@pytest.mark.parametrize(("committed", "count"), [("t1", 0), ("t2", 1)])
def test_key_is_not_lacking_if_its_counterpart_was_recorded_first(committed: str, count: int) -> None:
    watch = AlertEvaluator(alert("lacking ledger:prepared by txn in ledger:committed after 5s"), 0)
    watch.add(said(1, "ledger/a:committed", txn=committed))
    watch.add(said(2, "ledger/b:prepared", txn="t1"))
    assert watch.tested_value(10 * NS_PER_S) == count


def test_durations_are_independent_of_the_time_scale() -> None:
    assert AlertEvaluator(alert("silence history:ok", "> 1"), 0, scale=4).tested_value(8 * NS_PER_S) == 2


@pytest.mark.parametrize(("scale", "count"), [(1.5, 1), (2.0, 0)])
def test_waiting_time_of_lacking_is_scaled(scale: float, count: int) -> None:
    watch = AlertEvaluator(alert("lacking ledger:prepared by txn in ledger:committed after 5s"), 0, scale)
    for record in HELD:  # one transaction has been outstanding for 8 s
        watch.add(record)
    assert watch.tested_value(10 * NS_PER_S) == count


def test_alert_fires_after_its_condition_has_lasted() -> None:
    watch = AlertEvaluator(alert("silence history:ok", "> 1", lasting_s=2), 0)
    for look in range(100):
        watch.check(look * EVALUATION_INTERVAL_NS)
        if look == 20:  # the condition held for less than two seconds
            watch.add(said(2, "history/w1:ok"))
    assert watch.fired is not None
    assert (watch.fired.at_s, watch.fired.message) == (5.1, "3.1 of them")


def test_alerts_are_read_from_a_run_directory(tmp_path: Path) -> None:
    charges = [
        {"kind": "charged", "order": order, "mono_ns": at_s * NS_PER_S}
        for order, at_s in (("o1", 2), ("o2", 3), ("o1", 4))
    ]
    root = run_dir(tmp_path / "run", "stale-lock-holder", "broken", {}, [], ledger_payd=charges)
    paged = alert("surplus ledger/payd:charged by order")
    assert find_fired_alerts([paged], Records(root)) == (), "nobody says when the run began"
    write_lines(
        root / "phases.jsonl", [{"phase": "running", "mono_ns": NS_PER_S}, {"phase": "ending", "mono_ns": 6 * NS_PER_S}]
    )
    assert [(one.name, one.at_s, one.message) for one in find_fired_alerts([paged], Records(root))] == [
        ("Paged", 3.0, "1 of them")
    ]
    (root / "ledger" / "payd.jsonl").write_text("no record\n")
    assert find_fired_alerts([paged], Records(root)) == ()
