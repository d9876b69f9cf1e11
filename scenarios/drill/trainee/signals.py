"""Measures a batch's service-level metrics from its records: traffic, errors, p99 latency and the business metric.

A `Signal` is one metric of one batch. The business metric is the incident-specific number that the service's owners
watch (`[drill.service.metric]` in the incident spec).

A pipeline is a group of requests that a client sends in one call.

Invariant: every value comes from the records. If the service's clients do not record their requests, the traffic,
error and latency metrics are omitted.
"""

from collections import defaultdict
from collections.abc import Sequence
from math import ceil
from typing import NamedTuple

from scenarios.drill.trainee.observations import ERRORS, LATENCY, NS, TRAFFIC, Signal
from scenarios.spec.drill import BusinessMetric
from scenarios.spec.sources import record_field
from scenarios.verdict.metrics import expression_sources, sample_metric
from scenarios.verdict.term_evaluators import SourceRecord

PIPELINE_COUNTERS = ("served", "refused", "dropped")  # counters in the response to a pipeline of requests
_NS_PER_MS = 1_000_000


class _Response(NamedTuple):
    """The outcome of one client operation, which can be a pipeline of several requests."""

    at_ns: int
    latency_ms: float
    request_count: int
    error_count: int


class SignalMeter:
    """Accumulates the records of one batch and computes its `Signal`s."""

    def __init__(self, business_metric: BusinessMetric | None) -> None:
        self._business = business_metric
        self._business_sources = expression_sources(business_metric.expression) if business_metric is not None else []
        self._business_records: list[SourceRecord] = []
        self._sent_ns: dict[tuple[str, object], int] = {}  # requests without a response, by process and index
        self._responses: list[_Response] = []

    def add(self, record: SourceRecord) -> None:
        """Add a record. The records of one file must be added in order."""
        if any(source.matches_file(f"{record.folder}/{record.process}.jsonl") for source in self._business_sources):
            self._business_records.append(record)
        if record.folder != "history":
            return
        key = record.process, record.line.get("index")
        if record.kind == "invoke":
            self._sent_ns[key] = record.at_ns
        elif (sent_ns := self._sent_ns.pop(key, None)) is not None:
            latency_ms = (record.at_ns - sent_ns) / _NS_PER_MS
            self._responses.append(_Response(record.at_ns, latency_ms, *_count_requests_and_errors(record)))

    def add_response(self, at_ns: int, latency_ms: float, *, is_error: bool) -> None:
        """Add a request that has no records."""
        self._responses.append(_Response(at_ns, latency_ms, 1, int(is_error)))

    def measure(self, began_ns: int, until_ns: int) -> tuple[Signal, ...]:
        """Return the metrics of a workload that ran from `began_ns` to `until_ns`."""
        if not 0 < began_ns < until_ns:
            return ()
        return (*self._request_signals(began_ns, until_ns), *self._business_signal(began_ns, until_ns))

    def _request_signals(self, began_ns: int, until_ns: int) -> tuple[Signal, ...]:
        if not self._responses and not self._sent_ns:
            return ()
        responses = [response for response in self._responses if began_ns <= response.at_ns < until_ns]
        by_second = defaultdict[int, list[_Response]](list)
        for response in responses:
            by_second[(response.at_ns - began_ns) // NS].append(response)
        duration_s = (until_ns - began_ns) / NS
        seconds = [by_second[second] for second in range(ceil(duration_s))]
        return (
            Signal(
                TRAFFIC, "/s", _total_requests(responses) / max(1.0, duration_s), tuple(map(_total_requests, seconds))
            ),
            Signal(ERRORS, "%", _error_percent(responses), tuple(map(_error_percent, seconds))),
            Signal(LATENCY, " ms", _p99_ms(responses), tuple(map(_p99_ms, seconds))),
        )

    def _business_signal(self, began_ns: int, until_ns: int) -> tuple[Signal, ...]:
        if self._business is None:
            return ()
        self._business_records.sort(key=lambda record: record.at_ns)
        times_ns = [*range(began_ns + NS, until_ns, NS), until_ns]
        samples = sample_metric(self._business.expression, self._business_records, began_ns, times_ns)
        return (Signal(self._business.title, "", samples[-1], samples),)


def _count_requests_and_errors(response: SourceRecord) -> tuple[int, int]:
    """Return how many requests a response covers, and how many of them were rejected or not answered."""
    if response.kind != "ok":
        return 1, 1
    counters = {
        name: count for name in PIPELINE_COUNTERS if isinstance(count := record_field(response.line, name), int)
    }
    if "served" not in counters:
        return 1, 0
    total = sum(counters.values())
    return total, total - counters["served"]


def _total_requests(responses: Sequence[_Response]) -> float:
    return float(sum(response.request_count for response in responses))


def _error_percent(responses: Sequence[_Response]) -> float | None:
    total = _total_requests(responses)
    return 100 * sum(response.error_count for response in responses) / total if total else None


def _p99_ms(responses: Sequence[_Response]) -> float | None:
    """Return the 99th percentile of the latency by the nearest-rank method, or None without responses."""
    latencies_ms = sorted(response.latency_ms for response in responses)
    return latencies_ms[ceil(0.99 * len(latencies_ms)) - 1] if latencies_ms else None
