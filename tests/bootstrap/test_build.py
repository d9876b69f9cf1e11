"""The environment builder: its states, lock, installers and error messages. Uses no network except loopback."""

from __future__ import annotations

import fcntl
import os
import subprocess
import sys
import threading
from collections.abc import Callable
from pathlib import Path

import pytest

from requirements import bootstrap
from requirements.bootstrap import Environment
from requirements.installers import Installer


@pytest.fixture
def checkout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A checkout with requirements and a lock of its own, and nothing of the caller's settings."""
    made = tmp_path / "checkout"
    (made / "requirements").mkdir(parents=True)
    for kind in ("runtime", "dev"):
        (made / "requirements" / f"{kind}.txt").write_text(f"# {kind}\n")
    monkeypatch.setattr(bootstrap, "CHECKOUT", made)
    for name in ("FAULTLINE_PYTHON", "PIP_INDEX_URL", "PIP_CERT"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    return made


@pytest.fixture
def env(checkout: Path) -> Environment:
    return Environment("runtime", checkout / ".venv")


def installs_with(monkeypatch: pytest.MonkeyPatch, code: str) -> None:
    """Makes every installer a Python that runs `code`; the last argument is the file of requirements."""
    fake = Installer("fake", (sys.executable, "-c", code), os.environ)
    monkeypatch.setattr(bootstrap, "installers", lambda _python, _folder: iter([fake]))


def run(env: Environment) -> int:
    return bootstrap.main(["bootstrap.py", env.kind, str(env.venv)])


# ------------------------------------------------------------------------------------------------------------ building


def test_a_build_makes_an_environment_that_is_ready(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    installs_with(monkeypatch, "")
    assert run(env) == 0
    assert bootstrap.is_ready(env, "")
    assert not env.unfinished.exists()
    assert not bootstrap.is_ready(Environment("dev", env.venv), "")


def test_a_build_leaves_nothing_to_compile_for_the_first_start(
    env: Environment, checkout: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in ("cluster/core.py", "tui/theirs.py"):
        (checkout / module).parent.mkdir()
        (checkout / module).write_text("")
    monkeypatch.setattr(bootstrap, "STARTED", ("used",))
    installs_with(monkeypatch, f"open({str(checkout / 'used.py')!r}, 'w')")
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    assert run(env) == 0
    assert {
        path.name.partition(".")[0] for path in checkout.glob("**/__pycache__/*.pyc") if env.venv not in path.parents
    } == {
        "core",
        "theirs",
        "used",
    }


def test_the_tests_environment_serves_the_product_too(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    installs_with(monkeypatch, "")
    assert run(Environment("dev", env.venv)) == 0
    assert bootstrap.is_ready(env, "")


def test_a_ready_environment_is_left_alone(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    installs_with(monkeypatch, "")
    run(env)
    installs_with(monkeypatch, "raise SystemExit(1)")
    assert run(env) == 0


def test_a_killed_build_is_made_anew(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    installs_with(monkeypatch, "")
    run(env)
    env.unfinished.touch()
    (env.venv / "half-a-package").touch()
    assert run(env) == 0
    assert not (env.venv / "half-a-package").exists()


def test_changed_requirements_are_installed_into_the_same_environment(
    env: Environment, monkeypatch: pytest.MonkeyPatch
) -> None:
    installs_with(monkeypatch, "")
    run(env)
    (env.venv / "kept").touch()
    env.requirements.write_text("# another\n")
    assert not bootstrap.is_ready(env, "")
    assert run(env) == 0
    assert bootstrap.is_ready(env, "")
    assert (env.venv / "kept").exists()


def test_an_environment_of_another_interpreter_is_not_usable(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    installs_with(monkeypatch, "")
    run(env)
    monkeypatch.setattr(sys, "executable", "/another/python3.13")
    assert bootstrap.is_usable(env, "")
    assert not bootstrap.is_usable(env, "python3.13")


@pytest.mark.parametrize(
    ("reason", "is_repaired"), [("Connection refused", False), ("No space left on device", True), ("???", True)]
)
def test_a_failed_build_is_one_line_and_is_remade_if_anything_changed(
    env: Environment,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    reason: str,
    is_repaired: bool,
) -> None:
    installs_with(monkeypatch, f"raise SystemExit({reason!r})")
    assert run(env) == bootstrap.EXIT_ENVIRONMENT
    assert not bootstrap.is_ready(env, "")
    assert env.unfinished.exists() == is_repaired
    assert len(capsys.readouterr().err.splitlines()) == 2  # what it began, and why it failed


def test_the_second_installer_is_tried(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    two = [
        Installer(name, (sys.executable, "-c", code), os.environ)
        for name, code in (("one", "raise SystemExit(1)"), ("two", ""))
    ]
    monkeypatch.setattr(bootstrap, "installers", lambda _python, _folder: iter(two))
    assert run(env) == 0


def test_a_folder_that_is_something_else_is_never_removed(env: Environment, capsys: pytest.CaptureFixture[str]) -> None:
    env.venv.mkdir()
    (env.venv / "thesis.tex").touch()
    assert run(env) == bootstrap.EXIT_ENVIRONMENT
    assert "is not a virtual environment" in capsys.readouterr().err
    assert (env.venv / "thesis.tex").exists()


def test_a_place_that_cannot_be_written_is_named(checkout: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (checkout / "file").touch()
    assert run(Environment("runtime", checkout / "file" / "venv")) == bootstrap.EXIT_ENVIRONMENT
    assert "set FAULTLINE_VENV" in capsys.readouterr().err


# --------------------------------------------------------------------------------------------- where a wheel is missing

LOCK = """
[[package]]
name = "faultline"
dependencies = [{ name = "screen" }]
[package.optional-dependencies]
incidents = [{ name = "server" }, { name = "client" }]
[package.dev-dependencies]
dev = [{ name = "tester" }]

[[package]]
name = "screen"
dependencies = [{ name = "colours" }]

[[package]]
name = "colours"

[[package]]
name = "client"

[[package]]
name = "tester"

[[package]]
name = "server"
dependencies = [{ name = "crypto", extra = ["fast"] }, { name = "colours" }]

[[package]]
name = "crypto"
[package.optional-dependencies]
fast = [{ name = "native" }]

[[package]]
name = "native"
"""
REQUIREMENTS = "# exported\n" + "".join(
    f"{name}==1.0 \\\n    --hash=sha256:{name}1 \\\n    --hash=sha256:{name}2\n    # via it\n"
    for name in ("client", "colours", "crypto", "native", "screen", "server")
)
# Installs what it is asked for into a file, all or nothing; there is no wheel of the package named first.
PICKY = """
import pathlib, re, sys
missing, place, asked = sys.argv[1], pathlib.Path(sys.argv[2]), pathlib.Path(sys.argv[-1]).read_text()
if re.search(f"^{missing}==", asked, re.MULTILINE):
    sys.exit(f"ERROR: No matching distribution found for {missing}==1.0")
place.open("a").write(" ".join(re.findall("^([a-z]+)==", asked, re.MULTILINE)) + "|")
"""


@pytest.fixture
def picky(env: Environment, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Callable[[str], Path]:
    """An installer without a wheel of the named package; what it installed stands in the file."""
    env.requirements.write_text(REQUIREMENTS)
    (env.requirements.parents[1] / "uv.lock").write_text(LOCK)

    def install_without(missing: str) -> Path:
        fake = Installer("fake", (sys.executable, "-c", PICKY, missing, str(tmp_path / "installed")), os.environ)
        monkeypatch.setattr(bootstrap, "installers", lambda _python, _folder: iter([fake]))
        return tmp_path / "installed"

    return install_without


def test_what_only_incidents_need_is_left_out_and_named_once(
    env: Environment, picky: Callable[[str], Path], capsys: pytest.CaptureFixture[str]
) -> None:
    installed = picky("native")  # the server needs it, by way of another
    assert run(env) == 0
    assert installed.read_text() == "colours screen|client|"
    assert env.left_out.read_text() == "server\n"
    assert "no locked wheel of server" in capsys.readouterr().err.splitlines()[-1]
    assert bootstrap.is_ready(env, "")
    assert run(env) == 0
    assert capsys.readouterr().err == ""


def test_what_the_lab_needs_is_never_left_out(
    env: Environment, picky: Callable[[str], Path], capsys: pytest.CaptureFixture[str]
) -> None:
    installed = picky("colours")
    assert run(env) == bootstrap.EXIT_ENVIRONMENT
    assert (
        "colours has no wheel for this Python and platform; try FAULTLINE_PYTHON=python3.12" in capsys.readouterr().err
    )
    assert not installed.exists()
    assert not bootstrap.is_ready(env, "")


def test_what_was_left_out_comes_with_the_first_requirements_that_have_it(
    env: Environment, picky: Callable[[str], Path]
) -> None:
    picky("native")
    assert run(env) == 0
    picky("nothing")
    env.requirements.write_text(REQUIREMENTS + "# newer\n")
    assert run(env) == 0
    assert not env.left_out.exists()


# ------------------------------------------------------------------------------------------------------------- the lock


def test_a_second_start_waits_and_finds_the_work_done(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    installs_with(monkeypatch, "")
    run(env)
    env.requirements.write_text("# another\n")
    installs_with(monkeypatch, "raise SystemExit(1)")
    waits = threading.Event()
    monkeypatch.setattr(bootstrap, "say", lambda line: waits.set() if "waiting for another process" in line else None)
    codes: list[int] = []
    with bootstrap.exclusive(env):
        second = threading.Thread(target=lambda: codes.append(run(env)))
        second.start()
        assert waits.wait(10)
        env.stamp("runtime").write_text("# another\n")  # what the first start does last
    second.join(10)
    assert codes == [0]


def test_an_installer_that_outlives_its_start_keeps_the_lock(env: Environment) -> None:
    reading, writing = os.pipe()
    with bootstrap.exclusive(env) as lock:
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


def test_installers_get_the_lock(env: Environment, monkeypatch: pytest.MonkeyPatch) -> None:
    installs_with(
        monkeypatch, "import os, sys; sys.exit(not any(os.path.exists(f'/dev/fd/{n}') for n in range(3, 64)))"
    )
    assert run(env) == 0
