"""What a drill measures from a batch's records: signals, log levels, request IDs, alert states and searches."""

from typing import Any

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.drill.engine.alerting import AlertMonitor, list_alerts
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.prompt.log_archive import LogArchive
from scenarios.drill.trainee import search
from scenarios.drill.trainee.observations import ERRORS, LATENCY, NS, TRAFFIC, AlertState, BatchObservation, Signal
from scenarios.drill.trainee.observer import RunObserver
from scenarios.drill.trainee.trends import BatchState, ObservedBatch, signal_trends
from scenarios.records.outcome import AlertFired
from scenarios.spec.alerts import Alert
from scenarios.spec.drill import BusinessMetric, ServiceOverview
from scenarios.watch.messages import RecordLines

SHIPPED = load_incident("stale-lock-holder").spec
SERVICE = ServiceOverview(name="Billing", metric=BusinessMetric(title="charges", expression="count ledger:charged"))
RULE = Alert(name="Charges", expression="count ledger:charged", when="> 1", message="charges: {value}")
SPEC = replace(SHIPPED, drill=replace(SHIPPED.drill, service=SERVICE, alert_rules=(RULE,)))


def records(file: str, *lines: dict[str, Any]) -> RecordLines:
    return RecordLines(file=f"{file}.jsonl", first=1, lines=lines)


def observe(*files: RecordLines) -> BatchObservation:
    """Observe a workload that runs from 1 s to 3 s."""
    observer = RunObserver(SPEC)
    phases = records("phases", {"phase": "running", "mono_ns": NS}, {"phase": "ending", "mono_ns": 3 * NS})
    for file in (phases, *files):
        observer.add_records(file)
    return observer.snapshot()


def request(index: int, sent_ms: int, latency_ms: int, outcome: str, **value: int) -> list[dict[str, Any]]:
    return [
        {"type": "invoke", "index": index, "time": sent_ms * 1_000_000},
        {"type": outcome, "index": index, "time": (sent_ms + latency_ms) * 1_000_000, "value": value},
    ]


def charge(at_ms: int, **fields: object) -> dict[str, Any]:
    return {"kind": "charged", "mono_ns": at_ms * 1_000_000, **fields}


def test_signals_are_measured_per_second_and_per_batch() -> None:
    history = [*request(1, 1100, 10, "ok"), *request(2, 1200, 20, "fail"), *request(3, 1500, 700, "info")]
    history += [*request(4, 2300, 5, "ok"), *request(5, 3500, 900, "fail")]  # the last one follows the workload
    batch = observe(records("history/w1", *history), records("ledger/payd", charge(1105), charge(2302)))
    assert batch.signals == (
        Signal(TRAFFIC, "/s", 2.0, (2.0, 2.0)),
        Signal(ERRORS, "%", 50.0, (50.0, 50.0)),
        Signal(LATENCY, " ms", 700.0, (20.0, 700.0)),
        Signal("charges", "", 2, (1, 2)),
    )


def test_pipeline_counts_as_its_requests_and_idle_seconds_have_no_latency() -> None:
    traffic, errors, latency, _ = observe(
        records("history/w1", *request(1, 1100, 10, "ok", served=6, refused=2))
    ).signals
    assert (traffic.samples, errors.samples, latency.samples) == ((8.0, 0.0), (25.0, None), (10.0, None))


def test_service_without_clients_has_only_its_business_metric() -> None:
    assert [signal.name for signal in observe(records("ledger/payd", charge(1105))).signals] == ["charges"]


def test_duplicate_charge_is_logged_as_info_and_failures_are_not() -> None:
    batch = observe(
        records("ledger/payd", charge(1000, order="a"), charge(1001, order="a")),
        records("trace/w1", {"event": "lock.lost", "mono_ns": NS + 5_000_000}),
        records("history/w1", *request(1, 1100, 10, "fail"), *request(2, 1200, 10, "info")),
    )
    assert [line.level for line in batch.lines] == ["INFO", "INFO", "WARN", "INFO", "WARN", "INFO", "ERROR"]


def test_pipeline_with_rejected_requests_is_a_warning() -> None:
    history = [*request(1, 1100, 10, "ok", served=6, refused=0), *request(2, 1200, 10, "ok", served=4, refused=2)]
    assert [line.level for line in observe(records("history/w1", *history)).lines[1::2]] == ["INFO", "WARN"]


def test_request_id_links_the_client_and_the_server() -> None:
    batch = observe(
        records("history/w1", *request(1, 1100, 10, "ok"), *request(10, 1200, 10, "ok")),
        records("ledger/payd", charge(1105, caller="w1", request=1), charge(1300)),
    )
    assert [line.process for line in batch.search_lines(batch.lines[0].request_id)] == ["w1", "payd", "w1"]
    assert batch.lines[-1].request_id == ""


def test_refund_service_is_not_named_after_its_module() -> None:
    observer = RunObserver(load_incident("double-refund").spec)
    observer.add_records(records("trace/refundd", {"event": "payd.in_flight", "mono_ns": NS}))
    assert observer.snapshot().counts == {"refundd in_flight": 1}


def test_only_the_bookkeeping_fields_of_a_folder_are_hidden() -> None:
    batch = observe(
        records("ledger/payd", charge(1105, event="e7", row=1)),
        records("trace/payd", {"event": "sketch", "row": 3, "mono_ns": 2 * NS}),
    )
    assert [line.text for line in batch.lines] == ["charged event=e7", "sketch row=3"]


@pytest.mark.parametrize(
    ("state", "value", "direction"),
    [(BatchState.IMPACTED, 4, -1), (BatchState.RUNNING, 4, 0), (BatchState.RUNNING, 20, 1), (BatchState.CLEAN, 11, 0)],
)
def test_incomplete_total_is_not_below_the_baseline(state: BatchState, value: int, direction: int) -> None:
    history = ((BatchState.CLEAN, 10), (BatchState.CLEAN, 11), (state, value))
    batches = [ObservedBatch(1, kind, BatchObservation(signals=(Signal("sales", "", n),))) for kind, n in history]
    assert signal_trends(batches)[0].directions == (0, 0, direction)


def test_running_batch_stays_below_the_baseline_after_a_low_batch() -> None:
    history = ((BatchState.CLEAN, 40), (BatchState.CLEAN, 40), (BatchState.IMPACTED, 6), (BatchState.RUNNING, 7))
    batches = [ObservedBatch(1, kind, BatchObservation(signals=(Signal(TRAFFIC, "", n),))) for kind, n in history]
    assert signal_trends(batches)[0].directions == (0, 0, -1, -1)


def test_alert_follows_its_value_and_clears_after_a_whole_batch() -> None:
    pages: list[AlertFired] = []
    monitor = AlertMonitor(SPEC, 1.0, pages.append)

    def run_until(charges: int) -> AlertState:
        monitor.add_records(records("ledger/payd", *[charge(1100)] * charges))
        monitor.check(2 * NS)
        return monitor.states[0]

    monitor.start_workload(NS)
    assert run_until(2).message == "charges: 2"
    assert run_until(3).message == "charges: 5"
    assert [page.message for page in pages] == ["charges: 2"]
    monitor.reset()
    monitor.start_workload(NS)
    assert run_until(1) == AlertState("Charges", is_firing=True, message="charges: 5", current=1)
    monitor.end_workload(3 * NS)
    monitor.finish_affected_batch()
    assert not monitor.states[0].is_firing


def result(number: int, began_s: float) -> BatchResult:
    return BatchResult(number, True, began_s, began_s + 5, "PASS", 0, {}, "")


def test_alert_of_a_resumed_drill_clears_after_a_later_batch() -> None:
    pages = [AlertFired("Charges", 42.0, 2, "charges: 2")]
    assert list_alerts(pages, (), [result(3, 40.0)])[0].is_firing
    assert not list_alerts(pages, (), [result(3, 40.0), result(4, 60.0)])[0].is_firing


def test_search_keeps_the_newest_matches_and_reads_each_batch_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "MATCHES_MAX", 3)
    loaded: list[float] = []

    def load(batch: BatchResult) -> BatchObservation:
        loaded.append(batch.began_s)
        return observe(records("ledger/payd", charge(1100), charge(1200)))

    archive = LogArchive(load)
    batches = [result(1, 0.0), result(2, 20.0), result(2, 26.0)]  # batch 2 ran twice
    archive.search(batches, "other")
    found = archive.search(batches, "CHARGED")
    assert [entry.reference for entry in found.entries] == ["1:ledger/payd:2", "2:ledger/payd:1", "2:ledger/payd:2"]
    assert (found.counts, loaded) == ({1: 2, 2: 2}, [0.0, 20.0, 26.0])


@pytest.mark.parametrize("limit", [1, 3, 4, 100])
def test_archive_skips_only_matches_that_newer_ones_displace(limit: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "MATCHES_MAX", limit)
    runs = [(1, 3), (2, 4), (2, 1), (3, 2), (4, 5), (4, 0)]  # a batch's number, and its matches
    batches = [result(number, float(index)) for index, (number, _) in enumerate(runs)]

    def load(batch: BatchResult) -> BatchObservation:
        return observe(records("ledger/payd", *(charge(1100 + line) for line in range(runs[int(batch.began_s)][1]))))

    expected = search.SearchResult("charged")
    for batch in batches:
        expected = expected.with_batch(batch.number, load(batch))
    archive = LogArchive(load)
    for split in range(len(batches)):
        assert archive.extend_search(archive.search(batches[:split], "charged"), batches[split:]) == expected


@pytest.mark.parametrize("phrase", ["charged", '"ZOË"', "payd charged", "absent", "/"])
def test_archive_finds_what_a_search_of_the_observation_finds(phrase: str) -> None:
    observation = replace(observe(records("ledger/payd", charge(1100, name="Zoë"), charge(1200))), setup_s=20.0)
    found = LogArchive(lambda batch: observation).search([result(1, 20.0)], phrase)
    assert found.entries == observation.search_entries(1, phrase)
    assert found.counts == {1: len(found.entries)}


@pytest.mark.parametrize(
    ("logged", "shown"),
    [
        ("cannot connect to /tmp/faultline-0/7b18/payd.sock: refused", "cannot connect to payd.sock: refused"),
        ("cannot open '/data/runs/stale-lock-holder/payd.jsonl'", "cannot open 'payd.jsonl'"),
        ("/tmp/a/b/wal", "wal"),
        ("GET /orders/17 from http://shop/tmp/a/b.py", "GET /orders/17 from http://shop/tmp/a/b.py"),
        ("/config/db order-1/tmp/goods", "/config/db order-1/tmp/goods"),
    ],
)
def test_log_hides_the_directories_of_host_paths(logged: str, shown: str) -> None:
    (line,) = observe(records("ledger/payd", charge(1100, error=logged))).lines
    assert line.text == f"charged error={shown}"
