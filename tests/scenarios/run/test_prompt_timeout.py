"""A frozen manual run resumes without a fault if the operator never answers."""

from __future__ import annotations

import asyncio
from collections.abc import Container, Iterable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from cluster.clock import lab_clock
from cluster.workload import run_clock
from scenarios.run import freeze
from scenarios.run.freeze import FreezeOptions, RunFreezer
from scenarios.spec.faults import Fault
from tests.scenarios.faults.test_timeline import Kernel, timeline_of


class FakeProcesses:
    """Fake processes that freeze immediately."""

    def __init__(self) -> None:
        self.calls: list[str] = []

    def use_clock(self, clock: object) -> None:
        pass

    def freeze(self, names: Iterable[str]) -> None:
        self.calls += [f"stop {name}" for name in names]

    async def wait_until_frozen(self) -> None:
        pass

    def resume(self, held: Container[str]) -> None:
        self.calls.append("resume")


async def _nothing() -> None:
    """Do nothing: the fake servers have no clocks to freeze."""


async def test_unanswered_prompt_times_out_and_injects_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(freeze, "ANSWER_TIMEOUT_S", 0.0)
    monkeypatch.setattr(run_clock._ProcessClock, "clock", None)
    lab_clock.create_clock_page(str(tmp_path / "clock"))
    timeline = timeline_of(Kernel(), tmp_path, Fault(on="trace:filled@w1", do="pause", target="w2", ms=5))
    timeline.processes.on_started("w1", 1)
    processes, told, over = FakeProcesses(), [], asyncio.Event()

    def tell(phase: str, **more: Any) -> None:
        told.append((phase, more.get("answer")))
        if phase == "goes on":
            over.set()

    servers = SimpleNamespace(running_during_freeze=(), freeze=_nothing, resume=_nothing)
    stands = RunFreezer(FreezeOptions(str(tmp_path / "clock")), timeline, processes, servers, str, tell)  # type: ignore[arg-type]
    async with asyncio.timeout(10), asyncio.TaskGroup() as tasks:
        stands.begin(tasks)
        timeline.on_trace_event("filled", "w1")
        assert stands.has_open_question
        await over.wait()
    assert told == [("stands", None), ("goes on", "nothing")]
    assert processes.calls == ["stop w1", "resume"]
    assert timeline.pending_steps == set()
