"""`RestartTest`: restarts the workers that have stopped working, to see whether work was waiting for them.

Silence alone proves nothing, because a loader that has finished is silent too. The restart can spoil the data, so it
comes after the checks.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from cluster.core.types import SECOND, Micros
from cluster.server_file.model import Server
from cluster.telemetry.applications.activity import Activity
from cluster.user_systems.application.runtime import POLL_US, Runtime, Wait

RESTART_REASON: Final = "restarted, to see whether it was stuck"
_TASKS_MIN: Final = 2  # one can be a number that two requests share by chance


class RestartTest:
    """Perform each `Wait` of `list_steps`, and then ask what each of the `workers` has done since its restart."""

    def __init__(self, servers: Sequence[Server], workers: Collection[str], runtime: Runtime) -> None:
        self._nodes = [server.node for server in servers if server.group in workers]
        self._workers = workers
        self._runtime = runtime
        self._before = self._read_activities()
        self._after = self._before

    def _read_activities(self) -> dict[str, Activity]:
        activities = {each.caller: each for each in self._runtime.read_work().activities if not each.shape}
        return {name: activities.get(name) or Activity(caller=name) for name in self._workers}

    def list_steps(self, timeout_us: Micros) -> Iterator[Wait]:
        for node in self._nodes:
            self._runtime.restart(node)
        reason = f"waiting up to {timeout_us // SECOND} s to see whether a restart makes a silent worker work again"
        for _ in range(timeout_us // POLL_US):
            if all(map(self.has_done_tasks, self._workers)):
                return
            yield Wait(POLL_US, reason=reason)
            self._after = self._read_activities()

    def has_been_answered(self, worker: str) -> bool:
        return self._after[worker].answers.last_us > self._before[worker].answers.last_us

    def has_succeeded(self, worker: str) -> bool:
        return self._after[worker].successes.count > self._before[worker].successes.count

    def has_written_anew(self, worker: str) -> bool:
        return self._after[worker].new_writes > self._before[worker].new_writes

    def has_done_tasks(self, worker: str) -> bool:
        return self._after[worker].tasks >= self._before[worker].tasks + _TASKS_MIN
