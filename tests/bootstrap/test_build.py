"""The environment builder: its states, lock, installers and error messages. Uses no network except loopback."""

import fcntl
import os
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from requirements import bootstrap
from requirements.bootstrap import Environment
from requirements.installers import Installer

pytestmark = pytest.mark.exhaustive


@pytest.fixture
def checkout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Create a checkout with its own requirements files, isolated from the caller's settings."""
    root = tmp_path / "checkout"
    (root / "requirements").mkdir(parents=True)
    for kind in ("runtime", "dev"):
        (root / "requirements" / f"{kind}.txt").write_text(f"# {kind}\n")
    monkeypatch.setattr(bootstrap, "CHECKOUT", root)
    for name in ("FAULTLINE_PYTHON", "PIP_INDEX_URL", "PIP_CERT"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    return root


@pytest.fixture
def env(checkout: Path) -> Environment:
    return Environment("runtime", checkout / ".venv")


def fake_installer(monkeypatch: pytest.MonkeyPatch, code: str) -> None:
    """Replace the installers with a Python that runs `code`. Its last argument is the requirements file."""
    fake = Installer("fake", (sys.executable, "-c", code), os.environ)
    monkeypatch.setattr(bootstrap, "find_installers", lambda _python, _folder: iter([fake]))


def run(env: Environment) -> int:
    return bootstrap.main(["bootstrap.py", env.kind, str(env.venv)])


# ------------------------------------------------------------------------------------------------------------ building


def test_build_creates_ready_environment(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    fake_installer(monkeypatch, "")
    assert run(env) == 0
    assert bootstrap.is_ready(env, "")
    assert not env.unfinished.exists()
    assert not bootstrap.is_ready(Environment("dev", env.venv), "")


def test_build_precompiles_bytecode(env: Environment, checkout: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for module in ("cluster/core.py", "tui/theirs.py"):
        (checkout / module).parent.mkdir()
        (checkout / module).write_text("")
    monkeypatch.setattr(bootstrap, "STARTUP_MODULES", ("used",))
    fake_installer(monkeypatch, f"open({str(checkout / 'used.py')!r}, 'w')")
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    assert run(env) == 0
    assert {
        path.name.partition(".")[0] for path in checkout.glob("**/__pycache__/*.pyc") if env.venv not in path.parents
    } == {
        "core",
        "theirs",
        "used",
    }


def test_dev_environment_also_serves_as_runtime(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    fake_installer(monkeypatch, "")
    assert run(Environment("dev", env.venv)) == 0
    assert bootstrap.is_ready(env, "")


def test_ready_environment_is_not_rebuilt(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    fake_installer(monkeypatch, "")
    run(env)
    fake_installer(monkeypatch, "raise SystemExit(1)")
    assert run(env) == 0


def test_interrupted_build_is_recreated(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    fake_installer(monkeypatch, "")
    run(env)
    env.unfinished.touch()
    (env.venv / "half-a-package").touch()
    assert run(env) == 0
    assert not (env.venv / "half-a-package").exists()


def test_changed_requirements_are_installed_into_the_same_environment(
    env: Environment, monkeypatch: pytest.MonkeyPatch
) -> None:
    fake_installer(monkeypatch, "")
    run(env)
    (env.venv / "kept").touch()
    env.requirements.write_text("# another\n")
    assert not bootstrap.is_ready(env, "")
    assert run(env) == 0
    assert bootstrap.is_ready(env, "")
    assert (env.venv / "kept").exists()


def test_environment_of_another_interpreter_is_not_usable(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    fake_installer(monkeypatch, "")
    run(env)
    monkeypatch.setattr(sys, "executable", "/another/python3.13")
    assert bootstrap.is_usable(env, "")
    assert not bootstrap.is_usable(env, "python3.13")


def test_failed_build_shows_the_installers_error_and_stays_unfinished(env, monkeypatch, capfd):
    fake_installer(monkeypatch, "print('Collecting'); raise SystemExit('No matching distribution')")
    assert run(env) == bootstrap.EXIT_ENVIRONMENT
    assert env.unfinished.exists()
    out, err = capfd.readouterr()
    assert out == ""
    assert "No matching distribution" in err
    assert "cannot install the dependencies" in err.splitlines()[-1]


def test_failed_update_keeps_the_environment_that_worked(env, monkeypatch):
    fake_installer(monkeypatch, "")
    run(env)
    fake_installer(monkeypatch, "raise SystemExit('Connection refused')")
    dev = Environment("dev", env.venv)
    assert run(dev) == bootstrap.EXIT_ENVIRONMENT
    assert not bootstrap.is_ready(dev, "")
    assert bootstrap.is_ready(env, "")


def test_falls_back_to_second_installer(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    two = [
        Installer(name, (sys.executable, "-c", code), os.environ)
        for name, code in (("one", "raise SystemExit(1)"), ("two", ""))
    ]
    monkeypatch.setattr(bootstrap, "find_installers", lambda _python, _folder: iter(two))
    assert run(env) == 0


@pytest.mark.parametrize("names", [(), ("pyvenv.cfg",), ("pyvenv.cfg", "faultline-runtime.txt")])
def test_foreign_directory_is_never_removed(env: Environment, capsys: pytest.CaptureFixture[str], names) -> None:
    env.venv.mkdir()
    for name in names:
        (env.venv / name).write_text("command = /usr/bin/python3.11 -m venv .venv")
    (env.venv / "thesis.tex").touch()
    assert run(env) == bootstrap.EXIT_ENVIRONMENT
    assert "faultline did not create it" in capsys.readouterr().err
    assert (env.venv / "thesis.tex").exists()


def test_unwritable_venv_path_is_reported(checkout: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (checkout / "file").touch()
    assert run(Environment("runtime", checkout / "file" / "venv")) == bootstrap.EXIT_ENVIRONMENT
    assert "set FAULTLINE_VENV" in capsys.readouterr().err


# ------------------------------------------------------------------------------------------------------------- the lock


def test_concurrent_start_waits_and_reuses_the_build(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    fake_installer(monkeypatch, "")
    run(env)
    env.requirements.write_text("# another\n")
    fake_installer(monkeypatch, "raise SystemExit(1)")
    waits = threading.Event()
    monkeypatch.setattr(
        bootstrap, "log_status", lambda line: waits.set() if "waiting for another process" in line else None
    )
    codes: list[int] = []
    with bootstrap.build_lock(env):
        second = threading.Thread(target=lambda: codes.append(run(env)))
        second.start()
        assert waits.wait(10)
        env.stamp("runtime").write_text("# another\n")  # the last step of the first build
    second.join(10)
    assert codes == [0]


def test_orphaned_installer_keeps_the_lock(env: Environment) -> None:
    reading, writing = os.pipe()
    with bootstrap.build_lock(env) as lock:
        orphan = subprocess.Popen(
            [sys.executable, "-c", "import sys; sys.stdin.read()"], stdin=reading, pass_fds=[lock]
        )
    os.close(reading)
    with env.venv.with_name(".venv.lock").open() as another:
        with pytest.raises(BlockingIOError):
            fcntl.flock(another, fcntl.LOCK_EX | fcntl.LOCK_NB)
        os.close(writing)
        orphan.wait(10)
        fcntl.flock(another, fcntl.LOCK_EX | fcntl.LOCK_NB)


def test_installers_inherit_the_lock(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    fake_installer(
        monkeypatch, "import os, sys; sys.exit(not any(os.path.exists(f'/dev/fd/{n}') for n in range(3, 64)))"
    )
    assert run(env) == 0
