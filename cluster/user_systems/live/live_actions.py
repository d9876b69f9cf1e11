"""`LiveActions`: runs actions in real time. Each command is a process of the fleet, so none outlives the lab."""

import asyncio
import signal
from collections.abc import Sequence

from cluster.clock.lab_clock import LabClock
from cluster.core.types import Micros, NodeId
from cluster.lab.supervisor.fleet import Fleet
from cluster.processes.exits import TAIL_BYTES, log_size, read_log_tail
from cluster.processes.zygote import Exited, Refused
from cluster.server_file.model import Server
from cluster.user_systems.live.launcher import UserNodeLauncher
from cluster.user_systems.programs.target import action_process_name
from cluster.user_systems.router.launcher import EXIT_CANNOT_EXECUTE
from cluster.user_systems.servers.actions import ActionLab, ActionRunner


class LiveActions(ActionRunner):
    def __init__(self, lab: ActionLab, fleet: Fleet, launcher: UserNodeLauncher, clock: LabClock) -> None:
        super().__init__(lab)
        self._fleet = fleet
        self._launcher = launcher
        self._clock = clock
        self._statuses: dict[str, asyncio.Future[int]] = {}

    def record_exit(self, process: str, report: Exited | Refused) -> None:
        """Mark the exits that actions cause as expected. Call this before the fleet handles the report."""
        status = report.status if isinstance(report, Exited) else EXIT_CANNOT_EXECUTE
        if process in self._statuses:
            self._fleet.expect_exit(process)
            if not self._statuses[process].done():
                self._statuses[process].set_result(status)
        elif process in self._states and status != -signal.SIGKILL and not self._fleet.is_stopping(process):
            lines = [line.text for line in self._lab.events.view.traffic.stderr.get(process, ())]
            state = self.excuse_exit(process, status, lines)
            self._fleet.expect_exit(process, f"exited with {status} ({state})")

    async def _run_command(
        self, server: Server, command: Sequence[str], timeout_us: Micros
    ) -> tuple[int | None, list[str]]:
        process = action_process_name(server.node)
        log = self._launcher.log_path(process)
        offset = log_size(log)
        self._statuses[process] = asyncio.get_running_loop().create_future()
        self._launcher.extra_args[process] = command
        self._fleet.set_running(process, True, "started")
        try:
            status = await self._clock.wait_for(self._statuses[process], timeout_us)
        except TimeoutError:
            status = None
        finally:
            self._fleet.set_running(process, False, "timed out")
        await self._fleet.wait_for_exit([process])
        return status, list(read_log_tail(log, offset, TAIL_BYTES))

    async def _hold_down(self, node: NodeId, reason: str) -> None:
        self._launcher.held_down.add(node)
        self._fleet.set_running(node, False, reason)
        await self._fleet.wait_for_exit([node])

    def _release(self, node: NodeId) -> None:
        self._launcher.held_down.discard(node)
        if not self._lab.faults.table.is_crashed(node):
            self._launcher.start_node(node, "restarted by an action")

    def _replace(self, node: NodeId, extra_args: Sequence[str]) -> None:
        self._launcher.erase_data(node)
        self._launcher.extra_args[node] = extra_args

    async def _sleep(self, duration_us: Micros) -> None:
        await self._clock.sleep(duration_us)
