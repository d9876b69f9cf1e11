"""The quorum status of a side reflects the state of its processes, links and disks."""

from msgspec.structs import replace

from cluster.faults.plan import FaultPlan, LinkFault, NodeFault
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.queries.quorum import (
    NO_LEADER,
    NO_QUORUM,
    NO_WRITES,
    QUORUM,
    QuorumStatus,
    Tally,
    quorum_statuses,
)
from cluster.telemetry.view import ClusterView
from tests.tui import sample_raft_gossip as sample

MS, SECOND = 1_000, 1_000_000


def _disks(view: ClusterView, mode: str, *nodes: str) -> ClusterView:
    return replace(view, plan=FaultPlan(2, view.plan.links, tuple(NodeFault(node, disk=mode) for node in nodes)))


def _ended(view: ClusterView, *nodes: str) -> ClusterView:
    return fold_all(view, [e.ProcessChanged(view.now_us, node, "down", 1, 1, "SIGKILL") for node in nodes])


def _leads(view: ClusterView, seconds: float, last: int, commit: int) -> ClusterView:
    """Apply a later leader state from n3 to `view`."""
    at_us = view.now_us + int(seconds * SECOND)
    return fold_all(
        view, [sample.state("n3", at_us, 5, role="leader", last_index=last, commit=commit, quorum_age_us=20 * MS)]
    )


def test_healthy_majority_has_a_quorum() -> None:
    view = sample.healthy()
    assert quorum_statuses(view) == (QuorumStatus(QUORUM, Tally(5, 5), "n3"),)
    assert quorum_statuses(_ended(view, "n1", "n2")) == (QuorumStatus(QUORUM, Tally(3, 5), "n3"),)
    assert quorum_statuses(_disks(view, "slow", "n1", "n2", "n4")) == (QuorumStatus(QUORUM, Tally(5, 5), "n3"),)


def test_third_hung_disk_stops_writes() -> None:
    view = sample.healthy()
    assert quorum_statuses(_disks(view, "hang", "n1", "n2")) == (QuorumStatus(QUORUM, Tally(3, 5), "n3"),)
    assert quorum_statuses(_disks(view, "hang", "n1", "n2", "n4")) == (
        QuorumStatus(NO_WRITES, Tally(2, 5), "n3", "3 disks hang"),
    )
    assert quorum_statuses(_disks(_ended(view, "n5"), "fail", "n1", "n2")) == (
        QuorumStatus(NO_WRITES, Tally(2, 5), "n3", "2 disks fail"),
    )


def test_only_a_total_loss_disconnects_the_leader() -> None:
    def lose(share: float) -> ClusterView:
        links = tuple(LinkFault("n3", peer, loss=share) for peer in ("n1", "n2", "n4", "n5"))
        return replace(sample.healthy(), plan=FaultPlan(2, links))

    assert quorum_statuses(lose(0.9)) == (QuorumStatus(QUORUM, Tally(5, 5), "n3"),)
    assert quorum_statuses(lose(1)) == (QuorumStatus(NO_WRITES, Tally(1, 5), "n3", "no majority responds to n3"),)


def test_leaderless_status_depends_on_whether_an_election_can_succeed() -> None:
    view = sample.healthy()
    assert quorum_statuses(_ended(view, "n3")) == (QuorumStatus(NO_LEADER, Tally(4, 5)),)
    assert quorum_statuses(_ended(view, "n3", "n1", "n2")) == (QuorumStatus(NO_QUORUM, Tally(2, 5)),)
    assert quorum_statuses(_disks(_ended(view, "n3"), "hang", "n1")) == (QuorumStatus(NO_LEADER, Tally(3, 5)),), (
        "a vote that is not on disk does not count"
    )


def test_each_partition_side_has_its_own_status() -> None:
    view = fold_all(sample.healthy(), sample.cut(sample.ZERO + 60 * SECOND, 1, ("n1", "n2", "n4"), ("n3", "n5")))
    assert [(quorum.status, quorum.voters.found) for quorum in quorum_statuses(view)] == [
        (NO_LEADER, 3),
        (NO_QUORUM, 2),
    ]


def test_stalled_writes_are_reported_although_nodes_look_healthy() -> None:
    view = _leads(sample.healthy(), 0.1, 1_300, 1_204)
    assert quorum_statuses(view)[0].status == QUORUM
    stuck = _leads(_leads(view, 0.9, 1_310, 1_204), 2, 1_320, 1_204)
    assert quorum_statuses(stuck) == (QuorumStatus(NO_WRITES, Tally(5, 5), "n3", "nothing committed for 2 s"),)
    assert quorum_statuses(_leads(stuck, 0.1, 1_330, 1_205))[0].status == QUORUM
    idle = _leads(_leads(sample.healthy(), 0.1, 1_204, 1_204), 60, 1_205, 1_204)
    assert quorum_statuses(idle)[0].status == QUORUM, "a write that came just now has not waited"


def test_freeze_does_not_count_as_waiting() -> None:
    view = _leads(sample.healthy(), 0.1, 1_300, 1_204)
    stood = fold_all(view, [e.FreezeChanged(view.now_us, True), e.FreezeChanged(view.now_us + 60 * SECOND, False)])
    assert quorum_statuses(stood)[0].status == QUORUM


def test_write_wait_is_measured_in_lab_time() -> None:
    view = fold_all(sample.healthy(), [e.FaultPlanChanged(sample.healthy().now_us, FaultPlan(2, pace=0.1), ())])
    waits = _leads(_leads(view, 0.1, 1_300, 1_204), 5, 1_310, 1_204)
    assert quorum_statuses(waits)[0].status == QUORUM
    assert quorum_statuses(_leads(waits, 10, 1_320, 1_204))[0].status == NO_WRITES
