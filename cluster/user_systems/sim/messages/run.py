"""`MessageRun`: one run of message nodes, which it connects to the engine of `faultline own`."""

import sys
from collections import Counter
from collections.abc import Iterable
from contextlib import closing
from functools import partial
from pathlib import Path

from cluster.core.types import SECOND, Micros, NodeId, Role
from cluster.telemetry.event_types.messages import SIMULATED_BODY_CHARS_MAX
from cluster.telemetry.events import Event, RoleReported
from cluster.user_systems.application.runtime import Wait
from cluster.user_systems.maelstrom.engine import Engine
from cluster.user_systems.protocol import control
from cluster.user_systems.protocol.message import Message
from cluster.user_systems.protocol.outbox import Outbox
from cluster.user_systems.sim.messages.loops import LOOP, LoopDetector
from cluster.user_systems.sim.messages.nodes import SimulatedNodes
from cluster.user_systems.sim.messages.pins import Pins
from cluster.user_systems.sim.run.commands import CommandRunner
from cluster.user_systems.sim.run.outcome import ProgramOutcome, RunStopped
from cluster.user_systems.sim.run.phases import Run
from cluster.user_systems.sim.run.strikes import Striker
from cluster.user_systems.sim.runtimes.turns import Turn
from cluster.user_systems.sim.setup import HOP_US

# A run that exceeds these limits is a message storm or a busy timer, and is stopped.
_MESSAGES_PER_NODE_S_MAX = 500
_MESSAGES_PER_NODE_OPERATION_MAX = 50
_TURNS_PER_NODE_S_MAX = 5_000
_FINISH_ALLOWANCE_S = 20


class MessageRun(Run):
    _engine: Engine
    _nodes: SimulatedNodes
    _commands: CommandRunner[Striker]

    def run(self, data_dir: Path) -> ProgramOutcome:
        launcher, setup, clock = self._launcher, self._setup, self.clock
        self._engine = Engine(
            control.RouterSpec(options=setup.options, nodes=setup.nodes, clients=setup.clients, seed=setup.seed),
            clock,
            Outbox(clock),
            self._rngs.open,
            self._create_generator,
            self._invariants,
        )
        self._engine.network.choose_delay = self._choose_delay
        self._engine.network.log.set_rate_limit(0 if self._listener is None else sys.maxsize)
        self._engine.network.log.body_chars_max = SIMULATED_BODY_CHARS_MAX
        self._engine.network.log.secrets = self._secrets
        self._pins = Pins(setup.pins, self._secrets)
        self._loops = LoopDetector(setup.nodes, setup.loop_stop)
        self._overrides = {override.message: override.delay_us for override in setup.overrides}
        self._delayed: list[Message] = []  # by an override
        self._sent_this_step = Counter[tuple[str, str]]()
        self._lines = 0
        node_s = len(setup.nodes) * (setup.duration_us // SECOND + _FINISH_ALLOWANCE_S)
        node_operations = len(setup.nodes) * len(setup.operations)
        self._lines_max = node_s * _MESSAGES_PER_NODE_S_MAX + node_operations * _MESSAGES_PER_NODE_OPERATION_MAX
        self._turns_max = node_s * _TURNS_PER_NODE_S_MAX + self._lines_max
        create_striker = partial(Striker, is_candidate=self._engine.is_candidate)
        self._nodes = SimulatedNodes(
            launcher,
            setup,
            data_dir,
            self._engine,
            clock,
            self._events.emit,
            self._record_turn,
            self._log_disk,
            self._report_crash,
            self._secrets,
        )
        self._commands = CommandRunner(
            setup, self._engine, self._nodes, self._checkers, self._events, clock, create_striker
        )
        self._events.listen(self._follow_leader)
        with closing(self._nodes):
            return self._run_phases(self._describe_lab())

    def _follow_leader(self, event: Event) -> None:
        if isinstance(event, RoleReported) and event.role == Role.LEADER.value:
            self._reach.record_leader(event.node)

    def _heal(self) -> None:
        super()._heal()
        # `Finish` ends all delays, which would silently shorten one that the user asked for.
        self._run_until(lambda: all(message.due_us <= self.clock.lab_us for message in self._delayed))
        is_random = not self._setup.script
        self._perform(self._checkers.recovery_wait.await_operations(self._describe_cluster(), is_one_of_many=is_random))

    def _perform(self, waits: Iterable[Wait]) -> None:
        for wait in waits:
            node_s = len(self._setup.nodes) * (wait.timeout_us // SECOND)
            self._lines_max += node_s * _MESSAGES_PER_NODE_S_MAX
            self._turns_max += node_s * _TURNS_PER_NODE_S_MAX
            super()._perform([wait])

    def _set_time(self, now_us: Micros) -> None:
        super()._set_time(now_us)
        self._sent_this_step.clear()
        self._rngs.open("services").restart(now_us)

    def _tick_engine(self) -> None:
        self._engine.tick(self._nodes.inspect_pipes)

    def _choose_delay(self, message: Message) -> Micros | None:
        if self._commands.is_striking:
            answers_read = self._engine.answers_read(message)
            self._commands.striker.observe(message, self.clock.lab_us - self._began_us, answers_read=answers_read)
        link = (message.sender, message.dest)
        self._sent_this_step[link] += 1
        self._rngs.open("network").restart(
            *link, *self._pins.apply(message, self.clock.lab_us, self._sent_this_step[link])
        )
        self._loops.record_send(message, self.clock.lab_us)
        if message.id not in self._overrides:
            return HOP_US
        message.is_manual = True
        delay_us = self._overrides[message.id]
        if delay_us is None:
            return None
        self._delayed.append(message)
        if message.forced_delay_us:
            message.forced_delay_us += max(0, delay_us)
        return HOP_US + max(0, delay_us)

    def _record_turn(self, node: NodeId, turn: Turn) -> None:
        super()._record_turn(node, turn)
        now_us = self.clock.lab_us
        self._lines += len(turn.lines)
        self._loops.record_turn(node, now_us, turn.wake)
        self._check_limits(now_us)

    def _check_limits(self, now_us: Micros) -> None:
        lines_left = self._lines_max - self._lines
        end_us = self._began_us + self._setup.duration_us
        if lines_left < 0 or self._loops.should_stop(lines_left, end_us, has_faults=bool(self._events.view.faults)):
            busiest = max(self._engine.network.types.items(), key=lambda entry: entry[1].sent)[0]
            cycle = self._loops.find_cycle()
            code = LOOP if cycle else "storm"
            reason = f"message {code}: {self._lines:,} messages in {now_us / SECOND:.1f} s, mostly {busiest}"
            raise RunStopped(reason, code, cycle)
        if self._turns > self._turns_max:
            reason = f"the nodes woke up {self._turns:,} times in {now_us / SECOND:.1f} s; slow their timers"
            raise RunStopped(reason, "busy-timer")
