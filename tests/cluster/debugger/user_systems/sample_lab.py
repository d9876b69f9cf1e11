"""Builds the events of a lab of three user-supplied nodes, as the supervisor and the router would report them."""

import json

from msgspec.structs import replace

from cluster.core.types import MS, SECOND
from cluster.debugger.user_systems.run import ObservedRun
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.telemetry import events as e
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.messages import MESSAGE_DELIVERED, MESSAGE_DROPPED, MessageRecord, MessagesLogged
from cluster.telemetry.event_types.reported_state import StateReported
from cluster.telemetry.event_types.run_results import CitedOperation, RunChecked
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import EMPTY

NODES = ("n0", "n1", "n2")
ZERO_US = 1_000_000_000


class SampleLab:
    """Each method appends events, one millisecond after the previous ones."""

    def __init__(self, nodes=NODES):
        self.now_us = ZERO_US
        self.records = {}
        opened = e.LabOpened(ZERO_US, "run", 7, nodes, nodes, "", 2, 8.0, "akka", 1, 1, 1, 1, 0.0, "1", ())
        self.events = [
            replace(opened, kind=traffic.KIND_USER_NODES, workload="broadcast", program="./node", log_dir="/logs")
        ]
        self.events += [e.ProcessChanged(self.tick(), node, "up", 4000, 1, "started") for node in nodes]
        self.events.append(traffic.PhaseChanged(self.tick(), traffic.PHASE_RUNNING))

    def tick(self, by_us=MS):
        self.now_us += by_us
        return self.now_us

    def add(self, event):
        self.events.append(event)
        return event

    @property
    def view(self):
        return fold_all(EMPTY, self.events)

    def run(self):
        run = ObservedRun(self.events[0], over=True)
        for event in self.events[1:]:
            run.add_event(event)
        run.merge_until(self.now_us)
        return run

    def send(self, sender, dest, body, state=MESSAGE_DELIVERED, cause=0, **fields):
        """Log a message, and return its ID."""
        number = len(self.records) + 1
        at_us = self.tick()
        text = json.dumps(body)
        kind = "input" if cause else "client" if sender.startswith("c") else "timer"
        record = MessageRecord(number, at_us, sender, sender, dest, body["type"], text, len(text), state, at_us)
        self._log(replace(record, **{"cause": cause, "cause_kind": kind, **fields}))
        return number

    def change(self, number, state, **fields):
        """Log an operator's change to a held message."""
        return self._log(replace(self.records[number], state=state, changed_us=self.tick(), is_manual=True, **fields))

    def _log(self, record):
        self.records[record.id] = record
        return self.add(MessagesLogged(self.now_us, (record,)))

    def stderr(self, node, text):
        return self.add(traffic.StderrLogged(self.tick(), (traffic.StderrLine(self.now_us, node, text),)))

    def partition(self):
        """Partition n0 from the other nodes, as fault 1."""
        self.add(e.FaultBegan(self.tick(), 1, "cut", "cut n0 | n1,n2", "", ("n0",), 0, "me"))
        pairs = [pair for peer in NODES[1:] for pair in (("n0", peer), (peer, "n0"))]
        links = tuple(LinkFault(source=source, target=target, cut=True) for source, target in pairs)
        self.add(e.FaultPlanChanged(self.now_us, FaultPlan(links=links), (("n1", "n2"), ("n0",))))

    def report(self, node, log=None, epoch=1, **fields):
        """Report a change of state at the time of the last event."""
        texts = {name: json.dumps(value) for name, value in fields.items()}
        return self.add(StateReported(self.now_us, node, epoch, texts, log))

    def elect(self, node, term):
        self.add(e.RoleReported(node, self.now_us, "leader", term, node, "sent append_entries to 2 nodes"))


def lost_broadcast():
    """n0 gossips 170 (m2), and then 17 (m4), which a partition drops. The checker reports the loss."""
    lab = SampleLab()
    request = lab.send("c1", "n0", {"type": "broadcast", "message": 170, "msg_id": 17})
    lab.send("n0", "n1", {"type": "gossip", "values": [170]}, cause=request)
    lab.partition()
    request = lab.send("c1", "n0", {"type": "broadcast", "message": 17, "msg_id": 18})
    lab.stderr("n0", "spreading 17")
    lab.send("n0", "n1", {"type": "gossip", "values": [17]}, MESSAGE_DROPPED, request, reason="partition", fault=1)
    lab.send("n0", "c1", {"type": "broadcast_ok", "in_reply_to": 18}, cause=request, cause_kind="request")
    lab.add(e.CheckStatusChanged(lab.tick(), "broadcast", "violated", "lost: [17]", 2))
    lab.add(RunChecked(lab.tick(), witness=("n1 never read 17",)))
    lab.add(traffic.PhaseChanged(lab.tick(), traffic.PHASE_FINISHED))
    return lab


def minority_write():
    """n0 acknowledges a write (m1) although only n1 received it. n2 then reads (m12) without it."""
    lab = SampleLab()
    lab.events[0] = replace(lab.events[0], workload="lin-kv")
    lab.stderr("n0", "long before")
    lab.tick(SECOND)
    lab.partition()
    write = lab.send("c1", "n0", {"type": "write", "key": 7, "value": 45, "msg_id": 1})
    for _ in range(5):
        lab.send("n0", "n2", {"type": "append", "entries": [[7, 45]]}, MESSAGE_DROPPED, reason="partition", fault=1)
    lab.send("n0", "n1", {"type": "append", "entries": [[7, 45]]})
    lab.send("n1", "n0", {"type": "append_ok"})
    lab.stderr("n0", "committing with 1 vote")
    acknowledged = lab.send("n0", "c1", {"type": "write_ok", "in_reply_to": 1})
    lab.send("n1", "n2", {"type": "append", "entries": [[7, 450]]})
    lab.send("n1", "n2", {"type": "append", "entries": [[8, 45]]})
    read = lab.send("c2", "n2", {"type": "read", "key": 7, "msg_id": 1})
    stale = lab.send("n2", "c2", {"type": "read_ok", "value": 3, "in_reply_to": 1})
    lab.send("n1", "n2", {"type": "append", "entries": [[7, 45]]})  # too late
    lab.send("n0", "n1", {"type": "append"}, MESSAGE_DROPPED, reason="partition", fault=1)
    lab.add(e.CheckStatusChanged(lab.tick(), "linearizable", "violated", "stale read", 2))
    operations = (CitedOperation(0, "c1", "n0", write, acknowledged), CitedOperation(1, "c2", "n2", read, stale))
    rows = [(each, (lab.records[each.request_id].sent_us - lab.events[0].at_us) / SECOND) for each in operations]
    witness = tuple(f"{began_s:.4f} to … s: {each.client} ran on {each.node}" for each, began_s in rows)
    lab.add(RunChecked(lab.tick(), witness=witness, cited=operations))
    return lab
