"""Proves on real servers that a cause pages, persists, and ends with its repair. `faultline validate` uses this."""

from __future__ import annotations

from itertools import count

from cluster.core.errors import EnvironmentFailed, FaultlineError, innermost_error
from cluster.text.phrases import format_count
from scenarios.drill.engine.batch_result import BatchResult
from scenarios.drill.engine.journal import Journal, Listener
from scenarios.drill.engine.plan import Batch
from scenarios.drill.servers.application import APPLICATION
from scenarios.drill.servers.definition import BASELINE_BATCHES, ServerDrill
from scenarios.drill.servers.driver import ServerDriver

BATCH_S = 4.0
UNREPAIRED_BATCHES = 3
RECOVERY_BATCHES_MAX = 15


async def prove_cause(drill: ServerDrill, listener: Listener, *, uses_wrong_repair: bool = False) -> tuple[bool, str]:
    """Run a cause and one of its repairs. Return whether they behaved as the file says, and what happened."""
    try:
        result = await _Trial(drill, listener).run(uses_wrong_repair=uses_wrong_repair)
    except* FaultlineError as errors:
        result = False, str(innermost_error(errors))
    return result


class _Trial:
    def __init__(self, drill: ServerDrill, listener: Listener) -> None:
        self._cause = drill.cause
        self._journal = Journal(listener)
        self._driver = ServerDriver(drill, BATCH_S, self._journal)
        self._numbers = count(1)

    async def run(self, *, uses_wrong_repair: bool) -> tuple[bool, str]:
        async with self._driver.start():
            await self._prove_incident()
            repairs = self._driver.outcome
            flaw = await self._try_repair(repairs.wrong_repair if uses_wrong_repair else repairs.repair)
        if uses_wrong_repair:
            return bool(flaw), f"after wrong_repair, {flaw or 'the service recovered without any harm'}"
        for record in self._journal.actions:
            if record.exit_code:
                return False, f"repair failed: {record.description}"
        return not flaw, f"after repair, {flaw}" if flaw else f"{self._journal.alerts[0].name} paged; the repair works"

    async def _run_batch(self, *, is_affected: bool = True) -> BatchResult:
        result = await self._driver.run_batch(Batch(next(self._numbers), 0, is_affected))
        self._journal.add_batch(result, self._driver.observe())
        return result

    def _last_error(self) -> str:
        lines = self._driver.observe().search_lines(process=APPLICATION)
        return next((line.text for line in reversed(lines) if line.level in ("WARN", "ERROR")), "none")

    async def _prove_incident(self) -> None:
        for _ in range(BASELINE_BATCHES):  # as in a drill, a stall of the host may spoil one
            if (await self._run_batch(is_affected=False)).clean:
                break
        else:
            raise EnvironmentFailed(f"requests fail before the injection: {self._last_error()}")
        for _ in range(1 + UNREPAIRED_BATCHES):
            if (await self._run_batch()).clean:
                raise EnvironmentFailed("the service recovered without a repair")
        self._journal.announce(f"last error: {self._last_error()}")
        if (await self._driver.check_cause()).exit_code == 0:
            raise EnvironmentFailed("check succeeds while the cause is present")
        files = {file for batch in self._journal.batches for file in batch.truth.evidence}
        if self._cause.evidence and files <= {f"trace/{APPLICATION}"}:
            raise EnvironmentFailed("evidence matches no line of a server's log")

    async def _try_repair(self, commands: tuple[str, ...]) -> str:
        """Return what is wrong after the commands, or ""."""
        for command in commands:
            self._driver.submit_command(command)
        await self._driver.wait_for_commands()
        for _ in range(RECOVERY_BATCHES_MAX):
            await self._run_batch()
            if self._journal.recovered:
                break
        self._driver.finish()
        await self._driver.conclude()
        outcome = self._driver.outcome
        if outcome.lost_by_trainee:
            return f"the audit missed {format_count(outcome.lost_by_trainee, 'acknowledged write')}"
        if not self._journal.recovered:
            return f"the service did not recover: {self._last_error()}"
        if outcome.unverified:
            return f"the audit could not read {format_count(outcome.unverified, 'acknowledged write')}"
        return "" if outcome.is_cause_gone else f"check still fails: {(await self._driver.check_cause()).describe()}"
