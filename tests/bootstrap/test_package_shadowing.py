"""Third-party packages that shadow faultline's packages or dependencies are ignored."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.exhaustive

CHECKOUT = Path(__file__).resolve().parents[2]
PACKAGES = ("cluster", "scenarios", "tui")


def start(*folders: Path, ask: tuple[str, ...] = ("--version",)) -> subprocess.CompletedProcess[str]:
    """Run the installed entry point with these folders first on the module search path."""
    return subprocess.run(
        [sys.executable, "-P", "-c", "import faultline_start; faultline_start.main()", *ask],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(map(str, folders))},
        capture_output=True,
        text=True,
        check=False,
    )


def write_package(folder: Path, name: str, content: str = "") -> None:
    (folder / name).mkdir(parents=True, exist_ok=True)
    (folder / name / "__init__.py").write_text(content)


def test_shadowing_packages_earlier_on_the_path_are_ignored(tmp_path: Path) -> None:
    for name in PACKAGES:
        write_package(tmp_path, name, "raise ValueError")
    done = start(tmp_path, CHECKOUT)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith("faultline, version ")
    sweep = start(tmp_path, CHECKOUT, ask=("sim", "--seeds", "0..1", "--steps", "2000", "--jobs", "2"))
    assert sweep.returncode == 0, sweep.stderr


def test_ctrl_c_during_the_imports_prints_no_traceback(tmp_path: Path) -> None:
    write_package(tmp_path, "click", "raise KeyboardInterrupt")
    done = start(tmp_path, CHECKOUT)
    assert (done.returncode, done.stderr) == (130, "")


def test_ctrl_c_during_the_exit_prints_no_traceback(tmp_path: Path) -> None:
    hook = "import atexit, signal\natexit.register(signal.default_int_handler, signal.SIGINT, None)"
    (tmp_path / "sitecustomize.py").write_text(hook)
    done = start(tmp_path, CHECKOUT)
    assert (done.returncode, done.stderr) == (0, "")


def test_faultline_pythonpath_adds_modules_but_shadows_none(tmp_path: Path) -> None:
    for name in (*PACKAGES, "click", "random"):
        write_package(tmp_path, name, "raise ValueError")
    write_package(tmp_path, "only_there", "print('found')")
    program = "import faultline_start\ntry: faultline_start.main()\nexcept SystemExit: import only_there"
    environ = {**os.environ, "PYTHONPATH": str(CHECKOUT), "FAULTLINE_PYTHONPATH": f":{tmp_path}"}
    done = subprocess.run(
        [sys.executable, "-P", "-c", program, "--version"], env=environ, capture_output=True, text=True, check=False
    )
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.endswith("found\n")
