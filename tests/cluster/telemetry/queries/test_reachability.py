"""The report, the chart's outages and the story agree on which peers a partition hides."""

import random
from itertools import pairwise, permutations

import pytest
from msgspec.structs import replace

from cluster.core.types import MS, SECOND
from cluster.faults.plan import FaultPlan, LinkFault, partition_sides
from cluster.telemetry import events as e
from cluster.telemetry.event_types.traffic import KIND_USER_NODES
from cluster.telemetry.fold import fold, fold_all
from cluster.telemetry.queries.outages import peer_outages
from cluster.telemetry.run_story.model import ALONE
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.run_story.runs import simulate
from tests.cluster.telemetry.sample_events import fault, opened, process, up

NODES = ("n1", "n2", "n3", "n4", "n5")


def start(*events, nodes=NODES, **settings):
    return fold_all(EMPTY, [replace(opened(nodes=nodes), **settings), *up(*nodes), *events])


def block(at_us, fault_by_link, nodes=NODES):
    links = tuple(LinkFault(*link, cut=True, fault_id=number) for link, number in fault_by_link.items())
    plan = FaultPlan(at_us, links)
    began = fault(max(fault_by_link.values()), "cut", at_us, targets=nodes)
    return [began, e.FaultPlanChanged(at_us, plan, partition_sides(plan, nodes))]


def suspect(view, observer, peer, at_us=2 * SECOND):
    return fold(view, e.SuspicionChanged(observer, at_us, peer, True, 80, "", 400 * MS))


def is_charted_as_partitioned(view, observer, peer):
    return any(each.kind == "partitioned" and not each.ended_us for each in peer_outages(view, observer, peer))


def has_path(first, last, blocked, relays):
    """Try every sequence of relays."""
    paths = ((first, *middle, last) for size in range(len(relays) + 1) for middle in permutations(relays, size))
    return any(all({(a, b), (b, a)}.isdisjoint(blocked) for a, b in pairwise(path)) for path in paths)


@pytest.mark.parametrize("has_relays", [True, False])
@pytest.mark.parametrize("seeds", [range(15), pytest.param(range(15, 300), marks=pytest.mark.exhaustive)])
def test_report_chart_and_story_match_a_search_of_all_paths(seeds, has_relays):
    outcomes = set()
    for seed in seeds:
        rng = random.Random(seed)
        links = rng.sample(list(permutations(NODES, 2)), rng.randint(2, 10))
        first = dict.fromkeys(links[::2], 1)
        events = [*block(100 * MS, first), *block(200 * MS, first | dict.fromkeys(links[1::2], 2))]
        stopped = rng.sample(NODES, rng.randint(0, 2))
        for number, node in enumerate(stopped, 3):
            verb, state = rng.choice([("crash", "down"), ("pause", "paused")])
            events += [fault(number, verb, number * 100 * MS, targets=(node,)), process(node, state, number * 100 * MS)]
        view = start(*events) if has_relays else start(*events, kind=KIND_USER_NODES)
        running = [node for node in NODES if node not in stopped]
        for observer, peer in permutations(running, 2):
            relays = [node for node in running if has_relays and node not in (observer, peer)]
            is_hidden = not has_path(peer, observer, links, relays)
            after = suspect(view, observer, peer)
            assert after.verdicts[-1].cause == ("partitioned" if is_hidden else "false"), (seed, observer, peer)
            assert is_charted_as_partitioned(after, observer, peer) == is_hidden, (seed, observer, peer)
            # Like a lossy link, a blocked link with a relay can be the cause of a false suspicion.
            if is_hidden or has_path(peer, observer, links, ()):
                assert (after.story.suspicion_causes[observer][peer] != ALONE) == is_hidden, (seed, observer, peer)
            outcomes.add(is_hidden)
    assert outcomes == {True, False}


def test_detection_time_counts_from_the_loss_of_the_last_relay():
    nodes = NODES[:3]
    view = start(*block(100 * MS, {("n1", "n2"): 1}, nodes), process("n3", "paused", 1_500 * MS), nodes=nodes)
    assert suspect(view, "n1", "n2").verdicts[-1].detection_us == 500 * MS
    assert suspect(fold(view, process("n3", "up", 1_510 * MS)), "n1", "n2").verdicts[-1].cause == "false"


@pytest.mark.parametrize(("healed_ms", "cause"), [(1_990, "partitioned"), (1_500, "false")])
def test_partition_explains_a_suspicion_just_after_its_end(healed_ms, cause):
    isolation = {("n1", node): 1 for node in NODES[1:]}
    view = start(*block(100 * MS, isolation), e.FaultPlanChanged(healed_ms * MS, FaultPlan(), (NODES,)))
    assert suspect(view, "n2", "n1").verdicts[-1].cause == cause


@pytest.mark.exhaustive
def test_one_way_partition_of_real_gossip_explains_the_suspicions_of_both_sides():
    view = fold_all(EMPTY, simulate("at 1 partition n1,n2 > n3,n4,n5", 3))
    (obstacle,) = view.story.obstacles
    assert [verdict.cause for verdict in view.verdicts] == ["partitioned"] * 12
    for verdict in view.verdicts:
        assert is_charted_as_partitioned(view, verdict.observer, verdict.subject)
        assert view.story.suspicion_causes[verdict.observer][verdict.subject] == obstacle.cause


def test_detection_time_counts_from_the_fault_and_not_from_its_plan():
    began, plan = block(100 * MS, {("n1", node): 1 for node in NODES[1:]})
    view = start(began, replace(plan, at_us=130 * MS))
    assert suspect(view, "n2", "n1").verdicts[-1].detection_us == 1_900 * MS
