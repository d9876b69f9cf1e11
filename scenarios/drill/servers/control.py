"""`Control`: a second set of servers, which the trainee never sees. It shows what is not the trainee's doing.

In a drill on a team's own application, the control runs beside the drill without any fault. If it fails, the
application fails by itself. In any drill that seems to have done harm, it then gets the cause and a reference repair,
which may have to remove data or grant a right too.

A lab's *age* is the time since its servers were ready. The control starts at the page, so that it neither delays that
nor spoils the baseline. The two are compared at the same age, for which a drill that ends in failure may have to wait.
"""

import asyncio
from contextlib import suppress
from itertools import count, groupby
from math import inf
from typing import NamedTuple

from cluster.core.errors import EnvironmentFailed, FaultlineError, innermost_error
from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.plan import Batch
from scenarios.drill.servers.alerts import FIRING_SHARE_MIN
from scenarios.drill.servers.driver import ServerDriver
from scenarios.drill.servers.final_checks import OwnFailure, RepairKey
from scenarios.drill.servers.harms.recorder import Findings
from scenarios.drill.servers.harms.verdict import Reference
from scenarios.drill.servers.loading.model import ServerDrill

_BATCH_S = 2.0  # short, because the trainee waits for a rehearsal
_ERROR_BATCHES_MIN = 2  # in a row; one can be the restart of a program that may exit
_ERRORS_MIN = 5  # a slow driver's usual 5% of failures can fill two batches with fewer
_SLOW_BATCHES_MIN = 5  # a busy host causes shorter runs of slow requests, or of stalled work
_SLOW_SERVED_MAX = 0.5  # with more, a busy host is the likelier reason
_UNREPAIRED_BATCHES = 2  # a job that keeps deleting data runs every few seconds
_RECOVERY_BATCHES_MAX = 10  # enough for a failover
_CATCH_UP_MAX_S = 90.0  # the control is usually younger by 15 s, but a large application starts slowly


class _Sample(NamedTuple):
    """One batch without any fault. `symptom` is "" if it was healthy."""

    began_age_s: float
    ended_age_s: float
    symptom: str
    error_count: int  # 0 unless the errors would fire an alert


class Control:
    """Implements `final_checks.Control`."""

    def __init__(self, drill: ServerDrill) -> None:
        self._drill = drill
        self._samples: list[_Sample] = []
        self._exit: OwnFailure | None = None
        self._has_changed = asyncio.Event()
        self._has_stopped = asyncio.Event()
        self._repair: RepairKey | None = None
        self._reference = Reference()
        self._is_running = False
        self._is_forbidden = False
        self.error = ""

    def forbid(self, reason: str) -> None:
        self.error = reason
        self._is_forbidden = True

    async def watch(self) -> None:
        if self._is_forbidden:
            return
        lab = _Lab(self._drill)
        self._is_running = True
        try:
            async with lab.driver.start():
                while self._repair is None:
                    self._samples.append(await lab.sample())
                    if self._exit is None and (problem := lab.driver.describe_failed_program()):
                        self._exit = OwnFailure(self._samples[-1].began_age_s, inf, problem)
                    self._has_changed.set()
                self._reference = await lab.rehearse(self._repair)
        except* (FaultlineError, OSError) as errors:
            self.error = str(innermost_error(errors))
            self._reference = Reference(error=self.error)
        finally:
            self._is_running = False
            self._has_stopped.set()
            self._has_changed.set()

    async def _wait_for_change(self) -> None:
        self._has_changed.clear()
        await self._has_changed.wait()

    async def list_failures(self, until_age_s: float) -> list[OwnFailure]:
        with suppress(TimeoutError):
            async with asyncio.timeout(_CATCH_UP_MAX_S):
                while self._is_running and not self._has_result(until_age_s):
                    await self._wait_for_change()
        return self._list_failures()

    def _has_result(self, age_s: float) -> bool:
        if not age_s or any(failure.ended_age_s == inf for failure in self._list_failures()):
            return True
        return bool(self._samples) and self._samples[-1].ended_age_s >= age_s and not self._samples[-1].symptom

    def _list_failures(self) -> list[OwnFailure]:
        failures = [] if self._exit is None else [self._exit]
        for is_failing, group in groupby(self._samples, key=lambda sample: bool(sample.symptom)):
            run = list(group)
            counts = [sample.error_count for sample in run if sample.error_count]
            has_errors = len(counts) >= _ERROR_BATCHES_MIN and sum(counts) >= _ERRORS_MIN
            if is_failing and (has_errors or len(run) >= _SLOW_BATCHES_MIN):
                ended_age_s = inf if run[-1] is self._samples[-1] else run[-1].ended_age_s
                failures.append(OwnFailure(run[0].began_age_s, ended_age_s, run[-1].symptom))
        return failures

    async def rehearse(self, key: RepairKey) -> Reference:
        if self._is_forbidden:
            return Reference(error=self.error)
        if self._is_running:
            self._repair = key
            await self._has_stopped.wait()
            return self._reference
        lab = _Lab(self._drill)
        try:
            async with lab.driver.start():
                reference = await lab.rehearse(key)
        except* (FaultlineError, OSError) as errors:
            reference = Reference(error=str(innermost_error(errors)))
        return reference


class _Lab:
    def __init__(self, drill: ServerDrill) -> None:
        self._journal = Journal(lambda text: None)
        self._numbers = count(1)
        self.driver = ServerDriver(drill, _BATCH_S, self._journal, is_hidden=True)

    async def _run_batch(self, *, is_affected: bool) -> BatchResult:
        result = await self.driver.run_batch(Batch(next(self._numbers), 0, is_affected))
        self._journal.add_batch(result, self.driver.observe())
        return result

    async def sample(self) -> _Sample:
        known_count = len(self.driver.requests)
        batch = await self._run_batch(is_affected=False)
        requests = self.driver.requests[known_count:]
        errors = [request.error for request in requests if request.error and not request.is_missed]
        error_count = len(errors) if len(errors) > FIRING_SHARE_MIN * len(requests) else 0
        symptom = ""
        if error_count:
            symptom = f"the drivers' requests fail without any fault ({errors[-1]})"
        elif batch.truth.alert:
            symptom = f"{batch.truth.alert} fires without any fault"
        elif batch.served < _SLOW_SERVED_MAX and not batch.host_overloaded:
            symptom = "the drivers' requests are slow or hang without any fault, unless the host was overloaded"
        return _Sample(batch.began_s - self.driver.ready_s, batch.ended_s - self.driver.ready_s, symptom, error_count)

    async def rehearse(self, key: RepairKey) -> Reference:
        """Inject the cause and repair it. Raise `EnvironmentFailed` if that fails."""
        recorder = self.driver.harm_recorder
        quiet = await recorder.compare(await recorder.take())
        for _ in range(_UNREPAIRED_BATCHES):
            await self._run_batch(is_affected=True)
        await self.driver.wait_for_listings()
        injected = await recorder.compare(recorder.injected, counts_injection=True)
        unrepaired = await recorder.compare(await recorder.take(list(recorder.injected)))
        for command in getattr(self.driver.cause, key):  # with the ports of these servers
            if (result := await self.driver.run_command(command)).exit_code:
                raise EnvironmentFailed(f"it failed with {result.describe()}")
        for _ in range(_RECOVERY_BATCHES_MAX):  # a repair can take effect later, as an expiry does
            if (await self._run_batch(is_affected=True)).served > _SLOW_SERVED_MAX:
                break
        repaired = await recorder.compare(await recorder.take())
        return Reference(
            eroding=_list_lossy(quiet) | _list_lossy(unrepaired),
            struck=_list_lossy(injected),
            repaired=repaired,
            rights=frozenset(injected.rights | repaired.rights),
        )


def _list_lossy(findings: Findings) -> frozenset[tuple[str, str]]:
    return frozenset(subject for subject, loss in findings.losses.items() if loss.total)
