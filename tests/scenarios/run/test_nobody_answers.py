"""A run that stands still and is forgotten goes on unharmed."""

from __future__ import annotations

import asyncio
from collections.abc import Container, Iterable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from cluster.clock import lab_clock
from cluster.workload import run_clock
from scenarios.card.faults import Fault
from scenarios.run import standstill
from scenarios.run.standstill import Standstill, StandstillOptions
from tests.scenarios.faults.test_timeline import Kernel, timeline_of


class Stopped:
    """Processes of which the kernel says at once that they stand."""

    def __init__(self) -> None:
        self.told: list[str] = []

    def use_clock(self, clock: object) -> None:
        """They have none."""

    def freeze(self, names: Iterable[str]) -> None:
        self.told += [f"stop {name}" for name in names]

    async def wait_until_frozen(self) -> None:
        """They do."""

    def resume(self, held: Container[str]) -> None:
        self.told.append("go on")


async def _nothing() -> None:
    """Servers that keep no time."""


async def test_a_question_that_nobody_answers_is_answered_with_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(standstill, "ANSWER_WITHIN_S", 0.0)
    monkeypatch.setattr(run_clock._ProcessClock, "clock", None)
    lab_clock.make(str(tmp_path / "clock"))
    timeline = timeline_of(Kernel(), tmp_path, Fault(on="trace:filled@w1", do="pause", target="w2", ms=5))
    timeline.processes.started("w1", 1)
    processes, told, over = Stopped(), [], asyncio.Event()

    def tell(phase: str, **more: Any) -> None:
        told.append((phase, more.get("answer")))
        if phase == "goes on":
            over.set()

    servers = SimpleNamespace(awake=(), stand=_nothing, go_on=_nothing)
    stands = Standstill(StandstillOptions(str(tmp_path / "clock")), timeline, processes, servers, str, tell)  # type: ignore[arg-type]
    async with asyncio.timeout(10), asyncio.TaskGroup() as tasks:
        stands.begin(tasks)
        timeline.heard("filled", "w1")
        assert stands.asks
        await over.wait()
    assert told == [("stands", None), ("goes on", "nothing")]
    assert processes.told == ["stop w1", "go on"]
    assert timeline.coming == set()
