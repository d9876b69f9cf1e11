"""Command resolution: roles become nodes, partition sides are disjoint, and faults list the links they affect."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.commands import model
from cluster.commands.grammar import parse
from cluster.commands.roster import Roster
from cluster.commands.verbs.partitions import blocked_links_of_shape
from cluster.core.errors import UsageError
from tests.cluster.commands.strategies import COMMANDS

FIVE = Roster(nodes=("n1", "n2", "n3", "n4", "n5"), voters=("n1", "n2", "n3", "n4", "n5"), leader="n3")
FIFTY = Roster(nodes=tuple(f"n{n}" for n in range(1, 51)), voters=("n1", "n2", "n3", "n4", "n5"), leader="n3")


@pytest.mark.parametrize(
    ("asked", "meant"),
    [
        ("cut leader | rest", "cut n3 | n1,n2,n4,n5"),
        ("cut rest | leader", "cut n1,n2,n4,n5 | n3"),
        ("cut leader,leader+1 > rest for 3s", "cut n3,n4 > n1,n2,n5 for 3s"),
        ("cut minority | majority", "cut n3,n4 | n1,n2,n5"),
        ("cut n1 | n2 | rest", "cut n1 | n2 | n3,n4,n5"),
        ("cut n1,rest | leader", "cut n1,n2,n4,n5 | n3"),
        ("cut ring", "cut ring"),
        ("isolate leader", "isolate n3"),
        ("pause followers.2 2s", "pause n2 for 2s"),
        ("crash minority", "crash n3,n4"),
        ("restart all", "restart n1,n2,n3,n4,n5"),
        ("wipe n4", "wipe n4"),
        ("slow leader > rest 80ms", "slow n3 > n1,n2,n4,n5 80ms"),
        ("slow leader 80ms", "slow n3 80ms"),
        ("loss rest > leader 20%", "loss n1,n2,n4,n5 > n3 20%"),
        ("skew leader+1 +1s", "skew n4 +1s"),
        ("drift leader,rest 1.02", "drift n3,n1,n2,n4,n5 1.02"),
        ("disk leader hang", "disk n3 hang"),
        ("heal leader", "heal n3"),
        ("heal 4", "heal 4"),
        ("transfer leader+1", "transfer n4"),
        ("put leader rest", "put leader rest"),
        ("undo", "undo"),
    ],
)
def test_roles_resolve_to_nodes(asked: str, meant: str) -> None:
    assert parse(asked).resolved(FIVE).canonical() == meant


@pytest.mark.parametrize(
    ("asked", "answer"),
    [
        ("cut leader | n3", "n3 is on more than one side of the partition"),
        ("cut any | any", "n1 is on more than one side of the partition"),
        ("cut all | rest", "'rest' is empty: every node is already named"),
        ("cut rest | rest", "'rest' means all other nodes: specify at least one other target"),
        ("cut n1 | rest | rest", "n2 is on more than one side of the partition"),
        ("slow rest 80ms", "'rest' means all other nodes: specify at least one other target"),
        ("pause n9", "unknown node n9 (did you mean 'n5'?): the nodes are n1 to n5"),
    ],
)
def test_unresolvable_command_is_rejected(asked: str, answer: str) -> None:
    with pytest.raises(UsageError) as refused:
        parse(asked).resolved(FIVE)
    assert str(refused.value) == answer


def _arrows(asked: str, roster: Roster = FIVE) -> str:
    return " ".join(
        f"{source[1:]}>{target[1:]}" for source, target in parse(asked).resolved(roster).affected_links(roster)
    )


@pytest.mark.parametrize(
    ("asked", "arrows"),
    [
        ("cut n1 > n2,n3", "1>2 1>3"),
        ("cut n1 | n2", "1>2 2>1"),
        ("cut n1 | n2 | n3", "1>2 1>3 2>1 2>3 3>1 3>2"),
        ("isolate n2", "1>2 2>1 2>3 2>4 2>5 3>2 4>2 5>2"),
        ("loss n1>n2,n1 20%", "1>2"),  # a node has no link to itself
        ("slow n5 80ms", "1>5 2>5 3>5 4>5 5>1 5>2 5>3 5>4"),
        ("cut bridge", "1>4 1>5 2>4 2>5 4>1 4>2 5>1 5>2"),
        ("cut ring", "1>3 1>4 2>4 2>5 3>1 3>5 4>1 4>2 5>2 5>3"),
        ("pause n1", ""),
        ("disk n1 hang", ""),
    ],
)
def test_fault_lists_its_links(asked: str, arrows: str) -> None:
    assert _arrows(asked) == arrows


@pytest.mark.exhaustive
@pytest.mark.parametrize("count", range(4, 51))
def test_ring_gives_every_node_a_distinct_majority(count: int) -> None:
    nodes = tuple(f"n{n}" for n in range(1, count + 1))
    severed = set(blocked_links_of_shape("ring", nodes))
    seen = [frozenset(other for other in nodes if (node, other) not in severed) for node in nodes]
    assert all(len(side) >= count // 2 + 1 for side in seen)
    assert len(set(seen)) == count
    assert {(b, a) for a, b in severed} == severed


@pytest.mark.parametrize("count", range(3, 51))
def test_bridge_node_reaches_both_halves_which_cannot_reach_each_other(count: int) -> None:
    nodes = tuple(f"n{n}" for n in range(1, count + 1))
    severed = set(blocked_links_of_shape("bridge", nodes))
    bridges = [node for node in nodes if not any(node in pair for pair in severed)]
    assert bridges == [nodes[count // 2]]
    left, right = nodes[: count // 2], nodes[count // 2 + 1 :]
    assert severed == {(a, b) for one, other in ((left, right), (right, left)) for a in one for b in other}


@pytest.mark.parametrize("shape", ["ring", "bridge"])
def test_shapes_use_voters_and_non_voters_share_a_voters_links(shape: str) -> None:
    nodes = tuple(f"n{n}" for n in range(1, 51))
    voters, others = nodes[:5], nodes[5:]
    severed = set(blocked_links_of_shape(shape, voters, others))
    assert {pair for pair in severed if set(pair) <= set(voters)} == set(blocked_links_of_shape(shape, voters))
    unsevered = {voter: {node for node in nodes if (voter, node) not in severed} for voter in voters}
    for node in others:
        seen = {other for other in nodes if (node, other) not in severed}
        assert seen in unsevered.values()
        assert shape == "ring" or seen != set(nodes), "only the bridge itself sees both halves"


def test_shapes_need_enough_voters() -> None:
    with pytest.raises(UsageError, match=r"bridge.* 3 voters.* 2"):
        blocked_links_of_shape("bridge", ("n1", "n2"))
    with pytest.raises(UsageError, match="at least 4 voters"):
        blocked_links_of_shape("ring", ("n1", "n2", "n3"))


def test_fifty_nodes() -> None:
    cut = parse("cut leader | rest").resolved(FIFTY)
    assert len(cut.affected_links(FIFTY)) == 2 * 49
    assert len(parse("isolate all").resolved(FIFTY).affected_links(FIFTY)) == 50 * 49
    assert cut.affected_nodes(FIFTY)[0] == "n3"


@pytest.mark.exhaustive
@pytest.mark.parametrize("kind", COMMANDS, ids=lambda kind: kind.__name__)
@given(data=st.data())
def test_resolved_command_is_independent_of_the_roster(kind: type, data: st.DataObject) -> None:
    """Resolving a command again, with another leader and other running nodes, changes nothing."""
    command = data.draw(COMMANDS[kind])
    try:
        once = command.resolved(FIFTY)
    except UsageError:
        return
    later = Roster(nodes=FIFTY.nodes, voters=FIFTY.voters, leader=None, down=FIFTY.nodes)
    assert once.resolved(later) == once
    assert set(once.affected_nodes(later)) <= set(FIFTY.nodes)
    assert all(source != target for source, target in once.affected_links(later))


def test_only_total_loss_counts_as_a_partition() -> None:
    texts = [
        "cut n1 | n2",
        "cut ring",
        "isolate n1",
        "loss n1 100%",
        "loss n1 99%",
        "dup n1 100%",
        "slow n1 1h",
        "pause n1",
    ]
    assert [parse(text).blocks_links for text in texts] == [True, True, True, True, False, False, False, False]


def test_every_fault_lists_its_nodes() -> None:
    for text in (
        "cut n1 | n2",
        "cut ring",
        "isolate n1",
        "pause n1",
        "crash n1",
        "slow n1 1s",
        "loss n1>n2 1%",
        "throttle n1 1kB/s",
        "skew n1 1s",
        "drift n1 2",
        "disk n1 fail",
    ):
        command = parse(text)
        assert isinstance(command, model.Fault)
        assert "n1" in command.affected_nodes(FIVE)
