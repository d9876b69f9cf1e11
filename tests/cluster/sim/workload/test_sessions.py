"""Writes that are retried in a session take effect exactly once, and the checker detects it if they do not."""

from collections.abc import Callable
from typing import Any

import pytest

from cluster.core.kv.ops import InSession, Reply, Write
from cluster.core.kv.sessions import Sessions
from cluster.core.types import Micros
from cluster.sim.run import run
from cluster.sim.setup import Setup
from cluster.telemetry.history.history_line import HistoryLine
from tests.marks import interpreted

pytestmark = pytest.mark.exhaustive

LOSSY = Setup(seed=0, steps=8_000, fault_kinds=("crash", "cut"))


def test_retried_writes_apply_once() -> None:
    outcome = run(LOSSY)
    assert outcome.violation is None
    assert outcome.exercised.retried > 10


@interpreted
def test_store_without_deduplication_is_not_linearizable(monkeypatch: pytest.MonkeyPatch) -> None:
    def every_time(
        self: Sessions, asked: InSession, now_us: Micros, index: int, perform: Callable[[Write], Reply]
    ) -> Reply:
        return perform(asked.write)

    monkeypatch.setattr(Sessions, "execute_once", every_time)
    violation = run(LOSSY).violation
    assert violation is not None
    assert violation.check_name == "linearizable"


def test_retried_operation_appears_once_in_the_history() -> None:
    lines: list[HistoryLine] = []

    def look_on(told: Any) -> None:
        if isinstance(told, HistoryLine):
            lines.append(told)

    outcome = run(LOSSY, look_on)
    assert outcome.exercised.retried > 10
    open_by_process: dict[int, HistoryLine] = {}
    for line in lines:
        if line.kind == "invoke":
            assert line.process not in open_by_process
            open_by_process[line.process] = line
        else:
            asked = open_by_process.pop(line.process)
            assert (asked.f, asked.key) == (line.f, line.key)
    writes = [(line.key, line.value) for line in lines if line.kind == "invoke" and line.f == "write"]
    assert len(writes) == len(set(writes))
