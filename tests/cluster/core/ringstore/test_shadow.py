"""The shadow round: nine nodes in three racks restart while the first node stays down."""

import pytest

from cluster.core.policy import Policy, RingstorePolicy
from cluster.core.ringstore.effects import SeedsDiscovered
from cluster.core.ringstore.messages import Read, Write
from cluster.core.ringstore.ring import MemberStatus, RingEntry, even_tokens
from tests.cluster.core.ringstore.world import World

pytestmark = pytest.mark.exhaustive

NAMES = [f"n{i}" for i in range(1, 10)]
KEYS = [f"k{i}" for i in range(30)]


def racks() -> dict[str, RingEntry]:
    """Assign three consecutive nodes to each rack. Racks alternate on the ring."""
    tokens = even_tokens([name for turn in range(3) for name in NAMES[turn::3]])
    return {
        name: RingEntry(1, MemberStatus.NORMAL, "dc1", f"r{i // 3 + 1}", tokens[name]) for i, name in enumerate(NAMES)
    }


def stopped(*seeds: str, **policy) -> World:
    """Build a cluster that holds data and whose processes are all stopped."""
    store = RingstorePolicy(factors=(("dc1", 3),), repair_every_us=0, **policy)
    lab = World(1, Policy(ringstore=store), racks())
    lab.run_ms(1_000)
    for key in KEYS:
        assert lab.call("n1", Write(key, {"v": key}, "ALL")).outcome == "ok"
    for process in lab.processes.values():
        process.kill()
    lab.traces.clear()
    lab.seeds = seeds
    return lab


def start(lab: World, *names: str) -> None:
    for name in names:
        lab.processes[name].start()


def running(lab: World) -> list[str]:
    return [name for name, process in lab.processes.items() if process.node is not None]


def is_serving(lab: World) -> bool:
    """Every key can be read from a majority, through any node that runs."""
    replies = [lab.call(running(lab)[i % len(running(lab))], Read(key, "QUORUM")) for i, key in enumerate(KEYS)]
    return all(
        reply.outcome == "ok" and reply.cells["v"].value == key for reply, key in zip(replies, KEYS, strict=True)
    )


def went_up(lab: World) -> dict[str, int]:
    """Return when each node started serving, in milliseconds since the restart."""
    return {node: at_us // 1_000 for at_us, node, event, _ in lab.traces if event == "up"}


def test_all_nodes_exit_when_the_only_seed_is_down() -> None:
    lab = stopped("n1")
    start(lab, *NAMES[1:])
    lab.run_ms(2_900)
    assert running(lab) == NAMES[1:]
    assert lab.call("n5", Read(KEYS[0], "ONE")).error == "this node has not joined the ring yet"
    lab.run_ms(200)
    assert running(lab) == []
    assert lab.traced("gave_up") == [{"seeds": ["n1"]}] * 8


def test_waiting_nodes_start_when_the_seed_does() -> None:
    lab = stopped("n1", on_no_seed="wait")
    start(lab, *NAMES[1:])
    lab.run_ms(10_000)
    assert (running(lab), went_up(lab)) == (NAMES[1:], {})
    since = lab.now // 1_000
    start(lab, "n1")
    lab.run_ms(300)
    up = went_up(lab)
    assert up.keys() == {*NAMES}
    assert up["n1"] == since  # the only seed starts alone
    assert is_serving(lab)


@pytest.mark.parametrize("seeds_first", [True, False])
def test_with_a_seed_in_each_rack_two_of_three_are_enough_if_they_start_first(seeds_first: bool) -> None:
    """A seed starts alone after the ring delay, which is also how long the other nodes wait."""
    lab = stopped("n1", "n4", "n7")
    since = lab.now // 1_000
    halves = (["n4", "n7"], ["n2", "n3", "n5", "n6", "n8", "n9"])
    for half in halves if seeds_first else reversed(halves):
        start(lab, *half)
        lab.run_ms(1_000)
    lab.run_ms(2_300)
    up = {node: at - since for node, at in went_up(lab).items()}
    if seeds_first:
        assert up.keys() == {*NAMES[1:]}
        assert all(3_000 <= at <= 3_250 for at in up.values()), up
        assert is_serving(lab)
    else:
        assert running(lab) == ["n4", "n7"]
        start(lab, *halves[1])
        lab.run_ms(300)
        assert is_serving(lab)


def test_seeds_that_all_wait_need_no_delay() -> None:
    lab = stopped("n1", "n4", "n7")
    start(lab, *NAMES)
    lab.run_ms(300)
    assert went_up(lab).keys() == {*NAMES}
    assert is_serving(lab)


@pytest.mark.parametrize(("there", "up"), [(5, True), (4, False)])
def test_a_majority_of_the_saved_ring_needs_no_seed(there: int, up: bool) -> None:
    lab = stopped("n1", saved_peers=True)
    start(lab, *NAMES[1 : there + 1])
    lab.run_ms(2_000)
    assert went_up(lab).keys() == ({*NAMES[1 : there + 1]} if up else set())


def test_registry_replaces_one_seed_with_another() -> None:
    """The first seed is down. A node that the registry names as the only seed starts alone."""
    lab = stopped()
    start(lab, *NAMES[1:])
    lab.run_ms(500)
    for name in NAMES[1:]:
        lab.processes[name].take(SeedsDiscovered(("n1",)))
    lab.run_ms(1_500)
    assert (running(lab), went_up(lab)) == (NAMES[1:], {})
    since = lab.now // 1_000
    for name in NAMES[1:]:
        lab.processes[name].take(SeedsDiscovered(("n5",)))
    lab.run_ms(300)
    up = went_up(lab)
    assert up.keys() == {*NAMES[1:]}
    assert up["n5"] == since
    assert [lab.traced("shadow").count({"asks": [seed]}) for seed in ("n1", "n5")] == [8, 7]
    assert is_serving(lab)
    lab.processes["n2"].take(SeedsDiscovered(("n3",)))  # it serves: that is nothing to it
    assert is_serving(lab)


def test_empty_registry_leaves_nodes_without_a_seed() -> None:
    lab = stopped()
    start(lab, *NAMES)
    lab.run_ms(3_100)
    assert running(lab) == []
    assert lab.traced("gave_up") == [{"seeds": []}] * 9


def test_ring_is_adopted_from_a_live_node() -> None:
    """A node that was removed while it was down learns of its removal before it serves requests."""
    lab = stopped("n1", removal_on_suspicion=True)
    start(lab, *NAMES[:8])
    lab.run_ms(20_000)
    assert {fields["of"] for fields in lab.traced("left")} == {"n9"}
    start(lab, "n9")
    lab.run_ms(5_000)
    assert [fields["epoch"] for fields in lab.traced("joined")] == [2]
    assert is_serving(lab)
