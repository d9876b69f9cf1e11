"""Inferring the initial voters from the logs in a data directory of an older release."""

from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from cluster.core.raft.membership import Membership, encode_membership
from cluster.core.raft.messages import Entry, EntryKind, HardState, Snapshot
from cluster.core.raft.ready import Persist
from cluster.lab.node.segments import SegmentedLog
from cluster.lab.supervisor.data_dir import apply_stored_membership, infer_initial_voters
from cluster.telemetry.specs import LabSpec
from tests.released.samples import unpacked

NODES = ("n1", "n2", "n3", "n4", "n5")
THREE = NODES[:3]


def disk(directory: Path, term: int, *changes: Membership, snapshot: Snapshot | None = None) -> None:
    """Write a node directory whose log has one ordinary entry followed by these configurations."""
    directory.mkdir()
    log = SegmentedLog(directory)
    entries = (
        Entry(term, EntryKind.NOOP, b""),
        *(Entry(term, EntryKind.CONFIG, encode_membership(change)) for change in changes),
    )
    if snapshot is not None:
        log.append(
            [
                Persist(
                    1,
                    HardState(term),
                    None,
                    snapshot.index + 1,
                    (),
                    snapshot,
                    is_leader_snapshot=True,
                    keep_from=snapshot.index + 1,
                )
            ]
        )
    elif term:
        log.append([Persist(1, HardState(term), None, 1, entries)])
    log.close()


def test_nodes_with_a_term_imply_the_voters(tmp_path: Path) -> None:
    for node in NODES:
        disk(tmp_path / node, 2 if node in ("n1", "n3") else 0)  # n2 was down the whole time
    assert infer_initial_voters(tmp_path, NODES) == THREE


@pytest.mark.parametrize(
    "first",
    [
        Membership(THREE, learners=("n5",), goal=(*THREE, "n5")),  # add n5
        Membership(THREE, learners=("n4",)),  # add n4 learner
        Membership(("n1", "n2")),  # remove n3
        Membership(("n2", "n3")),  # remove n1
        Membership(("n1", "n4", "n5"), outgoing=THREE),  # a joint change
    ],
    ids=str,
)
def test_first_membership_change_reveals_the_initial_voters(tmp_path: Path, first: Membership) -> None:
    disk(tmp_path / "n1", 1, first, Membership(NODES))
    disk(tmp_path / "n2", 1)  # n2 has not received the change
    disk(tmp_path / "n5", 1, first, Membership(NODES))
    assert infer_initial_voters(tmp_path, NODES) == THREE


def test_snapshot_membership_takes_precedence(tmp_path: Path) -> None:
    disk(tmp_path / "n1", 3, snapshot=Snapshot(9, 3, Membership(("n1", "n2")), b""))
    disk(tmp_path / "n2", 3, snapshot=Snapshot(12, 3, Membership(THREE), b""))
    assert infer_initial_voters(tmp_path, NODES) == THREE


def test_damaged_log_is_ignored(tmp_path: Path) -> None:
    disk(tmp_path / "n1", 1)
    disk(tmp_path / "n5", 1)
    (tmp_path / "n5" / "wal-00000001.log").write_bytes(b"garbage")
    assert infer_initial_voters(tmp_path, NODES) == ("n1",)


def test_truncated_log_is_still_used(tmp_path: Path) -> None:
    for node in THREE:
        disk(tmp_path / node, 1)
    path = tmp_path / "n3" / "wal-00000001.log"
    path.write_bytes(path.read_bytes()[:300])
    assert infer_initial_voters(tmp_path, NODES) == THREE


@pytest.mark.parametrize(("archive", "folder"), [("data-wal2.tar.gz", "d"), ("data-recovered-snap1.tar.gz", "r")])
def test_released_data_rejects_other_voters_and_names_its_own(archive: str, folder: str, tmp_path: Path) -> None:
    data = str(unpacked(archive, tmp_path) / folder)
    assert apply_stored_membership(LabSpec(nodes=0, data_dir=data)).initial_voters == THREE
    with pytest.raises(UsageError, match="-n 3 --voters 3,"):
        apply_stored_membership(LabSpec(nodes=3, voters=1, data_dir=data))
