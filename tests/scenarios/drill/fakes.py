"""Drill sessions whose batches start no processes."""

import asyncio
from collections.abc import Callable, Mapping
from itertools import count
from pathlib import Path

from scenarios.drill.engine.alerting import AlertMonitor
from scenarios.drill.engine.console import Console
from scenarios.drill.engine.incident_driver import IncidentDriver
from scenarios.drill.engine.journal import Journal, Listener
from scenarios.drill.engine.session import DrillSession
from scenarios.drill.model.actions import DrillAction
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.plan import Batch, Plan
from scenarios.drill.scoring.rubric import build_rubric
from scenarios.spec.model import IncidentSpec


class FakeDriver(IncidentDriver):
    """Returns `result(batch)` for each batch, once `may_finish` is set, and lists the batches in `ran`."""

    result: Callable[[Batch], BatchResult]
    may_finish: asyncio.Event
    ran: list[int]

    async def run_batch(self, batch: Batch) -> BatchResult:
        self.ran.append(batch.number)
        await self.may_finish.wait()
        return self.result(batch)

    async def measure_unmitigated_violations(self) -> int:
        return 10


class FakeSession(DrillSession):
    """A session that exposes its collaborators and does not wait between batches.

    By default, an affected batch has ten violations until `fencing` is on.
    """

    def __init__(
        self,
        card: IncidentSpec,
        plan: Plan,
        script: tuple[DrillAction, ...] = (),
        scale: float = 1.0,
        listener: Listener = lambda text: None,
        backends: Mapping[str, tuple[str, ...]] | None = None,
    ) -> None:
        self.journal = Journal(listener)
        self.monitor = AlertMonitor(card, scale, self.journal.page)
        self.driver = FakeDriver(card, plan, Path("/nowhere"), scale, backends or {}, self.journal, self.monitor)
        self.driver.result = self._default_result
        self.driver.may_finish = asyncio.Event()
        self.driver.may_finish.set()
        self.driver.ran = []
        self.console = Console(self.journal, self.driver, card.drill.hints, plan)
        super().__init__(plan, script, scale, self.journal, self.driver, self.console, build_rubric(card, plan.level))

    def _default_result(self, batch: Batch) -> BatchResult:
        settings = self.driver.settings
        violations = 10 if batch.affected and settings["fencing"] != "on" else 0
        now_s = self.journal.now_s()
        return BatchResult(
            batch.number,
            batch.affected,
            now_s,
            now_s,
            "FAIL" if violations else "PASS",
            violations,
            settings,
            "/nowhere",
        )

    async def _wait_for_next_batch(self, until_s: float) -> None:
        pass


class LoadSampledSession(FakeSession):
    """A session in which each batch lasts until three load samples have been taken."""

    async def _run_batch_and_sample_load(self, batch: Batch) -> BatchResult:
        measure = self.load_probes.measure_required_scale
        loop = asyncio.get_running_loop()
        may_finish = self.driver.may_finish = asyncio.Event()
        samples = count(1)

        def sample() -> float:
            if next(samples) == 3:
                loop.call_soon_threadsafe(may_finish.set)
            return measure()

        self.load_probes.measure_required_scale = sample
        try:
            return await super()._run_batch_and_sample_load(batch)
        finally:
            self.load_probes.measure_required_scale = measure
