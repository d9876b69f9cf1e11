"""Run directories are private, locked while their lab runs, and removed when stale."""

import os
import shutil
import stat
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.processes import rundir


@pytest.fixture
def base() -> Iterator[Path]:
    """Provide a directory whose path is short enough for a Unix socket."""
    path = Path(tempfile.mkdtemp(prefix="fl-", dir=os.path.realpath("/tmp")))
    yield path
    shutil.rmtree(path, ignore_errors=True)


def _age(path: Path, seconds: float) -> None:
    then = path.stat().st_mtime - seconds
    os.utime(path, (then, then))


def test_run_directory_is_private_and_locked_while_in_use(base: Path) -> None:
    run = rundir.create_run_dir(base)
    assert stat.S_IMODE(run.path.stat().st_mode) == 0o700
    assert {path.name for path in run.path.iterdir()} == {"nodes", "log", "pid"}
    assert (run.path / "pid").read_text() == f"{os.getpid()}\n"
    assert run.socket_path == str(run.path / "control.sock")
    assert rundir.is_alive(run.path)
    run.close()
    assert not run.path.exists()
    assert not rundir.is_alive(run.path)


def test_name_collision_picks_another_name(base: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    drawn = iter(["aaaa", "aaaa", "bbbb"])
    monkeypatch.setattr("cluster.processes.rundir.secrets.token_hex", lambda _: next(drawn))
    monkeypatch.setattr("cluster.processes.rundir.time.strftime", lambda _: "120000")
    first, second = rundir.create_run_dir(base), rundir.create_run_dir(base)
    assert (first.name, second.name) == ("120000-aaaa", "120000-bbbb")
    assert rundir.is_alive(first.path)
    for run in (first, second):
        run.close()


def test_sweep_removes_only_stale_directories(base: Path) -> None:
    living = rundir.create_run_dir(base)
    dead = base / "101010-dead"
    dead.mkdir()
    (dead / "pid").write_text("1\n")
    (base / "ports").mkdir()
    assert rundir.remove_stale(base) == [dead]
    assert {path.name for path in base.iterdir()} == {living.name, "ports"}
    assert rundir.remove_stale(base) == []
    living.close()


def test_sweep_keeps_an_incomplete_directory_until_it_is_old(base: Path) -> None:
    half = base / "101010-half"
    half.mkdir()
    assert rundir.remove_stale(base) == []
    _age(half, 11)
    assert rundir.remove_stale(base) == [half]


def test_sweep_does_not_follow_symlinks(base: Path, tmp_path: Path) -> None:
    (tmp_path / "precious").mkdir()
    (tmp_path / "precious" / "pid").write_text("1\n")
    (base / "101010-link").symlink_to(tmp_path / "precious")
    assert rundir.remove_stale(base) == []
    assert (tmp_path / "precious" / "pid").exists()


def test_only_running_lab_is_found_without_a_name(base: Path) -> None:
    with pytest.raises(UsageError, match=r"no lab is running.*--keep"):
        rundir.find_running_lab(base)
    one = rundir.create_run_dir(base)
    assert rundir.find_running_lab(base) == one.path
    assert rundir.find_running_lab(base, one.name) == rundir.find_running_lab(base, str(one.path)) == one.path
    with pytest.raises(UsageError, match=f"no running lab matches 'nosuch'; running labs: {one.name}"):
        rundir.find_running_lab(base, "nosuch")
    other = rundir.create_run_dir(base)
    _age(one.path, 60)
    with pytest.raises(UsageError, match=f"several labs are running; choose one: {one.name}, {other.name}"):
        rundir.find_running_lab(base)
    assert rundir.list_running_in(base) == [one.path, other.path]
    assert [rundir.find_running_lab(base, number, numbered=True) for number in "12"] == [one.path, other.path]
    for number, numbered in (("3", True), ("0", True), ("1", False)):
        with pytest.raises(UsageError, match="no running lab matches"):
            rundir.find_running_lab(base, number, numbered=numbered)
    one.close()
    assert rundir.find_running_lab(base) == other.path
    other.close()


def test_lab_stopping_during_listing_is_not_an_error(base: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    run = rundir.create_run_dir(base)
    monkeypatch.setattr(rundir, "is_alive", lambda path: shutil.rmtree(path) or True)
    assert rundir.list_running_in(base) == [run.path]
    run.close()


def test_missing_base_directory_has_no_labs(base: Path) -> None:
    assert rundir.list_running_in(base / "nothing") == rundir.remove_stale(base / "nothing") == []


@pytest.fixture
def elsewhere(base: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Provide the fallback base directory, used when the runtime directory is unusable."""
    (base / "tmp").mkdir()
    monkeypatch.setenv("TMPDIR", str(base / "tmp"))
    return base / "tmp" / f"faultline-{os.getuid()}"


def test_base_directory_is_private(base: Path, elsewhere: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(base))
    made = rundir.base_dir()
    assert made == base / "faultline"
    assert stat.S_IMODE(made.stat().st_mode) == 0o700
    made.chmod(0o755)
    assert rundir.base_dir() == elsewhere
    assert stat.S_IMODE(elsewhere.stat().st_mode) == 0o700


def test_symlinked_base_directory_is_not_used(
    base: Path, elsewhere: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(base))
    (base / "faultline").symlink_to(tmp_path)
    assert rundir.base_dir() == elsewhere


@pytest.mark.parametrize("runtime", ["/proc", "/nowhere", "relative", "", f"/tmp/{'x' * 90}"])
def test_unusable_runtime_directory_falls_back(elsewhere: Path, monkeypatch: pytest.MonkeyPatch, runtime: str) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", runtime)
    assert rundir.base_dir() == elsewhere


@pytest.mark.parametrize("of", ["", "incidents", "runs"])
def test_foreign_fallback_directory_is_skipped(
    base: Path, elsewhere: Path, monkeypatch: pytest.MonkeyPatch, of: str
) -> None:
    """Any user can create the directory in /tmp, and only that user can remove it."""
    monkeypatch.delenv("XDG_RUNTIME_DIR", raising=False)
    assert rundir._default_bases()[:2] == [elsewhere, Path("/tmp", elsewhere.name)]
    # The directory in the real /tmp belongs to the user's own labs.
    monkeypatch.setattr(rundir, "_default_bases", lambda: [elsewhere, base / elsewhere.name])
    ours = elsewhere.with_name(f"{elsewhere.name}-{of}") if of else elsewhere
    assert rundir.base_dir(purpose=of) == ours
    ours.chmod(0o755)  # treated like another user's directory
    assert rundir.base_dir(purpose=of) == base / ours.name


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a folder away")
def test_another_users_runtime_directory_is_left_alone(
    base: Path, elsewhere: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(base / "theirs"))
    (base / "theirs").mkdir()
    os.chown(base / "theirs", 12_345, 12_345)
    assert rundir.base_dir() == elsewhere
    assert list((base / "theirs").iterdir()) == []


def test_no_usable_location_lists_each_with_a_remedy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rundir, "_default_bases", lambda: [Path("/proc/faultline"), Path(f"/tmp/{'x' * 90}")])
    with pytest.raises(
        EnvironmentFailed, match=r"cannot create /proc/faultline.*too long.*set XDG_RUNTIME_DIR to a short path"
    ):
        rundir.base_dir()


def test_lab_started_with_another_runtime_directory_is_found(
    base: Path, elsewhere: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", "/nowhere")
    run = rundir.create_run_dir(rundir.base_dir())
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(base))
    now = rundir.base_dir()
    assert now != elsewhere
    assert rundir.find_running_lab(now, run.name, rundir.other_bases(now)) == run.path
    run.close()


def test_too_long_or_uncreatable_base_is_an_error(base: Path) -> None:
    with pytest.raises(EnvironmentFailed, match="too long for a Unix socket"):
        rundir.base_dir(str(base / ("x" * 100)))
    (base / "file").write_text("")
    with pytest.raises(EnvironmentFailed, match=r"^cannot create .*file"):
        rundir.base_dir(str(base / "file"))


def test_failure_to_create_a_run_directory_is_reported(base: Path) -> None:
    with pytest.raises(EnvironmentFailed, match=r"^cannot create a run directory in"):
        rundir.create_run_dir(base / "nothing")


def test_socket_path_limit_counts_bytes_not_characters() -> None:
    with tempfile.TemporaryDirectory(prefix="fl-", dir="/tmp") as folder:
        assert rundir.base_dir(f"{folder}/{'e' * 40}").is_dir()
        with pytest.raises(EnvironmentFailed, match="too long"):
            rundir.base_dir(f"{folder}/{'é' * 40}")
