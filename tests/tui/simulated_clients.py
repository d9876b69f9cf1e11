"""Counts the operations of a simulated run's clients, as the supervisor of a live lab does."""

from collections import Counter
from statistics import median_low

from cluster.check.service_reporter import ServiceReporter
from cluster.sim.workload.clients import find_client_number
from cluster.sim.workload.lab_clients import LAB_RATE, count_lab_clients
from cluster.telemetry.events import OpsCounted
from cluster.telemetry.history.history_line import HistoryLine


class OperationCounter:
    """Pass `listen` to the run as its listener. It counts only the clients that `start_clients` adds."""

    def __init__(self):
        self._clients = range(0)
        self.lines = []
        self._reporter = ServiceReporter(find_client_number)
        self._counts = Counter()
        self._invoked_us = {}
        self._latencies_us = []

    def start_clients(self, run):
        first = len(run.world.clients) + 1
        self._clients = range(first, first + count_lab_clients(run.world.zones))
        run.add_overrides([f"before {run.world.steps + 1} lab clients"])

    def listen(self, record):
        if not isinstance(record, HistoryLine):
            self._reporter.zones.handle_event(record)
        elif find_client_number(record.process) in self._clients:
            self.lines.append(record)
            self._reporter.feed(record)
            self._counts[record.kind] += 1
            if record.kind == "invoke":
                self._invoked_us[record.process] = record.at_us
            elif record.kind == "ok":
                self._latencies_us.append(record.at_us - self._invoked_us[record.process])

    def count(self, now_us):
        self._reporter.advance(now_us)
        latencies_us, self._latencies_us = self._latencies_us or [0], []
        counts = [self._counts[kind] for kind in ("invoke", "ok", "fail", "info")]
        report = self._reporter.build_report(now_us)
        return OpsCounted(now_us, *counts, median_low(latencies_us), max(latencies_us), LAB_RATE, service=report)
