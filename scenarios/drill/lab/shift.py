"""The drill in the plain cluster: one lab that lives on, in stretches that are judged one after another.

Law 1: what is wrong is done to the lab for real, once, and stays until somebody mends it or makes it harmless.
Law 2: a violation is a second in which an alert was raised; who serves fewer than on a calm day is not clean either.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from msgspec.structs import replace

from cluster.commands import parse
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND, Micros
from cluster.session.live import LiveSession
from cluster.telemetry.control import LabSpec
from cluster.telemetry.fold import fold_all
from scenarios.card.model import Card
from scenarios.drill.deeds import Deed
from scenarios.drill.lab.alarms import Alarms
from scenarios.drill.lab.observing import LabObserver
from scenarios.drill.lab.troubles import NO, NODES, trouble_of_seed
from scenarios.drill.plan import LEVELS, Batch, Plan
from scenarios.drill.scoring import Log, Played, last_diagnosis
from scenarios.drill.seen import SeenBatch
from scenarios.drill.shift import Answer, Shift, Tell
from scenarios.records.outcome import AlertFired

READY_WITHIN_S = 20.0
# After the lab has its leader: until its clients have found it.
SETTLES_S = 2.0
TRANSFERS_MAX = 5
TRANSFER_S = 1.0
STEP_S = 0.5  # between the steps of a trouble that grows
# A crew needs so long, right or wrong; a killed process is started again after so long.
CREW_S = 10.0
RESTART = "300ms"


class LabShift(Shift):
    """Its card and plan are those of `troubles`."""

    _observer: LabObserver

    def __init__(self, card: Card, plan: Plan, script: tuple[Deed, ...], scale: float, tell: Tell) -> None:
        super().__init__(card, plan, script, scale, tell)
        self._trouble = trouble_of_seed(plan.seed)
        self._observer = LabObserver()
        self._alarms = Alarms()
        self._raised: set[str] = set()
        self._raised_us: Micros = 0  # of this batch, in which an alert was
        self._new_nodes = len(NODES)
        self._calm_per_s = 0.0  # answers on a calm day
        self._struck_yet = self._up = False
        self._lines_of_batches: dict[int, SeenBatch] = {}  # of batches that are over
        self._running_tasks: list[asyncio.Task[None]] = []
        self._tasks: asyncio.TaskGroup
        self._session: LiveSession

    @property
    def toggles(self) -> dict[str, str]:
        return self._card.toggles("broken")

    async def play(self) -> Log:
        async with self._lab():
            return await super().play()

    @asynccontextmanager
    async def _lab(self) -> AsyncIterator[None]:
        """From its first leader to its end."""
        self._session = await LiveSession.open(LabSpec(nodes=len(NODES), seed=self._plan.seed))
        self._view = self._session.initial
        try:
            async with asyncio.TaskGroup() as tasks:
                self._tasks = tasks
                hearing = tasks.create_task(self._follow_lab())
                await self._ready()
                self._up = True
                yield
                self._up = False
                for task in (hearing, *self._running_tasks):
                    task.cancel()
        finally:
            await self._session.close(end=True)

    async def _ready(self) -> None:
        until_s = time.monotonic() + READY_WITHIN_S
        while not any(not reign.ended_us for reign in self._view.reigns):
            if time.monotonic() > until_s:
                raise EnvironmentFailed(f"the lab elected no leader within {READY_WITHIN_S:.0f} s")
            await asyncio.sleep(0.05)
        await asyncio.sleep(SETTLES_S)

    async def _follow_lab(self) -> None:
        async for batch in self._session.events():
            before_us = self._view.now_us
            self._view = fold_all(self._view, batch)
            if self._playing:
                self._observer.look(self._view)
                self._check_alarms(self._view.now_us - before_us)
        raise EnvironmentFailed(f"the lab stopped: {self._view.closed or 'reason unknown'}")

    def _check_alarms(self, passed_us: Micros) -> None:
        """Whoever is paged is told once of each alert, as long as it is raised."""
        raised = self._alarms.look(self._view)
        calm = self.now is None or not self.now.struck
        if calm:
            self._alarms.learn(self._view)
        self._raised_us += passed_us if raised else 0
        for alarm in raised:
            if not calm and alarm.kind not in self._raised:
                self._page(AlertFired(alarm.name, 0.0, alarm.value, alarm.says))
        self._raised = {alarm.kind for alarm in raised}

    # ---- a batch is a stretch of its life

    async def _run(self, batch: Batch) -> Played:
        began_s = self.now_began_s = time.monotonic()
        lasts_s = LEVELS[self._plan.level].beat_s * self._scale
        self._observer.begin(self._view)
        self._raised_us, before = 0, self._answered
        if batch.struck and not self._struck_yet:
            await self._cause_trouble()
        await asyncio.sleep(max(0.0, began_s + lasts_s - time.monotonic()))
        took_s = time.monotonic() - began_s
        answered_per_s = (self._answered - before) / took_s
        self._calm_per_s = self._calm_per_s if batch.struck else max(self._calm_per_s, answered_per_s)
        self._lines_of_batches[batch.number] = self._observer.seen()
        violations = round(self._raised_us / SECOND)
        return Played(
            batch.number,
            batch.struck,
            round(began_s - self._began_s, 3),
            self._now_s(),
            "FAIL" if violations else "PASS",
            violations,
            self.toggles,
            "",
            self._card.drill.shown_by,
            round(min(1.0, answered_per_s / max(1e-9, self._calm_per_s)), 3),
        )

    def earlier(self, batch: Played) -> SeenBatch:
        return replace(self._lines_of_batches[batch.number], opened_s=batch.began_s)

    @property
    def _answered(self) -> int:
        return self._view.ops.ok if self._view.ops is not None else 0

    async def _cause_trouble(self) -> None:
        """Who is to lead then, leads first: a transfer may fail."""
        self._struck_yet = True
        node = self._trouble.nodes[0]
        for _ in range(TRANSFERS_MAX if self._trouble.kind == "far" else 0):
            if any(reign.node == node for reign in self._view.reigns if not reign.ended_us):
                break
            await self._session.submit(f"transfer {node}")
            await asyncio.sleep(TRANSFER_S)
        for _ in range(self._trouble.steps):
            await self._session.submit(self._trouble.command)
            await asyncio.sleep(STEP_S)

    async def _violations_if_untouched(self) -> int:
        """Nothing gets better by itself."""
        return round(LEVELS[self._plan.level].beat_s * self._scale)

    # ---- what can be done

    def _must_be_up(self) -> None:
        if not self._up:
            raise UsageError("the cluster is not running")

    def _change_setting(self, setting: str) -> str:
        self._must_be_up()
        name, _, value = setting.partition("=")
        if value == NO:
            raise UsageError(f"{name}: {NO!r} has no effect; choose another value")
        if name == "repair":
            diagnosis = last_diagnosis(self.deeds)
            if diagnosis is None:
                raise UsageError("repair: diagnose the root cause first, so that the crew knows what to repair")
            self._running_tasks.append(self._tasks.create_task(self._repair(diagnosis.deed, len(self.deeds))))
            return f"repair crew dispatched, ETA {CREW_S * self._scale:.0f} s"
        self._running_tasks.append(self._tasks.create_task(self._ask(name, value)))
        return "applied immediately"

    def _restart(self, name: str) -> str:
        self._must_be_up()
        self._running_tasks.append(self._tasks.create_task(self._ask("restart", name)))
        return "applied immediately"

    def inject(self, line: str, answer: Answer) -> str:
        self._must_be_up()
        parse(line)
        self._running_tasks.append(self._tasks.create_task(self._submit_injection(line, answer)))
        return f"injecting: {line}"

    async def _submit_injection(self, line: str, answer: Answer) -> None:
        await self._session.submit(line)
        answer(f"sent to the lab: {line}")
        self.remark("inject", line)

    async def _repair(self, diagnosis: Deed, place: int) -> None:
        """`place`: of what somebody did, among all deeds: what came of it is known now."""
        await asyncio.sleep(CREW_S * self._scale)
        right = diagnosis.answer_id == self._trouble.id
        if right:
            await self._session.submit("heal")
        found = "fault repaired" if right else "no such fault found"
        self._observer.write("crew", f"{found}: {diagnosis.what}", self._view.now_us)
        self.deeds[place] = replace(self.deeds[place], effect=f"repair crew: {found}", since_s=self._now_s())
        self._tell(f"repair crew: {found}")

    async def _ask(self, name: str, node: str) -> None:
        match name:
            case "restart" if self._view.nodes[node].process == "down":
                line = f"restart {node}"
            case "restart":
                line = f"crash {node} for {RESTART}"
            case "replace":
                self._new_nodes += 1
                line = f"replace {node} n{self._new_nodes}"
            case _:
                line = f"{name} {node}"
        await self._session.submit(line)
