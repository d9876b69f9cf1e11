"""`SyncLab`: a real local cluster that blocking code controls."""

from collections.abc import Iterator, Mapping
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from types import NoneType
from typing import Self

from faultline._base_lab import LEADER_TIMEOUT_S, BaseLab, CommandResult, Fault, ReadMode
from faultline._connection import require_numbers
from faultline._errors import LabStopped, is_deliberate
from faultline._events import Event
from faultline._report import Latency, Report

__tracebackhide__ = is_deliberate


class SyncLab(BaseLab):
    """A cluster of real processes that runs inside a `with` block. `BaseLab` describes the arguments.

    It has the methods of `Lab`, which describes them in full. They block, and any thread may call them.
    """

    _PUBLIC_NAME = "SyncLab"
    _BLOCK = "with"

    def __enter__(self) -> Self:
        self._start()
        return self

    def __exit__(self, *exception: object) -> None:
        try:
            if not any(exception) and (idle := self._request_idle_faults()):
                self._report_idle_faults(idle.wait())
        finally:
            self._stop()

    def leader(self) -> str:
        """Return the leader, after waiting for one if necessary."""
        return self.wait_for_leader()

    def wait_for_leader(self, *, other_than: str | None = None, timeout: float = LEADER_TIMEOUT_S) -> str:
        """Wait until a node other than `other_than` is the leader, and return its name."""
        require_numbers(timeout=timeout)
        return self._request(str, "wait_for_leader", other_than=other_than, timeout_s=timeout).wait()

    def events(self) -> Iterator[Event]:
        """Yield the lab's events from its start, and end when it stops."""
        for item in self._follow_events():
            if isinstance(item, Future):
                item.result()
            else:
                yield item

    def run(self, command: str) -> CommandResult:
        """Run one command, such as "crash leader", and wait for its result."""
        return self._request(CommandResult, "run", command=command).wait()

    @contextmanager
    def fault(self, command: str) -> Iterator[Fault]:
        """Inject a fault, such as "isolate leader", for the duration of a `with` block."""
        key = next(self._fault_keys)
        start = self._request(Fault, "start_fault", command=command, key=key)
        try:
            yield start.wait()
        except BaseException:
            with suppress(LabStopped):  # the original exception explains more
                self._end_fault(key)
            raise
        self._end_fault(key)

    def _end_fault(self, key: int) -> None:
        if end := self._request_fault_end(key):
            end.wait()

    def heal(self) -> None:
        """Heal all faults, restart the nodes that are down, and wait until the cluster is ready. Data is kept."""
        self._request(NoneType, "heal").wait()

    def put(self, key: str, value: str | int, *, zone: str | None = None) -> None:
        """Write a key through a workload client."""
        self._request(NoneType, "put", key=key, value=str(value), zone=zone).wait()

    def get(
        self, key: str, *, mode: ReadMode = "linearizable", at: str | None = None, zone: str | None = None
    ) -> str | None:
        """Read a key through a workload client. Return None if it does not exist."""
        return self._request(CommandResult, "get", key=key, mode=mode, at=at, zone=zone).wait().value

    def latency(self) -> Mapping[str, Latency]:
        """Return the median latency of the workload's last few requests, for each zone that has clients."""
        return self._request(dict[str, Latency], "latency").wait()

    def finish(self) -> Report:
        """Heal all faults, run the final checks, stop the lab and return the report. Later calls return it again."""
        self._is_report_taken = True
        report = self._request_finish().wait()
        try:
            if report.passed and (idle := self._request_idle_faults()):
                self._report_idle_faults(idle.wait())
        finally:
            self._stop()
        return report
