"""Membership changes between arbitrary configurations, in steps whose quorums overlap."""

from itertools import pairwise

from hypothesis import given, settings
from hypothesis import strategies as st

from cluster.core.raft.membership import (
    ConfigurationHistory,
    Membership,
    decode_membership,
    encode_membership,
    next_configuration,
)
from tests.cluster.core.raft.monitors import disjoint
from tests.cluster.examples import scaled_examples

NODES = [f"n{number}" for number in range(1, 7)]
GROUP = st.lists(st.sampled_from(NODES), unique=True, min_size=1, max_size=5)
OTHERS = st.lists(st.sampled_from(NODES), unique=True, max_size=2)


def steps(
    now: Membership, voters: list[str], learners: list[str], caught_up: list[str], arriving: list[str]
) -> list[Membership]:
    """Compute the configurations that a leader appends when new nodes catch up in the order of `arriving`."""
    ready = {*now.voters, *caught_up}
    if {*voters} <= ready:
        way = [now, next_configuration(now, voters, learners)]
    else:
        way = [now, next_configuration(now, now.voters, learners, voters)]
    for node in (*arriving, *voters):
        last = way[-1]
        if last.is_joint:
            way.append(last := Membership(last.voters, (), last.learners, last.goal))
        ready.add(node)
        if last.goal and {*last.goal} <= ready:
            way.append(next_configuration(last, last.goal, last.learners))
        elif node in last.goal and node not in last.voters:
            way.append(next_configuration(last, (*last.voters, node), last.learners, last.goal))
    if way[-1].is_joint:
        way.append(Membership(way[-1].voters, (), way[-1].learners))
    return way


@settings(max_examples=scaled_examples(300), deadline=None)
@given(GROUP, OTHERS, GROUP, OTHERS, st.lists(st.sampled_from(NODES)), st.lists(st.sampled_from(NODES)))
def test_every_target_is_reached_through_overlapping_quorums(
    old: list[str],
    old_learners: list[str],
    new: list[str],
    new_learners: list[str],
    caught_up: list[str],
    arriving: list[str],
) -> None:
    now = Membership(tuple(sorted(old)), (), tuple(sorted({*old_learners} - {*old})))
    caught_up = [node for node in caught_up if node in now.learners]
    wanted_learners = sorted({*new_learners} - {*new})
    way = steps(now, new, wanted_learners, caught_up, arriving)
    assert way[-1] == Membership(tuple(sorted(new)), (), tuple(wanted_learners))
    for before, after in pairwise(way):
        assert disjoint(before, after) is None, f"{before} -> {after}"
        assert not after.is_settled or not {*after.voters} & {*after.learners}
        # A node becomes a voter only after it has been a learner.
        fresh = {*after.voters} - {*before.voters} - {*before.outgoing}
        assert fresh <= {*before.learners}


def test_disjoint_majorities_are_detected() -> None:
    assert disjoint(Membership(("n1", "n2", "n3")), Membership(("n1", "n2", "n3", "n4"))) is None
    assert disjoint(Membership(("n1", "n2", "n3")), Membership(("n1", "n2", "n3", "n4", "n5"))) is not None
    assert disjoint(Membership(("n1",)), Membership(("n2",))) is not None
    assert disjoint(Membership(("n1",)), Membership(("n2",), ("n1",))) is None


def test_single_voter_change_is_one_step_and_larger_change_is_joint() -> None:
    now = Membership(("n1", "n2", "n3"))
    assert next_configuration(now, ("n1", "n2"), ()) == Membership(("n1", "n2"))
    assert next_configuration(now, ("n1", "n2", "n3", "n4"), ("n4",)) == Membership(("n1", "n2", "n3", "n4"))
    assert next_configuration(now, ("n1", "n2", "n4"), ("n4",)) == Membership(("n1", "n2", "n4"), ("n1", "n2", "n3"))
    assert next_configuration(now, now.voters, (), ("n1", "n2", "n4")) == Membership(
        ("n1", "n2", "n3"), (), ("n4",), ("n1", "n2", "n4")
    )


def test_configuration_round_trips_through_encoding() -> None:
    membership = Membership(("n1",), ("n2", "n10"), ("n3",), ("n1", "n3"))
    assert decode_membership(encode_membership(membership)) == membership
    assert str(membership) == "n1, outgoing n2 n10, learners n3, target n1 n3"
    assert membership.members == ("n1", "n2", "n3", "n10")


def test_history_supports_truncation_and_compaction() -> None:
    first, second, third = (Membership((f"n{number}",)) for number in (1, 2, 3))
    history = ConfigurationHistory(0, first)
    history.add(5, second)
    history.add(9, third)
    assert [history.at(index) for index in (0, 4, 5, 8, 9, 50)] == [first, first, second, second, third, third]
    assert history.may_be_voter("n2", commit=8)
    assert not history.may_be_voter("n2", commit=9)
    history.truncate(9)
    assert (history.newest, history.newest_index) == (second, 5)
    history.add(7, third)
    history.compact(6)
    assert (history.at(6), history.at(7)) == (second, third)
    history.truncate(1)  # what a snapshot holds cannot be cut off
    assert history.newest == second
