"""The requests, alerts and routes of a team's own application, for planted records."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.event_types.traffic import LinkTraffic, TrafficCounted
from cluster.telemetry.events import ProcessChanged
from scenarios.drill.model.ground_truth import GroundTruth
from scenarios.drill.model.server_outcome import ServerOutcome
from scenarios.drill.report.debrief.review import build_review
from scenarios.drill.report.postmortem import render_postmortem
from scenarios.drill.servers.alerts import ServerAlertMonitor
from scenarios.drill.servers.observer import ServerObserver
from scenarios.drill.servers.own import calls
from scenarios.drill.servers.own.calls import Kind, Route
from scenarios.drill.servers.own.traffic import DriverTraffic
from scenarios.drill.servers.traffic import Connection
from tests.scenarios.drill.report.test_review import build_server_drill
from tests.scenarios.drill.saved_drills import with_log
from tests.scenarios.drill.servers.own.applications import (
    ENQUEUE,
    INSERT,
    ORDER,
    SHIP,
    TAKE,
    build_baseline,
    build_call,
    build_record,
)

HEALTHY = {kind: {} for kind in (ORDER, INSERT, ENQUEUE, TAKE, SHIP)}


class Watcher:
    def __init__(self, folder, baseline):
        self.now_s = 100.0
        self.requests = []
        self.pages = []
        self.faults = {}
        self.traffic = DriverTraffic(baseline, lambda: self.now_s)
        self.monitor = ServerAlertMonitor(self.traffic.thresholds)
        self.observer = ServerObserver(folder, pytest.fail, "requests")
        servers = [SimpleNamespace(node=name, group=name) for name in ("buyer", "web", "worker", "db", "queue")]
        lab = SimpleNamespace(
            view=SimpleNamespace(lab=SimpleNamespace(servers=servers), faults=self.faults), listeners=[]
        )
        drill = SimpleNamespace(servers=SimpleNamespace(keeps_request_values=True), cause=SimpleNamespace(releases=()))
        workbench = SimpleNamespace(drill=drill, passwords=("Zq81-hunter",))
        self.traffic.connect(Connection(lab, workbench, self.observer, self.monitor, self.add_request))
        self.traffic._on_request = self.add_request
        (self.send,) = lab.listeners

    def add_request(self, request):
        self.requests.append(request)
        self.monitor.add(request)
        self.pages += self.monitor.evaluate(0)

    def run(self, seconds, kinds):
        """Send each kind twice per second. Its options are `latency_s`, which is None for no response, and `result`."""
        for _ in range(2 * seconds):
            self.now_s += 0.5
            records = [self._build(kind, **options) for kind, options in kinds.items()]
            self.send(RequestsLogged(0, tuple(records)))
            self.traffic._evaluate(self.now_s)

    def _build(self, kind, latency_s=0.01, result="", **fields):
        if latency_s is None:
            return build_record(kind, self.now_s)
        return build_record(kind, self.now_s - latency_s, self.now_s, result, **fields)

    def list_symptoms(self):
        return {route.name: route.symptom for route in self.observer.measure_routes() if route.symptom}


@pytest.fixture
def watch(tmp_path, monkeypatch):
    def create(baseline=None):
        watcher = Watcher(tmp_path, baseline or build_baseline())
        monkeypatch.setattr(calls, "now_us", lambda: watcher.now_s * 1e6)
        watcher.run(10, HEALTHY)
        return watcher

    return create


def without(*kinds):
    return {kind: {} for kind in HEALTHY if kind not in kinds}


def test_healthy_application_pages_nobody(watch):
    watcher = watch()
    watcher.run(60, HEALTHY)
    assert (watcher.pages, watcher.list_symptoms()) == ([], {})
    assert len(watcher.requests) == 140
    assert not any(request.has_failed for request in watcher.requests)


@pytest.mark.parametrize(
    ("kinds", "alert", "symptoms"),
    [
        (HEALTHY | {ORDER: {"result": "500 Oops"}}, "HighErrorRate", {"buyer → web": "500 Oops"}),
        (HEALTHY | {ORDER: {"latency_s": 0.9}}, "HighLatency", {"buyer → web": "slow: POST /orders"}),
        pytest.param(without(ORDER), "NoResponses", {"buyer → web": "nothing arrives for 8 s"}, id="refused"),
        (HEALTHY | {ORDER: {"latency_s": None}}, "NoResponses", {"buyer → web": "no response for 8 s"}),
        (without(SHIP), "WorkStalled", {"worker → db": "nothing arrives for 8 s"}),
    ],
)
def test_each_symptom_pages_and_shows_on_its_route(watch, kinds, alert, symptoms):
    watcher = watch()
    watcher.run(8, kinds)
    assert watcher.pages[0].name == alert
    assert watcher.list_symptoms() == symptoms
    watcher.run(15, HEALTHY)
    assert not any(state.is_firing for state in watcher.monitor.states)
    assert watcher.list_symptoms() == {}


@pytest.mark.parametrize(
    ("verb", "attempts", "symptom"),
    [
        ("reject", range(1, 9), "connections rejected"),
        ("reject", [1] * 8, "nothing arrives for 8 s"),  # the caller has given up
        ("cut", range(1, 9), "nothing arrives for 8 s"),
    ],
)
def test_rejected_connections_differ_from_dropped_ones(watch, verb, attempts, symptom):
    watcher = watch()
    watcher.faults[1] = SimpleNamespace(fault=SimpleNamespace(kind=verb))
    for count in attempts:
        watcher.run(1, without(ORDER))
        link = LinkTraffic("buyer", "web", 0, 0, count, 0, 0, 0.0, 0.0, fault=1)
        watcher.send(TrafficCounted(int(watcher.now_s * 1e6), links=(link,)))
    assert watcher.list_symptoms() == {"buyer → web": symptom}
    watcher.run(1, HEALTHY)
    assert watcher.list_symptoms().get("buyer → web") != symptom


@pytest.mark.parametrize("waited_s", [3, 20], ids=["before its timeout", "after its timeout"])
def test_caller_that_has_stopped_waits_for_no_response(watch, waited_s):
    watcher = watch()
    watcher.run(1, HEALTHY | {SHIP: {"latency_s": None}})
    watcher.run(waited_s, without(SHIP))
    assert watcher.list_symptoms()["worker → db"].startswith("no response for")
    watcher.send(ProcessChanged(int(watcher.now_s * 1e6), "worker", "down", 0, 1, ""))
    for _ in range(20):
        watcher.run(1, without(SHIP))
        assert watcher.list_symptoms()["worker → db"].startswith("nothing arrives for")


def test_page_tells_a_total_outage_from_a_partial_one(watch):
    total = watch()
    total.run(3, HEALTHY | {ORDER: {"result": "500 Oops"}})
    assert total.pages[0].message == "all of the last 3 requests failed"
    partial = watch()
    partial.run(3, HEALTHY | {Kind(ORDER.route, "GET /cart"): {"result": "500 Oops"}})
    assert partial.pages[0].message == "3 of 14 requests failed in the last 5 s"


def test_worker_has_stalled_only_once_it_has_work_again(watch):
    watcher = watch()
    watcher.run(20, {ORDER: {"result": "500 Oops"}})
    assert [page.name for page in watcher.pages] == ["HighErrorRate"]
    watcher.run(7, without(SHIP))
    assert [page.name for page in watcher.pages] == ["HighErrorRate", "WorkStalled"]


def test_worker_that_resumes_with_the_customers_has_not_stalled(watch):
    watcher = watch()
    watcher.run(20, {ORDER: {"result": "500 Oops"}})
    watcher.run(1, without(SHIP))
    watcher.run(20, HEALTHY)
    assert [page.name for page in watcher.pages] == ["HighErrorRate"]


def test_failures_between_the_programs_are_reported_although_no_customer_notices(watch):
    watcher = watch()
    watcher.run(1, HEALTHY | {SHIP: {"result": "ERROR: too early"}})
    watcher.traffic.begin_injection(watcher.now_s + 0.1)
    watcher.run(3, HEALTHY | {SHIP: {"result": "ERROR: no table"}})
    application = watcher.traffic.complete(ServerOutcome(source="app.toml")).application
    drill = build_server_drill([], [], application=application)
    batches = tuple(replace(batch, violations=0, truth=GroundTruth(impact=0)) for batch in drill.log.batches)
    drill = with_log(drill, batches=batches)
    assert build_review(drill, drill.spec).impact == "no customer request failed, but 6 failed on worker → db"
    assert "Requests between the programs: 6 failed on worker → db" in render_postmortem(drill, drill.spec)


def test_silent_driver_misses_its_usual_requests(watch):
    watcher = watch()
    watcher.run(10, without(ORDER))
    assert sum(request.is_missed for request in watcher.requests) == 16
    assert [page.name for page in watcher.pages] == ["NoResponses"]


def test_usual_errors_slow_kinds_and_blocking_reads_are_no_failures(watch):
    report = Kind(ORDER.route, "GET /report")
    watcher = watch(build_baseline(build_call(ORDER, 1, error="404 Not Found"), build_call(report, 2, latency_s=0.8)))
    watcher.run(10, HEALTHY | {ORDER: {"result": "404 Nothing"}, report: {"latency_s": 1.5}})
    watcher.send(RequestsLogged(0, (build_record(TAKE, watcher.now_s),)))
    watcher.run(10, HEALTHY)
    assert (watcher.pages, watcher.list_symptoms()) == ([], {})


@pytest.mark.parametrize(
    ("kind", "usual", "result", "symptoms"),
    [
        (ORDER, "200 OK", "302 Found", {"buyer → web": "302 Found"}),
        pytest.param(ORDER, "303 See Other", "302 Found", {}, id="a route that redirects anyway"),
        pytest.param(ORDER, "200 OK", "304 Not Modified", {}, id="a current copy"),
        pytest.param(ENQUEUE, "1", "302", {}, id="a length in Redis"),
    ],
)
def test_new_redirect_is_a_failure(watch, kind, usual, result, symptoms):
    call = build_call(kind, 1)._replace(record=build_record(kind, 1, 1.01, usual, is_error=False))
    watcher = watch(build_baseline(call))
    watcher.run(8, HEALTHY | {kind: {"result": result, "is_error": False}})
    assert watcher.list_symptoms() == symptoms
    assert [page.name for page in watcher.pages] == (["HighErrorRate"] if symptoms else [])


def test_revised_record_counts_once(watch):
    watcher = watch()
    record = build_record(ORDER, watcher.now_s, watcher.now_s)
    for each in (replace(record, ended_us=0), record, replace(record, fate="committed")):
        watcher.send(RequestsLogged(0, (each,)))
    assert len(watcher.requests) == 21


def test_burst_at_the_start_is_no_background_work():
    backlog = Kind(Route("worker", "db"), "UPDATE imports")
    baseline = build_baseline(*(build_call(backlog, tick / 20) for tick in range(60)))
    assert baseline.background == {TAKE: 2, SHIP: 2}
    assert [str(route) for route in baseline.routes][:2] == ["buyer → web", "web → db"]


def test_secrets_in_a_programs_log_are_masked(watch, tmp_path):
    watch().observer.add_output("web", ["using Zq81-hunter", "Authorization: Bearer abc123def456"], 0)
    assert "hunter" not in (tmp_path / "web.log").read_text()
    assert "abc123" not in (tmp_path / "web.log").read_text()
