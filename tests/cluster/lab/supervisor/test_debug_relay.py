"""Tracing that no user asked for stops in a busy lab."""

from types import SimpleNamespace

import pytest

from cluster.core.types import SECOND
from cluster.lab.supervisor import debugging
from cluster.lab.supervisor.nodes import ConnectedNodes
from cluster.telemetry.control import TraceBatch


@pytest.mark.parametrize(
    ("load", "is_requested", "keeps_tracing"), [(0.5, False, True), (2, False, False), (2, True, True)]
)
def test_only_automatic_tracing_is_limited(monkeypatch, load, is_requested, keeps_tracing):
    nodes = ConnectedNodes(None, tracing=is_requested, traces_by_default=True)
    recorded = []
    relay = debugging.DebugRelay(nodes, None, SimpleNamespace(forward_trace_batch=lambda *_: None), recorded.append)
    batch = TraceBatch("n1", bytes(int(load * debugging.AUTOMATIC_TRACE_BYTES_PER_S_MAX / 10)))
    for tenths in range(100):
        monkeypatch.setattr(debugging, "now_us", lambda tenths=tenths: 100 * SECOND + tenths * SECOND // 10)
        relay.forward_trace_batch(batch)
    assert nodes.tracing == keeps_tracing
    assert len(recorded) == (100 if is_requested else 0)
