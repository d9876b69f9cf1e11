"""A simulated cluster whose view has the heartbeat reports of a live lab."""

from cluster.commands import parse
from cluster.core.types import SECOND
from cluster.sim.branches.lab_reporter import LabReporter
from cluster.sim.faults.commands import execute_command
from cluster.sim.setup import STEPS_MAX, Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.turn_recorder import TurnRecorder
from cluster.telemetry.events import NodeState
from cluster.telemetry.fold import fold
from cluster.telemetry.view import EMPTY


class SimulatedLab:
    """Starts with five quiet seconds. `on_report` is called with each host that has just reported."""

    def __init__(self, seed, nodes=5, **tuning):
        self.view = EMPTY
        self.on_report = lambda host: None
        settings = tuple({"detector": "akka", **tuning}.items())  # any setting selects the live gossip rate
        setup = Setup(seed=seed, nodes=nodes, steps=STEPS_MAX, schedule=(), uniform_environment=True, tuning=settings)
        self._run = SteppedRun(setup, turn_recorder=TurnRecorder(lambda record: None, LabReporter(self._listen)))
        self.world = self._run.world
        self.run("workload off", 5)

    def _listen(self, event):
        self.view = fold(self.view, event)
        if isinstance(event, NodeState):
            self.on_report(self.world.hosts[event.node])

    def run(self, command, seconds):
        """Run a command, if any, let time pass, and return the new suspicions."""
        began_us = self.world.now
        if command:
            execute_command(self.world, parse(command))
        while self.world.now < began_us + seconds * SECOND:
            self._run.advance(1)
            assert not self._run.is_finished, self._run.violation
        return [verdict for verdict in self.view.verdicts if verdict.is_suspected and verdict.at_us >= began_us]
