"""A data directory stores its membership: the next start reuses it, or is rejected with the options to use."""

from contextlib import ExitStack
from pathlib import Path

import pytest

from cluster.core.errors import EnvironmentFailed, NewerFormat, UsageError
from cluster.lab.supervisor import data_dir
from cluster.lab.supervisor.profiles import nodes_of, voters_of
from cluster.telemetry.specs import LabSpec


def asked(directory: Path, nodes: int = 0, voters: int = 0) -> LabSpec:
    return LabSpec(nodes=nodes, voters=voters, data_dir=str(directory))


def opened(directory: Path, nodes: int, voters: int = 0) -> LabSpec:
    """Simulate a lab that used this directory and has stopped."""
    spec = data_dir.apply_stored_membership(asked(directory, nodes, voters))
    with ExitStack() as stack:
        data_dir.lock_data_dir(directory, spec, stack)
    return spec


def test_spec_is_used_as_given_without_existing_data(tmp_path: Path) -> None:
    assert data_dir.apply_stored_membership(LabSpec(nodes=0)).nodes == 5
    assert data_dir.apply_stored_membership(asked(tmp_path / "new", 3, 1)) == asked(tmp_path / "new", 3, 1)
    assert data_dir.apply_stored_membership(asked(tmp_path)).nodes == 5


def test_next_lab_has_the_same_nodes_and_initial_voters(tmp_path: Path) -> None:
    opened(tmp_path, 7, 3)
    for again in (asked(tmp_path), asked(tmp_path, 7), asked(tmp_path, 7, 3), asked(tmp_path, 0, 3)):
        spec = data_dir.apply_stored_membership(again)
        assert (nodes_of(spec), voters_of(spec)) == (tuple(f"n{number}" for number in range(1, 8)), ("n1", "n2", "n3"))
        assert (
            data_dir.apply_stored_membership(spec) == spec
        )  # idempotent: both the UI process and the supervisor call it
    wants = f"{tmp_path} contains data for a lab with 7 nodes (initial voters: 3): "
    wants += "use -n 7 --voters 3, or omit -n and --voters"
    for other in (asked(tmp_path, 5), asked(tmp_path, 7, 5), asked(tmp_path, 0, 1)):
        with pytest.raises(UsageError) as refused:
            data_dir.apply_stored_membership(other)
        assert str(refused.value) == wants


def test_added_nodes_are_restored_and_the_original_options_still_work(tmp_path: Path) -> None:
    spec = opened(tmp_path, 2, 1)
    data_dir.write_membership(tmp_path, spec, ("n1", "n2", "n9"))
    for again in (asked(tmp_path), asked(tmp_path, 2, 1), asked(tmp_path, 3)):
        spec = data_dir.apply_stored_membership(again)
        assert (nodes_of(spec), voters_of(spec)) == (("n1", "n2", "n9"), ("n1",))
    opened(tmp_path, 3)
    assert data_dir.apply_stored_membership(asked(tmp_path, 2)).nodes == 3
    with pytest.raises(UsageError, match="-n 3 --voters 1"):
        data_dir.apply_stored_membership(asked(tmp_path, 4))


@pytest.mark.parametrize("name", ["n1/results.csv", "n2/wal-notes.log", "n3", "group.json", "committed.json", "opened"])
def test_directory_with_foreign_files_of_a_labs_names_is_rejected(tmp_path: Path, name: str) -> None:
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).write_text("the only copy")
    before = sorted(tmp_path.rglob("*"))
    with pytest.raises(UsageError, match=f"{name.partition('/')[0]} is not a lab's data"):
        opened(tmp_path, 3)
    assert sorted(tmp_path.rglob("*")) == before


def test_erasing_a_node_keeps_the_users_files(tmp_path: Path) -> None:
    for name in ("wal-00000001.log", "wal-00000002.new", "snap-0000000000000024.bin", "notes.txt", "wal-notes.log"):
        (tmp_path / name).touch()
    data_dir.erase_node_data(tmp_path)
    assert sorted(path.name for path in tmp_path.iterdir()) == ["notes.txt", "wal-notes.log"]


def test_empty_node_directories_give_the_nodes_and_the_options_give_the_voters(tmp_path: Path) -> None:
    (tmp_path / "opened").write_text("1\n")
    for name in ("n1", "n2", "n10", "notes"):
        (tmp_path / name).mkdir()
    assert nodes_of(data_dir.apply_stored_membership(asked(tmp_path))) == ("n1", "n2", "n10")
    with pytest.raises(UsageError, match="3 nodes: use -n 3, or"):
        data_dir.apply_stored_membership(asked(tmp_path, 5))
    opened(tmp_path, 3, 1)
    assert voters_of(data_dir.apply_stored_membership(asked(tmp_path))) == ("n1",)


def test_newer_or_damaged_group_file_is_rejected(tmp_path: Path) -> None:
    opened(tmp_path, 3)
    path = tmp_path / "group.json"
    path.write_text('{"version": 2, "members": {}}')
    with pytest.raises(NewerFormat, match=r"version 2 .* up to 1"):
        data_dir.apply_stored_membership(asked(tmp_path))
    for text in (
        "",
        "{",
        '{"version": 1}',
        '{"version":1,"nodes":["n1"],"founders":["n2"]}',
        '{"version":1,"nodes":["n1","../x"],"founders":["n1"]}',
    ):
        path.write_text(text)
        with pytest.raises(EnvironmentFailed, match=r"group\.json is damaged \(.*\): delete it"):
            data_dir.apply_stored_membership(asked(tmp_path))


def test_claim_is_exclusive_and_gives_increasing_epochs(tmp_path: Path) -> None:
    spec = data_dir.apply_stored_membership(asked(tmp_path, 3))
    with ExitStack() as stack:
        first = data_dir.lock_data_dir(tmp_path, spec, stack)
        with pytest.raises(EnvironmentFailed, match="in use by a running lab"):
            data_dir.lock_data_dir(tmp_path, spec, stack)
    with ExitStack() as stack:
        assert data_dir.lock_data_dir(tmp_path, spec, stack) > first


def test_claim_with_a_stale_spec_is_rejected(tmp_path: Path) -> None:
    """With three initial voters instead of one, there could be two leaders at once."""
    stale = data_dir.apply_stored_membership(asked(tmp_path, 3))
    opened(tmp_path, 3, 1)
    with ExitStack() as stack, pytest.raises(EnvironmentFailed, match="modified by another lab"):
        data_dir.lock_data_dir(tmp_path, stale, stack)
    assert data_dir.apply_stored_membership(asked(tmp_path)).initial_voters == ("n1",)


def test_write_failure_is_reported(tmp_path: Path) -> None:
    spec = opened(tmp_path, 3)
    (tmp_path / "group.json.new").mkdir()
    with pytest.raises(EnvironmentFailed, match=r"cannot write .*group\.json"):
        data_dir.write_membership(tmp_path, spec, ("n1", "n2", "n3", "n4"))
