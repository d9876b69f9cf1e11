"""Three complete nodes on loopback: elections, requests, and behaviour under each type of fault."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from cluster.clock.monotonic import now_us
from cluster.core.effects import Effect, OperatorCommand, ReplicaInput
from cluster.core.errors import UsageError
from cluster.core.kv.ops import Cas, Get, Put
from cluster.core.policy import RaftPolicy
from cluster.core.raft.roles import RoleEvent
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.faults.plan import FaultPlan, LinkFault, NodeFault
from cluster.lab.node.node import EXIT_DEFECT, EXIT_ENVIRONMENT, EXIT_OK
from cluster.lab.workload.connection import Connection
from cluster.telemetry.control import NodeRequest
from cluster.telemetry.events import ClockGap, DiskStalled, RoleReported
from tests.cluster.lab.node.lab import Nodes, Supervisor, poll_until
from tests.marks import interpreted

pytestmark = pytest.mark.exhaustive

TRIO = ["n1", "n2", "n3"]


@contextlib.contextmanager
def client_of(nodes: Nodes, node: NodeId) -> Iterator[Connection]:
    spec = nodes.specs[node]
    client = Connection("c1", spec.ports[node], spec.secret)
    yield client
    client.close()


def isolation(version: int, node: NodeId) -> FaultPlan:
    """Build a partition between `node` and all other nodes."""
    others = [each for each in TRIO if each != node]
    links = [LinkFault(node, each, cut=True) for each in others] + [LinkFault(each, node, cut=True) for each in others]
    return FaultPlan(version, tuple(links))


def has_stalled(supervisor: Supervisor, since: int) -> bool:
    """Return whether a node has reported a stall, which can cause an election, from event number `since` on."""
    return any(isinstance(event, ClockGap | DiskStalled) for event in supervisor.events[since:])


async def test_three_nodes_elect_a_leader_and_serve(trio: Nodes, supervisor: Supervisor) -> None:
    leader = await supervisor.leader(TRIO)
    assert (await trio.request(Put("k", "1"))).outcome == "ok"
    assert (await trio.request(Get("k"))).value == "1"
    assert (await trio.request(Cas("k", "0", "2"))).swapped is False
    for node in TRIO:
        ready = await supervisor.wait_for_event("ready", lambda e, n=node: e.node == n)
        assert (ready.epoch, ready.last_index) == (1, 0)
        state = await supervisor.state(lambda s, n=node: s.node == n and s.applied > leader.last_index and s.rtt != ())
        assert len(state.peer_statuses) == 2
        assert state.cpu_us > 0
    assert (await supervisor.leader(TRIO)).term == leader.term or has_stalled(supervisor, since=0)


async def test_follower_redirects_the_client(trio: Nodes, supervisor: Supervisor) -> None:
    while True:
        leader = await supervisor.leader(TRIO)
        follower = next(node for node in TRIO if node != leader.node)
        since = len(supervisor.events)
        with client_of(trio, follower) as client:
            reply = await client.request(Put("k", "1"), 5 * SECOND)
        await supervisor.leader(TRIO)
        if not any(isinstance(event, RoleReported) for event in supervisor.events[since:]):
            break  # the roles were the same throughout the request
    assert (reply.outcome, reply.leader) == ("fail", leader.node)


async def test_isolated_leader_is_replaced_and_its_writes_are_discarded(trio: Nodes, supervisor: Supervisor) -> None:
    old = await supervisor.leader(TRIO)
    await supervisor.plan(isolation(1, old.node))
    with client_of(trio, old.node) as client:
        lost = await client.request(Put("k", "lost"), 5 * SECOND)
    assert lost.outcome in ("unknown", "fail")
    new = await supervisor.leader([node for node in TRIO if node != old.node])
    assert new.term > old.term
    state = await supervisor.state(lambda s: s.node == old.node and s.dropped != ())
    assert {peer for peer, _ in state.dropped} == set(TRIO) - {old.node}
    await supervisor.plan(FaultPlan(2))
    assert (await supervisor.leader(TRIO)).term >= new.term
    read = await trio.request(Get("k"))
    assert (read.outcome, read.value) == ("ok", None)


async def test_restarted_node_recovers_from_disk(trio: Nodes, supervisor: Supervisor) -> None:
    for number in range(20):
        assert (await trio.request(Put(f"k{number}", "v"))).outcome == "ok"
    leader = await supervisor.leader(TRIO)
    # A majority may have acknowledged before the leader's own disk was done.
    await supervisor.state(lambda e: e.node == leader.node and e.applied >= leader.last_index and not e.disk_busy_us)
    since = len(supervisor.events)
    await trio.restart(leader.node)
    ready = await supervisor.wait_for_event("ready", lambda e: e.node == leader.node and e.epoch == 2, since)
    assert ready.last_index >= leader.last_index > 20
    assert ready.term >= leader.term
    await supervisor.state(lambda s: s.node == leader.node and s.epoch == 2 and s.applied >= leader.last_index)


async def test_whole_cluster_restarts_from_disk(trio: Nodes, supervisor: Supervisor) -> None:
    assert (await trio.request(Put("k", "kept"))).outcome == "ok"
    for node in TRIO:
        await trio.stop(node)
    for node in TRIO:
        trio.specs[node] = msgspec.structs.replace(trio.specs[node], epoch=2)
        trio.start(node)
    assert (await trio.request(Get("k"))).value == "kept"


async def test_leader_with_a_hung_disk_is_replaced(trio: Nodes, supervisor: Supervisor) -> None:
    old = await supervisor.leader(TRIO)
    since = len(supervisor.events)
    await supervisor.plan(FaultPlan(1, nodes=(NodeFault(old.node, disk="hang"),)))
    with client_of(trio, old.node) as client:
        await client.request(Put("k", "v"), 2 * SECOND)
    await supervisor.wait_for_event("stall", lambda e: e.node == old.node, since)
    new = await supervisor.leader([node for node in TRIO if node != old.node])
    await supervisor.plan(FaultPlan(2))
    assert (await trio.request(Put("k", "after"))).outcome == "ok"
    await supervisor.state(lambda s: s.node == old.node and s.disk_busy_us == 0 and s.applied > new.last_index)


async def test_follower_with_a_failing_disk_warns_and_catches_up_when_healed(
    trio: Nodes, supervisor: Supervisor
) -> None:
    leader = await supervisor.leader(TRIO)
    ill = next(node for node in TRIO if node != leader.node)
    since = len(supervisor.events)
    await supervisor.plan(FaultPlan(1, nodes=(NodeFault(ill, disk="fail"),)))
    assert (await trio.request(Put("k", "v"))).outcome == "ok", "a majority has working disks"
    last_index = (await supervisor.leader([node for node in TRIO if node != ill])).last_index
    complaint = await supervisor.wait_for_event("complaint", lambda e: e.node == ill, since)
    assert "input/output" in complaint.message
    await supervisor.plan(FaultPlan(2))
    await supervisor.state(lambda s: s.node == ill and s.applied >= last_index and s.disk_busy_us == 0)


async def test_slow_links_raise_round_trip_times(trio: Nodes, supervisor: Supervisor) -> None:
    leader = await supervisor.leader(TRIO)
    peer = next(node for node in TRIO if node != leader.node)
    await supervisor.plan(FaultPlan(1, (LinkFault(leader.node, peer, delay_us=40 * MS),)))
    await supervisor.state(lambda s: s.node == leader.node and dict(s.rtt).get(peer, 0) > 30 * MS)


async def test_clock_skew_is_reported(trio: Nodes, supervisor: Supervisor) -> None:
    await supervisor.leader(TRIO)
    await supervisor.plan(FaultPlan(1, nodes=(NodeFault("n2", skew_us=700 * MS),)))
    state = await supervisor.state(lambda s: s.node == "n2")
    assert state.skew_us == 700 * MS


async def test_fault_plan_in_the_spec_applies_from_startup(trio: Nodes, supervisor: Supervisor) -> None:
    await supervisor.leader(TRIO)
    await trio.stop("n3")
    trio.specs["n3"] = msgspec.structs.replace(trio.specs["n3"], epoch=2, plan=isolation(9, "n3"))
    since = len(supervisor.events)
    trio.start("n3")
    await supervisor.wait_for_event("fault-ack", lambda e: e.node == "n3" and e.version == 9, since)
    state = await supervisor.state(lambda s: s.node == "n3" and s.epoch == 2 and s.dropped != ())
    assert state.leader is None


async def test_older_plan_is_ignored(trio: Nodes, supervisor: Supervisor) -> None:
    await supervisor.leader(TRIO)
    await supervisor.plan(FaultPlan(5, nodes=(NodeFault("n1", skew_us=300 * MS),)))
    since = len(supervisor.events)
    trio.nodes["n1"]._set_plan(FaultPlan(4))
    await supervisor.wait_for_event("fault-ack", lambda e: e.node == "n1" and e.version == 5, since)
    assert (await supervisor.state(lambda s: s.node == "n1")).skew_us == 300 * MS


async def test_rumour_reaches_every_node(trio: Nodes, supervisor: Supervisor) -> None:
    await supervisor.leader(TRIO)
    supervisor.tell("n1", NodeRequest("rumour", "the coffee is ready"))
    for node in TRIO:
        heard = await supervisor.wait_for_event("rumour", lambda e, n=node: e.node == n)
        assert (heard.origin, heard.text) == ("n1", "the coffee is ready")


@interpreted
async def test_rejected_command_causes_a_warning_not_a_crash(trio: Nodes, supervisor: Supervisor) -> None:
    await supervisor.leader(TRIO)
    driver = trio.nodes["n1"]._driver
    assert driver is not None
    handle = driver._replica.handle

    def refuse(input: ReplicaInput, now: Micros) -> list[Effect]:
        if isinstance(input, OperatorCommand):
            raise UsageError("no room")
        return handle(input, now)

    driver._replica.handle = refuse  # type: ignore[method-assign]
    supervisor.tell("n1", NodeRequest("rumour", "x"))
    complaint = await supervisor.wait_for_event("complaint", lambda e: e.node == "n1")
    assert complaint.message == "rumour rejected: no room"
    await supervisor.state(lambda s: s.node == "n1" and s.leader is not None)


async def test_leadership_is_transferred_on_command(trio: Nodes, supervisor: Supervisor) -> None:
    while True:
        since = len(supervisor.events)
        old = await supervisor.leader(TRIO)
        target = next(node for node in TRIO if node != old.node)
        supervisor.tell(old.node, NodeRequest("transfer", target))
        aborted_us = now_us() + RaftPolicy().transfer_timeout_us
        await supervisor.state(lambda s, term=old.term, until_us=aborted_us: s.term > term or s.at_us > until_us)
        new = await supervisor.leader(TRIO)
        roles = [event for event in supervisor.events[since:] if isinstance(event, RoleReported)]
        transfers = [(e.node, e.term) for e in roles if e.cause and e.cause.code is RoleEvent.LEADERSHIP_TRANSFER]
        if new.node == target and (target, new.term) in transfers:
            break
        assert has_stalled(supervisor, since), "only a stall can abort or overtake a transfer"


async def test_port_in_use_stops_the_node_with_a_one_line_error(trio: Nodes, supervisor: Supervisor) -> None:
    await supervisor.leader(TRIO)
    squatter = msgspec.structs.replace(trio.specs["n1"], data_dir=trio.specs["n1"].data_dir + "-other")
    twin = Nodes({"n1": squatter})
    twin.start("n1")
    assert await twin.runs["n1"] == EXIT_ENVIRONMENT
    complaint = await supervisor.wait_for_event("complaint")
    assert complaint.message.endswith("is in use")


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="a disk that is always full is Linux's")
async def test_full_disk_stops_the_node_and_is_reported(trio: Nodes, supervisor: Supervisor) -> None:
    old = (await supervisor.leader(TRIO)).node
    storage = trio.nodes[old]._storage
    assert storage is not None
    full = os.open("/dev/full", os.O_WRONLY)
    os.dup2(full, storage._segments._tail.fd)
    os.close(full)
    await trio.request(Put("k", "v"))
    assert await trio.runs.pop(old) == EXIT_ENVIRONMENT
    complaint = await supervisor.wait_for_event("complaint", lambda e: e.node == old)
    assert complaint.message == f"{trio.specs[old].data_dir}: No space left on device"


@interpreted
async def test_invariant_violation_stops_the_node(
    trio: Nodes, supervisor: Supervisor, capfd: pytest.CaptureFixture[str]
) -> None:
    await supervisor.leader(TRIO)
    node = trio.nodes["n1"]
    assert node._driver is not None
    node._driver._replica.handle = None  # type: ignore[assignment, method-assign]
    assert await trio.runs.pop("n1") == EXIT_DEFECT
    complaint = await supervisor.wait_for_event("complaint", lambda e: e.node == "n1")
    assert complaint.message.startswith("internal error: TypeError")
    assert "Traceback" in capfd.readouterr().err


async def test_stopped_node_releases_its_port_and_files(trio: Nodes, supervisor: Supervisor) -> None:
    await supervisor.leader(TRIO)
    assert await trio.stop("n1") == EXIT_OK
    trio.start("n1")
    await poll_until(lambda: sum(hello.name == "n1" for hello in supervisor.hellos) == 2)
    await supervisor.state(lambda s: s.node == "n1")
