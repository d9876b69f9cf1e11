"""`Lab`: a real local cluster that asynchronous code controls."""

from collections.abc import AsyncIterator, Mapping
from concurrent import futures
from contextlib import asynccontextmanager, suppress
from types import NoneType
from typing import Self

from faultline._base_lab import LEADER_TIMEOUT_S, BaseLab, CommandResult, Fault, ReadMode
from faultline._connection import require_numbers, wait_for
from faultline._errors import LabStopped, is_deliberate
from faultline._events import Event
from faultline._report import Latency, Report

__tracebackhide__ = is_deliberate

_HEAL_TIMEOUT_S = 10.0


class Lab(BaseLab):
    """A cluster of real processes that runs inside an `async with` block. `BaseLab` describes the arguments.

    Entering the block waits until the cluster is ready. Leaving it, for any reason, stops every process. A lab can be
    entered only once. It works under asyncio and Trio, and from any number of event loops.
    """

    _PUBLIC_NAME = "Lab"
    _BLOCK = "async with"

    async def __aenter__(self) -> Self:
        start = self._request_start()
        try:
            await start.wait_async()
        except BaseException:
            await self._stop_async()
            raise
        return self

    async def __aexit__(self, *exception: object) -> None:
        try:
            if not any(exception) and (idle := self._request_idle_faults()):
                self._report_idle_faults(await idle.wait_async())
            if not any(exception) and self._is_from_fixture and self._is_running:
                await self._request_finish().wait_async()
        finally:
            await self._stop_async()

    async def _stop_async(self) -> None:
        self._begin_stop()
        await self._engine.close_async()

    async def leader(self) -> str:
        """Return the leader, after waiting for one if necessary. This is `wait_for_leader` with its defaults."""
        return await self.wait_for_leader()

    async def wait_for_leader(self, *, other_than: str | None = None, timeout: float = LEADER_TIMEOUT_S) -> str:
        """Wait until a node other than `other_than` is the leader, and return its name.

        If several running nodes claim to be the leader, the one with the highest term counts. An isolated leader
        therefore remains the leader until it steps down or another node is elected. Raise `WaitTimeout` after `timeout`
        seconds.
        """
        require_numbers(timeout=timeout)
        return await self._request(str, "wait_for_leader", other_than=other_than, timeout_s=timeout).wait_async()

    async def events(self) -> AsyncIterator[Event]:
        """Yield the lab's events from its start, and end when it stops. Each call returns an independent stream.

        Raise `LabStopped` after the last event if the lab stopped unexpectedly.
        """
        for item in self._follow_events():
            if isinstance(item, futures.Future):
                await wait_for(item)
            else:
                yield item

    async def run(self, command: str) -> CommandResult:
        """Run one command of the dashboard's command line, such as "crash leader", and wait for its result.

        A command that starts or ends a fault returns once the change is in effect. With `after`, it returns once the
        fault is waiting for its request.

        Raises:
            UsageError: The text is not a valid command.
            CommandRejected: The command had no effect.
            CommandFailed: The command was not confirmed, and may still take effect.
            ExpectationMissed: The condition of an `expect` command did not hold.
        """
        return await self._request(CommandResult, "run", command=command).wait_async()

    @asynccontextmanager
    async def fault(self, command: str) -> AsyncIterator[Fault]:
        """Inject a fault, such as "isolate leader", for the duration of an `async with` block.

        The fault is in effect when the block starts. Leaving the block, for any reason, heals this fault and no other.
        A crashed node then restarts in the background. The fault also expires by itself: after the duration in
        the command, such as "for 3s", or else after a default of at most ten minutes.
        """
        key = next(self._fault_keys)
        start = self._request(Fault, "start_fault", command=command, key=key)
        try:
            yield await start.wait_async()
        except BaseException:
            with suppress(LabStopped):  # the original exception explains more
                await self._end_fault(key)
            raise
        await self._end_fault(key)

    async def _end_fault(self, key: int) -> None:
        if end := self._request_fault_end(key):
            try:
                await wait_for(end.response)
            except BaseException:
                # Block, because anyio and Trio would cancel another `await` too.
                futures.wait([end.response], _HEAL_TIMEOUT_S)
                raise
            end.wait()

    async def heal(self) -> None:
        """Heal all faults, restart the nodes that are down, and wait until the cluster is ready. Data is kept.

        Raise `WaitTimeout` after the lab's `ready_timeout`.
        """
        await self._request(NoneType, "heal").wait_async()

    async def put(self, key: str, value: str | int, *, zone: str | None = None) -> None:
        """Write a key through a workload client. If this raises `CommandFailed`, the write may still take effect.

        The client is in `zone`, or by default in the first zone that has clients.
        """
        await self._request(NoneType, "put", key=key, value=str(value), zone=zone).wait_async()

    async def get(
        self, key: str, *, mode: ReadMode = "linearizable", at: str | None = None, zone: str | None = None
    ) -> str | None:
        """Read a key through a workload client. Return None if it does not exist.

        With `at`, ask only that node, from its own zone unless `zone` is given. A follower serves only a "serializable"
        read, which may be stale, and rejects any other with `CommandFailed`.
        """
        return (await self._request(CommandResult, "get", key=key, mode=mode, at=at, zone=zone).wait_async()).value

    async def latency(self) -> Mapping[str, Latency]:
        """Return the median latency of the workload's last few requests, for each zone that has clients.

        A median is None until a request has succeeded with the present leader and round trips. Raise `UsageError` if
        the lab has no zones.
        """
        return await self._request(dict[str, Latency], "latency").wait_async()

    async def finish(self) -> Report:
        """Heal all faults, run the final checks, stop the lab and return the report. Later calls return it again.

        A violation is not an exception: assert on the report.
        """
        self._is_report_taken = True
        report = await self._request_finish().wait_async()
        try:
            if report.passed and (idle := self._request_idle_faults()):
                self._report_idle_faults(await idle.wait_async())
        finally:
            await self._stop_async()
        return report


# The type of the pytest fixture `make_lab`.
type LabFactory = type[Lab]
