"""Node removal and rejoining."""

import msgspec
import pytest

from cluster.core.policy import DetectPolicy, Policy, RingstorePolicy
from cluster.core.ringstore.effects import RingUpdate, StoreInput, SuspicionsChanged, Tick, Trace
from cluster.core.ringstore.machine import RingStore
from cluster.core.ringstore.messages import Read, Reply, RingRequest, Write
from cluster.core.ringstore.ring import MemberStatus
from cluster.core.types import MS
from cluster.sim.rng import SeededRng
from tests.cluster.core.ringstore.world import World, members

pytestmark = pytest.mark.exhaustive


def group(*, removes: bool, seed: int = 1, **more) -> World:
    """Build six nodes with two replicas. One second of silence convicts a node."""
    store = RingstorePolicy(factors=(("", 2),), removal_on_suspicion=removes, repair_every_us=0, **more)
    lab = World(seed, Policy(ringstore=store, detect=DetectPolicy(decider="timeout", timeout_us=1_000_000)), members(6))
    lab.run_ms(3_000)
    return lab


def standings(lab: World, seen_by: str) -> dict[str, tuple[int, MemberStatus]]:
    reply = lab.call(seen_by, RingRequest())
    assert reply is not None
    return {node: (member.epoch, member.standing) for node, member in reply.ring.items()}


def write_through(lab: World, node: str, count: int) -> dict[str, Reply | None]:
    """Send this node a request every ten milliseconds, for keys that it owns."""
    placement = lab.processes["n1"].node.store.placement
    keys = [key for key in (f"k{i}" for i in range(10_000)) if placement.of(key).natural[0] == node][:count]
    heard: dict[str, Reply | None] = {}
    for key in keys:
        lab.ask(
            node, Write(key, {"v": key}, "ONE"), lambda reply, key=key: heard.setdefault(key, reply), patience_ms=4_000
        )
        lab.run_ms(10)
    return heard


def test_removal_of_a_paused_node_loses_later_acknowledged_writes() -> None:
    lab = group(removes=True)
    lab.processes["n3"].pause()
    heard = write_through(lab, "n3", 100)
    lab.run_ms(400)
    assert standings(lab, "n1")["n3"][1] >= MemberStatus.REMOVING
    lab.processes["n3"].resume()
    lab.run_ms(5_000)
    acknowledged = [key for key, reply in heard.items() if reply is not None and reply.outcome == "ok"]
    held = {key for process in lab.processes.values() for key in process.disk.rows}
    assert len(acknowledged) > 50
    assert not held & set(acknowledged)
    assert standings(lab, "n1")["n3"] == (2, MemberStatus.NORMAL)


@pytest.mark.parametrize("notices", [True, False])
def test_paused_node_convicts_no_peer_on_resume(notices: bool) -> None:
    """The injected bug treats a local pause as silence of all peers."""
    detect = DetectPolicy(decider="timeout", timeout_us=1_000_000)
    lab = World(1, Policy(detect=detect, freeze_gap_us=100_000 if notices else 10_000_000), members(6))
    lab.run_ms(3_000)
    lab.processes["n3"].pause()
    lab.run_ms(2_000)
    lab.processes["n3"].resume()
    lab.run_ms(1_000)
    convicted = {
        fields["of"] for _, node, event, fields in lab.traces if node == "n3" and event == "verdict" and fields["dead"]
    }
    assert (not convicted) is notices


def test_suspected_node_keeps_its_ranges_and_rows() -> None:
    lab = group(removes=False)
    lab.processes["n3"].pause()
    heard = write_through(lab, "n3", 100)
    lab.run_ms(400)
    lab.processes["n3"].resume()
    lab.run_ms(5_000)
    acknowledged = [key for key, reply in heard.items() if reply is not None and reply.outcome == "ok"]
    held = {key for process in lab.processes.values() for key in process.disk.rows}
    assert len(acknowledged) == 100
    assert held >= set(acknowledged)
    assert standings(lab, "n1")["n3"] == (1, MemberStatus.NORMAL)


def test_ranges_of_a_dead_node_move_to_others_and_return_with_it() -> None:
    lab = group(removes=True)
    keys = [f"k{i}" for i in range(300)]
    for number, key in enumerate(keys):
        assert lab.call(f"n{number % 6 + 1}", Write(key, {"v": "1"}, "ALL")).outcome == "ok"
    lab.processes["n4"].kill()
    lab.run_ms(5_000)
    assert standings(lab, "n1")["n4"] == (1, MemberStatus.LEFT)
    assert all(lab.call("n2", Read(key, "ALL")).cells["v"].value == "1" for key in keys)
    lab.processes["n4"].start()
    lab.run_ms(5_000)
    assert {standings(lab, node)["n4"] for node in lab.processes} == {(2, MemberStatus.NORMAL)}
    assert all(lab.call("n4", Read(key, "ALL")).cells["v"].value == "1" for key in keys)
    assert lab.processes["n4"].disk.rows.keys() == {
        key for key in keys if "n4" in lab.processes["n1"].node.store.placement.of(key).natural
    }


def test_minority_removes_nodes_only_with_the_injected_bug() -> None:
    for careless in (False, True):
        lab = group(removes=True, removal_without_majority=careless)
        lab.cut |= {pair for a in ("n1", "n2") for b in ("n3", "n4", "n5", "n6") for pair in ((a, b), (b, a))}
        lab.run_ms(4_000)
        changes = [
            (event, fields["of"])
            for _, node, event, fields in lab.traces
            if node == "n1" and event in ("removing", "left")
        ]
        # Removals run one at a time, and the first never ends: the new owner is across the partition.
        assert changes == ([("removing", "n4")] if careless else []), careless


@pytest.mark.parametrize("after_ms", [0, 1, 100, 301, 302])
def test_rejoin_completes_after_a_kill_during_the_rejoin(after_ms: int) -> None:
    lab = group(removes=True)
    keys = [f"k{i}" for i in range(100)]
    for key in keys:
        assert lab.call("n1", Write(key, {"v": "1"}, "ALL")).outcome == "ok"
    returning = lab.processes["n4"]
    returning.kill()
    lab.run_ms(5_000)
    returning.start()
    while not lab.traced("wiped"):
        lab.run_ms(1)
    lab.run_ms(after_ms)
    assert not lab.traced("joined")
    returning.kill()
    returning.start()
    lab.run_ms(5_000)
    assert {standings(lab, node)["n4"] for node in lab.processes} == {(2, MemberStatus.NORMAL)}
    assert all(lab.call("n4", Read(key, "ALL")).cells["v"].value == "1" for key in keys)


@pytest.mark.parametrize(("dies", "waits"), [("n3", False), ("n2", True)])
def test_removal_waits_for_a_dead_member_only_if_it_gains_ranges(dies: str, waits: bool) -> None:
    lab = group(removes=True)
    lab.processes["n6"].kill()
    while not lab.traced("removing"):
        lab.run_ms(1)
    lab.processes[dies].kill()
    lab.run_ms(10_000)
    assert standings(lab, "n1")["n6"][1] is (MemberStatus.REMOVING if waits else MemberStatus.LEFT)
    assert standings(lab, "n1")[dies][1] is (MemberStatus.NORMAL if waits else MemberStatus.LEFT)
    lab.processes[dies].start()
    lab.run_ms(5_000)
    assert standings(lab, "n1")["n6"][1] is MemberStatus.LEFT


def removals(*inputs: tuple[int, StoreInput]) -> list[tuple[int, str]]:
    """Feed timed suspicions to `n1` in a ring of five, and return its removals with their times in milliseconds."""
    store = RingStore("n1", members(5), RingstorePolicy(removal_on_suspicion=True), SeededRng(1, "n1"), 1)
    effects = [(ms, effect) for ms, input in inputs for effect in store.step(input, ms * MS, ms * MS)]
    return [
        (ms, effect.fields["of"]) for ms, effect in effects if isinstance(effect, Trace) and effect.event == "removing"
    ]


def dead(*nodes: str) -> SuspicionsChanged:
    return SuspicionsChanged(frozenset(nodes))


def stands(node: str, standing: MemberStatus) -> RingUpdate:
    return RingUpdate(((node, msgspec.structs.replace(members(5)[node], standing=standing)),))


def test_each_suspicion_has_its_own_decision_delay() -> None:
    """The first one waits for another removal to end, and is over before that."""
    waits = [(0, stands("n5", MemberStatus.REMOVING)), (0, dead("n3")), (150, Tick()), (200, dead()), (300, Tick())]
    again = [(440, dead("n3")), (445, stands("n5", MemberStatus.LEFT)), (450, Tick()), (589, Tick()), (590, Tick())]
    assert removals(*waits, *again) == [(590, "n3")]


def test_paused_node_rechecks_before_deciding_a_removal() -> None:
    """The node's suspicions predate its pause, and the suspected peers may have recovered since."""
    assert removals((0, dead("n3")), (150, Tick())) == [(150, "n3")]
    assert removals((0, dead("n3")), (2_000, Tick()), (2_001, dead()), (2_150, Tick())) == []
    assert removals((0, dead("n3")), (2_000, Tick()), (2_150, Tick())) == [(2_150, "n3")]


def test_after_mutual_removal_the_node_announced_last_rejoins_first() -> None:
    """`n2` learns of its removal from `n1`, which `n2` itself considers removed."""
    lab = group(removes=True, hints="off")
    lab.processes["n1"].pause()
    while not lab.traced("removing"):
        lab.run_ms(1)
    lab.cut = {
        pair for other in lab.processes for pair in ((other, "n2"), ("n2", other))
    }  # before it has announced the change
    lab.processes["n1"].resume()
    while len(lab.traced("removing")) < 2:
        lab.run_ms(1)
    lab.run_ms(100)
    lab.cut.clear()
    write_through(lab, "n2", 25)
    lab.run_ms(5_000)
    changes = [
        (event, fields.get("of", node))
        for _, node, event, fields in lab.traces
        if event in ("removing", "removed", "left", "joined")
    ]
    decided = [("removing", "n1"), ("removing", "n2"), ("removed", "n2")]
    assert changes == [*decided, ("left", "n2"), ("joined", "n2"), ("left", "n1"), ("joined", "n1")]
    assert {standings(lab, node)[other] for node in lab.processes for other in ("n1", "n2")} == {
        (2, MemberStatus.NORMAL)
    }


def test_a_local_read_does_not_wait_for_a_pending_replica_of_another_data_centre() -> None:
    store = RingstorePolicy(factors=(("dc1", 2), ("dc2", 2)), removal_on_suspicion=True, repair_every_us=0)
    lab = World(
        1, Policy(ringstore=store, detect=DetectPolicy(decider="timeout", timeout_us=1_000_000)), members(6, dcs=2)
    )
    lab.run_ms(3_000)
    lab.processes["n6"].kill()
    while not lab.traced("removing"):
        lab.run_ms(1)
    lab.run_ms(150)
    placement = lab.processes["n1"].node.store.placement
    key = next(key for key in (f"k{i}" for i in range(1_000)) if placement.of(key).pending)
    assert {placement.dc_of(node) for node in placement.of(key).pending} == {"dc2"}
    assert lab.call("n1", Write(key, {"v": "1"}, "LOCAL_QUORUM")).outcome == "ok"
    lab.cut = {pair for near in ("n1", "n3", "n5") for far in ("n2", "n4") for pair in ((near, far), (far, near))}
    began = lab.now
    assert lab.call("n1", Read(key, "LOCAL_QUORUM")).outcome == "ok"
    assert lab.now - began < 50 * MS
