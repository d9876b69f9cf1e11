"""Retention removes the oldest run directories first, and keeps those in use and anything that is not a run."""

import shutil
from pathlib import Path

import pytest

from cluster.runtime.retention import in_use
from scenarios.verdict.retention import prune
from tests.released.samples import unpacked

BYTES = 100


def run_dirs(runs: Path, count: int) -> list[Path]:
    """Create run directories, oldest first, each with a file of `BYTES` bytes."""
    found = [runs / f"20261125-0000{number:02}.000-2pc-in-doubt-broken" for number in range(count)]
    for path in found:
        (path / "ledger").mkdir(parents=True)
        (path / "ledger" / "banka.jsonl").write_bytes(b"x" * BYTES)
    return found


@pytest.mark.parametrize(
    ("kept_max", "kept_bytes_max", "kept"), [(3, 10_000, 3), (100, 2 * BYTES, 2), (100, 2 * BYTES - 1, 1), (5, 500, 5)]
)
def test_newest_runs_are_kept_up_to_the_count_and_size_limits(
    tmp_path: Path, kept_max: int, kept_bytes_max: int, kept: int
) -> None:
    dirs = run_dirs(tmp_path, 5)
    prune(tmp_path, kept_max, kept_bytes_max)
    assert sorted(tmp_path.iterdir()) == dirs[5 - kept :]


def test_run_in_use_is_removed_only_after_release(tmp_path: Path) -> None:
    dirs = run_dirs(tmp_path, 3)
    with in_use(dirs[0]), in_use(dirs[0]):
        assert prune(tmp_path, 1) == [dirs[1]]
    assert prune(tmp_path, 1) == [dirs[0]]


def test_passing_runs_displace_only_passing_runs(tmp_path: Path) -> None:
    samples = unpacked("runs.tar.gz", tmp_path)
    variants = ["broken", "broken", "broken", "canonical", "canonical", "canonical"]
    dirs = [tmp_path / f"20261125-00000{number}.000-lock-{variant}" for number, variant in enumerate(variants)]
    for path, variant in zip(dirs, variants, strict=True):
        shutil.copytree(samples / f"run-{variant}", path)
    assert prune(tmp_path, 2) == [dirs[3], dirs[0]]


def test_other_files_are_not_removed(tmp_path: Path) -> None:
    other = tmp_path / "20261125-000000.000-notes"
    other.mkdir()
    elsewhere = run_dirs(tmp_path / "elsewhere", 1)[0]
    link = tmp_path / elsewhere.name
    link.symlink_to(elsewhere)
    (tmp_path / "20261125-000001.000-2pc-in-doubt-broken").write_text("a file")
    assert prune(tmp_path, 0) == []
    assert other.exists()
    assert link.exists()


def test_missing_directory_is_not_an_error(tmp_path: Path) -> None:
    with in_use(tmp_path / "nowhere"):
        assert prune(tmp_path) == []
