"""A lab that starts from existing disks reports committed entries that a majority has lost."""

import msgspec
import pytest

from cluster.check.invariants import Monitors
from cluster.core.raft.membership import Membership
from cluster.sim.setup import Setup
from cluster.sim.world import World
from cluster.telemetry.events import Event, LabOpened, NodeReady, ProcessChanged
from cluster.telemetry.history.history_line import HistoryLine

pytestmark = pytest.mark.exhaustive

THREE = Membership(("n1", "n2", "n3"))


def lab(*nodes: str) -> LabOpened:
    return LabOpened(0, "run", 1, nodes, nodes[:3], "demo", 2, 8.0, "akka", 1, 5, 1, 3, 0.0, "", ())


def ready(
    node: str, last: tuple[int, int], committed: tuple[int, int] = (0, 0), group: Membership | None = THREE
) -> NodeReady:
    """`last` and `committed` are (index, term)."""
    return NodeReady(node, 9, 1, 1, last[1], *last, *committed, group)


def said(*events: Event) -> list[str]:
    monitors = Monitors()
    return [violation.evidence for event in events for violation in monitors.feed(event)]


def test_entries_lost_by_a_majority_are_reported_once_all_nodes_are_ready() -> None:
    starts = [ready("n1", (500, 3), (498, 3)), ready("n2", (200, 2), (199, 2)), ready("n3", (0, 0))]
    told = "entries 201 to 498 are committed according to n1, but missing from a majority of logs: "
    assert said(lab("n1", "n2", "n3"), *starts) == [told + "n2's log ends at 200, n3's log ends at 0"]
    assert said(lab("n1", "n2", "n3"), *starts[:2]) == []
    assert said(*starts) == []  # no lab was opened: it was reset, and its disks are empty


def test_entries_lost_by_all_logs_are_detected_from_the_previous_lab() -> None:
    opened = msgspec.structs.replace(lab("n1", "n2", "n3"), previous_commit_index=90, previous_commit_term=2)
    told = "entries 71 to 90 are committed according to the previous lab, but missing from a majority of logs: "
    cut = [ready(node, (70, 2), (69, 2)) for node in ("n1", "n2", "n3")]
    assert said(opened, *cut) == [told + ", ".join(f"{node}'s log ends at 70" for node in ("n1", "n2", "n3"))]
    assert len(said(opened, *(ready(node, (0, 0)) for node in ("n1", "n2", "n3")))) == 1
    assert said(opened, ready("n1", (90, 2), (69, 2)), ready("n2", (95, 2)), cut[2]) == []


def test_longer_log_of_an_older_term_counts_as_lost() -> None:
    lost = said(lab("n1", "n2", "n3"), ready("n1", (50, 3), (50, 3)), ready("n2", (90, 2)), ready("n3", (70, 2)))
    assert lost == [
        "entry 50 is committed according to n1, "
        "but missing from a majority of logs: n2's log ends at 90, n3's log ends at 70"
    ]


@pytest.mark.parametrize(
    "starts",
    [
        [ready("n1", (500, 3), (498, 3)), ready("n2", (498, 3), (400, 3)), ready("n3", (0, 0))],  # a minority is empty
        [ready("n1", (500, 3), (0, 0)), ready("n2", (3, 3)), ready("n3", (0, 0))],  # no node knows of a commit
        [ready("n1", (50, 3), (50, 3)), ready("n2", (45, 4), (40, 2)), ready("n3", (9, 1))],  # n2 may have what n1 has
    ],
    ids=["a minority", "unknown", "newer"],
)
def test_states_reachable_without_damage_are_not_violations(starts: list[Event]) -> None:
    assert said(lab("n1", "n2", "n3"), *starts) == []


def test_newest_configuration_is_used() -> None:
    """n1 and n2 were removed and their disks wiped, while n3 was down."""
    now = Membership(("n3", "n4", "n5"))
    starts = [ready("n1", (0, 0)), ready("n2", (0, 0)), ready("n3", (50, 1), (50, 1))]
    starts += [ready(node, (500, 4), (499, 4), now) for node in ("n4", "n5")]
    assert said(lab("n1", "n2", "n3", "n4", "n5"), *starts) == []
    assert len(said(lab("n1", "n2", "n3", "n4", "n5"), *starts[:4], ready("n5", (0, 0)))) == 1


def test_joint_configuration_needs_both_majorities_lost() -> None:
    joint = Membership(("n3", "n4", "n5"), outgoing=("n1", "n2", "n3"))
    nodes = ("n1", "n2", "n3", "n4", "n5")
    ends = dict.fromkeys(nodes, (50, 1)) | {"n1": (9, 1), "n2": (9, 1)}
    assert (
        said(lab(*nodes), *(ready(node, end, (50, 1) if end[0] == 50 else (9, 1), joint) for node, end in ends.items()))
        == []
    )
    ends["n4"] = ends["n5"] = (9, 1)
    assert (
        len(
            said(
                lab(*nodes),
                *(ready(node, end, (50, 1) if end[0] == 50 else (9, 1), joint) for node, end in ends.items()),
            )
        )
        == 1
    )


def test_node_that_cannot_start_is_not_awaited() -> None:
    down = ProcessChanged(9, "n3", "down", 0, 1, "exited with 4")
    known = ready("n1", (50, 1), (50, 1))
    assert said(lab("n1", "n2", "n3"), known, ready("n2", (9, 1)), down) == []
    assert (
        len(said(lab("n1", "n2", "n3", "n4"), known, ready("n2", (9, 1)), ready("n4", (0, 0), (0, 0), None), down)) == 0
    )
    five = Membership(("n1", "n2", "n3", "n4", "n5"))
    lost = [ready(node, (9, 1)) for node in ("n2", "n4", "n5")]
    assert len(said(lab(*five.voters), ready("n1", (50, 1), (50, 1), five), *lost, down)) == 1


@pytest.mark.parametrize("seed", [*range(8), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(8, 300))])
def test_simultaneous_crash_loses_no_committed_entry(seed: int) -> None:
    """Simulated nodes under faults are killed in the middle of their writes, then start a new lab from their disks."""
    heard = list[Event | HistoryLine]()
    world = World(Setup(seed=seed), heard.append)
    world.begin()
    world.run(2_500)
    for host in world.hosts.values():
        if host.replica is not None:
            host.crash()
    heard.clear()
    for host in world.hosts.values():
        host.start()
    starts = [event for event in heard if isinstance(event, NodeReady)]
    assert len(starts) == 5
    assert said(lab(*world.hosts), *starts) == []
    # Control case: the loss is reported if all but one of the same disks are wiped.
    knower = max(starts, key=lambda event: event.commit_index)
    emptied = [knower, *(ready(event.node, (0, 0)) for event in starts if event is not knower)]
    assert len(said(lab(*world.hosts), *emptied)) == (knower.commit_index > 0)
