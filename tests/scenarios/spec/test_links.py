"""LinkSpec selectors, and the rules that active faults give each link."""

import pytest

from cluster.faults.plan import LinkFault
from scenarios.spec.link_rules import ActiveNetworkFault, LinkRule, ResponseFault, rules_by_link
from scenarios.spec.link_targets import DirectedLink, LinkTarget, parse_link_target, parse_one_way_link, selected_links
from scenarios.spec.links import LinkSpec, plan_peer_proxies, plan_proxies

GROUPS = {"kv": ("kv1", "kv2", "kv3"), "redis": ("redis",)}
ROLES = {"kv.leader": ("kv2",), "kv.followers": ("kv1", "kv3"), "kv": GROUPS["kv"]}


@pytest.mark.parametrize(
    ("target", "sides"),
    [
        ("a b | c d", LinkTarget((("a", "b"), ("c", "d")), one_way=False)),
        ("a|b|c", LinkTarget((("a",), ("b",), ("c",)), one_way=False)),
        ("a>b", LinkTarget((("a",), ("b",)), one_way=True)),
        (
            "kv.leader > kv.followers.1 kv.leader+1",
            LinkTarget((("kv.leader",), ("kv.followers.1", "kv.leader+1")), one_way=True),
        ),
        ("a", None),
        ("a | ", None),
        ("a > b > c", None),
        ("a | a", None),
        ("a, b | c", None),
        ("", None),
    ],
)
def test_sides_are_parsed_as_on_the_command_line(target: str, sides: LinkTarget | None) -> None:
    assert parse_link_target(target) == sides


@pytest.mark.parametrize(("target", "way"), [("a>b", ("a", "b")), ("a | b", None), ("a b > c", None)])
def test_arrow_selects_one_direction_of_a_link(target: str, way: DirectedLink | None) -> None:
    assert parse_one_way_link(target) == way


def across(target: str) -> set[DirectedLink]:
    sides = parse_link_target(target)
    assert sides is not None
    return set(selected_links(sides, lambda word: ROLES.get(word, (word,))))


def test_partition_is_bidirectional_and_an_arrow_is_one_way() -> None:
    assert across("a | b c") == {("a", "b"), ("b", "a"), ("a", "c"), ("c", "a")}
    assert across("a b > c") == {("a", "c"), ("b", "c")}
    assert across("a | b | c") == {(x, y) for x in "abc" for y in "abc" if x != y}
    assert across("kv.leader | kv.followers") == {("kv2", "kv1"), ("kv1", "kv2"), ("kv2", "kv3"), ("kv3", "kv2")}
    assert across("kv.leader > kv") == {("kv2", "kv1"), ("kv2", "kv3")}  # no link from a node to itself


AB: DirectedLink = ("a", "b")


def standing(step: int, do: str, **numbers: float) -> ActiveNetworkFault:
    return ActiveNetworkFault(step, do, frozenset({AB}), **numbers)


def test_rules_compose_in_any_order() -> None:
    slow = [standing(1, "slow", delay_ms=80, jitter_ms=20), standing(2, "slow", delay_ms=5)]
    steps = [standing(0, "cut"), *slow, standing(3, "loss", percent=20)]
    rules = rules_by_link(steps, {})
    fault = rules[AB].impairment
    assert (fault.cut, fault.delay_us, fault.jitter_us, round(fault.loss, 6)) == (True, 85_000, 20_000, 0.2)
    assert rules_by_link(reversed(steps), {}) == rules
    assert rules_by_link([], {}) == {}


def test_response_faults_accumulate_and_resets_persist() -> None:
    eaten, held = ResponseFault(0, "payment", ("p-1",), 1), ResponseFault(1, "payment", ("p-2",), 1, hold_ms=5.0)
    steps = [
        ActiveNetworkFault(i, "drop_response", frozenset({AB}), response_fault=answers)
        for i, answers in enumerate((eaten, held))
    ]
    assert rules_by_link(steps, {AB: 2})[AB] == LinkRule(LinkFault("a", "b", fault_id=2), (eaten, held), resets=2)
    assert rules_by_link([standing(0, "reset")], {AB: 1})[AB].rejects_connections
    assert not rules_by_link([], {AB: 1})[AB].rejects_connections


def test_each_server_of_a_group_gets_a_proxy() -> None:
    links = (LinkSpec("w1", "payd"), LinkSpec("w1", "kv"))
    assert [(one.name, one.src, one.dst) for one in plan_proxies(links, GROUPS)] == [
        ("x1", "w1", "payd"),
        ("x2", "w1", "kv1"),
        ("x3", "w1", "kv2"),
        ("x4", "w1", "kv3"),
    ]


def test_each_members_proxy_covers_its_links_to_all_peers() -> None:
    one, two, _ = plan_peer_proxies("kv", GROUPS["kv"])
    assert (one.name, one.src, one.dst, one.callers) == ("x-kv1", "kv", "kv1", ("kv2", "kv3"))
    assert one.links == {("kv1", "kv2"), ("kv2", "kv1"), ("kv1", "kv3"), ("kv3", "kv1")}
    assert one.links & two.links == {("kv1", "kv2"), ("kv2", "kv1")}  # each may call the other


def test_link_to_one_server_gets_one_proxy() -> None:
    (one,) = plan_proxies([LinkSpec("w1", "kv3")], GROUPS)
    assert (one.dst, one.backend, one.server_index) == ("kv3", "kv", 2)
