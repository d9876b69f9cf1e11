"""Exports the state of an on-call drill as Prometheus metrics, such as `faultline_drill_error_ratio`.

The metrics must not give away the diagnosis, so they contain only what the trainee's console also shows:
- No metric reveals the incident's name, its root cause, an injected fault, or the seed, which selects the incident.
- No metric says whether the incident has started, or names an alert that has not fired.
"""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Callable, Hashable, Iterator, Sequence
from contextlib import asynccontextmanager
from typing import Final

from scenarios.drill.engine.alerting import list_alerts
from scenarios.drill.engine.session import DrillSession
from scenarios.drill.lab.observer import CLIENT_LATENCY, DISK_LATENCY, PEER_RTT, REPLICATION_LAG
from scenarios.drill.model.actions import Verb
from scenarios.drill.prompt.batch_states import observed_batches
from scenarios.drill.scoring.impact_units import ImpactMeter
from scenarios.drill.trainee.observations import ATTEMPTS, ERRORS, LATENCY, POOL_QUEUE, POOL_USE, TRAFFIC
from scenarios.drill.trainee.trends import BatchState, ObservedBatch, latest_measured_index
from scenarios.spec.drill import DrillSpec
from tui.metrics.series import Metric, Sample, SampleSource

REFRESH_INTERVAL_S: Final = 1.0
_PROCESS = ("process",)

RUNNING = Metric("faultline_drill_batch_running", "1 while a batch is running, otherwise 0.")
PAUSED = Metric("faultline_drill_paused", "1 while an instructor has paused the drill, otherwise 0.")
BATCHES = Metric("faultline_drill_batches_total", "Completed batches.", ("result",))
IMPACT = Metric(
    "faultline_drill_customer_impact_total", "Customer impact of the scored batches, in the unit shown on the console."
)
ALERT_FIRING = Metric("faultline_drill_alert_firing", "1 while an alert is firing, 0 once it has cleared.", ("alert",))
ACKNOWLEDGED = Metric("faultline_drill_acknowledged", "1 once the page has been acknowledged, otherwise 0.")
SEVERITY = Metric("faultline_drill_severity", "The declared severity, from 1 (critical) to 3.")
CHANGES = Metric("faultline_drill_changes_total", "Changes made to the service by responders or releases.", ("source",))
REQUEST_RATE = Metric("faultline_drill_requests_per_second", "Completed requests per second in the latest batch.")
ERROR_RATIO = Metric("faultline_drill_error_ratio", "Share of requests that failed in the latest batch.")
LATENCY_P99 = Metric("faultline_drill_latency_p99_seconds", "p99 request latency in the latest batch.")
BUSINESS = Metric("faultline_drill_business_metric", "The service's business metric in the latest batch.", ("name",))
EVENTS = Metric("faultline_drill_events_total", "Number of events logged by each process.", ("process", "event"))
PROCESS_UP = Metric(
    "faultline_drill_process_up", "1 if the process is running in the latest batch, otherwise 0.", _PROCESS
)
LOG_GAP = Metric("faultline_drill_log_gap_seconds", "Longest gap between log lines in the latest batch.", _PROCESS)
# Server drills only.
ATTEMPT_RATE = Metric("faultline_drill_attempts_per_second", "Requests and retries per second in the latest batch.")
POOL_IN_USE = Metric("faultline_drill_pool_connections", "Mean number of connections in use in the latest batch.")
POOL_QUEUED = Metric("faultline_drill_pool_queue_length", "Mean queue for a connection in the latest batch.")
# Lab drills only.
NODE_DISK = Metric("faultline_drill_disk_latency_seconds", "Median disk latency in the latest batch.", _PROCESS)
NODE_RTT = Metric("faultline_drill_peer_rtt_seconds", "Median round-trip time to peers in the latest batch.", _PROCESS)
NODE_LAG = Metric("faultline_drill_replication_lag_entries", "Median replication lag in the latest batch.", _PROCESS)

# Console measurement -> (metric, divisor). The divisor converts milliseconds to seconds, and percent to a ratio.
_SIGNALS = {
    TRAFFIC: (REQUEST_RATE, 1),
    ERRORS: (ERROR_RATIO, 100),
    LATENCY: (LATENCY_P99, 1_000),
    ATTEMPTS: (ATTEMPT_RATE, 1),
    POOL_USE: (POOL_IN_USE, 1),
    POOL_QUEUE: (POOL_QUEUED, 1),
}
_NODE_MEASUREMENTS = {DISK_LATENCY: (NODE_DISK, 1_000), PEER_RTT: (NODE_RTT, 1_000), REPLICATION_LAG: (NODE_LAG, 1)}


def sample_drill(session: DrillSession, drill_spec: DrillSpec, session_id: Hashable = None) -> Iterator[Sample]:
    """Yield the current value of each metric of a drill session.

    Args:
        drill_spec: Supplies the unit of customer impact.
        session_id: Any value that is unique to the session. Counters restart from zero when it changes.
    """
    batches = observed_batches(session)
    states = Counter(batch.state for batch in batches)
    yield RUNNING.sample(states[BatchState.RUNNING])
    yield PAUSED.sample(session.is_paused)
    for state in (BatchState.CLEAN, BatchState.IMPACTED, BatchState.UNSCORED):
        yield BATCHES.sample(states[state], state.value, epoch=session_id)
    # The customer impact of completed batches is the only metric built from ground truth, and the console shows it too.
    # All others come from the trainee's observations, never from the drill's plan or the incident's description.
    meter = ImpactMeter.for_drill(session.log(), drill_spec)
    # Add up the batches, even if they affected the same items, so that the counter rises while the incident lasts.
    impacts = (meter.count([batch]) for batch in session.batches if not (batch.invalid or batch.clean))
    yield IMPACT.sample(sum(impacts), epoch=session_id)
    yield from _sample_alerts_and_actions(session, session_id)
    yield from _sample_events(batches, session_id)
    yield from _sample_latest_batch(batches)


def _sample_alerts_and_actions(session: DrillSession, session_id: Hashable) -> Iterator[Sample]:
    for alert in list_alerts(session.alerts, session.alert_states, session.batches):
        yield ALERT_FIRING.sample(alert.is_firing, alert.name)
    yield ACKNOWLEDGED.sample(any(record.action.verb == Verb.ACKNOWLEDGE for record in session.actions))
    if session.severity is not None:
        yield SEVERITY.sample(session.severity)
    authors = Counter(change.author for change in session.changes)
    yield CHANGES.sample(authors["trainee"], "responder", epoch=session_id)
    yield CHANGES.sample(authors["release"], "release", epoch=session_id)


def _sample_events(batches: Sequence[ObservedBatch], session_id: Hashable) -> Iterator[Sample]:
    """Yield how often each process has logged each event, summed over all batches."""
    totals = Counter[str]()
    for batch in batches:
        totals.update(batch.observation.counts)
    for name, count in totals.items():
        process, _, event = name.partition(" ")
        # In a lab drill, `counts` also holds measurements such as disk latency, which are not events.
        if event not in _NODE_MEASUREMENTS and event != CLIENT_LATENCY:
            yield EVENTS.sample(count, process, event, epoch=session_id)


def _sample_latest_batch(batches: Sequence[ObservedBatch]) -> Iterator[Sample]:
    """Yield the gauges of the latest batch."""
    if not batches:
        return
    # Skip a batch whose workload has not started yet, so that its startup leaves no gap in the gauges.
    observation = batches[latest_measured_index(batches)].observation
    for signal in observation.signals:
        if signal.value is None:
            continue
        if signal.name in _SIGNALS:
            metric, divisor = _SIGNALS[signal.name]
            yield metric.sample(signal.value / divisor)
        else:
            yield BUSINESS.sample(signal.value, signal.name)
    for process in observation.processes:
        yield PROCESS_UP.sample(process.up, process.name)
        if process.longest_gap_s is not None:
            yield LOG_GAP.sample(process.longest_gap_s, process.name)
    for name, value in observation.counts.items():
        node, _, measurement = name.partition(" ")
        if measurement in _NODE_MEASUREMENTS:
            metric, divisor = _NODE_MEASUREMENTS[measurement]
            yield metric.sample(value / divisor, node)


@asynccontextmanager
async def export_drill(
    set_source: Callable[[SampleSource], None], drill_spec: DrillSpec, session: DrillSession
) -> AsyncIterator[None]:
    """Sample a drill session periodically for the duration of the block.

    `set_source` is called once, to give the metrics collector a function that returns the latest samples.
    """
    session_id = object()
    samples: tuple[Sample, ...] = ()
    timer: asyncio.TimerHandle | None = None

    # The session is mutable, so it is read only here, on its own event loop. Other threads read `samples`.
    def refresh() -> None:
        nonlocal samples
        samples = tuple(sample_drill(session, drill_spec, session_id))

    def refresh_periodically() -> None:
        nonlocal timer
        timer = asyncio.get_running_loop().call_later(REFRESH_INTERVAL_S, refresh_periodically)
        refresh()

    refresh_periodically()
    set_source(lambda: samples)
    try:
        yield
    finally:
        if timer is not None:
            timer.cancel()
    refresh()
