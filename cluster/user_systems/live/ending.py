"""`RunEnding`: waits for the programs of a live lab to recover, and then runs the final reads and checks."""

import signal

from cluster.check.violation import VIOLATED
from cluster.clock.monotonic import now_us
from cluster.commands.verbs.user_nodes import Finish
from cluster.core.types import NodeId
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.fleet import Fleet
from cluster.telemetry.control import SetRate
from cluster.telemetry.event_types import traffic
from cluster.telemetry.specs import UserNodeOptions
from cluster.telemetry.view import ClusterView
from cluster.user_systems.application.restarts import RESTART_REASON
from cluster.user_systems.application.runtime import Runtime, Wait
from cluster.user_systems.checking.checkers import UserNodeCheckers
from cluster.user_systems.checking.recovery_wait import Cluster
from cluster.user_systems.live.exits import ExitHandler
from cluster.user_systems.live.launcher import UserNodeLauncher
from cluster.user_systems.live.live_actions import LiveActions
from cluster.user_systems.live.phases import Phases
from cluster.user_systems.live.router_link import RouterLink
from cluster.user_systems.protocol import control
from cluster.user_systems.targets import kind_of


class RunEnding:
    """Call `run` when all faults are healed and the workload has stopped."""

    def __init__(
        self,
        options: UserNodeOptions,
        *,
        launcher: UserNodeLauncher,
        fleet: Fleet,
        router: RouterLink,
        phases: Phases,
        event_hub: EventHub,
        checkers: UserNodeCheckers,
        actions: LiveActions,
        exits: ExitHandler,
        is_recorded: bool,
    ) -> None:
        self._launcher = launcher
        self._fleet = fleet
        self._router = router
        self._phases = phases
        self._event_hub = event_hub
        self._checkers = checkers
        self._actions = actions
        self._exits = exits
        self._is_recorded = is_recorded
        self._target = launcher.target
        self._ready_timeout_us = options.init_timeout_us
        self._is_application = kind_of(options.servers).is_application

    async def run(self) -> None:
        await self._actions.finish(self._ready_timeout_us)
        if self._is_application:
            await self._end_application()
        else:
            await self._event_hub.wait_until(self._have_nodes_recovered, self._ready_timeout_us)
        await self._await_recovery()
        response = await self._router.request(lambda number: control.RunCommand(number, Finish().canonical()))
        if response.is_ok:
            is_violated = any(check.state == VIOLATED for check in self._event_hub.view.checks.values())
            for wait in self._checkers.application.ending.list_last_steps(is_violated=is_violated):
                await self._perform(wait)
            notes = [*response.text.splitlines(), *self._exits.list_notes(), *self._describe_omissions()]
            await self._checkers.finish([*notes, *self._target.notes])
            if self._phases.current == traffic.PHASE_FINISHING:
                self._phases.enter(traffic.PHASE_FINISHED)

    async def _await_recovery(self) -> None:
        cluster = Cluster(
            set_rate=lambda rate: self._router.send(SetRate(rate)),
            is_violated=lambda: self._checkers.is_violated,
            has_missing_node=self._has_missing_node,
            report=self._checkers.report_problem,
        )
        recovery = self._checkers.recovery_wait
        if not self._checkers.effects.were_messages_manipulated:  # the user may still hold the missing messages
            for wait in recovery.await_operations(cluster):
                await self._perform(wait)
        for wait in recovery.await_one_leader(cluster):
            await self._perform(wait)
        await self._perform(Wait(0, lambda: True))  # nothing is awaited any more

    def _has_missing_node(self) -> bool:
        nodes = self._event_hub.view.nodes
        return any(node.process != "up" for name, node in nodes.items() if name not in self._target.drivers)

    async def _end_application(self) -> None:
        runtime = Runtime(
            now_us=now_us,
            are_ready=lambda: self._have_nodes_recovered(self._event_hub.view),
            is_running=self._fleet.has_process,
            stays_down=lambda node: not self._fleet.should_run(node) and node not in self._exits.restarting,
            stop_drivers=self._stop_drivers,
            restart=self._restart,
            read_work=lambda: self._checkers.application.latest_work,
            report=self._checkers.report_problem,
        )
        for wait in self._checkers.application.ending.list_steps(runtime):
            await self._perform(wait)

    async def _perform(self, wait: Wait) -> None:
        reason = "" if wait.until() else wait.reason
        if reason != self._event_hub.view.traffic.awaited and not self._phases.is_aborted:
            self._event_hub.emit(traffic.PhaseChanged(now_us(), traffic.PHASE_FINISHING, reason))
        await self._event_hub.wait_until(lambda _: wait.until(), wait.timeout_us)

    def _restart(self, node: NodeId) -> None:
        self._fleet.set_running(node, False, RESTART_REASON)
        self._launcher.start_node(node, RESTART_REASON)

    def _stop_drivers(self) -> None:
        self._launcher.held_down.update(self._target.drivers)
        for node in self._target.drivers:
            if self._fleet.has_process(node):
                stop_signal = signal.Signals(self._target.programs[node].stop_signal or signal.SIGTERM)
                self._event_hub.emit(traffic.DriverStopped(now_us(), node, stop_signal.name))
            self._launcher.stop_node(node, "the work ended")

    def _describe_omissions(self) -> list[str]:
        """Return a note for each log that the rate limits cut short in the recording."""
        view = self._event_hub.view.traffic
        omitted = {
            "messages": view.messages_skipped,
            "requests": view.requests.skipped,
            "stderr lines": view.stderr_skipped,
        }
        return [
            f"the recording omits {count} {name} that exceeded the rate limit"
            for name, count in omitted.items()
            if count and self._is_recorded
        ]

    def _have_nodes_recovered(self, view: ClusterView) -> bool:
        return not self._exits.restarting and all(
            (node.process == "up" and node.epoch == self._fleet.epoch(name) and not self._fleet.is_stopping(name))
            or not self._fleet.should_run(name)
            for name, node in view.nodes.items()
        )
