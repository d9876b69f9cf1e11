"""Simulated runs with the client statistics that a live lab reports."""

from msgspec.structs import replace

from cluster.lab.supervisor.operation_stats import OperationStats
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from cluster.telemetry.view import SAMPLE_INTERVAL_US
from tests.cluster.telemetry.run_story.runs import simulate_records


def simulate_with_clients(script, seconds, seed=0, nodes=5):
    """Return a run's events and its client history."""
    stats = OperationStats()
    stats.target_rate = 40
    events, history, invoked_us = [], [], {}
    due_us = SAMPLE_INTERVAL_US
    for record in simulate_records(script, seconds, seed, nodes, clients=4):
        while record.at_us >= due_us:
            stats.service.advance(due_us)
            events.append(stats.build_event(due_us))
            due_us += SAMPLE_INTERVAL_US
        if not isinstance(record, HistoryLine):
            events.append(record)
            continue
        line = replace(record, kind="ok") if record.error == NOT_SWAPPED else record
        history.append(line)
        stats.count(line)
        stats.gaps.feed(line)
        stats.service.feed(line)
        if line.kind == "invoke":
            invoked_us[line.process] = line.at_us
        elif line.kind == "ok":
            stats.latencies_us.append(line.at_us - invoked_us[line.process])
    return events, history
