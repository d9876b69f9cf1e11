"""Generates traces of the example Raft in this process, and reports them to `NodeStates` in different styles."""

import importlib.util
import io
import json
import random
import sys
from types import SimpleNamespace
from typing import NamedTuple
from unittest.mock import patch

from cluster.core.types import MS
from cluster.examples import node as library
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types.reported_state import StateViolated
from cluster.user_systems.protocol import control
from cluster.user_systems.protocol.outbox import Clock, Outbox
from cluster.user_systems.states.leader import LeaderTracker
from cluster.user_systems.states.node_states import NodeStates

STEPS = 200
STEP_US = 40 * MS  # longer than a burst


class Turn(NamedTuple):
    node: str
    cause: str  # "start", "message" or "timer"
    state: dict
    sent: list


def load_raft(path):
    spec = importlib.util.spec_from_file_location("raft", path)
    module = importlib.util.module_from_spec(spec)
    with patch.dict(sys.modules, node=library):
        spec.loader.exec_module(module)
    module.open = lambda *_: io.BytesIO()
    module.time = SimpleNamespace(monotonic=lambda: 0)  # the generator decides when a timer fires
    return module


class Generator:
    """Runs the nodes on a network that reorders and loses messages, and isolates one node at a time."""

    def __init__(self, module, names, seed):
        self.module = module
        self.names = names
        self.rng = random.Random(seed)
        self.rafts = {}
        self.in_flight = []
        self.sent = []
        self.isolated = None
        self.turns = []

    def run(self):
        for name in self.names:
            self.start(name)
        actions = (self.deliver, self.replicate, self.write, self.campaign, self.start, self.isolate)
        while len(self.turns) < STEPS:
            (action,) = self.rng.choices(actions, (40, 14, 10, 2, 1, 1))
            action(self.rng.choice(self.names))
        return self.turns

    def start(self, name):
        node = library.Node()
        node.id = name
        node.peers = [each for each in self.names if each != name]
        node.log = lambda _: None
        node.send = lambda dest, body, src="": self.sent.append({"src": src or name, "dest": dest, "body": body})
        storage = self.rafts[name].storage if name in self.rafts else self.module.Storage(None)
        raft = self.rafts[name] = self.module.Raft(node, storage, False)
        node.on("request_vote", raft.on_request_vote)
        node.on("request_vote_res", raft.on_vote)
        node.on("append_entries", raft.on_append_entries)
        self.end_turn(name, "start")

    def isolate(self, name):
        self.isolated = None if self.isolated else name

    def deliver(self, _name):
        if self.in_flight:
            # Mostly a recent message, so that others become very late.
            count = len(self.in_flight)
            message = self.in_flight.pop(-1 - min(self.rng.randrange(count), self.rng.randrange(count)))
            if self.isolated not in (message["src"], message["dest"]):
                self.rafts[message["dest"]].node._dispatch(message)
                self.end_turn(message["dest"], "message")

    def replicate(self, name):
        if (raft := self.rafts[name]).role == "leader":
            raft.heartbeat_due[self.rng.choice(raft.node.peers)] = 0
            raft.tick()
            self.end_turn(name, "timer")

    def write(self, name):
        if (raft := self.rafts[name]).role == "leader":
            number = len(self.turns)
            body = {"type": self.rng.choice(("read", "write")), "key": 0, "value": number, "msg_id": number}
            raft.on_client_request({"src": "c1", "body": body})
            self.end_turn(name, "message")

    def campaign(self, name):
        if self.rafts[name].role != "leader":
            self.rafts[name].start_election()
            self.end_turn(name, "timer")

    def end_turn(self, name, cause):
        raft = self.rafts[name]
        storage = raft.storage
        state = {"term": storage.term, "voted_for": storage.voted_for, "role": raft.role, "commit": raft.commit_index}
        self.turns.append(Turn(name, cause, {**state, "log": storage.log[1:]}, self.sent))
        self.in_flight += [each for each in self.sent if each["dest"] in self.names]
        self.sent = []


def generate(module, node_count, seed):
    generator = Generator(module, [f"n{number}" for number in range(node_count)], seed)
    try:
        return generator.run()
    except IndexError:  # a planted bug has corrupted a log
        return generator.turns


class Style(NamedTuple):
    """How the nodes report."""

    source: str = "lines"  # or "watches"; in real time, "before sending" or "after sending"
    fields: str = "whole"  # or "changes", or "split" for one change in each line
    log: str = "list"  # or "from"; compacted: "first", or "indexed" for entries with their own index
    types: str = "original"  # or "renamed", or "uniform"

    @property
    def is_real_time(self):
        return self.source.endswith("sending")


class Reporter:
    def __init__(self, names, style):
        self.style = style
        self.clock = Clock()
        self.outbox = Outbox(self.clock)
        leaders = LeaderTracker(len(names), "", "term", self.clock, self.outbox)
        self.states = NodeStates(names, (), leaders, self.clock, self.outbox)
        self.last = {}
        self.logs = dict.fromkeys(names, [])  # noqa: RUF024 - never modified
        self.snapshots = dict.fromkeys(names, 0)

    def play(self, number, turn):
        self.wait_until(number * STEP_US)
        if turn.cause == "start":
            self.states.end_process(turn.node)
            self.states.start_process(turn.node, number)
            self.last[turn.node] = {}
        if self.style.source == "after sending":
            self.send(turn)
        for update in self.list_updates(turn):
            if self.style.source == "watches":
                self.states.read_watches(turn.node, json.dumps(update), {})
            else:
                read = self.states.receive_line if self.style.is_real_time else self.states.read_line
                assert read(turn.node, f"faultline-state {json.dumps(update)}")
        if not self.style.is_real_time:
            self.states.end_step(turn.node, had_input=turn.cause == "message", is_settled=True)
        if self.style.source != "after sending":
            self.send(turn)

    def wait_until(self, at_us):
        self.clock.machine_us = self.clock.lab_us = at_us
        self.states.tick()

    def send(self, turn):
        for message in turn.sent:
            kind = message["body"]["type"]
            if message["dest"] != "c1":
                kind = {"original": kind, "renamed": kind[::-1], "uniform": "raft"}[self.style.types]
            is_response = "in_reply_to" in message["body"]
            self.states.tracker.record_message(
                turn.node, message["dest"], kind, self.clock.machine_us, is_response=is_response
            )

    def list_updates(self, turn):
        state = {**turn.state, "log": self.format_log(turn)}
        changes = {name: value for name, value in state.items() if self.last[turn.node].get(name, ...) != value}
        self.last[turn.node] = state
        if self.style.fields == "split":
            return [{name: value} for name, value in changes.items()]
        return [state] if self.style.fields == "whole" else [changes] * bool(changes)

    def format_log(self, turn):
        log = turn.state["log"]
        old = self.logs[turn.node]
        self.logs[turn.node] = log
        kept = next((n for n, entry in enumerate(old) if log[n : n + 1] != [entry]), len(old))
        if self.style.log == "list" or (self.style.log == "from" and turn.cause == "start"):
            return log
        if self.style.log == "from":
            return {"from": kept + 1, "entries": log[kept:]}
        # A node compacts all that it had committed before this step. A bug can still reach into the snapshot.
        size = self.snapshots[turn.node] = min(
            kept, max(self.snapshots[turn.node], self.last[turn.node].get("commit", 0))
        )
        if self.style.log == "first":
            return {"first": size + 1, "entries": log[size:]}
        return [{**entry, "index": index} for index, entry in enumerate(log[size:], size + 1)]


def judge(turns, style):
    """Return the check, the node and the step of the first violation, or None."""
    reporter = Reporter(sorted({turn.node for turn in turns}), style)
    for number, turn in enumerate(turns, 1):
        reporter.play(number, turn)
    reporter.wait_until((len(turns) + 100) * STEP_US)
    reports = reporter.outbox.take()
    assert not [each for each in reports if isinstance(each, control.Problem)]
    events = (each.event for each in reports if isinstance(each, control.Telemetry))
    found = next((event for event in events if isinstance(event, StateViolated)), None)
    return found and (display_check(found.check_name), found.node, found.at_us // STEP_US)
