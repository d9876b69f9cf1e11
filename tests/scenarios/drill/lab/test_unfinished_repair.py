"""A repair whose crew is still working when the drill ends is not credited."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, cast

from scenarios.drill.lab.plan import plan_lab_drill
from scenarios.drill.lab.spec import build_spec
from scenarios.drill.launch.factory import create_session
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.plan import Batch
from scenarios.drill.report.debrief.change_notes import annotate_change
from scenarios.drill.report.history import score_and_save
from scenarios.drill.report.postmortem.facts import IncidentFacts


async def test_unfinished_repair_is_neither_helpful_nor_done(tmp_path: Path) -> None:
    spec = build_spec(1)
    plan = plan_lab_drill(1, 1, batches=1)  # the baseline and one affected batch
    session = create_session(spec, plan, (), tmp_path, 1_000.0, {}, lambda text: None)
    driver = cast(Any, session._driver)

    @asynccontextmanager
    async def start() -> AsyncIterator[None]:
        async with asyncio.TaskGroup() as driver._tasks:
            driver._is_running = True
            yield
            for task in driver._background:
                task.cancel()

    async def run_batch(batch: Batch) -> BatchResult:
        if batch.affected:
            session.perform(DrillAction(Verb.DIAGNOSE, plan.root_cause, root_cause_id=plan.root_cause_id))
            session.perform(DrillAction(Verb.MITIGATE, "repair=yes"))
        await asyncio.sleep(0)
        return BatchResult(batch.number, batch.affected, 0, 0, "FAIL" if batch.affected else "PASS", 0, {}, "")

    async def skip_wait(until_s: float) -> None:
        pass

    driver.start, driver.run_batch = start, run_batch
    cast(Any, session)._wait_for_next_batch = skip_wait
    session._journal._began_s -= 1  # as if the cluster had taken a second to start
    drill = score_and_save(await session.run(), spec, None, blind=True)
    assert drill.score.changes == ()
    assert annotate_change(drill, drill.log.actions[-1]) == "unfinished"
    assert not IncidentFacts(drill, spec).is_repaired
