"""Removing a lab's directories also removes the System V segments of its PostgreSQL servers, and no others."""

import ctypes
import secrets
import subprocess
import sys

import pytest

from cluster.processes import rundir
from cluster.runtime.platform.shared_memory import remove_leaked_segments

LIBC = ctypes.CDLL(None)
CREATE_EXCLUSIVELY = 0o3600
RUN_CLEANER = """
import pathlib, sys
from cluster.processes.cleaner import remove_on_exit
with remove_on_exit(pathlib.Path(sys.argv[1])):
    pass
"""


def has_segment(key, segment):
    return LIBC.shmget(ctypes.c_int(key), ctypes.c_size_t(0), 0) == segment


@pytest.fixture
def leaked():
    key = 2**30 + secrets.randbits(29)
    segment = LIBC.shmget(key, ctypes.c_size_t(56), CREATE_EXCLUSIVELY)
    assert segment >= 0
    yield key, segment
    if has_segment(key, segment):
        LIBC.shmctl(segment, 0, None)


def write_lock_file(data_dir, key, segment):
    data_dir.mkdir(parents=True)
    (data_dir / "postmaster.pid").write_text(f"7\n{data_dir}\n0\n7\n\n127.0.0.1\n{key:9} {segment:9}\nready\n")


def test_closing_a_run_directory_removes_its_segment(tmp_path, leaked):
    run_dir = rundir.create_run_dir(tmp_path)
    write_lock_file(run_dir.path / "nodes/n1/pg", *leaked)
    run_dir.close()
    assert not has_segment(*leaked)


def test_removing_a_killed_labs_directory_removes_its_segment(tmp_path, leaked):
    write_lock_file(tmp_path / "run/nodes/n1", *leaked)
    (tmp_path / "run" / rundir.PID_NAME).touch()
    rundir.remove_stale(tmp_path)
    assert not has_segment(*leaked)


@pytest.mark.processes
def test_cleaner_removes_the_segment(tmp_path, leaked):
    write_lock_file(tmp_path / "shared/n1", *leaked)
    subprocess.run([sys.executable, "-c", RUN_CLEANER, tmp_path / "shared"], check=True)
    assert not has_segment(*leaked)


def test_segment_of_another_server_is_kept(tmp_path, leaked):
    key, segment = leaked
    write_lock_file(tmp_path / "other", key, segment)
    write_lock_file(tmp_path / "lab/reused-id", key + 1, segment)
    (tmp_path / "lab/link").symlink_to(tmp_path / "other")
    (tmp_path / "lab/postmaster.pid").write_text((tmp_path / "other/postmaster.pid").read_text())
    (tmp_path / "lab/incomplete").mkdir()
    (tmp_path / "lab/incomplete/postmaster.pid").touch()
    remove_leaked_segments(tmp_path / "lab")
    assert has_segment(key, segment)
