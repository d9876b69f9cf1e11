"""Fault plans: how leases compose, and how link faults affect a message."""

import random

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.faults.plan import (
    DRIFT_MAX,
    PASS,
    FaultPlan,
    LinkFault,
    NodeFault,
    compose,
    decide,
    partition_sides,
    plan_for_node,
)

pytestmark = pytest.mark.exhaustive

nodes = st.integers(1, 12).map(lambda number: f"n{number}")
chances = st.sampled_from([0.0, 0.1, 0.5, 1.0])


@st.composite
def link_faults(draw: st.DrawFn, lease: int) -> LinkFault:
    source, target = draw(st.lists(nodes, min_size=2, max_size=2, unique=True))
    return LinkFault(
        source,
        target,
        draw(st.booleans()),
        draw(chances),
        draw(chances),
        draw(chances),
        draw(st.sampled_from([0, 5_000, 80_000])),
        draw(st.sampled_from([0, 1_000])),
        draw(st.sampled_from([0, 900, 64_000])),
        lease,
    )


@st.composite
def node_faults(draw: st.DrawFn) -> NodeFault:
    return NodeFault(
        draw(nodes),
        draw(st.sampled_from([-500_000, 0, 500_000])),
        draw(st.sampled_from([0.5, 1.0, 2.0])),
        draw(st.sampled_from(["ok", "slow", "hang", "fail"])),
        draw(st.sampled_from([0, 200_000])),
    )


@st.composite
def plans(draw: st.DrawFn) -> list[FaultPlan]:
    """Generate one plan per lease, each listing a link or node at most once."""
    made: list[FaultPlan] = []
    for lease in range(1, draw(st.integers(1, 5)) + 1):
        links = draw(st.lists(link_faults(lease), max_size=6, unique_by=lambda link: (link.source, link.target)))
        faults = draw(st.lists(node_faults(), max_size=4, unique_by=lambda fault: fault.node))
        made.append(FaultPlan(links=tuple(links), nodes=tuple(faults)))
    return made


@given(plans())
def test_plan_round_trips(leases: list[FaultPlan]) -> None:
    plan = compose(leases, version=3)
    assert msgspec.msgpack.decode(msgspec.msgpack.encode(plan), type=FaultPlan) == plan


@given(plans(), st.randoms(use_true_random=False))
def test_composition_is_order_independent(leases: list[FaultPlan], rng: random.Random) -> None:
    shuffled = list(leases)
    rng.shuffle(shuffled)
    one, other = compose(leases), compose(shuffled)
    assert [(a.source, a.target, a.cut, a.delay_us, a.jitter_us, a.bytes_per_s) for a in one.links] == [
        (b.source, b.target, b.cut, b.delay_us, b.jitter_us, b.bytes_per_s) for b in other.links
    ]
    for a, b in zip(one.links, other.links, strict=True):
        assert (a.loss, a.duplicate, a.reorder) == pytest.approx((b.loss, b.duplicate, b.reorder))
    assert [(a.node, a.skew_us, a.drift, a.disk, a.disk_delay_us) for a in one.nodes] == [
        (b.node, b.skew_us, b.drift, b.disk, b.disk_delay_us) for b in other.nodes
    ]


@given(plans())
def test_composition_lists_links_once_in_order_and_weakens_no_fault(leases: list[FaultPlan]) -> None:
    plan = compose(leases)
    places = [(int(link.source[1:]), int(link.target[1:])) for link in plan.links]
    assert places == sorted(set(places))
    found = {(link.source, link.target): link for link in plan.links}
    for lease in leases:
        for link in lease.links:
            together = found[link.source, link.target]
            assert together.cut >= link.cut
            assert together.loss >= link.loss - 1e-9
            assert together.delay_us >= link.delay_us
            assert not link.bytes_per_s or 0 < together.bytes_per_s <= link.bytes_per_s


@given(plans())
def test_per_node_plans_add_up_to_the_whole(leases: list[FaultPlan]) -> None:
    plan = compose(leases, version=9)
    parts = {node: plan_for_node(plan, node) for node in (f"n{number}" for number in range(1, 13))}
    assert all(part.version == 9 for part in parts.values())
    for node, part in parts.items():
        assert all(node in (link.source, link.target) for link in part.links)
    assert {link for part in parts.values() for link in part.links} == set(plan.links)
    assert {fault for part in parts.values() for fault in part.nodes} == set(plan.nodes)


def test_link_faults_compose() -> None:
    slow = FaultPlan(links=(LinkFault("n1", "n2", delay_us=80_000, jitter_us=5_000, fault_id=1),))
    loss = FaultPlan(links=(LinkFault("n1", "n2", loss=0.5, bytes_per_s=900, fault_id=2),))
    more = FaultPlan(links=(LinkFault("n1", "n2", loss=0.5, delay_us=20_000, bytes_per_s=64_000, fault_id=3),))
    cut = FaultPlan(links=(LinkFault("n1", "n2", cut=True, fault_id=4),))
    assert compose([slow, loss, more]).links == (
        LinkFault("n1", "n2", loss=0.75, delay_us=100_000, jitter_us=5_000, bytes_per_s=900, fault_id=3),
    )
    assert [compose([one, cut]).links[0].fault_id for one in (slow, loss, more)] == [4, 4, 4]
    assert [compose([cut, one]).links[0].cut for one in (slow, loss, more)] == [True, True, True]
    assert compose([slow, loss]).links[0].fault_id == 2  # a drop is attributed to the loss, not to the delay


def test_worst_disk_fault_wins_and_clock_skews_add_up() -> None:
    one = FaultPlan(nodes=(NodeFault("n1", skew_us=500, drift=2.0, disk="slow", disk_delay_us=7),))
    other = FaultPlan(nodes=(NodeFault("n1", skew_us=-200, drift=0.5, disk="hang"),))
    assert compose([one, other]).nodes == (NodeFault("n1", 300, 1.0, "hang", 7),)
    assert compose([one, FaultPlan(nodes=(NodeFault("n1", disk="fail"),))]).nodes[0].disk == "fail"


def test_drifts_multiply_within_bounds() -> None:
    fast = FaultPlan(nodes=(NodeFault("n1", drift=10.0),))
    assert compose([fast] * 256).nodes[0].drift == DRIFT_MAX


def test_no_faults_give_an_empty_plan() -> None:
    assert compose([], version=7) == FaultPlan(version=7)
    assert decide(None, 100, random.Random(1)) is PASS


def test_partition_drops_everything_and_is_attributed() -> None:
    decision = decide(LinkFault("n1", "n2", cut=True, duplicate=1.0, delay_us=5, fault_id=6), 100, random.Random(1))
    assert (decision.delays_us, decision.fault_id) == ((), 6)


def test_loss_and_duplication_match_their_probabilities() -> None:
    rng = random.Random(2)
    fault = LinkFault("n1", "n2", loss=0.2, duplicate=0.5, fault_id=3)
    copies = [len(decide(fault, 100, rng).delays_us) for _ in range(20_000)]
    # 20 % are lost, and half of the rest are duplicated. Six sigma for this many samples is under 0.02.
    assert copies.count(0) / len(copies) == pytest.approx(0.2, abs=0.02)
    assert copies.count(2) / len(copies) == pytest.approx(0.4, abs=0.02)


@given(st.integers(0, 100_000), st.integers(0, 100_000), st.integers(0, 1 << 32))
def test_jitter_is_centred_on_the_delay_and_never_negative(delay_us: int, jitter_us: int, seed: int) -> None:
    (delayed_us,) = decide(
        LinkFault("n1", "n2", delay_us=delay_us, jitter_us=jitter_us), 1, random.Random(seed)
    ).delays_us
    assert max(0, delay_us - jitter_us) <= delayed_us <= delay_us + jitter_us


def test_reordered_message_is_delayed_behind_later_ones() -> None:
    fault = LinkFault("n1", "n2", reorder=1.0)
    assert all(5_000 <= decide(fault, 1, random.Random(seed)).delays_us[0] < 50_000 for seed in range(200))


def _cut(*pairs: str) -> FaultPlan:
    return FaultPlan(links=tuple(LinkFault(*pair.split(">"), cut=True) for pair in pairs))


@pytest.mark.parametrize(
    ("plan", "sides"),
    [
        (_cut(), "n1 n2 n3 n10"),
        (_cut("n1>n2", "n1>n3", "n1>n10"), "n1 n2 n3 n10"),  # a one-way partition creates no sides
        (_cut("n1>n2", "n2>n1"), "n1 n2 n3 n10"),  # n3 sees both
        (_cut("n1>n2", "n2>n1", "n1>n3", "n3>n1", "n1>n10", "n10>n1"), "n2 n3 n10|n1"),
        (
            _cut("n1>n3", "n3>n1", "n1>n10", "n10>n1", "n2>n3", "n3>n2", "n2>n10", "n10>n2"),
            "n1 n2|n3 n10",
        ),
        (FaultPlan(links=(LinkFault("n1", "n2", loss=1.0), LinkFault("n2", "n1", loss=1.0))), "n1 n2 n3 n10"),
    ],
)
def test_sides_are_groups_of_mutually_reachable_nodes(plan: FaultPlan, sides: str) -> None:
    found = partition_sides(plan, ("n10", "n3", "n2", "n1"))
    assert "|".join(" ".join(side) for side in found) == sides
