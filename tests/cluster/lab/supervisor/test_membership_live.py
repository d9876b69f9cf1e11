"""Raft membership changes on real processes under load."""

import asyncio
from pathlib import Path

import pytest

from cluster.telemetry.events import AckedWritesVerified, ProcessChanged
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView
from tests.cluster.lab.supervisor.labs import STABLE_LEADER, Labs, Listener

pytestmark = pytest.mark.processes


def _has_voters(view: ClusterView, *voters: str) -> bool:
    """Return whether the committed configuration has exactly these voters."""
    group = view.group
    return (
        group is not None
        and group.is_committed
        and group.membership.is_settled
        and set(group.membership.voters) == {*voters}
    )


async def open_serving_lab(labs: Labs, spec: LabSpec) -> Listener:
    """Start a lab and wait for the first commit, before which the leader rejects membership changes."""
    lab = await labs.open(spec)
    await lab.until(lambda view: view.ops is not None and view.ops.ok > 0)
    return lab


@pytest.mark.exhaustive
async def test_node_is_added_and_the_leader_is_removed(labs: Labs) -> None:
    lab = await open_serving_lab(labs, LabSpec(nodes=3, clients=2, policy=STABLE_LEADER))
    answer = await lab.order("add n4")
    assert answer.outcome == "done"
    view = await lab.until(lambda view: _has_voters(view, "n1", "n2", "n3", "n4"))
    assert view.lab is not None
    assert (view.lab.nodes, view.lab.quorum) == (("n1", "n2", "n3", "n4"), 3)
    old = find_running_leader(view)
    assert old is not None
    await lab.order("remove leader")
    rest = {"n1", "n2", "n3", "n4"} - {old}
    view = await lab.until(lambda view: _has_voters(view, *rest) and find_running_leader(view) in rest)
    view = await lab.until(lambda view: view.nodes[old].state is not None and view.nodes[old].state.role == "observer")
    # The clients find the new leader, and no write is lost.
    before = view.ops.ok if view.ops else 0
    await lab.until(lambda view: view.ops is not None and view.ops.ok > before + 10)
    await lab.order("heal")
    await lab.until(lambda view: view.acked is not None)
    assert [counted.lost for counted in lab.all_of(AckedWritesVerified)] == [0]


@pytest.mark.exhaustive
async def test_crashed_voter_is_replaced_in_one_change(labs: Labs) -> None:
    lab = await open_serving_lab(labs, LabSpec(nodes=4, voters=3, clients=2))
    await lab.fault("crash n3")
    await lab.until(lambda view: view.nodes["n3"].process == "down" and find_running_leader(view) not in (None, "n3"))
    await lab.until(
        lambda view: view.group is not None and view.group.is_committed and view.group.node == find_running_leader(view)
    )
    await lab.order("replace n3 n4")
    await lab.until(lambda view: _has_voters(view, "n1", "n2", "n4"))
    # After its restart, n3 is no longer a voter.
    await lab.order("undo")
    await lab.until(lambda view: view.nodes["n3"].process == "up")
    await lab.order("add n5 learner")
    view = await lab.until(lambda view: view.group is not None and view.group.membership.learners == ("n5",))
    await lab.until(lambda view: view.nodes["n5"].state is not None and view.nodes["n5"].state.role == "learner")
    assert {view.lab and view.lab.quorum, len(view.nodes)} == {2, 5}


@pytest.mark.exhaustive
async def test_clients_find_the_leader_after_all_initial_voters_are_gone(labs: Labs) -> None:
    lab = await open_serving_lab(labs, LabSpec(nodes=2, voters=1, clients=2))
    await lab.order("replace n1 n2")
    await lab.until(lambda view: _has_voters(view, "n2") and find_running_leader(view) == "n2")
    await lab.order("crash n1")
    # While the leader is paused, no initial voter is left to redirect the clients.
    await lab.order("pause n2 1200ms")
    await lab.until(lambda _: any(changed.state == "paused" for changed in lab.all_of(ProcessChanged)))
    assert (await lab.order("put colour blue")).answer.startswith("written by n2")
    before = lab.view.ops.ok if lab.view.ops else 0
    await lab.until(lambda view: view.ops is not None and view.ops.ok > before + 10)


@pytest.mark.exhaustive
async def test_two_nodes_added_concurrently_both_join(labs: Labs) -> None:
    lab = await open_serving_lab(labs, LabSpec(nodes=3, clients=1))
    answers = await asyncio.gather(lab.order("add n4"), lab.order("add n5"))
    assert [answer.outcome for answer in answers] == ["done", "done"]
    await lab.until(lambda view: _has_voters(view, "n1", "n2", "n3", "n4", "n5"))


@pytest.mark.exhaustive
async def test_change_waits_for_the_next_leader(labs: Labs) -> None:
    lab = await open_serving_lab(labs, LabSpec(nodes=4, voters=3, clients=1))
    old = await lab.leader()
    await lab.order(f"crash {old}")
    await lab.order(f"replace {old} n4")
    await lab.until(lambda view: _has_voters(view, *{"n1", "n2", "n3", "n4"} - {old}))


@pytest.mark.exhaustive
async def test_membership_survives_a_lab_restart(labs: Labs, tmp_path: Path) -> None:
    spec = LabSpec(nodes=1, clients=1, data_dir=str(tmp_path))
    lab = await open_serving_lab(labs, spec)
    await lab.order("replace n1 n2")
    await lab.until(lambda view: _has_voters(view, "n2") and find_running_leader(view) == "n2")
    await lab.order("put colour blue")
    await lab.session.close(end=True)
    await lab.over()
    again = await open_serving_lab(labs, spec)
    assert again.view.lab is not None
    assert (again.view.lab.nodes, find_running_leader(again.view)) == (("n1", "n2"), "n2")
    assert (await again.order("get colour")).answer.startswith("colour = blue (n2")


async def test_invalid_membership_changes_are_rejected(labs: Labs) -> None:
    lab = await open_serving_lab(labs, LabSpec(nodes=3, clients=1))
    for text, why in (
        ("replace n1,n2 n4", "one voter at a time"),
        ("remove n9", "unknown node n9"),
        ("remove n1 n2 n3", "needs at least one voter"),
    ):
        answer = await lab.ask(text)
        assert not answer.ok
        assert why in answer.answer
