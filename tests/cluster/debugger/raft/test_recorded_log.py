"""Reconstruction of a node's log from its traced messages."""

import pytest

from cluster.debugger.raft.recorded_log import UNKNOWN_CONTENT_TEXT, describe_recorded_log
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.setup import Setup
from tests.cluster.debugger.runs import PARTITIONED

pytestmark = pytest.mark.exhaustive

CRASHES = Setup(seed=0, steps=4_000, fault_kinds=("crash", "cut"))


@pytest.mark.parametrize(
    ("setup", "stride"),
    [
        (PARTITIONED, 1_084),
        (CRASHES, 1_084),
        pytest.param(PARTITIONED, 271, marks=pytest.mark.slow),
        pytest.param(CRASHES, 271, marks=pytest.mark.slow),
    ],
)
def test_reconstructed_log_matches_the_real_log(setup: Setup, stride: int) -> None:
    debugger = Debugger(setup, lambda name, data: None)
    debugger.run.finish()
    told = set[str]()
    for step in range(150, debugger.run.steps_available, stride):
        debugger.execute(f"to {step}")
        for node in debugger.run.nodes:
            log = list(debugger.execute(f"show {node} log").text[1:])
            if "is down" in log[0] or "no member" in log[0]:
                continue
            assert describe_recorded_log(debugger.run.trace, node, step) == log, f"{node} at step {step}"
            told |= {line.split(maxsplit=3)[3] for line in log if "term" in line}
    assert len(told) > 5


def test_entries_from_before_tracing_are_unknown() -> None:
    debugger = Debugger(PARTITIONED, lambda name, data: None)
    debugger.run.finish()
    later = debugger.run.trace.trimmed_to(1_500, debugger.run.nodes)
    lines = describe_recorded_log(later, "n1", 1_600)
    assert any(UNKNOWN_CONTENT_TEXT in line and "term ?" in line for line in lines)
    assert "put" in lines[-1] or "time" in lines[-1]
