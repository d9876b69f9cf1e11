"""The checkout passes ruff, strict mypy, oxlint, ShellCheck and the C linters."""

import fcntl
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from cluster.user_systems.sim.runtimes.native.build import SOURCE_DIR, compile_runtime
from tests.architecture.source import CHECKOUT, paths
from tests.programs import needs, require

pytestmark = [pytest.mark.exhaustive, pytest.mark.preflight]


def run(*command: str | Path) -> subprocess.CompletedProcess[str]:
    # Drop the launcher's PYTHONPATH: mypy treats packages found there as third-party.
    environ = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    return subprocess.run(command, cwd=CHECKOUT, env=environ, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("command", ["check --output-format concise", "format --check"], ids=["check", "format"])
def test_ruff_finds_nothing(command: str) -> None:
    python = [path for path in paths() if path.endswith(".py")]
    done = run(sys.executable, "-m", "ruff", *command.split(), *python)
    assert done.returncode == 0, done.stdout + done.stderr


def test_oxlint_finds_nothing() -> None:
    scripts = [path for path in paths() if path.endswith((".js", ".cjs", ".mjs"))]
    done = run(require("oxlint"), "--config", Path(__file__).with_name("oxlint.json"), "--format", "unix", *scripts)
    assert done.returncode == 0, done.stdout + done.stderr


def is_shell_script(path: Path) -> bool:
    return path.suffix == ".sh" or (not path.suffix and re.match(rb"#!.*sh\b", path.read_bytes()) is not None)


def test_shellcheck_finds_nothing() -> None:
    scripts = [path for path in paths() if is_shell_script(CHECKOUT / path)]
    assert "faultline" in scripts
    done = run(require("shellcheck"), "--norc", "--severity", "info", "--format", "gcc", *scripts)
    assert done.returncode == 0, done.stdout + done.stderr


def test_c_is_formatted() -> None:
    files = [path for path in paths() if path.endswith((".c", ".cpp", ".h"))]
    style = SOURCE_DIR / "runtime/.clang-format"
    done = run(require("clang-format-22"), f"--style=file:{style}", "--dry-run", "--Werror", *files)
    assert files
    assert done.returncode == 0, done.stderr


def run_cppcheck(*files: str | Path) -> subprocess.CompletedProcess[str]:
    checks = ("--enable=warning,performance,portability", "--inline-suppr", "--error-exitcode=1")
    language = ("--std=c23", "--platform=unix64", "-D_GNU_SOURCE")
    without_assembly = "-D__asm__(...)="  # Cppcheck cannot parse a variable that is bound to a register
    return run(require("cppcheck"), *checks, "--quiet", *language, without_assembly, *files)


def test_cppcheck_finds_nothing() -> None:
    done = run_cppcheck(*(path for path in paths() if path.endswith((".c", ".cpp"))))
    assert done.returncode == 0, done.stdout + done.stderr


def test_cppcheck_finds_a_bug_in_c23_that_uses_the_runtimes_headers(tmp_path: Path) -> None:
    source = f"""
        #include "{SOURCE_DIR}/runtime/runtime.h"
        long planted() {{
            constexpr int COUNT = 2;
            long times[COUNT] = {{node->now}};
            return times[COUNT];
        }}
    """
    (tmp_path / "planted.c").write_text(source)
    done = run_cppcheck(tmp_path / "planted.c")
    assert done.returncode == 1
    assert "[arrayIndexOutOfBounds]" in done.stderr


@needs("native")
def test_native_runtime_compiles_without_warnings(tmp_path: Path) -> None:
    compile_runtime(tmp_path, "-Werror", "-Wall", "-Wextra", "-Wshadow")
    assert (tmp_path / "faultline-runtime").is_file()


def mypy(*args: str | Path) -> subprocess.CompletedProcess[str]:
    """Run mypy with a test-only cache, under a lock, because concurrent runs on one cache crash."""
    cache = CHECKOUT / ".mypy_cache" / "tests"
    cache.mkdir(parents=True, exist_ok=True)
    with (cache / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return run(sys.executable, "-m", "mypy", "--no-error-summary", "--cache-dir", cache, *args)


@pytest.mark.timeout(900)
def test_mypy_finds_nothing() -> None:
    done = mypy("--platform=linux")  # for macOS, the platform package refers to names that do not exist
    assert done.returncode == 0, done.stdout + done.stderr
