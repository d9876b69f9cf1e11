"""Plays a drill against real processes with one of the strategies."""

import asyncio
from collections.abc import Mapping, Sequence
from pathlib import Path

import click

from scenarios.drill.launch.factory import create_session, load_drill_spec, plan_drill
from scenarios.drill.model.actions import DrillAction
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.plan import Plan
from scenarios.drill.model.questions import Question
from scenarios.spec.model import IncidentSpec
from tests.scenarios.drill.evaluation.strategies import Strategy, play
from tests.scenarios.drill.evaluation.trainee import Trainee


class RealTrainee(Trainee):
    """A trainee at a real session. The drill's events are printed to standard error."""

    def __init__(self, spec: IncidentSpec, plan: Plan, runs: Path, scale: float) -> None:
        super().__init__(spec, plan)
        self._scale = scale
        self._paged = asyncio.Event()
        self._session = create_session(spec, plan, (), runs, scale, {}, self._on_event)
        self._session.interactive = True

    def _on_event(self, text: str) -> None:
        click.echo(f"{self.now_s:6.1f} s  {text}", err=True)
        if self._session.alerts:
            self._paged.set()

    @property
    def batches(self) -> Sequence[BatchResult]:
        return self._session.batches

    @property
    def open_questions(self) -> Sequence[Question]:
        return self._session.open_questions

    @property
    def settings(self) -> Mapping[str, str]:
        return self._session.settings

    @property
    def now_s(self) -> float:
        return self._session.now_s

    @property
    def since_page_s(self) -> float:
        return (self.now_s - self._session.alerts[0].at_s) / self._scale

    def perform(self, action: DrillAction) -> None:
        self._session.perform(action)

    async def sleep(self, seconds: float) -> None:
        # allow(sleep): a tool that plays a drill in real time, which no test runs
        await asyncio.sleep(seconds * self._scale)

    async def run(self, strategy: Strategy) -> DrillLog:
        """Run the drill to its end, following `strategy` from the first page."""

        async def respond() -> None:
            await self._paged.wait()
            await play(strategy, self)

        async with asyncio.TaskGroup() as tasks:
            response = tasks.create_task(respond())
            log = await self._session.run()
            response.cancel()
        return log


def create_real_trainee(
    slug: str, seed: int, level: int, runs: Path, scale: float, cause: str = "", batches: int = 0
) -> RealTrainee:
    """Plan a real drill whose batches are stored under `runs`."""
    spec = load_drill_spec(slug, seed, cause)
    return RealTrainee(spec, plan_drill(spec, seed, level, batches), runs, scale)
