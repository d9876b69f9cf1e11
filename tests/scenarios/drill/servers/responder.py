"""Runs a server drill as a trainee who follows the procedure and knows the cause, and then types given commands."""

import asyncio
from pathlib import Path

from scenarios.drill.launch.factory import create_session, plan_drill
from scenarios.drill.model.actions import parse_action
from scenarios.drill.model.questions import Topic
from scenarios.drill.model.recovery import clean_streak_start_s
from scenarios.drill.report.history import score_and_save
from scenarios.drill.servers.planning import build_spec


class Responder:
    def __init__(self, drill, scale=0.25, batches=0, is_responsive=False):
        self.drill = drill
        self.spec = build_spec(drill)
        self.plan = plan_drill(self.spec, drill.seed, 2, batches)
        self.events = []
        self._changed = asyncio.Event()
        self.session = create_session(
            self.spec, self.plan, (), Path(), scale, {}, self._add_event, servers=drill, is_responsive=is_responsive
        )
        self.session.interactive = True

    def _add_event(self, text):
        print(text)  # noqa: T201 - pytest shows it after a failure
        self.events.append(text)
        self._changed.set()

    async def run(self, commands, idle_batches=1):
        """Return the saved drill. The commands run after `idle_batches` affected batches."""
        async with asyncio.TaskGroup() as tasks:
            response = tasks.create_task(self._respond(commands, idle_batches))
            log = await self.session.run()
            response.cancel()
        return score_and_save(log, self.spec, None, blind=False)

    @property
    def _affected(self):
        return [batch for batch in self.session.batches if batch.affected]

    def _do(self, line):
        self.session.perform(parse_action(line, self.spec, self.plan.choices))

    async def _until(self, condition):
        while True:
            for question in self.session.open_questions:
                answers = {
                    Topic.AFFECTED: sum(batch.violations for batch in self._affected),
                    Topic.SINCE: f"batch {self._affected[0].number}",
                    Topic.ONGOING: "no" if self._affected[-1].clean else "yes",
                }
                self._do(f"answer {answers[question.topic]}")
            if condition():
                return
            self._changed.clear()
            await self._changed.wait()

    def _find_evidence(self):
        """Return two lines, of which the first shows the cause if any line does."""
        lines = [
            f"{batch.number}:{file}:{number}"
            for kind in ("cause_evidence", "evidence")
            for batch in self._affected
            for file, numbers in getattr(batch.truth, kind).items()
            for number in numbers
        ]
        return [*dict.fromkeys(lines)][:2]

    async def _respond(self, commands, idle_batches):
        cause = self.drill.cause
        await self._until(lambda: self.session.alerts)
        for line in ("ack", f"severity {cause.severity or 1}", "update Investigating"):
            self._do(line)
        await self._until(lambda: len(self._affected) >= idle_batches)
        for pin in self._find_evidence():
            self._do(f"pin {pin}")
        for line in (f"diagnose {self.drill.cause_name}", f"detail {cause.detail[0]}", "update Repairing"):
            self._do(line)
        for command in commands:
            self._do(f"shell {command}")
        await self.session.servers.wait_for_commands()
        repaired_s = self.session.now_s
        await self._until(lambda: clean_streak_start_s(self._affected) and self._affected[-1].ended_s > repaired_s)
        self._do("resolve")
