"""Proves on real servers that a cause pages, persists, and ends with each repair, for `faultline validate`."""

import re
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from itertools import count
from pathlib import Path

from cluster.core.errors import EnvironmentFailed, FaultlineError, innermost_error
from cluster.server_file.passwords import mask_credentials, mask_sentence
from cluster.text.escaping import escape_line
from cluster.text.patterns import compile_pattern
from cluster.text.phrases import format_count
from scenarios.drill.engine.journal import Journal, Listener
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.plan import Batch
from scenarios.drill.model.server_outcome import TrialResult
from scenarios.drill.report.debrief.harms import describe_harm
from scenarios.drill.report.debrief.repairs import describe_failover, describe_trial
from scenarios.drill.servers.driver import ServerDriver
from scenarios.drill.servers.loading.causes_file import INVENTED_ORDERS
from scenarios.drill.servers.loading.model import BASELINE_BATCHES, ServerDrill
from scenarios.drill.servers.log_names import APPLICATION
from scenarios.drill.servers.outcome.measurements import ALERT_LOG
from scenarios.drill.servers.outcome.trial import HOST_OVERLOADED

BATCH_S = 4.0
UNREPAIRED_BATCHES = 3
RECOVERY_BATCHES_MAX = 15
_LOG_LINES_MAX = 2_000  # of each server; masking them takes time
_PAGELESS = re.compile(r"cause\.\w+\.inject (failed|caused no)")  # allow(prose): the errors of `ServerDriver`
_NOT_FOUND = 127  # the exit code of an unknown command


class _HostOverloaded(EnvironmentFailed):
    """The run shows nothing about the causes file."""


async def prove_cause(
    drill: ServerDrill, listener: Listener, *, uses_wrong_repair: bool = False, logs: dict[str, str] | None = None
) -> tuple[bool | None, str]:
    """Run a cause with each repair, on a new cluster. Return whether they behaved as the file says, and how.

    The first value is None if an overloaded host left a run without a result. `logs` receives the masked logs of the
    last run, by their file names.
    """
    logs = {} if logs is None else logs
    if uses_wrong_repair:
        return await _run_proof(drill, listener, "wrong_repair", logs)
    is_proven: bool | None = True
    text = ""
    for key in ("trial", "repair", "other_repair"):
        if is_proven and (key == "repair" or getattr(drill.cause, key)):
            is_proven, text = await _run_proof(drill, listener, key, logs)
    return is_proven, text


def is_pageless(text: str) -> bool:
    """Return whether a result of `prove_cause` says that the incident never began."""
    return bool(_PAGELESS.match(text))


async def _run_proof(drill: ServerDrill, listener: Listener, key: str, logs: dict[str, str]) -> tuple[bool | None, str]:
    is_proven: bool | None
    try:
        proof = _Proof(drill, listener, logs)
        is_proven, text = await (proof.run_without_repair() if key == "trial" else proof.run(key))
    except* FaultlineError as errors:
        error = innermost_error(errors)
        is_proven = None if isinstance(error, _HostOverloaded) else False
        text = str(error)
    return is_proven, mask_sentence(text, drill.list_passwords())


def _require_result(trial: TrialResult) -> None:
    if trial.verdict == "unknown":  # this proves no repair right or wrong
        error = _HostOverloaded if trial.finding == HOST_OVERLOADED else EnvironmentFailed
        raise error(describe_trial(trial))


def _require_idle_host(batches: Sequence[BatchResult], subject: str) -> None:
    """Raise `_HostOverloaded` if stalls of the host alone explain why some of `batches` are not clean."""
    failed = [batch for batch in batches if not batch.clean]
    if failed and all(batch.host_overloaded for batch in failed):
        raise _HostOverloaded(f"{subject} had no result: {HOST_OVERLOADED}")


def _read_logs(logs: dict[str, str], drill: ServerDrill, paths: Sequence[Path]) -> None:
    passwords = drill.list_passwords()
    logs.clear()
    for path in paths:
        with suppress(OSError):  # a repair may have replaced the file
            lines = path.read_text(encoding="utf-8", errors="replace").splitlines()[-_LOG_LINES_MAX:]
            logs[path.name] = "".join(f"{mask_credentials(line, passwords)}\n" for line in lines)


class _Proof:
    def __init__(self, drill: ServerDrill, listener: Listener, logs: dict[str, str]) -> None:
        self._cause = drill.cause
        self._request_log = drill.request_log
        self._journal = Journal(listener)
        self._driver = ServerDriver(drill, BATCH_S, self._journal)
        self._driver.names_silent_commands = True
        self._driver.on_stop = partial(_read_logs, logs, drill)
        self._numbers = count(1)

    async def run_without_repair(self) -> tuple[bool, str]:
        """Show that the trial fails while the cause is present."""
        async with self._driver.start():
            await self._prove_incident()
            self._driver.finish()
            trial = await self._driver.run_trial(is_repaired=False)
        _require_result(trial)
        return trial.verdict == "failed", f"trial must fail without a repair; {describe_trial(trial)}"

    async def run(self, key: str) -> tuple[bool, str]:
        """Try the repair that the cause has under `key`."""
        is_wrong = key == "wrong_repair"
        async with self._driver.start(proves_health=key == "repair"):
            await self._prove_incident()
            if key == "repair" and self._driver.cause.diagnostics:
                await self._prove_diagnostics()
            for command in getattr(self._driver.cause, key):
                result = await self._driver.run_command(command)
                # The servers may reject a mistake, but a command that does not exist proves nothing about it.
                if result.exit_code and (not is_wrong or result.exit_code == _NOT_FOUND):
                    return False, escape_line(f"{key} failed at `{command}`: {result.describe()}")
            flaw = await self._find_flaw()
        if is_wrong:
            if not flaw and (harms := self._driver.outcome.harms):
                flaw = describe_harm(harms[0])
            if not flaw and (missing := self._driver.unrestored_count):
                orders = format_count(missing, "order")
                flaw = f"{orders} stayed missing, which costs points only with needs_all_orders = true"
            return bool(flaw), f"after {key}, {flaw or 'the service recovered without any harm'}"
        if flaw:
            return False, f"after {key}, {flaw}"
        for leftover in self._driver.outcome.leftovers or ():
            if leftover.is_charged:
                return False, f"{key} would cost points, because `relevant` omits its change: {leftover.text}"
        works = "the repair works" if key == "repair" else "both repairs work"
        return True, f"{self._cause.alert or self._journal.alerts[0].name} paged; {works}"

    async def _run_batch(self, *, is_affected: bool = True) -> BatchResult:
        result = await self._driver.run_batch(Batch(next(self._numbers), 0, is_affected))
        self._journal.add_batch(result, self._driver.observe())
        return result

    def _last_error(self) -> str:
        observation = self._driver.observe()
        lines = (*observation.search_lines(process=ALERT_LOG), *observation.search_lines(process=self._request_log))
        return next((line.text for line in reversed(lines) if line.level in ("WARN", "ERROR")), "none")

    async def _prove_incident(self) -> None:
        for _ in range(BASELINE_BATCHES):  # as in a drill, a stall of the host may spoil one
            if (await self._run_batch(is_affected=False)).clean:
                break
        else:
            _require_idle_host(self._journal.batches, "the run before the injection")
            raise EnvironmentFailed(f"requests fail before the injection: {self._last_error()}")
        for _ in range(1 + UNREPAIRED_BATCHES):
            if (await self._run_batch()).clean:
                raise EnvironmentFailed(await self._explain_recovery())
        self._journal.announce(f"last error: {self._last_error()}")
        if not self._cause.trial and (await self._driver.check_cause()).exit_code == 0:
            raise EnvironmentFailed("check succeeds while the cause is present")
        if self._cause.evidence and not any(batch.truth.cause_evidence for batch in self._journal.batches):
            raise EnvironmentFailed("evidence matches no line of a server's log")

    async def _explain_recovery(self) -> str:
        missing = sum(loss.count for loss in self._driver.outcome.losses)
        if not missing:
            return "the service recovered without a repair"
        orders = format_count(missing, "order")
        if (await self._driver.check_cause()).exit_code:
            return f"the service recovered without a repair, with {orders} missing; is loses_writes_s too long?"
        return (
            f"check passed with {orders} missing, which excused the loss and ended the incident. Make check fail "
            "until the orders are restored; the application may recreate a dropped table, but not its orders"
        )

    async def _prove_diagnostics(self) -> None:
        for diagnostic in self._driver.cause.diagnostics:
            result = await self._driver.run_command(diagnostic.command)
            # An error can be the finding, but the shell's error for an unknown command is not.
            if result.exit_code == _NOT_FOUND:
                problem = "failed"
            elif not compile_pattern(diagnostic.expect, re.MULTILINE).search("\n".join(result.lines)):
                problem = f"printed no match for `{diagnostic.expect}`"
            else:
                continue
            raise EnvironmentFailed(escape_line(f"diagnostic `{diagnostic.command}` {problem}: {result.describe()}"))
        if not self._cause.trial and (await self._driver.check_cause()).exit_code == 0:
            raise EnvironmentFailed("check succeeds after the diagnostics, which must not remove the cause")

    async def _find_flaw(self) -> str:
        """Return what is wrong after a repair, or ""."""
        for _ in range(RECOVERY_BATCHES_MAX):
            await self._run_batch()
            if self._journal.recovered:
                break
        self._driver.finish()
        await self._driver.conclude(inspects=self._journal.recovered)
        outcome = self._driver.outcome
        if outcome.lost_by_trainee:
            return f"the audit missed {format_count(outcome.lost_by_trainee, 'acknowledged write')}"
        if not self._journal.recovered:
            _require_idle_host(self._journal.batches[-UNREPAIRED_BATCHES:], "the repair")
            return f"the service did not recover: {self._last_error()}"
        if outcome.unverified:
            return f"the audit could not read {format_count(outcome.unverified, 'acknowledged write')}"
        if outcome.trial is not None:
            _require_result(outcome.trial)
        if outcome.trial is not None and outcome.trial.verdict == "failed":
            return f"the trial fails: {describe_trial(outcome.trial)}"
        if not outcome.is_cause_gone:
            return f"check still fails: {outcome.cause_finding}"
        assert outcome.inspection is not None
        for damage in outcome.inspection.damage:
            is_built_in = damage.check in (INVENTED_ORDERS, APPLICATION)
            return f"{'' if is_built_in else 'health.'}{damage.check} fails: {damage.evidence}"
        failover = outcome.inspection.failover
        return f"the failover test fails: {describe_failover(failover)}" if failover and failover.has_failed else ""
