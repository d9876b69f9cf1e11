"""A simulated cluster whose view has the heartbeat reports of a live lab."""

from __future__ import annotations

from unittest.mock import patch

from msgspec.structs import replace

from cluster.commands import parse
from cluster.commands.tuning import Tuning
from cluster.core.detect.detector import FailureDetector
from cluster.core.types import SECOND
from cluster.node.heartbeat_log import HeartbeatLog
from cluster.sim.commands import execute_command
from cluster.sim.setup import Setup
from cluster.sim.world import World
from cluster.telemetry.fold import fold
from cluster.telemetry.history_line import HistoryLine
from cluster.telemetry.node_state import build_node_state
from cluster.telemetry.report_interval import report_interval_us
from cluster.telemetry.view import EMPTY
from tests.cluster.sim.worlds import run_until


class SimulatedLab:
    """Starts with five quiet seconds. `on_report` is called with each host that has just reported."""

    def __init__(self, seed, nodes=5, **tuning):
        self.view = EMPTY
        self.on_report = lambda host: None
        self._logs = {}
        tuning = {"detector": "akka", **tuning}  # any setting selects the live gossip rate
        setup = Setup(seed=seed, nodes=nodes, schedule=(), uniform_environment=True, tuning=tuple(tuning.items()))
        self.world = World(setup, self._listen)
        self.world.begin()
        self._report()
        self.run("workload off", 5)

    def _listen(self, event):
        if not isinstance(event, HistoryLine):
            self.view = fold(self.view, event)

    def _log_of(self, detector):
        if detector not in self._logs:
            self._logs[detector] = HeartbeatLog(self.view.tuning)
        return self._logs[detector]

    def _report(self, _=None):
        world = self.world
        for host in world.hosts.values():
            if host.replica is None or host.paused:
                continue
            now = host.node_time_us()
            log = self._log_of(host.replica.detector)
            log.tuning = Tuning.from_policy(world.policy)
            metrics = replace(host.metrics(now), heartbeats=log.take_report(host.replica.detector, now))
            self._listen(build_node_state(host.replica, metrics, now, world.now))
            self.on_report(host)
        world.call_later(report_interval_us(len(world.hosts)), self._report, None)

    def run(self, command, seconds):
        """Run a command, if any, let time pass, and return the new suspicions."""
        began_us = self.world.now
        record = FailureDetector.record_heartbeat

        def record_and_log(detector, subject, now):
            record(detector, subject, now)
            self._log_of(detector).record([subject], now)

        with patch.object(FailureDetector, "record_heartbeat", record_and_log):
            if command:
                execute_command(self.world, parse(command))
            assert run_until(self.world, lambda: self.world.now >= began_us + seconds * SECOND, 10**7)
        return [verdict for verdict in self.view.verdicts if verdict.is_suspected and verdict.at_us >= began_us]
