"""`ProgramOrder`: starts and stops the programs of a live lab in the order of their dependencies."""

import asyncio
from collections.abc import Callable, Iterable
from contextlib import suppress

from cluster.clock.lab_clock import LabClock
from cluster.core.types import SECOND, Micros, NodeId
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.fleet import Fleet
from cluster.telemetry.event_types import traffic
from cluster.telemetry.view import ClusterView
from cluster.text.stderr_errors import quote_last_line
from cluster.user_systems.live.launcher import UserNodeLauncher
from cluster.user_systems.live.phases import Phases
from cluster.user_systems.live.router_link import RouterLink
from cluster.user_systems.protocol import control

FOREVER_US: Micros = 365 * 86_400 * SECOND
STOP_TIMEOUT_S = 8.0  # for all graceful shutdowns at the end of the run


class ProgramOrder:
    """`read_log` returns the last lines that a process has logged since its latest start."""

    def __init__(
        self,
        *,
        launcher: UserNodeLauncher,
        fleet: Fleet,
        router: RouterLink,
        phases: Phases,
        event_hub: EventHub,
        clock: LabClock,
        tasks: asyncio.TaskGroup,
        read_log: Callable[[str], list[str]],
        ready_timeout_us: Micros,
    ) -> None:
        self._launcher = launcher
        self._fleet = fleet
        self._router = router
        self._phases = phases
        self._event_hub = event_hub
        self._clock = clock
        self._tasks = tasks
        self._read_log = read_log
        self._ready_timeout_us = ready_timeout_us
        self._target = launcher.target
        self._finished_steps: set[str] = set()

    async def start_all(self) -> None:
        """Start each node and setup step after its dependencies, and wait for all. The router reports a slow node."""
        programs = {
            name: each
            for name, each in self._target.programs.items()
            if not (each.is_adapter or each.is_action or name in self._target.drivers)
        }
        waiting = [name for name in programs if name not in self._target.attached]

        def list_startable(view: ClusterView) -> list[NodeId]:
            return [node for node in waiting if self._are_up(view, programs[node].depends_on)]

        while waiting:
            await self._event_hub.wait_until(lambda view: bool(list_startable(view)), FOREVER_US)
            if self._phases.current != traffic.PHASE_STARTING:
                return
            for node in list_startable(self._event_hub.view):
                waiting.remove(node)
                self._launcher.start_node(node, "started")
                if programs[node].is_setup_step:
                    self._tasks.create_task(self._limit_setup_step(node))
        await self._event_hub.wait_until(lambda view: self._are_up(view, programs), FOREVER_US)
        if self._target.servers:
            await self._router.request(control.AwaitCluster)

    def _are_up(self, view: ClusterView, processes: Iterable[str]) -> bool:
        """Return whether the nodes among `processes` are up, and the setup steps have succeeded."""
        return all(
            view.nodes[name].process == "up" if name in view.nodes else name in self._finished_steps
            for name in processes
        )

    async def _limit_setup_step(self, step: str) -> None:
        await self._clock.sleep(self._ready_timeout_us)
        if step not in self._finished_steps:
            log = self._launcher.log_path(step)
            quote = quote_last_line(self._read_log(step))
            self._phases.fail(
                f"the setup step {self._target.programs[step].name} did not finish within "
                f"{self._ready_timeout_us / SECOND:g} s (ready_timeout){quote} (see {log})"
            )

    def record_finished_step(self, step: str) -> None:
        self._fleet.expect_exit(step)
        self._finished_steps.add(step)

    async def stop_all(self) -> None:
        """Shut down the servers that have a stop signal, each before those that it depends on."""
        programs = self._target.programs
        for name in programs:  # a program may exit when a server that it uses stops
            self._fleet.expect_exit(name)
        running = {name for name, program in programs.items() if program.stop_signal}
        with suppress(TimeoutError):
            async with asyncio.timeout(STOP_TIMEOUT_S):
                while running:
                    last = running.difference(*(programs[name].depends_on for name in running))
                    running -= last
                    for name in last:
                        self._launcher.stop_node(name, "the lab ended")
                    await self._fleet.wait_for_exit(last)
