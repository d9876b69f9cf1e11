"""What survives a power loss that keeps only chosen changes, and what the disk reports as lost."""

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from cluster.user_systems.sim.disk.inodes import BLOCK_BYTES
from cluster.user_systems.sim.disk.model import FILE_BYTES_MAX, Disk, FileOperation, OutsideFile
from cluster.user_systems.sim.setup import FileChange
from tests.cluster.user_systems.sim.disk.test_disk import ACTIONS, NESTED, NEW, OLD, X, Y


@pytest.fixture
def disk(tmp_path, monkeypatch):
    (folder := tmp_path / "data").mkdir()
    monkeypatch.chdir(folder)
    return Disk(folder)


def run(disk, script):
    """Run the steps of a script, whose changes are named after their calls."""
    for number, step in enumerate(filter(None, script.split("; "))):
        call, *arguments = step.split()
        operation = FileOperation(call, tuple(arguments[:1] if call == "write" else arguments))
        disk.begin(operation)
        if call in ACTIONS:
            ACTIONS[call](*arguments)
        disk.finish(operation, FileChange("n0", number, text=call))


def lose_power(disk, *keeps):
    """Return the files and the lost changes. `keeps` decides the first random choices, and the others keep nothing."""
    choices = iter(keeps)
    rng = SimpleNamespace(chance=lambda _: next(choices, False), choice=min)
    lost = disk.lose_power(0.5, lambda _: rng)
    return {str(path): path.read_text() for path in Path().rglob("*") if path.is_file()}, [each.text for each in lost]


def report_outside(disk, path, old_size):
    status = path.stat()
    disk.record_outside(OutsideFile(f"{status.st_dev}:{status.st_ino}", old_size, status.st_size))


def move_in(disk, source, call="rename"):
    operation = FileOperation(call, ("a",))
    disk.begin(operation)
    ACTIONS[call](source, "a")
    disk.finish(operation, FileChange("n0", 0))
    if disk.is_outside_move(operation):
        disk.finish(operation._replace(call="write"), FileChange("n0", 1))


@pytest.mark.parametrize(
    ("script", "keeps", "data", "lost"),
    [
        pytest.param("write a 3 x", [], "old", ["write"], id="lost"),
        pytest.param("write a 3 x", [True], "oldx", [], id="kept"),
        pytest.param("write a 0 newx", [True], "new", ["write (torn)"], id="torn"),
        pytest.param("write a 3 x; sync", [], "oldx", [], id="sync"),
        pytest.param("truncate a; write a 0 x; write a 0 y", [False, True], "old", ["truncate", "write", "write"]),
        pytest.param(
            f"write a 0 {X}x; fsync a; write a 513 x; write a 512 yy", [False, True], f"{X}y", ["write"], id="past end"
        ),
    ],
)
def test_incomplete_writes_are_reported(disk, script, keeps, data, lost):
    run(disk, OLD + script)
    assert lose_power(disk, *keeps) == ({"a": data}, lost)


@pytest.mark.parametrize(
    ("script", "can_tear"),
    [
        pytest.param(f"write a 0 {Y}", False, id="one sector"),
        pytest.param(f"write a 1 {Y}", True, id="two sectors"),
        pytest.param(f"write a {BLOCK_BYTES} y", True, id="two blocks"),
        pytest.param(f"write a 1 {Y}; fsync .", False, id="not the latest"),
    ],
)
def test_write_can_tear_only_across_a_boundary(disk, script, can_tear):
    assert not disk.can_tear
    run(disk, f"create a; write a 0 {X + X}; {script}")
    assert disk.can_tear == can_tear
    lose_power(disk)
    assert not disk.can_tear


@pytest.mark.parametrize("call", ["mmap a", "sql a", "ctypes"])
def test_file_with_invisible_syncs_keeps_its_writes(disk, call):
    run(disk, OLD + f"create b; fsync .; {call}; write a 0 new")
    assert disk.pinned_paths == {"a"}
    assert lose_power(disk) == ({"a": "new", "b": ""}, [])


@pytest.mark.parametrize("call", ["mmap a", "ctypes"])
def test_removal_of_a_file_with_invisible_syncs_is_kept(disk, call):
    run(disk, OLD + f"{call}; remove a")
    assert lose_power(disk) == ({}, [])


def test_unreported_write_is_not_attributed_to_the_next_operation(disk):
    run(disk, OLD)
    Path("a").write_text("new")
    run(disk, "write a 3 x")
    assert lose_power(disk) == ({"a": "newx"}, [])


@pytest.mark.parametrize(("size", "pinned"), [(FILE_BYTES_MAX, set()), (FILE_BYTES_MAX + 1, {"a"})])
def test_file_above_the_size_limit_is_pinned(disk, size, pinned):
    run(disk, f"create a; write a {size - 1} x")
    assert disk.pinned_paths == pinned


@pytest.mark.parametrize("paths", [("a", "b"), ("missing", "b"), pytest.param(("a",), id="to the outside")])
def test_failed_rename_changes_nothing(disk, paths):
    run(disk, OLD + "create b; fsync .")
    disk.finish(FileOperation("rename", paths), FileChange("n0", 9))
    assert lose_power(disk) == ({"a": "old", "b": ""}, [])
    assert not disk.pinned_paths


def test_kept_rename_does_not_keep_the_data(disk):
    run(disk, "create t; write t 0 x; rename t a")
    disk.keep(FileOperation("rename", ("t", "a")))
    assert lose_power(disk) == ({"a": ""}, ["write"])


def test_unsynced_renames_stay_in_order_after_another_sync(disk):
    run(disk, OLD + "rename a b; rename b c; fsync c")
    assert lose_power(disk, True) == ({"b": "old"}, ["rename"])


@pytest.mark.parametrize(
    ("script", "path"),
    [("mkdir d/f; rename d/e/a d/f/a; fsync d/f", "d/f/a"), ("rename d f; rename f/e/a f/e/b; fsync f/e", "d/e/b")],
)
def test_only_a_move_between_directories_makes_their_names_durable(disk, script, path):
    run(disk, NESTED + script)
    assert lose_power(disk)[0] == {path: ""}


def test_dangling_symbolic_link_survives(disk):
    os.symlink("missing", "a")
    disk.finish(FileOperation("symlink", ("a",)), FileChange("n0", 0))
    run(disk, "fsync .")
    lose_power(disk)
    assert os.readlink("a") == "missing"


@pytest.mark.parametrize(
    ("old_sizes", "data"),
    [([0], ""), ([2], "ne"), ([0, None], "new"), pytest.param([], "new", id="native")],
)
@pytest.mark.parametrize(("source", "path"), [("d/t", "a"), ("d", "a/t")])
def test_file_that_is_moved_in_keeps_only_its_synced_part(disk, tmp_path, old_sizes, data, source, path):
    (tmp_path / "d").mkdir()
    (outside := tmp_path / "d/t").write_text("new")
    for old_size in old_sizes:
        report_outside(disk, outside, old_size)
    move_in(disk, tmp_path / source)
    run(disk, "fsync .")
    assert lose_power(disk)[0] == {path: data}


def test_file_that_is_moved_in_replaces_the_old_one_atomically(disk, tmp_path):
    run(disk, OLD)
    (outside := tmp_path / "t").write_text("new")
    report_outside(disk, outside, None)
    move_in(disk, outside)
    run(disk, "fsync .")
    assert lose_power(disk) == ({"a": "new"}, [])


@pytest.mark.parametrize(
    ("size", "reported_size", "pinned"), [(0, 3, set()), (1, None, {"a"}), (FILE_BYTES_MAX, FILE_BYTES_MAX, set())]
)
def test_file_that_is_moved_in_is_pinned_only_if_it_has_unreported_data(disk, tmp_path, size, reported_size, pinned):
    (outside := tmp_path / "t").touch()
    if reported_size:
        os.truncate(outside, reported_size)
        report_outside(disk, outside, 0)
    os.truncate(outside, size)
    move_in(disk, outside)
    assert disk.pinned_paths == pinned


def test_file_survives_the_removal_of_the_directory_in_which_it_was_moved_in(disk, tmp_path):
    (tmp_path / "t/d").mkdir(parents=True)
    (tmp_path / "t/d/f").touch()
    move_in(disk, tmp_path / "t")
    run(disk, "fsync .; rename a/d/f f; rmdir a/d; fsync a")
    assert lose_power(disk)[0] == {"f": ""}


def test_sync_through_an_outside_link_is_durable(disk, tmp_path):
    (outside := tmp_path / "t").write_text("new")
    report_outside(disk, outside, 0)
    move_in(disk, outside, "link")
    report_outside(disk, outside, None)
    run(disk, "fsync .")
    assert lose_power(disk) == ({"a": "new"}, [])


@pytest.mark.usefixtures("disk")
def test_older_repro_does_not_follow_moves(tmp_path):
    disk = Disk(Path.cwd(), follows_moves=False)
    run(disk, OLD + "mkdir d; rename a d/a; fsync d")
    (outside := tmp_path / "t").write_text("new")
    report_outside(disk, outside, 0)
    move_in(disk, outside)
    assert lose_power(disk)[0] == {"a": "new"}


@pytest.mark.parametrize(
    ("script", "keeps", "lost"),
    [
        pytest.param(NEW + "rename t a", [True], [("write", "a", "replace")], id="replaced"),
        pytest.param(NEW + "rename t a; fsync .", [], [("write", "a", "replace")], id="synced rename"),
        pytest.param(NEW + "rename t a", [], [("write", "t", ""), ("rename", "", "")], id="lost rename"),
        pytest.param(NEW + "rename t b", [True], [("write", "b", "")], id="new name"),
        pytest.param(NEW + "fsync t; rename t a; write a 3 x", [True], [("write", "", "")], id="later write"),
        pytest.param(OLD + "truncate a; write a 0 x", [True], [("write", "a", "")], id="truncated"),
        pytest.param(OLD + "create b; truncate a; fsync a", [], [("create", "", "journal")], id="later size"),
        pytest.param(OLD + "create b; write a 0 new; fsync a", [], [("create", "", "")], id="same size"),
        pytest.param(OLD + "create b; write a 3 x", [], [("create", "", ""), ("write", "", "")], id="lost size"),
        pytest.param("create b; write b 0 x; fsync b", [], [("create", "", "journal")], id="synced file"),
        pytest.param("create b; write b 0 x", [], [("create", "", "")], id="unsynced file"),
    ],
)
def test_loss_names_the_emptied_file_and_what_prevents_it_on_ext4(disk, script, keeps, lost):
    run(disk, script)
    choices = iter(keeps)
    changes = disk.lose_power(0.5, lambda _: SimpleNamespace(chance=lambda _: next(choices, False), choice=min))
    assert [(each.text, each.emptied, each.ext4_rule) for each in changes] == lost
