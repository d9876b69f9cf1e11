"""Runs the engine in virtual time, with nodes that are Python functions."""

import json
import random

from cluster.core.types import MS, SECOND
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.telemetry.event_types.messages import MessagesLogged
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.maelstrom.engine import Engine
from cluster.user_systems.maelstrom.initialization import PipeState
from cluster.user_systems.protocol import control
from cluster.user_systems.protocol.outbox import Clock, Outbox


def reply(request, **body):
    return {
        "src": request["dest"],
        "dest": request["src"],
        "body": {"type": request["body"]["type"] + "_ok", "in_reply_to": request["body"]["msg_id"], **body},
    }


def acknowledge_setup(message):
    """The default node: acknowledges `init` and `topology`, and ignores everything else."""
    body = message["body"]
    return reply(message) if isinstance(body, dict) and body.get("type") in ("init", "topology") else None


class Harness:
    """`create_node` returns a function from a message to the node's response, or to None."""

    def __init__(self, create_node=lambda: acknowledge_setup, nodes=3, clients=3, seed=1, invariants=(), **options):
        self.names = tuple(f"n{number}" for number in range(nodes))
        self.options = UserNodeOptions(command=(b"node",), **options)
        self.clock = Clock()
        self.clock.lab_us = self.clock.machine_us = SECOND
        spec = control.RouterSpec(options=self.options, nodes=self.names, clients=clients, seed=seed)
        self.engine = Engine(
            spec, self.clock, Outbox(self.clock), lambda name: random.Random(f"{seed} {name}"), invariants=invariants
        )
        self.nodes = {name: create_node() for name in self.names}
        self.not_reading = set()
        self.pipes = PipeState()
        self.reports = []
        self.received = {name: [] for name in self.names}
        self._last_request = 0
        for name in self.names:
            self.engine.connect(name, 1, 100)
        self.settle()
        self.received = {name: [] for name in self.names}

    def write(self, node, dest, body, src=""):
        self.write_lines(node, json.dumps({"src": src or node, "dest": dest, "body": body}).encode())

    def write_lines(self, node, *lines):
        self.engine.receive(node, list(lines))
        self.settle()

    def settle(self):
        network = self.engine.network
        self.engine.advance()
        while readers := [name for name in self.names if network.inboxes[name].buffer and name not in self.not_reading]:
            for name in readers:
                inbox = network.inboxes[name]
                data = bytes(inbox.buffer)
                inbox.consume(len(data), self.clock.lab_us)
                for line in data.splitlines():
                    self.received[name].append(line)
                    if (response := self.nodes[name](json.loads(line))) is not None:
                        self.engine.receive(name, [json.dumps(response).encode()])
            self.engine.advance()
        network.release_throttled()
        self.reports += self.engine.outbox.take()

    def run(self, duration_us, step_us=10 * MS):
        for _ in range(duration_us // step_us):
            self.clock.machine_us += step_us
            self.clock.lab_us += step_us
            self.settle()
            self.engine.tick(lambda node: self.pipes)
            self.engine.confirm_finish()
        self.settle()

    def command(self, text):
        """Run a command, advancing time if it needs some, and return its response."""
        self._last_request += 1
        self.engine.execute(control.RunCommand(self._last_request, text))
        self.settle()
        for _ in range(1_000):
            for response in self.of_type(control.Response):
                if response.request_id == self._last_request:
                    return response
            self.run(100 * MS, 50 * MS)
        raise AssertionError(f"no response to {text}")

    def set_faults(self, *pairs, **fault):
        self.engine.network.set_plan(FaultPlan(links=tuple(LinkFault(*pair, fault_id=7, **fault) for pair in pairs)))

    def bodies(self, node):
        return [json.loads(line)["body"] for line in self.received[node]]

    def of_type(self, kind):
        reports = (report.event if isinstance(report, control.Telemetry) else report for report in self.reports)
        return [report for report in reports if isinstance(report, kind)]

    @property
    def problems(self):
        return self.of_type(control.Problem)

    @property
    def history(self):
        return [line for batch in self.of_type(control.Operations) for line in batch.lines]

    def records(self):
        self.run(10 * MS)
        return {record.id: record for event in self.of_type(MessagesLogged) for record in event.records}
