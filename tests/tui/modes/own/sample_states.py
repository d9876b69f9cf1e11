"""Sample labs whose nodes report state, or spread a broadcast value."""

from msgspec.structs import replace

from cluster.core.types import MS, SECOND
from cluster.telemetry import events as e
from cluster.telemetry.event_types.messages import MESSAGE_DROPPED
from cluster.telemetry.event_types.reported_state import ReportedLog, StateFact, StateViolated
from cluster.telemetry.event_types.traffic import TrafficCounted
from tests.cluster.debugger.user_systems.sample_lab import NODES, SampleLab


def log_of(*terms):
    runs = [e.TermRun(index, term) for index, term in enumerate(terms, 1) if term not in terms[: index - 1]]
    return ReportedLog(1, len(terms), tuple(runs))


def divergent_logs():
    """n0 leads term 1 and is partitioned. n1 wins term 2, and both commit a different third entry."""
    lab = SampleLab()
    lab.events[0] = replace(lab.events[0], workload="lin-kv")
    for node in NODES:
        role = "leader" if node == "n0" else "follower"
        lab.report(node, log_of(1, 1), role=role, term=1, voted_for="n0", commit=2, suspects=[])
    lab.elect("n0", 1)
    lab.tick(2 * SECOND)
    lab.partition()
    lab.report("n0", log_of(1, 1, 1, 1), commit=3, note="in doubt")
    earlier = StateFact(lab.now_us, "n0", "commits entry 3 of term 1")
    lab.tick(500 * MS)
    lab.report("n1", role="candidate", term=2, voted_for="n1", suspects=["n0"])
    lab.send("n1", "n0", {"type": "request_vote", "term": 2}, MESSAGE_DROPPED, reason="partition", fault=1)
    request = lab.send("n1", "n2", {"type": "request_vote", "term": 2})
    lab.report("n2", term=2, voted_for="n1", suspects=["n0", "n1"])
    lab.send("n2", "n1", {"type": "request_vote_ok", "term": 2}, cause=request)
    lab.report("n1", log_of(1, 1, 2), role="leader")
    lab.elect("n1", 2)
    lab.send("c1", "n1", {"type": "read", "key": 0})
    lab.send("n1", "n2", {"type": "append_entries", "term": 2})
    lab.report("n2", log_of(1, 1, 2))
    lab.tick()
    lab.report("n1", commit=3)
    facts = (earlier, StateFact(lab.now_us, "n1", "commits entry 3 of term 2"))
    lab.add(StateViolated(lab.now_us, "n1", "state-machine-safety", facts))
    lab.add(e.CheckStatusChanged(lab.now_us, "state-machine-safety", "violated", "entry 3 differs", 2))
    lab.add(TrafficCounted(lab.tick(SECOND)))
    return lab


def relayed_value():
    """A client broadcasts 7 to n0 (m1), which sends it to n1 (m2). A partition drops the copy for n2."""
    lab = SampleLab()
    request = lab.send("c1", "n0", {"type": "broadcast", "message": 7, "msg_id": 1})
    lab.send("n0", "n1", {"type": "gossip", "values": [7]}, cause=request)
    lab.partition()
    lab.send("n0", "n2", {"type": "gossip", "values": [7]}, MESSAGE_DROPPED, request, reason="partition", fault=1)
    return lab
