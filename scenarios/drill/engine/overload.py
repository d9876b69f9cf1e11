"""`OverloadWatch`: keeps a busy host from spoiling the score of a drill.

If the host is overloaded during a batch, the batch is marked invalid, and the time scale rises. It falls again when the
load has gone.
"""

import asyncio
from collections.abc import Callable, Mapping

from msgspec.structs import replace

from scenarios.drill.engine.driver import APPLIED_IMMEDIATELY, Driver
from scenarios.drill.engine.host_load import LoadProbes, LoadSamples
from scenarios.drill.engine.journal import Journal
from scenarios.drill.engine.state import DrillState
from scenarios.drill.model.action_records import ActionOutcome
from scenarios.drill.model.actions import (
    Verb,
)
from scenarios.drill.model.batch_result import CANNOT_SLOW_DOWN, BatchResult, describe_scale_change
from scenarios.drill.model.plan import LAB, Batch


class OverloadWatch:
    """Changes the `scale` of `state`, but never to less than the drill started with."""

    def __init__(self, state: DrillState, slug: str, journal: Journal, driver: Driver) -> None:
        self._state = state
        self._slug = slug
        self._journal = journal
        self._driver = driver
        self._initial_scale = state.scale
        self._load_samples = LoadSamples()  # of the latest batch

    def adapt_scale(self, result: BatchResult) -> None:
        samples = self._load_samples
        scale = self._state.scale
        if result.host_overloaded or samples.were_timers_delayed(scale):
            scale = samples.raise_scale(scale)
        elif not result.invalid and samples.has_room_to_halve(scale):
            scale = max(self._initial_scale, scale / 2)
        if scale != self._state.scale and self._driver.rescale(scale):
            notice = describe_scale_change(self._state.scale, scale)
            self._state.scale = scale
            self._journal.announce(notice)
        elif result.host_overloaded:
            self._journal.announce(CANNOT_SLOW_DOWN)

    async def run_batch(
        self, batch: Batch, probes: LoadProbes, is_fix: Callable[[Mapping[str, str]], bool]
    ) -> BatchResult:
        """Run a batch while sampling the load on the host. Mark the result invalid if the load may have changed it.

        `is_fix` returns whether the given settings are known to fix the incident.
        """
        # Servers have long timeouts, and the load may come from the trainee's commands.
        if self._state.servers is not None:
            return replace(await self._driver.run_batch(batch), scale=self._state.scale)
        if self._state.pace.short_baseline_batch_s and not batch.affected:  # one or two samples cannot show an overload
            return replace(await self._driver.run_batch(batch), scale=self._state.scale)
        samples = self._load_samples = LoadSamples()
        has_fix = batch.affected and is_fix(self._driver.settings)
        is_repaired = any(record.outcome == ActionOutcome.REPAIRED for record in self._journal.actions)
        expects_clean = has_fix or is_repaired or not batch.affected
        # No table says which of the lab's operations end its fault, but only an operation can.
        has_operated = self._slug == LAB and any(
            record.action.verb in (Verb.RESTART, Verb.MITIGATE) for record in self._journal.actions
        )
        interventions = self._count_interventions()
        self._journal.is_host_overloaded = lambda: samples.were_timers_delayed(self._state.scale)
        with_core_share = expects_clean or has_operated or self._state.scale > self._initial_scale
        async with asyncio.TaskGroup() as tasks:
            sampler = tasks.create_task(samples.collect(probes, with_core_share=with_core_share))
            try:
                result = await self._driver.run_batch(batch)
            finally:
                sampler.cancel()
        result = replace(result, scale=self._state.scale)
        if (has_fix or has_operated) and result.clean:  # an idle host would have given the same result
            return result
        # If an undisturbed batch that should be clean failed while the host was busy, the service may have lacked CPU
        # time. That counts as overload too.
        expects_clean |= has_operated and result.has_no_violations  # no alert fired, so it lacks only throughput
        failed_unexpectedly = expects_clean and not result.clean and self._count_interventions() == interventions
        was_starved = failed_unexpectedly and samples.was_cpu_busy()
        return replace(result, host_overloaded=was_starved or samples.were_timers_delayed(self._state.scale))

    def _count_interventions(self) -> int:
        """Count the restarts, immediate setting changes and injected faults, each of which can disturb a batch."""
        restarts = sum(record.action.verb == Verb.RESTART for record in self._journal.actions)
        changes = sum(
            record.action.verb == Verb.MITIGATE and record.result == APPLIED_IMMEDIATELY
            for record in self._journal.actions
        )
        return restarts + changes + sum(remark.kind == "inject" for remark in self._journal.remarks)
