"""Turn reports in a recording are validated before the debugger uses them."""

from types import SimpleNamespace

import msgspec
import pytest

from cluster.core.errors import UsageError
from cluster.lab.session.recorded_trace import load_recorded_run
from cluster.telemetry.control import TraceBatch
from cluster.telemetry.tracing.input_kinds import TRACE_STARTED
from cluster.telemetry.tracing.turns import FIELDS
from tests.cluster.telemetry.sample_events import opened


def recording(node, term):
    """Build a recording with one turn report."""
    fields = dict.fromkeys(FIELDS, 0) | {"role": "follower", "term": term, "vote": None, "leader": None}
    event = opened()
    body = msgspec.msgpack.encode([["t", event.at_us + 1, 1, TRACE_STARTED, None, list(fields.values()), [], [], []]])
    return SimpleNamespace(
        path="run.flt",
        has_trace=True,
        event_count=1,
        event=lambda _: event,
        events=lambda *_: (),
        trace_batches=lambda: [TraceBatch(node, body)],
    )


def test_valid_report_is_accepted():
    assert [turn.node for turn in load_recorded_run(recording("n1", 3)).trace.turns] == ["n1"]


@pytest.mark.parametrize(
    ("node", "term", "cause"), [("", 3, "node name"), ("n1\n;x", 3, "node name"), ("n1", "three", "term of n1")]
)
def test_invalid_report_is_a_usage_error(node, term, cause):
    with pytest.raises(UsageError, match=rf"run\.flt: .*{cause}"):
        load_recorded_run(recording(node, term))
