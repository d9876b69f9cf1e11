"""A freeze that ends without an answer, by a timeout or on request, skips the fault in question."""

import asyncio
from collections.abc import Callable, Container, Iterable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from cluster.clock import lab_clock
from cluster.lab.workload import run_clock
from scenarios.run import freeze
from scenarios.run.fault_prompt import FaultPrompt
from scenarios.run.freeze import RunFreezer
from scenarios.spec.faults import Fault
from tests.scenarios.faults.test_timeline import Kernel, timeline_of


class FakeProcesses:
    """Fake processes that freeze immediately."""

    def __init__(self) -> None:
        self.calls: list[str] = []
        self.resumed = asyncio.Event()

    def use_clock(self, clock: object) -> None:
        pass

    def freeze(self, names: Iterable[str]) -> None:
        self.calls += [f"stop {name}" for name in names]

    async def wait_until_frozen(self) -> None:
        pass

    def resume(self, held: Container[str]) -> None:
        self.calls.append("resume")
        self.resumed.set()


async def _nothing() -> None:
    """Do nothing: the fake servers have no clocks to freeze."""


@pytest.mark.parametrize(
    ("requests", "timeout_s"),
    [
        ((), 0.0),
        ((RunFreezer.request_freeze,), 0.0),
        ((RunFreezer.request_unfreeze,), 600.0),
        ((RunFreezer.request_freeze, RunFreezer.request_unfreeze), 600.0),
    ],
    ids=["timeout", "freeze-then-timeout", "resume", "freeze-then-resume"],
)
async def test_freeze_that_ends_without_an_answer_skips_the_fault(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    requests: tuple[Callable[[RunFreezer], None], ...],
    timeout_s: float,
) -> None:
    monkeypatch.setattr(freeze, "FREEZE_TIMEOUT_S", timeout_s)
    monkeypatch.setattr(run_clock._ProcessClock, "clock", None)
    lab_clock.create_clock_page(str(tmp_path / "clock"))
    timeline = timeline_of(Kernel(), tmp_path, Fault(on="trace:filled@w1", type="pause", target="w2", duration_ms=5))
    timeline.processes.on_started("w1", 1)
    processes, told = FakeProcesses(), []

    def tell(phase: str, **more: Any) -> None:
        told.append((phase, more.get("answer")))

    servers = SimpleNamespace(exempt_from_freeze=(), suspend_expiry=_nothing, resume_expiry=_nothing)
    freezer = RunFreezer(str(tmp_path / "clock"), timeline.processes, processes, servers)  # type: ignore[arg-type]
    prompt = FaultPrompt(timeline, freezer, processes, str, tell, lambda: None)  # type: ignore[arg-type]
    timeline.request_approval = prompt.ask
    async with asyncio.timeout(10), asyncio.TaskGroup() as tasks:
        freezer.begin(tasks)
        timeline.on_trace_event("filled", "w1")
        assert prompt.has_open_question
        for request in requests:
            request(freezer)
        await processes.resumed.wait()
    assert not prompt.has_open_question
    assert told == [("stands", None), ("goes on", "nothing")]
    assert processes.calls == ["stop w1", "resume"]
    assert timeline.pending_steps == set()
