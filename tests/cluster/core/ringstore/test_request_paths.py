"""The read and write paths with replicas that are down, unresponsive or stale."""

from collections import deque

import msgspec
import pytest

from cluster.core.policy import Policy, RingstorePolicy
from cluster.core.ringstore.effects import Persist
from cluster.core.ringstore.messages import Read, Reply, Write
from tests.cluster.core.ringstore.world import World, members

QUICK = RingstorePolicy(write_timeout_us=300_000, repair_every_us=0, hint_every_us=1_000_000)


def world(**changes) -> World:
    made = World(1, Policy(ringstore=msgspec.structs.replace(QUICK, **changes)))
    made.run_ms(3_000)
    return made


def put(lab: World, node: str, key: str, value: str | None, level: str = "QUORUM", stamp: int = 0) -> Reply:
    reply = lab.call(node, Write(key, {"v": value}, level, stamp))
    assert reply is not None
    return reply


def get(lab: World, node: str, key: str, level: str = "QUORUM") -> Reply:
    reply = lab.call(node, Read(key, level))
    assert reply is not None
    return reply


def seen(reply: Reply) -> str | None:
    assert reply.outcome == "ok", reply
    return reply.cells["v"].value if "v" in reply.cells else None


def test_write_is_readable_through_any_node() -> None:
    lab = world()
    written = put(lab, "n1", "k", "a")
    assert written.outcome == "ok"
    assert len(written.nodes) >= 2
    assert [seen(get(lab, node, "k")) for node in ("n1", "n2", "n3")] == ["a"] * 3
    assert seen(get(lab, "n1", "nothing")) is None


def test_of_two_writes_the_greater_stamp_wins_whatever_their_order() -> None:
    lab = world()
    put(lab, "n1", "k", "new", stamp=2_000)
    put(lab, "n2", "k", "old", stamp=1_000)
    assert seen(get(lab, "n3", "k")) == "new"


def test_unavailable_write_fails_without_being_sent() -> None:
    lab = world()
    lab.processes["n2"].kill()
    lab.processes["n3"].kill()
    lab.run_ms(3_000)
    reply = put(lab, "n1", "k", "a")
    assert (reply.outcome, reply.error) == ("fail", "unavailable: 1 of 3 replicas are alive")
    assert lab.processes["n1"].disk.rows == {}
    assert put(lab, "n1", "k", "a", "ONE").nodes == ("n1",)


def test_unresponsive_replica_makes_the_write_unknown_and_gets_a_hint() -> None:
    lab = world()
    lab.cut |= {("n1", "n2"), ("n1", "n3")}
    reply = put(lab, "n1", "k", "a")
    assert (reply.outcome, reply.nodes) == ("unknown", ("n1",))
    assert len(lab.traced("hint.kept")) == 2
    lab.cut.clear()
    lab.run_ms(2_000)
    assert all(process.disk.rows["k"]["v"].value == "a" for process in lab.processes.values())


def test_hints_are_gone_with_the_process_unless_they_are_durable() -> None:
    for hints, arrives in (("memory", False), ("durable", True), ("off", False)):
        lab = world(hints=hints)
        lab.processes["n3"].kill()
        lab.run_ms(3_000)
        assert put(lab, "n1", "k", "a").outcome == "ok"
        lab.run_ms(500)
        lab.processes["n1"].kill()
        lab.processes["n1"].start()
        lab.processes["n3"].start()
        lab.run_ms(5_000)
        assert ("k" in lab.processes["n3"].disk.rows) is arrives, hints


def test_no_hint_is_stored_after_the_hint_window() -> None:
    lab = world(hint_window_us=1_000_000)
    lab.processes["n3"].kill()
    lab.run_ms(5_000)
    put(lab, "n1", "k", "a")
    assert lab.traced("hint.dropped") == [{"target": "n3", "key": "k", "why": "window"}]


def test_a_read_repairs_the_replicas_that_answered() -> None:
    lab = world(hints="off")
    lab.cut |= {("n1", "n2"), ("n1", "n3")}
    assert put(lab, "n1", "k", "a", "ONE").nodes == ("n1",)
    lab.cut.clear()
    assert seen(get(lab, "n1", "k", "ALL")) == "a"
    assert all(process.disk.rows["k"]["v"].value == "a" for process in lab.processes.values())


def test_speculative_retry_avoids_a_timeout_on_a_paused_replica() -> None:
    lab = world()
    put(lab, "n1", "k", "a", "ALL")
    lab.processes["n2"].pause()
    began = lab.now
    for _ in range(20):
        assert seen(get(lab, "n1", "k")) == "a"
    assert lab.now - began < 20 * 100_000


def test_anti_entropy_leaves_replicas_equal_without_hints_or_reads() -> None:
    lab = world(hints="off", repair_every_us=3_000_000)
    lab.cut |= {(a, b) for a, b in (("n1", "n2"), ("n1", "n3"), ("n2", "n1"), ("n3", "n1"))}
    for i in range(40):
        put(lab, "n1", f"k{i}", "left", "ONE")
        put(lab, "n2", f"k{i}", "right", "ONE")
        put(lab, "n2", f"only{i}", "right", "ONE")
    lab.cut.clear()
    lab.run_ms(8_000)
    rows = [process.disk.rows for process in lab.processes.values()]
    assert rows[0] == rows[1] == rows[2]
    assert len(rows[0]) == 80


@pytest.mark.parametrize(("grace_s", "back"), [(30, False), (2, True)])
def test_replica_down_longer_than_gc_grace_resurrects_deleted_data(grace_s: int, back: bool) -> None:
    lab = world(hints="off", gc_grace_us=grace_s * 1_000_000, repair_every_us=1_000_000)
    put(lab, "n1", "k", "a", "ALL")
    lab.processes["n3"].kill()
    lab.run_ms(2_000)
    put(lab, "n1", "k", None)
    lab.run_ms(6_000)
    lab.processes["n3"].start()
    lab.run_ms(4_000)
    assert (seen(get(lab, "n1", "k")) == "a") is back


@pytest.mark.parametrize("late", [False, True])
def test_hint_older_than_gc_grace_resurrects_deleted_data(late: bool) -> None:
    """The injected bug replays the expired hint."""
    lab = world(gc_grace_us=2_000_000, hint_past_grace=late)
    lab.processes["n3"].kill()
    lab.run_ms(2_000)
    put(lab, "n1", "k", "a")
    put(lab, "n2", "k", None)
    lab.processes["n2"].kill()  # and what it had in memory for n3 is gone
    lab.processes["n2"].start()
    lab.run_ms(4_000)
    lab.processes["n3"].start()
    lab.run_ms(3_000)
    assert (seen(get(lab, "n1", "k", "ALL")) == "a") is late


class Stack(deque):
    """An injected bug: hints are replayed in reverse order."""

    append = deque.appendleft


@pytest.mark.parametrize("queue", [deque, Stack])
def test_hints_are_replayed_in_order(queue: type, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cluster.core.ringstore.hints.deque", queue)
    lab = world(conflict_notify=True)
    lab.processes["n3"].kill()
    lab.run_ms(2_000)
    for value in ("a", "b", "c"):
        put(lab, "n1", "k", value)
    lab.processes["n3"].start()
    arrived = []
    write = lab.processes["n3"].disk.write

    def look(work: Persist) -> None:
        arrived.extend(cells["v"].stamp for _, cells in work.rows)
        write(work)

    monkeypatch.setattr(lab.processes["n3"].disk, "write", look)
    lab.run_ms(3_000)
    assert len(arrived) == 3
    assert (arrived == sorted(arrived)) is (queue is deque)


def test_two_data_centres_have_a_quorum_each() -> None:
    policy = Policy(ringstore=RingstorePolicy(factors=(("dc1", 3), ("dc2", 3)), repair_every_us=0))
    lab = World(1, policy, members(6, dcs=2))
    lab.run_ms(3_000)
    east, west = ("n1", "n3", "n5"), ("n2", "n4", "n6")
    lab.cut |= {pair for a in east for b in west for pair in ((a, b), (b, a))}
    lab.run_ms(3_000)
    assert put(lab, "n1", "k", "a", "LOCAL_QUORUM").outcome == "ok"
    assert seen(get(lab, "n2", "k", "LOCAL_QUORUM")) is None
    assert put(lab, "n1", "k", "a", "EACH_QUORUM").outcome == "fail"
    assert put(lab, "n1", "k", "a", "QUORUM").outcome == "fail"
