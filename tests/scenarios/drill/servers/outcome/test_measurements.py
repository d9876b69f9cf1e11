"""Lost orders, outages and alerts, from planted requests."""

import pytest

from scenarios.drill.model.server_outcome import Diagnostic, Outage
from scenarios.drill.servers.alerts import ServerAlertMonitor
from scenarios.drill.servers.loading.causes_file import ServerCause
from scenarios.drill.servers.orders.application import Request
from scenarios.drill.servers.orders.ledger import Ledger, LostOrders
from scenarios.drill.servers.outcome.measurements import attribute_loss, build_ground_truth, find_outages
from scenarios.drill.trainee.observations import BatchObservation, ObservedLine


def test_separate_deletions_are_dated_separately():
    ledger = Ledger()
    for order, at_s in ((1, 1), (2, 2), (3, 20), (4, 21)):
        ledger.record_write(order, at_s, at_s + 0.5)
    for order, at_s, is_present in ((1, 9, True), (1, 11, False), (3, 30, False), (2, 40, False), (4, 40, True)):
        ledger.record_read(order, at_s, at_s + 0.5, is_present=is_present)
    assert ledger.group_losses() == [LostOrders([1.5, 2.5], 9, 11.5), LostOrders([20.5], 20, 30.5)]
    assert (ledger.count_unread_since(40), ledger.count_unread_since(41)) == (0, 1)


def test_restored_order_is_not_lost():
    ledger = Ledger()
    ledger.record_write(1, 1, 2)
    ledger.record_read(1, 3, 4, is_present=False)
    assert ledger.lost_count == 1
    ledger.record_read(1, 5, 6, is_present=True)
    assert (ledger.lost_count, ledger.group_losses()) == (0, [])


@pytest.mark.parametrize(
    ("acknowledged_s", "missed_s", "is_awaited", "is_from_cause"),
    [
        pytest.param([39, 42], 90, False, True, id="doomed, and lost in a later failover"),
        pytest.param([39, 41], 43, False, True, id="doomed, and lost at once"),
        pytest.param([5, 41], 90, False, False, id="older ones too"),
        pytest.param([80], 90, False, False, id="newer"),
        pytest.param([5], 30, False, False, id="before the incident"),
        pytest.param([5], 43, True, False, id="never restored"),
    ],
)
def test_cause_excuses_only_the_orders_that_it_lost_for_good(acknowledged_s, missed_s, is_awaited, is_from_cause):
    ledger = Ledger()
    ledger.onset_s, ledger.doomed_s = (40, 44), (39, 42)
    for order, at_s in enumerate(acknowledged_s):
        ledger.record_write(order, at_s, at_s)
        ledger.record_read(order, missed_s, missed_s, is_present=False)
    (lost,) = ledger.group_losses()
    assert (bool(ledger.awaited), attribute_loss(lost, ledger.doomed_s).is_from_cause) == (is_awaited, is_from_cause)


def test_write_off_covers_the_whole_loss_of_the_onset_and_no_later_one():
    ledger = Ledger()
    ledger.onset_s = (40, 44)
    for order in range(4):
        ledger.record_write(order, 1, 2)
    audit = ((0, 41, False), (3, 42, True), (1, 43, False), (2, 45, False))
    repair = ((0, 50, True), (0, 60, False), (3, 60, False))
    for order, at_s, is_present in (*audit, *repair):
        ledger.record_read(order, at_s, at_s, is_present=is_present)
    assert ledger.awaited == [1, 2]
    ledger.write_off()
    assert ledger.awaited == []
    assert ledger.group_losses() == [LostOrders([2, 2], 1, 43, is_written_off=True), LostOrders([2, 2], 50, 60)]


def build_requests(pattern):
    """Return ten requests per second: `.` succeeds, `x` fails, and `s` is slow."""
    return [
        Request("write", index, index / 10 - (0.8 if kind == "s" else 0.01), index / 10, "refused" * (kind == "x"))
        for index, kind in enumerate(pattern)
    ]


def test_outage_spans_its_failures_and_ends_at_a_long_pause():
    assert find_outages(build_requests("..x.s.x" + "." * 40 + "x.")) == (Outage(0.2, 0.6, 3, 1), Outage(4.7, 4.7, 1))
    assert find_outages(build_requests("." * 50 + "x" + "." * 29 + "x")) == (Outage(5, 8, 2),)


@pytest.mark.parametrize(
    ("pattern", "pages"),
    [
        ("xxss", []),
        ("x" * 5, []),
        pytest.param("x" * 10 + "......x" * 8 + "x" * 10, ["HighErrorRate"], id="a smaller share keeps it firing"),
        pytest.param("x" * 10 + ("." * 9 + "x") * 6 + "x" * 10, ["HighErrorRate"] * 2, id="half the share clears it"),
        ("x." * 50, ["HighErrorRate"]),
        ("s." * 50, ["HighLatency"]),
        ("x" * 10 + "." * 40 + "x" * 10, ["HighErrorRate"] * 2),
    ],
)
def test_alert_pages_once_per_outage_and_clears(pattern, pages):
    monitor = ServerAlertMonitor()
    fired = []
    for request in build_requests("." * 40 + pattern + "." * 40):
        monitor.add(request)
        fired += [alert.name for alert in monitor.evaluate(0)]
    assert fired == pages
    assert not any(state.is_firing for state in monitor.states)


@pytest.mark.parametrize(
    ("pattern", "expected"),
    [
        ("x" * 20 + "." * 40, "was: all of the last 20 "),
        ("x" * 20 + "." * 40 + "x" * 10 + "." * 40, "was: all of the last 10 "),
        ("x" * 20 + "." * 21, "10 of"),
    ],
)
def test_alert_shows_its_current_value_and_after_clearing_its_worst(pattern, expected):
    monitor = ServerAlertMonitor()
    for request in build_requests("." * 40 + pattern):
        monitor.add(request)
        monitor.evaluate(0)
    (state,) = monitor.states
    assert state.describe().startswith(expected)


def test_five_failures_page_if_there_are_few_requests():
    monitor = ServerAlertMonitor()
    for request in build_requests("xxxxx"):
        assert monitor.evaluate(0) == []
        monitor.add(request)
    assert [alert.name for alert in monitor.evaluate(1)] == ["HighErrorRate", "MissingOrders"]


def test_order_seen_at_the_moment_of_a_loss_is_counted_once():
    ledger = Ledger()
    ledger.record_write(1, 1, 2)
    ledger.record_read(1, 3, 4, is_present=False)
    ledger.record_write(2, 4, 5)
    ledger.record_read(2, 6, 7, is_present=False)
    assert ledger.group_losses() == [LostOrders([2, 5], 4, 4)]


@pytest.mark.parametrize(("pattern", "span_s"), [("xxx", (0.5, 0.7)), ("", None)])
def test_evidence_is_the_failed_requests_and_the_matching_server_lines(pattern, span_s):
    lines = (
        ObservedLine(0, "trace/app", "ok", number=1),
        ObservedLine(0, "trace/app", "refused", number=2, level="ERROR"),
        ObservedLine(0, "trace/db", "OOM", number=1),
        ObservedLine(0, "trace/db", "unrelated", number=2, level="ERROR"),
    )
    cause = ServerCause(diagnosis="", inject="", check="", repair=(), evidence="OOM")
    failed = build_requests("." * 15 + pattern)[15:]
    truth = build_ground_truth(cause, BatchObservation(lines=lines, setup_s=1), failed)
    assert truth.evidence == {"trace/app": (2,), "trace/db": (1,)}
    assert (truth.impact, truth.impact_span_s) == (len(pattern), span_s)


def test_output_that_a_diagnostic_expects_is_evidence_of_the_cause():
    diagnostic = Diagnostic(command="redis-cli info", notice="It is full.", expect="used: 9\npolicy: noeviction")
    cause = ServerCause(diagnosis="Full", repair=("true",), diagnostics=(diagnostic,))
    outputs = [
        (1, "used: 9"),
        (2, "policy: noeviction"),
        (3, "role: master"),
        (3, "used: 9"),
        (3, "policy: noeviction"),
    ]
    lines = [
        ObservedLine(at_ns, "trace/shell", text, False, number, "INFO")
        for number, (at_ns, text) in enumerate(outputs, 1)
    ]
    truth = build_ground_truth(cause, BatchObservation(lines=tuple(lines)), [])
    assert truth.cause_evidence == {"trace/shell": (4, 5)}


def test_every_line_that_a_diagnostic_expects_is_evidence():
    diagnostic = Diagnostic(command="firewall", notice="A rule rejects the traffic.", expect="REJECT")
    cause = ServerCause(diagnosis="Rejected", repair=("true",), diagnostics=(diagnostic,))
    texts = ["RULE ACTION FROM TO", "1 REJECT web db", "1 REJECT db web"]
    lines = [ObservedLine(1, "trace/shell", text, False, number, "INFO") for number, text in enumerate(texts, 1)]
    truth = build_ground_truth(cause, BatchObservation(lines=tuple(lines)), [])
    assert truth.cause_evidence == {"trace/shell": (2, 3)}


def test_log_line_that_is_quoted_in_the_shell_counts_as_in_its_log():
    cause = ServerCause(diagnosis="Slow", repair=("true",), change="add a trigger", app_evidence="^db slow")
    texts = [
        "9.100 s INFO add a trigger",
        "9.200 s WARN db slow: 1 s",
        "9.300 s ERROR web failed",
        "9.400 s INFO web ok",
    ]
    lines = tuple(ObservedLine(1, "trace/shell", text, False, number, "INFO") for number, text in enumerate(texts, 1))
    truth = build_ground_truth(cause, BatchObservation(lines=lines), [])
    assert (truth.cause_evidence, truth.evidence) == ({"trace/shell": (1, 2)}, {"trace/shell": (1, 2, 3)})
